//! The tables of the fact log, and one process's connection to them.
//!
//! A write is applied when it arrives, whether or not its sender has timed out or died by then. As over CQL, the higher timestamp wins.

use async_trait::async_trait;
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::time::Duration;
use storage::shared_log::{Head, LogState, LogStore, Segment, SharedLog};
use storage::{FactOffset, StoreError, StoredFacts};
use tests::rng::Rng;
use tokio::time::{Instant, sleep, timeout};

const TIMEOUT: Duration = Duration::from_secs(2);
const EPOCH_US: i64 = 1_800_000_000_000_000;

/// A range tombstone: its term, and the place or segment number after which it covers.
type Tombstone = (u32, i64);

/// All that is stored, and the state of the network.
pub struct World {
    pub dice: Rng,
    began: Instant,
    /// The longest time that a request or an answer travels, and the share that takes far longer.
    pub latency_ms: u64,
    pub straggling_percent: u64,
    pub cut_from_store: BTreeSet<String>,
    pub cut_from_peers: BTreeSet<String>,
    /// The nodes that own shards.
    pub serving: BTreeSet<String>,
    pub processes: Vec<Weak<Process>>,
    pub requests: u64,
    pub claim_requests: u64,
    pub rows_read: usize,
    pub customers: BTreeMap<Arc<str>, Customer>,
    /// The counting consumer's row of each log.
    pub counts: BTreeMap<u32, Count>,
    pub heads: BTreeMap<u32, Head>,
    highest_us: i64,
    claims: BTreeSet<(u32, u32)>,
    /// With the term under which they were written.
    segments: BTreeMap<(u32, Segment), u32>,
    turns: BTreeMap<(u32, Segment, i64), (u32, StoredFacts)>,
    removed: BTreeSet<(u32, Segment, i64)>,
    /// By log and segment. Without a segment: in the list of segments.
    truncated: BTreeMap<(u32, Option<Segment>), Vec<Tombstone>>,
}

#[derive(Default)]
pub struct Customer {
    /// Raised by every turn and by making it certain. A save that began before is then never applied.
    pub epoch: u64,
    /// The turns that happened, with the number that each adds to the count.
    pub turns: Vec<(FactOffset, u8)>,
    pub is_unreachable: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Count {
    pub position_us: Option<i64>,
    pub turns: u64,
    pub sum: u64,
}

#[derive(Clone)]
pub struct SharedWorld(Arc<Mutex<World>>);

impl SharedWorld {
    pub fn new(seed: u64) -> SharedWorld {
        SharedWorld(Arc::new(Mutex::new(World {
            dice: Rng::from_seed(seed),
            began: Instant::now(),
            latency_ms: 3,
            straggling_percent: 0,
            cut_from_store: BTreeSet::new(),
            cut_from_peers: BTreeSet::new(),
            serving: BTreeSet::new(),
            processes: Vec::new(),
            requests: 0,
            claim_requests: 0,
            rows_read: 0,
            customers: BTreeMap::new(),
            counts: BTreeMap::new(),
            heads: BTreeMap::new(),
            highest_us: 0,
            claims: BTreeSet::new(),
            segments: BTreeMap::new(),
            turns: BTreeMap::new(),
            removed: BTreeSet::new(),
            truncated: BTreeMap::new(),
        })))
    }

    pub fn get(&self) -> MutexGuard<'_, World> {
        self.0.lock().unwrap()
    }
}

impl World {
    fn delay(&mut self) -> Duration {
        let most_ms = if self.dice.percent(self.straggling_percent) { 12_000 } else { self.latency_ms };
        Duration::from_millis(1 + self.dice.below(most_ms))
    }

    fn is_truncated(&self, partition: (u32, Option<Segment>), term: u32, key: i64) -> bool {
        self.truncated
            .get(&partition)
            .into_iter()
            .flatten()
            .any(|(up_to, after)| term <= *up_to && key > *after)
    }

    fn segments_of(&self, log: u32) -> Vec<Segment> {
        let all = self.segments.range((log, Segment(0))..(log + 1, Segment(0)));
        let live = all.filter(|((_, segment), term)| !self.is_truncated((log, None), **term, segment.0));
        live.map(|((_, segment), _)| *segment).collect()
    }

    fn read<T>(&mut self, rows: Vec<T>) -> Vec<T> {
        self.rows_read += rows.len();
        rows
    }
}

/// One start of a node.
pub struct Process {
    pub name: String,
    pub world: SharedWorld,
    clock_offset_us: i64,
    state: LogState,
}

impl Process {
    pub fn start(name: &str, world: &SharedWorld, clock_offset_us: i64) -> Arc<Process> {
        let process = Process {
            name: name.to_owned(),
            world: world.clone(),
            clock_offset_us,
            state: LogState::default(),
        };
        process.log().set_node(name);
        let process = Arc::new(process);
        world.get().processes.push(Arc::downgrade(&process));
        process
    }

