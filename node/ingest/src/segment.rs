//! `/segment/v1/..`: what Segment's SDKs for web, app and server send, so that they work as they are.
//!
//! `track`, `page` and `screen` are events of the playbook, found by name in any spelling (`Order Completed` is `order_completed`);
//! traits are its tags. `identify` and `alias` make two ids one customer. The SDKs collect far more than a playbook declares: what it
//! has no name for is passed over and counted. They send a call again until it gets a 2xx, or drop it at a 4xx: so the status says
//! whether the same again can help, and the answer lists what would have to be mended.

use crate::events::apply_each;
use crate::sources::EventFate;
use actix_web::http::StatusCode;
use actix_web::{HttpRequest, HttpResponse, web};
use actors::base::customer_id::CustomerId;
use actors::command::event::Event;
use actors::command::tags::TagPatch;
use actors::command::{Command, Reply};
use actors::playbook::Playbook;
use actors::{Name, Timestamp, Value};
use bytes::Bytes;
use node_api::event::EventData;
use node_api::segment::{RejectedCall, SegmentAnswer, SegmentBody, SegmentCall};
use node_runtime::routing::Priority;
use node_web::error::Problem;
use node_web::{Core, reply, request};
use ring::digest::SHA256;
use serde_json::json;
use std::collections::HashMap;

/// Written beside tags, and as the source of events.
const SOURCE: &str = "segment";
/// Rejected calls that are listed.
const LISTED_MAX: usize = 100;

/// What a path says of its calls: the SDKs for browsers have short names for them.
const CALLS: [(&str, &str); 16] = [
    ("identify", "identify"),
    ("i", "identify"),
    ("track", "track"),
    ("t", "track"),
    ("page", "page"),
    ("p", "page"),
    ("screen", "screen"),
    ("s", "screen"),
    ("group", "group"),
    ("g", "group"),
    ("alias", "alias"),
    ("a", "alias"),
    ("batch", "batch"),
    ("b", "batch"),
    ("import", "batch"),
    ("m", "metrics"),
];

/// `POST /segment/v1/{call}`
///
/// # Errors
/// Those of the request; 404 `unknown_call`; 503 when a call has to come again.
pub async fn post(
    request: HttpRequest,
    core: web::Data<Core>,
    payload: web::Payload,
) -> Result<HttpResponse, Problem> {
    // Behind the key, where the path has one.
    let place = if request.match_info().get("key").is_some() { 4 } else { 3 };
    let path = request::path_id(&request, place, "the call")?;
    let Some((_, kind)) = CALLS.iter().find(|(name, _)| **name == *path) else {
        let detail = format!(
            "there is no call {path}; there are identify, track, page, screen, group, alias and batch"
        );
        return Err(Problem::missing("unknown_call", detail));
    };
    let body = request::read_body(&request, &core, payload, core.options.body_bytes_max).await?;
    if *kind == "metrics" {
        return Ok(reply::json(&SegmentAnswer { success: true, ..SegmentAnswer::default() }));
    }
    let events_max = core.options.batch_events_max;
    let (calls, sent_at) =
        request::read_apart(&core, body, move |body| read_calls(body, kind, events_max)).await?;
    let playbook = core.node.require_playbook()?.playbook;
    let mut door = SegmentDoor {
        core: &core,
        names: PlaybookNames::of(&playbook),
        now: (core.clock)(),
        sent_at,
        waiting: Vec::new(),
        answer: SegmentAnswer { success: true, ..SegmentAnswer::default() },
    };
    for (index, call) in calls.into_iter().enumerate() {
        door.take(index, call).await?;
    }
    door.apply_waiting().await?;
    Ok(reply::json(&door.answer))
}

/// `GET /segment/v1/projects/{key}/settings`: tells the SDK for browsers to send its calls here.
pub async fn settings(request: HttpRequest) -> Result<HttpResponse, Problem> {
    let key = request::path_id(&request, 4, "the key")?;
    let connection = request.connection_info();
    let (host, protocol) = (format!("{}/segment/{key}/v1", connection.host()), connection.scheme());
    Ok(reply::json(&json!({
        "integrations": {"Segment.io": {"apiKey": key, "apiHost": host, "protocol": protocol}},
        "plan": {"track": {"__default": {"enabled": true}}, "identify": {"__default": {"enabled": true}}},
    })))
}

/// The calls of a body, each with the id of its event.
fn read_calls(
    body: &Bytes,
    kind: &str,
    calls_max: usize,
) -> Result<(Vec<SegmentCall>, Option<String>), Problem> {
    let unreadable =
        |error: serde_json::Error| Problem::bad("bad_json", format!("the body is no call: {error}"));
    if kind != "batch" {
        let mut call: SegmentCall = serde_json::from_slice(body).map_err(unreadable)?;
        call.kind = Some(kind.to_owned());
        // The same bytes again are the same call.
        call.message_id.get_or_insert_with(|| digest(body));
        return Ok((vec![call], None));
    }
    let SegmentBody { batch, sent_at, .. } = serde_json::from_slice(body).map_err(unreadable)?;
    let Some(mut calls) = batch else {
        return Err(Problem::bad("bad_request", "batch is missing: a list of calls"));
    };
    if calls.len() > calls_max {
        let detail = format!("the batch has more than {calls_max} calls; send it in parts");
        return Err(Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "body_too_large", detail));
    }
    let of_body = digest(body);
    for (index, call) in calls.iter_mut().enumerate() {
        call.message_id.get_or_insert_with(|| format!("{of_body}-{index}"));
    }
    Ok((calls, sent_at))
}

