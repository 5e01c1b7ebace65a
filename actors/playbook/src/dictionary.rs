//! Numbers for tags and enum values, stable across playbooks.
//!
//! Snapshots store these numbers, so the dictionary is append-only. A tag that changes type gets a new number, which hides its
//! old values. Only those of an `int` are carried over, to a `number` ([`Tag::int_number`]).

use crate::Tag;
use crate::base::case_folding::fold_name;
use crate::base::msgpack;
use crate::base::timestamp::Timestamp;
use crate::base::value::{Name, Value};
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::sync::Arc;

/// A tag's number in the dictionary.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct TagNumber(pub u32);

crate::string_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
    pub enum TagKind {
        Int = "int",
        /// A finite number.
        Number = "number",
        Bool = "bool",
        /// One of the listed values.
        Enum = "enum",
        /// Text, at most 256 bytes.
        Text = "string",
        Time = "time",
    }
}

/// A tag's value. An enum value is its number among the values of its tag.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum TagValue {
    Int(i64),
    /// A finite number.
    Number(f64),
    Bool(bool),
    /// One of the listed values.
    Enum(u16),
    Text(Box<str>),
    Time(Timestamp),
}

/// The limit on tags across all playbooks: far more than one playbook needs, but a bound on what a bad file can claim.
const TAG_COUNT_MAX: usize = 4_000_000;
/// The limit on values per enum tag, which are stored in 16 bits.
pub const ENUM_VALUE_COUNT_MAX: usize = 65_535;

/// All tags ever declared.
#[derive(Clone, Debug, Default)]
pub struct Dictionary {
    entries: Vec<DictionaryEntry>,
    by_id: HashMap<Name, Vec<TagNumber>>,
    enums: HashMap<TagNumber, HashMap<Name, u16>>,
    /// Enum values that contain capitals or whitespace, keyed by their case-folded form.
    folded_enums: HashMap<TagNumber, HashMap<Box<str>, u16>>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct DictionaryEntry {
    id: Name,
    kind: TagKind,
    values: Vec<Name>,
}

/// A tag as a playbook declares it.
#[derive(Clone, Copy, Debug)]
pub struct Declaration<'a> {
    pub id: &'a str,
    pub kind: TagKind,
    /// The values of an enum tag; else empty.
    pub values: &'a [Name],
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DictionaryError {
    /// More values than 16 bits can number, those of earlier playbooks included. Use another tag id.
    #[error("tag {id} has had more than {ENUM_VALUE_COUNT_MAX} values over all playbooks")]
    TooManyValues { id: Name },
    /// More tags than a dictionary holds, those of earlier playbooks included.
    #[error("more than {TAG_COUNT_MAX} tags over all playbooks")]
    TooManyTags,
    /// The bytes are not a valid dictionary. Reload them from the store.
    #[error("not a tag dictionary: {0}")]
    Unreadable(String),
}

impl Dictionary {
    /// The number of the tag with this id and type.
    #[inline]
    pub fn number(&self, id: &str, kind: TagKind) -> Option<TagNumber> {
        self.by_id.get(id)?.iter().copied().find(|tag| self.kind(*tag) == Some(kind))
    }

    #[inline]
    pub fn id(&self, tag: TagNumber) -> Option<&Name> {
        Some(&self.entry(tag)?.id)
    }

    #[inline]
    pub fn kind(&self, tag: TagNumber) -> Option<TagKind> {
        Some(self.entry(tag)?.kind)
    }

    pub fn enum_value(&self, tag: TagNumber, text: &str) -> Option<u16> {
        self.enums.get(&tag)?.get(text).copied()
    }

    /// Looks up an enum value, preferring an exact match and otherwise ignoring case and whitespace.
    pub fn enum_value_ignoring_case(&self, tag: TagNumber, text: &str) -> Option<u16> {
        self.enum_value(tag, text).or_else(|| {
            let key = fold_name(text);
            self.enum_value(tag, &key).or_else(|| self.folded_enums.get(&tag)?.get(&*key).copied())
        })
    }

    #[inline]
    pub fn enum_text(&self, tag: TagNumber, value: u16) -> Option<&Name> {
        self.entry(tag)?.values.get(usize::from(value))
    }

    /// All values an enum tag ever had, by number.
    pub fn enum_values(&self, tag: TagNumber) -> &[Name] {
        self.entry(tag).map_or(&[], |entry| &entry.values)
    }

