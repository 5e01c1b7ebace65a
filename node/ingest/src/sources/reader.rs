//! One member of a source's consumer group, on a thread of its own.
//!
//! It goes in rounds: take what has come, apply it, write down what can't be used, commit. Nothing is under way between two rounds, and
//! only there do partitions come and go: what is not settled by then belongs to the next owner. A partition with records that have to
//! wait is paused, so that memory stays bounded, and the others go on.

use super::assigned_partition::AssignedPartition;
use super::connection::client_config;
use super::dead_letters::{DeadLetter, DeadLetterProducer};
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
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::runtime::Runtime;
use tokio::time::Instant;
use tracing::{debug, info, warn};

/// Records of one round at most, and their bytes: as much as a batch of a stream by HTTP.
const ROUND_RECORDS: usize = 2_000;
const ROUND_BYTES: usize = 1 << 20;
/// While records of this many bytes wait in all, no more are taken.
const WAITING_BYTES_MAX: usize = 8 << 20;
/// How long a round waits for its first record: a stop, and records that have to be tried again, wait no longer.
const POLL_FOR: Duration = Duration::from_millis(100);
/// How often offsets are committed: what a dead node has read since is read again.
const COMMIT_EVERY: Duration = Duration::from_secs(1);
/// Failed attempts before the error is reported to operators.
const REPORT_AFTER_FAILURES: u32 = 3;
const RECONNECT_AFTER: Duration = Duration::from_secs(5);
/// How long the brokers may take to say who they are.
const PATIENCE: Duration = Duration::from_secs(5);
/// A node that is silent this long loses its partitions, in milliseconds.
const SESSION_MS: &str = "10000";
/// What the client fetches ahead, in KiB.
const AHEAD_KIB: &str = "16384";
/// How often the client says how far behind it is, in milliseconds.
const STATISTICS_MS: &str = "2000";
/// New topics and partitions are found this soon, in milliseconds.
const METADATA_MS: &str = "10000";
/// Records that a round refuses and logs one by one; the others are counted.
const REFUSED_LOGGED_MAX: usize = 20;

/// Consumes a source until stopped, and reconnects after fatal errors.
pub fn read_source(source: &EventSource, context: &SourceContext, stop_requested: &AtomicBool) {
    let stops = || stop_requested.load(Ordering::Acquire);
    while !stops() {
        let result = GroupMember::join(source, context).and_then(|mut member| {
            while !stops() {
                member.do_round()?;
            }
            member.leave();
            Ok(())
        });
        if let Err(why) = result {
            context.health.set_error(&source.id, Some(why));
            let again_at = Instant::now() + RECONNECT_AFTER;
            while !stops() && Instant::now() < again_at {
                std::thread::sleep(POLL_FOR);
            }
        }
    }
}

struct GroupMember<'a> {
    source: &'a EventSource,
    context: &'a SourceContext,
    runtime: Runtime,
    consumer: BaseConsumer<GroupEvents>,
    marks: Option<SourceMarks>,
    dead_letters: Option<DeadLetterProducer>,
    partitions: BTreeMap<i32, AssignedPartition>,
    commit_at: Instant,
    fault: Option<ReadFault>,
}

/// Why nothing is read, until something shows that it is over.
#[derive(Clone, Copy)]
enum ReadFault {
    /// No broker answers.
    Brokers,
    /// The topic is unavailable. Request it again at this time, because the client reports the error only once.
    Topic(Instant),
    /// The group does not let us in.
    Group,
}

