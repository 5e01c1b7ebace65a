//! A map-backed implementation of `RuleInputs`, for tests.

use super::{RuleInputs, Scalar};
use crate::base::arithmetic::Arithmetic;
use crate::base::timestamp::Timestamp;
use crate::base::value::Value;
use crate::base::value_map::ValueMap;
use crate::dictionary::{Dictionary, TagKind, TagNumber, TagValue};
use std::collections::{BTreeMap, BTreeSet};

/// Owned rule inputs.
#[derive(Clone, Debug)]
pub struct InputsMap {
    /// `t.*`
    pub tags: BTreeMap<TagNumber, TagValue>,
    /// `c.*`, a map
    pub context: Value,
    /// `data.*`, a map
    pub data: Value,
    /// `event.time`
    pub event_time: Option<Timestamp>,
    /// `owns(..)`
    pub owned: BTreeSet<String>,
    /// `now()`
    pub now: Timestamp,
}

impl InputsMap {
    /// Creates empty inputs with the given current time.
    pub fn new(now: Timestamp) -> Self {
        let empty = Value::Map(ValueMap::default());
        InputsMap {
            tags: BTreeMap::new(),
            context: empty.clone(),
            data: empty,
            event_time: None,
            owned: BTreeSet::new(),
            now,
        }
    }

    /// Sets a tag, if the dictionary has it with the value's type.
    #[must_use]
    pub fn with_tag(mut self, dictionary: &Dictionary, id: &str, value: TagValue) -> Self {
        let kind = match value {
            TagValue::Int(_) => TagKind::Int,
            TagValue::Number(_) => TagKind::Number,
            TagValue::Bool(_) => TagKind::Bool,
            TagValue::Enum(_) => TagKind::Enum,
            TagValue::Text(_) => TagKind::Text,
            TagValue::Time(_) => TagKind::Time,
        };
        self.tags.extend(dictionary.number(id, kind).map(|tag| (tag, value)));
        self
    }
}

impl RuleInputs for InputsMap {
    /// As in CEL, with which tests compare the results.
    fn arithmetic(&self) -> Arithmetic {
        Arithmetic::Binary
    }

    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        self.tags.get(&tag)
    }

    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        Scalar::from_value(self.context.at(path)?)
    }

    fn data(&self, path: &str) -> Option<Scalar<'_>> {
        Scalar::from_value(self.data.at(path)?)
    }

    fn event_time(&self) -> Option<Timestamp> {
        self.event_time
    }

    fn owns(&self, product: &str) -> bool {
        self.owned.contains(product)
    }

    fn now(&self) -> Timestamp {
        self.now
    }
}
