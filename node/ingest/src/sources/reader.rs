//! One member of a source's consumer group, running on a dedicated thread.
//!
//! Each round polls records, applies them, dead-letters the unusable ones and commits. Nothing is in flight between rounds, and rebalances
//! take effect only then: unsettled records go to the next owner. A partition whose records await a retry is paused, which bounds memory
//! while the others continue.

use super::assigned_partition::AssignedPartition;
use super::connection::client_config;
use super::dead_letters::{DeadLetter, DeadLetterProducer};
use super::decoder::{DecodeError, RecordDecoder};
use super::group_events::{GroupChange, GroupEvents, commit_offsets};
use super::marks::{PartitionMarks, SourceMarks};
use super::progress::{PartitionProgress, ReadMark};
use super::record::SourceRecord;
use super::{EventStatus, SourceContext};
use crate::metrics;
use node_api::limits::FieldError;
use playbook::EventSource;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use rdkafka::message::{BorrowedMessage, Headers, Message};
use rdkafka::topic_partition_list::TopicPartitionList;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::runtime::Runtime;
use tokio::time::Instant;
use tracing::{debug, info, warn};

/// Maximum records and bytes per round, as for a batch of an HTTP stream.
const ROUND_RECORDS: usize = 2_000;
const ROUND_BYTES: usize = 1 << 20;
/// All partitions are paused while more than this many bytes await a retry.
const WAITING_BYTES_MAX: usize = 8 << 20;
/// How long a round waits for its first record. Also bounds the delay of shutdown and of retries.
const POLL_TIMEOUT: Duration = Duration::from_millis(100);
/// How often offsets are committed. After a crash, records since the last commit are read again.
const COMMIT_INTERVAL: Duration = Duration::from_secs(1);
/// Failed attempts before the error is reported to operators.
const REPORT_AFTER_FAILURES: u32 = 3;
const RECONNECT_AFTER: Duration = Duration::from_secs(5);
/// The timeout of metadata requests, and the interval between checks of an unavailable topic.
const METADATA_TIMEOUT: Duration = Duration::from_secs(5);
/// A node that is silent this long loses its partitions, in milliseconds.
const SESSION_MS: &str = "10000";
/// The size of the client's prefetch queue.
const PREFETCH_KIB: &str = "16384";
/// How often the client reports its lag.
const STATISTICS_MS: &str = "2000";
/// The metadata refresh interval, within which new topics and partitions are found.
const METADATA_MS: &str = "10000";
/// Maximum rejected records logged individually per round; the rest are only counted.
const REFUSED_LOGGED_MAX: usize = 20;

/// Consumes a source until stopped, and reconnects after fatal errors.
pub fn read_source(source: &EventSource, context: &SourceContext, stop_requested: &AtomicBool) {
    let should_stop = || stop_requested.load(Ordering::Acquire);
    while !should_stop() {
        let result = GroupMember::join(source, context).and_then(|mut member| {
            while !should_stop() {
                member.do_round()?;
            }
            member.leave();
            Ok(())
        });
        if let Err(reason) = result {
            context.health.set_error(&source.id, Some(reason));
            let retry_at = Instant::now() + RECONNECT_AFTER;
            while !should_stop() && Instant::now() < retry_at {
                std::thread::sleep(POLL_TIMEOUT);
            }
        }
    }
}

struct GroupMember<'a> {
    source: &'a EventSource,
    context: &'a SourceContext,
    runtime: Runtime,
    consumer: BaseConsumer<GroupEvents>,
    decoder: RefCell<RecordDecoder<'a>>,
    marks: Option<SourceMarks>,
    dead_letters: Option<DeadLetterProducer>,
    partitions: BTreeMap<i32, AssignedPartition>,
    commit_at: Instant,
    fault: Option<ReadFault>,
}

/// The reason that consumption is blocked, until recovery is observed.
#[derive(Clone, Copy)]
enum ReadFault {
    /// No broker is reachable.
    Brokers,
    /// The topic is unavailable. Request it again at this time, because the client reports the error only once.
    Topic(Instant),
    /// This node can't join the consumer group.
    Group,
}

