//! Learns who likes what: reads outcomes from the log of facts, and has all nodes decide by what they teach.
//!
//! One node learns at a time, the owner of the shard that its key falls into. It waits until an outcome is ripe (`awaited`), reads
//! the decision with the tags as they were then, keeps the latest outcomes (`examples`) and some customers' histories
//! (`histories`), judges the rungs (`tiers`) and freezes
//! tables of them ([`shared`]). All nodes read the table that its state names. When the learner's node is gone the next one reads on from the
//! stored position, and until then everybody decides by the last table. Leaves out what is learned ([`actors::learning`]).

pub mod news;
mod awaited;
mod examples;
mod histories;
mod tiers;
pub(crate) mod shared;
pub(crate) mod model_retention;
pub mod model_files;

use crate::metrics;
use actors::Timestamp;
use actors::learning::active::Active;
use actors::learning::rungs::Fallback;
use actors::learning::rungs::RungFault;
use actors::learning::{InteractionTable, OfferModel};
use actors::playbook::{ModelChoice, Playbook};
use actors::serving::options::Clock;
use awaited::{Awaited, Showing};
use examples::Lessons;
use histories::{Histories, apart};
use node_runtime::consumer::{Checkpoint, Consumer};
use node_runtime::jobs::{Job, JobContext};
use node_runtime::routing::NodeState;
use node_runtime::store::kv::Revision;
use node_runtime::store::model_tables::find_table;
use node_web::Core;
use shared::{LEARNER, LearnerState};
use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;
use storage::{Store, StoreError};
use tiers::Gates;
use tokio::time::Instant;
use tracing::{info, warn};

/// Turns read from the store at once.
const TURNS_AT_ONCE: usize = 500;
/// How often a learner without news looks for some, and whether it is still to learn.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// Who reads facts older than this has some to catch up with, in milliseconds: 5 s.
const BEHIND_MS: i64 = 5_000;
/// How often a node looks which table is in force.
const FOLLOW_EVERY: Duration = Duration::from_secs(1);
/// How often a model that took too long is tried again: perhaps the machine was busy.
const SLOW_TRIED_EVERY: Duration = Duration::from_secs(60);
/// The delay before a restart, which reads facts again.
const RETRY_AFTER: Duration = Duration::from_secs(2);
/// Between two tables at least.
const BETWEEN_TABLES: Duration = Duration::from_secs(1);
/// A table is learned when outcomes are more by this part: fewer change nothing that anybody would notice.
const NEWS_PART: f64 = 0.02;
/// However little is new, it is learned after this long.
const TABLE_WAITS_MAX: Duration = Duration::from_secs(24 * 3600);
/// The same while outcomes are fewer than [`MANY`].
const FIRST_TABLES_WAIT_MAX: Duration = Duration::from_secs(5);
/// Some more of so many change little.
const MANY: u64 = 10_000;
/// Learning takes one part in so many of the time at most.
const WORK_PART: u32 = 4;

/// Starts the job that learns, and the one that has every node decide by the latest table.
pub(crate) fn start_jobs(core: &Arc<Core>) {
    let learner = |core: &Core| Learner {
        node: Arc::clone(&core.node),
        store: Arc::clone(&core.store),
        clock: Arc::clone(&core.clock),
    };
    let (learning, following) = (learner(core), learner(core));
    let job = Job::periodic("learner", LOOK_EVERY).retry_after(RETRY_AFTER);
    core.jobs.singleton(job, &core.node, async move |job| Ok(learning.learn_on(job).await?));
    let (logged, tried_at) = (Cell::new(None), Cell::new(Instant::now()));
    core.jobs.on_every_node(Job::periodic("models", FOLLOW_EVERY).watching(LEARNER), async move |_| {
        let followed = following.take_over_table().await;
        following.check_tiers(&logged, &tried_at).await;
        Ok(followed?)
    });
}

/// What the learner works with.
struct Learner {
    /// Whether this node is to learn, and whom to teach.
    pub node: Arc<NodeState>,
    /// Has the facts, the decisions and the tables.
    pub store: Arc<dyn Store>,
    /// Tells the time.
    pub clock: Clock,
}

impl Learner {
    /// Reports which model tier decides, and retries one that was too slow.
    async fn check_tiers(&self, logged: &Cell<Option<Fallback>>, tried_at: &Cell<Instant>) {
        let Some(active) = self.node.playbook() else { return };
        metrics::set_learned_model(active.priors.model().is_some());
        metrics::set_learning_rungs(&active.priors);
        let fallback = active.priors.fallback();
        if logged.replace(fallback) != fallback {
            match fallback.map(|one| (one.rung.word(), one.fault.word())) {
                Some((rung, fault)) => warn!(rung, fault, "a model tier is unhealthy: a lower one decides"),
                None => info!("all model tiers are healthy again"),
            }
        }
        if active.fault == Some(RungFault::Slow) && tried_at.get().elapsed() >= SLOW_TRIED_EVERY {
            tried_at.set(Instant::now());
            if let Some(table) = active.interactions {
                drop(self.teach(table).await);
            }
        }
    }

