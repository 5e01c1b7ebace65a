//! `rapport playbook preflight`: the node looks at a playbook with its stored customers; here its progress and its
//! findings.

use super::files::Files;
use crate::client::{Client, TypedResponse};
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{Shape, Show, Table, print, print_json, say};
use clap::Args;
use indicatif::ProgressBar;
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
/// How often the node is asked how far it is.
const ASK_EVERY: Duration = Duration::from_millis(200);
/// Maximum findings within other output: one screen. `rapport playbook preflight` lists all.
const FINDINGS_PRINTED_MAX: usize = 20;

/// A preflight that has come to its end.
pub struct Finished {
    answer: TypedResponse<PreflightAnswer>,
    report: PreflightReport,
}

/// Looks at the files, prints what was found, and fails when it should keep the playbook from becoming active.
pub fn run(client: &Client, files: &Files, args: &PreflightArgs, shape: Shape) -> Result<(), Failure> {
    let ended = run_at_node(client, files, args)?;
    match shape {
        Shape::Json => print_json(&ended.answer.json()),
        Shape::Text => {
            print(&offers(&ended.report));
            ended.report.calendar.iter().for_each(|meeting| print(&meeting_line(meeting)));
            print(&underserved(&ended.report.underserved));
            ended.report.bias.iter().for_each(|tag| print(&bias(tag)));
            ended.report.findings.iter().for_each(|finding| print(&line(finding)));
        }
    }
    say(&summary(&ended));
    check_findings(&ended, args)
}

/// Looks at the files; fails when that did not come to an end.
pub fn run_at_node(client: &Client, files: &Files, args: &PreflightArgs) -> Result<Finished, Failure> {
    let PreflightArgs {
        customers_max, customers_per_second, reach_min, starved_max, decision_us_max, ..
    } = *args;
    let files = super::request_files(files);
    let question = PreflightQuestion {
        files,
        customers_max,
        customers_per_second,
        reach_min,
        starved_max,
        decision_us_max,
    };
    let begun = client.post::<PreflightAnswer>(PATH, &question).map_err(super::print_diagnostics)?;
    let answer = wait(client, &begun.preflight)?;
    let Some(report) = answer.report.clone() else {
        let why = answer.detail.as_deref().unwrap_or("it was cancelled");
        return Err(Failure::Failed(format!("the preflight did not finish: {why}")));
    };
    Ok(Finished { answer, report })
}

/// Fails when what was found should keep the playbook from becoming active.
pub fn check_findings(ended: &Finished, args: &PreflightArgs) -> Result<(), Failure> {
    let strictly = args.strict && ended.report.findings.iter().any(|finding| finding.severity == "warn");
    if ended.report.passed && !strictly {
        return Ok(());
    }
    Err(Failure::AlreadyPrinted)
}

/// Says on stderr what was found, the gravest first; of a long list the beginning.
pub fn say_findings(ended: &Finished) {
    let told = ended.report.findings.iter().filter(|finding| finding.severity != "note");
    told.take(FINDINGS_PRINTED_MAX).for_each(|finding| say(&line(finding)));
    say(&summary(ended));
}

/// Waits for the end of this preflight and no other.
fn wait(client: &Client, preflight: &str) -> Result<TypedResponse<PreflightAnswer>, Failure> {
    let bar = ProgressBar::new_spinner().with_prefix("scanning customers");
    loop {
        let answer = client.get::<PreflightAnswer>(PATH)?;
        if answer.preflight != *preflight {
            return Err(Failure::Failed("another preflight replaced it; start again".to_owned()));
        }
        bar.set_message(answer.customers.show());
        bar.tick();
        if answer.state != "walking" {
            bar.finish_and_clear();
            return Ok(answer);
        }
        sleep(ASK_EVERY);
    }
}

fn offers(report: &PreflightReport) -> Table {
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

fn underserved(answer: &UnderservedAnswer) -> String {
    if answer.customers == 0 {
        return "\nunderserved: none".to_owned();
    }
    let reasons: Vec<String> =
        answer.reasons.iter().map(|one| format!("{} {}", one.customers, one.code)).collect();
    let mut table = Table::new(&["offer", "reason", "customers>", "rule"]).indented(2);
    for UnderservedRule { offer, code, rule, customers } in &answer.rules {
        table.row([offer.show(), code.show(), customers.show(), rule.show()]);
    }
    format!(
        "\nunderserved: {} customers get no relevant offer ({})\n{table}",
        answer.customers,
        reasons.join(", ")
    )
}

fn bias(tag: &TagGroupsAnswer) -> String {
    let percent = |share: f64| format!("{:.0} %", share * 100.0);
    let mut table =
        Table::new(&["group", "customers>", "underserved>", "offer", "shown>", "ranked first>"]).indented(2);
    for group in &tag.groups {
        let name = group.value.as_deref().unwrap_or("(unknown)").show();
        let mut head = [name, group.customers.show(), group.underserved.show()];
        let rates = group.offers.iter().map(|one| [one.offer.show(), percent(one.shown), percent(one.first)]);
        for rate in rates.chain(group.offers.is_empty().then(Default::default)) {
            table.row(std::mem::take(&mut head).into_iter().chain(rate));
        }
    }
    let mut lines = vec![format!("\noffer rates by {}:\n{table}", tag.tag)];
    lines.extend(tag.disparities.iter().map(|one| {
        let how = if one.measure == "first" { "ranks first for" } else { "is shown to" };
        let (low, high) = (percent(one.lowest_rate), percent(one.highest_rate));
        format!(
            "  uneven: {} {how} {low} of {} and {high} of {}",
            one.offer,
            one.lowest.show(),
            one.highest.show()
        )
    }));
    lines.join("\n")
}

/// `xmas has 40 customers to itself from .. to ..: business as usual rests for them`
fn meeting_line(meeting: &CalendarMeetingAnswer) -> String {
    let (campaign, customers) = (&meeting.campaign, meeting.customers);
    let (from, to) = (meeting.from.show(), meeting.to.show());
    let what = match (&meeting.other, meeting.rests) {
        (None, _) => "other marketing is suppressed for them".to_owned(),
        (Some(other), true) => format!("offers of {other} are suppressed for them"),
        (Some(other), _) => format!("they are in {other} too, and get the offers of both"),
    };
    format!("calendar: {campaign} has {customers} customers to itself from {from} to {to}: {what}")
}

/// `fail unreachable data-xl: nobody can get it: ..`
fn line(finding: &FindingAnswer) -> String {
    let about = finding.offer.as_deref().map_or_else(String::new, |offer| format!(" {offer}"));
    format!("{} {}{about}: {}", finding.severity, finding.code, finding.text.show())
}

fn summary(ended: &Finished) -> String {
    let report = &ended.report;
    let count =
        |severity: &str| ended.report.findings.iter().filter(|finding| finding.severity == severity).count();
    let whole = if report.complete { "all stored customers" } else { "not all stored customers" };
    let unreadable = match ended.answer.unreadable {
        0 => String::new(),
        n => format!(" ({n} unreadable)"),
    };
    format!(
        "{} {} customers{unreadable}, which is {whole}; {} decisions of {:.0} us on average, {} without an offer; \
         {} failures, {} warnings",
        if report.passed { "passed with" } else { "failed with" },
        ended.answer.customers,
        report.decisions,
        report.decision_us_mean,
        report.empty_decisions,
        count("fail"),
        count("warn"),
    )
}
