//! What happened, as lines of CloudEvents, and the positions from which readers go on.

use crate::cursor::checksum;
use crate::limits::FieldError;
use crate::strict;
use crate::time::Time;
use crate::words::Word;
use engine::customer::fact::{DecodedFact, FactKind, decode};
use playbook::base::unreadable::Unreadable;
use playbook::feeds::JOURNAL_KINDS;
use playbook::{Name, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use storage::{FactPlace, StoredFacts};

/// Lines of a page when the caller does not say.
pub const FACTS_PAGE: u64 = 1_000;
/// Most lines of a page: a few megabytes.
pub const FACTS_PAGE_MAX: u64 = 10_000;
/// Stands before the kind of a fact in the type of its event.
const TYPE_PREFIX: &str = "rapport.";

/// Which facts, and from where.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FactsQuery {
    /// The `position` of the last line that was read; default: from the first that is kept.
    pub after: Option<String>,
    /// Most lines, 1 to 10000; default: 1000, or all that come with `follow`.
    #[schemars(range(min = 1, max = 10000))]
    #[serde(default, deserialize_with = "strict::whole_in_query")]
    pub limit: Option<i64>,
    /// Only these kinds, separated by commas: `decision`, `contact`, `response`, `consent`, `journey`, `override`, `plan`, `order`, `outcome`, `assignment`,
    /// `erasure`, `revocation`, `blocklist`, `voucher`, `erasure_request`.
    pub types: Option<String>,
    /// `true`: stream new facts until the caller disconnects.
    pub follow: Option<bool>,
}

/// Kinds of facts that a reader wants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WantedFacts(Option<Vec<&'static str>>);

/// One fact: a CloudEvent in JSON.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FactAnswer {
    /// `1.0`.
    pub specversion: Word,
    /// Unique; a fact that is read twice has the same.
    pub id: String,
    /// `rapport`.
    pub source: Word,
    /// What it is about, such as `rapport.decision`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The customer; omitted when the customer was erased since.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    /// When it happened.
    pub time: Time,
    /// Its offset: pass it as `after` to continue from here.
    pub position: String,
    /// In a parallel feed: the revision of the customer that the turn made. A customer's facts are in order by it, and then by `id`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<u64>,
    /// What happened.
    pub data: serde_json::Map<String, Json>,
}

/// How far a reader has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct FactPosition {
    /// The turn read last.
    place: FactPlace,
    /// How many of its facts were read; 0: all.
    read: usize,
}

impl FactsQuery {
    /// Which kinds are asked for.
    pub fn wanted(&self) -> Result<WantedFacts, FieldError> {
        let Some(types) = &self.types else { return Ok(WantedFacts(None)) };
        let kind = |name: &str| {
            let name = name.trim();
            let name = name.strip_prefix(TYPE_PREFIX).unwrap_or(name);
            let known = FactKind::ALL.iter().map(|kind| kind.as_str());
            known.clone().find(|word| *word == name).ok_or_else(|| {
                let known: Vec<_> = known.collect();
                FieldError::new(
                    "unknown_type",
                    format!("unknown fact type {name:?}; types accepts {}", known.join(", ")),
                )
            })
        };
        types.split(',').map(kind).collect::<Result<_, _>>().map(|kinds| WantedFacts(Some(kinds)))
    }

    /// Where to begin.
    pub fn position(&self) -> Result<Option<FactPosition>, FieldError> {
        self.after.as_deref().map(FactPosition::read_text).transpose()
    }

    /// Most lines of a page.
    pub fn lines_max(&self) -> Result<Option<u64>, FieldError> {
        match self.limit.map(u64::try_from) {
            None => Ok(None),
            Some(Ok(lines @ 1..=FACTS_PAGE_MAX)) => Ok(Some(lines)),
            Some(_) => Err(FieldError::new("bad_limit", format!("limit must be 1 to {FACTS_PAGE_MAX}"))),
        }
    }
}

impl WantedFacts {
    /// These kinds, by their words; all when none is named. A word that names none is passed over.
    pub fn of(kinds: &[Name]) -> Self {
        let known = FactKind::ALL.iter().map(|kind| kind.as_str());
        let chosen = known.filter(|word| kinds.iter().any(|kind| **kind == **word)).collect();
        WantedFacts((!kinds.is_empty()).then_some(chosen))
    }

    /// Whether no kind is left out.
    pub fn is_all(&self) -> bool {
        self.0.is_none()
    }

    fn includes(&self, kind: &str) -> bool {
        self.0.as_ref().is_none_or(|kinds| kinds.contains(&kind))
    }
}

impl FactPosition {
    /// Behind all facts of the turns up to here.
    pub fn behind(place: FactPlace) -> Self {
        FactPosition { place, read: 0 }
    }

    /// When the turn was that was read last.
    pub fn at(self) -> Timestamp {
        Timestamp::from_ms(self.place.at_us / 1_000)
    }

    /// As callers get it: letters that nobody reads a meaning into.
    pub fn text(self) -> String {
        let FactPosition { place, read } = self;
        let text = format!("{:x}.{:x}.{read:x}", place.at_us, place.log);
        format!("{text}.{:04x}", checksum(&text) & 0xffff)
    }

