//! `rapport backtest DIR`: has the node replay its logged decisions under another playbook, and prints the progress and the report.

use super::{BacktestArgs, format_reward};
use crate::cmd::flags::optional_time;
use crate::cmd::playbook::{files, print_diagnostics, request_files};
use crate::error::Failure;
use crate::output::{Show, Table, format_count, show_or};
use indicatif::ProgressBar;
use node_api::backtest::{
    BacktestAnswer, BacktestQuestion, BacktestReport, BacktestState, EstimateAnswer, PolicyAnswer,
};
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Maximum offers printed: one screen. `--json` prints all.
const OFFERS_MAX: usize = 20;

/// Starts the backtest, waits for it and prints the report.
pub fn run(dir: &Path, args: &BacktestArgs) -> Result<(), Failure> {
    let (client, format) = args.call.client_and_format();
    let request = BacktestQuestion {
        files: request_files(&files::read(dir)?),
        from: optional_time("--from", args.from.as_deref())?,
        to: optional_time("--to", args.to.as_deref())?,
        decisions_max: args.decisions_max,
    };
    let started = client.post::<BacktestAnswer>("/v1/backtests", &request).map_err(print_diagnostics)?;
    let path = format!("/v1/backtests/{}", started.backtest);
    let bar = ProgressBar::new_spinner().with_prefix("replaying decisions");
    let finished = loop {
        let response = client.get::<BacktestAnswer>(&path)?;
        if response.state != BacktestState::Running {
            break response;
        }
        bar.set_message(response.decisions.show());
        bar.tick();
        sleep(POLL_INTERVAL);
    };
    bar.finish_and_clear();
    let Some(report) = &finished.report else {
        return Err(Failure::Failed(format!("the backtest did not finish: {}", finished.detail.show())));
    };
    finished.print(format, &(describe_not_evaluated(&finished.not_evaluated) + &render(report)));
    Ok(())
}

/// It comes first, since the gain of such a change reads as zero.
fn describe_not_evaluated(changes: &[String]) -> String {
    if changes.is_empty() {
        return String::new();
    }
    let lines = String::from_iter(changes.iter().map(|change| format!("  {}\n", change.show())));
    format!(
        "A backtest can't evaluate these changes, and the figures below leave them out:\n{lines}\
         `rapport playbook rehearse DIR --against ACTIVE_DIR --events FILE...` shows what they would send and cost.\n\n"
    )
}

fn render(report: &BacktestReport) -> String {
    let mut offers = Table::new(&["leads", "under the active playbook>", "under this playbook>"]);
    for offer in report.offers.iter().take(OFFERS_MAX) {
        offers.row([
            show_or(&offer.offer, "(nothing)"),
            format_count(offer.before),
            format_count(offer.after),
        ]);
    }
    let [decisions, logged, changed] = [report.decisions, report.logged, report.changed].map(format_count);
    let mut headline = format!(
        "{decisions} of {logged} decisions replayed, {changed} of them with a different top recommendation"
    );
    if report.inputs_expired > 0 {
        headline +=
            &format!("; {} skipped because their inputs have expired", format_count(report.inputs_expired));
    }
    let acceptance = describe_metric("acceptance", report.acceptance.as_ref());
    let value = match (&report.acceptance, &report.value) {
        (Some(_), None) => "value: not compared, because the two playbooks have different KPIs".to_owned(),
        (_, value) => describe_metric(&format!("value ({})", report.kpi.show()), value.as_ref()),
    };
    format!("{headline}\n\n{offers}\n\n{acceptance}\n{value}")
}

fn describe_metric(metric: &str, policy: Option<&PolicyAnswer>) -> String {
    let Some(policy) = policy.filter(|policy| policy.enough) else {
        return format!(
            "{metric}: not enough data; exploration rarely chose the offers that this playbook would"
        );
    };
    let format_estimate = |estimate: EstimateAnswer| {
        format!(
            "{} ({} to {})",
            format_reward(estimate.value),
            format_reward(estimate.low),
            format_reward(estimate.high)
        )
    };
    format!(
        "{metric} per decision: {} as decided, {} under this playbook, a gain of {} over the active one; \
         effective sample size {}, largest weight {}",
        format_estimate(policy.logged),
        format_estimate(policy.dr),
        format_estimate(policy.gain),
        policy.effective_sample_size.show(),
        policy.largest_weight.show(),
    )
}
