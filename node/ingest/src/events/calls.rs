//! Sends the event of a call's reason. Agents have no other way to send events.

use crate::events::sink::apply_and_list;
use actix_web::web;
use engine::inputs::event::Event;
use node_api::call::CallBody;
use node_api::limits::{NAME_BYTES_MAX, check_name};
use node_web::Core;
use node_web::error::Problem;
use node_web::request::Body;
use playbook::Value;
use playbook::base::customer_id::CustomerId;

/// `POST /v1/customers/{id}/calls`
///
/// # Errors
/// 422 `unknown_reason`, and call errors.
pub async fn post(core: web::Data<Core>, customer: CustomerId, body: Body<CallBody>) -> Result<(), Problem> {
    let CallBody { reason, call_id } = body.read(&core).await?;
    check_name("reason", &reason, NAME_BYTES_MAX)?;
    check_name("call_id", &call_id, NAME_BYTES_MAX)?;

    let playbook = core.node.require_playbook()?.playbook;
    let declared = playbook.call_reasons.iter().find(|declared| declared.id == reason).ok_or_else(|| {
        Problem::invalid(
            "unknown_reason",
            format!("the playbook has no call reason {reason}; declare it under call_reasons"),
        )
    })?;

    if let Some(kind) = &declared.event {
        let source = format!("/calls/{reason}").into();
        let event =
            Event { id: (*call_id).into(), source, kind: (**kind).into(), at: None, data: Value::Null };
        apply_and_list(&core, &customer, event, Ok(())).await?;
    }
    Ok(())
}