/// Names a call by its bytes.
fn digest(body: &Bytes) -> String {
    hex::encode(&ring::digest::digest(&SHA256, body).as_ref()[..16])
}

/// What a playbook calls its events and tags, by the letters and digits of their names.
struct PlaybookNames {
    events: HashMap<String, Name>,
    tags: HashMap<String, Name>,
}

impl PlaybookNames {
    fn of(playbook: &Playbook) -> Self {
        let by_key = |names: &mut dyn Iterator<Item = &Name>| {
            names.map(|name| (key(name), Name::clone(name))).collect()
        };
        PlaybookNames {
            events: by_key(&mut playbook.events.keys()),
            tags: by_key(&mut playbook.tag_numbers.keys()),
        }
    }
}

/// `Order Completed`, `orderCompleted` and `order_completed` are one name.
fn key(name: &str) -> String {
    name.chars().filter(|letter| letter.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

/// Calls on their way. Events wait for each other and are applied together, until a call says who somebody is.
struct SegmentDoor<'a> {
    core: &'a Core,
    names: PlaybookNames,
    now: Timestamp,
    sent_at: Option<String>,
    waiting: Vec<(usize, CustomerId, Event)>,
    answer: SegmentAnswer,
}

impl SegmentDoor<'_> {
    async fn take(&mut self, index: usize, mut call: SegmentCall) -> Result<(), Problem> {
        let at = call.happened_at(self.sent_at.as_deref(), self.now);
        let Some(customer) = call.subject() else {
            self.reject(
                index,
                "bad_customer_id",
                "userId or anonymousId is needed: 1 to 128 bytes without control characters",
            );
            return Ok(());
        };
        let kind = call.kind.take().unwrap_or_default();
        match kind.as_str() {
            "track" => match call.event.take() {
                Some(event) => self.hear(index, customer, &event, &mut call, at),
                None => self.reject(index, "bad_event", "event is missing: the name of what happened"),
            },
            page @ ("page" | "screen") => self.hear(index, customer, page, &mut call, at),
            "identify" => {
                self.apply_waiting().await?;
                if let (Some(_), Some(browser)) = (&call.user_id, &call.anonymous_id)
                    && let Some(browser) = browser.customer().filter(|browser| *browser != customer)
                {
                    self.unite(index, &customer, &browser, &call).await?;
                }
                let traits = fields_of(call.traits.take());
                self.patch_customer_tags(index, &customer, traits, at).await?;
            }
            "group" => {
                self.apply_waiting().await?;
                let of_group = |(name, value): (String, Value)| (format!("group {name}"), value);
                let mut traits: Vec<_> = fields_of(call.traits.take()).into_iter().map(of_group).collect();
                traits.extend(call.group_id.as_ref().map(|id| ("group id".to_owned(), id.value())));
                self.patch_customer_tags(index, &customer, traits, at).await?;
            }
            "alias" => {
                self.apply_waiting().await?;
                match call.previous_id.as_ref().and_then(|id| id.customer()) {
                    Some(previous) => self.unite(index, &customer, &previous, &call).await?,
                    None => self.reject(index, "bad_alias", "previousId is missing, or no id of a customer"),
                }
            }
            other => {
                let detail =
                    format!("type {other:?} is none of identify, track, page, screen, group and alias");
                self.reject(index, "bad_request", &detail);
            }
        }
        Ok(())
    }

    /// Puts an event to those that wait, if the playbook has one of this name.
    fn hear(
        &mut self,
        index: usize,
        customer: CustomerId,
        name: &str,
        call: &mut SegmentCall,
        at: Timestamp,
    ) {
        let Some(kind) = self.names.events.get(&key(name)) else {
            self.answer.passed_over += 1;
            return;
        };
        let id = call.message_id.take().unwrap_or_default();
        if id.len() > node_api::limits::ID_BYTES_MAX {
            return self.reject(index, "id_too_long", "messageId is longer than 256 bytes");
        }
        let event = Event {
            id: id.into(),
            source: SOURCE.into(),
            kind: (**kind).into(),
            at: Some(at),
            data: call.data(),
        };
        self.waiting.push((index, customer, event));
    }

    async fn apply_waiting(&mut self) -> Result<(), Problem> {
        let waiting = std::mem::take(&mut self.waiting);
        let indexes: Vec<usize> = waiting.iter().map(|(index, ..)| *index).collect();
        let events = waiting.into_iter().map(|(_, customer, event)| (customer, event)).collect();
        for (index, fate) in indexes.into_iter().zip(apply_each(self.core, events).await) {
            match fate {
                EventFate::Accepted | EventFate::Duplicate => {}
                EventFate::Refused(unfit) => self.reject(index, unfit.code, &unfit.detail),
                EventFate::Later(why) => {
                    let detail = format!("send the same again: {why}");
                    return Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", detail));
                }
            }
        }
        Ok(())
    }

    /// Sets the tags that the playbook has. One that does not take its value keeps no other from being set.
    async fn patch_customer_tags(
        &mut self,
        index: usize,
        customer: &CustomerId,
        traits: Vec<(String, Value)>,
        at: Timestamp,
    ) -> Result<(), Problem> {
        let tag =
            |(name, value): (String, Value)| Some((self.names.tags.get(&key(&name))?.to_string(), value));
        let known: Vec<(String, Value)> =
            traits.into_iter().filter(|(_, value)| *value != Value::Null).filter_map(tag).collect();
        if known.is_empty() {
            self.answer.passed_over += 1;
            return Ok(());
        }
        let patch = |set| TagPatch { source: SOURCE.to_owned(), as_of: Some(at), set, unset: Vec::new() };
        if self.patch(customer, patch(known.clone())).await?.is_none() {
            return Ok(());
        }
        for one in known {
            if let Some((code, detail)) = self.patch(customer, patch(vec![one])).await? {
                self.reject(index, code, &detail);
            }
        }
        Ok(())
    }

    /// Why tags were refused; `None`: they were not.
    async fn patch(
        &self,
        customer: &CustomerId,
        patch: TagPatch,
    ) -> Result<Option<(&'static str, String)>, Problem> {
        let answer = self.core.router.call(customer, Command::PatchTags(patch), Priority::Event).await?;
        match answer.reply {
            Reply::Tags(_) => Ok(None),
            Reply::Refused(refusal) => Ok(Some((refusal.code, refusal.detail))),
            _ => Err(reply::unexpected_reply()),
        }
    }

    /// Makes two ids one customer. A browser that somebody else used before stays theirs.
    async fn unite(
        &mut self,
        index: usize,
        customer: &CustomerId,
        other: &CustomerId,
        call: &SegmentCall,
    ) -> Result<(), Problem> {
        let admitted = self.core.router.admit(Priority::Event)?;
        let (customer, other) = (admitted.find_id(customer).await?, admitted.find_id(other).await?);
        if customer == other {
            return Ok(());
        }
        let added = actors::serving::identity::add_alias(&admitted, &customer, &other, None).await?;
        let refusal = match added {
            Err(refusal) if refusal.code == "alias_is_customer" => {
                let merge_id = Name::from(call.message_id.as_deref().unwrap_or_default());
                match actors::serving::identity::merge(&admitted, &customer, &other, merge_id).await? {
                    Ok(_) => return Ok(()),
                    Err(refusal) => refusal,
                }
            }
            Err(refusal) => refusal,
            Ok(_) => return Ok(()),
        };
        if !matches!(refusal.code, "alias_taken" | "alias_is_merged" | "alias_is_the_customer") {
            self.reject(index, refusal.code, &refusal.detail);
        }
        Ok(())
    }

    fn reject(&mut self, index: usize, code: &str, detail: &str) {
        if self.answer.rejected.len() < LISTED_MAX {
            self.answer.rejected.push(RejectedCall {
                index,
                code: code.to_owned(),
                detail: detail.to_owned(),
            });
        }
    }
}

