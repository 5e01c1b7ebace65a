//! Facts: the entries of the outbound event log, read by warehouses, reports and model training.
//!
//! A fact has a body, which is retained, and a personal part (ids, reasons, free text), which is deleted on erasure. Both are
//! maps of plain values, so readers can skip unknown fields. `command::facts` emits facts and `storage::FactLog` stores them.

mod packed;

use learning::OutcomeChange;
use playbook::base::msgpack;
use playbook::base::unreadable::Unreadable;
use playbook::{Name, Timestamp};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize, Serializer};
use serde_bytes::Bytes;
use std::borrow::Cow;

playbook::string_enum! {
    /// The type of a fact.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum FactKind {
        /// A decision request was answered.
        Decision = "decision",
        /// A contact was reserved or changed state.
        Contact = "contact",
        /// A response to an offer.
        Response = "response",
        /// A consent was granted, denied or withdrawn.
        Consent = "consent",
        /// A journey was entered, advanced, reached a goal or ended.
        Journey = "journey",
        Override = "override",
        /// A price plan was issued or cancelled.
        Plan = "plan",
        /// An order to another system was created, accepted, completed or failed.
        Order = "order",
        /// An event that counts as a result.
        Outcome = "outcome",
        /// The customer was assigned to a group of a universal holdout, or a merge corrected its counts.
        Assignment = "assignment",
        /// A message was withheld or abandoned.
        Delivery = "delivery",
        /// A customer was erased.
        Erasure = "erasure",
        /// A token was revoked or replaced.
        Revocation = "revocation",
        /// Addresses were added to a blocklist or removed from it.
        Blocklist = "blocklist",
        /// A voucher code was issued.
        Voucher = "voucher",
        /// A request for erasure was recorded or withdrawn.
        ErasureRequest = "erasure_request",
        /// The customer moved between stages of the life cycle. Since `ClusterVersion::V7`.
        Stage = "stage",
        /// The cost of a promised reward was reserved from its budget, spent or released. Since `ClusterVersion::V7`.
        Reservation = "reservation",
    }
}

/// An entry in the outbound event log.
#[derive(Clone, Debug, PartialEq)]
pub struct Fact {
    pub kind: FactKind,
    pub at: Timestamp,
    /// Non-personal data, retained after an erasure.
    pub body: FactFields,
    /// Personal data, deleted on erasure.
    pub personal: FactFields,
}

impl Fact {
    /// Adds the channel in which the offer was shown, unless it is empty.
    #[must_use]
    pub fn with_channel(mut self, channel: &Name) -> Self {
        self.body = self.body.with_optional_field("channel", Some(channel));
        self
    }

    /// Marks the fact as the undoing of an earlier one.
    #[must_use]
    pub fn retracted(mut self) -> Self {
        self.body = self.body.with("retracted", true);
        self
    }

    /// Adds the increments of report counts.
    #[must_use]
    pub fn with_counts(mut self, counts: Vec<FactFields>) -> Self {
        if !counts.is_empty() {
            self.body = self.body.with("counts", counts);
        }
        self
    }
}

/// Named values, in output order.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FactFields(Vec<(&'static str, FactValue)>);

#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(untagged)]
pub enum FactValue {
    /// A name, code or free text.
    Text(Name),
    /// A timestamp in RFC 3339.
    Time(String),
    Number(f64),
    Bool(bool),
    Names(Vec<Name>),
    List(Vec<FactFields>),
}

impl FactFields {
    pub fn new() -> Self {
        FactFields::default()
    }

    #[must_use]
    pub fn with(mut self, name: &'static str, value: impl Into<FactValue>) -> Self {
        self.0.push((name, value.into()));
        self
    }

    /// Looks up a text field.
    pub fn text(&self, name: &str) -> Option<&Name> {
        self.0.iter().find_map(|(key, value)| match value {
            FactValue::Text(text) if *key == name => Some(text),
            _ => None,
        })
    }

    /// Looks up a field that holds a list of names.
    pub fn names(&self, name: &str) -> Option<&[Name]> {
        self.0.iter().find_map(|(key, value)| match value {
            FactValue::Names(names) if *key == name => Some(&names[..]),
            _ => None,
        })
    }

    /// Copies the named fields from `other`, skipping absent ones.
    #[must_use]
    pub fn with_fields_from(mut self, other: FactFields, names: &[&str]) -> Self {
        self.0.extend(other.0.into_iter().filter(|(name, _)| names.contains(name)));
        self
    }

    /// Whether the field is present and true.
    pub fn flag(&self, name: &str) -> bool {
        self.0.iter().any(|(key, value)| *key == name && *value == FactValue::Bool(true))
    }

