//! Experiment reports: the lift of each arm.

use crate::cursor::{decode_hex, encode_hex, parse_store_cursor};
use crate::enums::{EnumStr, VerdictWord};
use crate::time::Time;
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
    pub fn from_phase(phase: &Phase) -> Self {
        PhaseAnswer {
            phase: phase.number,
            reason: phase.cause.description().to_owned(),
            started_at: Time(phase.started_at),
            ended_at: phase.ended_at.map(Time),
        }
    }
}

/// The control arm and page of an experiment report.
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
    /// Customers scanned so far, including those who had no decision in the experiment and so are in no arm.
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
    /// The arm's customers who were shown a top recommendation.
    pub shown: u64,
    /// The arm's customers who clicked a top recommendation.
    pub clicked: u64,
    /// The arm's customers who accepted a top recommendation.
    pub accepted: u64,
    /// The share of its customers that accepted.
    pub acceptance: f64,
    /// The lift in acceptance over the control arm; null for the control arm, and if fewer than five customers accepted.
    pub lift: Option<LiftAnswer>,
    /// A one-sentence summary of the result.
    pub told: String,
}

/// A lift relative to the control arm's rate: 0.1 means 10 % higher.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LiftAnswer {
    /// The point estimate.
    pub gain: f64,
    /// The lower bound of the 95 % confidence interval.
    pub from: f64,
    /// The upper bound of the 95 % confidence interval.
    pub to: f64,
    /// better, worse, or not_told_apart (not statistically significant).
    #[schemars(with = "VerdictWord")]
    pub verdict: EnumStr,
}

/// The counts so far. They are carried in the cursor, so that the last page has the totals and the server keeps no state.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ReportProgress {
    /// Customers scanned.
    #[serde(rename = "walked")]
    pub scanned: u64,
    /// By arm, in the order of the playbook.
    pub arms: Vec<ArmCounts>,
    #[serde(rename = "place")]
    position: Option<String>,
}

impl ReportProgress {
    /// Starts with zero counts for each arm.
    pub fn new(arm_count: usize) -> Self {
        ReportProgress { arms: vec![ArmCounts::default(); arm_count], ..ReportProgress::default() }
    }

    /// Decodes a cursor. Returns `None` if it is invalid or has a different number of arms.
    pub fn from_cursor(cursor: &str, arm_count: usize) -> Option<Self> {
        let progress: ReportProgress = serde_json::from_str(&decode_hex(cursor)?).ok()?;
        let position = progress.position.as_deref().map(parse_store_cursor);
        (progress.arms.len() == arm_count && matches!(position, Some(Ok(_)))).then_some(progress)
    }

    /// The position at which the scan resumes.
    pub fn position(&self) -> Option<ScanCursor> {
        self.position.clone().map(ScanCursor::from)
    }

    /// Builds the report, with a cursor that resumes at `next`.
    pub fn report(
        mut self,
        experiment: &Experiment,
        control: usize,
        next: Option<&ScanCursor>,
    ) -> ExperimentReport {
        self.position = next.map(|position| position.as_str().to_owned());
        let next_cursor = next.and_then(|_| serde_json::to_string(&self).ok()).map(|text| encode_hex(&text));
        let arms = experiment.arms.iter().zip(&self.arms).enumerate();
        let arm_report =
            |(ix, (arm, counts)): (usize, (&playbook::experiments::ExperimentArm, &ArmCounts))| {
                let lift = (ix != control).then(|| Lift::from_counts(counts, &self.arms[control])).flatten();
                ArmReport {
                    arm: Name::clone(&arm.id),
                    customers: counts.assigned,
                    shown: counts.shown,
                    clicked: counts.clicked,
                    accepted: counts.accepted,
                    acceptance: counts.acceptance_rate(),
                    told: summarise(
                        &arm.id,
                        counts,
                        lift.as_ref(),
                        (ix != control).then(|| &*experiment.arms[control].id),
                    ),
                    lift: lift.map(LiftAnswer::from_lift),
                }
            };
        ExperimentReport {
            experiment: Name::clone(&experiment.id),
            control: Name::clone(&experiment.arms[control].id),
            walked: self.scanned,
            arms: arms.map(arm_report).collect(),
            next_cursor,
        }
    }
}

impl LiftAnswer {
    fn from_lift(lift: Lift) -> Self {
        LiftAnswer { gain: lift.gain, from: lift.lower, to: lift.upper, verdict: lift.verdict().into() }
    }
}

/// A human-readable summary of an arm. `control` is `None` for the control arm itself.
fn summarise(arm: &str, counts: &ArmCounts, lift: Option<&Lift>, control: Option<&str>) -> String {
    let percent = |fraction: f64| format!("{:+.1} %", fraction * 100.0);
    let share =
        format!("{:.2} % of {} customers accepted", counts.acceptance_rate() * 100.0, counts.assigned);
    let Some(control) = control else { return format!("{arm}: {share}; the others are compared with it") };
    let Some(lift) = lift else {
        return format!("{arm}: {share}; too few have accepted to compare it with {control}");
    };
    let range = format!("{} to {}", percent(lift.lower), percent(lift.upper));
    let verdict = match lift.verdict() {
        verdict @ ("better" | "worse") => verdict,
        _ => "not statistically significant",
    };
    format!("{arm}: {share}, {} against {control} ({range}): {verdict}", percent(lift.gain))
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
    fn cursor_carries_the_counts_and_summaries_match_them() {
        let mut progress = ReportProgress::new(2);
        progress.arms[0] = ArmCounts { assigned: 10_000, shown: 9_000, clicked: 2_000, accepted: 1_000 };
        progress.arms[1] = ArmCounts { assigned: 10_000, shown: 9_000, clicked: 2_000, accepted: 1_200 };
        let first_page = progress.report(&experiment(), 0, Some(&ScanCursor::from("77".to_owned())));
        let cursor = first_page.next_cursor.expect("more pages follow");
        assert!(
            ReportProgress::from_cursor(&cursor, 3).is_none(),
            "the cursor has a different number of arms"
        );
        assert!(ReportProgress::from_cursor("zz", 2).is_none());
        let resumed = ReportProgress::from_cursor(&cursor, 2).expect("a valid cursor");
        assert_eq!(resumed.position().map(|position| position.as_str().to_owned()), Some("77".to_owned()));
        let final_page = resumed.report(&experiment(), 0, None);
        assert_eq!(final_page.next_cursor, None);
        let sentences: Vec<&str> = final_page.arms.iter().map(|arm| arm.told.as_str()).collect();
        assert_eq!(
            sentences,
            [
                "as-is: 10.00 % of 10000 customers accepted; the others are compared with it",
                "list: 12.00 % of 10000 customers accepted, +20.0 % against as-is (+10.9 % to +29.9 %): better",
            ]
        );
        assert_eq!(final_page.arms[1].lift.as_ref().map(|lift| &*lift.verdict), Some("better"));
        assert!(final_page.arms[0].lift.is_none());
    }
}
