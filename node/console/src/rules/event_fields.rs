//! The data fields of an event, which the builder offers like attributes.

use crate::formatting::humanize;
use playbook::{DataField, EventType, Name, Tag, TagKind, TagNumber};
use std::collections::BTreeMap;

pub const PREFIX: &str = "data.";

pub struct EventFields<'a> {
    pub declared: &'a BTreeMap<Name, DataField>,
    pub tags: Vec<Tag>,
}

impl<'a> EventFields<'a> {
    pub fn new(event: &'a EventType) -> Self {
        let tags = event.data.iter().map(|(id, field)| as_tag(id, field.kind)).collect();
        EventFields { declared: &event.data, tags }
    }
}

/// Only its id, type and label are read: a field is never an enum, whose values are found by the tag's number.
fn as_tag(id: &Name, kind: TagKind) -> Tag {
    Tag {
        id: id.clone(),
        kind,
        text: format!("the event's {}", humanize(id)).into(),
        number: TagNumber(0),
        int_number: None,
        values: Box::default(),
        private: false,
        is_explained: false,
        personalises: false,
        owns: false,
        learn: false,
        money: false,
        age_max_ms: None,
        basis: None,
        governance: None,
        reason: None,
        translations: BTreeMap::new(),
        derived: None,
        is_accumulated: false,
        has_formula: false,
        coverage: None,
    }
}
