//! Paginated scans of all stored customers: segment members, customers engaged by Rapport's own contacts, and customers in a journey.
//! Waiting and unsent messages are found through [indexes](crate::message_index).
//!
//! Pages are read directly from the store: they show saved state, take no turns and activate no customers. The caller requests each page
//! when it is ready.

use crate::counts::Segment;
use crate::message_index::{Index, IndexPage};
use actix_web::{HttpRequest, web};
use actors::serving::backlog::results::GatewayStatus;
use engine::policy::holds::holds_for_customer;
use engine::sending::waiting::PendingDispatch;
use engine::state::Customer;
use engine::state::sending::wait::WaitReason;
use learning::active::PlaybookState;
use node_api::campaign::audience_rule;
use node_api::journey::{JourneyPositionAnswer, JourneyPositionsPage, JourneyPositionsQuery};
use node_api::outbound::UnsentAnswer;
use node_api::scan::{
    CustomerSpellings, EngagedCustomer, EngagedPage, EngagedQuery, SegmentPage, SegmentQuery, SpellingsPage,
    UnsentMessage, UnsentPage,
};
use node_api::time::Time;
use node_api::unsent::UnsentQuery;
use node_api::waiting::{WaitingDispatch, WaitingPage, WaitingQuery};
use node_delivery::gateway::Gateway;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult};
use node_web::scan::{compile_active_segment, scan_page};
use playbook::base::customer_id::CustomerId;
use playbook::{Name, Rule};
use std::collections::BTreeMap;
use std::sync::Arc;

/// `GET /v1/customers?segment=RULE&channel=NAME`: the ids of the customers who match a rule.
///
/// # Errors
/// 422 `bad_segment`, `unknown_channel`, 403 `forbidden` for a rule over private tags, 400 `bad_limit`, `bad_cursor`, or store errors.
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
    let audiences =
        if query.audiences == Some(true) { countable_audiences(&active, &mask) } else { Vec::new() };
    let (audience_ids, audience_rules): (Vec<String>, Vec<Rule>) = audiences.into_iter().unzip();

    let segment = Segment { rule, playbook: active.playbook, channel, now: (core.clock)() };
    let scan = scan_page(&core, rounding.page(query.page()?), move |mut customer: Customer| {
        let is_member = segment.evaluate(&mut customer);
        let audiences = segment.matching_rules(&audience_rules, &mut customer);
        Some((is_member.map(|is_member| is_member.then(|| customer.id().to_owned())), audiences))
    });
    let (evaluated, scanned, next_cursor) = scan.await?;

    let mut member_counts = vec![0; audience_ids.len()];
    evaluated.iter().flat_map(|(_, audiences)| audiences).for_each(|ix| member_counts[*ix] += 1);
    let matches = Vec::from_iter(evaluated.into_iter().filter_map(|(customer, _)| customer));
    let without_consent_count = matches.iter().filter(|customer| customer.is_none()).count();
    let mut customers: Vec<String> = matches.into_iter().flatten().collect();
    let count = rounding.apply(customers.len() as u64) as usize;
    let rounded = rounding.is_rounded();
    if !may_list {
        customers.clear();
    }
    Ok(reply::json(&SegmentPage {
        customers,
        count,
        walked: scanned,
        not_looked_at: without_consent_count,
        rounded,
        audiences: audience_ids.into_iter().zip(member_counts).collect(),
        next_cursor,
    }))
}

/// The audiences with a rule whose counts need no rounding.
fn countable_audiences(active: &PlaybookState, mask: &TagMask) -> Vec<(String, Rule)> {
    let playbook = &active.playbook;
    let scope = playbook.scope();
    let is_hidden = |number| playbook.tags.get(&number).is_none_or(|tag| mask.hides(tag));

    let mut audiences = Vec::new();
    for (id, _) in playbook.audiences.iter().filter(|(_, audience)| audience.list_tag().is_none()) {
        let rule = audience_rule(Some(id), None).and_then(|text| Rule::compile(&text, &scope).ok());
        audiences
            .extend(rule.filter(|rule| !rule.reads_tags().any(is_hidden)).map(|rule| (id.to_string(), rule)));
    }
    audiences
}

