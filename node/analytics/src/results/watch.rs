//! Periodic checks that report drift and apply experiments' stop rules.
//!
//! Each runs on one node after the counts have changed. An experiment is stopped by a [hold](playbook::base::hold), as in a
//! manual stop, and resumes when that is released.

use crate::counting::{FALLBACK_INTERVAL, MERGED_KEY, wait_for_change};
use crate::metrics;
use crate::results::counts::Activity;
use crate::results::drift::{NEW_DAYS, OLD_DAYS, find_drifts};
use crate::results::report::{Filter, Reported, Span, add_up};
use crate::results::rows::{activity_of, groups_of};
use crate::results::summary::worse_figure;
use engine::customer::results::ReportKind;
use learning::active::PlaybookState;
use node_api::report::{DriftAnswer, GroupAnswer, ResultWord};
use node_delivery::gateway::holds::{HoldError, HoldRegistry};
use node_runtime::jobs::Job;
use node_runtime::routing::NodeState;
use node_web::Core;
use playbook::Timestamp;
use playbook::base::day::Day;
use playbook::base::hold::{Hold, HoldScope};
use playbook::experiments::{Experiment, Measure, StopRule};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use storage::{Store, StoreError};
use tracing::{info, warn};

/// The names of the jobs.
pub(crate) const EXPERIMENTS: &str = "experiments";
pub(crate) const DRIFT: &str = "drift";

/// How often experiments that stop by themselves are checked, at most.
const EXPERIMENTS_EVERY: Duration = Duration::from_secs(5);
/// How often rates are checked for drift, at most. They are rates of weeks.
const DRIFTS_EVERY: Duration = Duration::from_secs(600);

/// Starts the jobs that stop decided experiments and report drifting rates.
pub(crate) fn start_jobs(core: &Arc<Core>) {
    let after_counts =
        |name| Job::periodic(name, FALLBACK_INTERVAL).watching(MERGED_KEY).retry_after(EXPERIMENTS_EVERY);
    core.singleton(after_counts(EXPERIMENTS), async |core, job| {
        while let Some(active) = core.node.playbook() {
            let holds = (&*core.node, core.state::<HoldRegistry>());
            stop_decided(&*core.store, holds, &active, (core.clock)()).await?;
            wait_for_change(job, EXPERIMENTS_EVERY).await;
        }
        Ok(())
    });
    core.singleton(after_counts(DRIFT), async |core, job| {
        let mut drifts = DriftWatch::default();
        while let Some(active) = core.node.playbook() {
            drifts
                .look(&*core.store, Day::from_timestamp((core.clock)(), &active.playbook.tenant.zone))
                .await?;
            wait_for_change(job, DRIFTS_EVERY).await;
        }
        Ok(())
    });
}

/// The drifts already reported, so that each is reported once.
#[derive(Default)]
pub struct DriftWatch(BTreeSet<[String; 3]>);