    /// The number of tags ever declared.
    #[inline]
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns a copy with the declared tags added. Existing numbers do not change.
    ///
    /// # Errors
    /// When there are more tags or enum values than can be numbered.
    pub fn extended_by<'a>(
        &self,
        tags: impl IntoIterator<Item = Declaration<'a>>,
    ) -> Result<Dictionary, DictionaryError> {
        let mut extended = self.clone();
        for tag in tags {
            extended.insert(tag)?;
        }
        Ok(extended)
    }

    /// MessagePack of the entries in the order of their numbers.
    pub fn encode(&self) -> Vec<u8> {
        msgpack::to_vec(&self.entries)
    }

    /// Reads what [`Dictionary::encode`] wrote.
    pub fn decode(bytes: &[u8]) -> Result<Dictionary, DictionaryError> {
        let entries: Vec<DictionaryEntry> =
            msgpack::from_slice(bytes).map_err(|error| DictionaryError::Unreadable(error.to_string()))?;
        let mut dictionary = Dictionary::default();
        for (ix, entry) in entries.iter().enumerate() {
            let tag =
                dictionary.insert(Declaration { id: &entry.id, kind: entry.kind, values: &entry.values })?;
            if tag.0 as usize != ix || dictionary.enum_values(tag).len() != entry.values.len() {
                return Err(DictionaryError::Unreadable(format!("tag {} is there twice", entry.id)));
            }
        }
        Ok(dictionary)
    }

    fn insert(&mut self, declared: Declaration<'_>) -> Result<TagNumber, DictionaryError> {
        let tag = match self.number(declared.id, declared.kind) {
            Some(tag) => tag,
            None => self.append(declared)?,
        };
        let entry = &mut self.entries[tag.0 as usize];
        if declared.kind != TagKind::Enum {
            return Ok(tag);
        }
        let numbers = self.enums.entry(tag).or_default();
        for value in declared.values {
            if numbers.contains_key(value) {
                continue;
            }
            let number = u16::try_from(entry.values.len())
                .ok()
                .filter(|_| entry.values.len() < ENUM_VALUE_COUNT_MAX)
                .ok_or_else(|| DictionaryError::TooManyValues { id: entry.id.clone() })?;
            numbers.insert(value.clone(), number);
            let key = fold_name(value);
            if *key != **value {
                self.folded_enums.entry(tag).or_default().entry(key.into()).or_insert(number);
            }
            entry.values.push(value.clone());
        }
        Ok(tag)
    }

    fn append(&mut self, declared: Declaration<'_>) -> Result<TagNumber, DictionaryError> {
        let number = u32::try_from(self.entries.len())
            .ok()
            .filter(|_| self.entries.len() < TAG_COUNT_MAX)
            .ok_or(DictionaryError::TooManyTags)?;
        let id: Name = Arc::from(declared.id);
        self.by_id.entry(id.clone()).or_default().push(TagNumber(number));
        self.entries.push(DictionaryEntry { id, kind: declared.kind, values: Vec::new() });
        Ok(TagNumber(number))
    }

    #[inline]
    fn entry(&self, tag: TagNumber) -> Option<&DictionaryEntry> {
        self.entries.get(tag.0 as usize)
    }
}

/// Dictionaries are equal if they assign the same numbers.
impl PartialEq for Dictionary {
    fn eq(&self, other: &Self) -> bool {
        self.entries == other.entries
    }
}

/// The maximum length of a text tag.
pub(crate) const TEXT_BYTES_MAX: usize = 256;

/// Converts a value to the tag's type. The error describes the expected type.
pub fn tag_value(dictionary: &Dictionary, tag: &Tag, value: &Value) -> Result<TagValue, String> {
    let converted = match (tag.kind, value) {
        (TagKind::Int, Value::Int(int)) => Some(TagValue::Int(*int)),
        (TagKind::Int, Value::Number(number)) => to_exact_int(*number).map(TagValue::Int),
        (TagKind::Number, Value::Int(int)) => Some(TagValue::Number(*int as f64)),
        (TagKind::Number, Value::Number(number)) if number.is_finite() => Some(TagValue::Number(*number)),
        (TagKind::Bool, Value::Bool(bool)) => Some(TagValue::Bool(*bool)),
        (TagKind::Enum, Value::Text(text)) => {
            dictionary.enum_value_ignoring_case(tag.number, text).map(TagValue::Enum)
        }
        (TagKind::Text, Value::Text(text)) if text.len() <= TEXT_BYTES_MAX => {
            Some(TagValue::Text(text.as_str().into()))
        }
        (TagKind::Time, Value::Text(text)) => Timestamp::parse(text).map(TagValue::Time),
        _ => None,
    };
    converted.ok_or_else(|| describe_expected(dictionary, tag))
}

