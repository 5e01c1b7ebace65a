//! The forecast of a campaign run for one customer: the run's own command and timers, applied to a copy.
//!
//! Every dry run and launch check counts these. Nothing is stored or sent, and budgets and stock are assumed to suffice. For audience
//! membership, see [`CampaignSegment`](crate::profile::segment::CampaignSegment).

use crate::decision::reasons::main_reason::{PROFILING, deferral_reason, main_reason};
use crate::effects::LoggedDecision;
use crate::forecast::preflight::passes_offer_rules;
use crate::forecast::reach::{is_requested, requested_offers};
use crate::inputs::Turn;
use crate::journeys::entry::{ENTRY_CONDITION, RunEntry};
use crate::policy::blocklists::BLOCKLIST_UNAVAILABLE;
use crate::policy::clearance::NOT_IN_AUDIENCE;
use crate::profile::context::DecisionInputs;
use crate::rendering::links::parts_sent;
use crate::rendering::localiser::Localiser;
use crate::state::{Customer, OutboundContent, Revision};
use crate::turn::outcome::Outcome;
use crate::turn::{Command, Reply};
use learning::active::PlaybookState;
use playbook::base::decision_request::DecisionRequest;
use playbook::offer::Offer;
use playbook::{Name, Value};

/// Distinguishes the forecast's request from those that the customer has deferred before.
const CONTACT_KEY: u64 = u64::MAX;
/// Timers applied to a deferred request. One that still waits, such as for a blocklist's import, counts as not sent.
const TIMERS_MAX: usize = 4;

/// What a run would do with a customer of its audience.
#[derive(Clone, Debug)]
pub struct RunForecast {
    /// Whether the customer passes the rules of a requested offer, regardless of consent, or the journey's entry rule.
    pub could_get: bool,
    /// Whether the customer would be reached at once if all use cases were fully rolled out.
    pub would_get: bool,
    /// The reason code, if the run defers the decision.
    pub deferred_by: Option<String>,
    /// The result after any deferral.
    pub result: ExpectedResult,
}

#[derive(Clone, Debug)]
pub enum ExpectedResult {
    Message(ExpectedMessage),
    /// The customer enters the run's journey.
    Entered,
    /// The customer gets nothing, for the reason with this code.
    Excluded(String),
}

/// The message that a run would send to a customer.
#[derive(Clone, Debug)]
pub struct ExpectedMessage {
    pub channel: Name,
    pub content: Value,
    /// The language of the translation; `None` for the original text.
    pub language: Option<Name>,
    /// Billable message parts.
    pub parts: u32,
}

impl RunForecast {
    /// Forecasts a run's decision request. The customer must be refreshed to the time of the turn.
    pub fn for_request(customer: &Customer, request: &DecisionRequest, turn: Turn<'_>) -> RunForecast {
        let request = DecisionRequest { request_id: None, contact_key: Some(CONTACT_KEY), ..request.clone() };

        let mut copy = customer.clone();
        let mut deferred_by = None;
        let result = match decide(&mut copy, &request, turn) {
            Err(code) => ExpectedResult::Excluded(code.to_owned()),
            Ok(logged) => {
                let parts_charged = logged.request.run.as_ref().map(|params| params.parts_charged);
                deferred_by = deferral_reason(&logged.decision, parts_charged).map(str::to_owned);
                let last = decide_when_due(&mut copy, turn).unwrap_or(logged);
                if has_left_audience(&copy) {
                    ExpectedResult::Excluded(NOT_IN_AUDIENCE.to_owned())
                } else {
                    ExpectedResult::from_decision(&copy, &last, turn.active)
                }
            }
        };

        let is_reached = matches!(result, ExpectedResult::Message(_));
        let gets_now = is_reached && deferred_by.is_none();
        let would_get = gets_now || is_reached_at_full_rollout(customer, &request, turn);
        let could_get = is_reached || would_get || passes_rules(customer, &request, turn);
        RunForecast { could_get, would_get, deferred_by, result }
    }

    /// Forecasts a run's entry into a journey. The customer must be refreshed to the time of the turn.
    pub fn for_entry(customer: &Customer, entry: &RunEntry, turn: Turn<'_>) -> RunForecast {
        let refusal_code = customer.entry_refusal_code(entry, turn);
        let result = match refusal_code {
            Some(code) => ExpectedResult::Excluded(code.to_owned()),
            None => ExpectedResult::Entered,
        };

        RunForecast {
            could_get: !matches!(refusal_code, Some(ENTRY_CONDITION | PROFILING)),
            would_get: refusal_code.is_none(),
            deferred_by: None,
            result,
        }
    }

