//! `rapport playbook test`: runs a directory's scenarios, and prints their results.

use super::{files, format_error_count};
use crate::error::Failure;
use crate::output::{Show, print, print_json, print_status};
use clap::Args;
use compiler::compile::compile;
use node_simulator::scenario::{Report, Scenario, format_offset, read_scenarios};
use node_simulator::timeline::{Record, RecordKind, order_data};
use playbook::{Diagnostic, Dictionary, Playbook, Severity};
use serde_json::{Value as Json, json};
use std::path::PathBuf;
use std::sync::Arc;

/// A longer timeline is cut off, unless `--verbose` is given.
const TIMELINE_LINES_MAX: usize = 200;

#[derive(Debug, Args)]
pub struct TestArgs {
    /// Directory of the playbook and its scenario files
    dir: PathBuf,
    /// Run only the scenarios whose name or file name contains this text
    name: Option<String>,
    /// Print the whole timeline of every scenario
    #[arg(long)]
    verbose: bool,
    /// Print one JSON document instead of lines
    #[arg(long)]
    json: bool,
}

pub fn run(args: &TestArgs) -> Result<(), Failure> {
    let directory = files::read_all(&args.dir)?;
    let invalid = |diagnostics| report_invalid(diagnostics, args);
    let mut playbook = compile(&directory.files, &Dictionary::default()).map_err(invalid)?.playbook;
    if playbook.has_unsubscribe_links {
        // Campaigns need an address for these links, which a node's option may supply.
        playbook.tenant.links_url.get_or_insert_with(|| "https://go.example".into());
    }
    let playbook = Arc::new(playbook);
    let mut scenarios = read_scenarios(&directory.scenarios, &playbook).map_err(invalid)?;
    if scenarios.is_empty() {
        return Err(Failure::Usage(format!(
            "{} has no scenarios; add a file NAME.test.yaml with the key scenarios",
            args.dir.display()
        )));
    }
    let filter = args.name.as_deref().unwrap_or_default();
    scenarios.retain(|scenario| scenario.name.contains(filter) || scenario.file.contains(filter));
    if scenarios.is_empty() {
        return Err(Failure::Usage(format!(
            "no scenario's name or file contains {filter:?}; omit it to run all"
        )));
    }
    let mut failed = 0;
    let mut results = Vec::new();
    for scenario in &scenarios {
        let report = scenario.run(&playbook);
        failed += usize::from(!report.failures.is_empty());
        if args.json {
            results.push(report_json(scenario, &report));
        } else {
            print_report(scenario, &report, &playbook, args);
        }
    }
    let passed = scenarios.len() - failed;
    if args.json {
        print_json(
            &json!({"valid": true, "findings": [], "passed": passed, "failed": failed, "scenarios": results}),
        );
    }
    print_status(&format_args!("{passed} passed, {failed} failed"));
    if failed == 0 { Ok(()) } else { Err(Failure::AlreadyPrinted) }
}

fn report_invalid(mut diagnostics: Vec<Diagnostic>, args: &TestArgs) -> Failure {
    diagnostics.retain(|diagnostic| diagnostic.severity == Severity::Error);
    if args.json {
        print_json(
            &json!({"valid": false, "findings": diagnostics, "passed": 0, "failed": 0, "scenarios": []}),
        );
    } else {
        diagnostics.iter().for_each(|diagnostic| print(diagnostic));
    }
    print_status(&format_args!("not valid: {}; no scenario was run", format_error_count(&diagnostics)));
    Failure::AlreadyPrinted
}

fn print_report(scenario: &Scenario, report: &Report, playbook: &Playbook, args: &TestArgs) {
    let has_passed = report.failures.is_empty();
    print(&format_args!("{} {}", if has_passed { "ok  " } else { "FAIL" }, scenario.name.show()));
    for failure in &report.failures {
        print(&format_args!("  {}:{}: {}", scenario.file, failure.line, failure.message.show()));
    }
    if has_passed && !args.verbose {
        return;
    }
    let ids = report.timeline.iter().filter_map(|record| record.customer.as_ref());
    let name_width = ids.map(|id| scenario.customer_name(id).len()).max().unwrap_or(0);
    for (index, record) in report.timeline.iter().enumerate() {
        if index == TIMELINE_LINES_MAX && !args.verbose {
            print(&format_args!("    {} more lines with --verbose", report.timeline.len() - index));
            break;
        }
        let local = record.at.to_jiff().to_zoned_datetime(playbook.tenant.zone.clone());
        print(&format_args!(
            "    {:<12} {}  {:name_width$}  {:<11} {}",
            format_offset(record.at, scenario.start),
            local.strftime("%a %d %b %H:%M"),
            record.customer.as_ref().map_or("", |id| scenario.customer_name(id)),
            record.kind.name(),
            record.kind.to_string().show(),
        ));
    }
}

fn report_json(scenario: &Scenario, report: &Report) -> Json {
    let failures =
        report.failures.iter().map(|failure| json!({"line": failure.line, "message": failure.message}));
    let timeline = report.timeline.iter().map(|record| record_json(scenario, record));
    json!({
        "name": scenario.name, "file": scenario.file, "line": scenario.line, "passed": report.failures.is_empty(),
        "customers": scenario.customers, "failures": Vec::from_iter(failures), "timeline": Vec::from_iter(timeline),
    })
}

fn record_json(scenario: &Scenario, record: &Record) -> Json {
    let mut fields = match &record.kind {
        RecordKind::Message(message) => {
            json!({"channel": message.channel, "offer": message.offer, "to": message.to, "content": message.content})
        }
        RecordKind::Order(order) => json!({"order": order.order, "data": order_data(order)}),
        other => json!({"code": other.code()}),
    };
    fields["at"] = json!(record.at.to_string());
    fields["customer"] = json!(record.customer.as_ref().map(|id| scenario.customer_name(id)));
    fields["kind"] = json!(record.kind.name());
    fields["text"] = json!(record.kind.to_string());
    fields
}
