//! Trains models on a sample of decisions and publishes them to all nodes.
//!
//! Every node samples its log while counting it (`sources`, `sample`). One node trains at a time: it reads matured decisions with
//! their point-in-time tags (`examples`, `trials`) and some customers' histories (`histories`), evaluates the tiers and publishes
//! immutable tables (`shared`). All nodes load the table that its record names. Its only other state is the sums
//! (`accumulation`), so a successor reads those and the sample, and publishes immediately. For the algorithms, see [`learning`].

pub mod news;
pub(crate) mod sample;
pub(crate) mod sources;
mod accumulation;
mod examples;
mod histories;
mod trials;
pub(crate) mod shared;
pub(crate) mod model_retention;
pub mod model_files;

use crate::counting::{FALLBACK_INTERVAL, MERGED_KEY, idle_with_timeout};
use crate::metrics;
use accumulation::Accumulated;
use actors::serving::options::Clock;
use examples::{CACHED_FOR, Examples};
use histories::Histories;
use learning::InteractionTable;
use learning::active::PlaybookState;
use learning::schedule::{self, MANY_EXAMPLES, TRAINING_INTERVAL_MIN};
use learning::tiers::{Fallback, TierFault};
use learning::training::{ChallengerChecks, Training, challenger_models};
use learning::uplift::with_effects;
use learning::upper::UpperTiers;
use node_runtime::jobs::{Job, JobContext};
use node_runtime::routing::NodeState;
use node_runtime::store::kv::Revision;
use node_runtime::store::model_tables::find_table;
use node_web::Core;
use playbook::base::timestamp::DAY_MS;
use playbook::{ModelChoice, Playbook, Timestamp};
use sample::{Entry, Pointer, Sample, Stratum};
use shared::{LEARNER, LearnerState};
use std::cell::Cell;
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;
use storage::{Store, StoreError};
use tokio::time::Instant;
use tracing::{debug, info, warn};
use trials::Trials;

/// How often the jobs check what they have in memory.
const TICK: Duration = Duration::from_millis(250);
/// For this long a table is not replaced by one from a far smaller sample, as there is after an upgrade.
const LARGER_TABLE_STAYS_MS: i64 = 30 * DAY_MS;
/// How often a model that took too long is tried again: perhaps the machine was busy.
const SLOW_TRIED_EVERY: Duration = Duration::from_secs(60);
/// The delay before a restart, which reads the sample again.
const RETRY_AFTER: Duration = Duration::from_secs(2);

/// Starts the job that learns, and the one that has every node decide by the latest table.
pub(crate) fn start_jobs(core: &Arc<Core>) {
    let learner = |core: &Core| Learner {
        node: Arc::clone(&core.node),
        store: Arc::clone(&core.store),
        clock: Arc::clone(&core.clock),
    };
    let (learning, following) = (learner(core), learner(core));
    let job = |name, key| Job::periodic(name, FALLBACK_INTERVAL).watching(key).retry_after(RETRY_AFTER);
    core.jobs
        .singleton(job(LEARNER, MERGED_KEY), &core.node, async move |job| Ok(learning.learn_on(job).await?));
    let (logged, tried_at) = (Cell::new(None), Cell::new(Instant::now()));
    core.jobs.on_every_node(job("models", LEARNER), async move |job| {
        let mut is_stale = true;
        loop {
            let mut followed = Ok(());
            if is_stale && following.learning_playbook().is_some() {
                (followed, is_stale) = (following.take_over_table().await, false);
            }
            following.check_tiers(&logged, &tried_at).await;
            followed?;
            idle_with_timeout(job, TICK).await;
            is_stale |= job.record_may_have_changed();
        }
    });
}

/// Does what takes long beside the threads that serve others.
pub(crate) async fn apart<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, StoreError> {
    tokio::task::spawn_blocking(work).await.map_err(|error| StoreError::Unavailable(error.to_string()))
}

