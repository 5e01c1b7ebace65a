//! Reads the replies of a callback through the channel's mapping.

use super::payload::{self, field};
use super::{Callback, ITEM_CONCURRENCY, find_message, prepare_text, record_reply};
use crate::{replies, sms_text};
use futures_util::{StreamExt, stream};
use node_api::limits::check_optional_id;
use node_api::text_reply::ReplyReport;
use node_api::time::Time;
use node_tables::dates::{DateStyle, EpochUnit};
use node_web::Core;
use node_web::error::Problem;
use node_web::personal_rows::digest;
use playbook::http_channel::ReplyMapping;
use playbook::replies::ReplyIntent;
use playbook::{Name, Playbook};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

/// Stands for a message that is not known, so that a STOP such as CANCEL answers no other question.
const UNKNOWN_CONTACT: &str = "unknown";
/// Disambiguates replies received in the same millisecond.
static REPLY_COUNT: AtomicU64 = AtomicU64::new(0);

pub(super) async fn apply_replies(
    core: &Core,
    callback: &Callback,
    mapping: &ReplyMapping,
    items: &[&Json],
) -> Vec<Result<(), Problem>> {
    let mut by_sender = BTreeMap::<_, Vec<&Json>>::new();
    for &item in items {
        by_sender.entry(field(item, &mapping.address)).or_default().push(item);
    }

    // One sender's texts keep their order: START after STOP is not the same as before it.
    let tasks = stream::iter(by_sender.into_values()).map(|items| {
        stream::iter(items).then(|item| apply_reply(core, callback, mapping, item)).collect::<Vec<_>>()
    });
    tasks.buffer_unordered(ITEM_CONCURRENCY).concat().await
}

async fn apply_reply(
    core: &Core,
    callback: &Callback,
    mapping: &ReplyMapping,
    item: &Json,
) -> Result<(), Problem> {
    let optional = |name: &Option<Name>| field(item, name.as_ref()?).filter(|value| !value.is_empty());
    let message_id = optional(&mapping.message_id);
    let address = match message_id {
        Some(_) => field(item, &mapping.address).filter(|address| !address.is_empty()),
        None => Some(callback.required(item, &mapping.address)?),
    };

    let playbook = core.node.require_playbook()?.playbook;
    let text = callback.required(item, &mapping.text)?;
    let bytes = callback.payload.bytes(item, &mapping.text, &text);
    let mut text = sms_text::decode_forwarded(bytes, payload::data_coding(item), &playbook.replies);
    let meaning = prepare_text(&mut text, &playbook)?;

    let report = ReplyReport {
        reply_id: reply_id(core, mapping, item),
        address,
        channel: Name::clone(&callback.channel),
        text,
        at: optional(&mapping.at).and_then(|time| reply_time(&time, meaning)),
        ..ReplyReport::default()
    };
    let Some(id) = message_id else { return record_reply(core, report).await.map(drop) };
    match apply_to_message(core, callback, &playbook, &id, report, meaning).await {
        // The customer no longer has the message, and a retry would not change that.
        Err(problem) if problem.code() == "unknown_contact" => Ok(()),
        result => result,
    }
}

/// A reply to a named message goes to no other question. STOP and START apply to their address even if the message is unknown.
async fn apply_to_message(
    core: &Core,
    callback: &Callback,
    playbook: &Playbook,
    id: &str,
    report: ReplyReport,
    meaning: ReplyIntent,
) -> Result<(), Problem> {
    if meaning == ReplyIntent::Start && report.address.is_some() {
        return record_reply(core, report).await.map(drop);
    }

    let mut answered_address = None;
    if let Some(message) = find_message(core, callback, id).await? {
        let contact_id = (meaning != ReplyIntent::Start).then_some(message.contact_id);
        let text = ReplyReport { contact_id, ..report.clone() }.into_reply()?;
        let (_, outcome) = replies::apply_reply(core, playbook, &message.customer, text).await?;
        if outcome.meaning != ReplyIntent::Stop {
            return Ok(());
        }
        answered_address = outcome.address;
    } else {
        tracing::warn!(channel = %callback.channel, "a reply answers a message that is not known");
    }

    let is_other = |sender: &String| {
        answered_address.as_ref().is_none_or(|address| !playbook.is_same_address(address, sender))
    };
    if meaning == ReplyIntent::Stop && report.address.as_ref().is_some_and(is_other) {
        record_reply(core, ReplyReport { contact_id: Some(UNKNOWN_CONTACT.to_owned()), ..report }).await?;
    }
    Ok(())
}

/// A STOP counts even if its id is missing or invalid.
fn reply_id(core: &Core, mapping: &ReplyMapping, item: &Json) -> String {
    match mapping.id.as_ref().and_then(|name| field(item, name)).filter(|id| !id.is_empty()) {
        Some(id) if check_optional_id("id", Some(&id)).is_ok() => id,
        Some(id) => digest(&id),
        None => {
            let number = REPLY_COUNT.fetch_add(1, Ordering::Relaxed);
            format!("{}-{:x}-{number:x}", core.options.node_id, (core.clock)().ms())
        }
    }
}

/// `None` for a time that can't be read or has no offset. A STOP that is dated in whole seconds ends the grants of that whole second.
fn reply_time(text: &str, meaning: ReplyIntent) -> Option<Time> {
    let time = DateStyle::parse_unambiguous(text).or_else(|| EpochUnit::parse_recent(text));
    let at = time.filter(|time| time.has_offset)?.as_utc;
    Some(Time(if meaning == ReplyIntent::Stop && at.ms() % 1000 == 0 { at.plus_ms(999) } else { at }))
}
