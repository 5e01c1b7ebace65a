//! What the arms of an experiment gained.

use crate::cursor::{decode_hex, encode_hex, parse_store_cursor};
use crate::time::Time;
use crate::words::{VerdictWord, Word};
use learning::lift::{ArmCounts, Lift};
use playbook::Name;
use playbook::experiments::Experiment;
use playbook::phases::Phase;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use storage::ScanCursor;

/// A period in which an experiment's definition stayed the same. Each has its own counts.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PhaseAnswer {
    /// Its number, from 1.
    pub phase: u32,
    /// Why it started.
    pub reason: String,
    /// When it started.
    pub started_at: Time,
    /// When it ended; null for the current phase.
    pub ended_at: Option<Time>,
}

impl PhaseAnswer {
    /// The API form of a phase.
    pub fn of(phase: &Phase) -> Self {
        PhaseAnswer {
            phase: phase.number,
            reason: phase.cause.description().to_owned(),
            started_at: Time(phase.started_at),
            ended_at: phase.ended_at.map(Time),
        }
    }
}

/// Where the report goes on, and what to compare with.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReportQuery {
    /// The arm that the others are compared with; default: the first of the playbook.
    pub control: Option<String>,
    /// `next_cursor` of the previous page.
    pub cursor: Option<String>,
}

/// The lift of an experiment's arms among the customers scanned so far. The page without a `next_cursor` has
/// the final result.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ExperimentReport {
    /// The experiment.
    pub experiment: Name,
    /// The arm that the others are compared with.
    pub control: Name,
    /// Customers scanned so far; those who never came to a decision in it are in no arm.
    pub walked: u64,
    /// Each arm, in the order of the playbook.
    pub arms: Vec<ArmReport>,
    /// Cursor of the next page; null: this was the last.
    pub next_cursor: Option<String>,
}

/// An arm.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ArmReport {
    /// Its id.
    pub arm: Name,
    /// Customers assigned to it who received a decision.
    pub customers: u64,
    /// Of those, shown a top recommendation.
    pub shown: u64,
    /// Of those, clicking one.
    pub clicked: u64,
    /// Of those, accepting one.
    pub accepted: u64,
    /// The share of its customers that accepted.
    pub acceptance: f64,
    /// What it gained in acceptances over the control arm; null for that arm, and where fewer than five
    /// accepted.
    pub lift: Option<LiftAnswer>,
    /// The same in a sentence.
    pub told: String,
}

/// A gain, as parts of the control arm's share: 0.1 is a tenth more.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LiftAnswer {
    /// The point estimate.
    pub gain: f64,
    /// The lower end of the 95 % interval.
    pub from: f64,
    /// The upper end of the 95 % interval.
    pub to: f64,
    /// better, worse, or not_told_apart from chance.
    #[schemars(with = "VerdictWord")]
    pub verdict: Word,
}

/// What was counted so far: travels in the cursor, so that the last part tells it all and nobody keeps
/// anything meanwhile.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ReportProgress {
    /// Customers looked at.
    pub walked: u64,
    /// By arm, in the order of the playbook.
    pub arms: Vec<ArmCounts>,
    place: Option<String>,
}

impl ReportProgress {
    /// Nothing yet, for so many arms.
    pub fn begin(arms: usize) -> Self {
        ReportProgress { arms: vec![ArmCounts::default(); arms], ..ReportProgress::default() }
    }

    /// What a cursor holds, for so many arms; `None`: it is none of ours.
    pub fn read(cursor: &str, arms: usize) -> Option<Self> {
        let progress: ReportProgress = serde_json::from_str(&decode_hex(cursor)?).ok()?;
        let place = progress.place.as_deref().map(parse_store_cursor);
        (progress.arms.len() == arms && matches!(place, Some(Ok(_)))).then_some(progress)
    }

    /// Where the scan goes on.
    pub fn place(&self) -> Option<ScanCursor> {
        self.place.clone().map(ScanCursor::from)
    }

