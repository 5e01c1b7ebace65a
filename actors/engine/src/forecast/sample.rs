//! Renders the message of an offer or a journey step for a preview, and finds why it would not be sent. Nothing is recorded.

use crate::decision::context::DecisionContext;
use crate::decision::item::ItemWriter;
use crate::decision::ranking::arbitration::ScoredOffer;
use crate::decision::ranking::full_scan::FullScan;
use crate::decision::reasons::explanation::explain;
use crate::decision::reasons::reason::NO_TEXT;
use crate::decision::{DecisionEnv, ListedOffer, decide, price_plan, script};
use crate::effects::Basis;
use crate::inputs::Turn;
use crate::rendering::localiser::Localiser;
use crate::sending::step_text::{MessageSample, no_profiling};
use crate::state::Customer;
use playbook::Name;
use playbook::arms::AssignedArm;
use playbook::base::decision_request::{DecisionRequest, OfferFilter};
use playbook::base::word::InternedStr;

impl Customer {
    /// `subject` is an offer or a [step key](playbook::experiments::step_key); `None` if it is neither. `arm` replaces the
    /// customer's own.
    pub fn render_sample(
        &self,
        subject: &str,
        request: &DecisionRequest,
        arm: Option<AssignedArm<'_>>,
        turn: Turn<'_>,
    ) -> Option<MessageSample> {
        let playbook = &*turn.active.playbook;
        let Some(ix) = playbook.offer_ix(subject) else {
            return self.preview_step(subject, request, arm, turn);
        };
        let env = self.decision_env(turn);
        let mut cx = DecisionContext::new(self, playbook, request, &env);
        cx.assignment = arm.or(cx.assignment.filter(|_| self.is_known()));
        cx.overlapping.retain(|_| arm.is_none() && self.is_known());
        let writer =
            ItemWriter { cx: &cx, ranker: &FullScan, localiser: Localiser::new(&cx.inputs, cx.revision) };
        let scored =
            ScoredOffer { ix, propensity: 0.0, context_weight: 1.0, value: 0.0, lever: 1.0, priority: 0.0 };

        let offer = &playbook.offers[ix];
        let inputs = cx.inputs.with_offer(offer);
        let needs_example = !self.is_known() && price_plan::terms(offer, &inputs, "").is_none();
        let example = price_plan::example_terms(offer, &inputs).filter(|_| needs_example);

        let item = writer.render(&ListedOffer { scored, shown_probability: 1.0 }, 0, example.as_ref(), None);
        let preview = script::preview(&cx, offer, item.plan.as_ref(), arm, &writer.localiser);
        let has_text = preview.is_some();
        let (content, missing) =
            preview.filter(|(_, missing)| !missing.is_empty()).unwrap_or((item.content, Vec::new()));
        Some(MessageSample {
            content,
            script: item.script,
            missing,
            has_text,
            has_example_plan: example.is_some(),
        })
    }

    /// The reason code and explanation if the message could not be sent now. Ignores competing offers.
    pub fn withholding_reason(
        &self,
        subject: &Name,
        request: &DecisionRequest,
        turn: Turn<'_>,
    ) -> Option<(InternedStr, String)> {
        let playbook = &*turn.active.playbook;
        let Some(offer) = playbook.offer(subject) else {
            return self.step_withholding_reason(subject, request, turn);
        };
        let offer_filter = Some(OfferFilter::Offers([Name::clone(subject)].into_iter().collect()));
        let run = offer.is_campaign_only().then(Box::default);
        let request = DecisionRequest { offer_filter, run, ..request.clone() };
        let env =
            DecisionEnv { address: self.check_address(&request.channel, turn), ..self.decision_env(turn) };
        let decision = decide(self, playbook, &request, &env).decision;
        let lacks_profiling = decision.basis == Basis::ContextOnly;
        let results = explain(self, playbook, &request, &env, decision, true).offer_results;
        let result = results.into_iter().find(|result| result.offer == *subject && result.rank.is_none())?;
        let needs_profiling = |actual: &str| match result.code {
            NO_TEXT => actual.split(' ').next().is_some_and(|name| playbook.is_profiling_placeholder(name)),
            "missing_tag" => actual.starts_with("t."),
            _ => false,
        };
        Some(match (result.needed, result.actual) {
            (_, Some(actual)) if lacks_profiling && needs_profiling(&actual) => no_profiling(),
            (Some(needed), Some(actual)) => (result.code, format!("it needs {needed}: {actual}")),
            _ => (result.code, result.code.replace('_', " ")),
        })
    }
}
