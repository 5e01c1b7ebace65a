//! Events that retire an id, as when a phone number is reassigned.
//!
//! Such an event changes identities, which takes turns on several entries ([`actors::serving::identity`]) instead of one
//! customer's turn. It is idempotent, and a duplicate never affects the id's next owner.

use engine::inputs::event::{Event, EventOutcome};
use engine::turn::Reply;
use node_customers::identity::unlink_alias;
use node_runtime::call_error::CallError;
use node_runtime::routing::Priority;
use node_web::Core;
use playbook::Value;
use playbook::base::command_error::CommandError;
use playbook::base::customer_id::CustomerId;
use playbook::base::limits::FUTURE_MAX_MS;

/// The event type. The subject is any id of the customer; `data.alias` is the id to retire, and defaults to the subject.
pub const RETIRED_EVENT: &str = "rapport.alias.retired";

/// Retires the id that an event names. Replies like a turn that applied only this event.
///
/// # Errors
/// Call errors. Resending the event completes a partial retirement.
pub async fn retire(core: &Core, customer: &CustomerId, event: &Event) -> Result<Reply, CallError> {
    let outcome = |outcome| Ok(Reply::Events(vec![outcome]));
    let reject = |detail: &str| {
        outcome(EventOutcome::Rejected(CommandError { code: "bad_event_data", detail: detail.to_owned() }))
    };
    let alias = match event.data.at("alias") {
        None | Some(Value::Null) => Some(customer.clone()),
        Some(Value::Text(alias)) => CustomerId::new(alias),
        Some(_) => None,
    };
    let Some(alias) = alias else {
        return reject("data.alias must be the id to retire, 1 to 128 bytes without control characters");
    };
    let Some(at) = event.at else {
        return reject(
            "time is missing: it marks when the id was reassigned, so that a repeated event does not retire \
             it from its new owner",
        );
    };
    if at.since_ms((core.clock)()) > FUTURE_MAX_MS {
        let detail = format!("time {at} is in the future; send when it happened");
        return outcome(EventOutcome::Rejected(CommandError { code: "time_in_future", detail }));
    }
    let admitted = core.router.admit(Priority::Event)?;
    match unlink_alias(core, &admitted, customer, &alias, Some(at)).await? {
        Ok(_) => outcome(EventOutcome::Accepted),
        Err(refusal) => outcome(EventOutcome::Rejected(refusal)),
    }
}
