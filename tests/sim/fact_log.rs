//! The fact log and its consumers on up to 50 nodes, in simulated time.
//!
//! What runs is `storage::shared_log`, on the schedule of a node's jobs. Modelled are the tables and customers (`store`), clocks that
//! differ by seconds, and who owns shards: a node loses them four seconds after it dies or is cut off from its peers. Each node counts
//! the logs that it consumes, and one more process follows all logs in order. Both must end up with exactly the turns that happened.

mod store;

use crate::world::in_paused_time;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use storage::shared_log::{LogCluster, LogStage, PUBLISH_EVERY, ReadAhead, SETTLE_EVERY};
use storage::{FactOffset, FactRow, Fence, OwnerCheck, StoreError, StoredFacts};
use store::{Count, Process, SharedWorld};
use tokio::task::{JoinSet, LocalSet};
use tokio::time::sleep;
use xxhash_rust::xxh3::xxh3_64;

const SECOND: Duration = Duration::from_secs(1);
const CUSTOMERS: u64 = 2_000;
const FAILOVER_S: u64 = 4;

#[test]
fn counts_of_fifty_nodes_equal_a_recount_through_kills_partitions_and_a_slow_store() {
    let turns = run_with_faults(1, 50, 40);
    assert!(turns > 1_000, "{turns} turns prove little");
}

/// Few nodes meet each other's faults more often. `RAPPORT_SIM_SEEDS=FROM..TO` replaces the seeds.
#[test]
fn counts_of_few_nodes_equal_a_recount_in_a_long_series() {
    let fresh = RandomState::new().build_hasher().finish() >> 16;
    for seed in crate::requested_seeds().map_or_else(|| vec![0, 1, 2, 3, 4, fresh], Vec::from_iter) {
        println!("again: RAPPORT_SIM_SEEDS={seed}..{} ./tests/run --test sim counts_of_few", seed + 1);
        run_with_faults(seed, 4, 60);
    }
}

#[test]
fn store_requests_per_node_do_not_grow_with_the_nodes() {
    let per_node_and_second = |nodes: usize| {
        simulate(7, nodes, async |cluster| {
            // A reader of all logs asks each of them, which is why reports and parallel feeds are not such readers.
            cluster.follower.abort_all();
            let measure = async || {
                sleep(SECOND * 6).await;
                let before = cluster.requests();
                sleep(SECOND * 10).await;
                let after = cluster.requests();
                assert_eq!(after.1, before.1, "no request needs consensus");
                (after.0 - before.0) as f64 / 10.0 / nodes as f64
            };
            cluster.set_load(Some(400));
            let busy = measure().await;
            cluster.set_load(None);
            (busy, measure().await)
        })
    };
    let few = per_node_and_second(5);
    let many = per_node_and_second(50);
    println!("requests per node and second, busy and idle: {few:?} with 5 nodes, {many:?} with 50");
    assert!(many.0 <= few.0 * 1.1 && few.1.max(many.1) <= 0.25, "{few:?} {many:?}");
}

#[test]
fn an_export_from_four_nodes_reads_at_most_a_fifth_more_rows_than_it_returns() {
    simulate(3, 4, async |cluster| {
        cluster.set_load(Some(10));
        sleep(SECOND * 8).await;
        cluster.set_load(None);
        sleep(SECOND * 6).await;
        cluster.nodes.clear();
        cluster.follower.abort_all();
        for turns_max in [250, 1_000] {
            let reader = Process::start("export", &cluster.world, 0);
            let before = cluster.world.get().rows_read;
            let mut after = None;
            let mut turns = 0;
            loop {
                let page = reader.log().read_all(after, turns_max).await.unwrap();
                if page.turns.is_empty() {
                    break;
                }
                (after, turns) = (Some(page.next), turns + page.turns.len());
            }
            let rows = cluster.world.get().rows_read - before;
            println!("pages of {turns_max}: {rows} rows for {turns} turns");
            assert!(
                turns == cluster.happened().len() && turns > 2_000 && rows * 5 <= turns * 6,
                "{rows} for {turns}"
            );
        }
    });
}

