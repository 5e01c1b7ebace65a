//! Attributes responses, goals and outcomes to reports.
//!
//! They are credited to the customer's report groups in the turn's own facts, so any consumer computes exact sums. For exposure,
//! see `command::assignment`.

use crate::command::assignment::offer_reports;
use crate::command::attribution::acceptance_cost;
use crate::command::event::{AppliedEvent, Event};
use crate::command::facts;
use crate::command::outcome::{Outcome, Turn};
use crate::command::respond::Response;
use crate::customer::Customer;
use crate::customer::contact_history::{Charge, Contact, MESSAGE};
use crate::customer::fact::{Fact, FactFields};
use crate::customer::results::{CountedPlace, LISTED, ReportKind, ReportOutcome};
use crate::decision::context::CaseFacts;
use crate::decision::holdout::Marketing;
use crate::decision::{Basis, arbitration};
use playbook::Formula;
use playbook::base::day::Day;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::origin::Origin;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::base::word::Word;
use playbook::experiments::step_key;
use playbook::offer::Offer;
use playbook::phases::parse_report_id;

/// Counted once for a customer who was offered something in an experiment.
pub const OFFERED: &str = "offered";
/// The field of a fact that lists the stages of a message (`sent`, `delivered`, `opened`) that this fact is the first to prove.
pub const REACHED: &str = "reached";
/// Its amount is the cost that arose after the outcome window: part of a report's cost, but not of its net value.
pub const LATE_COST: &str = "cost:late";

/// Larger amounts are input errors, and would dominate the sums of squares.
const AMOUNT_MAX: f64 = 1e9;

/// What a response is about.
#[derive(Clone, Copy)]
struct Responded<'a> {
    /// The offer, or the journey of a message.
    id: &'a Name,
    offer: Option<&'a Offer>,
    contact: Option<&'a Contact>,
    /// `None` for a contact that has none.
    origin: Option<&'a Origin>,
    at: Timestamp,
}

impl Customer {
    /// The fact of a response that is received for the first time, with what it adds to the counts. `code` says why it had no effect.
    pub(super) fn count_response(
        &mut self,
        response: &Response,
        (id, shown_in): (&Name, &Name),
        contact: Option<&Contact>,
        code: Option<Word>,
        turn: Turn<'_>,
    ) -> Fact {
        let (playbook, at) = (&*turn.active.playbook, response.at.unwrap_or(turn.now));
        let mut fact = facts::from_response(response, id, contact, at, code);
        let message = contact.filter(|contact| contact.direction == Direction::Outbound);
        let stages = message.map_or_else(Vec::new, |message| stages_reached(message, response.kind));
        let origin = match contact {
            Some(contact) => contact.origin.clone(),
            None => Some(self.offer_origin(id, Origin::Inbound, playbook)),
        };
        match contact {
            None => {
                fact = fact.in_channel(shown_in);
                fact.body = facts::with_origin(fact.body, origin.as_ref());
            }
            Some(_) if message.is_some() => fact.body = fact.body.with(REACHED, stages.clone()),
            Some(_) => {}
        }
        let is_counted =
            code.is_none() && matches!(response.kind, ResponseKind::Accepted | ResponseKind::Clicked);
        let has_outcomes = !playbook.results.outcomes.is_empty();
        if !is_counted && stages.is_empty() || !has_outcomes && self.trials.results.is_empty() {
            return fact;
        }
        let channel = contact.map_or(shown_in, |contact| &contact.channel);
        let is_offer = contact.is_none_or(|contact| *contact.kind != *MESSAGE);
        let offer = playbook.offer(id).filter(|_| is_offer);
        let about = Responded { id, offer, contact, origin: origin.as_ref(), at };
        let mut counts = Vec::new();
        if let Some(offer) = offer.filter(|_| is_counted && has_outcomes) {
            let dealt = self.offer_groups(offer, Some(LISTED), turn);
            counts = self.record_exposures(&dealt, channel, at, turn);
        }
        for stage in &stages {
            let sent = message.filter(|_| **stage == *"sent");
            let cost = sent.map_or(0.0, |message| Charge::from_contact(message, playbook).cost);
            let happening = ReportOutcome { worth: 0.0 - cost, ..ReportOutcome::of(stage) };
            counts.extend(self.credit_response(about, happening, turn));
        }
        if is_counted {
            let accepted = offer.filter(|_| response.kind == ResponseKind::Accepted);
            let terms = || if is_offer { turn.active.offer_or_removed(id) } else { None };
            let cost = (response.kind == ResponseKind::Accepted)
                .then(|| acceptance_cost(terms(), contact))
                .flatten();
            let worth = cost.map_or(0.0, |cost| -cost);
            let what = response.kind.word().into();
            counts.extend(self.credit_response(
                about,
                ReportOutcome { worth, ..ReportOutcome::of(&what) },
                turn,
            ));
            let amount = accepted.and_then(|offer| self.value_of(offer, channel, turn)).filter(is_plausible);
            if amount.is_some() {
                let what = format!("kpi:{}", playbook.kpi).into();
                counts.extend(self.credit_response(
                    about,
                    ReportOutcome { amount, ..ReportOutcome::of(&what) },
                    turn,
                ));
            }
        }
        fact.counting(counts)
    }

