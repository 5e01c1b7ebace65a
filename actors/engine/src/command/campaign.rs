//! A customer's part in a campaign run: the cost of its message, and what happens when the run is held or has ended.
//!
//! A budget is a global cap: the turn that decides or defers a message takes one unit per part, or is discarded
//! ([`crate::decision::totals`]). For scheduling, see `node_campaigns`.

use crate::command::outcome::{Outcome, Turn};
use crate::customer::Customer;
use crate::customer::contact_history::Unit;
use crate::customer::outbox::Deferred;
use crate::decision::holds::CODE;
use crate::decision::obstacle::main_reason;
use crate::decision::reference::best_priority;
use crate::decision::totals::TakenUnit;
use crate::decision::{Decision, DecisionEffects};
use crate::links::parts_sent;
use learning::active::Active;
use playbook::base::command_error::CommandError;
use playbook::base::decision_request::{DecisionRequest, Delivery, RunTerms};
use playbook::base::hold::{Hold, HoldMarks};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::base::word::Word;
use playbook::contact_rules::OnQuiet;

/// The run's budget can't pay for the message.
pub const OVER_BUDGET: Word = "budget";
/// The message would only wait in its channel's queue, so the turn was discarded. The run repeats it.
pub const CHANNEL_BUSY: Word = "channel_busy";
/// A message was cancelled because its run has ended.
pub const RUN_ENDED: Word = "run_ended";
/// The human-readable detail for that code.
pub(super) const RUN_HAS_ENDED: &str = "cancelled: its campaign run ends before it can be sent";

/// What a run can expect of a customer, now or when a deferral ends.
#[derive(Clone, Debug, PartialEq)]
pub struct Forecast {
    /// Of the best offer, also in a control group; or the code of the reason why there is none.
    pub priority: Result<f64, String>,
    /// The parts of the message; 0: there would be none.
    pub parts: u32,
}

impl Customer {
    /// Evaluates a run's request without taking a decision. Knows nothing of blocklists and totals.
    pub fn forecast(&self, question: &DecisionRequest, active: &Active, now: Timestamp) -> Forecast {
        let decide = |question: &DecisionRequest, now| {
            let turn = Turn { active, now, before: &[], left: &[], addresses: None };
            let mut moment = self.moment(turn);
            (self.decide_in_turn(question, turn, &mut moment).1, moment)
        };
        let mut question = question.clone();
        let (mut decided, mut moment) = decide(&question, now);
        if let Some(until) = deferred_until(&decided) {
            question.delivery = Delivery::OutboxNow;
            (decided, moment) = decide(&question, until);
        }
        let (decision, playbook) = (&decided.decision, &*active.playbook);
        let best = self.in_first_channel(&question, playbook, &|request| {
            best_priority(self, playbook, request, &moment)
        });
        let priority =
            best.map(|(_, priority)| priority).or(decision.items.first().map(|item| item.priority));
        Forecast {
            priority: priority.ok_or_else(|| main_reason(&decision.withheld, decision.basis).to_owned()),
            parts: parts_of(decision, question.run.as_ref().map_or(0, |terms| terms.link_chars), active),
        }
    }

    /// The terms once a decision is paid for, and the units that this takes. A deferred request pays for its forecast, and later
    /// for what its message costs beyond that.
    ///
    /// # Errors
    /// [`OVER_BUDGET`]; `held` for a first request that a hold would leave without a message, so that the run repeats it.
    pub(super) fn charge_run(
        &self,
        question: &DecisionRequest,
        terms: &RunTerms,
        decided: &DecisionEffects,
        turn: Turn<'_>,
    ) -> Result<(RunTerms, Vec<TakenUnit>), CommandError> {
        if terms.parts_paid == 0
            && let Some(hold) = self.hold_against_run(question, &terms.run, &decided.decision, turn.active)
        {
            return Err(CommandError { code: CODE, detail: hold.description() });
        }
        let parts = match deferred_until(decided) {
            Some(_) if terms.parts_paid == 0 => self.forecast(question, turn.active, turn.now).parts.max(1),
            _ => parts_of(&decided.decision, terms.link_chars, turn.active),
        };
        let (due, mut units) = (parts.saturating_sub(terms.parts_paid), Vec::new());
        for (total, limit) in &terms.budgets {
            let unit = Unit { cap: Name::clone(total), from: None, to: None };
            if turn.left.iter().any(|left| left.units < due && left.name == unit.name()) {
                let detail = format!("the budget of run {} is used up", terms.run);
                return Err(CommandError { code: OVER_BUDGET, detail });
            }
            units.extend(std::iter::repeat_n(TakenUnit { unit, limit: *limit }, due as usize));
        }
        Ok((RunTerms { parts_paid: terms.parts_paid + due, ..terms.clone() }, units))
    }

    /// A hold on an offer counts only if the run names its offers: other runs make do with the rest.
    fn hold_against_run<'a>(
        &self,
        question: &DecisionRequest,
        run: &str,
        decision: &'a Decision,
        active: &'a Active,
    ) -> Option<&'a Hold> {
        let on_run = active.holds.on_run(run);
        if on_run.is_some() || active.holds.is_empty() || !decision.items.is_empty() {
            return on_run;
        }
        let channels = self.channels_for(question, &active.playbook);
        let on_channel =
            channels.iter().find_map(|channel| active.holds.against(&HoldMarks::of_channel(channel)));
        let is_offer_held =
            question.about.is_some() && decision.withheld.iter().any(|one| *one.code == *CODE);
        on_channel.or(decision.held.first().filter(|_| is_offer_held))
    }

    /// Cancels a deferred request whose run has ended, defers one whose run is held, and returns any other.
    pub(super) fn unless_stopped_by_run(
        &mut self,
        deferred: Deferred,
        turn: Turn<'_>,
        outcome: &mut Outcome,
    ) -> Option<Deferred> {
        let Some(terms) = &deferred.question.run else { return Some(deferred) };
        let holds = &turn.active.holds;
        if holds.deadline(&terms.run).is_some_and(|deadline| deadline.at <= turn.now) {
            self.give_up_request(&deferred.question, RUN_ENDED, RUN_HAS_ENDED, turn, outcome);
            return None;
        }
        let Some(hold) = holds.on_run(&terms.run).filter(|_| turn.now < deferred.give_up_at) else {
            return Some(deferred);
        };
        let next_at = hold.next_check_at(self.id(), turn.now).min(deferred.give_up_at);
        self.outbox.defer(Deferred { next_at, ..deferred });
        None
    }
}

fn deferred_until(decided: &DecisionEffects) -> Option<Timestamp> {
    let rest = decided.rest.filter(|rest| rest.on_hit == OnQuiet::Defer && decided.decision.items.is_empty());
    rest.map(|rest| rest.until)
}

fn parts_of(decision: &Decision, link_chars: u16, active: &Active) -> u32 {
    let first = decision.items.first();
    first.map_or(0, |item| parts_sent(&decision.channel, &item.content, &item.offer, link_chars, active))
}
