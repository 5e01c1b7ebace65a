//! The stored totals of reports: a row per report and day, and a row for each day's activity.
//!
//! A row expires `reports_days` after its last change. [`crate::counting`] writes the rows.

use crate::counting::progress::{IGNORE_EXPIRY, decode, for_each_row};
use crate::results::counts::{Activity, ActivityCounts, GroupCounts, GroupsOfDay};
use crate::results::report::Span;
use node_api::origin::MessageTotals;
use node_web::origin_totals::ARRIVALS_PARTITION;
use playbook::base::version::ClusterVersion;
use std::collections::BTreeMap;
use storage::{RowRange, Store, StoreError};

/// The key of the main row in a day's partition.
pub(crate) const ACTIVITY_KEY: &str = "activity";
/// Each day's row is a few kilobytes.
const DAYS_PER_PAGE: usize = 200;

/// One report's counts, by day.
pub type GroupsByDay = BTreeMap<String, GroupsOfDay>;

/// Counts that add up in any order.
pub(crate) trait Additive: Default {
    fn add_all(&mut self, other: &Self);
}

impl Additive for u64 {
    fn add_all(&mut self, other: &Self) {
        *self += other;
    }
}

impl Additive for i64 {
    fn add_all(&mut self, other: &Self) {
        *self += other;
    }
}

impl Additive for GroupCounts {
    fn add_all(&mut self, other: &Self) {
        self.merge(other);
    }
}

impl Additive for ActivityCounts {
    fn add_all(&mut self, other: &Self) {
        self.merge(other);
    }
}

impl Additive for MessageTotals {
    fn add_all(&mut self, other: &Self) {
        self.merge(other);
    }
}

impl Additive for Activity {
    fn add_all(&mut self, other: &Self) {
        let mut added = other.clone();
        if ClusterVersion::V7.is_active() && !self.has_offers() {
            added.remove_offers();
        }
        added.trim_to_fit(self);
        self.merge(&added);
        self.keep_largest_offers();
    }
}

impl<K: Ord + Clone, T: Additive> Additive for BTreeMap<K, T> {
    fn add_all(&mut self, other: &Self) {
        other.iter().for_each(|(key, sums)| self.entry(key.clone()).or_default().add_all(sums));
    }
}

/// How often customers have reached each step of a journey.
pub type Arrivals = BTreeMap<playbook::Name, u64>;

/// The row of that partition which counts a journey's missed entries by reason.
pub(crate) fn missed_entries_key(journey: &str) -> String {
    format!("{journey} missed")
}

pub(crate) async fn read_arrivals(store: &dyn Store, journey: &str) -> Result<Arrivals, StoreError> {
    let row = store.rows(RowRange::single(ARRIVALS_PARTITION, journey), IGNORE_EXPIRY).await?.pop();
    Ok(row.as_ref().map(decode).transpose()?.unwrap_or_default())
}

/// Reads a report's daily counts within a span. An unreadable row is a [`StoreError::Corrupt`].
pub async fn read_groups(
    store: &dyn Store,
    kind: &str,
    id: &str,
    span: &Span,
) -> Result<GroupsByDay, StoreError> {
    let partition = groups_partition(kind, id);
    let end = span.to.as_ref().map(|to| format!("{to}~"));
    let from = span.from.as_deref().unwrap_or_default();
    let range =
        RowRange { partition: &partition, from, to: end.as_deref(), descending: false, limit: DAYS_PER_PAGE };
    let mut days = GroupsByDay::new();
    for_each_row(store, range, &mut |row| {
        let mut groups: GroupsOfDay = decode(&row)?;
        groups.values_mut().flat_map(BTreeMap::values_mut).for_each(GroupCounts::normalize);
        days.insert(row.key, groups);
        Ok(())
    })
    .await?;
    Ok(days)
}

pub async fn read_activity(store: &dyn Store, day: &str) -> Result<Option<Activity>, StoreError> {
    let rows = store.rows(RowRange::single(&activity_partition(day), ACTIVITY_KEY), IGNORE_EXPIRY).await?;
    let mut activity: Option<Activity> = rows.first().map(decode).transpose()?;
    activity.iter_mut().for_each(Activity::normalize);
    Ok(activity)
}

pub(crate) fn groups_partition(kind: &str, id: &str) -> String {
    format!("reports/{kind}/{id}")
}

pub(crate) fn activity_partition(day: &str) -> String {
    format!("reports/day/{day}")
}
