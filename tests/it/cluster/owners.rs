//! Who watches the owners: asks every node again and again whose the shards are, and notes what each says.

use super::fleet::Fleet;
use crate::harness::Client;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{JoinHandle, sleep, spawn};
use std::time::Duration;

/// Between two rounds.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// A watcher.
pub struct Owners {
    shared: Arc<Shared>,
    thread: JoinHandle<()>,
}

#[derive(Default)]
struct Shared {
    clients: Mutex<Vec<Client>>,
    seen: Mutex<Seen>,
    stop: AtomicBool,
}

/// The owner of each shard under each epoch, and whatever contradicts it.
#[derive(Default)]
struct Seen {
    owners: BTreeMap<(u64, u64), String>,
    contradictions: Vec<String>,
}

impl Seen {
    fn record(&mut self, by: &str, shard: u64, epoch: u64, owner: &str) {
        let known = self.owners.entry((shard, epoch)).or_insert_with(|| owner.to_owned());
        if known != owner {
            let conflict =
                format!("shard {shard} under epoch {epoch}: {known}'s, and {owner}'s in the view of {by}");
            self.contradictions.push(conflict);
        }
    }
}

impl Owners {
    /// Begins to watch the nodes that run.
    pub fn watch(fleet: &Fleet) -> Owners {
        let shared = Arc::new(Shared::default());
        let owners = Owners {
            thread: spawn({
                let shared = Arc::clone(&shared);
                move || poll_owners(&shared)
            }),
            shared,
        };
        owners.watch_new_nodes(fleet);
        owners
    }

    /// Watches those that run by now; earlier ones as long as they answer.
    pub fn watch_new_nodes(&self, fleet: &Fleet) {
        let clients = fleet.running().map(|node| node.client().clone()).collect();
        *self.shared.clients.lock().unwrap() = clients;
    }

    /// Each shard had one owner under each epoch, and shards changed hands at least so often.
    pub fn audit(self, changes_min: usize) {
        self.shared.stop.store(true, Ordering::Release);
        self.thread.join().expect("no panic");
        let seen = self.shared.seen.lock().unwrap();
        assert!(seen.contradictions.is_empty(), "{:?}", seen.contradictions);
        assert!(seen.owners.len() >= changes_min, "few owners were seen: {}", seen.owners.len());
    }
}

fn poll_owners(shared: &Shared) {
    while !shared.stop.load(Ordering::Acquire) {
        let clients = shared.clients.lock().unwrap().clone();
        // A node that does not answer has said nothing. One that stands still must not hold the others up for long.
        for answer in
            clients.iter().filter_map(|client| client.try_get_within("/v1/cluster/shards", LOOK_EVERY).ok())
        {
            let view = answer.json();
            let by = view["node"].as_str().unwrap_or_default().to_owned();
            let mut seen = shared.seen.lock().unwrap();
            for assignment in view["shards"].as_array().into_iter().flatten() {
                let number = |key: &str| assignment[key].as_u64().expect("a number");
                seen.record(
                    &by,
                    number("shard"),
                    number("epoch"),
                    assignment["node"].as_str().expect("a name"),
                );
            }
        }
        sleep(LOOK_EVERY);
    }
}

#[test]
fn two_owners_under_one_epoch_are_noticed() {
    let mut seen = Seen::default();
    for (epoch, owner) in [(1, "n1"), (2, "n2"), (1, "n1"), (3, "n1")] {
        seen.record("n1", 7, epoch, owner);
    }
    assert!(seen.contradictions.is_empty());
    seen.record("n3", 7, 2, "n3");
    assert_eq!(seen.contradictions, ["shard 7 under epoch 2: n2's, and n3's in the view of n3"]);
}