/// The result of processing a record.
enum RecordStatus {
    Settled(&'static str),
    Unusable(FieldError),
    Retry(String),
}

impl<'a> GroupMember<'a> {
    fn join(source: &'a EventSource, context: &'a SourceContext) -> Result<Self, String> {
        let describe = |error: KafkaError| error.to_string();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| format!("no runtime: {error}"))?;
        let (mut config, tokens) = client_config(source, context)?;
        let dead_letters = match &source.dead_letter {
            Some(topic) => Some(
                DeadLetterProducer::new(&config, tokens.clone(), &source.id, &source.topic, topic)
                    .map_err(describe)?,
            ),
            None => None,
        };
        config
            .set("group.id", &*source.group)
            .set("enable.auto.commit", "false")
            .set("enable.auto.offset.store", "false")
            .set("auto.offset.reset", "earliest")
            // A partition that stays is not interrupted when another one moves.
            .set("partition.assignment.strategy", "cooperative-sticky")
            .set("session.timeout.ms", SESSION_MS)
            .set("queued.max.messages.kbytes", PREFETCH_KIB)
            .set("statistics.interval.ms", STATISTICS_MS)
            .set("topic.metadata.refresh.interval.ms", METADATA_MS);
        let consumer: BaseConsumer<GroupEvents> =
            config.create_with_context(GroupEvents::new(tokens)).map_err(describe)?;
        consumer.subscribe(&[&source.topic]).map_err(describe)?;
        let partitions = BTreeMap::new();
        let commit_at = Instant::now() + COMMIT_INTERVAL;
        Ok(GroupMember {
            source,
            context,
            runtime,
            consumer,
            decoder: RefCell::new(RecordDecoder::new(source, context)),
            marks: None,
            dead_letters,
            partitions,
            commit_at,
            // Assume that an earlier fault persists until a broker responds.
            fault: Some(ReadFault::Brokers),
        })
    }

    /// After an error the caller must reconnect.
    fn do_round(&mut self) -> Result<(), String> {
        self.poll_records()?;
        let errors = self.settle_records();
        self.publish_settled_offsets();
        self.pause_and_resume();
        if Instant::now() >= self.commit_at {
            self.commit(CommitMode::Async);
            self.commit_at = Instant::now() + COMMIT_INTERVAL;
        }
        self.report_status(errors);
        Ok(())
    }

    /// Polls the available records and handles rebalances.
    fn poll_records(&mut self) -> Result<(), String> {
        let mut count = 0;
        let mut bytes = 0;
        let mut timeout = POLL_TIMEOUT;
        while count < ROUND_RECORDS && bytes < ROUND_BYTES {
            let polled =
                self.consumer.poll(timeout).map(|message| message.map(|message| read_message(&message)));
            self.apply_group_updates();
            match polled {
                Some(Ok(record)) => {
                    (count, bytes, timeout) = (count + 1, bytes + record.bytes(), Duration::ZERO);
                    self.partitions.entry(record.partition).or_default().buffered.push(record);
                }
                Some(Err(error)) => return self.handle_error(&error),
                None => break,
            }
        }
        Ok(())
    }

