//! Imported responses: a call centre's results, or the history of another tool.

use crate::limits::{self, FieldError, NAME_BYTES_MAX};
use crate::response::{ByWord, ResponseReport, ResponseWord};
use crate::time::Time;
use engine::policy::imported_response::ImportedResponse;
use engine::turn::Command;
use playbook::base::response::{ResponseBy, ResponseKind};
use schemars::JsonSchema;
use serde::Deserialize;

/// One line of an import of responses.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ResponseLine {
    /// The customer's id, 1 to 128 bytes.
    pub customer: String,
    /// The contact, as in the call list. Without it the line is history, which can suppress offers but places no order.
    pub contact_id: Option<String>,
    /// The offer's id. Required for history.
    pub offer: Option<String>,
    /// The kind of response, except bounced and complained. History takes accepted, rejected, ignored and clicked.
    pub response: ResponseWord,
    /// The time of the response. Required for history; otherwise the default is the time of arrival.
    pub at: Option<Time>,
    /// The customer's or agent's reason. It is not stored for history.
    pub reason: Option<String>,
    /// The responding party; default: the customer.
    pub by: Option<ByWord>,
}

impl ResponseLine {
    /// Validates the line and converts it to a command for its customer.
    pub fn into_command(self) -> Result<Command, FieldError> {
        let ResponseLine { contact_id, offer, response, at, reason, by, .. } = self;
        let invalid = |detail: &str| Err(FieldError::new("bad_request", detail));
        if matches!(response, ResponseWord::Bounced | ResponseWord::Complained) {
            return invalid("response: an import blocklists no address; use failed, or import a blocklist");
        }
        if contact_id.is_some() {
            let report =
                ResponseReport { contact_id, offer, at, reason, by, ..ResponseReport::new(response) };
            return report.into_response().map(Command::Respond);
        }
        let kind = ResponseKind::from(response);
        if !kind.may_suppress() {
            return invalid(
                "response: history is accepted, rejected, ignored or clicked; add contact_id for a receipt",
            );
        }
        let Some((offer, Time(at))) = offer.zip(at) else {
            return invalid(
                "contact_id is missing; add it for a call's result, or add offer and at for history",
            );
        };
        limits::check_name("offer", &offer, NAME_BYTES_MAX)?;
        let by = by.map_or(ResponseBy::Customer, ResponseBy::from);
        Ok(Command::ImportResponse(ImportedResponse { offer: offer.into(), kind, by, at }))
    }
}
