//! The jobs that send feeds: one instance for each feed of the playbook, or for each log of a parallel feed, and one or two for each hub.

use crate::feed_sender::FeedSender;
use crate::feed_state::{REPLAYS_KEY, log_reader_name, reader_name};
use crate::hubs::{self, Hub};
use crate::{metrics, notices};
use node_outbound::transport::Transport;
use node_runtime::consumer::assigned_logs;
use node_runtime::jobs::{Job, JobContext, JobResult};
use node_runtime::store::kv::Document;
use node_web::Core;
use node_web::file_erasure::node_path;
use parking_lot::Mutex;
use playbook::{Destination, Feed, Name};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::sleep;

/// How often a feed that has sent everything checks for new facts.
const FEED_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How often a hub checks for new facts, and how often a feed's lag is measured.
const HUB_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How often the replay counter is polled in the absence of a notification.
const REPLAY_POLL_INTERVAL: Duration = Duration::from_secs(60);

/// State shared by the senders of one node.
#[derive(Default)]
pub(crate) struct Senders {
    replays: Arc<AtomicU64>,
    /// The lag in milliseconds, by feed and log.
    lags_ms: Mutex<BTreeMap<(Name, Option<u32>), i64>>,
}

/// The stream that one job instance sends to a hub.
#[derive(Clone, PartialEq)]
enum HubStream {
    Facts(Hub),
    Notices(Hub),
}

/// Feeds have a thread of their own, because they serialise every fact.
pub(crate) fn start(core: &Arc<Core>) {
    let shared = Arc::clone(core);
    core.jobs.start_on_new_thread("feeds", move || start_senders(&shared));
}

fn start_senders(core: &Arc<Core>) {
    core.on_every_node(
        Job::periodic("feed_replays", REPLAY_POLL_INTERVAL).watching(REPLAYS_KEY),
        async |core, _| {
            let count = Document::<u64>::new(&*core.store, REPLAYS_KEY).get_or_default().await?;
            core.state::<Senders>().replays.store(count, Ordering::Release);
            Ok(())
        },
    );
    core.per_key(
        Job::periodic("parallel_feeds", FEED_POLL_INTERVAL).local(),
        parallel_streams,
        async |core, job, (feed, log): &(Feed, u32)| {
            send_facts(&FeedSender { log: Some(*log), ..sender(core, job, feed.clone(), None) }).await
        },
    );
    core.per_key(
        Job::periodic("feeds", FEED_POLL_INTERVAL),
        async |core| {
            let active = core.node.playbook();
            let feeds =
                active.iter().flat_map(|active| &active.playbook.feeds).filter(|feed| !feed.is_parallel);
            Ok(feeds.map(|feed| (reader_name(&feed.id), feed.clone())).collect())
        },
        async |core, job, feed: &Feed| send_facts(&sender(core, job, feed.clone(), None)).await,
    );
    core.per_key(
        Job::periodic("hubs", HUB_POLL_INTERVAL).watching(hubs::KEY),
        hub_streams,
        async |core, job, stream| {
            let (HubStream::Facts(hub) | HubStream::Notices(hub)) = stream;
            let sender = sender(core, job, hub.feed(), Some(hub.clone()));
            if let HubStream::Facts(_) = stream {
                return send_facts(&sender).await;
            }
            notices::send(core, &sender, hub).await
        },
    );
}

/// This node's destination for a parallel feed. Each node has its own file.
fn node_destination(core: &Core, feed: &Feed) -> Destination {
    let (Destination::File { path }, None) = (&feed.destination, feed.parquet_every_ms) else {
        return feed.destination.clone();
    };
    Destination::File { path: node_path(path, &core.options.node_id) }
}

async fn parallel_streams(core: &Core) -> JobResult<BTreeMap<String, (Feed, u32)>> {
    let active = core.node.playbook();
    let mut streams = BTreeMap::new();
    for feed in active.iter().flat_map(|active| &active.playbook.feeds).filter(|feed| feed.is_parallel) {
        let feed = Feed { destination: node_destination(core, feed), ..feed.clone() };
        for log in assigned_logs(&*core.store, &core.router).await? {
            streams.insert(log_reader_name(&feed.id, log), (feed.clone(), log));
        }
    }
    Ok(streams)
}

async fn hub_streams(core: &Core) -> JobResult<BTreeMap<String, HubStream>> {
    let mut streams = BTreeMap::new();
    for hub in hubs::all(&*core.store).await?.iter().filter_map(|hub| hub.with_endpoint(core)) {
        let feed = hub.feed();
        if hub.receives_notices() || feed.types.is_empty() {
            streams.insert(notices::job_key(&hub), HubStream::Notices(hub.clone()));
        }
        if !feed.types.is_empty() {
            streams.insert(reader_name(&feed.id), HubStream::Facts(hub));
        }
    }
    Ok(streams)
}

fn sender<'a>(core: &'a Core, job: &JobContext, feed: Feed, hub: Option<Hub>) -> FeedSender<'a> {
    FeedSender {
        core,
        feed: Arc::new(feed),
        log: None,
        replays: Arc::clone(&core.state::<Senders>().replays),
        hub,
        job: job.clone(),
        transport: Arc::new(Transport::new(Arc::clone(&core.outbound))),
        waiting_since: Mutex::default(),
    }
}

/// Sends a feed, and measures its lag meanwhile.
async fn send_facts(sender: &FeedSender<'_>) -> JobResult {
    let gauge = LagGauge(sender, sender.core.state::<Senders>());
    let measure = async {
        loop {
            gauge.update();
            sleep(HUB_POLL_INTERVAL).await;
        }
    };
    tokio::select! {
        () = sender.run() => Ok(()),
        never = measure => never,
    }
}

/// Reports the largest lag among a feed's senders on this node, and 0 once none is left.
struct LagGauge<'a>(&'a FeedSender<'a>, &'a Senders);

impl LagGauge<'_> {
    fn update(&self) {
        let since = *self.0.waiting_since.lock();
        self.set(since.map_or(0, |since| (self.0.core.clock)().since_ms(since)));
    }

    fn set(&self, lag_ms: i64) {
        let id = &self.0.feed.id;
        let mut lags_ms = self.1.lags_ms.lock();
        lags_ms.insert((id.clone(), self.0.log), lag_ms);
        lags_ms.retain(|_, lag_ms| *lag_ms > 0);
        let feed_lags = lags_ms.iter().filter(|((feed, _), _)| feed == id).map(|(_, lag_ms)| *lag_ms);
        metrics::set_feed_lag(id, feed_lags.max().unwrap_or(0));
    }
}

impl Drop for LagGauge<'_> {
    fn drop(&mut self) {
        self.set(0);
    }
}
