//! A blocking producer. Each message is one record, and counts as sent once all in-sync replicas have it.
//!
//! Records are keyed by customer, so a customer's records share a partition ([`partition_of`]) and stay ordered: a duplicate
//! follows its original, and billing events keep their sequence.
//!
//! librdkafka must not retry a record that brokers have seen. An error then describes one attempt, and its code distinguishes
//! "not stored" from "possibly stored". A dropped connection leaves the outcome unknown until a second attempt.

use super::Topic;
use super::access::client_config;
use super::partition::partition_of;
use super::record_failure::RecordFailure;
use crate::message_headers::DeliveryAttempt;
use engine::command::dispatch_report::DispatchResult;
use parking_lot::Mutex;
use playbook::sources::BrokerAccess;
use rdkafka::client::ClientContext;
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseRecord, DeliveryResult, Producer as _, ProducerContext, ThreadedProducer};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::time::Duration;
use tokio::time::Instant;
use tracing::debug;

/// Records that a producer holds at most: those of a lane's 64 attempts, and as many that were just given up.
const RECORDS_MAX: &str = "128";
/// librdkafka's highest limit, in bytes: how large a record may be, the topic says.
const RECORD_BYTES_MAX: &str = "1000000000";
/// Between two tries to reach a broker, at most.
const RECONNECT_MS_MAX: &str = "1000";
/// What brokers said of a topic's leaders is believed this long. A leader that goes meanwhile leaves a doubt about the records on
/// their way to it.
const LEADERS_KNOWN_FOR: Duration = Duration::from_secs(1);

/// A lane's way to its topic. Its producer is kept through faults: a new one needs up to a second before its
/// first record.
#[derive(Default)]
pub struct Kafka {
    authorities: Option<PathBuf>,
    producer: Mutex<Option<Arc<Producer>>>,
}

impl Kafka {
    /// Trusts the authorities of this file, else those of the system.
    pub fn new(authorities: Option<&Path>) -> Kafka {
        Kafka { authorities: authorities.map(Path::to_owned), producer: Mutex::default() }
    }

    /// Produces a record and returns its delivery result.
    pub fn send(&self, topic: &Topic<'_>, customer: &str, attempt: &DeliveryAttempt<'_>) -> DispatchResult {
        // A password must not sign: every reader of the topic could try guesses against the signature.
        let (password, secret) =
            if topic.brokers.user.is_some() { (attempt.secret, None) } else { (None, attempt.secret) };
        match self.producer(topic, password) {
            Ok(producer) => producer.send(customer, &DeliveryAttempt { secret, ..*attempt }),
            Err(why) => DispatchResult::NotSent { reason: why, not_before: None },
        }
    }

    pub(crate) fn test(&self, topic: &Topic<'_>, password: Option<&[u8]>) -> Result<(), String> {
        self.producer(topic, password)?.find_partition("").map(drop)
    }

    fn producer(&self, topic: &Topic<'_>, password: Option<&[u8]>) -> Result<Arc<Producer>, String> {
        let mut kept = self.producer.lock();
        if let Some(producer) = kept
            .as_ref()
            .filter(|producer| producer.is_for(topic) && producer.password.as_deref() == password)
        {
            return Ok(Arc::clone(producer));
        }
        let producer = Arc::new(Producer::new(topic, self.authorities.as_deref(), password)?);
        *kept = Some(Arc::clone(&producer));
        Ok(producer)
    }
}

struct Producer {
    brokers: BrokerAccess,
    password: Option<Vec<u8>>,
    topic: String,
    /// Half the timeout of an attempt: one half to reach the topic, one for the acknowledgement.
    patience: Duration,
    inner: ThreadedProducer<ProducerEvents>,
}

impl Producer {
    fn new(topic: &Topic<'_>, authorities: Option<&Path>, password: Option<&[u8]>) -> Result<Self, String> {
        let patience = half(topic.timeout);
        let inner = client_config(topic.brokers, authorities, password)?
            .set("acks", "all")
            .set("enable.idempotence", "false")
            .set("message.send.max.retries", "0")
            .set("message.timeout.ms", patience.as_millis().to_string())
            .set("message.max.bytes", RECORD_BYTES_MAX)
            .set("queue.buffering.max.messages", RECORDS_MAX)
            // A record travels alone: what brokers say of it is about no other.
            .set("batch.num.messages", "1")
            .set("linger.ms", "0")
            // A wrong name of a topic fails at once.
            .set("topic.metadata.propagation.max.ms", "0")
            .set("reconnect.backoff.max.ms", RECONNECT_MS_MAX)
            .create_with_context(ProducerEvents::default())
            .map_err(|error| error.to_string())?;
        let (brokers, password) = (topic.brokers.clone(), password.map(<[u8]>::to_vec));
        Ok(Producer { brokers, password, topic: topic.name.to_owned(), patience, inner })
    }