    /// Records a consumer error. Most are transient, and the client retries by itself.
    fn handle_error(&mut self, error: &KafkaError) -> Result<(), String> {
        use RDKafkaErrorCode as Code;
        let topic = &self.source.topic;
        let describe = || {
            let reason = self.consumer.context().updates().last_connection_error.take();
            format!("{}: {}", self.source.brokers.addresses, reason.unwrap_or_else(|| error.to_string()))
        };
        let (fault, reason) = match error.rdkafka_error_code() {
            // Either one broker of several is down, or `AllBrokersDown` will follow.
            Some(Code::BrokerTransportFailure | Code::Resolve | Code::OperationTimedOut) => return Ok(()),
            Some(Code::AllBrokersDown) => (ReadFault::Brokers, describe()),
            Some(Code::UnknownTopicOrPartition | Code::UnknownTopic) => {
                let reason = format!("topic {topic} does not exist: create it, or correct its name");
                (ReadFault::Topic(Instant::now() + METADATA_TIMEOUT), reason)
            }
            Some(Code::TopicAuthorizationFailed) => {
                let reason = format!("topic {topic} may not be read: grant the node's user read access");
                (ReadFault::Topic(Instant::now() + METADATA_TIMEOUT), reason)
            }
            // Reconnect, which rereads the password and joins as a new member.
            Some(Code::Authentication | Code::Fatal) => return Err(describe()),
            _ if matches!(error, KafkaError::MessageConsumptionFatal(_)) => return Err(describe()),
            _ => (ReadFault::Group, describe()),
        };
        self.fault = Some(fault);
        self.context.health.set_error(&self.source.id, Some(reason));
        Ok(())
    }

    /// Checks whether the fault has ended, and clears it if so.
    fn has_recovered(&mut self) -> bool {
        let is_recovered = match self.fault {
            None => true,
            Some(ReadFault::Brokers) => self.consumer.context().updates().has_brokers,
            Some(ReadFault::Group) => false,
            Some(ReadFault::Topic(check_at)) if Instant::now() < check_at => false,
            Some(ReadFault::Topic(_)) => {
                self.fault = Some(ReadFault::Topic(Instant::now() + METADATA_TIMEOUT));
                let metadata = self.consumer.fetch_metadata(Some(&self.source.topic), METADATA_TIMEOUT);
                metadata.is_ok_and(|metadata| {
                    metadata
                        .topics()
                        .iter()
                        .any(|topic| topic.error().is_none() && !topic.partitions().is_empty())
                })
            }
        };
        if is_recovered {
            self.fault = None;
        }
        is_recovered
    }

    fn apply_group_updates(&mut self) {
        let (changes, committed) = {
            let mut updates = self.consumer.context().updates();
            (std::mem::take(&mut updates.changes), std::mem::take(&mut updates.committed))
        };
        if !committed.is_empty() {
            self.record_committed(committed);
        }
        for change in changes {
            let (GroupChange::Assigned(partitions) | GroupChange::Revoked(partitions)) = &change;
            let is_assigned = matches!(change, GroupChange::Assigned(_));
            if is_assigned {
                self.fault = self.fault.filter(|fault| !matches!(fault, ReadFault::Group));
            }
            let source = &self.source.id;
            match is_assigned {
                _ if partitions.is_empty() => {}
                true => info!(%source, ?partitions, "reading partitions"),
                false => info!(%source, ?partitions, "releasing partitions to other nodes"),
            }
            for partition in partitions {
                self.partitions.remove(partition);
                if is_assigned {
                    self.partitions.insert(*partition, AssignedPartition::default());
                }
            }
        }
    }

    fn record_committed(&mut self, committed: BTreeMap<i32, i64>) {
        let mut new_marks = PartitionMarks::new();
        for (partition, next) in committed {
            let Some(state) = self.partitions.get_mut(&partition) else { continue };
            state.committed = Some(next);
            if let Some(progress) = &state.progress {
                new_marks.insert(partition, ReadMark { next, ..progress.committable() });
            }
        }
        let Some(marks) = &self.marks else { return };
        if let Err(error) = self.runtime.block_on(marks.save_next(&new_marks)) {
            // The next commit stores a later offset.
            debug!(%error, "could not store the consumed offsets");
        }
    }

