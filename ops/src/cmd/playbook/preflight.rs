//! `rapport playbook preflight`: has the node simulate a playbook on its stored customers, and prints the progress and the findings.

use super::files::Files;
use crate::client::{Client, TypedResponse};
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{OutputFormat, Show, Table, print, print_json, print_status};
use clap::Args;
use indicatif::ProgressBar;
use node_api::causes::by_cause;
use node_api::preflight::{
    CalendarMeetingAnswer, FindingAnswer, OfferAnswer, PreflightAnswer, PreflightQuestion, PreflightReport,
    TagGroupsAnswer, UnderservedAnswer, UnderservedRule,
};
use std::path::PathBuf;
use std::thread::sleep;
use std::time::Duration;

/// `rapport playbook preflight`.
#[derive(Debug, Args)]
pub struct PreflightArgs {
    /// Directory of YAML or JSON files
    pub dir: PathBuf,
    /// Maximum number of customers to evaluate [default: a sample of 100000, or all with --reach-min]
    #[arg(long, value_name = "N")]
    pub customers_max: Option<u64>,
    /// Rate limit in customers per second [default: 2000]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub customers_per_second: Option<u32>,
    /// Fail when messages with some offer would reach fewer customers
    #[arg(long, value_name = "N")]
    pub reach_min: Option<u64>,
    /// Fail when more offers than this are never shown although customers are eligible
    #[arg(long, value_name = "N")]
    pub starved_max: Option<u64>,
    /// Fail when decisions take longer than this on average, in microseconds
    #[arg(long, value_name = "US")]
    pub decision_us_max: Option<u64>,
    /// Fail on warnings too
    #[arg(long)]
    pub strict: bool,
    #[command(flatten)]
    pub call: CallArgs,
}

const PATH: &str = "/v1/playbooks/preflight";
const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub struct FinishedPreflight {
    response: TypedResponse<PreflightAnswer>,
    report: PreflightReport,
}

/// Runs the preflight and prints its report. Fails if the findings should block activation.
pub fn run(
    client: &Client,
    files: &Files,
    args: &PreflightArgs,
    format: OutputFormat,
) -> Result<(), Failure> {
    let finished = run_at_node(client, files, args)?;
    match format {
        OutputFormat::Json => print_json(&finished.response.json()),
        OutputFormat::Text => {
            print(&offers_table(&finished.report));
            finished.report.calendar.iter().for_each(|overlap| print(&format_overlap(overlap)));
            print(&render_underserved(&finished.report.underserved));
            finished.report.bias.iter().for_each(|tag| print(&render_bias(tag)));
            by_cause(&finished.report.findings)
                .into_iter()
                .for_each(|finding| print(&format_finding(finding)));
        }
    }
    print_status(&summary(&finished));
    check_findings(&finished, args)
}

/// Starts the preflight and waits for its report. Fails if it does not finish.
pub fn run_at_node(
    client: &Client,
    files: &Files,
    args: &PreflightArgs,
) -> Result<FinishedPreflight, Failure> {
    let PreflightArgs {
        customers_max, customers_per_second, reach_min, starved_max, decision_us_max, ..
    } = *args;
    let files = super::request_files(files);
    let request = PreflightQuestion {
        compare_by: None,
        files,
        customers_max,
        customers_per_second,
        reach_min,
        starved_max,
        decision_us_max,
    };
    let started = client.post::<PreflightAnswer>(PATH, &request).map_err(super::print_diagnostics)?;
    let response = wait(client, &started.preflight)?;
    let Some(report) = response.report.clone() else {
        let reason = response.detail.as_deref().unwrap_or("it was cancelled");
        return Err(Failure::Failed(format!("the preflight did not finish: {reason}")));
    };
    Ok(FinishedPreflight { response, report })
}

/// Fails if the findings should block activation.
pub fn check_findings(finished: &FinishedPreflight, args: &PreflightArgs) -> Result<(), Failure> {
    let fails_strict =
        args.strict && finished.report.findings.iter().any(|finding| finding.severity == "warn");
    if finished.report.passed && !fails_strict {
        return Ok(());
    }
    Err(Failure::AlreadyPrinted)
}

/// Prints the failures and warnings to stderr, most severe first.
pub fn print_findings(finished: &FinishedPreflight) {
    let problems = finished.report.findings.iter().filter(|finding| finding.severity != "note");
    by_cause(problems).into_iter().for_each(|finding| print_status(&format_finding(finding)));
    print_status(&summary(finished));
}