/// What the learner works with.
struct Learner {
    /// Whether this node is to learn, and whom to teach.
    pub node: Arc<NodeState>,
    /// Has the facts, the decisions and the tables.
    pub store: Arc<dyn Store>,
    pub clock: Clock,
}

impl Learner {
    /// Reports which model tier decides, and retries one that was too slow.
    async fn check_tiers(&self, logged: &Cell<Option<Fallback>>, tried_at: &Cell<Instant>) {
        let Some(active) = self.node.playbook() else { return };
        metrics::set_learned_model(active.priors.model().is_some());
        metrics::set_learning_tiers(&active.priors);
        let fallback = active.priors.fallback();
        if logged.replace(fallback) != fallback {
            match fallback.map(|one| (one.tier.as_str(), one.fault.as_str())) {
                Some((tier, fault)) => warn!(tier, fault, "a model tier is unhealthy: a lower one decides"),
                None => info!("all model tiers are healthy again"),
            }
        }
        if active.fault == Some(TierFault::Slow) && tried_at.get().elapsed() >= SLOW_TRIED_EVERY {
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
                    self.node.disable_learned_models(fault);
                }
                Err(error)
            }
        }
    }

    /// Laying out the weights of a large catalogue takes milliseconds: not on a thread that serves others.
    async fn teach(&self, table: Arc<InteractionTable>) -> Result<(), StoreError> {
        let node = Arc::clone(&self.node);
        apart(move || node.set_interaction_table(&table)).await
    }

    /// The active playbook, if it learns.
    fn learning_playbook(&self) -> Option<PlaybookState> {
        self.node.playbook().filter(|active| active.playbook.learning.strength().is_some())
    }

    /// Learns while the playbook does. Starts over whenever another node has learned.
    async fn learn_on(&self, job: &JobContext) -> Result<(), StoreError> {
        let mut checked = None;
        loop {
            if self.learning_playbook().is_some() {
                if let Err(error) = self.take_over_table().await {
                    warn!(%error, "the latest interaction model can't be read and will be retrained");
                }
                Learning::begin(self).await?.run(job).await?;
            } else if let Some(active) = self.node.playbook()
                && checked.as_ref().is_none_or(|playbook| !Arc::ptr_eq(playbook, &active.playbook))
            {
                // A tag loses its sums even while nothing is learned.
                let mut learning = Learning::begin(self).await?;
                if !learning.sums.retain_learnable(&active.playbook) || learning.store_sums().await? {
                    checked = Some(active.playbook);
                }
            }
            idle_with_timeout(job, TICK).await;
        }
    }
}

/// A learner at work.
struct Learning<'a> {
    learner: &'a Learner,
    state: LearnerState,
    revision: Revision,
    sums: Accumulated,
    sample: Sample,
    trial_sample: Sample,
    /// The sample as it was read last, and the time by which it had matured.
    entries: Vec<Entry>,
    matured_at: Timestamp,
    /// The entries that the last table was learned from, and how many others there are.
    learned: HashSet<Pointer>,
    news: usize,
    examples: Examples,
    histories: Histories,
    trials: Trials,
    /// For which playbook and since when those three have read.
    cached: Option<(Arc<Playbook>, Instant)>,
    gates: ChallengerChecks,
    learned_at: Instant,
    /// How long to wait for the next table.
    pause: Duration,
}

impl<'a> Learning<'a> {
    async fn begin(learner: &'a Learner) -> Result<Self, StoreError> {
        let (state, revision) = LearnerState::document(&*learner.store).read().await?;
        let state = state.unwrap_or_default();
        if let Some(checkpoint) = &state.sums {
            checkpoint.delete_earlier(&*learner.store).await?;
        }
        let table = learner.node.playbook().and_then(|active| active.interactions);
        Ok(Learning {
            learner,
            sums: Accumulated::load(&*learner.store, state.sums.as_ref()).await?,
            state,
            revision,
            sample: Sample::default(),
            trial_sample: Sample::default(),
            entries: Vec::new(),
            matured_at: Timestamp::MIN,
            learned: HashSet::new(),
            news: 0,
            examples: Examples::default(),
            histories: Histories::default(),
            trials: Trials::default(),
            cached: None,
            gates: ChallengerChecks::new(table.as_deref()),
            learned_at: Instant::now(),
            pause: TRAINING_INTERVAL_MIN,
        })
    }

