//! Derives the [phases of experiments](playbook::phases) from the recorded activations.
//!
//! A checkpoint is stored before each activation, so a node reads it and applies the active playbook. No write has to succeed
//! after the commit.

use crate::versions::catalogue_versions::authored_id;
use crate::{PlaybookError, Playbooks, run_blocking};
use compiler::source::Source;
use node_api::uses::{Breakage, ItemUser, NEW_PHASE};
use node_runtime::store::kv::Document;
use playbook::experiments::Experiment;
use playbook::holdout_phases::HoldoutPhases;
use playbook::phases::{ExperimentPhases, Phases};
use playbook::{Playbook, Timestamp};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use storage::{Activation, StoreError};
use tracing::warn;

const KEY: &str = "experiment phases";
/// Playbooks that are searched for the experiments of earlier releases: a year of daily activations.
const FORMER_PLAYBOOKS_MAX: usize = 366;
/// Their total size, so that a node starts within seconds.
const FORMER_BYTES_MAX: usize = 512 << 20;

/// Ends the warning of a phase whose `adjust_by` does not apply.
const NOT_ADJUSTED: &str = ". Its salt was used before, so adjust_by needs a new one";

/// The phases after a number of activations.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Checkpoint {
    activations: usize,
    phases: ExperimentPhases,
    #[serde(default, skip_serializing_if = "HoldoutPhases::is_untracked")]
    holdouts: HoldoutPhases,
}

impl Checkpoint {
    fn into_phases(self) -> Phases {
        Phases { experiments: self.phases, holdouts: self.holdouts }
    }
}

/// The experiments and holdouts whose counts would start again if `next` were activated.
pub(crate) fn new_phases(
    current: &Phases,
    active: &Playbook,
    next: &Playbook,
    now: Timestamp,
) -> Vec<Breakage> {
    let phases = with_playbook(current.clone(), next, now);
    let new_phase_warning = |experiment: &Experiment| {
        let before = current.for_experiment(&experiment.id).last()?;
        let phase =
            phases.for_experiment(&experiment.id).last().filter(|phase| phase.number > before.number)?;
        let text = format!(
            "phase {} starts, because {}; it counts from zero, and earlier phases stay readable{}",
            phase.number,
            phase.cause.description(),
            if experiment.adjust_by == phase.adjusted_by { "" } else { NOT_ADJUSTED }
        );
        Some(ItemUser::new("experiment", &experiment.id, None).breakage(NEW_PHASE, text))
    };
    let experiments = next.experiments.iter().filter_map(new_phase_warning);
    experiments.chain(new_holdout_phases(current.holdouts.clone(), active, next, now)).collect()
}

fn new_holdout_phases(
    mut phases: HoldoutPhases,
    active: &Playbook,
    next: &Playbook,
    now: Timestamp,
) -> Vec<Breakage> {
    phases.start_tracking();
    phases.activate("", active, now);
    let last_sequence = phases.all().last().map_or(0, |phase| phase.sequence);
    phases.activate("", next, now);
    let started = phases.all().iter().filter(|phase| phase.sequence > last_sequence);
    let warnings = started.filter(|phase| phase.number > 1 || phase.inherits_customers).map(|phase| {
        let text = format!(
            "phase {} starts, because {}; customers change groups, and earlier marketing may carry over. Earlier phases \
             stay readable{}",
            phase.number,
            phase.reason,
            if phase.definition.adjust_by == phase.adjusted_by { "" } else { NOT_ADJUSTED }
        );
        ItemUser::new("holdout", &phase.holdout, None).breakage(NEW_PHASE, text)
    });
    warnings.collect()
}

impl Playbooks {
    /// The phases while `playbook` is active. In a cluster its activation may not be recorded yet.
    pub(crate) async fn phases(
        &self,
        playbook: &Playbook,
        activations: &[Activation],
    ) -> Result<Arc<Phases>, PlaybookError> {
        let checkpoint = self.read_checkpoint(activations, Some(playbook)).await?;
        Ok(with_playbook(checkpoint.into_phases(), playbook, (self.clock)()))
    }

    /// Rejects a playbook that would start a phase whose `adjust_by` does not apply. A rollback may start one, which is not adjusted.
    pub(crate) async fn check_salts(
        &self,
        next: &Playbook,
        activations: &[Activation],
    ) -> Result<(), PlaybookError> {
        let is_adjusted = next.holdouts.iter().any(|holdout| holdout.adjust_by.is_some())
            || next.experiments.iter().any(|experiment| experiment.adjust_by.is_some());
        if !is_adjusted {
            return Ok(());
        }

        let current = self.read_checkpoint(activations, None).await?.into_phases();
        let phases = with_playbook(current.clone(), next, (self.clock)());

        let holdouts = next.holdouts.iter().filter(|holdout| {
            let number = |phases: &Phases| {
                phases
                    .holdouts
                    .all()
                    .iter()
                    .rfind(|phase| phase.holdout == holdout.id)
                    .map(|phase| phase.number)
            };
            phases.holdouts.adjusted_by(holdout) != holdout.adjust_by.as_ref()
                && number(&phases) != number(&current)
        });
        let experiments = next.experiments.iter().filter(|experiment| {
            let number =
                |phases: &Phases| phases.for_experiment(&experiment.id).last().map(|phase| phase.number);
            phases.adjusted_by(experiment) != experiment.adjust_by.as_ref()
                && number(&phases) != number(&current)
        });

        let holdouts = holdouts.map(|holdout| format!("holdout {}", holdout.id));
        let refused = Vec::from_iter(
            holdouts.chain(experiments.map(|experiment| format!("experiment {}", experiment.id))),
        );
        if refused.is_empty() { Ok(()) } else { Err(PlaybookError::SaltUsed(refused)) }
    }

