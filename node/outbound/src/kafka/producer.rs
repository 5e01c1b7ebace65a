//! A blocking producer. Each message is one record, and counts as sent once all in-sync replicas have it.
//!
//! Records are keyed by customer, so a customer's records share a partition ([`partition_of`]) and stay ordered: a duplicate
//! follows its original, and billing events keep their sequence.
//!
//! librdkafka must not retry a record that brokers have seen. An error then describes one attempt, and its code distinguishes
//! "not stored" from "possibly stored". A dropped connection leaves the outcome unknown until a second attempt.

mod batches;

use super::access::client_config;
use super::partition::partition_of;
use super::record_failure::RecordFailure;
use super::tokens::TokenSource;
use super::{ClientSettings, Record, Topic};
use crate::message_headers::DeliveryAttempt;
use engine::sending::dispatch_report::DispatchResult;
use parking_lot::Mutex;
use playbook::sources::BrokerAccess;
use rdkafka::client::{ClientContext, OAuthToken};
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseRecord, DeliveryResult, Producer as _, ProducerContext, ThreadedProducer};
use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;
use tokio::time::Instant;
use tracing::debug;

/// The queue capacity for single records: a channel's records in flight, and those that were just abandoned.
const RECORDS_MAX: &str = "256";
/// librdkafka's highest limit, in bytes, so that only the topic's own limit applies.
const RECORD_BYTES_MAX: &str = "1000000000";
/// The maximum backoff between reconnects.
const RECONNECT_MS_MAX: &str = "1000";
/// How long partition leaders are cached. If a leader fails in that time, the outcome of the records sent to it is unknown.
const LEADER_CACHE_TTL: Duration = Duration::from_secs(1);

/// A channel's or feed's connection to its topic. The producer is reused after failures, because a new one needs up to a second before
/// its first record.
#[derive(Default)]
pub struct Kafka {
    settings: ClientSettings,
    producer: Mutex<Option<Arc<Producer>>>,
}

impl Kafka {
    pub fn new(settings: ClientSettings) -> Kafka {
        Kafka { settings, producer: Mutex::default() }
    }

    /// Produces a record and returns its delivery result.
    pub fn send(&self, topic: &Topic<'_>, customer: &str, attempt: &DeliveryAttempt<'_>) -> DispatchResult {
        match self.producer(topic, attempt.secret, Batching::Off) {
            Ok(producer) => producer.send(&Record::new(topic, customer, attempt)),
            Err(reason) => DispatchResult::NotSent { reason, not_before: None },
        }
    }

    /// Produces records in batches, in order within each partition, while `is_awaited` holds.
    ///
    /// Returns a result for each record: `None` if it was held back by the failure of an earlier one. After an error, nothing was sent.
    pub(crate) fn send_all(
        &self,
        topic: &Topic<'_>,
        secret: Option<&[u8]>,
        records: &[Record],
        is_awaited: &dyn Fn() -> bool,
    ) -> Result<Vec<Option<DispatchResult>>, String> {
        self.producer(topic, secret, Batching::On)?.send_all(records, is_awaited)
    }

    pub(crate) fn test(&self, topic: &Topic<'_>, password: Option<&[u8]>) -> Result<(), String> {
        self.producer(topic, password, Batching::Off)?.find_partition("").map(drop)
    }

    fn producer(
        &self,
        topic: &Topic<'_>,
        secret: Option<&[u8]>,
        batching: Batching,
    ) -> Result<Arc<Producer>, String> {
        let password = topic.brokers.login.as_ref().and(secret);
        let mut cached = self.producer.lock();
        if let Some(producer) = cached.as_ref()
            && producer.is_usable_for(topic)
            && producer.password.as_deref() == password
            && producer.batching == batching
        {
            return Ok(Arc::clone(producer));
        }
        let producer = Arc::new(Producer::new(topic, &self.settings, password, batching)?);
        *cached = Some(Arc::clone(&producer));
        Ok(producer)
    }
}

/// Whether records share requests. If not, a broker's response concerns only one record.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Batching {
    Off,
    On,
}

/// The delivery report of an enqueued record, or the reason that it could not be enqueued.
type PendingReport = Result<Receiver<Result<(), RecordFailure>>, RecordFailure>;

