//! The per-customer side of a campaign run: the cost of the message, and what happens when the run is held or has ended.
//!
//! A budget is a global cap: the turn that decides or defers a message takes one unit per message part, or is discarded
//! ([`crate::policy::totals`]). For scheduling, see `node_campaigns`.

use crate::decision::experiments::reference::best_priority;
use crate::decision::reasons::main_reason::main_reason;
use crate::decision::{DecisionEffects, DecisionEnv};
use crate::effects::{Decision, Effects, TakenUnit};
use crate::inputs::Turn;
use crate::policy::holds::{CODE, OFFER_STOPPED};
use crate::rendering::links::{NO_LINKS_URL, NO_LINKS_URL_DETAIL, lacks_links_url, parts_sent};
use crate::sending::SendingMut;
use crate::sending::deferral::spreading::PausedWork;
use crate::state::{Customer, DeferredRequest, NotSentCode, Unit, WaitReason};
use learning::active::PlaybookState;
use playbook::base::command_error::CommandError;
use playbook::base::decision_request::{DecisionRequest, Delivery, RunParams};
use playbook::base::hold::{Hold, HoldAttributes};
use playbook::base::word::InternedStr;
use playbook::contact_rules::OnQuiet;
use playbook::{Name, Timestamp};

/// The run's budget can't pay for the message.
pub const OVER_BUDGET: InternedStr = "budget";
/// The channel can't send now, so the turn was discarded. Its scan retries it.
pub const CHANNEL_BUSY: InternedStr = "channel_busy";
/// The human-readable detail for [`NotSentCode::RunEnded`].
pub(crate) const RUN_ENDED_DETAIL: &str = "cancelled: its campaign run ends before it can be sent";

/// A run's expected result for a customer, now or when a deferral ends.
#[derive(Clone, Debug, PartialEq)]
pub struct Forecast {
    /// The best offer's priority, even in a control group, or the reason code if there is no offer.
    pub priority: Result<f64, String>,
    /// The number of message parts; 0 if nothing would be sent.
    pub parts: u32,
    /// Whether the message could not be sent for want of a `links_url`.
    pub lacks_links_url: bool,
}

impl SendingMut<'_> {
    /// Cancels a deferred request whose run has ended, defers one whose run is held, and returns any other.
    pub(crate) fn apply_run_state(
        &mut self,
        deferred: DeferredRequest,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Option<DeferredRequest> {
        let Some(params) = &deferred.request.run else { return Some(deferred) };
        let holds = &turn.active.holds;
        if holds.deadline(&params.run).is_some_and(|deadline| deadline.at <= turn.now) {
            self.abandon_request(&deferred.request, NotSentCode::RunEnded, RUN_ENDED_DETAIL, turn, effects);
            return None;
        }
        let Some(hold) = holds.on_run(&params.run).filter(|_| turn.now < deferred.give_up_at) else {
            return Some(deferred);
        };
        let paused = PausedWork::for_request(self.id(), &deferred.request, deferred.give_up_at);
        let next_at = self.next_pause_check(hold, paused, turn);
        self.outbox_mut().defer(DeferredRequest { next_at, ..deferred }.with_reason(WaitReason::Held));
        None
    }
}

impl Customer {
    /// The cost and priority of a run's request, by which it is charged and ranked. Ignores the turn's blocklists and quotas.
    pub fn forecast(&self, request: &DecisionRequest, turn: Turn<'_>) -> Forecast {
        let active = turn.active;
        let turn = Turn::new(active, turn.now, turn.version);
        let (request, decision, env) = &self.decide_when_due(request, turn);
        let playbook = &*active.playbook;
        let best =
            self.find_in_channels(request, playbook, &|request| best_priority(self, playbook, request, env));
        let priority =
            best.map(|(_, priority)| priority).or(decision.items.first().map(|item| item.priority));
        Forecast {
            priority: priority.ok_or_else(|| main_reason(&decision.withheld, decision.basis).to_owned()),
            parts: message_parts(
                decision,
                request.run.as_ref().map_or(0, |params| params.link_chars),
                active,
            ),
            lacks_links_url: is_unsendable(decision, active),
        }
    }

