//! Facts on their way out: read from the log ([`consumer`]) by whoever asks ([`reader`]), and sent on to the playbook's feeds.
//!
//! Each feed is sent by one node, the owner of the shard that the feed's name falls into. When that changes, the next one goes on from the
//! stored position ([`feed_state`]); for a moment two may send, and then some facts come twice. A feed has a reader, a thread and a
//! connection of its own ([`feed_sender`], [`delivery`]), so that a receiver that hangs holds up neither another feed nor a decision.
//! Leaves out who writes facts, and how the store keeps them.

pub mod consumer;
pub mod reader;
pub mod feed_state;
pub mod hubs;
pub mod delivery;
pub mod feed_sender;
pub mod notices;

use crate::base::metrics;
use crate::gateway::transport::{Transport, TransportSettings};
use crate::routing::NodeState;
use actix_web::rt;
use actors::Name;
use actors::playbook::Feed;
use actors::serving::options::Clock;
use feed_sender::{FeedSender, WaitingSince};
use hubs::Hub;
use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};
use std::time::Duration;
use storage::Store;
use tokio::time::sleep;

/// How often a node looks which feeds are its own.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// What feeds of this node work with.
pub struct Feeds {
    /// Which playbook is in force, and which shards are this node's.
    pub node: Arc<NodeState>,
    /// Has the facts, and the position of each feed.
    pub store: Arc<dyn Store>,
    /// Tells the time.
    pub clock: Clock,
    /// How facts leave.
    pub settings: Arc<TransportSettings>,
}

impl Feeds {
    /// Sends the feeds that are this node's, whatever playbook is in force. They end when this is dropped. Must be called within an actix
    /// system.
    pub async fn run(self) {
        let mut running: BTreeMap<Name, RunningFeed> = BTreeMap::new();
        let mut hubs = Vec::new();
        loop {
            // A store that does not answer ends no hub.
            if let Ok(known) = hubs::all(&*self.store).await {
                hubs = known;
            }
            let own = self.own_feeds(&hubs);
            running.retain(|id, feed| {
                let goes_on = own.get(id).is_some_and(|wanted| {
                    wanted.feed == *feed.feed
                        && wanted.hub == feed.hub
                        && wanted.epoch == feed.epoch
                        && !feed.task.is_finished()
                });
                if !goes_on {
                    metrics::set_feed_behind(id, 0);
                }
                goes_on
            });
            for (id, own) in own {
                running.entry(id).or_insert_with(|| self.start(own));
            }
            let now = (self.clock)();
            for (id, feed) in &running {
                let since = *feed.waiting_since.lock().unwrap_or_else(PoisonError::into_inner);
                metrics::set_feed_behind(id, since.map_or(0, |since| now.since_ms(since)));
            }
            sleep(LOOK_EVERY).await;
        }
    }

    /// Those of the playbook and those that clients have asked for.
    fn own_feeds(&self, hubs: &[Hub]) -> BTreeMap<Name, OwnFeed> {
        let Some(active) = self.node.playbook().filter(|_| self.node.check_ready().is_ok()) else {
            return BTreeMap::new();
        };
        let ownership = self.node.ownership();
        let own = |(feed, hub): (Feed, Option<Hub>)| {
            let owner = feed_state::owner(&feed.id, ownership);
            let is_own = owner.node == *ownership.node();
            is_own.then(|| (feed.id.clone(), OwnFeed { feed, hub, epoch: owner.epoch.0 }))
        };
        let of_playbook = active.playbook.feeds.iter().map(|feed| (feed.clone(), None));
        let of_clients = hubs.iter().map(|hub| (hub.feed(), Some(hub.clone())));
        of_clients.chain(of_playbook).filter_map(own).collect()
    }

    fn start(&self, OwnFeed { feed, hub, epoch }: OwnFeed) -> RunningFeed {
        let (feed, waiting_since) = (Arc::new(feed), WaitingSince::default());
        let sender = FeedSender {
            feed: Arc::clone(&feed),
            hub: hub.clone(),
            epoch,
            store: Arc::clone(&self.store),
            clock: Arc::clone(&self.clock),
            transport: Arc::new(Transport::new(Arc::clone(&self.settings))),
            waiting_since: Arc::clone(&waiting_since),
        };
        RunningFeed { feed, hub, epoch, waiting_since, task: rt::spawn(send(sender)) }
    }
}

/// A hub may be told of facts, of what is none, or of both.
async fn send(sender: FeedSender) {
    match &sender.hub {
        Some(hub) if sender.feed.types.is_empty() => notices::send(&sender, hub).await,
        Some(hub) if hub.gets_notices() => {
            tokio::join!(sender.run(), notices::send(&sender, hub));
        }
        _ => sender.run().await,
    }
}

/// A feed that is this node's, with the epoch under which it is.
struct OwnFeed {
    feed: Feed,
    hub: Option<Hub>,
    epoch: u64,
}

/// A feed that this node sends, until dropped.
struct RunningFeed {
    feed: Arc<Feed>,
    hub: Option<Hub>,
    epoch: u64,
    waiting_since: WaitingSince,
    task: rt::task::JoinHandle<()>,
}

impl Drop for RunningFeed {
    fn drop(&mut self) {
        self.task.abort();
    }
}

#[cfg(test)]
mod tests {
    use actors::customer::fact::FactKind;
    use actors::playbook::feeds::FACT_KINDS;

    #[test]
    fn a_feed_may_choose_every_kind_of_fact() {
        assert_eq!(FactKind::ALL.map(FactKind::word), FACT_KINDS);
    }
}