struct Producer {
    brokers: BrokerAccess,
    password: Option<Vec<u8>>,
    topic: String,
    /// Half the timeout of an attempt: one half to reach the topic, one for the acknowledgement.
    phase_timeout: Duration,
    batching: Batching,
    /// Locked during a round of batches, because an abandoned call may overlap with the next one.
    has_last_round_succeeded: Mutex<bool>,
    inner: ThreadedProducer<ProducerEvents>,
}

impl Producer {
    fn new(
        topic: &Topic<'_>,
        settings: &ClientSettings,
        password: Option<&[u8]>,
        batching: Batching,
    ) -> Result<Self, String> {
        let phase_timeout = half(topic.timeout);
        let (mut config, tokens) = client_config(topic.brokers, settings, password)?;
        match batching {
            Batching::Off => config
                .set("message.timeout.ms", phase_timeout.as_millis().to_string())
                .set("queue.buffering.max.messages", RECORDS_MAX)
                .set("batch.num.messages", "1")
                .set("linger.ms", "0"),
            // A round gives up and withdraws its records well before they expire.
            Batching::On => config
                .set("message.timeout.ms", (2 * (batches::LINGER + phase_timeout)).as_millis().to_string())
                .set("batch.num.messages", batches::BATCH_RECORDS_MAX.to_string())
                .set("batch.size", RECORD_BYTES_MAX)
                .set("linger.ms", batches::LINGER.as_millis().to_string()),
        };
        let inner = config
            .set("acks", "all")
            .set("enable.idempotence", "false")
            .set("message.send.max.retries", "0")
            .set("message.max.bytes", RECORD_BYTES_MAX)
            // Fail immediately for an unknown topic.
            .set("topic.metadata.propagation.max.ms", "0")
            .set("reconnect.backoff.max.ms", RECONNECT_MS_MAX)
            .create_with_context(ProducerEvents { tokens, ..ProducerEvents::default() })
            .map_err(|error| error.to_string())?;
        Ok(Producer {
            brokers: topic.brokers.clone(),
            password: password.map(<[u8]>::to_vec),
            topic: topic.name.to_owned(),
            phase_timeout,
            batching,
            has_last_round_succeeded: Mutex::new(false),
            inner,
        })
    }

    /// Whether the producer can be reused. The playbook may have changed the destination, and librdkafka may have hit a fatal error.
    fn is_usable_for(&self, topic: &Topic<'_>) -> bool {
        let events = self.inner.client().context();
        // librdkafka would present a token that the brokers have rejected until its renewal is due.
        let is_token_rejected = self.brokers.oauth_client().is_some()
            && events.has_auth_failed.load(Ordering::Relaxed)
            && events.tokens.last_error().is_none();

        self.inner.client().fatal_error().is_none()
            && !is_token_rejected
            && self.brokers == *topic.brokers
            && self.topic == topic.name
            && self.phase_timeout == half(topic.timeout)
    }

    fn send(&self, record: &Record) -> DispatchResult {
        let deadline = Instant::now() + self.phase_timeout * 2;
        let mut result = self.send_once(record, deadline);
        let has_time = || deadline.saturating_duration_since(Instant::now()) >= self.phase_timeout;
        if matches!(result, Err(RecordFailure::ConnectionLost(_))) && has_time() {
            // Keep the first result unless the retry succeeds, because the first attempt may still have been stored.
            result = self.send_once(record, deadline).or(result);
        }
        match result {
            Ok(()) => DispatchResult::Sent,
            Err(failure) => {
                self.inner.client().context().invalidate_leaders();
                failure.into()
            }
        }
    }

    /// Sends the record to its partition's leader, once.
    fn send_once(&self, record: &Record, deadline: Instant) -> Result<(), RecordFailure> {
        let partition = self.find_partition(&record.key).map_err(RecordFailure::NotStored)?;
        wait_for_report(self.enqueue(partition, record), deadline)
    }

    fn enqueue(&self, partition: i32, record: &Record) -> PendingReport {
        let (sender, receiver) = sync_channel(1);
        let mut headers = OwnedHeaders::new();
        for (key, value) in &record.headers {
            headers = headers.insert(Header { key, value: Some(value) });
        }
        let record = BaseRecord::with_opaque_to(&self.topic, Box::new(sender))
            .partition(partition)
            .key(&record.key)
            .payload(&record.body)
            .timestamp(record.timestamp_ms)
            .headers(headers);
        if let Err((error, _)) = self.inner.send(record) {
            return Err(match RecordFailure::from_error(&error) {
                // The record was never enqueued, so it can't have been stored.
                RecordFailure::ConnectionLost(reason) | RecordFailure::MaybeStored(reason) => {
                    RecordFailure::NotStored(reason)
                }
                definite => definite,
            });
        }
        Ok(receiver)
    }