    /// Whether it leads there still: a playbook may have changed the way, and librdkafka may have met what it
    /// can't go on after.
    fn is_for(&self, topic: &Topic<'_>) -> bool {
        self.inner.client().fatal_error().is_none()
            && self.brokers == *topic.brokers
            && self.topic == topic.name
            && self.patience == half(topic.timeout)
    }

    fn send(&self, customer: &str, attempt: &DeliveryAttempt<'_>) -> DispatchResult {
        let until = Instant::now() + self.patience * 2;
        let mut result = self.send_once(customer, attempt, until);
        let has_time = || until.saturating_duration_since(Instant::now()) >= self.patience;
        if matches!(result, Err(RecordFailure::BrokenOff(_))) && has_time() {
            // Only a success says more than the first try did.
            result = self.send_once(customer, attempt, until).or(result);
        }
        match result {
            Ok(()) => DispatchResult::Sent,
            Err(failure) => {
                self.inner.client().context().forget_leaders();
                failure.into()
            }
        }
    }

    /// Hands the record to its partition's leader, once.
    fn send_once(
        &self,
        customer: &str,
        attempt: &DeliveryAttempt<'_>,
        until: Instant,
    ) -> Result<(), RecordFailure> {
        let partition = self.find_partition(customer).map_err(RecordFailure::NotStored)?;
        let (sender, delivered) = sync_channel(1);
        let headers = attempt.headers().fold(OwnedHeaders::new(), |headers, (key, value)| {
            headers.insert(Header { key, value: Some(&value) })
        });
        let record = BaseRecord::with_opaque_to(&self.topic, Box::new(sender))
            .partition(partition)
            .key(customer)
            .payload(attempt.body)
            .timestamp(attempt.now.ms())
            .headers(headers);
        if let Err((error, _)) = self.inner.send(record) {
            return Err(match RecordFailure::of(&error) {
                // It was not even taken.
                RecordFailure::BrokenOff(why) | RecordFailure::PerhapsStored(why) => {
                    RecordFailure::NotStored(why)
                }
                known => known,
            });
        }
        let patience = until.saturating_duration_since(Instant::now());
        let late = || Err(RecordFailure::PerhapsStored("the brokers did not answer in time".to_owned()));
        delivered.recv_timeout(patience).unwrap_or_else(|_| late())
    }

    /// The customer's partition, if brokers answer, know the topic, and one of them leads the partition: records for the others go on.
    fn find_partition(&self, customer: &str) -> Result<i32, String> {
        let topic = &self.topic;
        let place = |leaders: &[bool]| partition_of(customer.as_bytes(), leaders.len());
        // One that had no leader may have one by now.
        let known =
            self.inner.client().context().leaders().filter(|known| known.get(place(known)) == Some(&true));
        let leaders = known.map_or_else(|| self.fetch_leaders(), Ok)?;
        let partition = place(&leaders);
        match leaders.get(partition) {
            Some(true) => i32::try_from(partition).map_err(|error| error.to_string()),
            Some(false) => {
                Err(format!("partition {partition} of topic {topic} has no leader: start its brokers"))
            }
            None => Err(format!("topic {topic} has no partitions")),
        }
    }

    /// Which partitions have a leader, in their order.
    fn fetch_leaders(&self) -> Result<Arc<[bool]>, String> {
        let client = self.inner.client();
        let metadata = client.fetch_metadata(Some(&self.topic), self.patience).map_err(|error| {
            format!("no broker of {} answers: {error}{}", self.brokers.addresses, client.context().refusal())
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
        client.context().note_leaders(&leaders);
        Ok(leaders)
    }
}

/// Never nothing: librdkafka would take that for no end at all.
fn half(timeout: Duration) -> Duration {
    (timeout / 2).max(Duration::from_millis(1))
}

/// Takes what librdkafka reports, and remembers which partitions had a leader.
#[derive(Default)]
struct ProducerEvents {
    leaders: Mutex<Option<(Instant, Arc<[bool]>)>>,
    /// Whether a TLS handshake or a login has failed since the brokers last answered.
    is_refused: AtomicBool,
}

impl ProducerEvents {
    fn refusal(&self) -> &'static str {
        match self.is_refused.load(Ordering::Relaxed) {
            true => {
                "; the TLS handshake or the login failed: check channel_authorities, user, mechanism and the secret"
            }
            false => "",
        }
    }

    fn leaders(&self) -> Option<Arc<[bool]>> {
        let known = self.leaders.lock();
        known
            .as_ref()
            .filter(|(at, _)| at.elapsed() < LEADERS_KNOWN_FOR)
            .map(|(_, leaders)| Arc::clone(leaders))
    }

    fn note_leaders(&self, leaders: &Arc<[bool]>) {
        self.is_refused.store(false, Ordering::Relaxed);
        let noted = Some((Instant::now(), Arc::clone(leaders)));
        *self.leaders.lock() = noted;
    }

    fn forget_leaders(&self) {
        *self.leaders.lock() = None;
    }
}

impl ClientContext for ProducerEvents {
    fn log(&self, _level: RDKafkaLogLevel, about: &str, text: &str) {
        debug!(about, text, "librdkafka");
    }

