//! Outbound messages: from customers' turns to the gateways of their channels, and reports of what became of
//! them back to the customers.
//!
//! A message is tried once here. The customer decides whether and when it is tried again, and checks first
//! whether it may still leave; nothing is kept in this module that may not be lost. Each channel has a lane
//! of its own, so that a gateway which is slow or down holds up no other channel, nor any decision.
//!
//! Reading order: what is not to leave at all ([`holds`]), who is next (`line`), a channel's lane (`lane`),
//! when it pauses ([`breaker`]) and what
//! operators hear of it ([`health`]), one attempt
//! ([`message_headers`], [`secret`], [`signature`]), the three ways out ([`webhook`] with the [`http_client`],
//! [`proxy`] and [`authorities`], [`kafka`], [`mod@file`]) and what is kept for them between attempts ([`transport`]), messages that find no room ([`queue_full`]), and those
//! that somebody tries out ([`trial`]). Files come in by the same way ([`download`]).

pub mod holds;
pub mod links;
mod line;
mod lane;
pub mod breaker;
pub mod health;
pub mod message_headers;
pub mod secret;
pub mod signature;
pub mod webhook;
pub mod http_client;
mod connection;
mod blocking;
pub mod proxy;
pub mod authorities;
pub mod kafka;
pub mod file;
pub mod queue_full;
pub mod trial;
pub mod transport;
pub mod download;

use crate::base::metrics;
use crate::routing::Router;
use crate::vouchers::VoucherPools;
use actix_web::rt;
use actors::Name;
use actors::command::send_and_retry::OutboundMessage;
use actors::serving::options::{Clock, MessageSink};
use authorities::Authorities;
use health::{GatewayChange, GatewayHealth};
use holds::MessagesUnderWay;
use lane::Lane;
use line::{MessageLine, line};
use links::MessageLinks;
use queue_full::{UnsentInbox, UnsentQueue};
use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use tokio::time::{Duration, Instant, sleep};
use tracing::{info, warn};
use transport::TransportSettings;
use trial::{Trial, TrialEntrance};

/// Messages of each kind between the turns and the lanes at most: about a second of the fastest node. Their customers hand
/// out those beyond again.
const INBOX_MAX: usize = 4_096;
/// How often a stop looks whether attempts are left.
const POLL_EVERY: Duration = Duration::from_millis(10);
/// How often the node looks whether a gateway went down or came back.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// A message on its way, with the epoch of the owner that handed it out.
#[derive(Clone, Debug)]
pub struct QueuedMessage {
    /// What is to be sent.
    pub message: OutboundMessage,
    /// The epoch of the shard's owner.
    pub epoch: u64,
    /// For a message that is only tried out; its customer is then the address.
    pub trial: Option<Trial>,
}

/// Counts the attempts of all lanes, and ends them at the stop.
#[derive(Clone, Default)]
struct AttemptCounter {
    count: Arc<AtomicUsize>,
    is_stopping: Arc<AtomicBool>,
}

impl AttemptCounter {
    /// Counts an attempt while it lasts; `None` when no attempt is to begin any more.
    fn begin_attempt(&self) -> Option<CountedAttempt> {
        self.count.fetch_add(1, Ordering::AcqRel);
        let attempt = CountedAttempt(Arc::clone(&self.count));
        (!self.is_stopping.load(Ordering::Acquire)).then_some(attempt)
    }
}

/// An attempt under way, until dropped.
struct CountedAttempt(Arc<AtomicUsize>);

impl Drop for CountedAttempt {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::AcqRel);
    }
}

/// The queues between turns and lanes, before anything is sent.
pub struct Gateway {
    inbox: MessageLine,
    trials: TrialEntrance,
    unsent: (UnsentQueue, UnsentInbox),
    health: Arc<GatewayHealth>,
}

/// How messages leave.
#[derive(Clone, Debug)]
pub struct GatewayOptions {
    /// Relative paths of files begin here.
    pub data_dir: PathBuf,
    /// Secrets lie here, a file a channel.
    pub secrets_dir: Option<PathBuf>,
    /// The authorities that may sign gateways' certificates.
    pub authorities: Authorities,
}

/// What all lanes work with.
struct GatewayContext {
    /// Takes reports to the customers.
    router: Arc<Router>,
    clock: Clock,
    settings: Arc<TransportSettings>,
    unsent: UnsentQueue,
    attempts: AttemptCounter,
    under_way: Arc<MessagesUnderWay>,
    health: Arc<GatewayHealth>,
    vouchers: VoucherPools,
    links: Arc<MessageLinks>,
}