    /// The reason code that the run would count. `None` if it reaches the customer at once.
    pub fn reason(&self) -> Option<&str> {
        match (&self.deferred_by, &self.result) {
            (Some(code), _) | (None, ExpectedResult::Excluded(code)) => Some(code),
            (None, _) => None,
        }
    }
}

impl ExpectedResult {
    fn from_decision(customer: &Customer, logged: &LoggedDecision, active: &PlaybookState) -> Self {
        let LoggedDecision { decision, request, .. } = logged;
        let Some(item) = decision.items.first() else {
            return ExpectedResult::Excluded(main_reason(&decision.withheld, decision.basis).to_owned());
        };

        let playbook = &*active.playbook;
        let inputs = DecisionInputs::new(customer, playbook, request, decision.basis, decision.at);
        let localiser = Localiser::new(&inputs, Revision(logged.revision));
        let offer = playbook.offer(&item.offer);
        let text =
            offer.and_then(|offer| localiser.content(&offer.content, offer.variants(), &decision.channel));

        let link_chars = request.run.as_ref().map_or(0, |params| params.link_chars);
        ExpectedResult::Message(ExpectedMessage {
            channel: Name::clone(&decision.channel),
            content: item.content.clone(),
            language: text.and_then(|(_, language)| language).map(Name::from),
            parts: parts_sent(&decision.channel, &item.content, &item.offer, link_chars, active),
        })
    }
}

/// Applies the run's command. The error is the code of the turn's refusal.
fn decide(
    copy: &mut Customer,
    request: &DecisionRequest,
    turn: Turn<'_>,
) -> Result<LoggedDecision, &'static str> {
    let outcome = copy.apply(&Command::Decide(Box::new(request.clone())), turn);
    if let Reply::Refused(refusal) = &outcome.reply {
        return Err(refusal.code);
    }

    // A turn neither refuses nor decides only if an address was not looked up.
    own_decision(outcome).ok_or(BLOCKLIST_UNAVAILABLE)
}

/// Fires the customer's timer for as long as the request is deferred. Returns the last decision that this makes.
fn decide_when_due(copy: &mut Customer, turn: Turn<'_>) -> Option<LoggedDecision> {
    let mut last = None;
    for _ in 0..TIMERS_MAX {
        let Some(deferred) = copy.outbox.deferred().find(|deferred| is_own(&deferred.request)) else { break };
        let now = deferred.next_at;
        let outcome = copy.apply(&Command::Timer(now), Turn { now, ..turn });
        last = own_decision(outcome).or(last);
    }
    last
}

/// Whether time alone took the customer out of the audience while the request was deferred.
fn has_left_audience(copy: &Customer) -> bool {
    copy.outbox.unsent().iter().any(|unsent| {
        *unsent.code == *NOT_IN_AUDIENCE
            && matches!(unsent.payload.as_deref(), Some(OutboundContent::Request(request)) if is_own(request))
    })
}

fn own_decision(outcome: Outcome) -> Option<LoggedDecision> {
    outcome.effects.decisions.into_iter().find(|logged| is_own(&logged.request))
}

fn is_own(request: &DecisionRequest) -> bool {
    request.contact_key == Some(CONTACT_KEY)
}

/// Whether a customer who gets no message now would get one if the requested offers were rolled out to everybody.
fn is_reached_at_full_rollout(customer: &Customer, request: &DecisionRequest, turn: Turn<'_>) -> bool {
    let awaits_rollout =
        |offer: &Offer| offer.use_case().is_some_and(|use_case| !use_case.is_rolled_out_to(customer.id()));
    let playbook = &*turn.active.playbook;
    // The index leaves out every offer with a use case.
    let mut offers = playbook.index.rules.unindexed.iter().map(|ix| &playbook.offers[ix as usize]);
    if !offers.any(|offer| awaits_rollout(offer) && is_requested(offer, request, playbook)) {
        return false;
    }

    let active = &PlaybookState { assumes_full_rollout: true, ..turn.active.clone() };
    let decided = decide(&mut customer.clone(), request, Turn { active, ..turn });
    decided.is_ok_and(|logged| !logged.decision.items.is_empty())
}

/// Whether the customer passes the rules of a requested offer in one of the request's channels, regardless of consent.
fn passes_rules(customer: &Customer, request: &DecisionRequest, turn: Turn<'_>) -> bool {
    let playbook = &*turn.active.playbook;
    for channel in customer.channels_for(request, playbook) {
        let request = &DecisionRequest { channel, ..request.clone() };
        let inputs = customer.decision_rule_inputs(request, turn);
        if requested_offers(request, playbook)
            .any(|offer| passes_offer_rules(offer, &inputs.with_offer(offer)))
        {
            return true;
        }
    }
    false
}
