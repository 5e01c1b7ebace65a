//! Trains models on a sample of decisions and publishes them to all nodes.
//!
//! Every node samples its log while counting it (`sources`, `sample`). One node trains at a time: it reads matured decisions (`watermark`)
//! with their point-in-time tags (`examples`, `trials`) and some customers' histories (`histories`), evaluates the tiers and publishes
//! immutable tables (`shared`). All nodes load the table that the learner's record points to. The only other state is the models'
//! sufficient statistics (`accumulation`), so a successor loads those and the sample, and publishes immediately. For the algorithms, see
//! [`learning`].

pub mod offer_events;
pub(crate) mod sample;
pub(crate) mod sources;
mod accumulation;
mod champions;
mod examples;
mod histories;
pub(crate) mod history_runs;
mod lateness;
pub(crate) mod predictions;
mod trials;
mod watermark;
pub(crate) mod shared;
pub(crate) mod model_retention;
pub mod model_files;

use crate::counting::{FALLBACK_INTERVAL, MERGED_KEY, idle_with_timeout};
use crate::metrics;
use accumulation::ModelStats;
use examples::{CACHE_TTL, Examples};
use histories::Histories;
use lateness::MissedLabels;
use learning::InteractionTable;
use learning::active::PlaybookState;
use learning::drift::Drift;
use learning::prediction_counts::RecentPredictions;
use learning::supplement::{Safeguards, TableSupplement};
use learning::tiers::{Fallback, TierFault};
use learning::uplift::EffectModel;
use node_runtime::blocking::spawn_blocking;
use node_runtime::jobs::{Job, JobContext};
use node_runtime::store::kv::Revision;
use node_runtime::store::model_tables::find_table;
use node_web::Core;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::{ModelChoice, Playbook, Timestamp};
use sample::{Entry, Pointer, Sample, Stratum};
use shared::{LEARNER, LearnerState};
use std::cell::Cell;
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;
use storage::StoreError;
use tokio::time::{Instant, sleep};
use tracing::{debug, info, warn};
use training::round::{ChallengerChecks, Training, challenger_models};
use training::schedule::{self, MANY_EXAMPLES, StorageBudget, TRAINING_INTERVAL_MIN};
use training::uplift::with_effects;
use trials::Trials;
use watermark::Watermark;

/// How often the jobs check their in-memory state.
const TICK: Duration = Duration::from_millis(250);
/// For this long, a table is not replaced by one trained on a much smaller sample, as happens after an upgrade.
const LARGER_TABLE_GRACE_MS: i64 = 30 * DAY_MS;
/// How often a model that was too slow is retried, in case the machine was only busy.
const SLOW_MODEL_RETRY_INTERVAL: Duration = Duration::from_secs(60);
/// How long a caller that awaits the job is kept waiting for the watermark.
const WATERMARK_WAIT_MAX: Duration = Duration::from_secs(10);
/// The delay before a restart, which reads the sample again.
const RETRY_AFTER: Duration = Duration::from_secs(2);

/// Starts the training job, and the job that loads the latest table on every node.
pub(crate) fn start_jobs(core: &Arc<Core>) {
    let job = |name, key| Job::periodic(name, FALLBACK_INTERVAL).watching(key).retry_after(RETRY_AFTER);
    core.singleton(job(LEARNER, MERGED_KEY), async |core, job| Ok(run_training(core, job).await?));
    watermark::start_job(core);
    let logged_fallback = Cell::new(None);
    let retried_at = Cell::new(Instant::now());
    core.on_every_node(job("models", LEARNER), async move |core, job| {
        let mut is_stale = true;
        loop {
            let mut result = Ok(());
            if is_stale && learning_playbook(core).is_some() {
                (result, is_stale) = (load_latest_table(core).await, false);
            }
            check_tiers(core, &logged_fallback, &retried_at).await;
            result?;
            idle_with_timeout(job, TICK).await;
            is_stale |= job.record_may_have_changed();
        }
    });
}

/// Runs CPU-bound work on the blocking pool.
pub(crate) async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, StoreError> {
    spawn_blocking(work).await.map_err(|error| StoreError::Unavailable(error.to_string()))
}

