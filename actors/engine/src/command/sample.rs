//! Renders the message of an offer or a journey step for a preview, and finds why it would not be sent. Nothing is recorded.

use crate::command::outcome::Turn;
use crate::customer::Customer;
use crate::decision::arbitration::ScoredOffer;
use crate::decision::explanation::explain;
use crate::decision::full_scan::FullScan;
use crate::decision::item::ItemWriter;
use crate::decision::obstacle::PROFILING;
use crate::decision::offer_checks::Case;
use crate::decision::reason::NO_TEXT;
use crate::decision::voice::Voice;
use crate::decision::{Basis, ListedOffer, Moment, decide, script};
use playbook::arms::AssignedArm;
use playbook::base::decision_request::{DecisionRequest, OfferChoice};
use playbook::base::word::Word;
use playbook::{Name, Value};

/// A message as it would read, whether or not the customer may get it.
pub struct Sample {
    /// Unknown values read `[label]`.
    pub content: Value,
    pub script: String,
    /// The placeholders of these values.
    pub missing: Vec<String>,
}

impl Customer {
    /// `subject` is an offer or a [step key](playbook::experiments::step_key); `None` if it is neither. `arm` replaces the
    /// customer's own.
    pub fn write_sample(
        &self,
        subject: &str,
        request: &DecisionRequest,
        arm: Option<AssignedArm<'_>>,
        turn: Turn<'_>,
    ) -> Option<Sample> {
        let playbook = &*turn.active.playbook;
        let Some(ix) = playbook.offer_ix(subject) else {
            return self.preview_step(subject, request, arm, turn);
        };
        let moment = self.decision_env(turn);
        let mut case = Case::new(self, playbook, request, &moment);
        case.dealt = arm.or(case.dealt.filter(|_| self.is_known()));
        let writer = ItemWriter { case: &case, way: &FullScan, voice: Voice::of(&case.facts) };
        let scored =
            ScoredOffer { ix, propensity: 0.0, context_weight: 1.0, value: 0.0, lever: 1.0, priority: 0.0 };
        let item = writer.item(&ListedOffer { scored, shown_probability: 1.0 }, 0, None);
        let preview = script::preview(&case, &playbook.offers[ix], item.plan.as_ref(), arm, &writer.voice);
        let (content, missing) =
            preview.filter(|(_, missing)| !missing.is_empty()).unwrap_or((item.content, Vec::new()));
        Some(Sample { content, script: item.script, missing })
    }

    /// The code and the explanation of what keeps the message from the customer now. Competing offers are left out.
    pub fn find_obstacle(
        &self,
        subject: &Name,
        request: &DecisionRequest,
        turn: Turn<'_>,
    ) -> Option<(Word, String)> {
        let playbook = &*turn.active.playbook;
        if playbook.offer(subject).is_none() {
            return self.step_withholding_reason(subject, request, turn);
        }
        let about = Some(OfferChoice::Offers([Name::clone(subject)].into_iter().collect()));
        let request = DecisionRequest { about, ..request.clone() };
        let moment =
            Moment { address: self.check_address(&request.channel, turn), ..self.decision_env(turn) };
        let decision = decide(self, playbook, &request, &moment).decision;
        let lacks_profiling = decision.basis == Basis::ContextOnly;
        let fates = explain(self, playbook, &request, &moment, decision, true).fates;
        let fate = fates.into_iter().find(|fate| fate.offer == *subject && fate.rank.is_none())?;
        Some(match (fate.needed, fate.actual) {
            (_, Some(actual))
                if lacks_profiling
                    && [NO_TEXT, "missing_tag"].contains(&fate.code)
                    && actual.starts_with("t.") =>
            {
                no_profiling()
            }
            (Some(needed), Some(actual)) => (fate.code, format!("it needs {needed}: {actual}")),
            _ => (fate.code, fate.code.replace('_', " ")),
        })
    }
}

pub(super) fn no_profiling() -> (Word, String) {
    (
        PROFILING,
        "it needs the customer's attributes, which may not be used without consent to profiling".into(),
    )
}
