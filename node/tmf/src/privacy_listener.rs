//! Profile events from a consent platform. They may be duplicated or late, and carry all characteristics when one changes.
//!
//! A denial therefore dates from the event's time, but a grant only from the profile's `validFor.startDateTime`, so that no event
//! overrides a later opt-out made elsewhere.

use super::consent_mapping::has_ended_status;
use super::ids::IdPath;
use super::privacy::{KIND, party_of, record_profile, withdraw};
use super::responses;
use actix_web::web;
use node_web::Core;
use node_web::reply::ApiResult;
use node_web::request::Body;
use serde_json::{Map, Value as Json};

/// `POST /tmf-api/privacyManagement/v4/listener/{event}`
///
/// # Errors
/// 404 `unknown_resource` for an unknown event type, and the errors of [`super::privacy::create`].
pub async fn listen(
    core: web::Data<Core>,
    IdPath(name): IdPath,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let is_deletion = match name.strip_prefix(KIND) {
        Some("CreateEvent" | "AttributeValueChangeEvent" | "StatusChangeEvent") => false,
        Some("DeleteEvent") => true,
        _ => return Err(responses::not_found("listener", &name)),
    };
    let mut notification = body.read(&core).await?;
    let now = (core.clock)();
    // An event may carry an opt-out, so a future time is clamped to now instead of rejected.
    if responses::parse_event(&notification)?.1.is_some_and(|at| at > now) {
        notification.remove("eventTime");
    }
    let (event_id, at, profile) = responses::parse_resource_event(&notification, KIND, now)?;
    let customer = party_of(&profile)?;
    if is_deletion || has_ended_status(&profile) {
        withdraw(&core, &customer, Some(at)).await?;
    } else {
        record_profile(&core, &customer, &profile, &profile, Some(at)).await?;
    }
    Ok(responses::acknowledge(&event_id))
}