/// Reports the active model tier in metrics and logs, and retries a tier that was too slow.
async fn check_tiers(core: &Core, logged_fallback: &Cell<Option<Fallback>>, retried_at: &Cell<Instant>) {
    let Some(active) = core.node.playbook() else { return };
    metrics::set_learned_model(active.priors.model().is_some());
    metrics::set_learning_tiers(&active.priors);
    let table = active.interactions.as_ref().filter(|_| active.playbook.learning.strength().is_some());
    metrics::set_miscalibrated(table.map(|table| table.supplement.miscalibrated()).unwrap_or_default());
    let fallback = active.priors.fallback();
    if logged_fallback.replace(fallback) != fallback {
        match fallback.map(|fallback| (fallback.tier.as_str(), fallback.fault.as_str())) {
            Some((tier, fault)) => {
                warn!(tier, fault, "a model tier is unhealthy: falling back to a lower tier");
            }
            None => info!("all model tiers are healthy again"),
        }
    }
    if active.fault == Some(TierFault::Slow) && retried_at.get().elapsed() >= SLOW_MODEL_RETRY_INTERVAL {
        retried_at.set(Instant::now());
        if let Some(table) = active.interactions {
            drop(install_table(core, table).await);
        }
    }
}

async fn load_latest_table(core: &Core) -> Result<(), StoreError> {
    let Some(active) = learning_playbook(core) else {
        return Ok(());
    };
    let state = LearnerState::document(&*core.store).get_or_default().await?;
    let current = active.interactions.as_ref().map(|table| table.id());
    let Some(id) = state.table.filter(|id| Some(id) != current) else { return Ok(()) };
    match find_table(&*core.store, &id, active.history()).await? {
        Ok(table) => install_table(core, Arc::new(table)).await,
        Err((fault, error)) => {
            // Keep using the previous table, if there is one.
            if active.interactions.is_none() && active.fault != Some(fault) {
                core.node.disable_learned_models(fault);
            }
            Err(error)
        }
    }
}

/// Installs a table on this node. Laying out the weights of a large catalogue takes milliseconds, so it runs on the blocking pool.
async fn install_table(core: &Core, table: Arc<InteractionTable>) -> Result<(), StoreError> {
    let node = Arc::clone(&core.node);
    run_blocking(move || node.set_interaction_table(&table)).await
}

/// The active playbook, if it has learning enabled.
pub(crate) fn learning_playbook(core: &Core) -> Option<PlaybookState> {
    core.node.playbook().filter(|active| active.playbook.learning.strength().is_some())
}

/// Trains while the playbook has learning enabled. Reloads its state whenever another node has published.
async fn run_training(core: &Core, job: &JobContext) -> Result<(), StoreError> {
    let mut checked = None;
    loop {
        if learning_playbook(core).is_some() {
            if let Err(error) = load_latest_table(core).await {
                warn!(%error, "the latest interaction model can't be read and will be retrained");
            }
            TrainingSession::open(core).await?.run(job).await?;
        } else if let Some(active) = core.node.playbook()
            && checked.as_ref().is_none_or(|playbook| !Arc::ptr_eq(playbook, &active.playbook))
        {
            // Statistics of excluded tags must be dropped even while learning is disabled.
            let mut session = TrainingSession::open(core).await?;
            if !session.stats.retain_learnable(&active.playbook) || session.store_stats().await? {
                checked = Some(active.playbook);
            }
        }
        idle_with_timeout(job, TICK).await;
    }
}

/// The in-memory state of the training job.
struct TrainingSession<'a> {
    core: &'a Core,
    state: LearnerState,
    revision: Revision,
    stats: ModelStats,
    sample: Sample,
    trial_sample: Sample,
    watermark: Watermark,
    /// The sample as last read. `matured_at` is the watermark of that read.
    entries: Vec<Entry>,
    matured_at: Timestamp,
    /// The entries that the last table was trained on, and the number of entries added since.
    trained_on: HashSet<Pointer>,
    new_entries: usize,
    /// Until this session has trained: the watermark of the table that it found, whose entries need no training.
    inherited_until: Option<Timestamp>,
    examples: Examples,
    histories: Histories,
    trials: Trials,
    /// The playbook for which the three caches above were filled, and when.
    cached_for: Option<(Arc<Playbook>, Instant)>,
    checks: ChallengerChecks,
    missed_labels: MissedLabels,
    /// The hour of the last calibration check.
    calibrated_hour: i64,
    trained_at: Instant,
    /// How long to wait for the next table.
    pause: Duration,
    storage: StorageBudget,
}

