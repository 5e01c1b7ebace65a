//! Records that can't be used, written to a topic of their own: as they came, with the reason and their place in headers.
//!
//! A record counts as written once all replicas in sync have it. One whose answer is lost is written again, so it may lie there twice.

use crate::sources::record::SourceRecord;
use node_api::limits::FieldError;
use rdkafka::client::ClientContext;
use rdkafka::config::{ClientConfig, RDKafkaLogLevel};
use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseRecord, DeliveryResult, ProducerContext, ThreadedProducer};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;
use tracing::debug;

/// How long a record may take to be written, in milliseconds.
const PATIENCE_MS: u64 = 10_000;
/// Answers come a little after that at the latest.
const ANSWER_MS_MAX: u64 = PATIENCE_MS + 5_000;
/// As large as a record may be that was read.
const RECORD_BYTES_MAX: &str = "1000000000";

/// A record that can't be used.
pub struct DeadLetter<'a> {
    /// As it came.
    pub record: &'a SourceRecord,
    /// Why.
    pub reason: &'a FieldError,
}

/// The way to the topic.
pub struct DeadLetters {
    producer: ThreadedProducer<LetterEvents>,
    source: String,
    read_from: String,
    topic: String,
}

impl DeadLetters {
    /// `read_from` is the topic that the records came from.
    pub fn new(config: &ClientConfig, source: &str, read_from: &str, topic: &str) -> KafkaResult<Self> {
        let mut config = config.clone();
        config
            .set("acks", "all")
            .set("message.timeout.ms", PATIENCE_MS.to_string())
            .set("message.max.bytes", RECORD_BYTES_MAX)
            .set("topic.metadata.propagation.max.ms", "1000")
            .set("linger.ms", "5");
        let producer = config.create_with_context(LetterEvents)?;
        let [source, read_from, topic] = [source, read_from, topic].map(str::to_owned);
        Ok(DeadLetters { producer, source, read_from, topic })
    }

    /// Writes the dead letters, and returns a result for each.
    pub fn write(&self, letters: &[DeadLetter<'_>]) -> Vec<Result<(), String>> {
        let sent: Vec<_> =
            letters.iter().map(|letter| self.send(letter, letter.record.value.as_deref())).collect();
        let mut written = Vec::new();
        for (letter, sent) in letters.iter().zip(sent) {
            written.push(match wait(sent) {
                // Omit the payload: the headers locate the original record.
                Err(error) if is_too_large(&error) => wait(self.send(letter, None)),
                known => known,
            });
        }
        written.into_iter().map(|one| one.map_err(|error| format!("topic {}: {error}", self.topic))).collect()
    }

    fn send(&self, letter: &DeadLetter<'_>, value: Option<&[u8]>) -> KafkaResult<Receiver<KafkaResult<()>>> {
        let DeadLetter { record, reason } = letter;
        let (partition, offset) = (record.partition.to_string(), record.offset.to_string());
        let own = [
            ("rapport-reason", reason.code),
            ("rapport-detail", &*reason.detail),
            ("rapport-source", &*self.source),
            ("rapport-topic", &*self.read_from),
            ("rapport-partition", &*partition),
            ("rapport-offset", &*offset),
        ];
        let mut headers = OwnedHeaders::new();
        for (key, value) in &record.headers {
            headers = headers.insert(Header { key, value: Some(value) });
        }
        for (key, value) in own {
            headers = headers.insert(Header { key, value: Some(value) });
        }
        let (sender, answer) = sync_channel(1);
        let mut sent = BaseRecord::with_opaque_to(&self.topic, Box::new(sender)).headers(headers);
        sent.key = record.key.as_deref();
        sent.payload = value;
        self.producer.send::<[u8], [u8]>(sent).map(|()| answer).map_err(|(error, _)| error)
    }
}

fn wait(sent: KafkaResult<Receiver<KafkaResult<()>>>) -> KafkaResult<()> {
    let late = || Err(KafkaError::MessageProduction(RDKafkaErrorCode::MessageTimedOut));
    sent?.recv_timeout(Duration::from_millis(ANSWER_MS_MAX)).unwrap_or_else(|_| late())
}

fn is_too_large(error: &KafkaError) -> bool {
    matches!(
        error.rdkafka_error_code(),
        Some(RDKafkaErrorCode::MessageSizeTooLarge | RDKafkaErrorCode::MessageBatchTooLarge)
    )
}

/// Brings answers to those who wait for them.
struct LetterEvents;

impl ClientContext for LetterEvents {
    fn log(&self, _level: RDKafkaLogLevel, about: &str, text: &str) {
        debug!(about, text, "librdkafka");
    }

    fn error(&self, error: KafkaError, text: &str) {
        debug!(%error, text, "librdkafka reports an error");
    }
}

impl ProducerContext for LetterEvents {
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