    /// What [`text`](Self::text) wrote.
    pub fn read_text(text: &str) -> Result<Self, FieldError> {
        let read = || {
            let (numbers, _) = text.rsplit_once('.')?;
            let mut parts = numbers.split('.');
            let at_us = i64::from_str_radix(parts.next()?, 16).ok()?;
            let log = u32::from_str_radix(parts.next()?, 16).ok()?;
            let read = usize::from_str_radix(parts.next()?, 16).ok()?;
            let position = FactPosition { place: FactPlace { at_us, log }, read };
            (position.text() == text).then_some(position)
        };
        read().ok_or_else(|| {
            FieldError::new("bad_position", "after must be the position of a fact that was read")
        })
    }

    /// From where the store has to read: the turn itself once more, when some of its facts are left.
    pub fn after(self) -> FactPlace {
        match (self.read, self.place) {
            (0, place) => place,
            (_, FactPlace { at_us, log: 0 }) => FactPlace { at_us: at_us - 1, log: u32::MAX },
            (_, FactPlace { at_us, log }) => FactPlace { at_us, log: log - 1 },
        }
    }
}

/// The facts of a turn that are wanted and were not read before, at most so many.
pub fn lines_of(
    turn: &StoredFacts,
    from: Option<FactPosition>,
    wanted: &WantedFacts,
    lines_max: usize,
) -> Result<Vec<FactAnswer>, Unreadable> {
    let facts: Vec<DecodedFact<serde_json::Map<String, Json>>> = decode(&turn.body, &turn.personal)?;
    let read = from.filter(|from| from.place == turn.place).map_or(0, |from| from.read);
    let count = facts.len();
    let answer = |(index, fact): (usize, DecodedFact<serde_json::Map<String, Json>>)| {
        let mut data = fact.body;
        data.extend(fact.personal.unwrap_or_default());
        let read = if index + 1 == count { 0 } else { index + 1 };
        FactAnswer {
            specversion: "1.0".into(),
            id: format!("{:x}.{:x}.{index:x}", turn.place.at_us, turn.place.log),
            source: "rapport".into(),
            kind: format!("{TYPE_PREFIX}{}", fact.kind),
            subject: turn
                .customer
                .as_deref()
                .filter(|_| !JOURNAL_KINDS.contains(&&*fact.kind))
                .map(str::to_owned),
            time: Time(fact.at),
            position: FactPosition { place: turn.place, read }.text(),
            revision: None,
            data,
        }
    };
    let left = facts.into_iter().enumerate().skip(read).filter(|(_, fact)| wanted.includes(&fact.kind));
    Ok(left.take(lines_max).map(answer).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use engine::customer::fact::{Fact, FactFields, encode};

    fn turn(at_us: i64, log: u32) -> StoredFacts {
        let fact = |kind, what: &str| Fact {
            kind,
            at: Timestamp::from_ms(1),
            body: FactFields::new().with("what", what),
            personal: FactFields::new().with("whose", "c"),
        };
        let facts = [(FactKind::Decision, "a"), (FactKind::Contact, "b"), (FactKind::Contact, "c")];
        let (body, personal) = encode(&facts.map(|(kind, what)| fact(kind, what)));
        let (body, personal) = (body.into(), personal.into());
        StoredFacts { place: FactPlace { at_us, log }, customer: Some("c".into()), personal, body }
    }

    fn said(lines: &[FactAnswer]) -> Vec<&str> {
        lines.iter().filter_map(|line| line.data["what"].as_str()).collect()
    }

    #[test]
    fn a_reader_goes_on_in_the_middle_of_a_turn() {
        let all = WantedFacts(None);
        for log in [0, 3] {
            let turn = turn(0x1234, log);
            let lines = lines_of(&turn, None, &all, 9).expect("readable");
            assert_eq!(said(&lines), ["a", "b", "c"]);
            for (index, line) in lines.iter().enumerate() {
                let position = FactPosition::read_text(&line.position).expect("ours");
                let is_read_again = position.after() < turn.place;
                assert_eq!(is_read_again, index < 2, "{position:?}");
                if is_read_again {
                    let rest = lines_of(&turn, Some(position), &all, 9).expect("readable");
                    assert_eq!(said(&rest), ["a", "b", "c"][index + 1..]);
                }
            }
        }
    }

    #[test]
    fn only_requested_kinds_are_returned_and_unknown_ones_rejected() {
        let wanted = |types: &str| FactsQuery { types: Some(types.into()), ..FactsQuery::default() }.wanted();
        let contacts = wanted("rapport.contact, plan").expect("known");
        assert_eq!(said(&lines_of(&turn(5, 0), None, &contacts, 1).expect("readable")), ["b"]);
        let error = wanted("contact,cats").expect_err("unknown");
        assert!(error.detail.contains("\"cats\"") && error.detail.contains("decision, contact"), "{error:?}");
    }

    #[test]
    fn what_is_no_position_is_refused() {
        let ours = FactPosition { place: FactPlace { at_us: 1_766_000_000_000_000, log: 2 }, read: 1 };
        assert_eq!(FactPosition::read_text(&ours.text()), Ok(ours));
        for wrong in ["", "0", "1.2.3.4", "zz", &ours.text().replace('.', "-"), &format!("{}0", ours.text())]
        {
            assert!(FactPosition::read_text(wrong).is_err(), "{wrong}");
        }
    }
}