impl<'a> TrainingSession<'a> {
    async fn open(core: &'a Core) -> Result<Self, StoreError> {
        let (state, revision) = LearnerState::document(&*core.store).read().await?;
        let state = state.unwrap_or_default();
        if let Some(checkpoint) = &state.stats {
            checkpoint.delete_earlier(&*core.store).await?;
        }
        let table = core.node.playbook().and_then(|active| active.interactions);
        // The time of a table that has only history is no watermark.
        let trained = table.as_ref().filter(|table| table.body.training_size > 0);
        Ok(TrainingSession {
            core,
            stats: ModelStats::load(&*core.store, state.stats.as_ref()).await?,
            state,
            revision,
            sample: Sample::default(),
            trial_sample: Sample::default(),
            watermark: Watermark::new(trained.map_or(Timestamp::from_ms(0), |table| table.body.learned_at)),
            entries: Vec::new(),
            matured_at: Timestamp::MIN,
            trained_on: HashSet::new(),
            new_entries: 0,
            inherited_until: trained.map(|table| table.body.learned_at),
            examples: Examples::default(),
            histories: Histories::default(),
            trials: Trials::default(),
            cached_for: None,
            checks: ChallengerChecks::new(table.as_deref()),
            missed_labels: MissedLabels::default(),
            calibrated_hour: 0,
            trained_at: Instant::now(),
            pause: TRAINING_INTERVAL_MIN,
            storage: StorageBudget::default(),
        })
    }

    /// Returns when learning is disabled or another node has published.
    async fn run(&mut self, job: &JobContext) -> Result<(), StoreError> {
        let mut is_stale = true;
        let mut is_notified = true;
        let mut next_read = Instant::now();
        while let Some(active) = learning_playbook(self.core) {
            if std::mem::take(&mut is_notified)
                && let Some(table) = history_runs::unpublished_table(&*self.core.store, &active).await?
            {
                if !self.publish_table(table).await? {
                    break;
                }
                // The examples hold the scores of the previous history.
                self.examples = Examples::default();
                (self.trained_on, self.inherited_until) = (HashSet::new(), None);
                is_stale = true;
                continue;
            }

            let is_outdated = |(playbook, since): &mut (Arc<Playbook>, Instant)| {
                !Arc::ptr_eq(playbook, &active.playbook) || since.elapsed() >= CACHE_TTL
            };
            if self.cached_for.take_if(is_outdated).is_some() {
                (self.examples, self.trials) = (Examples::default(), Trials::default());
                self.histories.clear();
            }
            let now = (self.core.clock)();
            self.stats.follow_clock(now);
            is_stale |= self.has_unread_entries(now);
            let mut stats_changed = self.stats.retain_learnable(&active.playbook);
            stats_changed |= self.stats.follow_history(&active);
            let mut calibration_changed = false;
            is_stale |= self.stats.is_behind(now);
            let may_read = Instant::now() >= next_read && !self.core.jobs.is_deferred();
            if is_stale && (may_read || job.is_awaited()) {
                let store = &*self.core.store;
                self.read_sample(&active, job).await?;
                let until = self.matured_at;
                let late_min = lateness::material_count(&self.entries);
                while self.stats.is_behind(until)
                    && self.stats.advance(store, &active, (until, now), late_min).await?
                {
                    stats_changed = true;
                    if !job.is_awaited() {
                        break;
                    }
                }
                calibration_changed = self.check_calibration(&active).await?;
                let pause = schedule::pause_after_reading(self.entries.len() as u64);
                (is_stale, next_read) = (false, Instant::now() + pause);
            }
            if stats_changed && !self.store_stats().await? {
                break;
            }
            if (stats_changed || calibration_changed || self.is_due(job)) && !self.publish(&active).await? {
                break;
            }
            idle_with_timeout(job, TICK).await;
            is_notified = job.record_may_have_changed();
            is_stale |= is_notified;
        }
        Ok(())
    }

    /// Whether a response window has closed since the watermark of the last read.
    fn has_unread_entries(&self, now: Timestamp) -> bool {
        [&self.sample, &self.trial_sample]
            .iter()
            .any(|sample| sample.next_matures_at.is_some_and(|at| at <= now))
    }

    /// Reads the sample up to the watermark. If the job is awaited, it first lets the watermark catch up with anything that is due.
    async fn read_sample(&mut self, active: &PlaybookState, job: &JobContext) -> Result<(), StoreError> {
        let store = &*self.core.store;
        let started = Instant::now();
        let due_at = (self.core.clock)();
        loop {
            let now = (self.core.clock)();
            let until = self.watermark.advance(store, &self.core.node, &active.playbook, now).await?;
            (self.entries, self.matured_at) = (self.sample.read(store, until, None).await?, until);
            if self.missed_labels.update(&self.sample.late, until, &self.entries) {
                self.stats.check_again();
            }
            match active.playbook.objective.window_ms() {
                None => self.trial_sample = Sample::default(),
                window_ms => self.entries.extend(self.trial_sample.read(store, until, window_ms).await?),
            }

            let has_work =
                self.has_unread_entries(due_at) || self.stats.is_behind(due_at) && !self.entries.is_empty();
            if until >= due_at || !has_work || !job.is_awaited() || started.elapsed() >= WATERMARK_WAIT_MAX {
                break;
            }
            sleep(TICK).await;
        }

        let is_new = |entry: &&Entry| {
            !self.trained_on.contains(&entry.pointer)
                && self.inherited_until.is_none_or(|until| entry.matures_at > until)
        };
        self.new_entries = self.entries.iter().filter(is_new).count();
        Ok(())
    }

