//! Consumes the sources that the active playbook declares: folders (`folder`) and Kafka, where each serving node joins the
//! source's consumer group.
//!
//! Events take the same path as over HTTP. An offset is committed once its event is durable, so a crash loses nothing;
//! redelivered events are deduplicated by id.
//!
//! Reading order: decoding (`record`), committable offsets (`progress`), high-water marks (`marks`), a group member (`reader`)
//! with its partitions (`own_partition`), `connection`, `group_events`, `dead_letters` and [`health`].

#[cfg(feature = "kafka")]
mod progress;
#[cfg(feature = "kafka")]
mod record;
#[cfg(feature = "kafka")]
mod marks;
pub mod health;
mod subjects;
pub(crate) mod folder;
#[cfg(feature = "kafka")]
mod connection;
#[cfg(feature = "kafka")]
mod dead_letters;
#[cfg(feature = "kafka")]
mod group_events;
#[cfg(feature = "kafka")]
mod own_partition;
#[cfg(feature = "kafka")]
mod reader;

use actors::serving::options::Clock;
use engine::command::event::Event;
use futures_util::future::LocalBoxFuture;
use health::SourceHealth;
use node_api::limits::FieldError;
use node_runtime::jobs::{Job, JobContext, StopPhase};
use node_runtime::routing::NodeState;
use node_web::Core;
use playbook::base::customer_id::CustomerId;
use playbook::{EventSource, Name};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use storage::Store;
use tokio::time::{Duration, Instant, sleep, timeout};

/// How often a node looks which sources there are, and whether it serves.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// A node that does not serve for this long leaves its partitions to others.
const UNREADY_MAX: Duration = Duration::from_secs(5);
/// How often a stop looks whether readers are left.
const POLL_EVERY: Duration = Duration::from_millis(10);

/// What became of an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EventFate {
    /// It is durable.
    Accepted,
    /// It was before.
    Duplicate,
    /// It will never be applied as it is.
    Refused(FieldError),
    /// It was not applied, or nobody knows. The same event again can help.
    Later(String),
}

/// Applies events in per-customer order, and returns the result of each. An event that needs a retry blocks its customer's later
/// ones.
pub type ApplyEvents = Arc<
    dyn Fn(&EventSource, Vec<(CustomerId, Event)>) -> LocalBoxFuture<'static, Vec<EventFate>> + Send + Sync,
>;

/// What readers work with.
#[derive(Clone)]
pub struct SourceContext {
    /// Takes events to their customers.
    pub apply: ApplyEvents,
    /// Keeps what was read.
    pub store: Arc<dyn Store>,
    pub clock: Clock,
    pub health: Arc<SourceHealth>,
    /// Passwords lie here, a file a source.
    pub secrets_dir: Option<PathBuf>,
    /// The authorities that may sign brokers' certificates; `None`: those of the system.
    pub authorities: Option<PathBuf>,
    /// A larger event is refused, as it is over HTTP.
    pub event_bytes_max: usize,
}

/// Starts the job that reads the playbook's sources. At the stop it reads no more, waits until what was read is applied and committed,
/// and leaves the groups.
pub(crate) fn start_job(core: &Arc<Core>) {
    let applying = Arc::clone(core);
    let context = SourceContext {
        apply: Arc::new(move |source, events| {
            let (id, policy) = (Name::clone(&source.id), source.unknown_subjects);
            let core = Arc::clone(&applying);
            Box::pin(async move { subjects::apply(&core, &id, policy, events).await.0 })
        }),
        store: Arc::clone(&core.store),
        clock: Arc::clone(&core.clock),
        health: Arc::clone(core.state::<Arc<SourceHealth>>()),
        secrets_dir: core.options.channel_secrets_dir.clone(),
        authorities: core.options.channel_authorities.clone(),
        event_bytes_max: core.options.line_bytes_max,
    };
    let job = Job::continuous("sources").stops(StopPhase::BeforeHandover).draining();
    core.on_every_node(job, async move |core, job| {
        follow_playbook(&core.node, &context, job).await;
        Ok(())
    });
}

/// Consumes the active playbook's sources while this node is serving.
async fn follow_playbook(node: &NodeState, context: &SourceContext, job: &JobContext) {
    let mut readers: BTreeMap<Name, Reader> = BTreeMap::new();
    let mut served_at = None;
    loop {
        if node.check_ready().is_ok() {
            served_at = Some(Instant::now());
        }
        let serves = served_at.is_some_and(|at: Instant| at.elapsed() < UNREADY_MAX);
        let playbook = node.playbook().filter(|_| serves).map(|active| active.playbook);
        let wanted = playbook.as_ref().map_or(&[][..], |playbook| &playbook.sources);
        for (id, reader) in &readers {
            if !wanted.iter().any(|source| source.id == *id && *source == reader.source) {
                reader.stop_requested.store(true, Ordering::Release);
            }
        }
        readers.retain(|id, reader| {
            let is_left = !reader.has_ended();
            if !is_left {
                context.health.forget(id);
            }
            is_left
        });
        for source in wanted {
            // One that changed begins when the former one has left.
            if !readers.contains_key(&source.id) {
                readers.insert(Name::clone(&source.id), Reader::start(source, context));
            }
        }
        if timeout(LOOK_EVERY, job.stopping()).await.is_ok() {
            break;
        }
    }
    readers.values().for_each(|reader| reader.stop_requested.store(true, Ordering::Release));
    while readers.values().any(|reader| !reader.has_ended()) {
        sleep(POLL_EVERY).await;
    }
}

/// A source that is read on a thread of its own.
struct Reader {
    source: EventSource,
    stop_requested: Arc<AtomicBool>,
    #[cfg(feature = "kafka")]
    thread: Option<std::thread::JoinHandle<()>>,
}

/// A job that is restarted leaves no thread behind.
impl Drop for Reader {
    fn drop(&mut self) {
        self.stop_requested.store(true, Ordering::Release);
    }
}

impl Reader {
    #[cfg(feature = "kafka")]
    fn start(source: &EventSource, context: &SourceContext) -> Reader {
        let stop_requested = Arc::new(AtomicBool::new(false));
        let (of_thread, context, stop) = (source.clone(), context.clone(), Arc::clone(&stop_requested));
        let health = Arc::clone(&context.health);
        let thread = std::thread::Builder::new().name(format!("source {}", source.id));
        let thread = thread.spawn(move || reader::read_source(&of_thread, &context, &stop));
        let thread = thread.map_err(|error| health.note_error(&source.id, Some(error.to_string()))).ok();
        Reader { source: source.clone(), stop_requested, thread }
    }

    #[cfg(feature = "kafka")]
    fn has_ended(&self) -> bool {
        self.thread.as_ref().is_none_or(std::thread::JoinHandle::is_finished)
    }

    /// A playbook comes here that a node with Kafka accepted: its events wait at the brokers.
    #[cfg(not(feature = "kafka"))]
    fn start(source: &EventSource, context: &SourceContext) -> Reader {
        context.health.note_error(&source.id, Some(node_outbound::kafka::LACKING.to_owned()));
        Reader { source: source.clone(), stop_requested: Arc::default() }
    }

    #[cfg(not(feature = "kafka"))]
    fn has_ended(&self) -> bool {
        self.stop_requested.load(Ordering::Acquire)
    }
}
