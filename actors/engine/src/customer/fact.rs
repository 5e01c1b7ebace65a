//! Facts: the entries of the outbound event log, read by warehouses, reports and model training.
//!
//! A fact has a body, which is retained, and a personal part (ids, reasons, free text), which is deleted on erasure. Both are
//! maps of plain values, so readers can skip unknown fields. `command::facts` emits facts and `storage::FactLog` stores them.

mod packed;

use learning::OutcomeChange;
use playbook::base::msgpack;
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize, Serializer};
use serde_bytes::Bytes;
use std::borrow::Cow;

playbook::word_enum! {
    /// What a fact is about.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum FactKind {
        /// A decision request was answered.
        Decision = "decision",
        /// A contact was reserved or changed state.
        Contact = "contact",
        /// A response to an offer.
        Response = "response",
        /// A consent was given or taken.
        Consent = "consent",
        /// A journey was entered, went on, reached a goal or ended.
        Journey = "journey",
        Override = "override",
        /// A price plan was issued or cancelled.
        Plan = "plan",
        /// An order to another system was made, taken, done or failed.
        Order = "order",
        /// An event that counts as a result.
        Outcome = "outcome",
        /// The customer was assigned to a side of a universal holdout, or a merge corrected its counts.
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
    }
}

/// One thing that happened.
#[derive(Clone, Debug, PartialEq)]
pub struct Fact {
    pub kind: FactKind,
    pub at: Timestamp,
    /// What happened.
    pub body: FactFields,
    /// Personal data, deleted on erasure.
    pub personal: FactFields,
}

impl Fact {
    /// Adds the channel in which the offer was shown, unless it is empty.
    #[must_use]
    pub fn in_channel(mut self, channel: &Name) -> Self {
        self.body = self.body.with_some("channel", Some(channel));
        self
    }

