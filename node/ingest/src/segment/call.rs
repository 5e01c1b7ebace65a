//! Translates one SDK call to the playbook's events, tags and consents, restricted to what its sender may write. Has no side effects.

use super::values::{NameIndex, coerce, normalise_name, parse_text, parse_time, tag_value};
use super::{SharedFields, consent};
use engine::inputs::event::{Event, check_timestamp};
use node_api::limits::{FieldError, ID_BYTES_MAX, elide_middle};
use node_api::strict;
use node_web::access::write_key::SiteSecret;
use playbook::base::consent::{ConsentRecord, ConsentState};
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{IdKind, SEGMENT_SOURCE};
use playbook::{Name, Playbook, Timestamp, Value};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The event by which Segment reports a changed choice. On all other calls the consents are a copy of unknown age.
const CONSENT_UPDATED: &str = "segmentconsentpreferenceupdated";

/// The kind of caller.
pub enum Sender {
    /// A caller whose key is secret.
    Server,
    /// A web page, whose `web` token is public. The site secret verifies `userHash` proofs.
    Page(Option<SiteSecret>),
}

#[derive(Default)]
pub struct Call {
    /// The call's index in the body.
    pub index: usize,
    /// The `messageId`, or an id derived from the body's hash.
    pub id: String,
    /// The event name, or else the call type, for display.
    pub label: String,
    /// The customer, the kind of id and the time of the call. A call without a subject has no effect.
    pub subject: Option<(CustomerId, IdKind, Timestamp)>,
    /// An `identify` with a `userId` makes its subject known, even if it carries nothing else.
    pub identifies: bool,
    /// Another id of the subject.
    pub link: Option<IdLink>,
    pub consents: Vec<ConsentRecord>,
    /// By tag id; null unsets.
    pub tags: Vec<(String, Value)>,
    pub event: Option<Event>,
    /// Whether it is a `track` of an event that the playbook does not declare.
    pub is_undeclared: bool,
    /// The reason that all or part of the call is dropped.
    pub error: Option<FieldError>,
    /// Set if the call writes a declared event or tag that this sender may not. Not disclosed to the sender.
    pub forbidden: Option<FieldError>,
}

/// Another id of a call's subject.
pub enum IdLink {
    /// The browser or device in which the subject signed in.
    Anonymous(CustomerId),
    /// An id that the subject had before.
    Previous(CustomerId),
}

/// Translates the calls of one body.
pub struct Translator {
    playbook: Arc<Playbook>,
    events: NameIndex,
    tags: NameIndex,
    sender: Sender,
    shared: SharedFields,
    now: Timestamp,
}

impl Translator {
    pub fn new(playbook: Arc<Playbook>, sender: Sender, shared: SharedFields, now: Timestamp) -> Self {
        let events = NameIndex::new(playbook.events.keys());
        let tags = NameIndex::new(playbook.tag_numbers.keys());
        Translator { playbook, events, tags, sender, shared, now }
    }

    pub fn translate(&self, index: usize, bytes: &[u8]) -> Call {
        let id = match self.shared.kind {
            Some(_) => self.shared.digest.clone(),
            None => format!("{}-{index}", self.shared.digest),
        };
        let mut call = Call { index, id, ..Call::default() };
        call.error = match strict::check_values(bytes).and_then(|()| strict::read::<Json>(bytes)) {
            Ok(json) if json.is_object() => self.fill(&mut call, &json).err(),
            Ok(_) => Some(FieldError::new("bad_request", "a call must be an object")),
            Err(error) => Some(FieldError::new("bad_request", error.detail)),
        };
        call
    }