/// `GET /v1/engaged`: the time until which each customer is engaged by Rapport's own contacts, so that other campaign tools can exclude
/// them.
pub async fn engaged(core: web::Data<Core>, query: web::Query<EngagedQuery>) -> ApiResult<EngagedPage> {
    let active = core.node.require_playbook()?;
    let now = (core.clock)();
    let playbook = Arc::clone(&active.playbook);
    let scan = scan_page(&core, query.page()?, move |customer: Customer| {
        let until = customer.engaged_until(&playbook, now)?;
        Some(EngagedCustomer { customer: customer.id().to_owned(), engaged_until: Time(until) })
    });
    let (engaged, scanned, next_cursor) = scan.await?;
    Ok(reply::json(&EngagedPage { engaged, walked: scanned, next_cursor }))
}

/// `GET /v1/customers/duplicates`: the normalised ids of customers, from which the caller can find duplicates.
pub async fn duplicates(core: web::Data<Core>, query: web::Query<EngagedQuery>) -> ApiResult<SpellingsPage> {
    let page = query.page()?;
    let playbook = Arc::clone(&core.node.require_playbook()?.playbook);
    if playbook.aliases.is_empty() {
        let detail = "the playbook does not say which ids are e-mail addresses or phone numbers; declare it under aliases";
        return Err(Problem::invalid("no_alias_kinds", detail));
    }
    let scan = scan_page(&core, page, move |customer: Customer| {
        let with_normal_form = |id: CustomerId| Some((id.as_str().to_owned(), playbook.id_key(id.as_str())?));
        let spellings: BTreeMap<String, String> = customer.ids().filter_map(with_normal_form).collect();
        (!spellings.is_empty()).then(|| CustomerSpellings { customer: customer.id().to_owned(), spellings })
    });
    let (customers, scanned, next_cursor) = scan.await?;
    Ok(reply::json(&SpellingsPage { customers, walked: scanned, next_cursor }))
}

/// `GET /v1/unsent`: all abandoned messages, with reasons.
pub async fn unsent(core: web::Data<Core>, query: web::Query<UnsentQuery>) -> ApiResult<UnsentPage> {
    query.filter.check()?;
    let page = IndexPage::new(Index::Unsent, query.limit, query.cursor.as_ref())?;
    let scan = page.read(&core, move |customer: Customer| {
        let with_customer = |message| UnsentMessage {
            customer: customer.id().to_owned(),
            unsent: UnsentAnswer::from_message(message),
        };
        let abandoned: Vec<UnsentMessage> = customer
            .outbox
            .unsent()
            .iter()
            .filter(|message| query.filter.selects(message))
            .map(with_customer)
            .collect();
        (!abandoned.is_empty()).then_some(abandoned)
    });
    let (unsent, scanned, next_cursor) = scan.await?;
    Ok(reply::json(&UnsentPage {
        unsent: unsent.into_iter().flatten().collect(),
        walked: scanned,
        next_cursor,
    }))
}

/// `GET /v1/messages/waiting?channel=NAME`: all queued messages, with the reason that each is waiting.
///
/// # Errors
/// Like [`segment`], and 400 `bad_query` for a channel that can't send.
pub async fn waiting(core: web::Data<Core>, query: web::Query<WaitingQuery>) -> ApiResult<WaitingPage> {
    let query = query.into_inner();
    let active = core.node.require_playbook()?;
    let now = (core.clock)();
    let playbook = Arc::clone(&active.playbook);
    let page = IndexPage::new(Index::Timers, query.limit, query.cursor.as_ref())?;
    if let Some(channel) = query.channel.as_deref().filter(|name| playbook.adapter(name).is_none()) {
        let senders: Vec<&str> = playbook.adapters().map(|(name, _)| name).collect();
        let detail = format!("channel {channel} can't send; these can: {}", senders.join(", "));
        return Err(Problem::bad_request("bad_query", detail));
    }
    let gateways = Gateway::statuses(&core);
    let holds = core.node.holds();
    let scan = page.read(&core, move |customer: Customer| {
        let holds = holds_for_customer(&customer, &playbook, &holds);
        let pending = customer.pending_dispatches(&playbook, now);
        let is_in_channel = |dispatch: &PendingDispatch| {
            query.channel.as_deref().is_none_or(|name| *dispatch.channel == *name)
        };
        let waiting: Vec<WaitingDispatch> = pending
            .into_iter()
            .filter(is_in_channel)
            .map(|dispatch| {
                describe_waiting(customer.id(), dispatch.with_holds(&holds, &playbook), &gateways)
            })
            .collect();
        (!waiting.is_empty()).then_some(waiting)
    });
    let (waiting, scanned, next_cursor) = scan.await?;
    Ok(reply::json(&WaitingPage {
        waiting: waiting.into_iter().flatten().collect(),
        walked: scanned,
        next_cursor,
    }))
}

