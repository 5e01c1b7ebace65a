//! The kinds of channel. A kind makes one attempt to hand a message to its gateway, and classifies the result.
//!
//! Everything else is the same for all kinds, and belongs to the [gateway](crate::gateway): holds, clearance, priority, rate limits,
//! at-most-once delivery, the circuit breaker and health. Kinds run on the thread of the jobs, and must not block it.

mod file;
mod http;

use crate::gateway::QueuedMessage;
use engine::command::dispatch_report::DispatchResult;
use engine::command::send_and_retry::OutboundMessage;
use futures_util::future::LocalBoxFuture;
use node_api::order::OrderBody;
use node_api::outbound::{InstructionBody, MessageBody};
use node_outbound::kafka::Topic;
use node_outbound::message_headers::{DeliveryAttempt, JSON};
use node_outbound::transport::Transport;
use node_web::Core;
use parking_lot::Mutex;
use playbook::{Adapter, Destination, Name, Timestamp};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// A way to a gateway.
pub trait ChannelKind {
    /// Makes one attempt, whose waits are bounded by [`Outgoing::timeout`] or a multiple of it. It is never cancelled.
    fn send<'a>(&'a self, outgoing: &'a Outgoing<'a>) -> LocalBoxFuture<'a, Attempt>;

    /// Goes as far as possible without sending a message, and returns what it checked. It is cancelled after [`Probe::timeout`].
    fn test_connection<'a>(&'a self, probe: &'a Probe) -> LocalBoxFuture<'a, Result<String, String>>;

    /// The keys of the sessions that the whole cluster may have with the gateway, if they are limited. Only the
    /// [owners](node_runtime::jobs::owner) of these keys send then, and other nodes relay their messages to them.
    fn sessions(&self) -> Vec<String> {
        Vec::new()
    }

    /// The units of the channel's `rate` that a message takes.
    fn cost(&self, _message: &OutboundMessage) -> usize {
        1
    }

    /// Attempts at once, for each session or else for the node.
    fn concurrency(&self, adapter: &Adapter) -> usize {
        adapter.in_flight_max
    }

    /// Closes its own connections that have been idle for too long.
    fn close_idle(&self) {}

    /// Checked before an attempt is claimed.
    fn check_ready(&self) -> Result<(), String> {
        Ok(())
    }
}

/// Opens a channel, for its first message and whenever its destination changes. `None`: it is of another kind.
pub type OpenKind = fn(&Arc<Core>, &Name, &Destination) -> Option<Rc<dyn ChannelKind>>;

/// The kinds that this node knows.
pub struct Kinds(Mutex<Vec<OpenKind>>);

impl Kinds {
    pub(crate) fn built_in() -> Self {
        Kinds(Mutex::new(vec![http::open as OpenKind, file::open, KafkaTopic::open]))
    }

    /// Adds a kind of another crate.
    pub fn register(&self, open: OpenKind) {
        self.0.lock().push(open);
    }

    pub(crate) fn open(core: &Arc<Core>, channel: &Name, to: &Destination) -> Option<Rc<dyn ChannelKind>> {
        let kinds = core.state::<Kinds>().0.lock().clone();
        kinds.iter().find_map(|open| open(core, channel, to))
    }
}

/// What a connection test works with.
pub struct Probe {
    /// Names the secret.
    pub channel: Name,
    /// Shares no connection with the channel's messages.
    pub transport: Transport,
    /// For the whole test.
    pub timeout: Duration,
}

/// A message that is cleared to leave.
pub struct Outgoing<'a> {
    /// With its links written. For a test, `to` is the test's address.
    pub message: &'a OutboundMessage,
    /// For a mail that needs consent.
    pub unsubscribe_url: Option<String>,
    /// The channel's settings.
    pub adapter: &'a Adapter,
    /// When the attempt began.
    pub now: Timestamp,
    pub(crate) queued: &'a QueuedMessage,
    pub(crate) transport: &'a Transport,
}

