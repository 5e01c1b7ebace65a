//! Periodic checks that report drift and apply experiments' stop rules.
//!
//! Each runs on one node after the counts have changed. An experiment is stopped by a [hold](playbook::base::hold), as in a
//! manual stop, and resumes when that is released.

use crate::counting::{FALLBACK_INTERVAL, MERGED_KEY, wait_for_change};
use crate::metrics;
use crate::results::counts::Activity;
use crate::results::drift::{BASELINE_DAYS, RECENT_DAYS, find_drifts};
use crate::results::kpis::{KpisBy, PeriodActivity};
use crate::results::offer_day::read_with_offers;
use crate::results::report::{Filter, ReportSubject, Span, sum_groups};
use crate::results::rows::{read_activity, read_groups};
use crate::results::summary::worsened_metric;
use engine::state::measurement::results::ReportKind;
use learning::active::PlaybookState;
use node_api::report::{DriftAnswer, GroupAnswer, ResultWord};
use node_delivery::gateway::holds::{HoldError, HoldRegistry};
use node_runtime::jobs::Job;
use node_runtime::routing::NodeState;
use node_web::Core;
use playbook::Timestamp;
use playbook::base::day::Day;
use playbook::base::hold::{Hold, HoldCause, HoldScope};
use playbook::experiments::{Experiment, Measure, StopRule};
use playbook::statistics::difference::Analysis;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use storage::{Store, StoreError};
use tracing::{info, warn};

/// The names of the jobs.
pub(crate) const EXPERIMENTS_JOB: &str = "experiments";
pub(crate) const DRIFT_JOB: &str = "drift";

/// The minimum interval between checks of experiments' stop rules.
const EXPERIMENT_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The minimum interval between drift checks. The rates cover weeks, so they change slowly.
const DRIFT_CHECK_INTERVAL: Duration = Duration::from_secs(600);

/// Starts the jobs that stop decided experiments and report drifting rates.
pub(crate) fn start_jobs(core: &Arc<Core>) {
    let after_counts = |name| {
        Job::periodic(name, FALLBACK_INTERVAL).watching(MERGED_KEY).retry_after(EXPERIMENT_CHECK_INTERVAL)
    };
    core.singleton(after_counts(EXPERIMENTS_JOB), async |core, job| {
        while let Some(active) = core.node.playbook() {
            let holds = (&*core.node, core.state::<HoldRegistry>());
            apply_stop_rules(&*core.store, holds, &active, (core.clock)()).await?;
            wait_for_change(job, EXPERIMENT_CHECK_INTERVAL).await;
        }
        Ok(())
    });
    core.singleton(after_counts(DRIFT_JOB), async |core, job| {
        let mut drifts = DriftWatch::default();
        while let Some(active) = core.node.playbook() {
            drifts
                .check(&*core.store, Day::from_timestamp((core.clock)(), &active.playbook.tenant.zone))
                .await?;
            wait_for_change(job, DRIFT_CHECK_INTERVAL).await;
        }
        Ok(())
    });
}

/// The drifts already reported, so that each is reported once.
#[derive(Default)]
pub struct DriftWatch(BTreeSet<[String; 3]>);

impl DriftWatch {
    /// Reports rates that have drifted or recovered.
    pub async fn check(&mut self, store: &dyn Store, today: Day) -> Result<(), StoreError> {
        let drifts = drifts_until(store, today).await?;
        metrics::set_drifted_rates(drifts.len());
        let name = |drift: &DriftAnswer| [drift.by.clone(), drift.id.clone(), drift.rate.clone()];
        for drift in drifts.iter().filter(|drift| !self.0.contains(&name(drift))) {
            let by = &*drift.by;
            let id = &*drift.id;
            let rate = &*drift.rate;
            let before = drift.before.rate;
            let now = drift.now.rate;
            warn!(by, id, rate, before, now, "a rate deviates from its baseline: see `rapport report kpis`");
        }
        let drifted: BTreeSet<_> = drifts.iter().map(name).collect();
        for [by, id, rate] in self.0.difference(&drifted) {
            info!(by, id, rate, "a rate is back at its baseline, or has settled at a new one");
        }
        self.0 = drifted;
        Ok(())
    }
}

