//! Writes unusable records unchanged to a dead-letter topic, with the reason and their original position in headers.
//!
//! A record counts as written once all in-sync replicas have it. If the acknowledgement is lost, it is written again and may appear twice.

use crate::sources::record::SourceRecord;
use node_api::limits::FieldError;
use node_outbound::kafka::tokens::TokenSource;
use rdkafka::client::{ClientContext, OAuthToken};
use rdkafka::config::{ClientConfig, RDKafkaLogLevel};
use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseRecord, DeliveryResult, ProducerContext, ThreadedProducer};
use std::error::Error;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;
use tracing::debug;

/// The producer's delivery timeout.
const DELIVERY_TIMEOUT_MS: u64 = 10_000;
/// How long to wait for a delivery report, which may arrive shortly after the delivery timeout.
const REPORT_TIMEOUT_MS: u64 = DELIVERY_TIMEOUT_MS + 5_000;
/// Large enough for any record that can be consumed.
const RECORD_BYTES_MAX: &str = "1000000000";

/// A record that can't be used.
pub struct DeadLetter<'a> {
    /// The original record.
    pub record: &'a SourceRecord,
    pub reason: &'a FieldError,
}

/// The producer for a dead-letter topic.
pub struct DeadLetterProducer {
    producer: ThreadedProducer<DeadLetterContext>,
    source: String,
    source_topic: String,
    topic: String,
}

impl DeadLetterProducer {
    /// `source_topic` is the topic that the records came from.
    pub fn new(
        config: &ClientConfig,
        tokens: TokenSource,
        source: &str,
        source_topic: &str,
        topic: &str,
    ) -> KafkaResult<Self> {
        let mut config = config.clone();
        config
            .set("acks", "all")
            .set("message.timeout.ms", DELIVERY_TIMEOUT_MS.to_string())
            .set("message.max.bytes", RECORD_BYTES_MAX)
            .set("topic.metadata.propagation.max.ms", "1000")
            .set("linger.ms", "5");
        let producer = config.create_with_context(DeadLetterContext { tokens })?;
        let [source, source_topic, topic] = [source, source_topic, topic].map(str::to_owned);
        Ok(DeadLetterProducer { producer, source, source_topic, topic })
    }

    /// Writes the dead letters, and returns a result for each.
    pub fn write(&self, letters: &[DeadLetter<'_>]) -> Vec<Result<(), String>> {
        let deliveries: Vec<_> =
            letters.iter().map(|letter| self.send(letter, letter.record.value.as_deref())).collect();
        let mut results = Vec::new();
        for (letter, delivery) in letters.iter().zip(deliveries) {
            results.push(match wait(delivery) {
                // Omit the payload: the headers locate the original record.
                Err(error) if is_too_large(&error) => wait(self.send(letter, None)),
                result => result,
            });
        }
        results
            .into_iter()
            .map(|result| result.map_err(|error| format!("topic {}: {error}", self.topic)))
            .collect()
    }

    fn send(&self, letter: &DeadLetter<'_>, value: Option<&[u8]>) -> KafkaResult<Receiver<KafkaResult<()>>> {
        let DeadLetter { record, reason } = letter;
        let partition = record.partition.to_string();
        let offset = record.offset.to_string();
        let extra_headers = [
            ("rapport-reason", reason.code),
            ("rapport-detail", &*reason.detail),
            ("rapport-source", &*self.source),
            ("rapport-topic", &*self.source_topic),
            ("rapport-partition", &*partition),
            ("rapport-offset", &*offset),
        ];
        let mut headers = OwnedHeaders::new();
        for (key, value) in &record.headers {
            headers = headers.insert(Header { key, value: Some(value) });
        }
        for (key, value) in extra_headers {
            headers = headers.insert(Header { key, value: Some(value) });
        }
        let (sender, receiver) = sync_channel(1);
        let mut message = BaseRecord::with_opaque_to(&self.topic, Box::new(sender)).headers(headers);
        message.key = record.key.as_deref();
        message.payload = value;
        self.producer.send::<[u8], [u8]>(message).map(|()| receiver).map_err(|(error, _)| error)
    }
}

fn wait(delivery: KafkaResult<Receiver<KafkaResult<()>>>) -> KafkaResult<()> {
    let timed_out = || Err(KafkaError::MessageProduction(RDKafkaErrorCode::MessageTimedOut));
    delivery?.recv_timeout(Duration::from_millis(REPORT_TIMEOUT_MS)).unwrap_or_else(|_| timed_out())
}

fn is_too_large(error: &KafkaError) -> bool {
    matches!(
        error.rdkafka_error_code(),
        Some(RDKafkaErrorCode::MessageSizeTooLarge | RDKafkaErrorCode::MessageBatchTooLarge)
    )
}

/// Forwards delivery reports to the waiting writer.
struct DeadLetterContext {
    tokens: TokenSource,
}

impl ClientContext for DeadLetterContext {
    const ENABLE_REFRESH_OAUTH_TOKEN: bool = true;

    fn generate_oauth_token(&self, _config: Option<&str>) -> Result<OAuthToken, Box<dyn Error>> {
        self.tokens.generate()
    }

    fn log(&self, _level: RDKafkaLogLevel, facility: &str, text: &str) {
        debug!(about = facility, text, "librdkafka");
    }

    fn error(&self, error: KafkaError, text: &str) {
        debug!(%error, text, "librdkafka reports an error");
    }
}

impl ProducerContext for DeadLetterContext {
    type DeliveryOpaque = Box<SyncSender<KafkaResult<()>>>;

    fn delivery(&self, delivered: &DeliveryResult<'_>, sender: Self::DeliveryOpaque) {
        let result = match delivered {
            Ok(_) => Ok(()),
            Err((error, _)) => Err(error.clone()),
        };
        // The receiver may have timed out.
        let _ = sender.try_send(result);
    }
}
