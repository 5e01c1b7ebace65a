//! The jobs that send feeds: one instance for each feed of the playbook, or for each log of a parallel feed, and one or two for each hub.

use crate::feed_sender::{FeedSender, WaitingSince};
use crate::feed_state::{REPLAYS_KEY, log_reader_name, reader_name};
use crate::hubs::{self, Hub};
use crate::{metrics, notices};
use node_outbound::transport::Transport;
use node_runtime::consumer::assigned_logs;
use node_runtime::jobs::{Job, JobContext, JobResult};
use node_runtime::store::kv::Document;
use node_web::Core;
use parking_lot::Mutex;
use playbook::{Destination, Feed, Name};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::sleep;

/// How often a feed that has sent everything checks for new facts.
const FEEDS_EVERY: Duration = Duration::from_millis(250);
/// The same for hubs, and how often a feed's lag is measured.
const HUBS_EVERY: Duration = Duration::from_millis(500);

/// How often the count of replays is read without a notification.
const REPLAYS_EVERY: Duration = Duration::from_secs(60);

/// What the senders of one node share.
#[derive(Default)]
pub(crate) struct Senders {
    replays: Arc<AtomicU64>,
    /// How far each is behind in milliseconds, by feed and log.
    lags_ms: Mutex<BTreeMap<(Name, Option<u32>), i64>>,
}

/// What one instance sends to a hub.
#[derive(Clone, PartialEq)]
enum HubStream {
    Facts(Hub),
    Notices(Hub),
}

pub(crate) fn start(core: &Arc<Core>) {
    core.on_every_node(
        Job::periodic("feed_replays", REPLAYS_EVERY).watching(REPLAYS_KEY),
        async |core, _| {
            let count = Document::<u64>::new(&*core.store, REPLAYS_KEY).get_or_default().await?;
            core.state::<Senders>().replays.store(count, Ordering::Release);
            Ok(())
        },
    );
    core.per_key(
        Job::periodic("parallel_feeds", FEEDS_EVERY).local(),
        parallel_streams,
        async |core, job, (feed, log): &(Feed, u32)| {
            send_facts(core, &FeedSender { log: Some(*log), ..sender(core, job, feed.clone(), None) }).await
        },
    );
    core.per_key(
        Job::periodic("feeds", FEEDS_EVERY),
        async |core| {
            let active = core.node.playbook();
            let feeds =
                active.iter().flat_map(|active| &active.playbook.feeds).filter(|feed| !feed.is_parallel);
            Ok(feeds.map(|feed| (reader_name(&feed.id), feed.clone())).collect())
        },
        async |core, job, feed: &Feed| send_facts(core, &sender(core, job, feed.clone(), None)).await,
    );
    core.per_key(
        Job::periodic("hubs", HUBS_EVERY).watching(hubs::KEY),
        hub_streams,
        async |core, job, stream| {
            let (HubStream::Facts(hub) | HubStream::Notices(hub)) = stream;
            let sender = sender(core, job, hub.feed(), Some(hub.clone()));
            if let HubStream::Facts(_) = stream {
                return send_facts(core, &sender).await;
            }
            notices::send(core, &sender, hub).await
        },
    );
}

/// Where this node sends a feed if that is parallel. It has a file of its own: `facts.ndjson` becomes `facts.NODE.ndjson`.
pub(crate) fn own_destination(core: &Core, feed: &Feed) -> Destination {
    let (Destination::File { path }, None) = (&feed.destination, feed.parquet_every_ms) else {
        return feed.destination.clone();
    };
    let (path, node) = (Path::new(&**path), core.node.ownership().node());
    let extension =
        path.extension().map_or_else(|| node.to_string(), |last| format!("{node}.{}", last.display()));
    Destination::File { path: (&*path.with_extension(extension).to_string_lossy()).into() }
}

async fn parallel_streams(core: &Core) -> JobResult<BTreeMap<String, (Feed, u32)>> {
    let (active, mut streams) = (core.node.playbook(), BTreeMap::new());
    for feed in active.iter().flat_map(|active| &active.playbook.feeds).filter(|feed| feed.is_parallel) {
        let feed = Feed { destination: own_destination(core, feed), ..feed.clone() };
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
        if hub.gets_notices() || feed.types.is_empty() {
            streams.insert(notices::job_key(&hub), HubStream::Notices(hub.clone()));
        }
        if !feed.types.is_empty() {
            streams.insert(reader_name(&feed.id), HubStream::Facts(hub));
        }
    }
    Ok(streams)
}

fn sender(core: &Core, job: &JobContext, feed: Feed, hub: Option<Hub>) -> FeedSender {
    FeedSender {
        feed: Arc::new(feed),
        log: None,
        replays: Arc::clone(&core.state::<Senders>().replays),
        hub,
        job: job.clone(),
        store: Arc::clone(&core.store),
        node: Arc::clone(&core.node),
        clock: Arc::clone(&core.clock),
        transport: Arc::new(Transport::new(Arc::clone(&core.outbound))),
        waiting_since: WaitingSince::default(),
    }
}

/// Sends a feed, and measures its lag meanwhile.
async fn send_facts(core: &Core, sender: &FeedSender) -> JobResult {
    let gauge = LagGauge(sender, core.state::<Senders>());
    let measure = async {
        loop {
            gauge.update();
            sleep(HUBS_EVERY).await;
        }
    };
    tokio::select! {
        () = sender.run() => Ok(()),
        never = measure => never,
    }
}

/// Reports the largest lag among a feed's senders on this node, and 0 once none is left.
struct LagGauge<'a>(&'a FeedSender, &'a Senders);

impl LagGauge<'_> {
    fn update(&self) {
        let since = *self.0.waiting_since.lock();
        self.set(since.map_or(0, |since| (self.0.clock)().since_ms(since)));
    }

    fn set(&self, lag_ms: i64) {
        let (id, mut lags_ms) = (&self.0.feed.id, self.1.lags_ms.lock());
        lags_ms.insert((id.clone(), self.0.log), lag_ms);
        lags_ms.retain(|_, lag_ms| *lag_ms > 0);
        let of_feed = lags_ms.iter().filter(|((feed, _), _)| feed == id).map(|(_, lag_ms)| *lag_ms);
        metrics::set_feed_behind(id, of_feed.max().unwrap_or(0));
    }
}

impl Drop for LagGauge<'_> {
    fn drop(&mut self) {
        self.set(0);
    }
}