    async fn take_over_table(&self) -> Result<(), StoreError> {
        let Some(active) = self.learning_playbook() else {
            return Ok(());
        };
        let state = LearnerState::document(&*self.store).get_or_default().await?;
        let known = active.interactions.as_ref().map(|table| table.id());
        let Some(id) = state.table.filter(|id| Some(id) != known) else { return Ok(()) };
        match find_table(&*self.store, &id).await? {
            Ok(table) => self.teach(Arc::new(table)).await,
            Err((fault, error)) => {
                // The last one is good as long as there is one.
                if active.interactions.is_none() && active.fault != Some(fault) {
                    self.node.fail_learned(fault);
                }
                Err(error)
            }
        }
    }

    /// Laying out the weights of a large catalogue takes milliseconds: not on a thread that serves others.
    async fn teach(&self, table: Arc<InteractionTable>) -> Result<(), StoreError> {
        let node = Arc::clone(&self.node);
        apart(move || node.teach(&table)).await
    }

    /// The active playbook, if it learns.
    fn learning_playbook(&self) -> Option<Active> {
        self.node.playbook().filter(|active| active.playbook.learning.strength().is_some())
    }

    /// Learns from what is stored, until the playbook stops learning or another node has learned.
    async fn learn_on(&self, job: &JobContext) -> Result<(), StoreError> {
        if self.learning_playbook().is_none() {
            return Ok(());
        }
        if let Err(error) = self.take_over_table().await {
            warn!(%error, "the last table of interactions can't be read: it is learned anew");
        }
        let mut learning = Learning::begin(self).await?;
        while let Some(active) = self.learning_playbook() {
            let has_more = learning.read_on(&active).await?;
            learning.take_ripe(&active).await?;
            if !has_more && learning.is_due(job) && !learning.publish(&active).await? {
                return Ok(());
            }
            if !has_more {
                learning.lessons.forget_erased(&*self.store).await?;
                job.idle().await;
            }
        }
        Ok(())
    }
}

/// A learner at work.
struct Learning<'a> {
    learner: &'a Learner,
    revision: Revision,
    consumer: Consumer,
    /// Up to when all facts are heard.
    heard_until: Timestamp,
    awaited: Awaited,
    histories: Histories,
    lessons: Lessons,
    gates: Gates,
    /// The table that outcomes are judged by: the last one.
    table: Option<Arc<InteractionTable>>,
    /// Its rungs, laid out for this playbook.
    models: Vec<Arc<OfferModel>>,
    playbook: Option<Arc<Playbook>>,
    /// Outcomes in the last table.
    learned: u64,
    learned_at: Instant,
    /// How long to wait for the next one.
    pause: Duration,
}

impl<'a> Learning<'a> {
    async fn begin(learner: &'a Learner) -> Result<Self, StoreError> {
        let (state, revision) = LearnerState::document(&*learner.store).read().await?;
        let table = learner.node.playbook().and_then(|active| active.interactions);
        Ok(Learning {
            learner,
            revision,
            consumer: Consumer::new(LEARNER, state.and_then(|state| state.from).unwrap_or_default()),
            heard_until: Timestamp::MIN,
            awaited: Awaited::default(),
            histories: Histories::default(),
            lessons: Lessons::default(),
            gates: Gates::new(table.as_deref()),
            table: None,
            models: Vec::new(),
            playbook: None,
            learned: 0,
            learned_at: Instant::now(),
            pause: BETWEEN_TABLES,
        })
    }

    /// Hears the next facts; whether there are others that happened a while ago.
    async fn read_on(&mut self, active: &Active) -> Result<bool, StoreError> {
        let now = (self.learner.clock)();
        let mut after = self.consumer.checkpoint().place().unwrap_or_default();
        let turns = self.consumer.poll(&*self.learner.store, TURNS_AT_ONCE).await?;
        let next = self.consumer.checkpoint().place().unwrap_or_default();
        // By the clock, a showing of last week would be ripe before the page with its yes is read.
        self.heard_until = if next > after { Timestamp::from_ms(next.at_us / 1_000) } else { now };
        let is_central = active.playbook.learning.model() == ModelChoice::Central;
        for turn in &turns {
            let Some(customer) = &turn.customer else { continue };
            for news in news::news_of(turn, &active.playbook) {
                self.awaited.hear(customer, &news, after);
                if is_central {
                    self.histories.hear(customer, &news, after);
                }
            }
            after = turn.place;
        }
        let behind_us = now.ms().saturating_sub(BEHIND_MS).saturating_mul(1_000);
        Ok(turns.last().is_some_and(|last| last.place.at_us < behind_us))
    }