    /// Populates `call`. Fields set before an error still apply, most importantly consent withdrawals.
    fn fill(&self, call: &mut Call, json: &Json) -> Result<(), FieldError> {
        let kind = self.shared.kind.or(json["type"].as_str()).unwrap_or_default().to_ascii_lowercase();
        let name = parse_text(&json["event"]).filter(|_| kind == "track");
        call.label = elide_middle(name.clone().unwrap_or_else(|| kind.clone()));
        let message_id = parse_text(&json["messageId"]).filter(|id| !id.is_empty());
        let is_too_long = message_id.as_ref().is_some_and(|id| id.len() > ID_BYTES_MAX);
        if let Some(id) = message_id.filter(|_| !is_too_long) {
            call.id = id;
        }
        let (customer, id_kind) = self.subject(json)?;
        let at = self.happened_at(json);
        call.subject = Some((customer, id_kind, at));
        call.consents = self.consents(json, at, name.as_deref());
        if is_too_long {
            return Err(FieldError::new("id_too_long", "messageId is longer than 256 bytes"));
        }
        let mut traits = self.tags.pick(self.context(json, "traits"), "");
        match (&*kind, name) {
            ("track", Some(name)) => {
                call.is_undeclared = self.events.find(&name).is_none();
                self.add_event(call, &name, json);
            }
            ("track", None) => {
                return Err(FieldError::new("bad_event", "event is missing: the name of what happened"));
            }
            ("page" | "screen", _) => self.add_event(call, &kind, json),
            ("identify", _) => {
                traits.extend(self.tags.pick(&json["traits"], ""));
                let browser = parse_id(&json["anonymousId"]).ok().filter(|id| self.may_be_anonymous(id));
                call.identifies = id_kind == IdKind::Known;
                call.link = browser.filter(|_| call.identifies).map(IdLink::Anonymous);
            }
            ("group", _) => {
                traits.extend(self.tags.pick(&json["traits"], "group_"));
                let group = self.tags.find("group_id").filter(|_| parse_id(&json["groupId"]).is_ok());
                traits.extend(group.map(|tag| (Name::clone(tag), &json["groupId"])));
            }
            ("alias", _) => call.link = Some(self.previous_id(json, id_kind)?),
            _ => {
                let detail = format!("type {kind:?} must be identify, track, page, screen, group or alias");
                return Err(FieldError::new("bad_request", elide_middle(detail)));
            }
        }
        self.add_tags(call, traits);
        Ok(())
    }

    fn is_page(&self) -> bool {
        matches!(self.sender, Sender::Page(_))
    }

    /// A field of the call's context, else of the batch's.
    fn context<'a>(&'a self, json: &'a Json, field: &str) -> &'a Json {
        json["context"].get(field).unwrap_or(&self.shared.context[field])
    }

    /// The `userId`, or else the `anonymousId` of the browser or device.
    fn subject(&self, json: &Json) -> Result<(CustomerId, IdKind), FieldError> {
        let user = match parse_id(&json["userId"]) {
            Ok(user) => user,
            Err(user_error) => {
                let browser = parse_id(&json["anonymousId"]);
                let browser =
                    browser.map_err(|error| if json["userId"].is_null() { error } else { user_error })?;
                return if self.may_be_anonymous(&browser) {
                    Ok((browser, IdKind::Anonymous))
                } else {
                    Err(proof_needed())
                };
            }
        };
        let Sender::Page(secret) = &self.sender else { return Ok((user, IdKind::Known)) };
        let proof = secret.as_ref().zip(self.context(json, "userHash").as_str());
        if proof.is_some_and(|(secret, proof)| secret.verify(user.as_str(), proof)) {
            Ok((user, IdKind::Known))
        } else {
            Err(proof_needed())
        }
    }

    /// A page must not claim a phone number or e-mail address as an anonymous id: its owner may become a customer later.
    fn may_be_anonymous(&self, id: &CustomerId) -> bool {
        !self.is_page() || self.playbook.normalize_id(id.as_str()).is_none()
    }

    /// From a page, `alias` is treated as a sign-in.
    fn previous_id(&self, json: &Json, subject: IdKind) -> Result<IdLink, FieldError> {
        match parse_id(&json["previousId"]) {
            Ok(_) if subject == IdKind::Anonymous => {
                Err(FieldError::new("bad_alias", "alias needs a userId"))
            }
            Ok(previous) if !self.is_page() => Ok(IdLink::Previous(previous)),
            Ok(previous) if self.may_be_anonymous(&previous) => Ok(IdLink::Anonymous(previous)),
            Ok(_) => Err(proof_needed()),
            Err(error) if error.code == "placeholder_id" => Err(error),
            Err(_) => Err(FieldError::new("bad_alias", "previousId is missing, or not a valid customer id")),
        }
    }

    /// The time of the call, corrected for client clock skew by comparing `sentAt` with the server's clock.
    fn happened_at(&self, json: &Json) -> Timestamp {
        let timestamp = parse_time(&json["timestamp"]).or_else(|| parse_time(&json["originalTimestamp"]));
        match (timestamp, parse_time(&json["sentAt"]).or_else(|| parse_time(&self.shared.sent_at))) {
            (Some(timestamp), Some(sent)) if timestamp <= sent => self.now.plus_ms(-sent.since_ms(timestamp)),
            (Some(timestamp), _) => timestamp.min(self.now),
            (None, _) => self.now,
        }
    }

