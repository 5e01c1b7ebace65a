//! A customer's delivery log. It has no storage of its own: it merges the contact rows with the entries of the outbox that have
//! no contact. For the attempts of one message, see [`super::explain`].

use crate::scans::waiting_dispatches;
use actix_web::web;
use engine::state::Customer;
use engine::state::policy::contact_history::{Contact, MESSAGE};
use engine::state::policy::contact_state::ContactState;
use engine::state::sending::not_sent_code::NotSentCode;
use engine::state::sending::outbox::UnsentMessage;
use engine::state::sending::trace::{TraceEvent, TraceStep, read_row_with_steps};
use node_api::cursor::write_row_cursor;
use node_api::delivery::{DeliveriesPage, DeliveryAnswer};
use node_api::history::PageQuery;
use node_api::origin::OriginAnswer;
use node_api::time::Time;
use node_api::waiting::WaitingDispatch;
use node_runtime::store::partial;
use node_web::Core;
use node_web::customer::{load_customer, load_view};
use node_web::customer_rows::CustomerRows;
use node_web::reply::{self, ApiResult};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::Direction;
use playbook::{Name, Timestamp};
use std::collections::BTreeMap;

/// `GET /v1/customers/{id}/deliveries`
pub async fn list(
    core: web::Data<Core>,
    query: web::Query<PageQuery>,
    customer: CustomerId,
) -> ApiResult<DeliveriesPage> {
    let page = query.page()?;
    let now = (core.clock)();
    let (served_by, view) = load_view(&core, &customer).await?;
    let customer = load_customer(&core, &view.customer).await?;
    let waiting = waiting_dispatches(&core, &customer);
    let contact_page = CustomerRows::from_view(&view).contacts(&*core.store, &page).await?;
    let mut entries = BTreeMap::new();
    for row in &contact_page.rows {
        let Some((stored, steps)) = partial::skip_unreadable(read_row_with_steps(&row.body))? else {
            continue;
        };
        // The row may come from a later turn than the outbox.
        let contact = customer.contacts.get(&stored.id).unwrap_or(&stored);
        if contact.direction == Direction::Outbound {
            entries.insert(
                (row.at_ms, contact.id.clone()),
                contact_delivery(contact, &steps, &customer, &waiting, now),
            );
        }
    }
    let unsent =
        customer.outbox.unsent().iter().filter(|message| message.contact_id.is_none()).map(unsent_delivery);
    let deferred = waiting.iter().filter(|dispatch| dispatch.contact_id.is_none()).map(waiting_delivery);
    for (number, entry) in unsent.chain(deferred).enumerate() {
        let position = (entry.at.0.ms(), format!("outbox-{number:04}"));
        let is_in_page = (page.from_ms..page.to_ms).contains(&position.0)
            && page.after.as_ref().is_none_or(|after| position < *after)
            && contact_page.next.as_ref().is_none_or(|last| position > *last);
        if is_in_page {
            entries.insert(position, entry);
        }
    }
    let last_in_page = entries.keys().nth_back(page.rows_max - 1).filter(|_| entries.len() > page.rows_max);
    let next_cursor =
        last_in_page.or(contact_page.next.as_ref()).map(|(at_ms, id)| write_row_cursor(*at_ms, id));
    let deliveries = entries.into_values().rev().take(page.rows_max).collect();
    Ok(reply::customer_json(served_by, &DeliveriesPage { deliveries, next_cursor }))
}

fn contact_delivery(
    contact: &Contact,
    steps: &[TraceStep],
    customer: &Customer,
    waiting: &[WaitingDispatch],
    now: Timestamp,
) -> DeliveryAnswer {
    let state = contact.state(now);
    let base = |state, reason| base_delivery(state, reason, contact.reserved_at, &contact.channel);
    let status = if contact.sent_at.is_some() {
        DeliveryAnswer {
            receipt: (state != ContactState::Sent).then(|| state.as_str().into()),
            ..base("sent", None)
        }
    } else if let Some(queued) =
        waiting.iter().find(|dispatch| dispatch.contact_id.as_ref() == Some(&contact.id))
    {
        waiting_delivery(queued)
    } else if let Some(unsent) = customer.outbox.abandoned(&contact.id) {
        unsent_delivery(unsent)
    } else if state == ContactState::Reserved {
        base("waiting", Some("caller"))
    } else {
        let (code, detail) = reason_in_row(contact, state, steps);
        DeliveryAnswer { detail: detail.map(str::to_owned), ..base("not_sent", Some(code)) }
    };
    DeliveryAnswer {
        at: Time(contact.reserved_at),
        origin: contact.origin.as_ref().map(OriginAnswer::from),
        contact_id: Some(contact.id.clone()),
        offer: (*contact.kind != *MESSAGE).then(|| Name::clone(&contact.offer)),
        sent_at: contact.sent_at.map(Time),
        ..status
    }
}

/// The code and detail of an unsent contact that the outbox does not list.
fn reason_in_row<'a>(
    contact: &Contact,
    state: ContactState,
    steps: &'a [TraceStep],
) -> (&'a str, Option<&'a str>) {
    let note = |event| steps.iter().rfind(|step| step.event == event).and_then(|step| step.note.as_deref());
    match note(TraceEvent::Abandoned).and_then(|note| note.split_once(": ")) {
        Some((code, detail)) => (code, Some(detail)),
        None if contact.holds_slot() => (NotSentCode::Doubtful.as_str(), Some("no result was reported")),
        None => (state.as_str(), note(TraceEvent::Refused).or_else(|| note(TraceEvent::NotSent))),
    }
}

fn waiting_delivery(waiting: &WaitingDispatch) -> DeliveryAnswer {
    DeliveryAnswer {
        origin: waiting.origin.clone(),
        detail: waiting.last_error.as_deref().map(str::to_owned),
        next_at: Some(waiting.next_at),
        ..base_delivery("waiting", Some(&*waiting.reason), waiting.since.0, &waiting.channel)
    }
}

fn unsent_delivery(unsent: &UnsentMessage) -> DeliveryAnswer {
    DeliveryAnswer {
        origin: unsent.origin.as_ref().map(OriginAnswer::from),
        detail: Some(unsent.detail.clone()),
        ..base_delivery("not_sent", Some(unsent.counted_code().as_str()), unsent.at, &unsent.channel)
    }
}

fn base_delivery(state: &'static str, reason: Option<&str>, at: Timestamp, channel: &Name) -> DeliveryAnswer {
    DeliveryAnswer {
        state: state.into(),
        at: Time(at),
        channel: Name::clone(channel),
        origin: None,
        contact_id: None,
        offer: None,
        reason: reason.map(Name::from),
        detail: None,
        sent_at: None,
        receipt: None,
        next_at: None,
    }
}