    pub fn number(&self, name: &str) -> Option<f64> {
        self.0.iter().find_map(|(field, value)| match value {
            FactValue::Number(number) if *field == name => Some(*number),
            _ => None,
        })
    }

    /// Adds the field unless the value is `None` or an empty string.
    pub fn with_optional_field(self, name: &'static str, value: Option<impl Into<FactValue>>) -> Self {
        match value.map(Into::into) {
            Some(FactValue::Text(text)) if text.is_empty() => self,
            Some(value) => self.with(name, value),
            None => self,
        }
    }
}

impl Serialize for FactFields {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(name, value)| (name, value)))
    }
}

impl From<&Name> for FactValue {
    fn from(name: &Name) -> Self {
        FactValue::Text(Name::clone(name))
    }
}

impl From<&str> for FactValue {
    fn from(text: &str) -> Self {
        FactValue::Text(text.into())
    }
}

impl From<&String> for FactValue {
    fn from(text: &String) -> Self {
        FactValue::Text(text.as_str().into())
    }
}

impl From<Timestamp> for FactValue {
    fn from(at: Timestamp) -> Self {
        FactValue::Time(at.to_string())
    }
}

impl From<f64> for FactValue {
    fn from(number: f64) -> Self {
        FactValue::Number(number)
    }
}

impl From<bool> for FactValue {
    fn from(flag: bool) -> Self {
        FactValue::Bool(flag)
    }
}

impl From<Vec<Name>> for FactValue {
    fn from(names: Vec<Name>) -> Self {
        FactValue::Names(names)
    }
}

impl From<Vec<FactFields>> for FactValue {
    fn from(list: Vec<FactFields>) -> Self {
        FactValue::List(list)
    }
}

/// Encodes a turn's facts as (bodies, personal parts). Each is one MessagePack value: a list or, for a turn with a decision, a
/// byte string with the packed list.
pub fn encode(facts: &[Fact]) -> (Vec<u8>, Vec<u8>) {
    if facts.iter().any(|fact| fact.kind == FactKind::Decision) {
        let wrap = |packed: Vec<u8>| msgpack::to_vec(Bytes::new(&packed));
        return (wrap(packed::pack_bodies(facts)), wrap(packed::pack_personal(facts)));
    }
    let bodies: Vec<_> = facts.iter().map(|fact| (fact.kind.as_str(), fact.at, &fact.body)).collect();
    let personal: Vec<_> = facts.iter().map(|fact| &fact.personal).collect();
    (msgpack::to_vec(&bodies), msgpack::to_vec(&personal))
}

/// Appends the turn's revision to the personal part. [`decode`] ignores it.
pub fn append_revision(personal: &mut Vec<u8>, revision: u64) {
    msgpack::write(personal, &revision);
}

/// Reads the revision that [`append_revision`] added. `None` for an erased customer, or a turn saved by an early release.
pub fn revision(personal: &[u8]) -> Option<u64> {
    let mut reader = msgpack::Reader::new(personal);
    reader.read::<IgnoredAny>().and_then(|_| reader.read()).ok()
}

/// Appends a turn's changes to the outcome counts after its encoded facts. [`decode`] ignores them.
pub fn append_outcome_changes(bodies: &mut Vec<u8>, changes: &[OutcomeChange]) {
    if !changes.is_empty() {
        msgpack::write(bodies, changes);
    }
}

/// Reads what [`append_outcome_changes`] wrote. Turns of earlier releases have none.
pub fn outcome_changes(bodies: &[u8]) -> Result<Vec<OutcomeChange>, Unreadable> {
    let unreadable = |error| Unreadable::new("facts", error);
    let mut input = msgpack::Reader::new(bodies);
    input.read::<IgnoredAny>().map_err(unreadable)?;
    if input.is_at_end() { Ok(Vec::new()) } else { input.read().map_err(unreadable) }
}

/// A decoded fact. `Fields` is the reader's map type.
#[derive(Clone, Debug, PartialEq)]
pub struct DecodedFact<Fields> {
    /// The name of a [`FactKind`], possibly from a newer release.
    pub kind: String,
    pub at: Timestamp,
    /// Non-personal data.
    pub body: Fields,
    /// `None` if the customer was erased.
    pub personal: Option<Fields>,
}