/// The queued dispatches of one customer.
pub(super) fn waiting_dispatches(core: &Core, customer: &Customer) -> Vec<WaitingDispatch> {
    let Some(active) = core.node.playbook() else { return Vec::new() };
    let playbook = &active.playbook;
    let now = (core.clock)();
    let gateways = Gateway::statuses(core);
    let holds = core.node.holds();
    let holds = holds_for_customer(customer, playbook, &holds);
    let pending = customer.pending_dispatches(playbook, now).into_iter();
    pending
        .map(|dispatch| describe_waiting(customer.id(), dispatch.with_holds(&holds, playbook), &gateways))
        .collect()
}

/// Describes a pending dispatch, with its current wait reason.
fn describe_waiting(
    customer: &str,
    pending: PendingDispatch,
    gateways: &BTreeMap<Name, GatewayStatus>,
) -> WaitingDispatch {
    let gateway = gateways.get(&pending.channel);
    let reason = current_wait_reason(&pending, gateway);
    // While the circuit breaker is open, the gateway's earlier error is more informative.
    let was_breaker_open = pending.reason == WaitReason::GatewayDown && reason == pending.reason;
    let gateway_error =
        gateway.map(|gateway| &*gateway.last_error).filter(|error| was_breaker_open && !error.is_empty());
    let last_error = gateway_error.map(Name::from).or_else(|| pending.last_error.clone());
    WaitingDispatch::new(customer, PendingDispatch { reason, last_error, ..pending })
}

/// Updates the reason stored at the last attempt with this node's current view of the gateway's health.
fn current_wait_reason(pending: &PendingDispatch, gateway: Option<&GatewayStatus>) -> WaitReason {
    let awaits_channel = pending.reason.awaits_gateway() || pending.reason == WaitReason::QueueFull;
    match gateway {
        Some(gateway) if gateway.down_since.is_some() && awaits_channel => WaitReason::GatewayDown,
        Some(gateway) if gateway.last_response_at.is_some() && pending.reason == WaitReason::GatewayDown => {
            if pending.attempts == 0 {
                WaitReason::QueueFull
            } else {
                WaitReason::Retry
            }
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
    let definition = active.playbook.journeys.get(&query.journey);
    let version = definition.map(|journey| Name::clone(&journey.version));
    let steps = definition
        .map_or_else(Vec::new, |journey| journey.steps.iter().map(|step| step.id.clone()).collect());
    let journey = query.journey.clone();
    let scan = scan_page(&core, query.page()?, move |customer: Customer| {
        let in_journey = customer.journeys.running().filter(|position| *position.journey == *journey);
        let positions: Vec<_> =
            in_journey.map(|position| JourneyPositionAnswer::new(customer.id(), position)).collect();
        (!positions.is_empty()).then_some(positions)
    });
    let (positions, scanned, next_cursor) = scan.await?;
    let mut positions: Vec<JourneyPositionAnswer> = positions.into_iter().flatten().collect();
    if !caller.has_right(Right::List) {
        positions.iter_mut().for_each(|position| position.customer.clear());
    }
    Ok(reply::json(&JourneyPositionsPage {
        journey: query.journey,
        version,
        steps,
        standing: positions,
        walked: scanned,
        next_cursor,
    }))
}
