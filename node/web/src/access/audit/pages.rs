//! Where entries lie: records of the shared store, by node, day and number.
//!
//! A day of a node without entries has no record, so a quiet year is read in a moment. Leaves out who writes them.

use actors::base::timestamp::DAY_MS;
use node_api::audit::AuditEntry;
use node_runtime::store::kv::Document;
use std::sync::Arc;
use storage::key_value::{Change, update};
use storage::{Store, StoreError};

/// The record with the names of all nodes that ever wrote an entry, one a line.
const NODES: &str = "audit nodes";
/// The record with the first day that is still kept.
const KEPT_SINCE: &str = "audit kept since";
/// Digits of a place's milliseconds: enough until the year 2286.
const TIME_DIGITS: usize = 13;

/// The records of all nodes.
#[derive(Clone)]
pub(super) struct AuditPages {
    store: Arc<dyn Store>,
}

/// A record, and what it says.
#[derive(Clone, Debug, Default)]
pub(super) struct OpenPage {
    pub day: i64,
    pub number: u32,
    /// Empty: there is no such record yet.
    pub text: String,
}

impl AuditPages {
    pub fn of(store: Arc<dyn Store>) -> Self {
        AuditPages { store }
    }

    /// All nodes that ever wrote an entry.
    pub async fn nodes(&self) -> Result<Vec<String>, StoreError> {
        let note = self.store.value(NODES).await?;
        Ok(note.unwrap_or_default().lines().map(str::to_owned).collect())
    }

    /// Makes a node one of them.
    pub async fn add_node(&self, node: &str) -> Result<(), StoreError> {
        let mut add = |known: Option<&str>| {
            let known = known.unwrap_or_default();
            Ok(if known.lines().any(|known| known == node) {
                Change::Keep
            } else {
                Change::Set(format!("{known}{node}\n"))
            })
        };
        update(&*self.store, NODES, None, &mut add).await
    }

    /// The last page of a node's day, to go on with.
    pub async fn last(&self, node: &str, day: i64) -> Result<OpenPage, StoreError> {
        let mut page = OpenPage { day, number: 0, text: self.text(node, day, 0).await? };
        // A busy day has hundreds: first by steps that double, then between the last two.
        let mut step = 1;
        while !page.text.is_empty() {
            let text = self.text(node, day, page.number + step).await?;
            match text.is_empty() {
                true if step == 1 => return Ok(page),
                true => step = 1,
                false => {
                    page = OpenPage { day, number: page.number + step, text };
                    step *= 2;
                }
            }
        }
        Ok(page)
    }

    /// Puts lines behind those of a page. Whether it said what the caller believed.
    pub async fn append(&self, node: &str, page: &mut OpenPage, lines: &str) -> Result<bool, StoreError> {
        let name = name(node, page.day, page.number);
        let text = format!("{}{lines}", page.text);
        let before = Some(&*page.text).filter(|text| !text.is_empty());
        let is_written = match self.store.compare_and_set(&name, before, &text).await {
            Err(StoreError::MaybeApplied(_)) => self.store.value(&name).await?.as_deref() == Some(&text),
            written => written?,
        };
        if is_written {
            page.text = text;
        }
        Ok(is_written)
    }

    /// The newest entries of a node's day that are wanted, newest first.
    pub async fn newest(
        &self,
        node: &str,
        day: i64,
        entries_max: usize,
        is_wanted: impl Fn(&AuditEntry) -> bool,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        let mut page = self.last(node, day).await?;
        let mut found = Vec::new();
        loop {
            // A line of a newer program may hold what this one can't read.
            let lines = page.text.lines().rev().filter_map(|line| serde_json::from_str(line).ok());
            found.extend(lines.filter(&is_wanted).take(entries_max - found.len()));
            if page.number == 0 || found.len() >= entries_max {
                return Ok(found);
            }
            let number = page.number - 1;
            page = OpenPage { day, number, text: self.text(node, day, number).await? };
        }
    }

    /// Deletes the pages of all days before `until`, beginning where it was done last. The very first time there is nothing older than
    /// `today`.
    pub async fn purge(&self, until: i64, today: i64) -> Result<(), StoreError> {
        let document = || Document::<i64>::new(&*self.store, KEPT_SINCE);
        let (kept_since, mut revision) = document().read().await?;
        let kept_since = kept_since.unwrap_or(today);
        for day in kept_since..until {
            for node in self.nodes().await? {
                for number in 0.. {
                    let text = self.text(&node, day, number).await?;
                    if text.is_empty() {
                        break;
                    }
                    self.store.compare_and_delete(&name(&node, day, number), &text).await?;
                }
            }
        }
        document().replace(&mut revision, &kept_since.max(until)).await.map(drop)
    }

    async fn text(&self, node: &str, day: i64, number: u32) -> Result<String, StoreError> {
        Ok(self.store.value(&name(node, day, number)).await?.unwrap_or_default())
    }
}

fn name(node: &str, day: i64, number: u32) -> String {
    format!("audit {node} {day} {number}")
}

/// The day of a moment, counted from 1970.
pub(super) fn day_of(ms: i64) -> i64 {
    ms.div_euclid(DAY_MS)
}

/// The place before all entries of this moment.
pub(super) fn place_of(ms: i64) -> String {
    format!("{:0TIME_DIGITS$}", ms.max(0))
}

/// The moment of a place; `None`: it is none.
pub(super) fn time_of(place: &str) -> Option<i64> {
    place.get(..TIME_DIGITS)?.parse().ok()
}
