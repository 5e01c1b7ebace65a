//! Channel kinds (transport protocols). A kind makes one attempt to send a message to its gateway, and classifies the result.
//!
//! The rest is common to all kinds and lives in the [gateway](crate::gateway): holds, consent checks, priority, rate limits, at-most-once
//! delivery, the circuit breaker and health. Kinds run on the job thread and must not block it.

mod file;
mod http;

use crate::gateway::QueuedMessage;
use engine::effects::outbound::OutboundMessage;
use engine::sending::dispatch_report::DispatchResult;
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

/// A protocol for sending messages to a gateway.
pub trait ChannelKind {
    /// Makes one attempt, whose waits are bounded by [`Outgoing::timeout`] or a multiple of it. It is never cancelled.
    fn send<'a>(&'a self, outgoing: &'a Outgoing<'a>) -> LocalBoxFuture<'a, SendOutcome>;

    /// Tests the connection without sending a message, and returns a description of what was checked. It is cancelled after
    /// [`Probe::timeout`].
    fn test_connection<'a>(&'a self, probe: &'a Probe) -> LocalBoxFuture<'a, Result<String, String>>;

    /// One key per gateway session, if the cluster's sessions are limited. Only the [owners](node_runtime::jobs::owner) of these keys then
    /// send; other nodes relay their messages to them.
    fn session_keys(&self) -> Vec<String> {
        Vec::new()
    }

    /// The units of the channel's `rate` that a message takes.
    fn cost(&self, _message: &OutboundMessage) -> usize {
        1
    }

    /// The number of concurrent attempts, per session if there are sessions and otherwise per node.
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

/// Opens a channel, for its first message and whenever its destination changes. Returns `None` for a destination of another kind.
pub type ChannelFactory = fn(&Arc<Core>, &Name, &Destination) -> Option<Rc<dyn ChannelKind>>;

/// The registry of channel kinds.
pub struct ChannelKindRegistry(Mutex<Vec<ChannelFactory>>);

impl ChannelKindRegistry {
    pub(crate) fn built_in() -> Self {
        ChannelKindRegistry(Mutex::new(vec![http::open as ChannelFactory, file::open, KafkaTopic::open]))
    }

    /// Registers a kind that another crate implements.
    pub fn register(&self, open: ChannelFactory) {
        self.0.lock().push(open);
    }

    pub(crate) fn open(
        core: &Arc<Core>,
        channel: &Name,
        destination: &Destination,
    ) -> Option<Rc<dyn ChannelKind>> {
        let kinds = core.state::<ChannelKindRegistry>().0.lock().clone();
        kinds.iter().find_map(|open| open(core, channel, destination))
    }
}

/// The inputs of a connection test.
pub struct Probe {
    /// The channel's name, which is also the name of its secret.
    pub channel: Name,
    /// Shares no connection with the channel's messages.
    pub transport: Transport,
    /// The time limit of the whole test.
    pub timeout: Duration,
}

/// A message that has passed all checks and is ready to send.
pub struct Outgoing<'a> {
    /// The message with its links rewritten. For a test, `to` is the test recipient's address.
    pub message: &'a OutboundMessage,
    /// Set for a message that needs consent.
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
    fn json(&self) -> Result<Vec<u8>, SendOutcome> {
        let message = self.message;
        let json = match (&message.instruction, &message.order, &self.queued.test_send) {
            (Some(instruction), ..) => serde_json::to_vec(&InstructionBody::new(message, instruction)),
            (_, Some(order), _) => serde_json::to_vec(&OrderBody::new(message, order)),
            (.., Some(test_send)) => {
                serde_json::to_vec(&MessageBody::for_test(message, &test_send.rendered_for))
            }
            _ => {
                let unsubscribe_url = self.unsubscribe_url.clone();
                serde_json::to_vec(&MessageBody { unsubscribe_url, ..MessageBody::from_message(message) })
            }
        };
        json.map_err(|error| SendOutcome::refused(error.to_string()))
    }

    fn delivery_attempt<'a>(&'a self, body: &'a [u8], secret: Option<&'a [u8]>) -> DeliveryAttempt<'a> {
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

