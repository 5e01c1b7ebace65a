//! What a consent platform tells of a profile by events. They come twice, late, and with all characteristics where one has changed.
//!
//! So a no counts from the event's time, and a yes only from the profile's `validFor.startDateTime`: no event undoes a no that the
//! customer has said elsewhere since.

use super::consent_words::records;
use super::privacy::{KIND, party_of, withdraw};
use super::{answers, ids};
use actix_web::{HttpRequest, HttpResponse, web};
use actors::base::consent::ConsentState;
use node_playbooks::catalogue::resource::is_among;
use node_runtime::routing::Priority;
use node_web::customer::record_consents;
use node_web::error::Problem;
use node_web::{Core, request};
use serde_json::{Map, Value as Json};

/// States of a profile that permits nothing.
const ENDED: [&str; 7] =
    ["terminated", "rejected", "revoked", "withdrawn", "cancelled", "expired", "inactive"];

/// `POST /tmf-api/privacyManagement/v4/listener/{event}`
///
/// # Errors
/// 404 `unknown_resource` for another event, 422 `time_in_future`, and those of [`super::privacy::create`].
pub async fn listen(
    request: HttpRequest,
    core: web::Data<Core>,
    payload: web::Payload,
) -> Result<HttpResponse, Problem> {
    let name = ids::of_path(&request)?;
    let is_deletion = match name.strip_prefix(KIND) {
        Some("CreateEvent" | "AttributeValueChangeEvent" | "StatusChangeEvent") => false,
        Some("DeleteEvent") => true,
        _ => return Err(answers::missing("listener", &name)),
    };
    let heard: Map<String, Json> = request::read_object(&request, payload, &core).await?;
    let (event_id, at, said) = answers::event_about(&heard, KIND, (core.clock)())?;
    let customer = party_of(&said)?;
    if is_deletion || said.get("status").is_some_and(|status| is_among(status, &ENDED)) {
        withdraw(&core, &customer, Some(at)).await?;
        return Ok(answers::heard(&event_id));
    }
    let mut records = records(&core, &core.node.require_playbook()?.playbook.vocabulary, &said)?;
    for no in records.iter_mut().filter(|record| record.state != ConsentState::Granted) {
        no.at = at;
    }
    if !records.is_empty() {
        record_consents(&core, &customer, records, Priority::Event).await?;
    }
    Ok(answers::heard(&event_id))
}