/// Polls until the preflight ends. Fails if another one replaces it.
fn wait(client: &Client, preflight: &str) -> Result<TypedResponse<PreflightAnswer>, Failure> {
    let bar = ProgressBar::new_spinner().with_prefix("scanning customers");
    loop {
        let response = client.get::<PreflightAnswer>(PATH)?;
        if response.preflight != *preflight {
            return Err(Failure::Failed("another preflight replaced it; start again".to_owned()));
        }
        bar.set_message(response.customers.show());
        bar.tick();
        if response.state != "walking" {
            bar.finish_and_clear();
            return Ok(response);
        }
        sleep(POLL_INTERVAL);
    }
}

fn offers_table(report: &PreflightReport) -> Table {
    let columns = [
        "offer",
        "eligible>",
        "applicable>",
        "suitable>",
        "audience>",
        "at full rollout>",
        "reached now>",
        "shown>",
        "ranked first>",
    ];
    let mut table = Table::new(&columns);
    for OfferAnswer {
        offer,
        eligible,
        applicable,
        suitable,
        audience,
        would_get,
        gets_now,
        shown,
        first,
        ..
    } in &report.offers
    {
        table.push(&[offer, eligible, applicable, suitable, audience, would_get, gets_now, shown, first]);
    }
    table
}

fn render_underserved(response: &UnderservedAnswer) -> String {
    if response.customers == 0 {
        return "\nunderserved: none".to_owned();
    }
    let reasons: Vec<String> =
        response.reasons.iter().map(|reason| format!("{} {}", reason.customers, reason.code)).collect();
    let mut table = Table::new(&["offer", "reason", "customers>", "rule"]).indented(2);
    for UnderservedRule { offer, code, rule, customers } in &response.rules {
        table.row([offer.show(), code.show(), customers.show(), rule.show()]);
    }
    format!(
        "\nunderserved: {} customers get no relevant offer ({})\n{table}",
        response.customers,
        reasons.join(", ")
    )
}

fn render_bias(tag: &TagGroupsAnswer) -> String {
    let percent = |share: f64| format!("{:.0} %", share * 100.0);
    let mut table =
        Table::new(&["group", "customers>", "underserved>", "offer", "shown>", "ranked first>"]).indented(2);
    for group in &tag.groups {
        let name = group.value.as_deref().unwrap_or("(unknown)").show();
        let mut head = [name, group.customers.show(), group.underserved.show()];
        let rates =
            group.offers.iter().map(|rate| [rate.offer.show(), percent(rate.shown), percent(rate.first)]);
        for rate in rates.chain(group.offers.is_empty().then(Default::default)) {
            table.row(std::mem::take(&mut head).into_iter().chain(rate));
        }
    }
    let mut lines = vec![format!("\noffer rates by {}:\n{table}", tag.tag)];
    lines.extend(tag.disparities.iter().map(|disparity| {
        let verb = if disparity.measure == "first" { "ranks first for" } else { "is shown to" };
        let low = percent(disparity.lowest_rate);
        let high = percent(disparity.highest_rate);
        format!(
            "  uneven: {} {verb} {low} of {} and {high} of {}",
            disparity.offer,
            disparity.lowest.show(),
            disparity.highest.show()
        )
    }));
    lines.join("\n")
}

/// `calendar: xmas has 40 customers to itself from .. to ..: other marketing is suppressed for them`
fn format_overlap(overlap: &CalendarMeetingAnswer) -> String {
    let campaign = &overlap.campaign;
    let customers = overlap.customers;
    let from = overlap.from.show();
    let to = overlap.to.show();
    let effect = match (&overlap.other, overlap.rests) {
        (None, _) => "other marketing is suppressed for them".to_owned(),
        (Some(other), true) => format!("offers of {other} are suppressed for them"),
        (Some(other), _) => format!("they are in {other} too, and get the offers of both"),
    };
    format!("calendar: {campaign} has {customers} customers to itself from {from} to {to}: {effect}")
}

/// `fail unreachable data-xl: nobody can get it: ..`
fn format_finding((finding, others): (&FindingAnswer, String)) -> String {
    let subject = finding.offer.as_deref().map_or_else(String::new, |offer| format!(" {offer}"));
    format!("{} {}{subject}: {}{}", finding.severity, finding.code, finding.text.show(), others.show())
}

fn summary(finished: &FinishedPreflight) -> String {
    let report = &finished.report;
    let count = |severity: &str| {
        by_cause(report.findings.iter().filter(|finding| finding.severity == severity)).len()
    };
    let coverage = if report.complete { "all stored customers" } else { "not all stored customers" };
    let unreadable = match finished.response.unreadable {
        0 => String::new(),
        n => format!(" ({n} unreadable)"),
    };
    format!(
        "{} {} customers{unreadable}, which is {coverage}; {} decisions of {:.0} us on average, {} without an offer; \
         {} failures, {} warnings",
        if report.passed { "passed with" } else { "failed with" },
        finished.response.customers,
        report.decisions,
        report.decision_us_mean,
        report.empty_decisions,
        count("fail"),
        count("warn"),
    )
}
