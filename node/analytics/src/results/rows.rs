//! Rows of counts in the store: one for a month of each thing that is reported, one for each day of what happened.
//!
//! A row says up to which place of the log it has counted, and is replaced with its counts by compare-and-set. Whoever reads the log
//! again passes over what a row has, so every fact counts once, whatever crashes between two rows. Rows stay for ever: each takes a few
//! kilobytes.

use crate::results::counts::{Activity, GroupsOfDay};
use node_runtime::consumer::Checkpoint;
use node_runtime::store::kv::Document;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use storage::{Store, StoreError};

/// Under which name the counter keeps how far it has come; its owner counts.
pub const COUNTER: &str = "results";

/// Counts, and up to where.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CountRow<T> {
    /// What is counted.
    pub until: Checkpoint,
    /// The counts.
    pub counts: T,
}

/// A month of something that is reported, by day.
pub type MonthOfGroups = BTreeMap<String, GroupsOfDay>;

/// Which row.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RowName {
    /// A month (`2026-01`) of something, by its kind and id.
    Groups {
        /// `offer`, `use_case` ..
        kind: String,
        /// Its id.
        id: String,
        /// `2026-01`.
        month: String,
    },
    /// What happened on a day: `2026-01-31`.
    Activity(String),
}

impl RowName {
    /// The name in the store.
    #[must_use]
    pub fn text(&self) -> String {
        match self {
            RowName::Groups { kind, id, month } => format!("{COUNTER}:{kind}:{month}:{id}"),
            RowName::Activity(day) => format!("{COUNTER}:day:{day}"),
        }
    }
}

/// How far the counter has come, and from when on there is anything.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CounterState {
    /// Every row has counted all facts up to here that concern it.
    pub until: Option<Checkpoint>,
    /// The first day that anything is counted for.
    pub first_day: Option<String>,
    /// The last one.
    pub last_day: Option<String>,
    /// Whether facts were removed before they were counted: the counter was away for too long.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_gap: bool,
}

impl CounterState {
    /// Notes a day for which something is counted.
    pub fn note_day(&mut self, day: &str) {
        if self.first_day.as_deref().is_none_or(|first| day < first) {
            self.first_day = Some(day.to_owned());
        }
        if self.last_day.as_deref().is_none_or(|last| day > last) {
            self.last_day = Some(day.to_owned());
        }
    }
}

/// What was counted of something in these months.
///
/// # Errors
/// Those of the store; [`StoreError::Corrupt`] for a row that can't be read.
pub async fn months_of(
    store: &dyn Store,
    kind: &str,
    id: &str,
    months: &[String],
) -> Result<Vec<MonthOfGroups>, StoreError> {
    let mut found = Vec::new();
    for month in months {
        let name = RowName::Groups { kind: kind.into(), id: id.into(), month: month.clone() };
        found.extend(
            Document::<CountRow<MonthOfGroups>>::new(store, &name.text()).get().await?.map(|row| row.counts),
        );
    }
    Ok(found)
}

/// What happened on a day.
///
/// # Errors
/// As [`months_of`].
pub async fn activity_of(store: &dyn Store, day: &str) -> Result<Option<Activity>, StoreError> {
    let row = Document::<CountRow<Activity>>::new(store, &RowName::Activity(day.into()).text()).get().await?;
    Ok(row.map(|row| row.counts))
}

/// How far the counter has come.
///
/// # Errors
/// As [`months_of`].
pub async fn counter_state(store: &dyn Store) -> Result<CounterState, StoreError> {
    Document::new(store, COUNTER).get_or_default().await
}