#[test]
fn a_feed_that_catches_up_reads_each_row_once_and_a_hundred_in_a_request() {
    for logs in [1, 5, 200] {
        simulate(7, 0, async |cluster| {
            cluster.follower.abort_all();
            let reader = Process::start("feed", &cluster.world, 0);

            // The busiest logs get ten times as many rows as the quietest.
            let spacing_us = |log: u32| 1_000 * i64::from(1 + log % 10);
            let times = |log| (1..=3_000_000 / spacing_us(log)).map(move |n| n * spacing_us(log));
            let mut offsets = Vec::from_iter(
                (0..logs).flat_map(|log| times(log).map(move |at_us| FactOffset { at_us, log })),
            );
            offsets.sort();
            let turn = |offset: &FactOffset| StoredFacts {
                offset: *offset,
                customer: None,
                personal: [].into(),
                body: [].into(),
            };
            reader.log().restore(&Vec::from_iter(offsets.iter().map(turn))).await.unwrap();

            let totals = || {
                let world = cluster.world.get();
                (world.rows_read, world.requests as usize)
            };
            let before = totals();
            let (mut after, mut ahead, mut read) = (None, ReadAhead::default(), Vec::new());
            for _ in 0..offsets.len() {
                let page = reader.log().read_all_ahead(after, 1_000, &mut ahead).await.unwrap();
                if page.turns.is_empty() {
                    break;
                }
                read.extend(page.turns.iter().map(|turn| turn.offset));
                after = Some(page.next);
            }

            let (rows, requests) = (totals().0 - before.0, totals().1 - before.1);
            let summary = format!("{logs} logs: {rows} rows in {requests} requests for {} turns", read.len());
            println!("{summary}");
            assert!(read == offsets && rows * 10 <= read.len() * 11 && rows >= requests * 100, "{summary}");
        });
    }
}

#[test]
fn a_log_that_cannot_be_recovered_holds_up_no_other_log() {
    simulate(5, 3, async |cluster| {
        cluster.set_load(Some(20));
        sleep(SECOND * 3 + SECOND / 3).await;
        cluster.nodes[0] = None;
        cluster.world.get().serving.remove("n0");
        cluster.world.get().customers.values_mut().for_each(|customer| customer.is_unreachable = true);
        sleep(SECOND * 20).await;
        cluster.set_load(None);
        sleep(SECOND * 5).await;
        let counts = cluster.counts();
        let heads = cluster.world.get().heads.clone();
        let (stuck, others): (Vec<_>, Vec<_>) =
            heads.values().partition(|head| head.stage == LogStage::Recovering);
        assert_eq!(stuck.len(), 1, "{heads:?}");
        for head in others {
            let happened = cluster.happened().iter().filter(|(place, _)| place.log == head.log).count();
            assert_eq!(counts.get(&head.log).map_or(0, |count| count.turns), happened as u64);
        }
        let page = Process::start("reader", &cluster.world, 0).log().read_all(None, 1).await.unwrap();
        assert_eq!(
            page.watermark_us,
            Some(stuck[0].watermark_us),
            "readers of all logs learn how late they are"
        );
        cluster.world.get().customers.values_mut().for_each(|customer| customer.is_unreachable = false);
        cluster.check_all_counted().await;
    });
}

#[test]
fn a_drained_node_frees_its_log_at_once_and_the_next_node_takes_it() {
    simulate(9, 1, async |cluster| {
        cluster.set_load(Some(300));
        for next in ["n1", "n2", "n3"] {
            sleep(SECOND * 2).await;
            cluster.world.get().serving.clear();
            sleep(PUBLISH_EVERY * 2).await;
            assert!(cluster.world.get().heads.values().all(|head| head.stage == LogStage::Free));
            let node = cluster.start(next);
            cluster.nodes.push(Some(node));
        }
        cluster.check_all_counted().await;
        assert_eq!(cluster.world.get().heads.len(), 1);
    });
}

/// One fault a second. Returns how many turns happened.
fn run_with_faults(seed: u64, nodes: usize, seconds: u64) -> usize {
    simulate(seed, nodes, async |cluster| {
        // For each node: when its fault began, and when it ends.
        let mut faults = BTreeMap::<usize, (u64, u64)>::new();
        for second in 0..seconds {
            // With pauses, in which logs go idle.
            cluster.set_load((second % 20 < 15).then_some(if nodes > 10 { 600 } else { 100 }));
            let (kind, number, lasts) = {
                let rng = &mut cluster.world.get().dice;
                (rng.below(8), rng.below(nodes as u64) as usize, rng.within(1, 25))
            };
            let name = format!("n{number}");
            if kind < 4 && faults.len() < nodes / 2 && !faults.contains_key(&number) {
                faults.insert(number, (second, second + lasts));
                match kind {
                    0 | 1 => cluster.nodes[number] = None,
                    2 => _ = cluster.world.get().cut_from_store.insert(name),
                    _ => _ = cluster.world.get().cut_from_peers.insert(name),
                }
            } else if kind >= 6 {
                let mut world = cluster.world.get();
                (world.latency_ms, world.straggling_percent) = if kind == 6 { (600, 8) } else { (20, 1) };
            }
            sleep(SECOND).await;
            faults.retain(|number, (began, ends)| {
                let name = format!("n{number}");
                let is_away =
                    cluster.nodes[*number].is_none() || cluster.world.get().cut_from_peers.contains(&name);
                if is_away && second >= *began + FAILOVER_S {
                    cluster.world.get().serving.remove(&name);
                }
                if second >= *ends {
                    cluster.heal(*number);
                }
                second < *ends
            });
        }
        // Nodes that are dead by now stay so.
        for number in faults.into_keys() {
            match cluster.nodes[number] {
                Some(_) => cluster.heal(number),
                None => _ = cluster.world.get().serving.remove(&format!("n{number}")),
            }
        }
        cluster.world.get().latency_ms = 3;
        cluster.world.get().straggling_percent = 0;
        cluster.check_all_counted().await;
        let logs = cluster.world.get().heads.len();
        assert!(logs <= 4 * nodes + 8, "{logs} logs for {nodes} nodes");
        cluster.happened().len()
    })
}