fn fields_of(traits: Option<EventData>) -> Vec<(String, Value)> {
    match traits {
        Some(EventData(Value::Map(fields))) => {
            fields.into_entries().map(|(name, value)| (name.into(), value)).collect()
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_is_read_with_or_without_its_own_id() {
        let one = br#"{"userId": 7, "event": "Order Completed", "properties": {"total": 5}, "context": {"ip": "::1"}}"#;
        let read =
            |body: &[u8], kind| read_calls(&Bytes::copy_from_slice(body), kind, 2).map(|(calls, _)| calls);
        let (first, again) = (read(one, "track").unwrap(), read(one, "track").unwrap());
        assert_eq!(first[0].message_id, again[0].message_id);
        assert_eq!(first[0].subject(), CustomerId::new("7"));
        let batch = br#"{"batch": [{"type": "track", "messageId": "m"}, {"type": "page"}], "sentAt": "2026-12-22T12:00:00Z"}"#;
        let calls = read(batch, "batch").unwrap();
        assert_eq!((calls.len(), calls[0].message_id.as_deref()), (2, Some("m")));
        assert!(calls[1].message_id.is_some());
        assert_eq!(read(b"{}", "batch").unwrap_err().code(), "bad_request");
        assert_eq!(read(b"[", "track").unwrap_err().code(), "bad_json");
        assert_eq!(read(br#"{"batch": [{}, {}, {}]}"#, "batch").unwrap_err().code(), "body_too_large");
    }

    #[test]
    fn names_are_found_in_any_spelling() {
        for one in ["Order Completed", "orderCompleted", "ORDER_COMPLETED", "order.completed"] {
            assert_eq!(key(one), "ordercompleted");
        }
    }
}