    /// Learns from the showings whose time to answer is over.
    async fn take_ripe(&mut self, active: &Active) -> Result<(), StoreError> {
        let is_laid_out = match (&self.table, &active.interactions) {
            (Some(ours), Some(table)) => Arc::ptr_eq(ours, table),
            (None, None) => true,
            _ => false,
        };
        // Offers stand elsewhere in another playbook.
        let is_same = self.playbook.as_ref().is_some_and(|ours| Arc::ptr_eq(ours, &active.playbook));
        if !is_same {
            self.lessons.forget_closed_tags(&active.playbook);
        }
        if !is_laid_out || !is_same {
            self.playbook = Some(Arc::clone(&active.playbook));
            self.table.clone_from(&active.interactions);
            self.models =
                self.table.as_ref().map_or_else(Vec::new, |table| tiers::lay_out(&active.playbook, table));
        }
        while let Some(showing) = self.awaited.next_ripe(self.heard_until) {
            self.learn_from(showing, active).await?;
        }
        Ok(())
    }

    async fn learn_from(&mut self, showing: Showing, active: &Active) -> Result<(), StoreError> {
        let row = news::logged(&*self.learner.store, &showing.customer, &showing.decision_id).await?;
        let Some((customer, logged)) = row else { return Ok(()) };
        let told = match logged.lesson(&customer, active, &self.models, showing.accepted) {
            Ok(Some(told)) => told,
            Ok(None) => return Ok(()),
            Err(error) => {
                // One row that nobody can read must not end all learning.
                warn!(%error, "a decision can't be learned from");
                return Ok(());
            }
        };
        // What a table was learned from does not judge it: after a change of nodes it is read once more.
        if self.table.as_ref().is_some_and(|table| showing.ripe_at > table.body.learned_at) {
            self.gates.judge(&told);
        }
        self.lessons.add(told.lesson, showing);
        Ok(())
    }

    fn is_due(&self, job: &JobContext) -> bool {
        let (heard, waited) = (self.lessons.heard(), self.learned_at.elapsed());
        let news = heard - self.learned;
        let waits_max = if heard < MANY { FIRST_TABLES_WAIT_MAX } else { TABLE_WAITS_MAX };
        let enough = news as f64 >= heard as f64 * NEWS_PART || waited >= waits_max;
        news > 0 && (enough && waited >= self.pause || job.is_awaited())
    }

    /// Freezes a table and has it used; false: somebody else has learned, and this has to begin anew.
    async fn publish(&mut self, active: &Active) -> Result<bool, StoreError> {
        let began = Instant::now();
        let (now, standings) = ((self.learner.clock)(), self.gates.standing());
        let standing = &standings.0;
        let before = self.table.as_ref().map(|table| table.body.standing.leads);
        if before.is_some_and(|before| before != standing.leads) {
            match standing.leads {
                true => info!(gain = standing.gain, "the learned model decides again"),
                false => warn!(
                    gain = standing.gain,
                    "the learned model is no better than the first rung, which decides now"
                ),
            }
        }
        let (before, playbook) = (self.table.clone(), Arc::clone(&active.playbook));
        let central = self.histories.learn(&*self.learner.store, active, self.heard_until).await?;
        let central = central.or_else(|| before.as_ref()?.upper.central.clone());
        let lessons = std::mem::take(&mut self.lessons);
        let table;
        (table, self.lessons) =
            apart(move || (lessons.learn(before.as_deref(), &playbook, central, now, standings), lessons))
                .await?;
        shared::store_table(&*self.learner.store, &table, now).await?;
        let oldest = [self.lessons.oldest(), self.awaited.oldest(), self.histories.oldest()]
            .into_iter()
            .flatten()
            .min();
        let from =
            oldest.map_or_else(|| self.consumer.checkpoint().clone(), |oldest| Checkpoint::at(Some(oldest)));
        let state = LearnerState { table: Some(table.id().clone()), from: Some(from) };
        if !LearnerState::document(&*self.learner.store).replace(&mut self.revision, &state).await? {
            return Ok(false);
        }
        self.learner.teach(Arc::new(table)).await?;
        (self.learned, self.learned_at) = (self.lessons.heard(), Instant::now());
        self.pause = BETWEEN_TABLES.max(began.elapsed() * WORK_PART);
        Ok(true)
    }
}