/// Converts a float to an integer if that is exact.
#[inline]
pub fn to_exact_int(number: f64) -> Option<i64> {
    (number.fract() == 0.0 && number.abs() < 9_007_199_254_740_992.0).then_some(number as i64)
}

pub(crate) fn describe_expected(dictionary: &Dictionary, tag: &Tag) -> String {
    match tag.kind {
        TagKind::Int => "a whole number".to_owned(),
        TagKind::Number => "a number".to_owned(),
        TagKind::Bool => "true or false".to_owned(),
        TagKind::Enum => {
            let values = dictionary.enum_values(tag.number);
            format!("one of {}", values.iter().map(|value| &**value).collect::<Vec<_>>().join(", "))
        }
        TagKind::Text => format!("text of at most {TEXT_BYTES_MAX} bytes"),
        TagKind::Time => "a time like 2026-03-01T09:00:00Z".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(values: &[&str]) -> Vec<Name> {
        values.iter().map(|value| Name::from(*value)).collect()
    }

    fn declare<'a>(id: &'a str, kind: TagKind, values: &'a [Name]) -> Declaration<'a> {
        Declaration { id, kind, values }
    }

    #[test]
    fn numbers_stay_when_the_dictionary_grows() {
        let first = names(&["prepaid", "postpaid"]);
        let second = names(&["hybrid", "prepaid"]);
        let old = Dictionary::default()
            .extended_by([declare("age", TagKind::Int, &[]), declare("contract", TagKind::Enum, &first)])
            .unwrap();
        let new = old
            .extended_by([
                declare("contract", TagKind::Enum, &second),
                declare("age", TagKind::Number, &[]),
                declare("city", TagKind::Text, &[]),
            ])
            .unwrap();
        let contract = new.number("contract", TagKind::Enum).unwrap();
        assert_eq!(Some(contract), old.number("contract", TagKind::Enum));
        for (value, number) in [("prepaid", 0), ("postpaid", 1), ("hybrid", 2)] {
            assert_eq!(new.enum_value(contract, value), Some(number), "{value}");
            assert_eq!(new.enum_text(contract, number).map(|name| &**name), Some(value));
        }
        assert_eq!(new.enum_value_ignoring_case(contract, " PrePaid"), Some(0));
        assert_eq!(new.enum_value(contract, "PrePaid"), None, "the exact look-up is case-sensitive");
        assert_eq!(new.number("age", TagKind::Int), Some(TagNumber(0)));
        assert_eq!(new.number("age", TagKind::Number), Some(TagNumber(2)), "a new type is a new tag");
        assert_eq!(new.number("agee", TagKind::Int), None);
        assert_eq!(Dictionary::decode(&new.encode()).unwrap(), new);
    }

    #[test]
    fn damaged_bytes_are_refused() {
        let values = names(&["a", "b"]);
        let good = Dictionary::default().extended_by([declare("x", TagKind::Enum, &values)]).unwrap();
        let bytes = good.encode();
        for end in 0..bytes.len() {
            assert!(Dictionary::decode(&bytes[..end]).is_err(), "cut at {end}");
        }
        let twice = vec![good.entries[0].clone(), good.entries[0].clone()];
        assert!(Dictionary::decode(&rmp_serde::to_vec(&twice).unwrap()).is_err());
    }

    #[test]
    fn an_enum_never_outgrows_its_sixteen_bits() {
        let values: Vec<Name> = (0..=ENUM_VALUE_COUNT_MAX).map(|ix| Name::from(ix.to_string())).collect();
        let full = Dictionary::default()
            .extended_by([declare("x", TagKind::Enum, &values[..ENUM_VALUE_COUNT_MAX])])
            .unwrap();
        let over = full.extended_by([declare("x", TagKind::Enum, &values)]);
        assert_eq!(over.unwrap_err(), DictionaryError::TooManyValues { id: "x".into() });
    }
}