    /// Applies the records that are due. Returns the errors of those that must be retried.
    fn settle_records(&mut self) -> Vec<String> {
        let started = Instant::now();
        let due: Vec<i32> =
            self.partitions.iter().filter(|(_, state)| state.is_due(started)).map(|(id, _)| *id).collect();
        let mut errors = Vec::new();
        for partition in &due {
            if let Err(reason) = self.enqueue_new_records(*partition) {
                errors.push(reason);
            }
        }
        let records: Vec<&SourceRecord> = due
            .iter()
            .filter_map(|id| self.partitions.get(id))
            .flat_map(AssignedPartition::waiting)
            .collect();
        let statuses = self.dead_letter_unusable(&records, self.apply(&records));
        let mut counts: BTreeMap<&'static str, u64> = BTreeMap::new();
        let mut is_settled = Vec::with_capacity(statuses.len());
        for status in statuses {
            is_settled.push(matches!(status, RecordStatus::Settled(_)));
            match status {
                RecordStatus::Settled(outcome) => *counts.entry(outcome).or_default() += 1,
                RecordStatus::Unusable(error) => errors.push(error.detail),
                RecordStatus::Retry(reason) => errors.push(reason),
            }
        }
        let mut is_settled = is_settled.into_iter();
        for partition in due {
            let Some(state) = self.partitions.get_mut(&partition) else { continue };
            let count = state.waiting().count();
            let settled = match &mut state.progress {
                Some(progress) => progress.settle(is_settled.by_ref().take(count).collect::<Vec<_>>()),
                None => 0,
            };
            state.record_attempt(settled, Instant::now());
        }
        if counts.contains_key("accepted") {
            let now = (self.context.clock)();
            self.context.health.update(&self.source.id, |status| status.applied_at = Some(now));
        }
        for (outcome, count) in counts {
            metrics::count_source_records(&self.source.id, outcome, count);
        }
        errors
    }

    /// Appends a partition's new records to its waiting queue, skipping those that were read before.
    fn enqueue_new_records(&mut self, partition: i32) -> Result<(), String> {
        let Some(state) = self.partitions.get_mut(&partition) else { return Ok(()) };
        let source = self.source;
        if self.marks.is_none() {
            let cluster_id = self.consumer.client().fetch_cluster_id(METADATA_TIMEOUT);
            let cluster_id = cluster_id.ok_or("the brokers did not report their cluster id")?;
            let store = std::sync::Arc::clone(&self.context.store);
            self.marks = Some(SourceMarks::new(store, &cluster_id, &source.group, &source.topic));
        }
        let Some(marks) = &self.marks else { return Ok(()) };
        let is_first = state.progress.is_none();
        let progress = match &mut state.progress {
            Some(progress) => progress,
            None => {
                let mark = self.runtime.block_on(marks.load(partition)).map_err(|error| error.to_string())?;
                state.progress.insert(PartitionProgress::new(mark))
            }
        };
        let read_until = progress.committable().next;
        // Transaction markers and compaction leave gaps too. Only offsets before the partition's start were deleted.
        let gaps = progress.gaps(&state.buffered);
        if gaps.iter().any(|gap| is_first || gap.end - gap.start > 1) {
            let (start, _) = self
                .consumer
                .fetch_watermarks(&source.topic, partition, METADATA_TIMEOUT)
                .map_err(|error| error.to_string())?;
            let lost: i64 = gaps.iter().map(|gap| (gap.end.min(start) - gap.start).max(0)).sum();
            if lost > 0 {
                metrics::count_source_records(&source.id, "lost", lost as u64);
                warn!(source = %source.id, topic = %source.topic, partition, lost, "Kafka deleted records before they were read; raise the topic's retention");
            }
        }
        let outcome = progress.enqueue(state.buffered.drain(..), (self.context.clock)().ms());
        if outcome.is_new_topic {
            state.has_old_mark = true;
            metrics::count_recreated_partition(&source.id);
            warn!(source = %source.id, topic = %source.topic, partition, "the topic was recreated and is read from its beginning");
        }
        if state.has_old_mark {
            self.runtime.block_on(marks.restart(partition)).map_err(|error| error.to_string())?;
            state.has_old_mark = false;
        }
        if outcome.skipped > 0 {
            metrics::count_source_records(&source.id, "skipped", outcome.skipped as u64);
            if is_first {
                metrics::count_source_reset(&source.id);
                warn!(
                    source = %source.id, topic = %source.topic, partition, read_until,
                    "the consumer group was rewound: records already read are skipped; to apply them again, \
                     give the source another group"
                );
            }
        }
        Ok(())
    }