/// What becomes of a record.
enum RecordFate {
    Settled(&'static str),
    Dead(FieldError),
    Later(String),
}

impl<'a> GroupMember<'a> {
    fn join(source: &'a EventSource, context: &'a SourceContext) -> Result<Self, String> {
        let told = |error: KafkaError| error.to_string();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
        let runtime = runtime.map_err(|error| format!("no runtime: {error}"))?;
        let mut config = client_config(source, context)?;
        let dead_letters = match &source.dead_letter {
            Some(topic) => {
                Some(DeadLetterProducer::new(&config, &source.id, &source.topic, topic).map_err(told)?)
            }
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
            .set("queued.max.messages.kbytes", AHEAD_KIB)
            .set("statistics.interval.ms", STATISTICS_MS)
            .set("topic.metadata.refresh.interval.ms", METADATA_MS);
        let consumer: BaseConsumer<GroupEvents> =
            config.create_with_context(GroupEvents::default()).map_err(told)?;
        consumer.subscribe(&[&source.topic]).map_err(told)?;
        let (partitions, commit_at) = (BTreeMap::new(), Instant::now() + COMMIT_EVERY);
        Ok(GroupMember {
            source,
            context,
            runtime,
            consumer,
            marks: None,
            dead_letters,
            partitions,
            commit_at,
            // Until the first broker answers: what was wrong before may still be.
            fault: Some(ReadFault::Brokers),
        })
    }

    /// After an error the caller must reconnect.
    fn do_round(&mut self) -> Result<(), String> {
        self.take_records()?;
        let errors = self.settle_records();
        self.note_settled();
        self.pause_and_resume();
        if Instant::now() >= self.commit_at {
            self.commit(CommitMode::Async);
            self.commit_at = Instant::now() + COMMIT_EVERY;
        }
        self.report_status(errors);
        Ok(())
    }

    /// Takes what has come, and partitions that came and went.
    fn take_records(&mut self) -> Result<(), String> {
        let (mut count, mut bytes, mut patience) = (0, 0, POLL_FOR);
        while count < ROUND_RECORDS && bytes < ROUND_BYTES {
            let polled = self.consumer.poll(patience).map(|message| message.map(|one| read_message(&one)));
            self.follow_group();
            match polled {
                Some(Ok(record)) => {
                    (count, bytes, patience) = (count + 1, bytes + record.bytes(), Duration::ZERO);
                    self.partitions.entry(record.partition).or_default().buffered.push(record);
                }
                Some(Err(error)) => return self.take_error(&error),
                None => break,
            }
        }
        Ok(())
    }

    /// Most faults pass by themselves: the client goes on trying.
    fn take_error(&mut self, error: &KafkaError) -> Result<(), String> {
        use RDKafkaErrorCode as Code;
        let topic = &self.source.topic;
        let told = || {
            let reason = self.consumer.context().updates().last_connection_error.take();
            format!("{}: {}", self.source.brokers.addresses, reason.unwrap_or_else(|| error.to_string()))
        };
        let (fault, why) = match error.rdkafka_error_code() {
            // One broker of several, or the first sign that all are gone.
            Some(Code::BrokerTransportFailure | Code::Resolve | Code::OperationTimedOut) => return Ok(()),
            Some(Code::AllBrokersDown) => (ReadFault::Brokers, told()),
            Some(Code::UnknownTopicOrPartition | Code::UnknownTopic) => {
                let why = format!("topic {topic} does not exist: create it, or correct its name");
                (ReadFault::Topic(Instant::now() + PATIENCE), why)
            }
            Some(Code::TopicAuthorizationFailed) => {
                let why = format!("topic {topic} may not be read: grant the node's user read access");
                (ReadFault::Topic(Instant::now() + PATIENCE), why)
            }
            // A new password, or a new member, comes with a new connection.
            Some(Code::Authentication | Code::Fatal) => return Err(told()),
            _ if matches!(error, KafkaError::MessageConsumptionFatal(_)) => return Err(told()),
            _ => (ReadFault::Group, told()),
        };
        self.fault = Some(fault);
        self.context.health.set_error(&self.source.id, Some(why));
        Ok(())
    }

    /// Whether what went wrong is over.
    fn has_recovered(&mut self) -> bool {
        let is_over = match self.fault {
            None => true,
            Some(ReadFault::Brokers) => self.consumer.context().updates().has_brokers,
            Some(ReadFault::Group) => false,
            Some(ReadFault::Topic(ask_at)) if Instant::now() < ask_at => false,
            Some(ReadFault::Topic(_)) => {
                self.fault = Some(ReadFault::Topic(Instant::now() + PATIENCE));
                let found = self.consumer.fetch_metadata(Some(&self.source.topic), PATIENCE);
                found.is_ok_and(|found| {
                    found
                        .topics()
                        .iter()
                        .any(|topic| topic.error().is_none() && !topic.partitions().is_empty())
                })
            }
        };
        if is_over {
            self.fault = None;
        }
        is_over
    }

    fn follow_group(&mut self) {
        let (changes, committed) = {
            let mut group = self.consumer.context().updates();
            (std::mem::take(&mut group.changes), std::mem::take(&mut group.committed))
        };
        if !committed.is_empty() {
            self.note_committed(committed);
        }
        for change in changes {
            let (GroupChange::Assigned(partitions) | GroupChange::Revoked(partitions)) = &change;
            let is_ours = matches!(change, GroupChange::Assigned(_));
            if is_ours {
                self.fault = self.fault.filter(|fault| !matches!(fault, ReadFault::Group));
            }
            let source = &self.source.id;
            match is_ours {
                _ if partitions.is_empty() => {}
                true => info!(%source, ?partitions, "reads partitions"),
                false => info!(%source, ?partitions, "releasing partitions to other nodes"),
            }
            for partition in partitions {
                self.partitions.remove(partition);
                if is_ours {
                    self.partitions.insert(*partition, AssignedPartition::default());
                }
            }
        }
    }

    fn note_committed(&mut self, committed: BTreeMap<i32, i64>) {
        let mut read = PartitionMarks::new();
        for (partition, next) in committed {
            let Some(own) = self.partitions.get_mut(&partition) else { continue };
            own.committed = Some(next);
            if let Some(progress) = &own.progress {
                read.insert(partition, ReadMark { next, ..progress.committable() });
            }
        }
        let Some(marks) = &self.marks else { return };
        if let Err(error) = self.runtime.block_on(marks.save_next(&read)) {
            // The next commit says more.
            debug!(%error, "could not store the consumed offsets");
        }
    }

    /// Applies the records that are due. Why some have to wait.
    fn settle_records(&mut self) -> Vec<String> {
        let started = Instant::now();
        let due: Vec<i32> =
            self.partitions.iter().filter(|(_, own)| own.is_due(started)).map(|(id, _)| *id).collect();
        let mut errors = Vec::new();
        for partition in &due {
            if let Err(why) = self.sort_arrivals(*partition) {
                errors.push(why);
            }
        }
        let records: Vec<&SourceRecord> = due
            .iter()
            .filter_map(|id| self.partitions.get(id))
            .flat_map(AssignedPartition::waiting)
            .collect();
        let fates = self.bury(&records, self.apply(&records));
        let mut counts: BTreeMap<&'static str, u64> = BTreeMap::new();
        let mut is_settled = Vec::with_capacity(fates.len());
        for fate in fates {
            is_settled.push(matches!(fate, RecordFate::Settled(_)));
            match fate {
                RecordFate::Settled(outcome) => *counts.entry(outcome).or_default() += 1,
                RecordFate::Dead(unfit) => errors.push(unfit.detail),
                RecordFate::Later(why) => errors.push(why),
            }
        }
        let mut is_settled = is_settled.into_iter();
        for partition in due {
            let Some(own) = self.partitions.get_mut(&partition) else { continue };
            let count = own.waiting().count();
            let settled = match &mut own.progress {
                Some(progress) => progress.settle(is_settled.by_ref().take(count).collect::<Vec<_>>()),
                None => 0,
            };
            own.record_attempt(settled, Instant::now());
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

    /// Puts what arrived in a partition behind what waits, without what was read before.
    fn sort_arrivals(&mut self, partition: i32) -> Result<(), String> {
        let Some(own) = self.partitions.get_mut(&partition) else { return Ok(()) };
        let source = self.source;
        if self.marks.is_none() {
            let brokers = self.consumer.client().fetch_cluster_id(PATIENCE);
            let brokers = brokers.ok_or("the brokers did not report their cluster id")?;
            let store = std::sync::Arc::clone(&self.context.store);
            self.marks = Some(SourceMarks::new(store, &brokers, &source.group, &source.topic));
        }
        let Some(marks) = &self.marks else { return Ok(()) };
        let is_first = own.progress.is_none();
        let progress = match &mut own.progress {
            Some(progress) => progress,
            None => {
                let mark = self.runtime.block_on(marks.load(partition)).map_err(|error| error.to_string())?;
                own.progress.insert(PartitionProgress::new(mark))
            }
        };
        let read_until = progress.committable().next;
        // Transaction markers and compaction leave gaps too. Only offsets before the partition's start were deleted.
        let gaps = progress.gaps(&own.buffered);
        if gaps.iter().any(|gap| is_first || gap.end - gap.start > 1) {
            let (start, _) = self
                .consumer
                .fetch_watermarks(&source.topic, partition, PATIENCE)
                .map_err(|error| error.to_string())?;
            let lost: i64 = gaps.iter().map(|gap| (gap.end.min(start) - gap.start).max(0)).sum();
            if lost > 0 {
                metrics::count_source_records(&source.id, "lost", lost as u64);
                warn!(source = %source.id, topic = %source.topic, partition, lost, "Kafka deleted records before they were read; raise the topic's retention");
            }
        }
        let arrived = progress.enqueue(own.buffered.drain(..), (self.context.clock)().ms());
        if arrived.is_new_topic {
            own.has_old_mark = true;
            metrics::count_recreated_partition(&source.id);
            warn!(source = %source.id, topic = %source.topic, partition, "the topic was recreated and is read from its beginning");
        }
        if own.has_old_mark {
            self.runtime.block_on(marks.restart(partition)).map_err(|error| error.to_string())?;
            own.has_old_mark = false;
        }
        if arrived.skipped > 0 {
            metrics::count_source_records(&source.id, "skipped", arrived.skipped as u64);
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

    /// Sends the events of these records to their customers.
    fn apply(&self, records: &[&SourceRecord]) -> Vec<RecordFate> {
        let now = (self.context.clock)();
        let (topic, mapping) = (&self.source.topic, self.source.mapping.as_ref());
        let (mut events, mut fates) = (Vec::new(), Vec::with_capacity(records.len()));
        for record in records {
            let size = record.value.as_ref().map_or(0, Vec::len);
            let read = match size <= self.context.event_bytes_max {
                true => record.read(topic, mapping, now),
                false => {
                    let most = self.context.event_bytes_max;
                    Err(FieldError::new("line_too_long", format!("the record has more than {most} bytes")))
                }
            };
            fates.push(match read {
                Ok(event) => {
                    events.push(event);
                    None
                }
                Err(unfit) => Some(RecordFate::Dead(unfit)),
            });
        }
        if events.is_empty() {
            return fates.into_iter().flatten().collect();
        }
        let mut applied = self.runtime.block_on((self.context.apply)(self.source, events)).into_iter();
        let fate = |known: Option<RecordFate>| match known {
            Some(known) => known,
            None => match applied.next() {
                Some(EventStatus::Accepted) => RecordFate::Settled("accepted"),
                Some(EventStatus::Duplicate) => RecordFate::Settled("duplicate"),
                Some(EventStatus::Refused(why)) => RecordFate::Dead(why),
                Some(EventStatus::Retry(why)) => RecordFate::Later(why),
                None => RecordFate::Later("the event has no answer".to_owned()),
            },
        };
        fates.into_iter().map(fate).collect()
    }

    /// Writes records that can't be used where they belong. Those that could not be written wait.
    fn bury(&self, records: &[&SourceRecord], fates: Vec<RecordFate>) -> Vec<RecordFate> {
        let letters: Vec<DeadLetter<'_>> = records
            .iter()
            .zip(&fates)
            .filter_map(|(record, fate)| match fate {
                RecordFate::Dead(reason) => Some(DeadLetter { record, reason }),
                _ => None,
            })
            .collect();
        if letters.is_empty() {
            return fates;
        }
        let Some(dead_letters) = &self.dead_letters else {
            self.log_refused(&letters);
            let settle = |fate| match fate {
                RecordFate::Dead(_) => RecordFate::Settled("refused"),
                other => other,
            };
            return fates.into_iter().map(settle).collect();
        };
        let mut written = dead_letters.write(&letters).into_iter();
        let settle = |fate| match fate {
            RecordFate::Dead(_) => match written.next() {
                Some(Ok(())) => RecordFate::Settled("dead_letter"),
                Some(Err(why)) => RecordFate::Later(why),
                None => RecordFate::Later("the dead letter was not acknowledged".to_owned()),
            },
            other => other,
        };
        fates.into_iter().map(settle).collect()
    }

    /// Names places and reasons. What a record says of a customer stays out of the log.
    fn log_refused(&self, letters: &[DeadLetter<'_>]) {
        let (source, topic) = (&self.source.id, &self.source.topic);
        for DeadLetter { record, reason } in letters.iter().take(REFUSED_LOGGED_MAX) {
            let (partition, offset) = (record.partition, record.offset);
            warn!(%source, %topic, partition, offset, code = reason.code, "refused a record");
            debug!(%source, partition, offset, detail = reason.detail, "why it was refused");
        }
        if let Some(more) = letters.len().checked_sub(REFUSED_LOGGED_MAX).filter(|more| *more > 0) {
            warn!(%source, %topic, more, "refused more records");
        }
    }

    /// Leaves word of what could be committed: partitions may be taken away while the next records are taken.
    fn note_settled(&mut self) {
        let uncommitted = |(id, own): (&i32, &AssignedPartition)| Some((*id, own.uncommitted()?.next));
        self.consumer.context().updates().settled = self.partitions.iter().filter_map(uncommitted).collect();
    }

    /// Takes no more of partitions whose records wait, and of none while too much waits in all.
    fn pause_and_resume(&mut self) {
        let bytes: usize = self.partitions.values().map(AssignedPartition::waiting_bytes).sum();
        let (mut pause, mut resume) = (TopicPartitionList::new(), TopicPartitionList::new());
        for (id, own) in &mut self.partitions {
            let is_wanted = own.has_waiting() || bytes > WAITING_BYTES_MAX;
            if is_wanted != own.is_paused {
                own.is_paused = is_wanted;
                let list = if is_wanted { &mut pause } else { &mut resume };
                list.add_partition(&self.source.topic, *id);
            }
        }
        for (list, change) in [(&pause, BaseConsumer::pause as Change), (&resume, BaseConsumer::resume)] {
            if list.count() > 0
                && let Err(error) = change(&self.consumer, list)
            {
                debug!(%error, "could not pause or resume");
            }
        }
    }

    /// Commits up to where everything is settled.
    fn commit(&mut self, mode: CommitMode) {
        let uncommitted = |(id, own): (&i32, &AssignedPartition)| Some((*id, own.uncommitted()?));
        let read: PartitionMarks = self.partitions.iter().filter_map(uncommitted).collect();
        let Some(marks) = self.marks.as_ref().filter(|_| !read.is_empty()) else { return };
        if let Err(error) = self.runtime.block_on(marks.save_newest(&read)) {
            return debug!(%error, "could not store the consumed offsets");
        }
        let offsets = read.into_iter().map(|(id, mark)| (id, mark.next)).collect();
        commit_offsets(&self.consumer, &self.source.topic, offsets, mode);
    }

    /// Says how the source is: an error stays until records are settled again and the brokers answer.
    fn report_status(&mut self, errors: Vec<String>) {
        let lag = self.consumer.context().updates().lag;
        let waiting = self.partitions.values().map(|own| own.waiting().count()).sum();
        let partitions = self.partitions.len();
        self.context.health.update(&self.source.id, |status| {
            (status.partitions, status.lag, status.waiting) = (partitions, lag, waiting);
        });
        // What helps at the second try is no news.
        let stands = self.partitions.values().any(|own| own.failed_attempts >= REPORT_AFTER_FAILURES);
        match errors.into_iter().next().filter(|_| stands) {
            Some(why) => self.context.health.set_error(&self.source.id, Some(why)),
            None if waiting == 0 && self.has_recovered() => {
                self.context.health.set_error(&self.source.id, None);
            }
            None => {}
        }
    }

    /// Commits what is settled and gives the partitions back.
    fn leave(mut self) {
        self.commit(CommitMode::Sync);
        self.follow_group();
    }
}

type Change = fn(&BaseConsumer<GroupEvents>, &TopicPartitionList) -> KafkaResult<()>;

fn read_message(message: &BorrowedMessage<'_>) -> SourceRecord {
    let headers = message.headers().into_iter().flat_map(|headers| headers.iter());
    let headers = headers.map(|header| (header.key.to_owned(), header.value.unwrap_or_default().to_vec()));
    SourceRecord {
        partition: message.partition(),
        offset: message.offset(),
        written_ms: message.timestamp().to_millis(),
        key: message.key().map(<[u8]>::to_vec),
        headers: headers.collect(),
        value: message.payload().map(<[u8]>::to_vec),
    }
}

#[cfg(test)]
mod tests;
