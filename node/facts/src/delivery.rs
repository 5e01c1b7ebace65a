//! Hands facts to a receiver: posted in lines, added to a file, or a record each.
//!
//! Says which facts were taken, so that only the others are sent again. Leaves out when that is.

use engine::command::dispatch_report::DispatchResult;
use futures_util::future::join_all;
use node_api::fact::{FactAnswer, FactPosition};
use node_outbound::file;
use node_outbound::kafka::Topic;
use node_outbound::message_headers::{DeliveryAttempt, JSON};
use node_outbound::transport::Transport;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::Timestamp;
use playbook::{Destination, Feed};
use std::time::Duration;
use tracing::warn;

/// The type of a body of several facts.
const LINES: &str = "application/x-ndjson";
/// The type of one fact: CloudEvents calls this the structured mode.
const CLOUD_EVENT: &str = "application/cloudevents+json; charset=UTF-8";
/// Kafka records or notifications in flight at most, each of a different customer.
const RECORDS_AT_ONCE: usize = 16;

/// A fact on its way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FactLine {
    /// Whose it is; empty: of a customer who was erased.
    pub customer: String,
    /// Where a reader goes on who has taken it.
    pub position: String,
    /// When it was written: a consent may have been given long before.
    pub at: Timestamp,
    /// The event in JSON, without an end of line.
    pub json: Vec<u8>,
    /// Whether the receiver has taken it.
    pub is_taken: bool,
}

impl FactLine {
    /// A fact as it leaves.
    ///
    /// # Errors
    /// None that is known: names, texts and numbers are always written.
    pub fn of(fact: &FactAnswer) -> Result<Self, serde_json::Error> {
        Ok(FactLine {
            customer: fact.subject.clone().unwrap_or_default(),
            position: fact.position.clone(),
            at: FactPosition::parse(&fact.position).unwrap_or_default().at(),
            json: serde_json::to_vec(fact)?,
            is_taken: false,
        })
    }
}

/// What became of an attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// All facts were taken.
    Taken,
    /// The others may be taken later.
    Later {
        /// What the receiver said.
        why: String,
        /// When the receiver wants to be asked again.
        not_before: Option<Timestamp>,
    },
    /// These will never be taken as they are.
    Refused {
        /// What the receiver said.
        why: String,
        /// How many were refused together.
        count: usize,
    },
}

/// What one post to an address holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PostForm {
    /// All facts, a line each.
    Lines,
    /// One fact. What its receiver refuses is passed over: no operator waits for a client's address.
    Notifications,
}

pub struct FeedAttempt<'a> {
    /// To whom.
    pub feed: &'a Feed,
    /// In which form, to an address.
    pub form: PostForm,
    /// The epoch of the feed's owner.
    pub epoch: u64,
    /// Which attempt with these facts, from 1.
    pub number: u32,
    pub now: Timestamp,
}

