//! A message that another tool reports: whom it is for, and the contact that it is for each of them.

use super::ids;
use actix_web::http::StatusCode;
use actors::Timestamp;
use actors::base::customer_id::CustomerId;
use node_api::external_contact::ContactReport;
use node_api::time::Time;
use node_customers::decisions::note_external;
use node_web::Core;
use node_web::error::Problem;
use ring::digest::{SHA256, digest};
use serde_json::{Map, Value as Json};

/// Customers of one message: each is a turn.
const RECEIVERS_MAX: usize = 100;
const DAY_MS: i64 = 86_400_000;

/// Whom a message is for, each once. A receiver without an id is nobody whom we know.
///
/// # Errors
/// 400 `bad_request`, `bad_customer_id`; 413 `body_too_large` for too many.
pub fn receivers(message: &Map<String, Json>) -> Result<Vec<CustomerId>, Problem> {
    let Some(receivers) = message["receiver"].as_array() else {
        return Err(Problem::bad("bad_request", "receiver must be a list"));
    };
    let mut customers: Vec<CustomerId> = Vec::new();
    for receiver in receivers {
        let customer = match ids::party(receiver.get("party"), "receiver.party")? {
            Some(customer) => Some(customer),
            None => ids::party(Some(receiver), "receiver")?,
        };
        customers.extend(customer.filter(|customer| !customers.contains(customer)));
        if customers.len() > RECEIVERS_MAX {
            let detail =
                format!("receiver names more than {RECEIVERS_MAX} customers; send the message in parts");
            return Err(Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "body_too_large", detail));
        }
    }
    Ok(customers)
}

/// Notes a contact with each receiver. Returns the contact's name, which is the same for all of them.
///
/// # Errors
/// Those of the call, and a refusal of a customer's.
pub async fn note_contacts(
    core: &Core,
    message: &Map<String, Json>,
    receivers: &[CustomerId],
) -> Result<String, Problem> {
    let now = (core.clock)();
    let text =
        |json: Option<&Json>| json.and_then(Json::as_str).filter(|text| !text.is_empty()).map(str::to_owned);
    let characteristic = |name: &str| {
        let mut all = message.get("characteristic").and_then(Json::as_array).into_iter().flatten();
        text(all.find(|one| one["name"] == name).and_then(|one| one.get("value")))
    };
    let at = sent_at(&Json::Object(message.clone()));
    // The same message again is one contact. One that does not say when it is sent may be meant anew on another day.
    let day = at.map_or_else(|| (now.ms() / DAY_MS).to_string(), |at| at.to_string());
    let hash = digest(&SHA256, format!("{day}{}", Json::Object(message.clone())).as_bytes());
    let sender = &message["sender"];
    let report = ContactReport {
        source: text(sender.get("id"))
            .or_else(|| text(sender.get("name")))
            .unwrap_or_else(|| "tmf681".into())
            .into(),
        id: hex::encode(&hash.as_ref()[..16]),
        campaign: ["campaign", "productOfferingId"]
            .iter()
            .find_map(|name| characteristic(name))
            .unwrap_or_else(|| "message".into())
            .into(),
        channel: message["messageType"].as_str().unwrap_or_default().into(),
        purpose: characteristic("purpose").map(Into::into),
        // A contact that is still to come keeps others away from now on.
        at: Time(at.unwrap_or(now).min(now)),
        line: None,
    };
    let contact = report.into_contact()?;
    let mut name = String::new();
    for customer in receivers {
        (_, name, _) = note_external(core, customer, contact.clone()).await?;
    }
    Ok(name)
}

/// When a message was sent, or will be.
#[must_use]
pub fn sent_at(message: &Json) -> Option<Timestamp> {
    ["sendTime", "scheduledSendTime"].iter().find_map(|name| Timestamp::parse(message.get(name)?.as_str()?))
}