    /// The customer's partition. Fails if the brokers don't respond, the topic is unknown or this partition has no leader; other partitions
    /// are unaffected.
    fn find_partition(&self, customer: &str) -> Result<i32, String> {
        let topic = &self.topic;
        let select_partition = |leaders: &[bool]| partition_of(customer.as_bytes(), leaders.len());
        // Bypass the cache if the partition had no leader, as it may have one by now.
        let cached = self
            .inner
            .client()
            .context()
            .leaders()
            .filter(|cached| cached.get(select_partition(cached)) == Some(&true));
        let leaders = cached.map_or_else(|| self.fetch_leaders(), Ok)?;
        let partition = select_partition(&leaders);
        match leaders.get(partition) {
            Some(true) => i32::try_from(partition).map_err(|error| error.to_string()),
            Some(false) => Err(leaderless_error(topic, partition)),
            None => Err(format!("topic {topic} has no partitions")),
        }
    }

    /// Fetches whether each partition has a leader, in partition order.
    fn fetch_leaders(&self) -> Result<Arc<[bool]>, String> {
        let client = self.inner.client();
        let metadata = client.fetch_metadata(Some(&self.topic), self.phase_timeout).map_err(|error| {
            format!(
                "no broker of {} answers: {error}{}",
                self.brokers.addresses,
                client.context().auth_failure_hint(&self.brokers)
            )
        })?;
        let topic = metadata.topics().iter().find(|topic| topic.name() == self.topic);
        if let Some(error) = topic.and_then(|topic| topic.error()) {
            return Err(format!("topic {}: {}", self.topic, RDKafkaErrorCode::from(error)));
        }
        let mut partitions: Vec<(i32, bool)> = topic
            .map_or(&[][..], |topic| topic.partitions())
            .iter()
            .map(|partition| (partition.id(), partition.leader() >= 0))
            .collect();
        partitions.sort_unstable();
        let leaders: Arc<[bool]> = partitions.into_iter().map(|(_, has_leader)| has_leader).collect();
        client.context().cache_leaders(&leaders);
        Ok(leaders)
    }
}

fn wait_for_report(report: PendingReport, deadline: Instant) -> Result<(), RecordFailure> {
    let remaining = deadline.saturating_duration_since(Instant::now());
    let timed_out = || Err(RecordFailure::MaybeStored("the brokers did not answer in time".to_owned()));
    report?.recv_timeout(remaining).unwrap_or_else(|_| timed_out())
}

fn leaderless_error(topic: &str, partition: usize) -> String {
    format!("partition {partition} of topic {topic} has no leader: start its brokers")
}

/// Half the timeout, but never zero, which librdkafka treats as infinite.
fn half(timeout: Duration) -> Duration {
    (timeout / 2).max(Duration::from_millis(1))
}

/// Handles librdkafka's callbacks, and caches which partitions have a leader.
#[derive(Default)]
struct ProducerEvents {
    leaders: Mutex<Option<(Instant, Arc<[bool]>)>>,
    /// Whether a TLS handshake or a login has failed since the brokers last answered.
    has_auth_failed: AtomicBool,
    tokens: TokenSource,
}

impl ProducerEvents {
    fn auth_failure_hint(&self, brokers: &BrokerAccess) -> String {
        match self.tokens.last_error() {
            Some(reason) => format!("; {reason}"),
            None if self.has_auth_failed.load(Ordering::Relaxed) => {
                let keys =
                    "channel_authorities, channel_tls_certificate, user, mechanism, auth and the secret";
                format!("; the TLS handshake or the login failed: check {keys}")
            }
            // In TLS 1.3, a broker that rejects the certificate disconnects after the handshake.
            None if brokers.tls && brokers.login.is_none() => {
                "; if they require a client certificate, check channel_tls_certificate".to_owned()
            }
            None => String::new(),
        }
    }