    fn credit_response(
        &mut self,
        about: Responded<'_>,
        happening: ReportOutcome<'_>,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let playbook = &*turn.active.playbook;
        let marketing = match about.contact {
            Some(contact) => Marketing::of_contact(contact, playbook, turn.now),
            None => about.offer.map(|offer| Marketing::offer(offer, playbook, turn.now)),
        };
        let holdouts: Vec<&Name> =
            marketing.into_iter().flat_map(Marketing::holdouts).map(|one| &one.id).collect();
        let journey = match (about.origin, about.offer) {
            (Some(origin), _) => origin.step().map(|(journey, _)| Name::clone(journey)),
            (None, Some(_)) => self.journeys.offering(about.id).map(|way| Name::clone(&way.journey)),
            (None, None) => marketing.map(|_| Name::clone(about.id)),
        };
        let use_case = journey.as_ref().and_then(|id| playbook.results.use_case_of_journey.get(id));
        let mut reports: Vec<_> =
            about.offer.into_iter().flat_map(|offer| offer_reports(offer, playbook)).collect();
        reports.extend(journey.as_ref().map(|id| (ReportKind::Journey, id)));
        reports.extend(use_case.map(|id| (ReportKind::UseCase, id)));
        let window_ms = playbook.results.response_window_ms();
        let presented_at = about.contact.map_or(about.at, |contact| contact.reserved_at);
        let run = about.origin.and_then(Origin::run);
        let step = about.origin.and_then(Origin::step).filter(|_| about.offer.is_none());
        let subject =
            step.map_or_else(|| Name::clone(about.id), |(journey, step)| step_key(journey, step).into());
        let is_meant = |place: &&mut CountedPlace| match place.kind {
            // All that a customer does is its arm's. A holdout and a test of texts are about some offers alone.
            ReportKind::Experiment if playbook.holdouts.iter().any(|one| one.id == place.id) => {
                holdouts.contains(&&place.id)
            }
            ReportKind::Experiment => {
                let (experiment, _) = parse_report_id(&place.id);
                let tested =
                    playbook.experiments.iter().find(|one| *one.id == *experiment && one.is_content_test());
                place.observes(about.at, window_ms)
                    && [presented_at, about.at].into_iter().all(|at| is_in_phase(place, at, turn))
                    && tested.is_none_or(|one| one.arms.iter().any(|arm| arm.content.contains_key(&subject)))
            }
            ReportKind::Campaign if run.is_some_and(|of| of.run == place.id) => false,
            ReportKind::Campaign if place.offer.is_some() => {
                about.origin.is_none()
                    && place.offer.as_ref() == Some(about.id)
                    && place.observes(presented_at, i64::MAX)
            }
            kind => reports.contains(&(kind, &place.id)),
        };
        let mut counts = Vec::new();
        let mut credit = |place: &mut CountedPlace| {
            // Costs are set against the gains of the same window.
            if happening.worth == 0.0 || about.at.since_ms(place.since) <= window_ms {
                return counts.push(place.credit(happening));
            }
            counts.push(place.credit(ReportOutcome { worth: 0.0, ..happening }));
            let late = LATE_COST.into();
            counts.push(
                place.credit(ReportOutcome { amount: Some(-happening.worth), ..ReportOutcome::of(&late) }),
            );
        };
        if let Some(place) = run.and_then(|of| self.trials.results.place_in_run(of)) {
            credit(place);
        }
        self.trials.results.places_mut().filter(is_meant).for_each(credit);
        counts.extend(self.trials.results.credit_programme(&holdouts, days(about.at, turn), happening));
        counts
    }