    /// Sends the rows of these records to their customers.
    fn apply(&self, records: &[&SourceRecord]) -> Vec<RecordStatus> {
        if records.is_empty() {
            return Vec::new();
        }
        let decoded = match self.runtime.block_on(self.decoder.borrow_mut().decode_all(records)) {
            Ok(decoded) => decoded,
            Err(reason) => return records.iter().map(|_| RecordStatus::Retry(reason.clone())).collect(),
        };

        let mut rows = Vec::new();
        let mut statuses = Vec::with_capacity(records.len());
        for record in decoded {
            statuses.push(match record {
                Ok(Some(row)) => {
                    rows.push(row);
                    None
                }
                Ok(None) => Some(RecordStatus::Settled("filtered")),
                Err(DecodeError::Invalid(error)) => Some(RecordStatus::Unusable(error)),
                Err(DecodeError::Blocked(reason)) => Some(RecordStatus::Retry(reason)),
            });
        }
        if rows.is_empty() {
            return statuses.into_iter().flatten().collect();
        }

        let mut applied = self.runtime.block_on((self.context.apply)(self.source, rows)).into_iter();
        let resolve = |parse_failure: Option<RecordStatus>| match parse_failure {
            Some(failure) => failure,
            None => match applied.next() {
                Some(EventStatus::Accepted) => RecordStatus::Settled("accepted"),
                Some(EventStatus::Duplicate) => RecordStatus::Settled("duplicate"),
                Some(EventStatus::Refused(reason)) => RecordStatus::Unusable(reason),
                Some(EventStatus::Retry(reason)) => RecordStatus::Retry(reason),
                None => RecordStatus::Retry("the event has no answer".to_owned()),
            },
        };
        statuses.into_iter().map(resolve).collect()
    }

    /// Writes unusable records to the dead-letter topic, or logs them if there is none. Failed writes are retried.
    fn dead_letter_unusable(
        &self,
        records: &[&SourceRecord],
        statuses: Vec<RecordStatus>,
    ) -> Vec<RecordStatus> {
        let letters: Vec<DeadLetter<'_>> = records
            .iter()
            .zip(&statuses)
            .filter_map(|(record, status)| match status {
                RecordStatus::Unusable(reason) => Some(DeadLetter { record, reason }),
                _ => None,
            })
            .collect();
        if letters.is_empty() {
            return statuses;
        }
        let Some(dead_letters) = &self.dead_letters else {
            self.log_refused(&letters);
            let settle = |status| match status {
                RecordStatus::Unusable(_) => RecordStatus::Settled("refused"),
                other => other,
            };
            return statuses.into_iter().map(settle).collect();
        };
        let mut results = dead_letters.write(&letters).into_iter();
        let settle = |status| match status {
            RecordStatus::Unusable(_) => match results.next() {
                Some(Ok(())) => RecordStatus::Settled("dead_letter"),
                Some(Err(reason)) => RecordStatus::Retry(reason),
                None => RecordStatus::Retry("the dead letter was not acknowledged".to_owned()),
            },
            other => other,
        };
        statuses.into_iter().map(settle).collect()
    }

