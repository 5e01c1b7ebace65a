//! The high-water marks of a consumer group, stored in Rapport's store in addition to the brokers' offsets.
//!
//! Event ids are deduplicated for only a few days. If a group is rewound or the brokers lose its offsets, the marks keep older events from
//! counting twice. A mark consists of two monotonic store totals, so concurrent writers are harmless.

use crate::sources::progress::ReadMark;
use futures_util::future::try_join_all;
use std::collections::BTreeMap;
use std::sync::Arc;
use storage::{QuotaLease, Store, StoreError};

/// Marks by partition.
pub type PartitionMarks = BTreeMap<i32, ReadMark>;

/// The marks of one group and topic at one cluster of brokers.
pub struct SourceMarks {
    store: Arc<dyn Store>,
    prefix: String,
}

impl SourceMarks {
    /// `cluster_id` identifies the Kafka cluster, because offsets are specific to it.
    pub fn new(store: Arc<dyn Store>, cluster_id: &str, group: &str, topic: &str) -> Self {
        SourceMarks { store, prefix: format!("source {cluster_id} {group} {topic}") }
    }

    /// Loads a partition's mark; zero if it was never read.
    pub async fn load(&self, partition: i32) -> Result<ReadMark, StoreError> {
        let next = self.store.granted_quota(&self.next_name(partition)).await?;
        let newest = self.store.granted_quota(&self.newest_name(partition)).await?;
        let to_i64 = |total| i64::try_from(total).unwrap_or(i64::MAX);
        Ok(ReadMark { next: to_i64(next), newest_ms: to_i64(newest) })
    }

    /// Saves the newest record timestamps. Call it before saving or committing offsets: a mark without its timestamp would mistake old
    /// records for new ones. Idempotent.
    pub async fn save_newest(&self, marks: &PartitionMarks) -> Result<(), StoreError> {
        let writes = marks.iter().map(|(id, mark)| self.raise(self.newest_name(*id), mark.newest_ms));
        try_join_all(writes).await.map(|_| ())
    }

    /// Saves the next offset of each partition.
    pub async fn save_next(&self, marks: &PartitionMarks) -> Result<(), StoreError> {
        let writes = marks.iter().map(|(id, mark)| self.raise(self.next_name(*id), mark.next));
        try_join_all(writes).await.map(|_| ())
    }

    /// Resets the mark of a recreated topic, whose offsets start over.
    pub async fn restart(&self, partition: i32) -> Result<(), StoreError> {
        let name = self.next_name(partition);
        let total = self.store.granted_quota(&name).await?;
        self.store.release_quota(&name, total).await
    }

    /// Raises a total to at least `value` by leasing the difference.
    async fn raise(&self, name: String, value: i64) -> Result<(), StoreError> {
        let value = u64::try_from(value).unwrap_or(0);
        self.store.lease_quota(QuotaLease { name, units: value, limit: value }).await.map(|_| ())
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
            let partition_marks = PartitionMarks::from([(0, ReadMark { next, newest_ms })]);
            marks.save_newest(&partition_marks).await.expect("saved");
            marks.save_next(&partition_marks).await.expect("saved");
            marks.load(0).await.expect("read")
        };
        assert_eq!(marks.load(0).await.expect("read"), ReadMark::default());
        assert_eq!(save(10, 500).await, ReadMark { next: 10, newest_ms: 500 });
        assert_eq!(save(7, 600).await, ReadMark { next: 10, newest_ms: 600 });
        assert_eq!(marks.load(1).await.expect("read"), ReadMark::default(), "another partition");
        let other = SourceMarks::new(store, "b2", "rapport", "usage");
        assert_eq!(other.load(0).await.expect("read"), ReadMark::default(), "other brokers");
        marks.restart(0).await.expect("reset");
        assert_eq!(save(2, 700).await, ReadMark { next: 2, newest_ms: 700 });
    }
}