    /// Adds the increments of report counts.
    #[must_use]
    pub fn counting(mut self, counts: Vec<FactFields>) -> Self {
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
    /// A name, a code, a text.
    Text(Name),
    /// A moment; readers get it as RFC 3339.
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

    /// A text by its name.
    pub fn text(&self, name: &str) -> Option<&Name> {
        self.0.iter().find_map(|(known, value)| match value {
            FactValue::Text(text) if *known == name => Some(text),
            _ => None,
        })
    }

    /// A list of names by its name.
    pub fn names(&self, name: &str) -> Option<&[Name]> {
        self.0.iter().find_map(|(known, value)| match value {
            FactValue::Names(names) if *known == name => Some(&names[..]),
            _ => None,
        })
    }

    /// Adds these values of another fact, as far as it has them.
    #[must_use]
    pub fn with_those_of(mut self, other: FactFields, names: &[&str]) -> Self {
        self.0.extend(other.0.into_iter().filter(|(name, _)| names.contains(name)));
        self
    }

    /// Whether this is there and true.
    pub fn flag(&self, name: &str) -> bool {
        self.0.iter().any(|(known, value)| *known == name && *value == FactValue::Bool(true))
    }

    /// Adds a value where there is one. An empty text is none.
    pub fn with_some(self, name: &'static str, value: Option<impl Into<FactValue>>) -> Self {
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
    fn from(yes: bool) -> Self {
        FactValue::Bool(yes)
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
    let bodies: Vec<_> = facts.iter().map(|fact| (fact.kind.word(), fact.at, &fact.body)).collect();
    let personal: Vec<_> = facts.iter().map(|fact| &fact.personal).collect();
    (msgpack::to_vec(&bodies), msgpack::to_vec(&personal))
}

/// Appends the turn's revision to the personal part. [`decode`] ignores it.
pub fn append_revision(personal: &mut Vec<u8>, revision: u64) {
    msgpack::write(personal, &revision);
}

/// What [`append_revision`] added; `None` for an erased customer, and for a turn of the first releases.
pub fn revision(personal: &[u8]) -> Option<u64> {
    let mut reader = msgpack::Reader::new(personal);
    reader.read::<serde::de::IgnoredAny>().and_then(|_| reader.read()).ok()
}

/// Appends a turn's changes of the outcome counts to its encoded facts, where readers of facts do not look.
pub fn append_outcome_changes(bodies: &mut Vec<u8>, changes: &[OutcomeChange]) {
    if !changes.is_empty() {
        msgpack::write(bodies, changes);
    }
}

/// Reads what [`append_outcome_changes`] wrote. Turns of earlier releases have none.
pub fn outcome_changes(bodies: &[u8]) -> Result<Vec<OutcomeChange>, Unreadable> {
    let wrong = |error| Unreadable::new("facts", error);
    let mut input = msgpack::Reader::new(bodies);
    input.read::<serde::de::IgnoredAny>().map_err(wrong)?;
    if input.is_at_end() { Ok(Vec::new()) } else { input.read().map_err(wrong) }
}

/// A decoded fact. `Fields` is the reader's map type.
#[derive(Clone, Debug, PartialEq)]
pub struct DecodedFact<Fields> {
    /// The name of a [`FactKind`], possibly from a newer release.
    pub kind: String,
    pub at: Timestamp,
    /// What happened.
    pub body: Fields,
    /// `None` if the customer was erased.
    pub personal: Option<Fields>,
}

/// Reads what [`encode`] wrote; `personal` is empty for a customer who was erased.
pub fn decode<Fields: for<'de> Deserialize<'de>>(
    bodies: &[u8],
    personal: &[u8],
) -> Result<Vec<DecodedFact<Fields>>, Unreadable> {
    let wrong = |error| Unreadable::new("facts", error);
    let (bodies, personal) =
        (unpacked(bodies, packed::unpack_bodies)?, unpacked(personal, packed::unpack_personal)?);
    let bodies: Vec<(String, Timestamp, Fields)> = msgpack::from_slice(&bodies).map_err(wrong)?;
    let mut personal: Vec<Option<Fields>> = match personal.is_empty() {
        true => Vec::new(),
        false => msgpack::from_slice(&personal).map_err(wrong)?,
    };
    personal.resize_with(bodies.len(), || None);
    let facts = bodies.into_iter().zip(personal);
    Ok(facts.map(|((kind, at, body), personal)| DecodedFact { kind, at, body, personal }).collect())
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
            fields.with_some("price", (n != 3).then_some(9.9)).with("kind", if n == 5 { "test" } else { "" })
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
    fn facts_read_back_and_without_the_person_they_keep_what_happened() {
        let offer = FactFields::new().with("offer", "data-xl").with("propensity", 0.25);
        let fact = Fact {
            kind: FactKind::Decision,
            at: Timestamp::from_ms(7),
            body: FactFields::new().with("pinned", true).with("offers", vec![offer]),
            personal: FactFields::new().with("decision_id", "d-1").with_some("line", None::<&str>),
        };
        let (bodies, personal) = encode(&[fact.clone(), fact]);
        let read = |personal: &[u8]| decode::<BTreeMap<String, Plain>>(&bodies, personal).expect("readable");
        let told = read(&personal);
        assert_eq!((told.len(), &*told[0].kind, told[0].at.ms()), (2, "decision", 7));
        assert_eq!(told[1].body["pinned"], Plain::Bool(true));
        let Plain::List(offers) = &told[0].body["offers"] else { panic!("{told:?}") };
        assert_eq!(offers[0]["propensity"], Plain::Number(0.25));
        let ids = told[0].personal.as_ref().expect("known");
        assert_eq!((ids.len(), &ids["decision_id"]), (1, &Plain::Text("d-1".into())));
        assert!(
            read(&[]).iter().zip(&told).all(|(gone, told)| gone.personal.is_none() && gone.body == told.body)
        );
    }
}