    /// Returns when the playbook stops learning or another node has learned.
    async fn run(&mut self, job: &JobContext) -> Result<(), StoreError> {
        let (mut is_stale, mut next_read) = (true, Instant::now());
        while let Some(active) = self.learner.learning_playbook() {
            let is_outdated = |(playbook, since): &mut (Arc<Playbook>, Instant)| {
                !Arc::ptr_eq(playbook, &active.playbook) || since.elapsed() >= CACHED_FOR
            };
            if self.cached.take_if(is_outdated).is_some() {
                (self.examples, self.trials) = (Examples::default(), Trials::default());
                self.histories.clear();
            }
            let now = (self.learner.clock)();
            is_stale |= [&self.sample, &self.trial_sample]
                .iter()
                .any(|one| one.next_matures_at.is_some_and(|at| at <= now));
            let mut sums_changed = self.sums.retain_learnable(&active.playbook);
            is_stale |= self.sums.is_behind(now);
            if is_stale && (Instant::now() >= next_read || job.is_awaited()) {
                let store = &*self.learner.store;
                (self.entries, self.matured_at) = (self.sample.read(store, now, None).await?, now);
                match active.playbook.objective.window_ms() {
                    None => self.trial_sample = Sample::default(),
                    window_ms => self.entries.extend(self.trial_sample.read(store, now, window_ms).await?),
                }
                self.news =
                    self.entries.iter().filter(|entry| !self.learned.contains(&entry.pointer)).count();
                while self.sums.is_behind(now) && self.sums.advance(store, &active, now).await? {
                    sums_changed = true;
                    if !job.is_awaited() {
                        break;
                    }
                }
                let pause = schedule::pause_after_reading(self.entries.len() as u64);
                (is_stale, next_read) = (false, Instant::now() + pause);
            }
            if sums_changed && !self.store_sums().await? {
                break;
            }
            if (sums_changed || self.is_due(job)) && !self.publish(&active).await? {
                break;
            }
            idle_with_timeout(job, TICK).await;
            is_stale |= job.record_may_have_changed();
        }
        Ok(())
    }

    /// False: another node has published, and this one has to start over.
    async fn store_sums(&mut self) -> Result<bool, StoreError> {
        let store = &*self.learner.store;
        let checkpoint = self.sums.store(store, self.state.sums.as_ref(), (self.learner.clock)()).await?;
        self.state.sums = Some(checkpoint.clone());
        let is_stored = LearnerState::document(store).replace(&mut self.revision, &self.state).await?;
        if is_stored {
            checkpoint.delete_earlier(store).await?;
        }
        Ok(is_stored)
    }

    fn is_due(&self, job: &JobContext) -> bool {
        let (size, waited) = (self.entries.len() as u64, self.learned_at.elapsed());
        let enough = schedule::is_worth_training(self.news as u64, size, waited);
        self.news > 0 && (enough && waited >= self.pause || job.is_awaited())
    }

    /// Learns from the sample as it was read last; false: another node has published, and this one has to start over.
    async fn publish(&mut self, active: &PlaybookState) -> Result<bool, StoreError> {
        let began = Instant::now();
        (self.learned, self.news) = (self.entries.iter().map(|entry| entry.pointer).collect(), 0);
        self.cached.get_or_insert_with(|| (Arc::clone(&active.playbook), Instant::now()));
        let store = &*self.learner.store;
        let effects = match active.playbook.objective.window_ms().and(self.sums.effects.clone()) {
            Some(sums) => {
                let (before, now) = (
                    active.interactions.as_ref().and_then(|table| table.upper.effects.clone()),
                    self.matured_at,
                );
                Some(apart(move || sums.model(before.as_ref(), now)).await?)
            }
            None => self.trials.learn(store, &self.entries, active, self.matured_at).await?,
        };
        let table = self.learn(active).await?;
        if let Some(table) = with_effects(table, active.interactions.as_deref(), effects) {
            shared::store_table(store, &table, (self.learner.clock)()).await?;
            self.state.table = Some(table.id().clone());
            if !LearnerState::document(store).replace(&mut self.revision, &self.state).await? {
                return Ok(false);
            }
            self.learner.teach(Arc::new(table)).await?;
        }
        (self.learned_at, self.pause) = (Instant::now(), schedule::pause_after_training(began.elapsed()));
        Ok(true)
    }