    /// Decides a request now, or when its deferral ends. Also returns the request and the environment of that decision.
    fn decide_when_due(
        &self,
        request: &DecisionRequest,
        turn: Turn<'_>,
    ) -> (DecisionRequest, Decision, DecisionEnv) {
        let decide = |request: &DecisionRequest, now| {
            let turn = Turn { now, ..turn };
            let mut env = self.decision_env(turn);
            (self.decide_across_channels(request, turn, &mut env).1, env)
        };
        let mut request = request.clone();
        let (mut decided, mut env) = decide(&request, turn.now);
        if let Some(until) = deferred_until(&decided) {
            request.delivery = Delivery::OutboxNow;
            (decided, env) = decide(&request, until);
        }
        (request, decided.decision, env)
    }

    /// Charges a decision to the run's budgets, and returns the updated run parameters and the units taken. A deferred request is charged
    /// its forecast now, and any excess later.
    ///
    /// # Errors
    /// [`OVER_BUDGET`]; `held` for a first request that a hold would leave without a message, and [`NO_LINKS_URL`]. The run repeats
    /// both.
    pub(crate) fn charge_run(
        &self,
        request: &DecisionRequest,
        params: &RunParams,
        decided: &DecisionEffects,
        turn: Turn<'_>,
    ) -> Result<(RunParams, Vec<TakenUnit>), CommandError> {
        if params.parts_charged == 0
            && let Some(hold) = self.blocking_run_hold(request, &params.run, &decided.decision, turn.active)
        {
            return Err(CommandError { code: CODE, detail: hold.description() });
        }
        let (parts, lacks_links_url) = match deferred_until(decided) {
            Some(_) if params.parts_charged == 0 => {
                let forecast = self.forecast(request, turn);
                (forecast.parts.max(1), forecast.lacks_links_url)
            }
            _ => (
                message_parts(&decided.decision, params.link_chars, turn.active),
                is_unsendable(&decided.decision, turn.active),
            ),
        };
        if lacks_links_url {
            return Err(CommandError {
                code: NO_LINKS_URL,
                detail: format!("the message is not sent: {NO_LINKS_URL_DETAIL}"),
            });
        }
        let parts_due = parts.saturating_sub(params.parts_charged);
        let mut units = Vec::new();
        for (total, limit) in &params.budgets {
            let unit = Unit { cap: Name::clone(total), from: None, to: None };
            if turn.units_left.iter().any(|left| left.units < parts_due && left.name == unit.name()) {
                let detail = format!("the budget of run {} is used up", params.run);
                return Err(CommandError { code: OVER_BUDGET, detail });
            }
            units.extend(std::iter::repeat_n(TakenUnit { unit, limit: *limit }, parts_due as usize));
        }
        Ok((RunParams { parts_charged: params.parts_charged + parts_due, ..params.clone() }, units))
    }

    /// The hold that blocks this request. A hold on an offer counts only if the run names its offers; other runs use the remaining ones.
    fn blocking_run_hold<'a>(
        &self,
        request: &DecisionRequest,
        run: &str,
        decision: &'a Decision,
        active: &'a PlaybookState,
    ) -> Option<&'a Hold> {
        let run_hold = active.holds.on_run(run);
        if run_hold.is_some() || active.holds.is_empty() || !decision.items.is_empty() {
            return run_hold;
        }
        let channels = self.channels_for(request, &active.playbook);
        let channel_hold = channels
            .iter()
            .find_map(|channel| active.holds.find_blocking(&HoldAttributes::for_channel(channel)));
        let is_offer_held = request.offer_filter.is_some()
            && decision.withheld.iter().any(|withheld| [CODE, OFFER_STOPPED].contains(&&*withheld.code));
        channel_hold.or(decision.holds.first().filter(|_| is_offer_held))
    }
}

fn deferred_until(decided: &DecisionEffects) -> Option<Timestamp> {
    let delay =
        decided.delay.filter(|delay| delay.on_hit == OnQuiet::Defer && decided.decision.items.is_empty());
    delay.map(|delay| delay.until)
}

fn is_unsendable(decision: &Decision, active: &PlaybookState) -> bool {
    let playbook = &active.playbook;
    playbook.has_unsubscribe_links
        && decision.items.first().is_some_and(|item| lacks_links_url(&item.content, playbook))
}

fn message_parts(decision: &Decision, link_chars: u16, active: &PlaybookState) -> u32 {
    let first = decision.items.first();
    first.map_or(0, |item| parts_sent(&decision.channel, &item.content, &item.offer, link_chars, active))
}