    fn error(&self, error: KafkaError, text: &str) {
        self.forget_leaders();
        if matches!(
            error.rdkafka_error_code(),
            Some(RDKafkaErrorCode::Authentication | RDKafkaErrorCode::SSL)
        ) {
            self.is_refused.store(true, Ordering::Relaxed);
        }
        debug!(%error, text, "librdkafka reports an error");
    }
}

impl ProducerContext for ProducerEvents {
    type DeliveryOpaque = Box<SyncSender<Result<(), RecordFailure>>>;

    fn delivery(&self, delivered: &DeliveryResult<'_>, sender: Self::DeliveryOpaque) {
        let result = match delivered {
            Ok(_) => Ok(()),
            Err((error, _)) => Err(RecordFailure::of(error)),
        };
        // The attempt may have been given up: then nobody needs the result.
        let _ = sender.try_send(result);
    }
}

/// Against the brokers that librdkafka brings along for tests; `tests/it/kafka.rs` has a real one.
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

    fn plain(addresses: &str) -> BrokerAccess {
        BrokerAccess { addresses: addresses.into(), tls: false, user: None }
    }

    fn send(kafka: &Kafka, brokers: &str, name: &str) -> DispatchResult {
        send_within(kafka, &Topic { brokers: &plain(brokers), name, timeout: Duration::from_secs(8) })
    }

    fn send_within(kafka: &Kafka, topic: &Topic<'_>) -> DispatchResult {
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
    fn what_the_brokers_say_is_what_became_of_the_message() {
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
        // One was looked at before the record was written, the other after.
        check(&[RDKafkaRespErr::RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS], "not sent");
        check(&[RDKafkaRespErr::RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND], "doubtful");
        // Tried again within the attempt.
        check(&[RDKafkaRespErr::RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION], "sent");
        check(&[RDKafkaRespErr::RD_KAFKA_RESP_ERR__TRANSPORT], "sent");
        // What the second try says takes no doubt away from the first.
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
    fn a_partition_without_a_leader_waits_and_the_others_go_on() {
        let brokers = brokers();
        let address = brokers.bootstrap_servers();
        let kafka = Kafka::default();
        let topic = Topic { brokers: &plain(&address), name: "sms", timeout: Duration::from_secs(8) };
        let lonely = partition_of(b"ann", 3);
        let other = (0..).map(|n| format!("c{n}")).find(|id| partition_of(id.as_bytes(), 3) != lonely);
        let other = other.expect("a customer of another partition");
        let lead = |leader| {
            let partition = i32::try_from(lonely).expect("one of three");
            brokers.partition_leader("sms", partition, leader).expect("another leader");
        };
        lead(None);
        match send_to(&kafka, &topic, "ann", b"{}") {
            DispatchResult::NotSent { reason, .. } => assert!(reason.contains("has no leader"), "{reason}"),
            other => panic!("{other:?}"),
        }
        assert_eq!(send_to(&kafka, &topic, &other, b"{}"), DispatchResult::Sent);
        lead(Some(1));
        assert_eq!(send_to(&kafka, &topic, "ann", b"{}"), DispatchResult::Sent);
    }

    #[test]
    fn how_large_a_record_may_be_is_for_the_topic_to_say() {
        let brokers = brokers();
        let address = brokers.bootstrap_servers();
        let topic = Topic { brokers: &plain(&address), name: "sms", timeout: Duration::from_secs(8) };
        let letter = vec![b' '; 3 << 20];
        assert_eq!(send_to(&Kafka::default(), &topic, "ann", &letter), DispatchResult::Sent);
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
        let (address, kafka) = (brokers.bootstrap_servers(), Kafka::default());
        let topic = Topic { brokers: &plain(&address), name: "sms", timeout: Duration::from_millis(400) };
        let sent = (0..40).any(|_| send_within(&kafka, &topic) == DispatchResult::Sent);
        assert!(sent, "each attempt began from nothing");
    }

    #[test]
    fn brokers_that_went_leave_no_doubt_about_what_comes_after() {
        let brokers = brokers();
        let address = brokers.bootstrap_servers();
        let kafka = Kafka::default();
        assert_eq!(send(&kafka, &address, "sms"), DispatchResult::Sent);
        drop(brokers);
        // The first may be on its way before their end is noticed.
        let _ = send(&kafka, &address, "sms");
        match send(&kafka, &address, "sms") {
            DispatchResult::NotSent { reason, .. } => assert!(reason.contains(&address), "{reason}"),
            other => panic!("{other:?}"),
        }
    }
}