    /// Pages can't grant consent. Other grants are undated, and so undo no withdrawal, unless the call reports a changed choice.
    fn consents(&self, json: &Json, at: Timestamp, event: Option<&str>) -> Vec<ConsentRecord> {
        let timestamp = json.get("timestamp").or(json.get("originalTimestamp")).and_then(parse_time);
        let is_choice =
            timestamp.is_some() && event.is_some_and(|name| normalise_name(name) == CONSENT_UPDATED);
        let granted_at = if is_choice { at } else { ConsentRecord::undated() };
        // A call without a time, or with one that is not in this node's past, has just happened.
        let is_dated = at < self.now && check_timestamp("timestamp", at, self.now).is_ok();
        let withdrawn_at = if is_dated { at } else { ConsentRecord::undated() };
        let vocabulary = &self.playbook.vocabulary;
        let mut records =
            consent::records(self.context(json, "consent"), vocabulary, withdrawn_at, granted_at);
        records.retain(|record| !self.is_page() || record.state != ConsentState::Granted);
        records
    }

    /// Adds the event if the playbook has one of this name. Its data are the declared fields, in any spelling.
    fn add_event(&self, call: &mut Call, name: &str, json: &Json) {
        let declared = self.events.find(name).and_then(|kind| self.playbook.events.get_key_value(kind));
        let Some((kind, declared)) = declared else { return };
        if self.is_page() && !self.playbook.web.events.contains(kind) {
            call.forbidden = Some(not_open_to_web("event", kind));
            return;
        }
        let mut fields = NameIndex::new(declared.data.keys()).pick(&json["properties"], "");
        for field in ["name", "category"].into_iter().filter(|field| !json[field].is_null()) {
            fields.entry(field.into()).or_insert(&json[field]);
        }
        let data = declared
            .data
            .iter()
            .filter_map(|(name, field)| Some((&**name, coerce(fields.get(name)?, field.kind))));
        call.event = Some(Event {
            id: call.id.as_str().into(),
            source: SEGMENT_SOURCE.into(),
            kind: (**kind).into(),
            at: call.subject.as_ref().map(|(.., at)| *at),
            data: nested(data.collect()),
        });
    }

    fn add_tags(&self, call: &mut Call, traits: BTreeMap<Name, &Json>) {
        for (tag, value) in traits {
            if self.is_page() && !self.playbook.web.tags.contains(&tag) {
                call.forbidden.get_or_insert_with(|| not_open_to_web("tag", &tag));
            } else {
                call.tags.push((tag.to_string(), tag_value(value, &tag, &self.playbook)));
            }
        }
    }
}

/// Nests dotted field names into maps, so that `cart.total` lies within `cart`.
fn nested(fields: Vec<(&str, Value)>) -> Value {
    let mut leaves = Vec::new();
    let mut inner = BTreeMap::<&str, Vec<_>>::new();
    for (name, value) in fields {
        match name.split_once('.') {
            Some((outer, rest)) => inner.entry(outer).or_default().push((rest, value)),
            None => leaves.push((name, value)),
        }
    }
    Value::Map(
        leaves.into_iter().chain(inner.into_iter().map(|(name, fields)| (name, nested(fields)))).collect(),
    )
}

/// Parses an id from a string or an integer. Ids with replacement characters are rejected, since two people's could collide.
fn parse_id(json: &Json) -> Result<CustomerId, FieldError> {
    let integer = json.as_f64().filter(|_| json.is_f64()).map(playbook::dictionary::to_exact_int);
    let text = integer.map_or_else(|| parse_text(json), |integer| integer.map(|integer| integer.to_string()));
    match text
        .filter(|text| !text.contains(char::REPLACEMENT_CHARACTER))
        .and_then(|text| CustomerId::new(&text))
    {
        Some(id) if id.is_placeholder() => {
            let detail = format!("{:?} is a placeholder, not an id; send the real id", id.as_str());
            Err(FieldError::new("placeholder_id", detail))
        }
        Some(id) => Ok(id),
        None => {
            let detail = "userId or anonymousId is needed: 1 to 128 bytes without control characters";
            Err(FieldError::new("bad_customer_id", detail))
        }
    }
}

/// The error for a page that acts for a known customer without proof.
pub fn proof_needed() -> FieldError {
    let detail = "a web token acts for a known customer only by userId with context.userHash: the hexadecimal HMAC-SHA256 of the \
                  userId under the site's secret";
    FieldError::new("proof_needed", detail)
}

fn not_open_to_web(kind: &str, name: &str) -> FieldError {
    FieldError::new(
        "not_open_to_web",
        format!("{kind} {name} is not listed under web.{kind}s in the playbook"),
    )
}