    /// Checkpoints the sufficient statistics. Returns false if another node has published, in which case the session must be reopened.
    async fn store_stats(&mut self) -> Result<bool, StoreError> {
        let store = &*self.core.store;
        let checkpoint = self.stats.store(store, self.state.stats.as_ref(), (self.core.clock)()).await?;
        self.state.stats = Some(checkpoint.clone());
        let is_stored = LearnerState::document(store).replace(&mut self.revision, &self.state).await?;
        if is_stored {
            checkpoint.delete_earlier(store).await?;
        }
        Ok(is_stored)
    }

    /// Once an hour, returns whether a tier has become miscalibrated or has recovered. That needs a new table even without new examples.
    async fn check_calibration(&mut self, active: &PlaybookState) -> Result<bool, StoreError> {
        let hour = self.matured_at.ms() / HOUR_MS;
        let is_due = std::mem::replace(&mut self.calibrated_hour, hour) != hour;
        let Some(table) = active.interactions.as_ref().filter(|_| is_due) else { return Ok(false) };
        Ok(self.read_predictions().await?.miscalibrated(table) != table.supplement.miscalibrated())
    }

    async fn read_predictions(&self) -> Result<RecentPredictions, StoreError> {
        let closed_until = self.matured_at.plus_ms(-self.sample.delay_ms);
        predictions::read_recent(&*self.core.store, closed_until).await
    }

    /// The parts of the next table that monitor the models.
    async fn monitoring(&self, active: &PlaybookState) -> Result<TableSupplement, StoreError> {
        let predictions = self.read_predictions().await?;
        let imported = active.playbook.models.iter().filter_map(|model| model.offer.as_ref());
        let safeguards = Safeguards {
            weighted_counts: self.stats.weighted_counts.unwrap_or(self.examples.weighted_counts),
            miscalibrated: active
                .interactions
                .iter()
                .flat_map(|table| predictions.miscalibrated(table))
                .collect(),
            ..Safeguards::default()
        };
        Ok(TableSupplement {
            calibration: predictions.calibration(None),
            calibration_by_offer: imported
                .map(|offer| (offer.clone(), predictions.calibration(Some(offer))))
                .collect(),
            safeguards: Some(safeguards),
            ..TableSupplement::default()
        })
    }

    fn is_due(&self, job: &JobContext) -> bool {
        let size = self.entries.len() as u64;
        let waited = self.trained_at.elapsed();
        let has_enough_new_data = self.missed_labels.are_material
            || schedule::is_worth_training(self.new_entries as u64, size, waited);
        self.new_entries > 0 && (has_enough_new_data && waited >= self.pause || job.is_awaited())
    }

    /// Trains on the sample as last read, and publishes the table. Returns false if another node has published, in which case the session
    /// must be reopened.
    async fn publish(&mut self, active: &PlaybookState) -> Result<bool, StoreError> {
        let started = Instant::now();
        (self.trained_on, self.new_entries) = (self.entries.iter().map(|entry| entry.pointer).collect(), 0);
        self.inherited_until = None;
        self.cached_for.get_or_insert_with(|| (Arc::clone(&active.playbook), Instant::now()));
        let effects = self.train_effects(active).await?;
        let table = self.train(active).await?;
        let table = with_effects(table, active.interactions.as_deref(), effects);
        let bytes = table.as_ref().map_or(0, |table| table.bytes().len());
        if let Some(table) = table
            && !self.publish_table(table).await?
        {
            return Ok(false);
        }

        let storage_pause = self.storage.spend(bytes, self.trained_at.elapsed());
        self.pause = schedule::pause_after_training(started.elapsed()).max(storage_pause);
        self.trained_at = Instant::now();
        Ok(true)
    }

    /// Returns false if another node has published.
    async fn publish_table(&mut self, table: InteractionTable) -> Result<bool, StoreError> {
        let store = &*self.core.store;
        shared::store_table(store, &table, (self.core.clock)()).await?;
        self.state.table = Some(table.id().clone());
        if !LearnerState::document(store).replace(&mut self.revision, &self.state).await? {
            return Ok(false);
        }
        install_table(self.core, Arc::new(table)).await?;
        Ok(true)
    }