impl DriftWatch {
    /// Reports rates that have drifted or recovered.
    pub async fn look(&mut self, store: &dyn Store, today: Day) -> Result<(), StoreError> {
        let drifts = drifts_until(store, today).await?;
        metrics::set_drifted_rates(drifts.len());
        let name = |drift: &DriftAnswer| [drift.by.clone(), drift.id.clone(), drift.rate.clone()];
        for drift in drifts.iter().filter(|drift| !self.0.contains(&name(drift))) {
            let (by, id, rate) = (&*drift.by, &*drift.id, &*drift.rate);
            let (before, now) = (drift.before.rate, drift.now.rate);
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

/// Another node checks now.
impl Drop for DriftWatch {
    fn drop(&mut self) {
        metrics::set_drifted_rates(0);
    }
}

/// Rates that left what they were in the week up to this day.
pub async fn drifts_until(store: &dyn Store, today: Day) -> Result<Vec<DriftAnswer>, StoreError> {
    let count = (NEW_DAYS + OLD_DAYS) as i32;
    let days = days_of(store, today.plus(1 - count), count).await?;
    Ok(find_drifts(&days, today.plus(1 - NEW_DAYS as i32)))
}

/// What happened on so many days, as far as anything did.
pub async fn days_of(
    store: &dyn Store,
    from: Day,
    count: i32,
) -> Result<Vec<(String, Activity)>, StoreError> {
    let mut days = Vec::new();
    for day in (0..count).map(|after| from.plus(after).to_string()) {
        days.extend(activity_of(store, &day).await?.map(|activity| (day, activity)));
    }
    Ok(days)
}

/// Stops the experiments of the playbook that are decided, or do harm, where their rule asks for it.
pub async fn stop_decided(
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
    let is_running = |one: &&Experiment| {
        let is_stopped = active.experiment_stop(&one.id).is_some();
        one.stop != StopRule::Never && one.enabled && one.until.is_none_or(|until| now < until) && !is_stopped
    };
    for experiment in active.playbook.experiments.iter().filter(is_running) {
        let Some(reason) = reason_to_stop(store, experiment, active).await? else { continue };
        let stop = Hold {
            // For nodes of older versions, see the field `of_experiment`.
            scope: HoldScope::Journey,
            subject: experiment.id.clone(),
            reason: reason.into(),
            by: active.phases.stop_author(&experiment.id),
            at: now,
            marketing_only: false,
            stops_experiment: true,
            is_recovery: false,
        };
        holds.hold(&stop, node).await?;
    }
    Ok(())
}

/// Why an experiment is to stop by now; `None`: it is not.
pub async fn reason_to_stop(
    store: &dyn Store,
    experiment: &Experiment,
    active: &PlaybookState,
) -> Result<Option<String>, StoreError> {
    let (kind, id) = (ReportKind::Experiment, &*experiment.id);
    let days =
        groups_of(store, kind.as_str(), &active.phases.report_id(&experiment.id), &Span::default()).await?;
    // Counts of the earlier exposure rule may be biased, and stop nothing.
    let groups = add_up(&days, &Span::default(), Filter { legacy: Some(false), ..Filter::default() });
    let reported = Reported { kind, id, playbook: Some(&*active.playbook), days: None };
    Ok(why_stop(experiment, &reported.compare(&groups, reported.control(&groups).as_deref())))
}

/// Applies an experiment's stop rule to its compared arms, of which the first is the control.
pub fn why_stop(experiment: &Experiment, arms: &[GroupAnswer]) -> Option<String> {
    let (control, arms) = arms.split_first().filter(|_| experiment.stop != StopRule::Never)?;
    let control = &control.id;
    let figures = |arm: &GroupAnswer, what: &str| arm.outcomes.get(what).or(arm.responses.get(what)).cloned();
    for (arm, guardrail) in
        arms.iter().flat_map(|arm| experiment.guardrails.iter().map(move |one| (arm, one)))
    {
        if let Some(worse) = figures(arm, guardrail).and_then(|outcome| worse_figure(guardrail, &outcome)) {
            return Some(format!("the guardrail {worse} is worse in {} than in {control}", arm.id));
        }
    }
    let kpi = experiment.kpi.as_deref()?;
    let verdict = |arm: &GroupAnswer| match experiment.measure {
        Measure::Rate => figures(arm, kpi)?.verdict,
        Measure::Amount => figures(arm, kpi)?.money?.verdict,
    };
    let kpi = match experiment.measure {
        Measure::Rate => kpi.to_owned(),
        Measure::Amount => format!("the amount of {kpi}"),
    };
    let arm_that_is = |word| arms.iter().find(|arm| verdict(arm) == Some(word)).map(|arm| &arm.id);
    if let Some(arm) = arm_that_is(ResultWord::Worse) {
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
    Some(match arm_that_is(ResultWord::Better) {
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
    fn a_rule_stops_what_is_harmful_and_what_is_decided() {
        let check = |verdicts: &[ResultWord], margin, harmful: Option<&str>, decided: Option<&str>| {
            let group = |(number, verdict): (usize, Option<ResultWord>)| {
                let outcome = OutcomeAnswer { verdict, ..OutcomeAnswer::default() };
                let outcomes = [("purchase".to_owned(), outcome)].into();
                GroupAnswer { id: format!("arm-{number}"), outcomes, ..GroupAnswer::default() }
            };
            let all = std::iter::once(None).chain(verdicts.iter().copied().map(Some));
            let groups: Vec<GroupAnswer> = all.enumerate().map(group).collect();
            let experiment =
                |stop| Experiment { stop, margin, kpi: Some("purchase".into()), ..Experiment::default() };
            let why = |stop| why_stop(&experiment(stop), &groups);
            assert_eq!(why(StopRule::Harmful).as_deref(), harmful, "{verdicts:?}");
            assert_eq!(why(StopRule::Decided).as_deref(), decided, "{verdicts:?}");
        };
        let (better, worse) =
            ("purchase is better in arm-1 than in arm-0", "purchase is worse in arm-2 than in arm-0");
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