    /// The report, and the cursor that goes on at `next`.
    pub fn report(
        mut self,
        experiment: &Experiment,
        control: usize,
        next: Option<&ScanCursor>,
    ) -> ExperimentReport {
        self.place = next.map(|place| place.as_str().to_owned());
        let next_cursor = next.and_then(|_| serde_json::to_string(&self).ok()).map(|text| encode_hex(&text));
        let arms = experiment.arms.iter().zip(&self.arms).enumerate();
        let of = |(ix, (arm, counts)): (usize, (&playbook::experiments::ExperimentArm, &ArmCounts))| {
            let lift = (ix != control).then(|| Lift::from_counts(counts, &self.arms[control])).flatten();
            ArmReport {
                arm: Name::clone(&arm.id),
                customers: counts.assigned,
                shown: counts.shown,
                clicked: counts.clicked,
                accepted: counts.accepted,
                acceptance: counts.acceptance_rate(),
                told: sentence(
                    &arm.id,
                    counts,
                    lift.as_ref(),
                    (ix != control).then(|| &*experiment.arms[control].id),
                ),
                lift: lift.map(LiftAnswer::of),
            }
        };
        ExperimentReport {
            experiment: Name::clone(&experiment.id),
            control: Name::clone(&experiment.arms[control].id),
            walked: self.walked,
            arms: arms.map(of).collect(),
            next_cursor,
        }
    }
}

impl LiftAnswer {
    fn of(lift: Lift) -> Self {
        LiftAnswer { gain: lift.gain, from: lift.lower, to: lift.upper, verdict: lift.verdict().into() }
    }
}

/// A sentence for people. `control`: what it is compared with; `None` for that arm itself.
fn sentence(arm: &str, counts: &ArmCounts, lift: Option<&Lift>, control: Option<&str>) -> String {
    let percent = |part: f64| format!("{:+.1} %", part * 100.0);
    let share =
        format!("{:.2} % of {} customers accepted", counts.acceptance_rate() * 100.0, counts.assigned);
    let Some(control) = control else { return format!("{arm}: {share}; the others are compared with it") };
    let Some(lift) = lift else {
        return format!("{arm}: {share}; too few have accepted to compare it with {control}");
    };
    let range = format!("{} to {}", percent(lift.lower), percent(lift.upper));
    match lift.verdict() {
        "better" => format!("{arm}: {share}, {} against {control} ({range}): better", percent(lift.gain)),
        "worse" => format!("{arm}: {share}, {} against {control} ({range}): worse", percent(lift.gain)),
        _ => {
            format!(
                "{arm}: {share}, {} against {control} ({range}): not statistically significant",
                percent(lift.gain)
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::experiments::ExperimentArm;

    fn experiment() -> Experiment {
        let arm = |id: &str, upto_bucket| ExperimentArm {
            id: id.into(),
            upto_bucket,
            explore: None,
            list: vec![],
            levers: vec![],
            content: std::collections::BTreeMap::new(),
            variants: std::collections::BTreeMap::new(),
        };
        Experiment {
            id: "x".into(),
            salt: "x".into(),
            ramp_buckets: 10_000,
            enabled: true,
            arms: vec![arm("as-is", 5_000), arm("list", 10_000)],
            ..Experiment::default()
        }
    }

    #[test]
    fn the_counts_travel_in_the_cursor_and_the_sentences_say_what_they_mean() {
        let mut progress = ReportProgress::begin(2);
        progress.arms[0] = ArmCounts { assigned: 10_000, shown: 9_000, clicked: 2_000, accepted: 1_000 };
        progress.arms[1] = ArmCounts { assigned: 10_000, shown: 9_000, clicked: 2_000, accepted: 1_200 };
        let part = progress.report(&experiment(), 0, Some(&ScanCursor::from("77".to_owned())));
        let cursor = part.next_cursor.expect("it goes on");
        assert!(ReportProgress::read(&cursor, 3).is_none(), "another experiment's");
        assert!(ReportProgress::read("zz", 2).is_none());
        let goes_on = ReportProgress::read(&cursor, 2).expect("ours");
        assert_eq!(goes_on.place().map(|place| place.as_str().to_owned()), Some("77".to_owned()));
        let whole = goes_on.report(&experiment(), 0, None);
        assert_eq!(whole.next_cursor, None);
        let sentences: Vec<&str> = whole.arms.iter().map(|arm| arm.told.as_str()).collect();
        assert_eq!(
            sentences,
            [
                "as-is: 10.00 % of 10000 customers accepted; the others are compared with it",
                "list: 12.00 % of 10000 customers accepted, +20.0 % against as-is (+10.9 % to +29.9 %): better",
            ]
        );
        assert_eq!(whole.arms[1].lift.as_ref().map(|lift| &*lift.verdict), Some("better"));
        assert!(whole.arms[0].lift.is_none());
    }
}