    /// Logs positions and error codes, but not the records' customer data.
    fn log_refused(&self, letters: &[DeadLetter<'_>]) {
        let source = &self.source.id;
        let topic = &self.source.topic;
        for DeadLetter { record, reason } in letters.iter().take(REFUSED_LOGGED_MAX) {
            let partition = record.partition;
            let offset = record.offset;
            warn!(%source, %topic, partition, offset, code = reason.code, "refused a record");
            debug!(%source, partition, offset, detail = reason.detail, "details of the refused record");
        }
        if let Some(more) = letters.len().checked_sub(REFUSED_LOGGED_MAX).filter(|more| *more > 0) {
            warn!(%source, %topic, more, "refused more records");
        }
    }

    /// Publishes the committable offsets to the rebalance callback, since partitions may be revoked during the next poll.
    fn publish_settled_offsets(&mut self) {
        let uncommitted = |(id, state): (&i32, &AssignedPartition)| Some((*id, state.uncommitted()?.next));
        self.consumer.context().updates().settled = self.partitions.iter().filter_map(uncommitted).collect();
    }

    /// Pauses partitions with waiting records, and all partitions while too many bytes are waiting.
    fn pause_and_resume(&mut self) {
        let bytes: usize = self.partitions.values().map(AssignedPartition::waiting_bytes).sum();
        let mut pause = TopicPartitionList::new();
        let mut resume = TopicPartitionList::new();
        for (id, state) in &mut self.partitions {
            let should_pause = state.has_waiting() || bytes > WAITING_BYTES_MAX;
            if should_pause != state.is_paused {
                state.is_paused = should_pause;
                let list = if should_pause { &mut pause } else { &mut resume };
                list.add_partition(&self.source.topic, *id);
            }
        }
        for (list, change) in
            [(&pause, BaseConsumer::pause as PauseOrResume), (&resume, BaseConsumer::resume)]
        {
            if list.count() > 0
                && let Err(error) = change(&self.consumer, list)
            {
                debug!(%error, "could not pause or resume");
            }
        }
    }

    /// Commits the settled offsets.
    fn commit(&mut self, mode: CommitMode) {
        let uncommitted = |(id, state): (&i32, &AssignedPartition)| Some((*id, state.uncommitted()?));
        let new_marks: PartitionMarks = self.partitions.iter().filter_map(uncommitted).collect();
        let Some(marks) = self.marks.as_ref().filter(|_| !new_marks.is_empty()) else { return };
        if let Err(error) = self.runtime.block_on(marks.save_newest(&new_marks)) {
            return debug!(%error, "could not store the consumed offsets");
        }
        let offsets = new_marks.into_iter().map(|(id, mark)| (id, mark.next)).collect();
        commit_offsets(&self.consumer, &self.source.topic, offsets, mode);
    }

    /// Updates the source's health. An error remains until all records are settled and the brokers respond.
    fn report_status(&mut self, errors: Vec<String>) {
        let lag: u64 = {
            let updates = self.consumer.context().updates();
            self.partitions.keys().filter_map(|partition| updates.lags.get(partition)).sum()
        };
        let waiting = self.partitions.values().map(|state| state.waiting().count()).sum();
        let partitions = self.partitions.len();
        self.context.health.update(&self.source.id, |status| {
            (status.partitions, status.lag, status.waiting) = (partitions, lag, waiting);
        });
        // Brief failures are not reported.
        let is_stalled = self.partitions.values().any(|state| state.failed_attempts >= REPORT_AFTER_FAILURES);
        match errors.into_iter().next().filter(|_| is_stalled) {
            Some(reason) => self.context.health.set_error(&self.source.id, Some(reason)),
            None if waiting == 0 && self.has_recovered() => {
                self.context.health.set_error(&self.source.id, None);
            }
            None => {}
        }
    }

    /// Commits the settled offsets and leaves the group.
    fn leave(mut self) {
        self.commit(CommitMode::Sync);
        self.apply_group_updates();
    }
}

type PauseOrResume = fn(&BaseConsumer<GroupEvents>, &TopicPartitionList) -> KafkaResult<()>;

fn read_message(message: &BorrowedMessage<'_>) -> SourceRecord {
    let headers = message.headers().into_iter().flat_map(|headers| headers.iter());
    let headers = headers.map(|header| (header.key.to_owned(), header.value.unwrap_or_default().to_vec()));
    SourceRecord {
        partition: message.partition(),
        offset: message.offset(),
        timestamp_ms: message.timestamp().to_millis(),
        key: message.key().map(<[u8]>::to_vec),
        headers: headers.collect(),
        value: message.payload().map(<[u8]>::to_vec),
    }
}

#[cfg(test)]
mod tests;
