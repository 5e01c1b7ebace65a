//! The outbound event log (facts) as CloudEvents lines, and the offsets (positions) from which readers resume.

use crate::cursor::checksum;
use crate::enums::EnumStr;
use crate::limits::{FieldError, check_limit};
use crate::strict;
use crate::time::Time;
use engine::state::fact::{DecodedFact, FactKind, decode, has_kind};
use playbook::base::unreadable::Unreadable;
use playbook::feeds::JOURNAL_KINDS;
use playbook::{Name, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use storage::{FactOffset, StoredFacts};

/// The default page size, in lines.
pub const FACTS_PAGE: u64 = 1_000;
/// The maximum page size, in lines; a few megabytes.
pub const FACTS_PAGE_MAX: u64 = 10_000;
/// The prefix of a fact's CloudEvents type.
const TYPE_PREFIX: &str = "rapport.";

/// The start position and filter for reading facts.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FactsQuery {
    /// The `position` of the last line that was read; default: from the oldest retained fact.
    pub after: Option<String>,
    /// The maximum number of lines, 1 to 10000; default: 1000, or unlimited with `follow`.
    #[schemars(range(min = 1, max = 10000))]
    #[serde(default, deserialize_with = "strict::integer_in_query")]
    pub limit: Option<i64>,
    /// Only these kinds, separated by commas: `decision`, `contact`, `response`, `consent`, `journey`, `override`, `plan`, `order`, `outcome`, `assignment`,
    /// `erasure`, `revocation`, `blocklist`, `voucher`, `erasure_request`, `stage`.
    pub types: Option<String>,
    /// `true`: stream new facts until the caller disconnects.
    pub follow: Option<bool>,
}

/// The kinds of facts that a reader subscribes to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FactFilter(Option<Vec<&'static str>>);

/// One fact: a CloudEvent in JSON.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FactAnswer {
    /// `1.0`.
    pub specversion: EnumStr,
    /// The unique id, which is stable when a fact is read again.
    pub id: String,
    /// `rapport`.
    pub source: EnumStr,
    /// The type of fact, such as `rapport.decision`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The customer; omitted when the customer was erased since.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    /// When it happened.
    pub time: Time,
    /// Its offset: pass it as `after` to continue from here.
    pub position: String,
    /// In a parallel feed: the customer's revision after the turn. A customer's facts are ordered by `revision`, then by `id`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<u64>,
    /// The fact's payload.
    pub data: serde_json::Map<String, Json>,
}

/// A reader's offset in the fact log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct FactPosition {
    /// The offset of the last turn that was read.
    turn: FactOffset,
    /// The number of that turn's facts that were read; 0 means all.
    facts_read: usize,
}

impl FactsQuery {
    /// Parses `types` into a filter.
    pub fn filter(&self) -> Result<FactFilter, FieldError> {
        let Some(types) = &self.types else { return Ok(FactFilter(None)) };
        let kind = |name: &str| {
            let name = name.trim();
            let name = name.strip_prefix(TYPE_PREFIX).unwrap_or(name);
            let kind_names = FactKind::ALL.iter().map(|kind| kind.as_str());
            kind_names.clone().find(|kind_name| *kind_name == name).ok_or_else(|| {
                let kind_names: Vec<_> = kind_names.collect();
                FieldError::new(
                    "unknown_type",
                    format!("unknown fact type {name:?}; types accepts {}", kind_names.join(", ")),
                )
            })
        };
        types.split(',').map(kind).collect::<Result<_, _>>().map(|kinds| FactFilter(Some(kinds)))
    }

    /// Parses the start position.
    pub fn position(&self) -> Result<Option<FactPosition>, FieldError> {
        self.after.as_deref().map(FactPosition::parse).transpose()
    }

    /// The validated `limit`.
    pub fn lines_max(&self) -> Result<Option<u64>, FieldError> {
        self.limit.map(|limit| check_limit(limit, FACTS_PAGE_MAX)).transpose()
    }
}

impl FactFilter {
    /// Selects kinds by name, or all kinds if the list is empty. Unknown names are ignored.
    pub fn from_names(kinds: &[Name]) -> Self {
        let kind_names = FactKind::ALL.iter().map(|kind| kind.as_str());
        let chosen = kind_names.filter(|kind_name| kinds.iter().any(|kind| **kind == **kind_name)).collect();
        FactFilter((!kinds.is_empty()).then_some(chosen))
    }

    /// Whether the filter includes every kind.
    pub fn is_all(&self) -> bool {
        self.0.is_none()
    }

    fn includes(&self, kind: &str) -> bool {
        self.0.as_ref().is_none_or(|kinds| kinds.contains(&kind))
    }
}

impl FactPosition {
    /// The position after all facts of `turn` and earlier turns.
    pub fn after_turn(turn: FactOffset) -> Self {
        FactPosition { turn, facts_read: 0 }
    }

    /// The time of the last turn that was read.
    pub fn at(self) -> Timestamp {
        Timestamp::from_ms(self.turn.at_us / 1_000)
    }

    /// Encodes the position as an opaque string for clients.
    pub fn encode(self) -> String {
        let FactPosition { turn, facts_read } = self;
        let text = format!("{:x}.{:x}.{facts_read:x}", turn.at_us, turn.log);
        format!("{text}.{:04x}", checksum(&text) & 0xffff)
    }