/// Resets the gauge when the job moves to another node.
impl Drop for DriftWatch {
    fn drop(&mut self) {
        metrics::set_drifted_rates(0);
    }
}

/// The rates that deviate from their baseline in the week ending on `today`.
pub async fn drifts_until(store: &dyn Store, today: Day) -> Result<Vec<DriftAnswer>, StoreError> {
    let recent_from = today.plus(1 - RECENT_DAYS);
    let before = read_days(store, recent_from.plus(-BASELINE_DAYS), BASELINE_DAYS, KpisBy::Offer).await?;
    let recent = read_days(store, recent_from, RECENT_DAYS, KpisBy::Offer).await?;
    Ok(find_drifts(&before.total, &recent.total))
}

/// Reads the activity of `count` days, skipping days without any. Its offers are read only for a split `by` them.
pub async fn read_days(
    store: &dyn Store,
    from: Day,
    count: i32,
    by: KpisBy,
) -> Result<PeriodActivity, StoreError> {
    let mut days = PeriodActivity::default();
    for day in (0..count).map(|offset| from.plus(offset).to_string()) {
        let activity = match by {
            KpisBy::Offer => read_with_offers(store, &day).await?,
            _ => read_activity(store, &day).await?,
        };
        let Some(mut activity) = activity else { continue };
        // These reports show neither entries into journeys nor moves between stages, so those alone give a day no row.
        let entries = std::mem::take(&mut activity.entries);
        let moves = std::mem::take(&mut activity.stage_moves);
        if entries.is_empty() && moves.is_empty() || activity != Activity::default() {
            days.add(day, activity);
        }
    }
    Ok(days)
}

