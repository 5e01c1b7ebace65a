//! `rapport experiment`: reports the lift of each arm.

use crate::client::pages;
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{Table, format_percent, print_status};
use clap::Subcommand;
use node_api::experiment::{ArmReport, ExperimentReport, ReportQuery};
use node_api::url::encode;

/// `rapport experiment`.
#[derive(Debug, Subcommand)]
pub enum ExperimentCommand {
    /// Show each arm's lift in acceptances over all stored customers, with a 95 % confidence interval
    Report {
        /// The experiment's id
        #[arg(value_name = "ID")]
        id: String,
        /// The baseline arm [default: the first in the playbook]
        #[arg(long, value_name = "ARM")]
        control: Option<String>,
    },
}

pub fn run(command: &ExperimentCommand, call: &CallArgs) -> Result<(), Failure> {
    let ExperimentCommand::Report { id, control } = command;
    let (client, format) = call.client_and_format();
    let path = format!("/v1/experiments/{}/report", encode(id));
    for page in pages(|cursor| {
        client.query::<ExperimentReport>(&path, &ReportQuery { control: control.clone(), cursor })
    }) {
        let report = page?;
        match report.next_cursor {
            Some(_) => print_status(&format_args!("{} customers scanned", report.walked)),
            None => report.print(format, &render(&report)),
        }
    }
    Ok(())
}

fn render(report: &ExperimentReport) -> String {
    let mut table = Table::new(&[
        "arm",
        "customers>",
        "shown>",
        "clicked>",
        "accepted>",
        "acceptance>",
        "lift>",
        "95 % interval",
    ]);
    let percent = |share: f64| format!("{:+.1} %", share * 100.0);
    for ArmReport { arm, customers, shown, clicked, accepted, acceptance, lift, .. } in &report.arms {
        let gain = lift.as_ref().map(|lift| percent(lift.gain));
        let range = lift.as_ref().map(|lift| format!("{} to {}", percent(lift.from), percent(lift.to)));
        table.push(&[arm, customers, shown, clicked, accepted, &format_percent(*acceptance), &gain, &range]);
    }
    let summaries: Vec<&str> = report.arms.iter().map(|arm| &*arm.told).collect();
    format!(
        "experiment {}, compared with {}; {} customers scanned\n\n{table}\n\n{}",
        report.experiment,
        report.control,
        report.walked,
        summaries.join("\n")
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;
    use serde_json::json;

    #[test]
    fn report_shows_the_lift_of_each_arm() {
        let report = json!({
            "experiment": "x", "control": "as-is", "walked": 21_000, "next_cursor": null,
            "arms": [
                {"arm": "as-is", "customers": 10_000, "shown": 9_000, "clicked": 2_000, "accepted": 1_000,
                 "acceptance": 0.1, "lift": null, "told": "as-is: so many"},
                {"arm": "list", "customers": 10_000, "shown": 9_000, "clicked": 2_100, "accepted": 1_200,
                 "acceptance": 0.12, "lift": {"gain": 0.2, "from": 0.109, "to": 0.299, "verdict": "better"},
                 "told": "list: more"},
            ],
        });
        let output = render(&fixture(report));
        let lines: Vec<&str> = output.lines().collect();
        assert_eq!(lines[0], "experiment x, compared with as-is; 21000 customers scanned");
        assert!(lines[4].contains("12.00 %") && lines[4].contains("+20.0 %"), "{output}");
        assert!(lines[4].ends_with("+10.9 % to +29.9 %"), "{output}");
        assert_eq!(lines[6..], ["as-is: so many", "list: more"]);
    }
}