/// Reads what [`encode`] wrote; `personal` is empty for a customer who was erased.
pub fn decode<Fields: for<'de> Deserialize<'de>>(
    bodies: &[u8],
    personal: &[u8],
) -> Result<Vec<DecodedFact<Fields>>, Unreadable> {
    let unreadable = |error| Unreadable::new("facts", error);
    let bodies = unpacked(bodies, packed::unpack_bodies)?;
    let personal = unpacked(personal, packed::unpack_personal)?;
    let bodies: Vec<(String, Timestamp, Fields)> = msgpack::from_slice(&bodies).map_err(unreadable)?;
    let mut personal: Vec<Option<Fields>> =
        if personal.is_empty() { Vec::new() } else { msgpack::from_slice(&personal).map_err(unreadable)? };
    personal.resize_with(bodies.len(), || None);
    let facts = bodies.into_iter().zip(personal);
    Ok(facts.map(|((kind, at, body), personal)| DecodedFact { kind, at, body, personal }).collect())
}

/// Whether a turn has a fact of a wanted kind. Much cheaper than [`decode`].
pub fn has_kind(bodies: &[u8], is_wanted: impl Fn(&str) -> bool) -> Result<bool, Unreadable> {
    let bodies = unpacked(bodies, packed::unpack_bodies)?;
    let facts: Vec<(&str, IgnoredAny, IgnoredAny)> =
        msgpack::from_slice(&bodies).map_err(|error| Unreadable::new("facts", error))?;
    Ok(facts.iter().any(|(kind, ..)| is_wanted(kind)))
}

fn unpacked(
    part: &[u8],
    unpack: fn(&[u8]) -> Result<Vec<u8>, Unreadable>,
) -> Result<Cow<'_, [u8]>, Unreadable> {
    // MessagePack's markers of a byte string.
    let Some(0xc4..=0xc6) = part.first() else { return Ok(part.into()) };
    let packed: &Bytes = msgpack::from_slice(part).map_err(|error| Unreadable::new("facts", error))?;
    unpack(packed).map(Cow::Owned)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[derive(Debug, PartialEq, Deserialize)]
    #[serde(untagged)]
    enum Plain {
        Bool(bool),
        Number(f64),
        Text(String),
        Names(Vec<String>),
        List(Vec<BTreeMap<String, Plain>>),
    }

    #[test]
    fn a_packed_turn_reads_like_one_in_messagepack() {
        let offer = |n: u8| {
            let fields =
                FactFields::new().with("offer", &format!("größe-{n}")).with("propensity", 1.0 / f64::from(n));
            fields
                .with_optional_field("price", (n != 3).then_some(9.9))
                .with("kind", if n == 5 { "test" } else { "" })
        };
        let offers: Vec<_> = (1..8).map(offer).chain([FactFields::new(), FactFields::new()]).collect();
        let names = vec![Name::from("not_eligible"), Name::from("cap")];
        let body = FactFields::new()
            .with("offers", offers)
            .with("withheld", names)
            .with("at", Timestamp::from_ms(9));
        let personal = FactFields::new().with("decision_id", "d-00ff1");
        let decision = Fact { kind: FactKind::Decision, at: Timestamp::from_ms(7), body, personal };
        let read = |kind| {
            let (bodies, mut personal) = encode(&[Fact { kind, ..decision.clone() }]);
            append_revision(&mut personal, 300);
            assert_eq!((revision(&personal), outcome_changes(&bodies).ok()), (Some(300), Some(Vec::new())));
            let fact = decode::<BTreeMap<String, Plain>>(&bodies, &personal).expect("readable").remove(0);
            (fact.at, fact.body, fact.personal)
        };
        assert_eq!(read(FactKind::Decision), read(FactKind::Order));
    }

    #[test]
    fn facts_round_trip_and_keep_their_body_after_erasure() {
        let offer = FactFields::new().with("offer", "data-xl").with("propensity", 0.25);
        let fact = Fact {
            kind: FactKind::Decision,
            at: Timestamp::from_ms(7),
            body: FactFields::new().with("pinned", true).with("offers", vec![offer]),
            personal: FactFields::new().with("decision_id", "d-1").with_optional_field("line", None::<&str>),
        };
        let (bodies, personal) = encode(&[fact.clone(), fact]);
        let read = |personal: &[u8]| decode::<BTreeMap<String, Plain>>(&bodies, personal).expect("readable");
        let decoded = read(&personal);
        assert_eq!((decoded.len(), &*decoded[0].kind, decoded[0].at.ms()), (2, "decision", 7));
        assert_eq!(decoded[1].body["pinned"], Plain::Bool(true));
        let Plain::List(offers) = &decoded[0].body["offers"] else { panic!("{decoded:?}") };
        assert_eq!(offers[0]["propensity"], Plain::Number(0.25));
        let ids = decoded[0].personal.as_ref().expect("personal fields");
        assert_eq!((ids.len(), &ids["decision_id"]), (1, &Plain::Text("d-1".into())));
        assert!(
            read(&[])
                .iter()
                .zip(&decoded)
                .all(|(erased, original)| erased.personal.is_none() && erased.body == original.body)
        );
    }
}
