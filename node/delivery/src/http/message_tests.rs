//! `POST /v1/customers/{id}/test-messages`: an offer's message as this customer would get it, sent to another address.
//!
//! It goes through the channel's gateway, marked as a test. Nothing is decided or reserved, so no consent, cap or hold is asked, and no
//! report counts it.

use crate::gateway::Gateway;
use actix_web::http::StatusCode;
use actix_web::{HttpRequest, HttpResponse, web};
use actors::Name;
use actors::base::question::{DecisionRequest, Direction};
use actors::base::timestamp::HOUR_MS;
use actors::command::send_and_retry::OutboundMessage;
use actors::decision::Moment;
use actors::decision::sample::write_sample;
use actors::playbook::Playbook;
use actors::playbook::channels::BILLING;
use actors::playbook::offer::{Offer, OfferKind};
use actors::serving::error::TurnError;
use node_api::message_test::{MessageTest, MessageTestAnswer, told};
use node_api::value;
use node_runtime::call_error::CallError;
use node_web::customer::load_customer;
use node_web::customer::load_view;
use node_web::error::Problem;
use node_web::{Core, reply, request};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Tells the tests of a millisecond apart.
static COUNT: AtomicU64 = AtomicU64::new(0);
/// When a caller who found no place is asked to come back.
const RETRY_AFTER_MS: u64 = 1_000;

/// Sends the message, and waits for what its gateway says.
///
/// # Errors
/// 400 `bad_channel`, 404 `unknown_offer`, 422 `unknown_channel`, `no_adapter`, 429 `overloaded`, those of the request, the call
/// and the store.
pub async fn send(
    request: HttpRequest,
    core: web::Data<Core>,
    payload: web::Payload,
) -> Result<HttpResponse, Problem> {
    let asked = request::customer_id(&request)?;
    let test: MessageTest = request::read_object(&request, payload, &core).await?;
    let address = test.address()?;
    let active = core.node.require_playbook()?;
    let playbook = &active.playbook;
    let offer = playbook.offer(&test.offer).filter(|offer| offer.kind != OfferKind::Nothing);
    let offer = offer.ok_or_else(|| {
        let detail = format!("the active playbook sends no offer {}", test.offer);
        Problem::missing("unknown_offer", detail)
    })?;
    let channel = choose_channel(playbook, offer, test.channel.as_ref())?;
    let (origin, view) = load_view(&core, &asked).await?;
    let mut customer = load_customer(&core, &view.customer).await?;
    let now = (core.clock)();
    customer.refresh(playbook, now);
    let link = view.links.iter().find(|link| link.alias == asked);
    let line = link.and_then(|link| link.pointer.line.clone());
    let question = DecisionRequest { line, ..DecisionRequest::plain(channel.clone(), Direction::Outbound) };
    let number = COUNT.fetch_add(1, Ordering::Relaxed);
    let contact_id = format!("test-{}-{:x}-{number:x}", core.options.node_id, now.ms());
    let moment = Moment {
        now,
        decision_id: contact_id.clone(),
        learning_since: active.learning_since,
        left: Vec::new(),
        priors: Arc::clone(&active.priors),
        holds: Arc::clone(&active.holds),
        address: None,
    };
    let Some(item) = write_sample(&customer, playbook, &question, &moment, &offer.id) else {
        return Err(Problem::ours("internal", "an offer of the playbook is not in it"));
    };
    let deadline_ms = core.options.deadline_ms;
    let adapter_ms = playbook.adapter(&channel).map_or(0, |adapter| adapter.timeout_ms);
    let message = OutboundMessage {
        customer: address,
        contact_id: contact_id.clone(),
        attempt: 1,
        channel: channel.clone(),
        purpose: offer.purpose.clone(),
        offer: offer.id.clone(),
        line: None,
        content: item.content.clone(),
        script: item.script,
        to: None,
        instruction: None,
        order: None,
        marks: None,
        handed_at: now,
        begin_by: now.plus_ms(i64::try_from(deadline_ms).unwrap_or(HOUR_MS)),
        expires_at: now.plus_ms(HOUR_MS),
    };
    let patience = Duration::from_millis(deadline_ms.saturating_add(u64::try_from(adapter_ms).unwrap_or(0)));
    let result = core.state::<Gateway>().trials.send(message, origin.epoch(), view.customer, patience).await;
    let Some(result) = result else {
        let overloaded =
            TurnError::Overloaded { what: "the channel's messages", retry_after_ms: RETRY_AFTER_MS };
        return Err(CallError::from(overloaded).into());
    };
    let (result, detail) = told(result);
    let content = value::to_json(&item.content);
    let answer =
        MessageTestAnswer { contact_id, channel, to: test.to, result: result.into(), detail, content };
    Ok(reply::customer_json(origin, &answer))
}

/// The channel asked for, or the only one by which the offer is sent.
fn choose_channel(playbook: &Playbook, offer: &Offer, asked: Option<&Name>) -> Result<Name, Problem> {
    let refused = |code, detail| Err(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, code, detail));
    let sends = |name: &&Name| {
        ***name != *BILLING
            && playbook.adapter(name).is_some()
            && !playbook.channels.get(*name).is_some_and(|channel| channel.orders_only)
            && (offer.channels.is_empty() || offer.channels.contains(name))
    };
    let fitting: Vec<&Name> = playbook.channels.keys().filter(sends).collect();
    let list = fitting.iter().map(|name| &***name).collect::<Vec<_>>().join(", ");
    let asked = asked.map(|name| playbook.vocabulary.channels.spelt(name));
    match (asked, &fitting[..]) {
        (_, []) => refused("no_adapter", format!("offer {} is sent by no channel of the playbook", offer.id)),
        (Some(name), _) if !playbook.channels.contains_key(&name) => {
            refused("unknown_channel", format!("no channel {name}; offer {} is sent by {list}", offer.id))
        }
        (Some(name), _) if !fitting.contains(&&name) => {
            refused("no_adapter", format!("channel {name} does not send offer {}; {list} can", offer.id))
        }
        (Some(name), _) => Ok(name),
        (None, [one]) => Ok(Name::clone(one)),
        (None, _) => Err(Problem::bad("bad_channel", format!("name the channel: {list}"))),
    }
}
