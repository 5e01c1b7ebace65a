//! Consumes the sources that the active playbook declares: folders (`folder`) and Kafka, where each serving node joins the
//! source's consumer group.
//!
//! Records take the same path as events and imports over HTTP. An offset is committed once its record is durable, so a crash loses nothing;
//! redelivered events are deduplicated by id.
//!
//! Reading order: decoding (`record`, `avro`, `schema_registry`, `decoder`), committable offsets (`progress`), high-water marks (`marks`),
//! a group member (`reader`) with its partitions (`assigned_partition`), `connection`, `group_events`, `dead_letters` and [`health`].

#[cfg(feature = "kafka")]
mod progress;
#[cfg(feature = "kafka")]
mod record;
#[cfg(feature = "kafka")]
mod avro;
#[cfg(feature = "kafka")]
mod schema_registry;
#[cfg(feature = "kafka")]
mod decoder;
#[cfg(feature = "kafka")]
mod marks;
pub mod health;
pub(crate) mod folder;
#[cfg(feature = "kafka")]
mod connection;
#[cfg(feature = "kafka")]
mod dead_letters;
#[cfg(feature = "kafka")]
mod group_events;
#[cfg(feature = "kafka")]
mod assigned_partition;
#[cfg(feature = "kafka")]
mod reader;

use crate::events::EventStatus;
use crate::imports::apply::subjects::{self, RowContext, SourceRow};
use actors::serving::options::Clock;
use futures_util::future::LocalBoxFuture;
use health::SourceHealth;
use node_outbound::kafka::ClientSettings;
use node_runtime::jobs::{Job, JobContext, StopPhase};
use node_runtime::random;
use node_runtime::routing::NodeState;
use node_web::Core;
use playbook::{EventSource, Name, Playbook};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use storage::Store;
use tokio::time::{Duration, Instant, sleep, timeout};

/// How often the node checks the declared sources and its own readiness.
const REFRESH_INTERVAL: Duration = Duration::from_millis(250);
/// The reason why a source's rows were interrupted. Another node may be reading the source by now.
const LEASE_LAPSED: &str = "this node's lease has lapsed";
/// A node that is not ready for this long releases its partitions.
const UNREADY_MAX: Duration = Duration::from_secs(5);
/// How often shutdown checks for running readers.
const SHUTDOWN_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Applies rows in per-customer order, and returns the result of each. A row that needs a retry blocks its customer's later ones.
pub type ApplyRows =
    Arc<dyn Fn(&EventSource, Vec<SourceRow>) -> LocalBoxFuture<'static, Vec<EventStatus>> + Send + Sync>;

/// The dependencies of a source reader.
#[derive(Clone)]
pub struct SourceContext {
    /// Delivers rows to their customers.
    pub apply: ApplyRows,
    /// The active playbook, which has the types of mapped fields.
    pub playbook: Arc<dyn Fn() -> Option<Arc<Playbook>> + Send + Sync>,
    /// Stores the high-water marks.
    pub store: Arc<dyn Store>,
    pub clock: Clock,
    pub health: Arc<SourceHealth>,
    /// The directory of passwords, with one file per source.
    pub secrets_dir: Option<PathBuf>,
    pub kafka: ClientSettings,
    /// A larger event is refused, as it is over HTTP.
    pub event_bytes_max: usize,
}

