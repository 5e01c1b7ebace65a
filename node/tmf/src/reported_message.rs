//! A message that another tool reports: whom it is for, and the contact that it is for each of them.

use super::ids;
use super::party::Party;
use super::resource_store::{is_customer, nobody};
use engine::command::external_contact::external_contact_id;
use node_api::external_contact::ContactReport;
use node_api::time::Time;
use node_customers::decisions::record_external_contact;
use node_customers::replies::find_customer_by_address;
use node_web::Core;
use node_web::error::Problem;
use node_web::personal_rows::digest;
use playbook::Timestamp;
use playbook::base::case_folding::is_same_name;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::DAY_MS;
use serde_json::Value as Json;

/// Customers and addresses of one message: each is a turn.
const RECEIVERS_MAX: usize = 100;
/// What may differ between two reports of one message.
const LIFECYCLE: [&str; 8] =
    ["state", "status", "sendTime", "sendTimeComplete", "scheduledSendTime", "tryTimes", "href", "@type"];
/// What is compared when the tool gives the message an id.
const IDENTIFYING: [&str; 5] = ["id", "content", "messageType", "receiver", "sender"];

/// The receivers of a message that one holder stores. Nobody stores those of others, so that an erasure takes them all.
pub struct Part {
    /// A customer, or [`nobody`] for an address of no known customer.
    pub holder: CustomerId,
    /// As they were sent.
    pub receivers: Vec<Json>,
}

/// A receiver, as a message names it.
#[derive(PartialEq, Eq)]
enum Receiver {
    Id(CustomerId),
    Address(String),
}

/// Splits a message's receivers by holder: at least one part. `name` names the holder of a message that is for nobody.
///
/// # Errors
/// 400 `bad_request`, `bad_customer_id`; 413 `body_too_large` for too many; those of the calls.
pub async fn parts(core: &Core, message: &Json, name: &str) -> Result<Vec<Part>, Problem> {
    let Some(receivers) = message["receiver"].as_array() else {
        return Err(Problem::bad_request("bad_request", "receiver must be a list"));
    };
    let is_mail = message["messageType"]
        .as_str()
        .is_some_and(|kind| ["email", "mail"].iter().any(|mail| is_same_name(kind, mail)));
    let fields = if is_mail { ["email", "phoneNumber"] } else { ["phoneNumber", "email"] };
    let address_of = |receiver: &Json| fields.iter().find_map(|field| text(&receiver[*field]));
    let (mut named, mut unnamed) = (Vec::<(Receiver, Vec<Json>)>::new(), Vec::new());
    for receiver in receivers {
        let id = match ids::parse_party(receiver.get("party"), "receiver.party")? {
            Some(id) => Some(id),
            None => ids::parse_party(Some(receiver), "receiver")?,
        };
        let Some(who) = id.map(Receiver::Id).or_else(|| address_of(receiver).map(Receiver::Address)) else {
            unnamed.push(receiver.clone());
            continue;
        };
        match named.iter_mut().find(|(known, _)| *known == who) {
            Some((_, theirs)) => theirs.push(receiver.clone()),
            None => named.push((who, vec![receiver.clone()])),
        }
        if named.len() > RECEIVERS_MAX {
            let detail =
                format!("receiver names more than {RECEIVERS_MAX} customers; send the message in parts");
            return Err(Problem::too_large("body_too_large", detail));
        }
    }
    let mut parts: Vec<Part> = Vec::new();
    for (who, receivers) in named {
        let holder = holder_of(core, &who, address_of(&receivers[0])).await?;
        match parts.iter_mut().find(|part| part.holder == holder) {
            Some(part) => part.receivers.extend(receivers),
            None => parts.push(Part { holder, receivers }),
        }
    }
    match parts.first_mut() {
        Some(first) => first.receivers.extend(unnamed),
        None => parts.push(Part { holder: nobody(name), receivers: unnamed }),
    }
    Ok(parts)
}

