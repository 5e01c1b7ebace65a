//! Delivers facts to a receiver: posted as NDJSON, appended to a file, or as one record each.
//!
//! Marks the facts that were acknowledged, so that only the others are resent. The caller schedules the retries.

use engine::sending::dispatch_report::DispatchResult;
use futures_util::future::join_all;
use node_api::fact::{FactAnswer, FactPosition};
use node_outbound::file;
use node_outbound::kafka::{Record, Topic};
use node_outbound::message_headers::{DeliveryAttempt, JSON};
use node_outbound::transport::Transport;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::Timestamp;
use playbook::{Destination, Feed};
use std::time::Duration;
use tracing::warn;

/// The content type of a batch of facts.
const NDJSON: &str = "application/x-ndjson";
/// The content type of a single fact, in the structured mode of CloudEvents.
const CLOUD_EVENT: &str = "application/cloudevents+json; charset=UTF-8";
/// The maximum number of notifications in flight, each for a different customer and on a connection of its own.
const NOTIFICATIONS_IN_FLIGHT_MAX: usize = 16;

/// A serialised fact that awaits delivery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FactLine {
    /// The customer's id. Empty if the customer was erased.
    pub customer: String,
    /// The position from which a reader resumes after this fact.
    pub position: String,
    /// When the fact was logged. The event itself, such as a consent, may be much older.
    pub at: Timestamp,
    /// The event as JSON, without a trailing newline.
    pub json: Vec<u8>,
    pub is_acknowledged: bool,
}

impl FactLine {
    /// Serialises a fact. This is not expected to fail, as facts hold only names, texts and numbers.
    pub fn from_fact(fact: &FactAnswer) -> Result<Self, serde_json::Error> {
        Ok(FactLine {
            customer: fact.subject.clone().unwrap_or_default(),
            position: fact.position.clone(),
            at: FactPosition::parse(&fact.position).unwrap_or_default().at(),
            json: serde_json::to_vec(fact)?,
            is_acknowledged: false,
        })
    }
}

/// The outcome of a delivery attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeliveryOutcome {
    /// All facts were acknowledged.
    Acknowledged,
    /// A temporary failure: the unacknowledged facts can be retried.
    RetryLater {
        reason: String,
        /// The earliest retry time that the receiver requested.
        not_before: Option<Timestamp>,
    },
    /// A permanent rejection of these facts.
    Refused {
        reason: String,
        /// The size of the rejected batch.
        count: usize,
    },
}

/// The body format of a webhook request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WebhookFormat {
    /// All facts, one per line.
    Lines,
    /// One fact per request. A rejected fact is skipped, because no operator watches a client's callback.
    Notifications,
}

pub struct FeedAttempt<'a> {
    pub feed: &'a Feed,
    /// Applies only to webhooks.
    pub format: WebhookFormat,
    /// The epoch of the feed's owner.
    pub epoch: u64,
    /// The number of this attempt for these facts, starting at 1.
    pub number: u32,
    pub now: Timestamp,
}