impl FeedAttempt<'_> {
    /// Sends the facts that were not taken yet, and marks those that are.
    pub async fn deliver(&self, transport: &Transport, facts: &mut [FactLine]) -> Delivery {
        let secret = match transport.secret(&format!("feed-{}", self.feed.id)).await {
            Ok(secret) => secret,
            Err(why) => return Delivery::Later { why, not_before: None },
        };
        let secret = secret.as_deref();
        match &self.feed.destination {
            Destination::File { path } => {
                all_of(transport.append(path, lines(facts), file::append_whole_lines).await, facts)
            }
            Destination::Webhook { url } if self.form == PostForm::Notifications => {
                let send = |fact: FactLine| async move {
                    let attempt = self.attempt(JSON, &fact.position, &fact.json, secret);
                    match transport.post(url, self.timeout(), &attempt).await.0 {
                        DispatchResult::Refused { reason } => {
                            warn!(feed = %self.feed.id, why = reason, "a notification was refused and is skipped");
                            DispatchResult::Sent
                        }
                        result => result,
                    }
                };
                each_by_customer(facts, &send).await
            }
            Destination::Webhook { url } => {
                let (key, body) = (key(facts), lines(facts));
                let attempt = self.attempt(LINES, &key, &body, secret);
                all_of(transport.post(url, self.timeout(), &attempt).await.0, facts)
            }
            Destination::Kafka { brokers, topic } => {
                let topic = &Topic { brokers, name: topic, timeout: self.timeout() };
                let send = |fact: FactLine| async move {
                    let attempt = self.attempt(CLOUD_EVENT, &fact.position, &fact.json, secret);
                    transport.publish(topic, &fact.customer, &attempt).await
                };
                each_by_customer(facts, &send).await
            }
            _ => unreachable!("the compiler gives the other kinds to channels only"),
        }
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

/// The same facts have the same key.
fn key(facts: &[FactLine]) -> String {
    let position = |fact: Option<&FactLine>| fact.map(|fact| fact.position.clone()).unwrap_or_default();
    format!("{}-{}", position(facts.first()), position(facts.last()))
}

fn lines(facts: &[FactLine]) -> Vec<u8> {
    let mut lines = Vec::with_capacity(facts.iter().map(|fact| fact.json.len() + 1).sum());
    for fact in facts {
        lines.extend_from_slice(&fact.json);
        lines.push(b'\n');
    }
    lines
}

/// What one answer says of all facts.
fn all_of(result: DispatchResult, facts: &mut [FactLine]) -> Delivery {
    match result {
        DispatchResult::Sent => {
            facts.iter_mut().for_each(|fact| fact.is_taken = true);
            Delivery::Taken
        }
        DispatchResult::NotSent { reason, not_before } => Delivery::Later { why: reason, not_before },
        DispatchResult::Doubtful { reason } => Delivery::Later { why: reason, not_before: None },
        DispatchResult::Refused { reason } => Delivery::Refused { why: reason, count: facts.len() },
    }
}

/// Sends each fact by itself. Those of one customer follow each other: none leaves before the one ahead of it was taken.
async fn each_by_customer<F: Future<Output = DispatchResult>>(
    facts: &mut [FactLine],
    send: &impl Fn(FactLine) -> F,
) -> Delivery {
    let mut queues: Vec<Vec<(usize, &mut FactLine)>> = (0..RECORDS_AT_ONCE).map(|_| Vec::new()).collect();
    for (place, fact) in facts.iter_mut().enumerate().filter(|(_, fact)| !fact.is_taken) {
        let queue = CustomerId::hash_of(&fact.customer) % RECORDS_AT_ONCE as u64;
        queues[queue as usize].push((place, fact));
    }
    let failures = join_all(queues.into_iter().map(|queue| send_in_order(queue, send))).await;
    // A refusal stops the feed: before that, everything has left that can.
    let first = |(place, failure): &(usize, Delivery)| (matches!(failure, Delivery::Refused { .. }), *place);
    failures.into_iter().flatten().min_by_key(first).map_or(Delivery::Taken, |(_, failure)| failure)
}

/// Stops at the first failure, and returns it with the index of its fact.
async fn send_in_order<F: Future<Output = DispatchResult>>(
    queue: Vec<(usize, &mut FactLine)>,
    send: &impl Fn(FactLine) -> F,
) -> Option<(usize, Delivery)> {
    for (place, fact) in queue {
        match all_of(send(fact.clone()).await, std::slice::from_mut(fact)) {
            Delivery::Taken => {}
            failure => return Some((place, failure)),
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
        let fact = |(place, customer): (usize, &&str)| FactLine {
            customer: (*customer).to_owned(),
            position: place.to_string(),
            at: Timestamp::from_ms(0),
            json: b"{}".to_vec(),
            is_taken: false,
        };
        customers.iter().enumerate().map(fact).collect()
    }

    #[tokio::test]
    async fn a_customers_records_stay_in_order_when_one_of_them_fails() {
        let mut facts = facts(&["ann", "bob", "ann", "cat", "ann", "bob"]);
        let sent: Mutex<BTreeMap<String, Vec<String>>> = Mutex::default();
        let send = |fails: Option<&'static str>, result: DispatchResult| {
            let sent = &sent;
            move |fact: FactLine| {
                if fails == Some(&*fact.position) {
                    return ready(result.clone());
                }
                let mut sent = sent.lock().expect("sane");
                sent.entry(fact.customer).or_default().push(fact.position);
                ready(DispatchResult::Sent)
            }
        };
        let doubtful = DispatchResult::Doubtful { reason: "broke off".into() };
        let later = Delivery::Later { why: "broke off".into(), not_before: None };
        assert_eq!(each_by_customer(&mut facts, &send(Some("2"), doubtful)).await, later);
        let taken: Vec<bool> = facts.iter().map(|fact| fact.is_taken).collect();
        assert_eq!(taken, [true, true, false, true, false, true]);
        let refused = DispatchResult::Refused { reason: "too large".into() };
        let told = Delivery::Refused { why: "too large".into(), count: 1 };
        assert_eq!(each_by_customer(&mut facts, &send(Some("4"), refused)).await, told);
        assert_eq!(each_by_customer(&mut facts, &send(None, DispatchResult::Sent)).await, Delivery::Taken);
        let sent = sent.into_inner().expect("sane");
        assert_eq!(sent["ann"], ["0", "2", "4"], "each once, in order");
        assert_eq!((sent["bob"].len(), sent["cat"].len()), (2, 1));
    }

    #[test]
    fn the_same_facts_have_the_same_key_and_a_line_each() {
        let facts = facts(&["ann", "bob"]);
        assert_eq!((key(&facts), lines(&facts)), ("0-1".to_owned(), b"{}\n{}\n".to_vec()));
        assert_eq!(key(&facts[1..]), "1-1");
    }
}
