//! Runs what-ifs in the background: a preflight's comparison on a sample of customers, then a backtest. Both are bounded in time.

use super::backtest_run::{DecisionSpan, replay};
use crate::http::backtest::report;
use engine::decision::Revision;
use engine::forecast::comparison::{PlaybookComparison, TopOfferSums};
use learning::active::PlaybookState;
use node_api::backtest::OfferShift;
use node_api::scan::ScanPage;
use node_api::what_if::{
    BeforeAndAfter, KpiShift, UnderservedShift, WhatIfAnswer, WhatIfSample, WhatIfState,
};
use node_web::Core;
use node_web::error::Problem;
use node_web::masks::counts::Rounding;
use node_web::scan::fold_page;
use node_web::tasks::{Concurrency, Task, TaskKind, TaskState};
use parking_lot::Mutex;
use playbook::Name;
use playbook::base::version::ClusterVersion;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Maximum concurrent what-ifs. Starting another one stops the oldest.
const RUNNING_MAX: usize = 2;
/// What-ifs whose results are kept.
const RETAINED_RUNS_MAX: usize = 32;
/// The sample always reaches the minimum, and grows towards the maximum until `SAMPLE_TIME` is over.
const CUSTOMERS_MIN: u64 = 200;
const CUSTOMERS_MAX: u64 = 10_000;
const SAMPLE_TIME: Duration = Duration::from_secs(5);
/// Customers between two checks of the time limit. With a large catalogue, each takes many milliseconds.
const PAGE_ROWS: usize = 32;
/// Backtest sizes, as hours and decisions. Each is tried in turn for [`BACKTEST_TIME`] until one completes.
const BACKTESTS: [(u32, usize); 3] = [(720, 10_000), (24, 3_000), (1, 1_000)];
const BACKTEST_TIME: Duration = Duration::from_secs(20);

pub static WHAT_IFS: TaskKind<WhatIf> =
    TaskKind::new("what_if", Concurrency::Newest(RUNNING_MAX), RETAINED_RUNS_MAX);

#[derive(Clone, Serialize, Deserialize)]
pub struct WhatIf {
    /// The results are masked for this caller, so nobody else gets them.
    pub owner: String,
    /// Without the id and the state, which belong to the task.
    results: WhatIfAnswer,
}

/// Starts a comparison of a baseline and a candidate.
pub async fn start(
    core: Arc<Core>,
    owner: &str,
    playbooks: [PlaybookState; 2],
    rounding: Rounding,
    not_evaluated: Vec<String>,
) -> Result<Task<WhatIf>, Problem> {
    let results = WhatIfAnswer {
        baseline: Name::clone(&playbooks[0].playbook.id),
        not_evaluated,
        ..WhatIfAnswer::default()
    };
    let work = async move |core: &Core, output: &Mutex<WhatIf>| {
        Box::pin(run(core, output, playbooks, rounding)).await
    };
    Box::pin(WHAT_IFS.start(core, WhatIf { owner: owner.to_owned(), results }, work)).await
}

pub fn to_response(task: Task<WhatIf>) -> WhatIfAnswer {
    let (state, detail) = match task.state {
        TaskState::Running => (WhatIfState::Running, None),
        TaskState::Done => (WhatIfState::Done, None),
        TaskState::Stopped => (WhatIfState::Stopped, None),
        TaskState::Failed(detail) => (WhatIfState::Failed, Some(detail)),
    };
    WhatIfAnswer { what_if: task.id, state, detail, ..task.output.results }
}

async fn run(
    core: &Core,
    output: &Mutex<WhatIf>,
    playbooks: [PlaybookState; 2],
    rounding: Rounding,
) -> Result<(), Problem> {
    let now = (core.clock)();
    let started = Instant::now();
    let mut comparison =
        PlaybookComparison::new(playbooks.clone(), Revision::for_version(ClusterVersion::active()));
    let mut cursor = None;
    loop {
        let count = move |comparison: &mut PlaybookComparison, customer| comparison.count(customer, now);
        let (counted, _, next) =
            fold_page(core, ScanPage::full_range(cursor, PAGE_ROWS), comparison, count).await?;
        (comparison, cursor) = (counted, next.map(Into::into));
        let target = if started.elapsed() < SAMPLE_TIME { CUSTOMERS_MAX } else { CUSTOMERS_MIN };
        if cursor.is_none() || comparison.customers >= target {
            break;
        }
    }
    let complete = cursor.is_none();
    let sample = core.blocking_pool.run(move || summarise(&comparison, complete, rounding)).await?;
    output.lock().results.sample = Some(sample);
    for (hours, decisions_max) in BACKTESTS {
        let span = DecisionSpan {
            from: now.plus_ms(i64::from(hours) * -3_600_000),
            to: now.plus_ms(1),
            decisions_max,
        };
        if let Ok(summary) =
            timeout(BACKTEST_TIME, replay(playbooks.clone(), span, &*core.store, |_| {})).await
        {
            let results = &mut output.lock().results;
            (results.backtest, results.backtest_hours) = (Some(report(&summary?)), Some(hours));
            break;
        }
    }
    Ok(())
}

fn summarise(comparison: &PlaybookComparison, complete: bool, rounding: Rounding) -> WhatIfSample {
    let mean = |sum: &dyn Fn(&TopOfferSums) -> f64| {
        let [before, after] = [0, 1].map(|side| {
            // Scaled to the rounded counts, so that the values of a few customers vanish with their count.
            let scaled = |sums: &TopOfferSums| {
                sum(sums) * rounding.apply(sums.decisions) as f64 / sums.decisions.max(1) as f64
            };
            let mean = comparison.offers.values().fold(0.0, |total, sides| total + scaled(&sides[side]))
                / comparison.decisions.max(1) as f64;
            if rounding.is_rounded() { format!("{mean:.2e}").parse().unwrap_or_default() } else { mean }
        });
        BeforeAndAfter { before, after }
    };
    let mut offers = Vec::from_iter(comparison.offers.iter().map(|(offer, sides)| {
        let [before, after] = sides.map(|sums| rounding.apply(sums.decisions));
        OfferShift { offer: offer.clone(), before, after }
    }));
    offers.retain(|shift| shift.before + shift.after > 0);
    offers.sort_by_key(|shift| Reverse((shift.before.abs_diff(shift.after), shift.after)));
    let mut values = Vec::from_iter([1, 0].map(|side| {
        let BeforeAndAfter { before, after } = mean(&|sums| sums.values[side]);
        KpiShift { kpi: Name::clone(&comparison.playbooks[side].kpi), before, after }
    }));
    values.dedup_by(|shift, other| shift.kpi == other.kpi);
    let mut reasons = BTreeMap::<String, [u64; 2]>::new();
    for (side, coverage) in comparison.coverage.iter().enumerate() {
        for (code, customers) in coverage.report().reasons {
            reasons.entry(code).or_default()[side] = rounding.apply(customers);
        }
    }
    let reasons = reasons.into_iter().filter(|(_, sides)| *sides != [0, 0]);
    WhatIfSample {
        customers: comparison.customers,
        complete,
        rounded: rounding.is_rounded(),
        decisions: comparison.decisions,
        changed: rounding.apply(comparison.changed),
        offers,
        acceptance: mean(&|sums| sums.acceptances),
        values,
        underserved: reasons
            .map(|(code, [before, after])| UnderservedShift { code, before, after })
            .collect(),
    }
}
