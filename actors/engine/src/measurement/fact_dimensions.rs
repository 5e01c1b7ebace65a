//! Adds report dimensions to facts: the customer's segments and arm, our cost, and the partner's fee.
//!
//! They are stored in the fact, so that past counts are unaffected when a price or rule changes.

use crate::effects::Effects;
use crate::effects::facts::with_experiments;
use crate::inputs::Turn;
use crate::measurement::attribution::acceptance_cost;
use crate::measurement::results::{REACHED, is_holdout_report};
use crate::profile::context::DecisionInputs;
use crate::state::policy::suppression::Refusals;
use crate::state::{Charge, Contact, Customer, Fact, FactFields, FactKind};
use learning::active::PlaybookState;
use playbook::base::consent::ANY_CHANNEL;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::outcomes::DEFAULT_OUTCOME_WINDOW_MS;
use playbook::phases::parse_report_id;
use playbook::{Name, Timestamp};

impl Customer {
    /// Adds dimensions to the turn's facts that reports count.
    pub(crate) fn add_fact_dimensions(&self, turn: Turn<'_>, effects: &mut Effects) {
        if !effects.facts.iter().any(is_counted) {
            return;
        }
        let segments = self.segments(turn);
        for fact in effects.facts.iter_mut().filter(|fact| is_counted(fact)) {
            let mut body = std::mem::take(&mut fact.body);
            if !segments.is_empty() {
                body = body.with("segments", segments.clone());
            }
            // A decision fact already has its arm.
            if fact.kind != FactKind::Decision {
                body = self.with_arms(body, fact.at, turn);
            }
            let contact = fact.personal.text("contact_id").and_then(|id| self.contacts.get(id));
            fact.body = with_costs(body, contact, (&self.refusals, fact.at), turn.active);
        }
    }

    fn with_arms(&self, mut body: FactFields, at: Timestamp, turn: Turn<'_>) -> FactFields {
        let exclusive = self.report_arm(at, turn);
        if let Some((experiment, arm)) = &exclusive {
            body = body.with("experiment", experiment).with("experiment_arm", arm);
        }

        let tests = turn.active.playbook.experiments.iter().filter(|experiment| experiment.overlaps);
        let overlapping =
            Vec::from_iter(tests.filter_map(|test| self.latest_arm(at, turn, &|id| *id == *test.id)));
        let all = exclusive.iter().filter(|_| !overlapping.is_empty()).chain(&overlapping);
        with_experiments(body, all.map(|(experiment, arm)| (experiment, arm)))
    }

    /// The exclusive experiment and arm under which activity at this time is counted.
    pub(crate) fn report_arm(&self, at: Timestamp, turn: Turn<'_>) -> Option<(Name, Name)> {
        let experiments = &turn.active.playbook.experiments;
        self.latest_arm(at, turn, &|id| !experiments.iter().any(|test| test.overlaps && *test.id == *id))
    }

    fn latest_arm(
        &self,
        at: Timestamp,
        turn: Turn<'_>,
        is_wanted: &dyn Fn(&str) -> bool,
    ) -> Option<(Name, Name)> {
        let (experiment, arm) =
            self.experiments.results.experiment_at(at, DEFAULT_OUTCOME_WINDOW_MS, |id| {
                is_wanted(parse_report_id(id).0)
                    && !is_holdout_report(id, turn)
                    && turn.active.phases.includes(id, at)
            })?;
        Some((parse_report_id(experiment).0.into(), Name::clone(arm)))
    }

    /// The segments of the playbook that the customer is in.
    pub(crate) fn segments(&self, turn: Turn<'_>) -> Vec<Name> {
        let rules = &turn.active.playbook.results.segments;
        if rules.is_empty() {
            return Vec::new();
        }
        let request = DecisionRequest::new("", Direction::Inbound);
        // A customer without consent to profiling is in no segment.
        let basis = self.basis_at(ANY_CHANNEL, &turn.active.playbook, turn.now);
        let inputs = DecisionInputs { basis, ..self.decision_rule_inputs(&request, turn) };
        let matching = rules.iter().filter(|segment| segment.matches.holds(&inputs) == Some(true));
        matching.map(|segment| Name::clone(&segment.id)).collect()
    }
}

fn is_counted(fact: &Fact) -> bool {
    matches!(fact.kind, FactKind::Decision | FactKind::Contact | FactKind::Response | FactKind::Outcome)
        || fact.kind == FactKind::Consent && fact.body.text("message_channel").is_some()
}

/// Whether the fact is the first to show that its message was sent.
fn proves_sent(body: &FactFields) -> bool {
    match body.names(REACHED) {
        Some(stages) => stages.iter().any(|stage| **stage == *"sent"),
        None => body.text("state").is_some_and(|state| **state == *"sent"),
    }
}

/// Adds costs. A message's cost is incurred on sending; an offer's cost on acceptance, and the partner's fee on the first one.
fn with_costs(
    body: FactFields,
    contact: Option<&Contact>,
    (responses, at): (&Refusals, Timestamp),
    active: &PlaybookState,
) -> FactFields {
    let playbook = &*active.playbook;
    let charge =
        contact.filter(|_| proves_sent(&body)).map(|contact| Charge::from_contact(contact, playbook));
    let message_cost = charge.map(|charge| charge.cost).filter(|cost| *cost > 0.0);
    let body = body
        .with_optional_field("parts", charge.map(|charge| f64::from(charge.parts)))
        .with_optional_field("message_cost", message_cost);
    let is_accepted =
        body.text("response").is_some_and(|response| **response == *"accepted") && body.flag("applied");
    let offer = body.text("offer").filter(|_| is_accepted).and_then(|id| active.offer_or_removed(id));
    let offer_cost = acceptance_cost(offer, contact.filter(|_| is_accepted));
    let partner_pays = offer.and_then(|offer| {
        let extras = offer.extras.as_ref()?;
        extras.partner_pays.filter(|_| !responses.is_repeated_lead(&offer.id, at, extras.repeat_after_ms))
    });
    let partner = offer.and_then(|offer| offer.partner()).filter(|_| partner_pays.is_some());
    body.with_optional_field(
        "cost",
        message_cost.into_iter().chain(offer_cost).reduce(|sum, cost| sum + cost),
    )
    .with_optional_field("partner", partner)
    .with_optional_field("partner_pays", partner_pays)
}
