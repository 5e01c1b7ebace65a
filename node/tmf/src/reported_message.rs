//! Resolves the receivers of an externally reported message, and records a contact for each.

use super::ids;
use super::party::Party;
use super::resource_store::{is_customer, synthetic_partition_id};
use engine::policy::external_contact::external_contact_id;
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

/// The maximum number of customers and addresses per message. Each costs a turn.
const RECEIVERS_MAX: usize = 100;
/// Attributes that may differ between two reports of the same message.
const LIFECYCLE_ATTRIBUTES: [&str; 8] =
    ["state", "status", "sendTime", "sendTimeComplete", "scheduledSendTime", "tryTimes", "href", "@type"];
/// The attributes that are fingerprinted if the tool supplies a message id.
const IDENTIFYING_ATTRIBUTES: [&str; 5] = ["id", "content", "messageType", "receiver", "sender"];

/// The receivers stored under one holder. No holder stores another's receivers, so that erasing a customer removes every copy.
pub struct MessagePart {
    /// A customer, or a placeholder from [`synthetic_partition_id`] if the address matches no customer.
    pub holder: CustomerId,
    /// The receivers as submitted.
    pub receivers: Vec<Json>,
}

/// The identity of a receiver.
#[derive(PartialEq, Eq)]
enum Receiver {
    Id(CustomerId),
    Address(String),
}

/// Splits a message's receivers by holder into at least one part. If no receiver is identified, the holder is derived from `name`.
///
/// # Errors
/// 400 `bad_request` or `bad_customer_id`; 413 `body_too_large` for too many receivers.
pub async fn split_by_holder(core: &Core, message: &Json, name: &str) -> Result<Vec<MessagePart>, Problem> {
    let Some(receivers) = message["receiver"].as_array() else {
        return Err(Problem::bad_request("bad_request", "receiver must be a list"));
    };
    let is_mail = message["messageType"]
        .as_str()
        .is_some_and(|kind| ["email", "mail"].iter().any(|mail| is_same_name(kind, mail)));
    let fields = if is_mail { ["email", "phoneNumber"] } else { ["phoneNumber", "email"] };
    let address_of = |receiver: &Json| fields.iter().find_map(|field| non_blank_string(&receiver[*field]));
    let mut identified = Vec::<(Receiver, Vec<Json>)>::new();
    let mut unidentified = Vec::new();
    for receiver in receivers {
        let id = match ids::parse_party(receiver.get("party"), "receiver.party")? {
            Some(id) => Some(id),
            None => ids::parse_party(Some(receiver), "receiver")?,
        };
        let Some(identity) = id.map(Receiver::Id).or_else(|| address_of(receiver).map(Receiver::Address))
        else {
            unidentified.push(receiver.clone());
            continue;
        };
        match identified.iter_mut().find(|(existing, _)| *existing == identity) {
            Some((_, group)) => group.push(receiver.clone()),
            None => identified.push((identity, vec![receiver.clone()])),
        }
        if identified.len() > RECEIVERS_MAX {
            let detail =
                format!("receiver names more than {RECEIVERS_MAX} customers; send the message in parts");
            return Err(Problem::too_large("body_too_large", detail));
        }
    }
    let mut parts: Vec<MessagePart> = Vec::new();
    for (identity, receivers) in identified {
        let holder = resolve_holder(core, &identity, address_of(&receivers[0])).await?;
        match parts.iter_mut().find(|part| part.holder == holder) {
            Some(part) => part.receivers.extend(receivers),
            None => parts.push(MessagePart { holder, receivers }),
        }
    }
    match parts.first_mut() {
        Some(first) => first.receivers.extend(unidentified),
        None => parts.push(MessagePart { holder: synthetic_partition_id(name), receivers: unidentified }),
    }
    Ok(parts)
}

async fn resolve_holder(
    core: &Core,
    identity: &Receiver,
    address: Option<String>,
) -> Result<CustomerId, Problem> {
    let party = match identity {
        Receiver::Address(address) => return holder_for_address(core, address).await,
        Receiver::Id(id) => Party::resolve(core, id).await?,
    };
    // The tool's own id for a receiver may be unknown here while the address is known.
    if let Some(address) = address.filter(|_| party.revision == 0) {
        let holder = holder_for_address(core, &address).await?;
        if is_customer(&holder) {
            return Ok(holder);
        }
    }
    Ok(party.holder())
}

/// Returns the customer who was last contacted at an address or has it as an id, or else a placeholder for the address.
pub async fn holder_for_address(core: &Core, address: &str) -> Result<CustomerId, Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    let (address, _) = playbook.normalize_address(address);
    match find_customer_by_address(core, &address, &playbook).await? {
        Some(customer) => Ok(Party::resolve(core, &customer).await?.holder()),
        None => Ok(synthetic_partition_id(&address)),
    }
}

/// The fingerprints that a message may be stored under: its own, and the one it had if it was first reported without its time.
///
/// Without an id or a time, an identical message on another day counts as new.
pub fn fingerprints(message: &Json, now: Timestamp) -> (String, Option<String>) {
    let attributes = || message.as_object().into_iter().flatten();
    if !message["id"].is_null() {
        return (
            ids::fingerprint(
                attributes().filter(|(name, _)| IDENTIFYING_ATTRIBUTES.contains(&name.as_str())),
            ),
            None,
        );
    }
    let with_time = |time: String| {
        let stable_attributes =
            attributes().filter(|(name, _)| !LIFECYCLE_ATTRIBUTES.contains(&name.as_str()));
        digest(&format!("{} {time}", ids::fingerprint(stable_attributes)))
    };
    let on_day = |time: Timestamp| with_time((time.ms() / DAY_MS).to_string());
    match ["scheduledSendTime", "sendTime"].iter().find_map(|name| Timestamp::parse(message[*name].as_str()?))
    {
        Some(time) => (with_time(time.to_string()), Some(on_day(time))),
        None => (on_day(now), None),
    }
}

/// The id of the contact recorded for each receiver of a message with this fingerprint.
pub fn contact_id(message: &Json, fingerprint: &str) -> String {
    external_contact_id(&source(message), fingerprint)
}

/// Records the contact with a receiver. Idempotent.
pub async fn record_contact(
    core: &Core,
    message: &Json,
    fingerprint: &str,
    customer: &CustomerId,
) -> Result<(), Problem> {
    let now = (core.clock)();
    let characteristic = |name: &str| {
        non_blank_string(
            &message["characteristic"]
                .as_array()?
                .iter()
                .find(|characteristic| characteristic["name"] == name)?["value"],
        )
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
        // A scheduled contact counts against caps from now on.
        at: Time(sent_at(message).unwrap_or(now).min(now)),
        line: None,
    };
    record_external_contact(core, customer, report.into_contact()?).await.map(drop)
}

fn source(message: &Json) -> String {
    non_blank_string(&message["sender"]["id"])
        .or_else(|| non_blank_string(&message["sender"]["name"]))
        .unwrap_or_else(|| "tmf681".into())
}

fn non_blank_string(json: &Json) -> Option<String> {
    json.as_str().filter(|text| !text.trim().is_empty()).map(str::to_owned)
}

/// When a message was sent, or will be.
pub fn sent_at(message: &Json) -> Option<Timestamp> {
    ["sendTime", "scheduledSendTime"].iter().find_map(|name| Timestamp::parse(message.get(name)?.as_str()?))
}