async fn holder_of(core: &Core, who: &Receiver, address: Option<String>) -> Result<CustomerId, Problem> {
    let party = match who {
        Receiver::Address(address) => return holder_at(core, address).await,
        Receiver::Id(id) => Party::resolve(core, id).await?,
    };
    // The tool's own id for a receiver may be unknown here while the address is known.
    if let Some(address) = address.filter(|_| party.revision == 0) {
        let holder = holder_at(core, &address).await?;
        if is_customer(&holder) {
            return Ok(holder);
        }
    }
    Ok(party.holder())
}

/// The customer last sent to at an address or who has it as an id, else the address's own holder.
pub async fn holder_at(core: &Core, address: &str) -> Result<CustomerId, Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    let (address, _) = playbook.normalize_address(address);
    match find_customer_by_address(core, &address, &playbook).await? {
        Some(customer) => Ok(Party::resolve(core, &customer).await?.holder()),
        None => Ok(nobody(&address)),
    }
}

/// The fingerprints that a message may be stored under: its own, and the one it had if it was first reported without its time.
///
/// A message without an id or a time may be a new one on another day.
pub fn fingerprints(message: &Json, now: Timestamp) -> (String, Option<String>) {
    let attributes = || message.as_object().into_iter().flatten();
    if !message["id"].is_null() {
        return (
            ids::fingerprint(attributes().filter(|(name, _)| IDENTIFYING.contains(&name.as_str()))),
            None,
        );
    }
    let at = |time: String| {
        let lasting = attributes().filter(|(name, _)| !LIFECYCLE.contains(&name.as_str()));
        digest(&format!("{} {time}", ids::fingerprint(lasting)))
    };
    let on_day = |time: Timestamp| at((time.ms() / DAY_MS).to_string());
    match ["scheduledSendTime", "sendTime"].iter().find_map(|name| Timestamp::parse(message[*name].as_str()?))
    {
        Some(time) => (at(time.to_string()), Some(on_day(time))),
        None => (on_day(now), None),
    }
}

/// The id of the contact that a message with this fingerprint is for each of its receivers.
pub fn contact_id(message: &Json, fingerprint: &str) -> String {
    external_contact_id(&source(message), fingerprint)
}

/// Notes the contact with a receiver, once.
///
/// # Errors
/// Those of the call, and a refusal of the customer's.
pub async fn note_contact(
    core: &Core,
    message: &Json,
    fingerprint: &str,
    customer: &CustomerId,
) -> Result<(), Problem> {
    let now = (core.clock)();
    let characteristic = |name: &str| {
        text(&message["characteristic"].as_array()?.iter().find(|one| one["name"] == name)?["value"])
    };
    let report = ContactReport {
        source: source(message).into(),
        id: fingerprint.to_owned(),
        campaign: ["campaign", "productOfferingId"]
            .iter()
            .find_map(|name| characteristic(name))
            .unwrap_or_else(|| "message".into())
            .into(),
        channel: message["messageType"].as_str().unwrap_or_default().into(),
        purpose: characteristic("purpose").map(Into::into),
        // A contact that is still to come keeps others away from now on.
        at: Time(sent_at(message).unwrap_or(now).min(now)),
        line: None,
    };
    record_external_contact(core, customer, report.into_contact()?).await.map(drop)
}

fn source(message: &Json) -> String {
    text(&message["sender"]["id"])
        .or_else(|| text(&message["sender"]["name"]))
        .unwrap_or_else(|| "tmf681".into())
}

fn text(json: &Json) -> Option<String> {
    json.as_str().filter(|text| !text.trim().is_empty()).map(str::to_owned)
}

/// When a message was sent, or will be.
pub fn sent_at(message: &Json) -> Option<Timestamp> {
    ["sendTime", "scheduledSendTime"].iter().find_map(|name| Timestamp::parse(message.get(name)?.as_str()?))
}