    fn leaders(&self) -> Option<Arc<[bool]>> {
        let cached = self.leaders.lock();
        cached
            .as_ref()
            .filter(|(fetched_at, _)| fetched_at.elapsed() < LEADER_CACHE_TTL)
            .map(|(_, leaders)| Arc::clone(leaders))
    }

    fn cache_leaders(&self, leaders: &Arc<[bool]>) {
        self.has_auth_failed.store(false, Ordering::Relaxed);
        let entry = Some((Instant::now(), Arc::clone(leaders)));
        *self.leaders.lock() = entry;
    }

    fn invalidate_leaders(&self) {
        *self.leaders.lock() = None;
    }
}

impl ClientContext for ProducerEvents {
    const ENABLE_REFRESH_OAUTH_TOKEN: bool = true;

    fn generate_oauth_token(&self, _config: Option<&str>) -> Result<OAuthToken, Box<dyn Error>> {
        self.tokens.generate()
    }

    fn log(&self, _level: RDKafkaLogLevel, facility: &str, text: &str) {
        debug!(about = facility, text, "librdkafka");
    }

    fn error(&self, error: KafkaError, text: &str) {
        self.invalidate_leaders();
        if matches!(
            error.rdkafka_error_code(),
            Some(RDKafkaErrorCode::Authentication | RDKafkaErrorCode::SSL)
        ) {
            self.has_auth_failed.store(true, Ordering::Relaxed);
        }
        debug!(%error, text, "librdkafka reports an error");
    }
}

impl ProducerContext for ProducerEvents {
    type DeliveryOpaque = Box<SyncSender<Result<(), RecordFailure>>>;

    fn delivery(&self, delivery: &DeliveryResult<'_>, sender: Self::DeliveryOpaque) {
        let result = match delivery {
            Ok(_) => Ok(()),
            Err((error, _)) => Err(RecordFailure::from_error(error)),
        };
        // The attempt may have timed out and dropped the receiver.
        let _ = sender.try_send(result);
    }
}

/// These tests use librdkafka's mock cluster; `tests/it/kafka.rs` uses a real broker.
#[cfg(test)]
mod tests {
    use super::*;
    use crate::message_headers::JSON;
    use playbook::base::timestamp::Timestamp;
    use rdkafka::mocking::MockCluster;
    use rdkafka::producer::DefaultProducerContext;
    use rdkafka::types::{RDKafkaApiKey, RDKafkaRespErr};