/// The outcome of a send attempt.
#[derive(Debug)]
pub struct SendOutcome {
    /// The result to report to the customer.
    pub result: DispatchResult,
    /// The gateway's response, which may hold the result of an order.
    pub response: Vec<u8>,
    /// Set if the gateway's answer says whom a failure concerns.
    pub cause: Option<FailureCause>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureCause {
    /// The address does not exist, and goes on the built-in blocklist.
    HardBounce,
    /// The recipient has opted out at the provider.
    OptOut,
    /// It concerns only this recipient, so the gateway counts as healthy.
    Recipient,
    /// The account has reached a limit of rate or credit, so further attempts should be rare.
    Throttled,
}

impl From<DispatchResult> for SendOutcome {
    fn from(result: DispatchResult) -> Self {
        SendOutcome { result, response: Vec::new(), cause: None }
    }
}

impl SendOutcome {
    /// Certainly not sent; it is retried.
    pub fn not_sent(reason: impl Into<String>) -> Self {
        DispatchResult::NotSent { reason: reason.into(), not_before: None }.into()
    }

    /// The message may or may not have been sent.
    pub fn maybe_sent(reason: impl Into<String>) -> Self {
        DispatchResult::Doubtful { reason: reason.into() }.into()
    }

    /// This message will never be accepted, but another one to the same address may be.
    pub fn refused(reason: impl Into<String>) -> Self {
        DispatchResult::Refused { reason: reason.into() }.into()
    }

    /// No message to this address will be accepted.
    pub fn hard_bounce(reason: impl Into<String>) -> Self {
        SendOutcome::refused(reason).with_cause(FailureCause::HardBounce)
    }

    #[must_use]
    pub fn with_cause(self, cause: FailureCause) -> Self {
        SendOutcome { cause: Some(cause), ..self }
    }
}

/// The kind `kafka`: one record of JSON for each message.
struct KafkaTopic(Destination);

impl KafkaTopic {
    fn open(_: &Arc<Core>, _: &Name, destination: &Destination) -> Option<Rc<dyn ChannelKind>> {
        matches!(destination, Destination::Kafka { .. })
            .then(|| Rc::new(KafkaTopic(destination.clone())) as Rc<dyn ChannelKind>)
    }

    fn topic(&self, timeout: Duration) -> Topic<'_> {
        let Destination::Kafka { brokers, topic } = &self.0 else {
            unreachable!("it was opened for a topic")
        };
        Topic { brokers, name: topic, timeout }
    }

    async fn write(&self, outgoing: &Outgoing<'_>) -> Result<DispatchResult, SendOutcome> {
        let body = outgoing.json()?;
        let secret = outgoing.secret().await.map_err(SendOutcome::not_sent)?;
        let topic = self.topic(outgoing.timeout());
        let attempt = outgoing.delivery_attempt(&body, secret.as_deref());
        Ok(outgoing.transport.publish(&topic, outgoing.message.customer.as_str(), &attempt).await)
    }
}

impl ChannelKind for KafkaTopic {
    fn send<'a>(&'a self, outgoing: &'a Outgoing<'a>) -> LocalBoxFuture<'a, SendOutcome> {
        Box::pin(async move { self.write(outgoing).await.map_or_else(|failed| failed, SendOutcome::from) })
    }

    fn test_connection<'a>(&'a self, probe: &'a Probe) -> LocalBoxFuture<'a, Result<String, String>> {
        Box::pin(async move {
            let secret = probe.transport.secret(&probe.channel).await?;
            probe.transport.test_topic(&self.topic(probe.timeout), secret).await?;
            Ok("the brokers have the topic".to_owned())
        })
    }
}
