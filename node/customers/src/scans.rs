//! Scans of all stored customers, page by page: members of a segment, customers whom our own contacts keep
//! engaged, customers in a journey. Messages that wait or were not sent are found by [indexes](crate::message_index).
//!
//! Pages come from this node's store, not through shards: they take no turn and no place in memory, and they
//! show what was saved. The caller asks for the next page when it is ready for it.

use crate::counts::Segment;
use crate::message_index::{Index, IndexPage};
use actix_web::{HttpRequest, web};
use engine::command::waiting::{DelayReason, PendingDispatch, WaitReason};
use engine::customer::Customer;
use engine::decision::holds::holds_for_customer;
use node_api::journey::{JourneyPositionAnswer, JourneyPositionsPage, JourneyPositionsQuery};
use node_api::outbound::UnsentAnswer;
use node_api::scan::{
    CustomerSpellings, EngagedCustomer, EngagedPage, EngagedQuery, SegmentPage, SegmentQuery, SpellingsPage,
    UnsentMessage, UnsentPage,
};
use node_api::time::Time;
use node_api::waiting::{WaitingDispatch, WaitingPage, WaitingQuery};
use node_delivery::gateway::Gateway;
use node_delivery::gateway::health::GatewayStatus;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult};
use node_web::scan::{compile_active_segment, scan_page};
use playbook::Name;
use playbook::base::customer_id::CustomerId;
use std::collections::BTreeMap;
use std::sync::Arc;

/// `GET /v1/customers?segment=RULE&channel=NAME`: ids of the customers for whom a rule holds.
///
/// # Errors
/// 422 `bad_segment`, `unknown_channel`, 403 `forbidden` for a rule over private tags, 400 `bad_limit`, `bad_cursor`, those of the
/// store.
pub async fn segment(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<SegmentQuery>,
    caller: Caller,
) -> ApiResult<SegmentPage> {
    let query = query.into_inner();
    let active = core.node.require_playbook()?;
    let rule = match &query.segment {
        Some(text) => Some(compile_active_segment(text, &active)?),
        None => None,
    };
    let may_list = caller.has_right(Right::List);
    let mask = TagMask::new(caller, Some(Arc::clone(&active.playbook)));
    let rounding = mask.rounding_for_rule(&request, rule.as_ref(), query.cursor.as_deref())?;
    if let Some(rule) = rule.as_ref().filter(|_| may_list) {
        mask.check_rule(rule)?;
    }
    let channel = match query.channel.as_deref() {
        Some(channel) => active.playbook.vocabulary.normalize_channel(&channel.into())?,
        None => "".into(),
    };
    let segment = Segment { rule, playbook: active.playbook, channel, now: (core.clock)() };
    let found = scan_page(&core, rounding.page(query.page()?), move |mut customer: Customer| {
        segment.evaluate(&mut customer).map(|is_member| is_member.then(|| customer.id().to_owned()))
    });
    let (found, walked, next_cursor) = found.await?;
    let not_looked_at = found.iter().filter(|customer| customer.is_none()).count();
    let mut customers: Vec<String> = found.into_iter().flatten().collect();
    let (count, rounded) = (rounding.apply(customers.len() as u64) as usize, rounding.is_rounded());
    if !may_list {
        customers.clear();
    }
    Ok(reply::json(&SegmentPage { customers, count, walked, not_looked_at, rounded, next_cursor }))
}

/// `GET /v1/engaged`: until when our own contacts keep customers engaged, for the campaign tool that leaves
/// them alone.
pub async fn engaged(core: web::Data<Core>, query: web::Query<EngagedQuery>) -> ApiResult<EngagedPage> {
    let active = core.node.require_playbook()?;
    let (now, playbook) = ((core.clock)(), Arc::clone(&active.playbook));
    let found = scan_page(&core, query.page()?, move |customer: Customer| {
        let until = customer.engaged_until(&playbook, now)?;
        Some(EngagedCustomer { customer: customer.id().to_owned(), engaged_until: Time(until) })
    });
    let (engaged, walked, next_cursor) = found.await?;
    Ok(reply::json(&EngagedPage { engaged, walked, next_cursor }))
}

/// `GET /v1/customers/duplicates`: how the ids of customers are spelled, so that the caller finds those who are one person.
pub async fn duplicates(core: web::Data<Core>, query: web::Query<EngagedQuery>) -> ApiResult<SpellingsPage> {
    let page = query.page()?;
    let playbook = Arc::clone(&core.node.require_playbook()?.playbook);
    if playbook.aliases.is_empty() {
        let detail = "the playbook does not say which ids are e-mail addresses or phone numbers; declare it under aliases";
        return Err(Problem::invalid("no_alias_kinds", detail));
    }
    let found = scan_page(&core, page, move |customer: Customer| {
        let spelled = |id: CustomerId| Some((id.as_str().to_owned(), playbook.id_key(id.as_str())?));
        let spellings: BTreeMap<String, String> = customer.ids().filter_map(spelled).collect();
        (!spellings.is_empty()).then(|| CustomerSpellings { customer: customer.id().to_owned(), spellings })
    });
    let (customers, walked, next_cursor) = found.await?;
    Ok(reply::json(&SpellingsPage { customers, walked, next_cursor }))
}

