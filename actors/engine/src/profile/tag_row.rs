//! A row of a table of tags: values by column position, whose names are looked up once for all rows.
//!
//! It is validated and written like any patch ([`super::tags`]).

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::profile::ProfileMut;
use crate::profile::tags::{PatchOutcome, TagChange};
use playbook::base::command_error::CommandError;
use playbook::{Playbook, Tag, TagNumber, Timestamp, Value};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TagRow {
    pub columns: Arc<TagColumns>,
    /// The time at which the values were valid. Defaults to the time of arrival.
    pub as_of: Option<Timestamp>,
    /// One for each column. Null removes the tag, and an empty list leaves it alone.
    pub values: Vec<Value>,
}

/// The source and columns shared by all rows of a table.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct TagColumns {
    pub source: String,
    /// In the order of the tag vector.
    columns: Vec<Column>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Column {
    id: String,
    position: usize,
    /// Only a hint: a playbook that was published since may have removed the tag or changed its type.
    number: Option<TagNumber>,
}

impl TagColumns {
    pub fn resolve(source: String, ids: Vec<String>, playbook: Option<&Playbook>) -> TagColumns {
        let number = |id: &str| playbook?.tag(id).map(|tag| tag.number);
        let column = |(position, id): (usize, String)| Column { number: number(&id), id, position };
        let mut columns: Vec<Column> = ids.into_iter().enumerate().map(column).collect();
        columns.sort_by_key(|column| column.number);
        TagColumns { source, columns }
    }

    pub fn count(&self) -> usize {
        self.columns.len()
    }
}

impl Column {
    fn tag<'a>(&self, playbook: &'a Playbook) -> Option<&'a Tag> {
        let hinted = self.number.and_then(|number| playbook.tags.get(&number));
        hinted.filter(|tag| *tag.id == *self.id).or_else(|| playbook.tag(&self.id))
    }
}

impl ProfileMut<'_> {
    pub(crate) fn on_row(
        &mut self,
        row: &TagRow,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<PatchOutcome, CommandError> {
        let mut changes = Vec::with_capacity(row.values.len());
        for column in &row.columns.columns {
            let value = match row.values.get(column.position) {
                None => continue,
                Some(Value::List(items)) if items.is_empty() => continue,
                Some(Value::Null) => None,
                value => value,
            };
            changes.push(TagChange { id: &column.id, tag: column.tag(&turn.active.playbook), value });
        }
        self.change_tags(&changes, &row.columns.source, row.as_of, turn, effects)
    }
}