    /// An outcome event is emitted as a fact regardless of attribution.
    pub(super) fn count_event(
        &mut self,
        event: &Event,
        heard: &AppliedEvent<'_>,
        turn: Turn<'_>,
        outcome: &mut Outcome,
    ) {
        let playbook = &*turn.active.playbook;
        for rule in playbook.results.outcomes.iter().filter(|rule| *rule.on == *event.kind) {
            let facts = heard.rule_inputs(self);
            if rule.when.as_ref().is_some_and(|when| when.holds(&facts) != Some(true)) {
                continue;
            }
            let value = |formula: &Option<Formula>| formula.as_ref()?.value(&facts).filter(is_plausible);
            let amount =
                value(&rule.amount).map(|amount| rule.score.map_or(amount, |score| score.of(amount)));
            let worth = value(&rule.worth);
            let named = format!("{}\n{}\n{}", rule.id, event.source, event.id);
            if !self.trials.results.record_event(xxhash_rust::xxh3::xxh3_64(named.as_bytes())) {
                continue;
            }
            let (what, is_score) = (format!("outcome:{}", rule.id).into(), rule.score.is_some());
            let happening = ReportOutcome { what: &what, amount, is_score, worth: worth.unwrap_or(0.0) };
            let mut counts = self.assign_universal_holdouts(turn);
            // A survey without an answer has no respondent.
            if !is_score || amount.is_some() {
                let results = &mut self.trials.results;
                let observing = results.places_mut().filter(|place| {
                    place.observes(heard.at, rule.within_ms) && is_in_phase(place, heard.at, turn)
                });
                counts.extend(observing.map(|place| place.credit(happening)));
                let holdouts: Vec<&Name> = playbook.holdouts.iter().map(|holdout| &holdout.id).collect();
                counts.extend(results.credit_programme(&holdouts, days(heard.at, turn), happening));
            }
            let mut fact = facts::from_outcome(rule, [amount, worth], event, heard.at);
            if worth.is_some() && playbook.objective.window_ms().is_some() {
                let followed = self.trials.results.open_trials.record_outcome(heard.at, rule.within_ms);
                if let Some(&(_, last_at)) = followed.last() {
                    let fields = |(offer, at): &(Name, Timestamp)| {
                        FactFields::new().with("offer", offer).with("at", *at)
                    };
                    let trials: Vec<FactFields> = followed.iter().map(fields).collect();
                    fact.body = fact.body.with("trial_at", last_at).with("trials", trials);
                }
            }
            outcome.emit(fact.counting(counts));
        }
    }

    /// The customer reaches a goal of a journey.
    pub(super) fn count_goal(&mut self, journey: &Name, goal: &Name) -> Vec<FactFields> {
        if self.trials.results.is_empty() {
            return Vec::new();
        }
        let what = format!("goal:{goal}").into();
        let places = self.trials.results.places_mut();
        let of_journey = places.filter(|place| place.kind == ReportKind::Journey && place.id == *journey);
        of_journey.map(|place| place.credit(ReportOutcome::of(&what))).collect()
    }

    /// What an offer is worth in the active KPI.
    fn value_of(&self, offer: &Offer, channel: &Name, turn: Turn<'_>) -> Option<f64> {
        let request = DecisionRequest::plain(Name::clone(channel), Direction::Inbound);
        arbitration::value_by(&self.facts_at(&request, turn).with(offer), offer).ok()
    }

    pub(super) fn facts_at<'a>(&'a self, request: &'a DecisionRequest, turn: Turn<'a>) -> CaseFacts<'a> {
        let playbook = &turn.active.playbook;
        CaseFacts { customer: self, playbook, request, basis: Basis::Full, now: turn.now, offer: None }
    }
}

/// The stages that `kind`, just received, is the first to prove. Receipts may be missing, and come in any order.
fn stages_reached(message: &Contact, kind: ResponseKind) -> Vec<Name> {
    use ResponseKind::{Accepted, Clicked, Delivered, Ignored, Rejected, Seen, Sent};
    /// Each stage is proved by itself and by all that follows it here.
    const PROOFS: [ResponseKind; 7] = [Sent, Ignored, Delivered, Seen, Clicked, Accepted, Rejected];
    let is_first_proof = |(_, least): &(&str, ResponseKind)| {
        let proofs = PROOFS.into_iter().skip_while(|proof| proof != least);
        proofs.filter(|proof| message.has_received(*proof)).eq([kind])
    };
    let stages = [("sent", Sent), ("delivered", Delivered), ("opened", Seen)];
    stages.into_iter().filter(is_first_proof).map(|(stage, _)| stage.into()).collect()
}

/// A phase of an experiment counts nothing from the time of another.
fn is_in_phase(place: &CountedPlace, at: Timestamp, turn: Turn<'_>) -> bool {
    place.kind != ReportKind::Experiment
        || turn.active.phases.includes(&place.id, at)
        || turn.active.playbook.holdouts.iter().any(|holdout| holdout.id == place.id)
}

/// The tenant's date of a moment, and today's.
fn days(at: Timestamp, turn: Turn<'_>) -> [Day; 2] {
    [at, turn.now].map(|at| Day::of(at, &turn.active.playbook.tenant.zone))
}

fn is_plausible(amount: &f64) -> bool {
    amount.abs() <= AMOUNT_MAX
}