    pub fn log(&self) -> SharedLog<'_> {
        SharedLog::new(&self.state, self)
    }

    pub async fn request<T: Send + 'static>(
        &self,
        apply: impl FnOnce(&mut World) -> T + Send + 'static,
    ) -> Result<T, StoreError> {
        let (there, back, is_cut) = {
            let mut world = self.world.get();
            world.requests += 1;
            (world.delay(), world.delay(), world.cut_from_store.contains(&self.name))
        };
        let unknown = StoreError::MaybeApplied("timed out".to_owned());
        if is_cut {
            sleep(TIMEOUT).await;
            return Err(unknown);
        }
        let world = self.world.clone();
        let answer = tokio::spawn(async move {
            sleep(there).await;
            let answer = apply(&mut world.get());
            sleep(back).await;
            answer
        });
        timeout(TIMEOUT, answer).await.map(Result::unwrap).map_err(|_| unknown)
    }

    /// Sends a slow request a second time. Either copy may arrive long after the other was acknowledged.
    async fn hedged_request<T: Send + 'static>(
        &self,
        apply: impl FnOnce(&mut World) -> T + Clone + Send + 'static,
    ) -> Result<T, StoreError> {
        let mut first = pin!(self.request(apply.clone()));
        if let Ok(result) = timeout(TIMEOUT / 10, &mut first).await {
            return result;
        }
        tokio::select! {
            biased;
            Ok(response) = first => Ok(response),
            result = self.request(apply) => result,
        }
    }
}

#[async_trait]
impl LogStore for Process {
    fn now_us(&self) -> i64 {
        EPOCH_US + self.clock_offset_us + i64::try_from(self.world.get().began.elapsed().as_micros()).unwrap()
    }

    fn expired_before_us(&self) -> i64 {
        0
    }

    fn notify_peers(&self) {
        let peers: Vec<Arc<Process>> = {
            let world = self.world.get();
            let is_reached = |peer: &Arc<Process>| {
                [&self.name, &peer.name].iter().all(|name| !world.cut_from_peers.contains(*name))
            };
            world.processes.iter().filter_map(Weak::upgrade).filter(is_reached).collect()
        };
        peers.iter().for_each(|peer| peer.log().invalidate());
    }

    async fn claim(&self, log: u32, term: u32) -> Result<bool, StoreError> {
        self.request(move |world| {
            world.claim_requests += 1;
            world.claims.insert((log, term))
        })
        .await
    }

    async fn put_head(&self, head: &Head) -> Result<(), StoreError> {
        let head = head.clone();
        self.hedged_request(move |world| {
            world.highest_us = world.highest_us.max(head.watermark_us);
            if world.heads.get(&head.log).is_none_or(|stored| stored.version() < head.version()) {
                world.heads.insert(head.log, head);
            }
        })
        .await
    }

    async fn heads(&self, log: Option<u32>) -> Result<(Vec<Head>, i64), StoreError> {
        self.hedged_request(move |world| {
            let heads = world
                .heads
                .range(log.unwrap_or(0)..=log.unwrap_or(u32::MAX))
                .map(|(_, head)| head.clone())
                .collect();
            (world.read(heads), world.highest_us)
        })
        .await
    }

    async fn put_segment(&self, log: u32, term: u32, segment: Segment) -> Result<(), StoreError> {
        self.hedged_request(move |world| _ = world.segments.insert((log, segment), term)).await
    }

    async fn segments(&self, log: u32, from: Segment, limit: usize) -> Result<Vec<Segment>, StoreError> {
        self.hedged_request(move |world| {
            let found =
                world.segments_of(log).into_iter().filter(|segment| *segment >= from).take(limit).collect();
            world.read(found)
        })
        .await
    }

    async fn last_segment(&self, log: u32, up_to: Segment) -> Result<Option<Segment>, StoreError> {
        self.hedged_request(move |world| {
            world.rows_read += 1;
            world.segments_of(log).into_iter().rfind(|segment| *segment <= up_to)
        })
        .await
    }

    async fn put_turns(
        &self,
        term: u32,
        segment: Segment,
        turns: Vec<StoredFacts>,
    ) -> Result<(), StoreError> {
        self.hedged_request(move |world| {
            world.turns.extend(
                turns.into_iter().map(|turn| ((turn.offset.log, segment, turn.offset.at_us), (term, turn))),
            );
        })
        .await
    }

    async fn turns(
        &self,
        log: u32,
        segment: Segment,
        span_us: (i64, i64),
        limit: usize,
    ) -> Result<Vec<StoredFacts>, StoreError> {
        self.hedged_request(move |world| {
            let rows = world.turns.range((log, segment, span_us.0 + 1)..=(log, segment, span_us.1));
            let live = rows.filter(|(key, (term, _))| {
                !world.removed.contains(*key) && !world.is_truncated((log, Some(segment)), *term, key.2)
            });
            let found = live.take(limit).map(|(_, (_, turn))| turn.clone()).collect();
            world.read(found)
        })
        .await
    }

    async fn remove_turns(&self, log: u32, segment: Segment, places_us: Vec<i64>) -> Result<(), StoreError> {
        self.hedged_request(move |world| {
            world.removed.extend(places_us.into_iter().map(|at_us| (log, segment, at_us)));
        })
        .await
    }

    async fn truncate_segment(
        &self,
        log: u32,
        term: u32,
        segment: Segment,
        after_us: i64,
    ) -> Result<(), StoreError> {
        self.hedged_request(move |world| {
            world.truncated.entry((log, Some(segment))).or_default().push((term, after_us));
        })
        .await
    }

    async fn truncate_log(&self, log: u32, term: u32, after: Segment) -> Result<(), StoreError> {
        self.hedged_request(move |world| {
            world.truncated.entry((log, None)).or_default().push((term, after.0));
        })
        .await
    }

    async fn is_committed(&self, customer: &Arc<str>, place: FactOffset) -> Result<bool, StoreError> {
        let customer = Arc::clone(customer);
        self.hedged_request(move |world| {
            world.customers[&customer].turns.iter().any(|(marked, _)| *marked == place)
        })
        .await
    }
}