/// Stops conclusive or harmful experiments, according to their stop rules.
pub async fn apply_stop_rules(
    store: &dyn Store,
    (node, holds): (&NodeState, &HoldRegistry),
    active: &PlaybookState,
    now: Timestamp,
) -> Result<(), HoldError> {
    for outdated in active.holds.iter().filter(|hold| active.phases.is_outdated_stop(hold)) {
        match holds.release(&outdated.id(), node).await {
            Ok(_) | Err(HoldError::Unknown { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    let is_running = |experiment: &&Experiment| {
        let is_stopped = active.experiment_stop(&experiment.id).is_some();
        experiment.stop != StopRule::Never
            && experiment.enabled
            && experiment.until.is_none_or(|until| now < until)
            && !is_stopped
    };
    for experiment in active.playbook.experiments.iter().filter(is_running) {
        let Some(reason) = reason_to_stop(store, experiment, active).await? else { continue };
        let author = active.phases.stop_author(&experiment.id);
        let stop = Hold::new(HoldScope::Journey, &experiment.id, &author, &reason, now)
            .with_cause(HoldCause::Experiment);
        holds.hold(&stop, node).await?;
    }
    Ok(())
}

/// The reason to stop an experiment now, if any.
pub async fn reason_to_stop(
    store: &dyn Store,
    experiment: &Experiment,
    active: &PlaybookState,
) -> Result<Option<String>, StoreError> {
    let kind = ReportKind::Experiment;
    let id = &*experiment.id;
    let days =
        read_groups(store, kind.as_str(), &active.phases.report_id(&experiment.id), &Span::default()).await?;
    // Counts under the legacy exposure rule may be biased, so they must not stop an experiment.
    let groups = sum_groups(&days, &Span::default(), Filter { legacy: Some(false), ..Filter::default() });
    let subject = ReportSubject {
        kind,
        id,
        playbook: Some(&*active.playbook),
        days: None,
        analysis: Analysis::Sequential,
    };
    Ok(evaluate_stop_rule(experiment, &subject.compare(&groups, subject.control(&groups).as_deref())))
}

/// Applies an experiment's stop rule to its compared arms, of which the first is the control.
pub fn evaluate_stop_rule(experiment: &Experiment, arms: &[GroupAnswer]) -> Option<String> {
    let (control, arms) = arms.split_first().filter(|_| experiment.stop != StopRule::Never)?;
    let control = &control.id;
    let outcome_of =
        |arm: &GroupAnswer, metric: &str| arm.outcomes.get(metric).or(arm.responses.get(metric)).cloned();
    for (arm, guardrail) in
        arms.iter().flat_map(|arm| experiment.guardrails.iter().map(move |guardrail| (arm, guardrail)))
    {
        if let Some(worse) =
            outcome_of(arm, guardrail).and_then(|outcome| worsened_metric(guardrail, &outcome))
        {
            return Some(format!("the guardrail {worse} is worse in {} than in {control}", arm.id));
        }
    }
    let kpi = experiment.kpi.as_deref()?;
    let verdict = |arm: &GroupAnswer| match experiment.measure {
        Measure::Rate => outcome_of(arm, kpi)?.verdict,
        Measure::Amount => outcome_of(arm, kpi)?.money?.verdict,
    };
    let kpi = match experiment.measure {
        Measure::Rate => kpi.to_owned(),
        Measure::Amount => format!("the amount of {kpi}"),
    };
    let arm_with_verdict =
        |expected| arms.iter().find(|arm| verdict(arm) == Some(expected)).map(|arm| &arm.id);
    if let Some(arm) = arm_with_verdict(ResultWord::Worse) {
        return Some(format!("{kpi} is worse in {arm} than in {control}"));
    }
    let is_decided = |arm: &GroupAnswer| match verdict(arm) {
        Some(ResultWord::Better) => true,
        Some(ResultWord::Same) => experiment.margin.is_some(),
        _ => false,
    };
    if experiment.stop != StopRule::Decided || arms.is_empty() || !arms.iter().all(is_decided) {
        return None;
    }
    Some(match arm_with_verdict(ResultWord::Better) {
        Some(arm) => format!("{kpi} is better in {arm} than in {control}"),
        None => {
            format!("{kpi} is the same in all arms, within the margin of {:.1} %", experiment.margin? * 100.0)
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_api::report::OutcomeAnswer;

    #[test]
    fn stop_rules_stop_harmful_and_conclusive_experiments() {
        let check = |verdicts: &[ResultWord], margin, harmful: Option<&str>, decided: Option<&str>| {
            let group = |(number, verdict): (usize, Option<ResultWord>)| {
                let outcome = OutcomeAnswer { verdict, ..OutcomeAnswer::default() };
                let outcomes = [("purchase".to_owned(), outcome)].into();
                GroupAnswer { id: format!("arm-{number}"), outcomes, ..GroupAnswer::default() }
            };
            let arm_verdicts = std::iter::once(None).chain(verdicts.iter().copied().map(Some));
            let groups: Vec<GroupAnswer> = arm_verdicts.enumerate().map(group).collect();
            let experiment =
                |stop| Experiment { stop, margin, kpi: Some("purchase".into()), ..Experiment::default() };
            let reason = |stop| evaluate_stop_rule(&experiment(stop), &groups);
            assert_eq!(reason(StopRule::Harmful).as_deref(), harmful, "{verdicts:?}");
            assert_eq!(reason(StopRule::Decided).as_deref(), decided, "{verdicts:?}");
        };
        let better = "purchase is better in arm-1 than in arm-0";
        let worse = "purchase is worse in arm-2 than in arm-0";
        let same = "purchase is the same in all arms, within the margin of 5.0 %";
        check(&[], None, None, None);
        check(&[ResultWord::TooEarly], None, None, None);
        check(&[ResultWord::Better], None, None, Some(better));
        check(&[ResultWord::Better, ResultWord::TooEarly], None, None, None);
        check(&[ResultWord::TooEarly, ResultWord::Worse], None, Some(worse), Some(worse));
        check(&[ResultWord::Same, ResultWord::Same], None, None, None);
        check(&[ResultWord::Same, ResultWord::Same], Some(0.05), None, Some(same));
    }
}