    /// Brings the checkpoint up to date before an activation, and returns its phases.
    pub(crate) async fn checkpoint_phases(&self, active: Option<&Playbook>) -> Result<Phases, PlaybookError> {
        let activations = self.store.activations().await?;
        let checkpoint = self.read_checkpoint(&activations, active).await?;
        let first_at = Timestamp::from_ms(activations.first().map_or(0, |first| first.at_ms));
        // The counts so far become phase 1 of the active holdouts, so those have to be known.
        let may_track = active.is_some() || activations.is_empty();
        let advance = |stored: &mut Option<Checkpoint>| {
            stored.take_if(|stored| stored.activations < checkpoint.activations);
            let stored = stored.get_or_insert_with(|| checkpoint.clone());
            if may_track && stored.holdouts.is_untracked() {
                stored.holdouts.start_tracking();
                if let Some(active) = active {
                    stored.holdouts.activate(authored_id(&active.id), active, first_at);
                }
            }
            Ok::<_, StoreError>(stored.clone().into_phases())
        };
        Ok(self.checkpoint().update_option(advance).await?)
    }

    /// The stored checkpoint with the later activations applied. `compiled` saves compiling that playbook again.
    async fn read_checkpoint(
        &self,
        activations: &[Activation],
        compiled: Option<&Playbook>,
    ) -> Result<Checkpoint, PlaybookError> {
        let stored = self.checkpoint().peek().await?;
        let is_first = stored.is_none();
        let from_last =
            || Checkpoint { activations: activations.len().saturating_sub(1), ..Checkpoint::default() };
        let checkpoint = stored.unwrap_or_else(from_last);
        let applied = checkpoint.activations;
        let mut phases = checkpoint.into_phases();
        for Activation { playbook_id: id, at_ms } in activations.iter().skip(applied) {
            let at = Timestamp::from_ms(*at_ms);
            match compiled.filter(|playbook| authored_id(&playbook.id) == id) {
                Some(playbook) => phases.activate(id, playbook, at),
                None => match self.by_id_if_readable(id).await? {
                    Some(playbook) => phases.activate(id, &playbook, at),
                    None => warn!(playbook = id, "experiment phases skip a playbook that does not compile"),
                },
            }
        }
        if is_first {
            self.add_earlier_experiments(&mut phases, activations).await?;
        }
        Ok(Checkpoint {
            activations: applied.max(activations.len()),
            phases: phases.experiments,
            holdouts: phases.holdouts,
        })
    }

    /// Earlier releases counted everything under the experiment's id. Those counts become phase 1, even for removed experiments.
    async fn add_earlier_experiments(
        &self,
        phases: &mut Phases,
        activations: &[Activation],
    ) -> Result<(), PlaybookError> {
        let mut bytes = 0;
        for pair in activations.windows(2).rev().take(FORMER_PLAYBOOKS_MAX) {
            let id = &pair[0].playbook_id;
            let period = [pair[0].at_ms, pair[1].at_ms].map(Timestamp::from_ms);
            let Some(row) = crate::versions::stored::read_if_intact(&*self.store, id).await? else {
                continue;
            };
            bytes += row.body.len();
            if bytes > FORMER_BYTES_MAX {
                break;
            }
            match run_blocking(move || Source::from_canonical(&row.body).map(|source| source.experiments))
                .await?
            {
                Ok(experiments) => {
                    experiments.iter().for_each(|experiment| {
                        phases.backdate(experiment.id.value.as_str().into(), id, period);
                    });
                }
                Err(error) => warn!(playbook = %id, %error, "can't read the experiments of a playbook"),
            }
        }
        Ok(())
    }

    fn checkpoint(&self) -> Document<'_, Checkpoint> {
        Document::new(&*self.store, KEY)
    }
}

/// The phases after an activation of `playbook`.
pub(crate) fn with_playbook(mut phases: Phases, playbook: &Playbook, at: Timestamp) -> Arc<Phases> {
    phases.activate(authored_id(&playbook.id), playbook, at);
    Arc::new(phases)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::PlaybookFiles;
    use storage::{Memory, Store};

    const BASE: &str = "kpi: {active: clv}\ntags: [{id: age, type: int}]\noffers: [{id: a, channels: [app], value: {clv: '1'}}]\n";

    #[actix_web::test]
    async fn the_counts_of_an_earlier_release_are_phase_one() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let playbooks = Playbooks::new(Arc::clone(&store), Arc::new(|| Timestamp::from_ms(9)));
        let mut compiled = Vec::new();
        for (count, experiment) in (0..).zip(["id: gone, salt: a", "id: kept, salt: a", "id: kept, salt: b"])
        {
            let text = format!(
                "{BASE}experiments: [{{{experiment}, arms: [{{id: a, share: 0.5}}, {{id: b, share: 0.5}}]}}]"
            );
            let files: PlaybookFiles = vec![("all.yaml".to_owned(), text)];
            let playbook = playbooks.accept(files.into()).await.expect("valid").playbook;
            let activation = Activation { playbook_id: playbook.id.to_string(), at_ms: 0 };
            store.activate(activation, count).await.expect("recorded");
            compiled.push(playbook);
        }
        let phases = playbooks.checkpoint_phases(None).await.expect("stored");
        assert_eq!(&*phases.report_id(&"kept".into()), "kept");
        let reused = with_playbook(phases, &compiled[0], Timestamp::from_ms(9));
        assert_eq!(&*reused.report_id(&"gone".into()), "gone#phase2");
    }
}