fn simulate<T>(seed: u64, nodes: usize, scenario: impl AsyncFnOnce(&mut Cluster) -> T) -> T {
    in_paused_time(LocalSet::new().run_until(async {
        let world = SharedWorld::new(seed);
        let (load, followed, follower) = Default::default();
        let mut cluster = Cluster { world, nodes: Vec::new(), load, followed, follower };
        cluster.nodes = (0..nodes).map(|number| Some(cluster.start(&format!("n{number}")))).collect();
        cluster.follower.spawn_local(follow(
            Process::start("follower", &cluster.world, 0),
            Arc::clone(&cluster.followed),
        ));
        scenario(&mut cluster).await
    }))
}

struct Cluster {
    world: SharedWorld,
    /// Dropping a node's tasks kills it.
    nodes: Vec<Option<JoinSet<()>>>,
    /// The mean time between two turns of a node, in milliseconds.
    load: Arc<Mutex<Option<u64>>>,
    /// What the reader of all logs has read.
    followed: Arc<Mutex<Vec<(FactOffset, u8)>>>,
    follower: JoinSet<()>,
}

impl Cluster {
    fn start(&self, name: &str) -> JoinSet<()> {
        let offset_us = self.world.get().dice.below(3_000_000).cast_signed();
        let process = Process::start(name, &self.world, offset_us);
        let mut tasks = JoinSet::new();
        self.world.get().serving.insert(name.to_owned());
        for job in 0..3 {
            let process = Arc::clone(&process);
            tasks.spawn_local(async move {
                loop {
                    let (_retried, interval) = match job {
                        0 => (process.log().publish(process.is_serving(&process.name)).await, PUBLISH_EVERY),
                        1 => (process.log().resolve_local_in_doubt(&*process).await, SETTLE_EVERY),
                        _ => (process.log().recover(&*process).await, SETTLE_EVERY),
                    };
                    sleep(interval).await;
                }
            });
        }
        tasks.spawn_local(serve(Arc::clone(&process), Arc::clone(&self.load)));
        tasks.spawn_local(async move {
            let mut known = BTreeMap::new();
            loop {
                let _retried = count(&process, &mut known).await;
                sleep(SECOND).await;
            }
        });
        tasks
    }

    fn heal(&mut self, number: usize) {
        let name = format!("n{number}");
        if self.nodes[number].is_none() {
            self.nodes[number] = Some(self.start(&name));
        }
        let mut world = self.world.get();
        world.cut_from_store.remove(&name);
        world.cut_from_peers.remove(&name);
        world.serving.insert(name);
    }

    fn set_load(&self, pause_ms: Option<u64>) {
        *self.load.lock().unwrap() = pause_ms;
    }

    /// All requests, and those that need consensus.
    fn requests(&self) -> (u64, u64) {
        let world = self.world.get();
        (world.requests, world.claim_requests)
    }

    fn counts(&self) -> BTreeMap<u32, Count> {
        self.world.get().counts.clone()
    }

    /// The recount: the turns that the customers have, by place.
    fn happened(&self) -> Vec<(FactOffset, u8)> {
        let mut turns: Vec<_> =
            self.world.get().customers.values().flat_map(|customer| customer.turns.clone()).collect();
        turns.sort_unstable();
        turns
    }

    async fn check_all_counted(&self) {
        self.set_load(None);
        sleep(SECOND * 45).await;
        let happened = self.happened();
        let counts = self.counts();
        let counted =
            counts.values().fold((0, 0), |(turns, sum), count| (turns + count.turns, sum + count.sum));
        let recount =
            (happened.len() as u64, happened.iter().map(|(_, number)| u64::from(*number)).sum::<u64>());
        let world = self.world.get();
        assert_eq!(counted, recount, "{:#?}", world.heads);
        assert!(
            *self.followed.lock().unwrap() == happened,
            "the reader of all logs read other turns: {:#?}",
            world.heads
        );
        assert!(
            world.customers.values().all(|customer| customer.turns.is_sorted()),
            "a customer's facts are out of order"
        );
    }
}