    /// The next table; `None`: the sample is too small.
    async fn learn(&mut self, active: &PlaybookState) -> Result<Option<InteractionTable>, StoreError> {
        let (store, now, before) = (&*self.learner.store, self.matured_at, active.interactions.clone());
        let size =
            self.entries.iter().filter(|entry| entry.pointer.stratum == Stratum::Decisions).count() as u64;
        let recent =
            before.as_ref().filter(|table| now.since_ms(table.body.learned_at) < LARGER_TABLE_STAYS_MS);
        let sums = self.sums.propensity.clone();
        if sums.is_none()
            && recent.is_some_and(|table| size < table.body.training_size.min(MANY_EXAMPLES) / 4)
        {
            return Ok(None);
        }
        let examples = self.examples.read(store, &self.entries, &active.playbook).await?;
        let models =
            before.as_ref().map_or_else(Vec::new, |table| challenger_models(&active.playbook, table));
        let training_examples =
            self.examples.training_examples(store, &examples, (active, &models), &mut self.gates).await?;
        debug!(examples = examples.len(), impressions = training_examples.len(), "read the learner's sample");
        if training_examples.is_empty() && sums.is_none() {
            return Ok(None);
        }
        let mut central = None;
        if active.playbook.learning.model() == ModelChoice::Central {
            self.histories.follow(store, &self.entries, active).await?;
            central = self.histories.learn(store, active, now).await?;
        }
        let central = central.or_else(|| before.as_ref()?.upper.central.clone());
        let outcomes = before.as_ref().map_or(0, |table| {
            let new =
                examples.iter().filter(|one| one.offer.is_some() && one.ripe_at > table.body.learned_at);
            // While nothing has left the sample, its size is exact.
            let is_whole = table.body.outcomes <= training_examples.len() as u64 && size < MANY_EXAMPLES;
            if is_whole { 0 } else { table.body.outcomes + new.count() as u64 }
        });
        let outcomes = outcomes.max(sums.as_ref().map_or(0, |sums| sums.rows));
        let (outcomes, playbook) =
            (outcomes.max(training_examples.len() as u64), Arc::clone(&active.playbook));
        let upper = UpperTiers { central, ..UpperTiers::default() };
        let (mut gates, last) = (self.gates.clone(), before.clone());
        let (table, gates) = apart(move || {
            let (training_examples, sums, before) = (&training_examples[..], sums.as_ref(), last.as_deref());
            (
                Training {
                    training_examples,
                    online: sums,
                    outcomes,
                    previous: before,
                    playbook: &playbook,
                    now,
                    upper,
                }
                .run(&mut gates),
                gates,
            )
        })
        .await?;
        self.gates = gates;
        before.iter().for_each(|before| log_changes(before, &table));
        Ok(Some(table))
    }
}

fn log_changes(before: &InteractionTable, table: &InteractionTable) {
    if table.upper.drift.has_changed_since(&before.upper.drift) {
        info!("concept drift detected: older training examples now have less weight");
    }
    let gain = table.body.check_result.gain;
    match (before.body.check_result.passes_check, table.body.check_result.passes_check) {
        (false, true) => info!(gain, "the learned model decides again"),
        (true, false) => warn!(gain, "the learned model failed its check: a lower tier decides"),
        _ => {}
    }
}