impl Outgoing<'_> {
    /// Whether it is a test message.
    pub fn is_test(&self) -> bool {
        self.queued.test_send.is_some()
    }

    /// How long the attempt may take.
    pub fn timeout(&self) -> Duration {
        Duration::from_millis(u64::try_from(self.adapter.timeout_ms).unwrap_or(1))
    }

    pub async fn secret(&self) -> Result<Option<Vec<u8>>, String> {
        self.transport.secret(&self.message.channel).await
    }

    /// The message, order or instruction as a webhook gets it.
    fn json(&self) -> Result<Vec<u8>, Attempt> {
        let message = self.message;
        let json = match (&message.instruction, &message.order, &self.queued.test_send) {
            (Some(instruction), ..) => serde_json::to_vec(&InstructionBody::new(message, instruction)),
            (_, Some(order), _) => serde_json::to_vec(&OrderBody::new(message, order)),
            (.., Some(trial)) => serde_json::to_vec(&MessageBody::for_test(message, &trial.rendered_for)),
            _ => {
                let unsubscribe_url = self.unsubscribe_url.clone();
                serde_json::to_vec(&MessageBody { unsubscribe_url, ..MessageBody::from_message(message) })
            }
        };
        json.map_err(|error| Attempt::refused(error.to_string()))
    }

    fn with_headers<'a>(&'a self, body: &'a [u8], secret: Option<&'a [u8]>) -> DeliveryAttempt<'a> {
        DeliveryAttempt {
            content_type: JSON,
            key: &self.message.contact_id,
            epoch: self.queued.epoch,
            attempt: self.message.attempt,
            is_test: self.is_test(),
            now: self.now,
            body,
            secret,
        }
    }
}

/// What became of an attempt.
#[derive(Debug)]
pub struct Attempt {
    /// The result to report to the customer.
    pub result: DispatchResult,
    /// The gateway's response, which may hold the result of an order.
    pub response: Vec<u8>,
    /// Whether the address does not exist, and goes on the built-in blocklist.
    pub is_hard_bounce: bool,
    /// Whether a temporary failure concerns only this recipient. The message is retried, and the gateway counts as healthy.
    pub is_about_recipient: bool,
}

impl From<DispatchResult> for Attempt {
    fn from(result: DispatchResult) -> Self {
        Attempt { result, response: Vec::new(), is_hard_bounce: false, is_about_recipient: false }
    }
}

impl Attempt {
    /// Certainly not sent; it is retried.
    pub fn not_sent(why: impl Into<String>) -> Self {
        DispatchResult::NotSent { reason: why.into(), not_before: None }.into()
    }

    /// Perhaps sent.
    pub fn doubtful(why: impl Into<String>) -> Self {
        DispatchResult::Doubtful { reason: why.into() }.into()
    }

    /// This message will never be accepted, but another one to the same address may be.
    pub fn refused(why: impl Into<String>) -> Self {
        DispatchResult::Refused { reason: why.into() }.into()
    }

    /// No message to this address will be accepted.
    pub fn hard_bounce(why: impl Into<String>) -> Self {
        Attempt { is_hard_bounce: true, ..Attempt::refused(why) }
    }
}

/// The kind `kafka`: one record of JSON for each message.
struct KafkaTopic(Destination);

impl KafkaTopic {
    fn open(_: &Arc<Core>, _: &Name, to: &Destination) -> Option<Rc<dyn ChannelKind>> {
        matches!(to, Destination::Kafka { .. })
            .then(|| Rc::new(KafkaTopic(to.clone())) as Rc<dyn ChannelKind>)
    }

    fn topic(&self, timeout: Duration) -> Topic<'_> {
        let Destination::Kafka { brokers, topic } = &self.0 else {
            unreachable!("it was opened for a topic")
        };
        Topic { brokers, name: topic, timeout }
    }

    async fn write(&self, outgoing: &Outgoing<'_>) -> Result<DispatchResult, Attempt> {
        let body = outgoing.json()?;
        let secret = outgoing.secret().await.map_err(Attempt::not_sent)?;
        let topic = self.topic(outgoing.timeout());
        let attempt = outgoing.with_headers(&body, secret.as_deref());
        Ok(outgoing.transport.publish(&topic, outgoing.message.customer.as_str(), &attempt).await)
    }
}

impl ChannelKind for KafkaTopic {
    fn send<'a>(&'a self, outgoing: &'a Outgoing<'a>) -> LocalBoxFuture<'a, Attempt> {
        Box::pin(async move { self.write(outgoing).await.map_or_else(|failed| failed, Attempt::from) })
    }

    fn test_connection<'a>(&'a self, probe: &'a Probe) -> LocalBoxFuture<'a, Result<String, String>> {
        Box::pin(async move {
            let secret = probe.transport.secret(&probe.channel).await?;
            probe.transport.test_topic(&self.topic(probe.timeout), secret).await?;
            Ok("the brokers have the topic".to_owned())
        })
    }
}