impl FeedAttempt<'_> {
    /// Sends the unacknowledged facts, and marks those that the receiver acknowledges.
    pub async fn deliver(&self, transport: &Transport, facts: &mut [FactLine]) -> DeliveryOutcome {
        let secret = match transport.secret(&format!("feed-{}", self.feed.id)).await {
            Ok(secret) => secret,
            Err(reason) => return DeliveryOutcome::RetryLater { reason, not_before: None },
        };
        let secret = secret.as_deref();
        match &self.feed.destination {
            Destination::File { path } => {
                apply_result(transport.append(path, to_ndjson(facts), file::append_whole_lines).await, facts)
            }
            Destination::Webhook { url } if self.format == WebhookFormat::Notifications => {
                let send = |fact: FactLine| async move {
                    let attempt = self.attempt(JSON, &fact.position, &fact.json, secret);
                    match transport.post(url, self.timeout(), &attempt).await {
                        DispatchResult::Refused { reason } => {
                            warn!(feed = %self.feed.id, why = reason, "a notification was refused and is skipped");
                            DispatchResult::Sent
                        }
                        result => result,
                    }
                };
                send_individually(facts, NOTIFICATIONS_IN_FLIGHT_MAX, &send).await
            }
            Destination::Webhook { url } => {
                let key = batch_key(facts);
                let body = to_ndjson(facts);
                let attempt = self.attempt(NDJSON, &key, &body, secret);
                apply_result(transport.post(url, self.timeout(), &attempt).await, facts)
            }
            Destination::Kafka { brokers, topic } => {
                let topic = Topic { brokers, name: topic, timeout: self.timeout() };
                self.publish(transport, &topic, secret, facts).await
            }
            _ => unreachable!("the compiler allows other destinations only for channels"),
        }
    }

    /// Sends each unacknowledged fact as a record.
    async fn publish(
        &self,
        transport: &Transport,
        topic: &Topic<'_>,
        secret: Option<&[u8]>,
        facts: &mut [FactLine],
    ) -> DeliveryOutcome {
        let mut records = Vec::new();
        for fact in facts.iter().filter(|fact| !fact.is_acknowledged) {
            let attempt = self.attempt(CLOUD_EVENT, &fact.position, &fact.json, secret);
            records.push(Record::new(topic, &fact.customer, &attempt));
        }
        let results = match transport.publish_all(topic, secret, records).await {
            Ok(results) => results,
            Err(reason) => return DeliveryOutcome::RetryLater { reason, not_before: None },
        };

        let mut failures = Vec::new();
        let unacknowledged = facts.iter_mut().enumerate().filter(|(_, fact)| !fact.is_acknowledged);
        for ((index, fact), result) in unacknowledged.zip(results) {
            let Some(result) = result else { continue };
            match apply_result(result, std::slice::from_mut(fact)) {
                DeliveryOutcome::Acknowledged => {}
                failure => failures.push((index, failure)),
            }
        }
        overall_outcome(failures)
    }

    fn attempt<'a>(
        &self,
        content_type: &'static str,
        key: &'a str,
        body: &'a [u8],
        secret: Option<&'a [u8]>,
    ) -> DeliveryAttempt<'a> {
        let FeedAttempt { epoch, number, now, .. } = *self;
        DeliveryAttempt { content_type, key, epoch, attempt: number, is_test: false, now, body, secret }
    }

    fn timeout(&self) -> Duration {
        Duration::from_millis(u64::try_from(self.feed.timeout_ms).unwrap_or(1))
    }
}

/// The idempotency key of a batch.
fn batch_key(facts: &[FactLine]) -> String {
    let position = |fact: Option<&FactLine>| fact.map(|fact| fact.position.clone()).unwrap_or_default();
    format!("{}-{}", position(facts.first()), position(facts.last()))
}

fn to_ndjson(facts: &[FactLine]) -> Vec<u8> {
    let mut lines = Vec::with_capacity(facts.iter().map(|fact| fact.json.len() + 1).sum());
    for fact in facts {
        lines.extend_from_slice(&fact.json);
        lines.push(b'\n');
    }
    lines
}

/// Applies the result of one request to all of its facts.
fn apply_result(result: DispatchResult, facts: &mut [FactLine]) -> DeliveryOutcome {
    match result {
        DispatchResult::Sent => {
            facts.iter_mut().for_each(|fact| fact.is_acknowledged = true);
            DeliveryOutcome::Acknowledged
        }
        DispatchResult::NotSent { reason, not_before } => DeliveryOutcome::RetryLater { reason, not_before },
        DispatchResult::Doubtful { reason } => DeliveryOutcome::RetryLater { reason, not_before: None },
        DispatchResult::Refused { reason } => DeliveryOutcome::Refused { reason, count: facts.len() },
    }
}

/// Sends each fact separately. A customer's facts stay in order: each is sent only after the previous one was acknowledged.
async fn send_individually<F: Future<Output = DispatchResult>>(
    facts: &mut [FactLine],
    in_flight_max: usize,
    send: &impl Fn(FactLine) -> F,
) -> DeliveryOutcome {
    let mut queues: Vec<Vec<(usize, &mut FactLine)>> = (0..in_flight_max).map(|_| Vec::new()).collect();
    for (index, fact) in facts.iter_mut().enumerate().filter(|(_, fact)| !fact.is_acknowledged) {
        let queue = CustomerId::hash_of(&fact.customer) % in_flight_max as u64;
        queues[queue as usize].push((index, fact));
    }
    let failures = join_all(queues.into_iter().map(|queue| send_in_order(queue, send))).await;
    overall_outcome(failures.into_iter().flatten().collect())
}

