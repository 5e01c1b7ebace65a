//! `rapport backtest DIR`: the node takes its logged decisions again under another playbook; here its progress and what it found.

use super::{BacktestArgs, short};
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

/// How often the node is asked how far it is.
const ASK_EVERY: Duration = Duration::from_millis(200);
/// Maximum offers printed: one screen. `--json` prints all.
const OFFERS_MAX: usize = 20;

/// Tries the playbook and prints what was found.
pub fn run(dir: &Path, args: &BacktestArgs) -> Result<(), Failure> {
    let (client, shape) = args.call.open();
    let question = BacktestQuestion {
        files: request_files(&files::read(dir)?),
        from: optional_time("--from", args.from.as_deref())?,
        to: optional_time("--to", args.to.as_deref())?,
        decisions_max: args.decisions_max,
    };
    let begun = client.post::<BacktestAnswer>("/v1/backtests", &question).map_err(print_diagnostics)?;
    let path = format!("/v1/backtests/{}", begun.backtest);
    let bar = ProgressBar::new_spinner().with_prefix("replaying decisions");
    let ended = loop {
        let answer = client.get::<BacktestAnswer>(&path)?;
        if answer.state != BacktestState::Running {
            break answer;
        }
        bar.set_message(answer.decisions.show());
        bar.tick();
        sleep(ASK_EVERY);
    };
    bar.finish_and_clear();
    let Some(report) = &ended.report else {
        return Err(Failure::Failed(format!("the backtest did not finish: {}", ended.detail.show())));
    };
    ended.print(shape, &render(report));
    Ok(())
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
    let mut head = format!(
        "{decisions} of {logged} decisions replayed, {changed} of them with a different top recommendation"
    );
    if report.inputs_expired > 0 {
        head +=
            &format!("; {} skipped because their inputs have expired", format_count(report.inputs_expired));
    }
    let acceptance = judged("acceptance", report.acceptance.as_ref());
    let value = match (&report.acceptance, &report.value) {
        (Some(_), None) => "value: not compared, because the two playbooks have different KPIs".to_owned(),
        (_, value) => judged(&format!("value ({})", report.kpi.show()), value.as_ref()),
    };
    format!("{head}\n\n{offers}\n\n{acceptance}\n{value}")
}

fn judged(what: &str, policy: Option<&PolicyAnswer>) -> String {
    let Some(policy) = policy.filter(|policy| policy.enough) else {
        return format!(
            "{what}: not enough data; exploration rarely chose the offers that this playbook would"
        );
    };
    let number =
        |one: EstimateAnswer| format!("{} ({} to {})", short(one.value), short(one.low), short(one.high));
    format!(
        "{what} per decision: {} as decided, {} under this playbook, a gain of {} over the active one; \
         effective sample size {}, largest weight {}",
        number(policy.logged),
        number(policy.dr),
        number(policy.gain),
        policy.effective_sample_size.show(),
        policy.largest_weight.show(),
    )
}
