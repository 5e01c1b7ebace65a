//! Sends many records in rounds, with one batch per partition and round. It needs no idempotent writes.
//!
//! A broker stores all of a batch or nothing, and a partition's next batch waits for the acknowledgement. So no record is stored before
//! an earlier one of its partition, although records may be repeated.
//!
//! After a failure, a round sends only one record per partition. Its errors concern exactly those records, and only they are reported.

use super::{PendingReport, Producer, leaderless_error, wait_for_report};
use crate::kafka::Record;
use crate::kafka::partition::partition_of;
use crate::kafka::record_failure::RecordFailure;
use engine::sending::dispatch_report::DispatchResult;
use rdkafka::producer::{Producer as _, PurgeConfig};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use tokio::time::Instant;

/// How long librdkafka holds back a partition's first record. The records enqueued in that time share its batch.
pub(super) const LINGER: Duration = Duration::from_millis(10);
/// librdkafka would split a batch with more records.
pub(super) const BATCH_RECORDS_MAX: usize = 10_000;
/// The maximum size of a batch, unless a single record is larger. By default, a topic rejects more than a megabyte.
const BATCH_BYTES_MAX: usize = 900 << 10;

/// The unacknowledged records of one partition.
#[derive(Default)]
struct PartitionQueue<'a> {
    /// Each with its index among all records.
    records: VecDeque<(usize, &'a Record)>,
    /// The maximum number of records in a batch. A failure halves it, because the batch may have been too large for the topic.
    batch_max: usize,
}

impl Producer {
    /// See [`super::Kafka::send_all`].
    pub(super) fn send_all(
        &self,
        records: &[Record],
        is_awaited: &dyn Fn() -> bool,
    ) -> Result<Vec<Option<DispatchResult>>, String> {
        // Bypass the cache if a partition had no leader, as it may have one by now.
        let cached = self.inner.client().context().leaders().filter(|leaders| !leaders.contains(&false));
        let leaders = cached.map_or_else(|| self.fetch_leaders(), Ok)?;

        let mut results = vec![None; records.len()];
        let mut queues: BTreeMap<i32, PartitionQueue<'_>> = BTreeMap::new();
        for (index, record) in records.iter().enumerate() {
            let partition = partition_of(record.key.as_bytes(), leaders.len());
            if leaders.get(partition) != Some(&true) {
                let reason = leaderless_error(&self.topic, partition);
                results[index] = Some(DispatchResult::NotSent { reason, not_before: None });
                continue;
            }
            let queue = queues.entry(partition as i32).or_default();
            queue.records.push_back((index, record));
            queue.batch_max = queue.records.len().min(BATCH_RECORDS_MAX);
        }

        while !queues.is_empty() && is_awaited() {
            self.send_round(&mut queues, &mut results);
            queues.retain(|_, queue| !queue.records.is_empty());
        }
        Ok(results)
    }

    /// Sends one batch to each partition, and waits for the acknowledgements.
    fn send_round(
        &self,
        queues: &mut BTreeMap<i32, PartitionQueue<'_>>,
        results: &mut [Option<DispatchResult>],
    ) {
        let mut has_last_round_succeeded = self.has_last_round_succeeded.lock();
        let is_batching = *has_last_round_succeeded;
        let mut batches = Vec::with_capacity(queues.len());
        for (partition, queue) in queues.iter() {
            let records_max = if is_batching { queue.batch_max } else { 1 };
            batches.push(self.enqueue_batch(*partition, queue, records_max));
        }

        let deadline = Instant::now() + LINGER + self.phase_timeout;
        let mut has_succeeded = true;
        for (queue, reports) in queues.values_mut().zip(batches) {
            let Err(failure) = queue.acknowledge(reports, deadline, results) else { continue };
            has_succeeded = false;
            if is_batching {
                queue.batch_max = queue.batch_max.div_ceil(2);
            } else {
                let (index, _) = queue.records[0];
                results[index] = Some(failure.into());
                queue.records.clear();
            }
        }

        if !has_succeeded {
            // Records left in the queue would expire one by one, and the rest of their batch could still be sent.
            self.withdraw_unsent();
            self.inner.client().context().invalidate_leaders();
        }
        *has_last_round_succeeded = has_succeeded;
    }

    /// Enqueues as many of a partition's first records as are sure to share a batch.
    fn enqueue_batch(
        &self,
        partition: i32,
        queue: &PartitionQueue<'_>,
        records_max: usize,
    ) -> Vec<PendingReport> {
        let started = Instant::now();
        let mut reports: Vec<PendingReport> = Vec::new();
        let mut bytes = 0;
        for (_, record) in queue.records.iter().take(records_max) {
            bytes += size_bytes(record);
            let is_full = bytes > BATCH_BYTES_MAX || started.elapsed() > LINGER / 2;
            if reports.last().is_some_and(|previous| is_full || previous.is_err()) {
                break;
            }
            reports.push(self.enqueue(partition, record));
        }

        // If this thread was suspended, the batch may have left without its last record, which must not be stored on its own.
        if reports.len() > 1 && started.elapsed() >= LINGER {
            self.withdraw_unsent();
        }
        reports
    }

    /// Fails the records that librdkafka has not begun to send.
    fn withdraw_unsent(&self) {
        self.inner.purge(PurgeConfig::default().queue());
    }
}

impl PartitionQueue<'_> {
    /// Removes the records of a batch as they are acknowledged, up to the first failure.
    fn acknowledge(
        &mut self,
        reports: Vec<PendingReport>,
        deadline: Instant,
        results: &mut [Option<DispatchResult>],
    ) -> Result<(), RecordFailure> {
        for report in reports {
            wait_for_report(report, deadline)?;
            if let Some((index, _)) = self.records.pop_front() {
                results[index] = Some(DispatchResult::Sent);
            }
        }
        Ok(())
    }
}

/// A record's size, without a few bytes of framing.
fn size_bytes(record: &Record) -> usize {
    let headers: usize = record.headers.iter().map(|(name, value)| name.len() + value.len()).sum();
    record.key.len() + record.body.len() + headers
}