    /// Parses the output of [`Self::encode`].
    pub fn parse(text: &str) -> Result<Self, FieldError> {
        let try_parse = || {
            let (numbers, _) = text.rsplit_once('.')?;
            let mut parts = numbers.split('.');
            let at_us = i64::from_str_radix(parts.next()?, 16).ok()?;
            let log = u32::from_str_radix(parts.next()?, 16).ok()?;
            let facts_read = usize::from_str_radix(parts.next()?, 16).ok()?;
            let position = FactPosition { turn: FactOffset { at_us, log }, facts_read };
            (position.encode() == text).then_some(position)
        };
        try_parse().ok_or_else(|| {
            FieldError::new("bad_position", "after must be the position of a fact that was read")
        })
    }

    /// The offset after which the store resumes. If the last turn was only partly read, it is included again.
    pub fn after(self) -> FactOffset {
        match (self.facts_read, self.turn) {
            (0, turn) => turn,
            (_, FactOffset { at_us, log: 0 }) => FactOffset { at_us: at_us - 1, log: u32::MAX },
            (_, FactOffset { at_us, log }) => FactOffset { at_us, log: log - 1 },
        }
    }
}

/// Up to `lines_max` facts of a turn that match the filter and lie after `from`.
pub fn fact_lines(
    turn: &StoredFacts,
    from: Option<FactPosition>,
    filter: &FactFilter,
    lines_max: usize,
) -> Result<Vec<FactAnswer>, Unreadable> {
    if !filter.is_all() && !has_kind(&turn.body, |kind| filter.includes(kind))? {
        return Ok(Vec::new());
    }

    let facts: Vec<DecodedFact<serde_json::Map<String, Json>>> = decode(&turn.body, &turn.personal)?;
    let facts_read = from.filter(|from| from.turn == turn.offset).map_or(0, |from| from.facts_read);
    let count = facts.len();
    let to_line = |(index, fact): (usize, DecodedFact<serde_json::Map<String, Json>>)| {
        let mut data = fact.body;
        data.extend(fact.personal.unwrap_or_default());
        let facts_read = if index + 1 == count { 0 } else { index + 1 };
        FactAnswer {
            specversion: "1.0".into(),
            id: format!("{:x}.{:x}.{index:x}", turn.offset.at_us, turn.offset.log),
            source: "rapport".into(),
            kind: format!("{TYPE_PREFIX}{}", fact.kind),
            subject: turn
                .customer
                .as_deref()
                .filter(|_| !JOURNAL_KINDS.contains(&&*fact.kind))
                .map(str::to_owned),
            time: Time(fact.at),
            position: FactPosition { turn: turn.offset, facts_read }.encode(),
            revision: None,
            data,
        }
    };
    let remaining =
        facts.into_iter().enumerate().skip(facts_read).filter(|(_, fact)| filter.includes(&fact.kind));
    Ok(remaining.take(lines_max).map(to_line).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use engine::state::fact::{Fact, FactFields, encode};

    fn turn(at_us: i64, log: u32) -> StoredFacts {
        let fact = |kind, label: &str| Fact {
            kind,
            at: Timestamp::from_ms(1),
            body: FactFields::new().with("what", label),
            personal: FactFields::new().with("whose", "c"),
        };
        let facts = [(FactKind::Decision, "a"), (FactKind::Contact, "b"), (FactKind::Contact, "c")];
        let (body, personal) = encode(&facts.map(|(kind, label)| fact(kind, label)));
        let body = body.into();
        let personal = personal.into();
        StoredFacts { offset: FactOffset { at_us, log }, customer: Some("c".into()), personal, body }
    }

    fn summarise(lines: &[FactAnswer]) -> Vec<&str> {
        lines.iter().filter_map(|line| line.data["what"].as_str()).collect()
    }

    #[test]
    fn reader_resumes_in_the_middle_of_a_turn() {
        let all = FactFilter(None);
        for log in [0, 3] {
            let turn = turn(0x1234, log);
            let lines = fact_lines(&turn, None, &all, 9).expect("readable");
            assert_eq!(summarise(&lines), ["a", "b", "c"]);
            for (index, line) in lines.iter().enumerate() {
                let position = FactPosition::parse(&line.position).expect("a valid position");
                let is_read_again = position.after() < turn.offset;
                assert_eq!(is_read_again, index < 2, "{position:?}");
                if is_read_again {
                    let rest = fact_lines(&turn, Some(position), &all, 9).expect("readable");
                    assert_eq!(summarise(&rest), ["a", "b", "c"][index + 1..]);
                }
            }
        }
    }

    #[test]
    fn only_requested_kinds_are_returned_and_unknown_ones_rejected() {
        let parse_filter =
            |types: &str| FactsQuery { types: Some(types.into()), ..FactsQuery::default() }.filter();
        let contacts = parse_filter("rapport.contact, plan").expect("valid types");
        assert_eq!(summarise(&fact_lines(&turn(5, 0), None, &contacts, 1).expect("readable")), ["b"]);
        let error = parse_filter("contact,cats").expect_err("unknown");
        assert!(error.detail.contains("\"cats\"") && error.detail.contains("decision, contact"), "{error:?}");
    }

    #[test]
    fn invalid_position_is_rejected() {
        let valid = FactPosition { turn: FactOffset { at_us: 1_766_000_000_000_000, log: 2 }, facts_read: 1 };
        assert_eq!(FactPosition::parse(&valid.encode()), Ok(valid));
        for invalid in
            ["", "0", "1.2.3.4", "zz", &valid.encode().replace('.', "-"), &format!("{}0", valid.encode())]
        {
            assert!(FactPosition::parse(invalid).is_err(), "{invalid}");
        }
    }
}