impl Gateway {
    /// A gateway, and the way that leads to it.
    #[must_use]
    pub fn new() -> (Gateway, MessageSink) {
        let (entrance, inbox) = line(INBOX_MAX);
        let unsent = queue_full::queue();
        let without_room = unsent.0.clone();
        let trials = TrialEntrance(entrance.clone());
        let way_out = MessageSink::new(move |message, epoch| {
            if let Err(refused) = entrance.push(QueuedMessage { message, epoch, trial: None }) {
                metrics::count_message("dropped");
                without_room.push(&refused.message);
            }
        });
        (Gateway { inbox, trials, unsent, health: Arc::default() }, way_out)
    }

    /// What becomes known of the gateways.
    #[must_use]
    pub fn health(&self) -> Arc<GatewayHealth> {
        Arc::clone(&self.health)
    }

    /// The way for messages that are tried out.
    #[must_use]
    pub fn trials(&self) -> TrialEntrance {
        self.trials.clone()
    }

    /// Begins to send. Must be called within an actix system.
    #[must_use]
    pub fn start(
        self,
        router: Arc<Router>,
        clock: Clock,
        settings: Arc<TransportSettings>,
        under_way: Arc<MessagesUnderWay>,
        (vouchers, links): (VoucherPools, Arc<MessageLinks>),
    ) -> RunningGateway {
        let (unsent, unsent_inbox) = self.unsent;
        let attempts = AttemptCounter::default();
        let reporting = rt::spawn(unsent_inbox.report_all(Arc::clone(&router), Arc::clone(&clock)));
        let telling = rt::spawn(tell_of_changes(Arc::clone(&self.health), Arc::clone(&clock)));
        let (health, counter) = (self.health, attempts.clone());
        let context = GatewayContext {
            router,
            clock,
            settings,
            unsent,
            attempts: counter,
            under_way,
            health,
            vouchers,
            links,
        };
        let authorities = context.settings.options().authorities.clone();
        let in_force = Arc::clone(&context.router);
        let in_force = move || in_force.node().playbook().map(|active| active.playbook);
        let watching = rt::spawn(authorities.watch_playbooks(in_force));
        let sending = rt::spawn(fill_lanes(self.inbox, Arc::new(context)));
        RunningGateway { attempts, sending, reporting, watching, telling }
    }
}

/// A gateway that sends.
pub struct RunningGateway {
    attempts: AttemptCounter,
    sending: rt::task::JoinHandle<()>,
    reporting: rt::task::JoinHandle<()>,
    watching: rt::task::JoinHandle<()>,
    telling: rt::task::JoinHandle<()>,
}

impl RunningGateway {
    /// Begins no attempt any more, and waits for those under way, at most until `until`. Customers hand out
    /// the other messages again after the next start.
    pub async fn stop(&self, until: Instant) {
        self.attempts.is_stopping.store(true, Ordering::Release);
        while self.attempts.count.load(Ordering::Acquire) > 0 && Instant::now() < until {
            sleep(POLL_EVERY).await;
        }
        self.sending.abort();
        self.reporting.abort();
        self.watching.abort();
        self.telling.abort();
    }
}

/// Brings every message to its channel's lane, which begins with its first message.
async fn fill_lanes(mut inbox: MessageLine, context: Arc<GatewayContext>) {
    let mut lanes: HashMap<Name, Lane> = HashMap::new();
    while let Some(queued) = inbox.next().await {
        let channel = Name::clone(&queued.message.channel);
        let begin = || Lane::begin(Name::clone(&queued.message.channel), Arc::clone(&context));
        let lane = lanes.entry(channel).or_insert_with(begin);
        lane.push(queued);
    }
}

/// Writes a line to the log when a gateway goes down, and one when it is back.
async fn tell_of_changes(health: Arc<GatewayHealth>, clock: Clock) {
    loop {
        sleep(LOOK_EVERY).await;
        health.take_changes(clock()).iter().for_each(tell_of_change);
    }
}

fn tell_of_change(change: &GatewayChange) {
    let GatewayChange { channel, status } = change;
    match status.down_since {
        Some(since) => warn!(
            %channel, %since, waiting = status.waiting, error = status.last_error,
            "the gateway takes no messages: check that it runs and that the playbook has its address; \
             `rapport message waiting` lists what waits"
        ),
        None => info!(%channel, waiting = status.waiting, "the gateway takes messages again"),
    }
}
