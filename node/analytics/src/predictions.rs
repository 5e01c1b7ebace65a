//! Trains the models that predict an outcome, from the rows that the node has frozen. For the algorithm, see [`training::prediction`].
//!
//! A singleton job does what is due: it freezes a sample at each cut-off, and trains once a sample's window has closed. Every step can be
//! repeated, so another node takes over by starting it again.

pub mod report;
mod rows;
pub(crate) mod runs;

use crate::counting::FALLBACK_INTERVAL;
use crate::learner::run_blocking;
use node_playbooks::publishing::trained_models::TreesPublication;
use node_playbooks::{PlaybookError, Playbooks};
use node_runtime::jobs::{Job, JobResult};
use node_web::Core;
use node_web::event_days::{self, data_end};
use playbook::base::day::Day;
use playbook::predictions::Prediction;
use playbook::{Playbook, Timestamp};
use report::{Findings, trees_edit};
use runs::{JOB, LATE_MS, LastTraining, ModelRuns, PredictionRuns};
use std::sync::Arc;
use std::time::Duration;
use tracing::{info, warn};
use training::prediction::{Trees, train};

/// A failed pass has usually read many customers.
const RETRY_AFTER: Duration = Duration::from_secs(10);

pub(crate) fn start_job(core: &Arc<Core>) {
    let job = Job::periodic(JOB, FALLBACK_INTERVAL).watching(JOB).retry_after(RETRY_AFTER);
    core.singleton(job, async |core, _| {
        let Some(active) = core.node.playbook() else { return Ok(()) };
        for prediction in &active.playbook.predictions {
            Box::pin(do_what_is_due(core, prediction, &active.playbook)).await?;
        }
        Ok(())
    });
}

async fn do_what_is_due(core: &Core, prediction: &Prediction, playbook: &Arc<Playbook>) -> JobResult {
    let now = (core.clock)();
    let stored = PredictionRuns::document(&*core.store).peek_or_default().await?;
    let mut runs = stored.of(prediction, now);
    runs.plan_cut_off(now);
    // Most passes have nothing to do, and need no consensus to find that out.
    if stored.get(prediction) != Some(&runs) {
        runs = update(core, prediction, |runs| runs.plan_cut_off(now)).await?;
    }

    // A new row replaces the oldest, so training comes first.
    if runs.is_requested || runs.has_new_period(now.plus_ms(-LATE_MS)) {
        let until = labelled_until(core, prediction, playbook, now).await?;
        if runs.is_requested || runs.has_new_period(until) {
            train_and_publish(core, prediction, playbook, &runs.closed_cut_offs(until)).await?;
        }
    }
    if let Some(cut_off) = runs.unfinished_cut_off() {
        let customers = rows::freeze(core, prediction, playbook, cut_off).await?;
        info!(model = %prediction.id, customers, "froze the inputs of a prediction");
        update(core, prediction, |runs| runs.finish_cut_off(cut_off, customers, (core.clock)())).await?;
    }
    Ok(())
}

/// The time before which all outcomes are known. A missing file would otherwise teach that everybody falls silent, or that nobody does.
async fn labelled_until(
    core: &Core,
    prediction: &Prediction,
    playbook: &Playbook,
    now: Timestamp,
) -> JobResult<Timestamp> {
    let own_type =
        playbook.results.outcome(&prediction.target.outcome).and_then(|outcome| outcome.event_type());
    let rounds = playbook.stage_rounds().filter(|_| prediction.reached.is_some());
    let decides_outcome = |kind: &str| {
        own_type.is_some_and(|own| **own == *kind) || rounds.is_some_and(|(_, inputs)| inputs.has_event(kind))
    };

    let zone = &playbook.tenant.zone;
    let mut types = event_days::read(core).await?;
    types.retain(|kind, _| decides_outcome(kind));
    let ends = types.values().filter_map(|days| data_end(days, Day::from_timestamp(now, zone)));
    Ok(ends.map(|end| end.start(zone)).fold(now.plus_ms(-LATE_MS), Timestamp::min))
}

async fn train_and_publish(
    core: &Core,
    prediction: &Prediction,
    playbook: &Arc<Playbook>,
    cut_offs: &[Timestamp],
) -> JobResult {
    let stored = rows::collect(core, prediction, playbook, cut_offs).await?;
    let (id, playbook) = (prediction.id.clone(), Arc::clone(playbook));
    let (periods, findings, trees) = run_blocking(move || {
        let prediction = playbook.prediction(&id).expect("the same playbook");
        let periods = stored.results(prediction);
        let set = stored.into_training_set(prediction, &playbook);
        let training = train(prediction, &playbook, set);
        (periods, Findings::new(&training, prediction, &playbook), training.trees)
    })
    .await?;

    let findings = match trees {
        Some(trees) => publish(core, prediction, &trees, findings).await?,
        None => findings,
    };
    info!(model = %prediction.id, result = findings.result, "trained a prediction");
    let last = LastTraining { at: (core.clock)(), findings };
    update(core, prediction, |runs| runs.finish_training(cut_offs, &periods, last.clone())).await?;
    Ok(())
}

async fn publish(
    core: &Core,
    prediction: &Prediction,
    trees: &Trees,
    findings: Findings,
) -> JobResult<Findings> {
    let edit = trees_edit(&prediction.id, trees);
    let playbooks = core.state::<Playbooks>();
    Ok(match playbooks.publish_trees(edit, trees.model.fingerprint, &core.router).await {
        Ok(TreesPublication::Published) => findings.concluded("published", "They are published."),
        Ok(TreesPublication::Submitted(draft)) => {
            findings.concluded("submitted", &format!("They wait for approval in the draft {draft}."))
        }
        Ok(TreesPublication::Known) => {
            findings.concluded("known", "The same trees were submitted before, and are not published again.")
        }
        Err(error) if error.is_transient() || matches!(error, PlaybookError::OutdatedBase { .. }) => {
            return Err(error.into());
        }
        Err(error) => {
            warn!(model = %prediction.id, %error, "new trees could not be published");
            findings.concluded("failed", &format!("They could not be published: {error}."))
        }
    })
}

/// Returns the changed record.
pub(crate) async fn update(
    core: &Core,
    prediction: &Prediction,
    change: impl Fn(&mut ModelRuns) + Sync,
) -> Result<ModelRuns, storage::StoreError> {
    let now = (core.clock)();
    let change_one = |all: &mut PredictionRuns| {
        let mut runs = all.of(prediction, now);
        change(&mut runs);
        all.put(prediction, runs.clone(), now);
        runs
    };
    PredictionRuns::document(&*core.store).update(change_one).await
}
