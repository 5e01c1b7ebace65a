//! The jobs that send feeds: one instance for each feed of the playbook, and one or two for each hub.

use crate::feed_sender::{FeedSender, WaitingSince};
use crate::feed_state::reader_name;
use crate::hubs::{self, Hub};
use crate::{metrics, notices};
use actors::playbook::Feed;
use node_outbound::transport::Transport;
use node_runtime::jobs::{Job, JobContext, JobResult};
use node_web::Core;
use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};
use std::time::Duration;
use tokio::time::sleep;

/// How often a feed that has sent everything checks for new facts.
const FEEDS_EVERY: Duration = Duration::from_millis(250);
/// The same for hubs, and how often a feed's lag is measured.
const HUBS_EVERY: Duration = Duration::from_millis(500);

/// What one instance sends to a hub.
#[derive(Clone, PartialEq)]
enum HubStream {
    Facts(Hub),
    Notices(Hub),
}

pub(crate) fn start(core: &Arc<Core>) {
    core.per_key(
        Job::periodic("feeds", FEEDS_EVERY),
        async |core| {
            let active = core.node.playbook();
            let feeds = active.iter().flat_map(|active| &active.playbook.feeds);
            Ok(feeds.map(|feed| (reader_name(&feed.id), feed.clone())).collect())
        },
        async |core, job, feed: &Feed| send_facts(&sender(core, job, feed.clone(), None)).await,
    );
    core.per_key(
        Job::periodic("hubs", HUBS_EVERY).watching(hubs::KEY),
        hub_streams,
        async |core, job, stream| {
            let (HubStream::Facts(hub) | HubStream::Notices(hub)) = stream;
            let sender = sender(core, job, hub.feed(), Some(hub.clone()));
            if let HubStream::Facts(_) = stream {
                return send_facts(&sender).await;
            }
            notices::send(&sender, hub).await;
            Ok(())
        },
    );
}

async fn hub_streams(core: &Core) -> JobResult<BTreeMap<String, HubStream>> {
    let mut streams = BTreeMap::new();
    for hub in hubs::all(&*core.store).await? {
        // It may have been registered before the option was set.
        if core.require_allowed_host(&hub.callback).is_err() {
            continue;
        }
        let feed = hub.feed();
        if hub.gets_notices() || feed.types.is_empty() {
            streams.insert(format!("notices:{}", feed.id), HubStream::Notices(hub.clone()));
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
        hub,
        job: job.clone(),
        store: Arc::clone(&core.store),
        clock: Arc::clone(&core.clock),
        transport: Arc::new(Transport::new(Arc::clone(&core.outbound))),
        waiting_since: WaitingSince::default(),
    }
}

/// Sends a feed, and measures its lag meanwhile.
async fn send_facts(sender: &FeedSender) -> JobResult {
    let gauge = LagGauge(sender);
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

/// Reports a feed's lag, and 0 once this node has stopped sending it.
struct LagGauge<'a>(&'a FeedSender);

impl LagGauge<'_> {
    fn update(&self) {
        let since = *self.0.waiting_since.lock().unwrap_or_else(PoisonError::into_inner);
        metrics::set_feed_behind(&self.0.feed.id, since.map_or(0, |since| (self.0.clock)().since_ms(since)));
    }
}

impl Drop for LagGauge<'_> {
    fn drop(&mut self) {
        metrics::set_feed_behind(&self.0.feed.id, 0);
    }
}