    fn brokers() -> MockCluster<'static, DefaultProducerContext> {
        let brokers = MockCluster::new(1).expect("brokers");
        brokers.create_topic("sms", 3, 1).expect("a topic");
        brokers
    }

    fn plaintext_access(addresses: &str) -> BrokerAccess {
        BrokerAccess { addresses: addresses.into(), tls: false, login: None }
    }

    fn send(kafka: &Kafka, brokers: &str, name: &str) -> DispatchResult {
        send_to_topic(
            kafka,
            &Topic { brokers: &plaintext_access(brokers), name, timeout: Duration::from_secs(8) },
        )
    }

    fn send_to_topic(kafka: &Kafka, topic: &Topic<'_>) -> DispatchResult {
        send_to(kafka, topic, "ann", b"{}")
    }

    fn send_to(kafka: &Kafka, topic: &Topic<'_>, customer: &str, body: &[u8]) -> DispatchResult {
        let now = Timestamp::from_ms(0);
        let attempt = DeliveryAttempt {
            content_type: JSON,
            key: "c-1",
            epoch: 1,
            attempt: 1,
            is_test: false,
            now,
            body,
            secret: None,
        };
        kafka.send(topic, customer, &attempt)
    }

    #[test]
    fn broker_responses_determine_the_dispatch_result() {
        let brokers = brokers();
        let address = brokers.bootstrap_servers();
        let kafka = Kafka::default();
        let check = |errors: &[RDKafkaRespErr], expected: &str| {
            brokers.request_errors(RDKafkaApiKey::Produce, errors);
            assert_eq!(outcome(&send(&kafka, &address, "sms")), expected, "{errors:?}");
        };
        check(&[], "sent");
        check(&[RDKafkaRespErr::RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE], "refused");
        check(&[RDKafkaRespErr::RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED], "not sent");
        check(&[RDKafkaRespErr::RD_KAFKA_RESP_ERR_UNKNOWN], "doubtful");
        // The first error is raised before the record is written, the second after.
        check(&[RDKafkaRespErr::RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS], "not sent");
        check(&[RDKafkaRespErr::RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND], "doubtful");
        // Retried within the same attempt.
        check(&[RDKafkaRespErr::RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION], "sent");
        check(&[RDKafkaRespErr::RD_KAFKA_RESP_ERR__TRANSPORT], "sent");
        // A definite failure of the retry leaves the first try's outcome unknown.
        let errors = [
            RDKafkaRespErr::RD_KAFKA_RESP_ERR__TRANSPORT,
            RDKafkaRespErr::RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS,
        ];
        check(&errors, "doubtful");
    }

    fn outcome(result: &DispatchResult) -> &'static str {
        match result {
            DispatchResult::Sent => "sent",
            DispatchResult::NotSent { .. } => "not sent",
            DispatchResult::Doubtful { .. } => "doubtful",
            DispatchResult::Refused { .. } => "refused",
        }
    }

    #[test]
    fn a_leaderless_partition_does_not_block_the_others() {
        let brokers = brokers();
        let address = brokers.bootstrap_servers();
        let kafka = Kafka::default();
        let topic =
            Topic { brokers: &plaintext_access(&address), name: "sms", timeout: Duration::from_secs(8) };
        let leaderless = partition_of(b"ann", 3);
        let other = (0..).map(|n| format!("c{n}")).find(|id| partition_of(id.as_bytes(), 3) != leaderless);
        let other = other.expect("a customer of another partition");
        let set_leader = |leader| {
            let partition = i32::try_from(leaderless).expect("fits in i32");
            brokers.partition_leader("sms", partition, leader).expect("leader set");
        };
        set_leader(None);
        match send_to(&kafka, &topic, "ann", b"{}") {
            DispatchResult::NotSent { reason, .. } => assert!(reason.contains("has no leader"), "{reason}"),
            other => panic!("{other:?}"),
        }
        assert_eq!(send_to(&kafka, &topic, &other, b"{}"), DispatchResult::Sent);
        set_leader(Some(1));
        assert_eq!(send_to(&kafka, &topic, "ann", b"{}"), DispatchResult::Sent);
    }

    #[test]
    fn only_the_topic_limits_the_record_size() {
        let brokers = brokers();
        let address = brokers.bootstrap_servers();
        let topic =
            Topic { brokers: &plaintext_access(&address), name: "sms", timeout: Duration::from_secs(8) };
        let large_body = vec![b' '; 3 << 20];
        assert_eq!(send_to(&Kafka::default(), &topic, "ann", &large_body), DispatchResult::Sent);
    }

    #[test]
    fn a_missing_topic_is_named_and_found_once_created() {
        let brokers = brokers();
        let address = brokers.bootstrap_servers();
        let kafka = Kafka::default();
        match send(&kafka, &address, "smss") {
            DispatchResult::NotSent { reason, .. } => assert!(reason.contains("smss"), "{reason}"),
            other => panic!("{other:?}"),
        }
        brokers.create_topic("smss", 1, 1).expect("a topic");
        assert_eq!(send(&kafka, &address, "smss"), DispatchResult::Sent);
    }

    #[test]
    fn attempts_too_short_for_a_new_producer_get_through_once_it_is_ready() {
        let brokers = brokers();
        let address = brokers.bootstrap_servers();
        let kafka = Kafka::default();
        let topic =
            Topic { brokers: &plaintext_access(&address), name: "sms", timeout: Duration::from_millis(400) };
        let sent = (0..40).any(|_| send_to_topic(&kafka, &topic) == DispatchResult::Sent);
        assert!(sent, "the producer was not reused between attempts");
    }

    #[test]
    fn records_after_a_broker_outage_are_definitely_not_sent() {
        let brokers = brokers();
        let address = brokers.bootstrap_servers();
        let kafka = Kafka::default();
        assert_eq!(send(&kafka, &address, "sms"), DispatchResult::Sent);
        drop(brokers);
        // The first record may be sent before the outage is detected.
        let _ = send(&kafka, &address, "sms");
        match send(&kafka, &address, "sms") {
            DispatchResult::NotSent { reason, .. } => assert!(reason.contains(&address), "{reason}"),
            other => panic!("{other:?}"),
        }
    }
}
