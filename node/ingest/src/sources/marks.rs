//! What a consumer group has read, kept in our own store beside the offsets that the brokers keep.
//!
//! Customers know the ids of events for some days only. If somebody sets a group back, or the brokers forget its offsets, older events
//! would count twice: by these marks they are skipped. A mark is two totals of the store that only grow, so nodes that write at the same
//! time do no harm.

use crate::sources::progress::ReadMark;
use futures_util::future::try_join_all;
use std::collections::BTreeMap;
use std::sync::Arc;
use storage::{Store, StoreError, TotalLease};

/// Marks by partition.
pub type PartitionMarks = BTreeMap<i32, ReadMark>;

/// The marks of one group and topic at one cluster of brokers.
pub struct SourceMarks {
    store: Arc<dyn Store>,
    prefix: String,
}

impl SourceMarks {
    /// `brokers` is the name that the brokers give themselves: others have other offsets.
    pub fn new(store: Arc<dyn Store>, brokers: &str, group: &str, topic: &str) -> Self {
        SourceMarks { store, prefix: format!("source {brokers} {group} {topic}") }
    }

    /// Up to where a partition was read; its beginning when nobody has.
    pub async fn load(&self, partition: i32) -> Result<ReadMark, StoreError> {
        let next = self.store.granted_total(&self.next_name(partition)).await?;
        let newest = self.store.granted_total(&self.newest_name(partition)).await?;
        let of_total = |total| i64::try_from(total).unwrap_or(i64::MAX);
        Ok(ReadMark { next: of_total(next), newest_ms: of_total(newest) })
    }

    /// Notes when the newest records were written. Comes before the offsets, here and at the brokers: a mark that lacks it would take old
    /// records for new ones.
    ///
    /// # Errors
    /// The store did not answer. The same again does no harm.
    pub async fn save_newest(&self, marks: &PartitionMarks) -> Result<(), StoreError> {
        let saving = marks.iter().map(|(id, mark)| self.raise(self.newest_name(*id), mark.newest_ms));
        try_join_all(saving).await.map(|_| ())
    }

    /// Notes the offsets behind the last records.
    pub async fn save_next(&self, marks: &PartitionMarks) -> Result<(), StoreError> {
        let saving = marks.iter().map(|(id, mark)| self.raise(self.next_name(*id), mark.next));
        try_join_all(saving).await.map(|_| ())
    }

    /// Resets the mark of a recreated topic, whose offsets start over.
    pub async fn restart(&self, partition: i32) -> Result<(), StoreError> {
        let name = self.next_name(partition);
        let before = self.store.granted_total(&name).await?;
        self.store.give_back_total(&name, before).await
    }

    /// Leases as much as is missing, so that the total is `value` or what it was.
    async fn raise(&self, name: String, value: i64) -> Result<(), StoreError> {
        let value = u64::try_from(value).unwrap_or(0);
        self.store.lease_total(TotalLease { name, units: value, limit: value }).await.map(|_| ())
    }

    fn next_name(&self, partition: i32) -> String {
        format!("{} {partition} next", self.prefix)
    }

    fn newest_name(&self, partition: i32) -> String {
        format!("{} {partition} newest", self.prefix)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage::Memory;

    #[tokio::test]
    async fn a_mark_only_grows_until_the_topic_is_recreated() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let marks = SourceMarks::new(Arc::clone(&store), "b1", "rapport", "usage");
        let save = async |next, newest_ms| {
            let all = PartitionMarks::from([(0, ReadMark { next, newest_ms })]);
            marks.save_newest(&all).await.expect("saved");
            marks.save_next(&all).await.expect("saved");
            marks.load(0).await.expect("read")
        };
        assert_eq!(marks.load(0).await.expect("read"), ReadMark::default());
        assert_eq!(save(10, 500).await, ReadMark { next: 10, newest_ms: 500 });
        assert_eq!(save(7, 600).await, ReadMark { next: 10, newest_ms: 600 });
        assert_eq!(marks.load(1).await.expect("read"), ReadMark::default(), "another partition");
        let other = SourceMarks::new(store, "b2", "rapport", "usage");
        assert_eq!(other.load(0).await.expect("read"), ReadMark::default(), "other brokers");
        marks.restart(0).await.expect("noted");
        assert_eq!(save(2, 700).await, ReadMark { next: 2, newest_ms: 700 });
    }
}