/// Takes turns of random customers, side by side, while the node owns shards.
async fn serve(process: Arc<Process>, load: Arc<Mutex<Option<u64>>>) {
    let mut turns = JoinSet::new();
    loop {
        let pause_ms = load.lock().unwrap().filter(|_| process.is_serving(&process.name));
        if pause_ms.is_some() {
            turns.spawn_local(take_turn(Arc::clone(&process)));
        }
        let pause_ms = pause_ms.map_or(500, |mean_ms| 1 + process.world.get().dice.below(2 * mean_ms));
        sleep(Duration::from_millis(pause_ms)).await;
        while let Some(ended) = turns.try_join_next() {
            ended.unwrap();
        }
    }
}

async fn take_turn(process: Arc<Process>) {
    let (id, number, epoch, after_us) = {
        let mut world = process.world.get();
        let id: Arc<str> = format!("c{}", world.dice.below(CUSTOMERS)).into();
        let number = world.dice.below(256) as u8;
        let customer = world.customers.entry(Arc::clone(&id)).or_default();
        customer.epoch += 1;
        (id, number, customer.epoch, customer.turns.last().map_or(0, |(place, _)| place.at_us))
    };
    let facts = FactRow { at_ms: 0, personal: [].into(), body: [number].into(), owner: OwnerCheck::always() };
    let Ok(pending) = process.log().append(Arc::clone(&id), after_us, facts.clone()).await else { return };
    let place = pending.offset;
    let saved = process.request(move |world| {
        let customer = world.customers.get_mut(&id).unwrap();
        if customer.epoch != epoch {
            return Err(StoreError::Fenced { stored: Fence(customer.epoch), ours: Fence(epoch) });
        }
        customer.turns.push((place, number));
        Ok(())
    });
    pending.finish(&saved.await.flatten(), &facts);
}

/// One pass over the logs that a node consumes. A count is stored under its position as version, and needs no other fence.
async fn count(process: &Process, cached: &mut BTreeMap<u32, Count>) -> Result<(), StoreError> {
    let mut logs = process.log().logs().await?;
    logs.retain(|log| log.consumer(process) == process.name);
    cached.retain(|number, _| logs.iter().any(|log| log.log == *number));
    for log in logs.into_iter().map(|log| log.log) {
        let mut count = match cached.remove(&log) {
            Some(count) => count,
            None => process.request(move |world| world.counts.get(&log).copied().unwrap_or_default()).await?,
        };
        let page = process.log().read_log(log, count.position_us, 500).await?;
        if count.position_us < Some(page.next.at_us) {
            count.position_us = Some(page.next.at_us);
            count.turns += page.turns.len() as u64;
            count.sum += page.turns.iter().map(|turn| u64::from(turn.body[0])).sum::<u64>();
            let store = move |world: &mut store::World| {
                let stored = world.counts.entry(log).or_default();
                if stored.position_us < count.position_us {
                    *stored = count;
                }
            };
            process.request(store).await?;
        }
        cached.insert(log, count);
    }
    Ok(())
}

/// Reads all logs in order, as a feed does.
async fn follow(process: Arc<Process>, followed: Arc<Mutex<Vec<(FactOffset, u8)>>>) {
    let (mut after, mut ahead) = (None, ReadAhead::default());
    loop {
        // Small pages, so that most come from what was read ahead.
        while let Ok(page) = process.log().read_all_ahead(after, 20, &mut ahead).await {
            followed.lock().unwrap().extend(page.turns.iter().map(|turn| (turn.offset, turn.body[0])));
            after = Some(page.next);
            if page.turns.is_empty() {
                break;
            }
        }
        sleep(SECOND).await;
    }
}

impl LogCluster for Process {
    fn node(&self) -> &str {
        &self.name
    }

    fn is_serving(&self, node: &str) -> bool {
        // A node that is cut off does not learn that it has lost its shards.
        let world = self.world.get();
        world.serving.contains(node) || node == self.name && world.cut_from_peers.contains(node)
    }

    fn owner(&self, key: &str) -> String {
        let world = self.world.get();
        let index = xxh3_64(key.as_bytes()) as usize % world.serving.len().max(1);
        world.serving.iter().nth(index).cloned().unwrap_or_default()
    }

    fn finalize_state<'a>(&'a self, customer: &'a str) -> Pin<Box<dyn Future<Output = bool> + 'a>> {
        let id = customer.to_owned();
        Box::pin(async move {
            let is_cut = self.world.get().cut_from_peers.contains(&self.name);
            let certain = self.request(move |world| {
                let customer = world.customers.get_mut(&*id).unwrap();
                customer.epoch += 1;
                !customer.is_unreachable
            });
            !is_cut && certain.await == Ok(true)
        })
    }
}
