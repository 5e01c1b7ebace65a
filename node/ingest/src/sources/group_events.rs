//! Callbacks of the Kafka client between rounds: rebalances, commits and lag.
//!
//! They are only recorded, except that the settled offset of a revoked partition is committed before its release, and that an assigned
//! partition is resumed.

use node_outbound::kafka::tokens::TokenSource;
use parking_lot::{Mutex, MutexGuard};
use rdkafka::client::{ClientContext, OAuthToken};
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer, ConsumerContext, Rebalance};
use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use rdkafka::statistics::Statistics;
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use std::collections::BTreeMap;
use std::error::Error;
use tracing::debug;

/// Partitions assigned or revoked in a rebalance.
pub(super) enum GroupChange {
    Assigned(Vec<i32>),
    Revoked(Vec<i32>),
}

/// The client's reports since the last round.
#[derive(Default)]
pub(super) struct GroupUpdates {
    pub changes: Vec<GroupChange>,
    /// Settled but uncommitted offsets, to commit if their partitions are revoked.
    pub settled: BTreeMap<i32, i64>,
    /// The offsets that the brokers have confirmed.
    pub committed: BTreeMap<i32, i64>,
    /// The lag by partition at the client's last report. It includes partitions that were revoked.
    pub lags: BTreeMap<i32, u64>,
    /// Whether a broker was reachable at the client's last report.
    pub has_brokers: bool,
    pub last_connection_error: Option<String>,
}

pub(super) struct GroupEvents {
    updates: Mutex<GroupUpdates>,
    tokens: TokenSource,
}

impl GroupEvents {
    pub fn new(tokens: TokenSource) -> GroupEvents {
        GroupEvents { updates: Mutex::default(), tokens }
    }

    pub fn updates(&self) -> MutexGuard<'_, GroupUpdates> {
        self.updates.lock()
    }
}

impl ClientContext for GroupEvents {
    const ENABLE_REFRESH_OAUTH_TOKEN: bool = true;

    fn generate_oauth_token(&self, _config: Option<&str>) -> Result<OAuthToken, Box<dyn Error>> {
        self.tokens.generate()
    }

    fn log(&self, _level: RDKafkaLogLevel, facility: &str, text: &str) {
        debug!(about = facility, text, "librdkafka");
    }

    fn stats(&self, statistics: Statistics) {
        let partitions = statistics.topics.values().flat_map(|topic| topic.partitions.values());
        let lags = partitions.map(|stats| (stats.partition, u64::try_from(stats.consumer_lag).unwrap_or(0)));
        let has_brokers = statistics.brokers.values().any(|broker| broker.state == "UP");
        let mut updates = self.updates();
        (updates.lags, updates.has_brokers) = (lags.collect(), has_brokers);
    }

    fn error(&self, error: KafkaError, reason: &str) {
        debug!(%error, reason, "librdkafka reports an error");
        let mut updates = self.updates();
        if error.rdkafka_error_code() == Some(RDKafkaErrorCode::AllBrokersDown) {
            updates.has_brokers = false;
        } else {
            updates.last_connection_error = Some(reason.to_owned());
        }
    }
}

impl ConsumerContext for GroupEvents {
    fn pre_rebalance(&self, consumer: &BaseConsumer<Self>, rebalance: &Rebalance<'_>) {
        let ids =
            |list: &TopicPartitionList| list.elements().iter().map(|element| element.partition()).collect();
        match rebalance {
            Rebalance::Assign(list) => {
                // librdkafka keeps a partition paused from an earlier assignment, whereas the reader starts afresh.
                if let Err(error) = consumer.resume(list) {
                    debug!(%error, "could not resume the assigned partitions");
                }
                self.updates().changes.push(GroupChange::Assigned(ids(list)));
            }
            Rebalance::Revoke(list) => {
                let mut settled = std::mem::take(&mut self.updates().settled);
                let revoked: Vec<i32> = ids(list);
                settled.retain(|partition, _| revoked.contains(partition));
                if let Some(element) = list.elements().first().filter(|_| !consumer.assignment_lost()) {
                    commit_offsets(consumer, element.topic(), settled, CommitMode::Sync);
                }
                self.updates().changes.push(GroupChange::Revoked(revoked));
            }
            Rebalance::Error(error) => debug!(%error, "the consumer group could not rebalance"),
        }
    }

    fn commit_callback(&self, result: KafkaResult<()>, offsets: &TopicPartitionList) {
        if let Err(error) = result {
            return debug!(%error, "the brokers rejected an offset commit");
        }
        let mut updates = self.updates();
        for element in offsets.elements() {
            if let (Offset::Offset(next), Ok(())) = (element.offset(), element.error()) {
                updates.committed.insert(element.partition(), next);
            }
        }
    }
}

/// Commits the settled offsets of partitions.
pub(super) fn commit_offsets(
    consumer: &BaseConsumer<GroupEvents>,
    topic: &str,
    offsets: BTreeMap<i32, i64>,
    mode: CommitMode,
) {
    if offsets.is_empty() {
        return;
    }
    let mut list = TopicPartitionList::new();
    for (partition, next) in &offsets {
        // Fails only for an invalid offset.
        let _ = list.add_partition_offset(topic, *partition, Offset::Offset(*next));
    }
    match (consumer.commit(&list, mode), mode) {
        (Err(error), _) => debug!(%error, "could not commit"),
        (Ok(()), CommitMode::Sync) => consumer.context().updates().committed.extend(offsets),
        (Ok(()), CommitMode::Async) => {}
    }
}