/// Starts the job that reads the playbook's sources. On shutdown it stops reading, waits until consumed records are applied and committed,
/// and leaves the consumer groups.
pub(crate) fn start_job(core: &Arc<Core>) {
    let shared_core = Arc::clone(core);
    let node = Arc::clone(&core.node);
    let context = SourceContext {
        apply: Arc::new(move |source, rows| {
            let id = Name::clone(&source.id);
            let kind = source.reading.rows;
            let policy = source.unknown_subjects;
            let core = Arc::clone(&shared_core);
            Box::pin(async move {
                let row_count = rows.len();
                let context = RowContext {
                    source: &id,
                    kind,
                    policy,
                    header: None,
                    file: random::nonce(),
                    history: None,
                };
                let applying = Box::pin(subjects::apply(&core, &context, rows));
                match core.router.while_leased(|| true, applying).await {
                    Some((statuses, _)) => statuses,
                    None => vec![EventStatus::Retry(LEASE_LAPSED.to_owned()); row_count],
                }
            })
        }),
        playbook: Arc::new(move || Some(node.playbook()?.playbook)),
        store: Arc::clone(&core.store),
        clock: Arc::clone(&core.clock),
        health: Arc::clone(core.state::<Arc<SourceHealth>>()),
        secrets_dir: core.options.channel_secrets_dir.clone(),
        kafka: core.outbound.kafka(),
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
    let mut last_ready_at = None;
    loop {
        if node.check_ready().is_ok() {
            last_ready_at = Some(Instant::now());
        }
        let is_serving = last_ready_at.is_some_and(|at: Instant| at.elapsed() < UNREADY_MAX);
        let playbook = node.playbook().filter(|_| is_serving).map(|active| active.playbook);
        let declared = playbook.as_ref().map_or(&[][..], |playbook| &playbook.sources);
        for (id, reader) in &readers {
            if !declared.iter().any(|source| source.id == *id && *source == reader.source) {
                reader.stop_requested.store(true, Ordering::Release);
            }
        }
        readers.retain(|id, reader| {
            let is_running = !reader.has_ended();
            if !is_running {
                context.health.remove(id);
            }
            is_running
        });
        for source in declared {
            // A changed source restarts once its previous reader has exited.
            if !readers.contains_key(&source.id) {
                readers.insert(Name::clone(&source.id), Reader::start(source, context));
            }
        }
        if timeout(REFRESH_INTERVAL, job.stopping()).await.is_ok() {
            break;
        }
    }
    readers.values().for_each(|reader| reader.stop_requested.store(true, Ordering::Release));
    while readers.values().any(|reader| !reader.has_ended()) {
        sleep(SHUTDOWN_POLL_INTERVAL).await;
    }
}

/// The handle to a source's reader thread.
struct Reader {
    source: EventSource,
    stop_requested: Arc<AtomicBool>,
    #[cfg(feature = "kafka")]
    thread: Option<std::thread::JoinHandle<()>>,
}

/// Stops the thread, so that a restarted job does not leak it.
impl Drop for Reader {
    fn drop(&mut self) {
        self.stop_requested.store(true, Ordering::Release);
    }
}

impl Reader {
    #[cfg(feature = "kafka")]
    fn start(source: &EventSource, context: &SourceContext) -> Reader {
        let stop_requested = Arc::new(AtomicBool::new(false));
        let owned_source = source.clone();
        let context = context.clone();
        let stop = Arc::clone(&stop_requested);
        let health = Arc::clone(&context.health);
        let thread =
            std::thread::Builder::new().name(format!("source {}", source.id)).stack_size(avro::STACK_BYTES);
        let thread = thread.spawn(move || reader::read_source(&owned_source, &context, &stop));
        let thread = thread.map_err(|error| health.set_error(&source.id, Some(error.to_string()))).ok();
        Reader { source: source.clone(), stop_requested, thread }
    }

    #[cfg(feature = "kafka")]
    fn has_ended(&self) -> bool {
        self.thread.as_ref().is_none_or(std::thread::JoinHandle::is_finished)
    }

    /// Reached when a node with Kafka support accepted the playbook. The events remain at the brokers.
    #[cfg(not(feature = "kafka"))]
    fn start(source: &EventSource, context: &SourceContext) -> Reader {
        context.health.set_error(&source.id, Some(node_outbound::kafka::NOT_BUILT_MESSAGE.to_owned()));
        Reader { source: source.clone(), stop_requested: Arc::default() }
    }

    #[cfg(not(feature = "kafka"))]
    fn has_ended(&self) -> bool {
        self.stop_requested.load(Ordering::Acquire)
    }
}