/// `GET /v1/unsent`: messages that were given up and why, of all customers.
pub async fn unsent(core: web::Data<Core>, query: web::Query<EngagedQuery>) -> ApiResult<UnsentPage> {
    let page = IndexPage::new(Index::Unsent, query.limit, query.cursor.as_ref())?;
    let found = page.read(&core, move |customer: Customer| {
        let of_customer =
            |one| UnsentMessage { customer: customer.id().to_owned(), unsent: UnsentAnswer::of(one) };
        let given_up: Vec<UnsentMessage> =
            customer.outbox.unsent().iter().filter(|one| one.needs_attention()).map(of_customer).collect();
        (!given_up.is_empty()).then_some(given_up)
    });
    let (unsent, walked, next_cursor) = found.await?;
    Ok(reply::json(&UnsentPage { unsent: unsent.into_iter().flatten().collect(), walked, next_cursor }))
}

/// `GET /v1/messages/waiting?channel=NAME`: messages that were decided and have not left, and why, of all customers.
///
/// # Errors
/// As [`segment`]; 400 `bad_query` for a channel that sends nothing.
pub async fn waiting(core: web::Data<Core>, query: web::Query<WaitingQuery>) -> ApiResult<WaitingPage> {
    let query = query.into_inner();
    let active = core.node.require_playbook()?;
    let (now, playbook) = ((core.clock)(), Arc::clone(&active.playbook));
    let page = IndexPage::new(Index::Timers, query.limit, query.cursor.as_ref())?;
    if let Some(channel) = query.channel.as_deref().filter(|name| playbook.adapter(name).is_none()) {
        let senders: Vec<&str> = playbook.adapters().map(|(name, _)| name).collect();
        let detail = format!("channel {channel} can't send; these can: {}", senders.join(", "));
        return Err(Problem::bad_request("bad_query", detail));
    }
    let (gateways, holds) = (core.state::<Gateway>().health.statuses(&playbook, now), core.node.holds());
    let found = page.read(&core, move |customer: Customer| {
        let holds = holds_for_customer(&customer, &playbook, &holds);
        let pending = customer.pending_dispatches(&playbook, now);
        let asked = |one: &PendingDispatch| query.channel.as_deref().is_none_or(|name| *one.channel == *name);
        let waiting: Vec<WaitingDispatch> = pending
            .into_iter()
            .filter(asked)
            .map(|one| waiting_answer(customer.id(), one.with_holds(&holds, &playbook), &gateways))
            .collect();
        (!waiting.is_empty()).then_some(waiting)
    });
    let (waiting, walked, next_cursor) = found.await?;
    Ok(reply::json(&WaitingPage { waiting: waiting.into_iter().flatten().collect(), walked, next_cursor }))
}

/// Everything that waits for one customer.
pub(super) fn waiting_of(core: &Core, customer: &Customer) -> Vec<WaitingDispatch> {
    let Some(active) = core.node.playbook() else { return Vec::new() };
    let (playbook, now) = (&active.playbook, (core.clock)());
    let (gateways, holds) = (core.state::<Gateway>().health.statuses(playbook, now), core.node.holds());
    let holds = holds_for_customer(customer, playbook, &holds);
    let pending = customer.pending_dispatches(playbook, now).into_iter();
    pending.map(|one| waiting_answer(customer.id(), one.with_holds(&holds, playbook), &gateways)).collect()
}

/// What waits, with the reason as it is now.
fn waiting_answer(
    customer: &str,
    pending: PendingDispatch,
    gateways: &BTreeMap<Name, GatewayStatus>,
) -> WaitingDispatch {
    let gateway = gateways.get(&pending.channel);
    let reason = reason_now(&pending, gateway);
    // While the circuit breaker is open, the gateway's earlier error is more informative.
    let was_kept_back =
        pending.last_error.as_deref().and_then(DelayReason::parse) == Some(DelayReason::GatewayFailing);
    let said = gateway.map(|gateway| &*gateway.last_error).filter(|said| was_kept_back && !said.is_empty());
    let last_error = said.map(Name::from).or_else(|| pending.last_error.clone());
    WaitingDispatch::of(customer, PendingDispatch { reason, last_error, ..pending })
}

/// The customer remembers what became of its last attempt; this node may know that the gateway is down, or back, by now.
fn reason_now(pending: &PendingDispatch, gateway: Option<&GatewayStatus>) -> WaitReason {
    match gateway {
        Some(gateway) if gateway.down_since.is_some() && pending.reason.awaits_gateway() => {
            WaitReason::GatewayDown
        }
        Some(gateway) if gateway.answered_at.is_some() && pending.reason == WaitReason::GatewayDown => {
            WaitReason::Retry
        }
        _ => pending.reason,
    }
}

/// `GET /v1/journeys?journey=ID`: the customers in a journey, each with its step and version.
pub async fn journey_positions(
    core: web::Data<Core>,
    query: web::Query<JourneyPositionsQuery>,
    caller: Caller,
) -> ApiResult<JourneyPositionsPage> {
    let query = query.into_inner();
    let active = core.node.require_playbook()?;
    let known = active.playbook.journeys.get(&query.journey);
    let version = known.map(|journey| Name::clone(&journey.version));
    let steps =
        known.map_or_else(Vec::new, |journey| journey.steps.iter().map(|step| step.id.clone()).collect());
    let journey = query.journey.clone();
    let found = scan_page(&core, query.page()?, move |customer: Customer| {
        let here = customer.journeys.running().filter(|one| *one.journey == *journey);
        let standing: Vec<_> = here.map(|one| JourneyPositionAnswer::of(customer.id(), one)).collect();
        (!standing.is_empty()).then_some(standing)
    });
    let (standing, walked, next_cursor) = found.await?;
    let mut standing: Vec<JourneyPositionAnswer> = standing.into_iter().flatten().collect();
    if !caller.has_right(Right::List) {
        standing.iter_mut().for_each(|one| one.customer.clear());
    }
    Ok(reply::json(&JourneyPositionsPage {
        journey: query.journey,
        version,
        steps,
        standing,
        walked,
        next_cursor,
    }))
}