    /// Trains the incremental model. The sums start with one batch and lag by three days, so a model that has passed its check on the sample
    /// continues on it until the sums confirm it or have as many trials.
    async fn train_effects(&mut self, active: &PlaybookState) -> Result<Option<EffectModel>, StoreError> {
        let now = self.matured_at;
        if let Some(stats) = active.playbook.objective.window_ms().and(self.stats.effects.clone()) {
            let before = active.interactions.as_ref().and_then(|table| table.supplement.effects.as_ref());
            let previous = before.cloned();
            let model = run_blocking(move || stats.model(previous.as_ref(), now)).await?;
            if !before.is_some_and(|before| model.lacks_evidence_of(before)) {
                return Ok(Some(model));
            }
        }
        self.trials.train(&*self.core.store, &self.entries, active, now).await
    }

    /// Trains the next table. Returns `None` if the sample is too small.
    async fn train(&mut self, active: &PlaybookState) -> Result<Option<InteractionTable>, StoreError> {
        let store = &*self.core.store;
        let now = self.matured_at;
        let before = active.interactions.clone();
        let size =
            self.entries.iter().filter(|entry| entry.pointer.stratum == Stratum::Decisions).count() as u64;
        let recent = before.as_ref().filter(|table| {
            let learned_at = table.body.learned_at;
            now.since_ms(learned_at) < LARGER_TABLE_GRACE_MS && !learned_at.is_future_dated(now)
        });
        let stats = self.stats.propensity.clone();
        if stats.is_none()
            && recent.is_some_and(|table| size < table.body.training_size.min(MANY_EXAMPLES) / 4)
        {
            return Ok(None);
        }

        let examples = self.examples.read(store, &self.entries, &active.playbook).await?;
        let models =
            before.as_ref().map_or_else(Vec::new, |table| challenger_models(&active.playbook, table));
        let training_examples =
            self.examples.training_examples(store, &examples, (active, &models), &mut self.checks).await?;
        debug!(examples = examples.len(), impressions = training_examples.len(), "read the learner's sample");
        if training_examples.is_empty() && stats.is_none() {
            return Ok(None);
        }

        let mut central = None;
        if active.playbook.learning.model() == ModelChoice::Central {
            self.histories.update(store, &self.entries, active).await?;
            central = self.histories.train(store, active, now).await?;
        }
        let central = central.or_else(|| before.as_ref()?.supplement.central.clone());

        let outcomes = before.as_ref().map_or(0, |table| {
            let new = examples
                .iter()
                .filter(|example| example.offer.is_some() && example.matures_at > table.body.learned_at);
            // While nothing has left the sample, its size is exact.
            let is_complete = table.body.outcomes <= training_examples.len() as u64 && size < MANY_EXAMPLES;
            if is_complete { 0 } else { table.body.outcomes + new.count() as u64 }
        });
        let outcomes = outcomes.max(stats.as_ref().map_or(0, |stats| stats.rows));
        let outcomes = outcomes.max(training_examples.len() as u64);

        let supplement = TableSupplement { central, ..self.monitoring(active).await? };
        let mut checks = self.checks.clone();
        let mut last = before.clone();
        if std::mem::take(&mut self.missed_labels.are_material)
            && let Some(table) = &mut last
        {
            // A real change is detected again.
            Arc::make_mut(table).supplement.drift = Drift::default();
            checks = ChallengerChecks::new(None);
        }

        let playbook = Arc::clone(&active.playbook);
        let (table, checks) = run_blocking(move || {
            let training = Training {
                training_examples: &training_examples,
                online: stats.as_ref(),
                outcomes,
                previous: last.as_deref(),
                playbook: &playbook,
                now,
                supplement,
            };
            let table = training.run(&mut checks);
            (table, checks)
        })
        .await?;

        self.checks = checks;
        before.iter().for_each(|before| log_changes(before, &table));
        Ok(Some(table))
    }
}

fn log_changes(before: &InteractionTable, table: &InteractionTable) {
    if table.supplement.drift.has_changed_since(&before.supplement.drift) {
        info!("concept drift detected: older training examples now have less weight");
    }
    for scorer in table.supplement.miscalibrated() {
        if !before.supplement.miscalibrated().contains(scorer) {
            warn!(
                tier = scorer.tier().as_str(),
                "predictions are off by a factor of two: see `rapport learning show`"
            );
        }
    }
    let gain = table.body.check_result.gain;
    match (before.body.check_result.passes_check, table.body.check_result.passes_check) {
        (false, true) => info!(gain, "the learned model is active again"),
        (true, false) => warn!(gain, "the learned model failed its check: falling back to a lower tier"),
        _ => {}
    }
}