/// The outcome of an attempt in which the facts with these indexes failed.
fn overall_outcome(failures: Vec<(usize, DeliveryOutcome)>) -> DeliveryOutcome {
    // A rejection stops the feed, so report it only once no retryable failure is left.
    let precedence = |(index, failure): &(usize, DeliveryOutcome)| {
        (matches!(failure, DeliveryOutcome::Refused { .. }), *index)
    };
    failures.into_iter().min_by_key(precedence).map_or(DeliveryOutcome::Acknowledged, |(_, failure)| failure)
}

/// Stops at the first failure, and returns it with the index of its fact.
async fn send_in_order<F: Future<Output = DispatchResult>>(
    queue: Vec<(usize, &mut FactLine)>,
    send: &impl Fn(FactLine) -> F,
) -> Option<(usize, DeliveryOutcome)> {
    for (index, fact) in queue {
        match apply_result(send(fact.clone()).await, std::slice::from_mut(fact)) {
            DeliveryOutcome::Acknowledged => {}
            failure => return Some((index, failure)),
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;
    use std::future::ready;
    use std::sync::Mutex;

    fn facts(customers: &[&str]) -> Vec<FactLine> {
        let fact = |(index, customer): (usize, &&str)| FactLine {
            customer: (*customer).to_owned(),
            position: index.to_string(),
            at: Timestamp::from_ms(0),
            json: b"{}".to_vec(),
            is_acknowledged: false,
        };
        customers.iter().enumerate().map(fact).collect()
    }

    #[tokio::test]
    async fn a_customers_records_stay_in_order_when_one_of_them_fails() {
        let mut facts = facts(&["ann", "bob", "ann", "cat", "ann", "bob"]);
        let sent: Mutex<BTreeMap<String, Vec<String>>> = Mutex::default();
        let send = |failing_position: Option<&'static str>, result: DispatchResult| {
            let sent = &sent;
            move |fact: FactLine| {
                if failing_position == Some(&*fact.position) {
                    return ready(result.clone());
                }
                let mut sent = sent.lock().expect("not poisoned");
                sent.entry(fact.customer).or_default().push(fact.position);
                ready(DispatchResult::Sent)
            }
        };
        let maybe_sent = DispatchResult::Doubtful { reason: "broke off".into() };
        let retry_later = DeliveryOutcome::RetryLater { reason: "broke off".into(), not_before: None };
        assert_eq!(send_individually(&mut facts, 16, &send(Some("2"), maybe_sent)).await, retry_later);
        let acknowledged: Vec<bool> = facts.iter().map(|fact| fact.is_acknowledged).collect();
        assert_eq!(acknowledged, [true, true, false, true, false, true]);
        let refused = DispatchResult::Refused { reason: "too large".into() };
        let expected = DeliveryOutcome::Refused { reason: "too large".into(), count: 1 };
        assert_eq!(send_individually(&mut facts, 16, &send(Some("4"), refused)).await, expected);
        assert_eq!(
            send_individually(&mut facts, 16, &send(None, DispatchResult::Sent)).await,
            DeliveryOutcome::Acknowledged
        );
        let sent = sent.into_inner().expect("not poisoned");
        assert_eq!(sent["ann"], ["0", "2", "4"], "each once, in order");
        assert_eq!((sent["bob"].len(), sent["cat"].len()), (2, 1));
    }

    #[test]
    fn the_same_facts_have_the_same_key_and_a_line_each() {
        let facts = facts(&["ann", "bob"]);
        assert_eq!((batch_key(&facts), to_ndjson(&facts)), ("0-1".to_owned(), b"{}\n{}\n".to_vec()));
        assert_eq!(batch_key(&facts[1..]), "1-1");
    }
}
