//! `rapport report why`: why an offer's impressions or sales fell.

use super::PrintArgs;
use crate::error::Failure;
use crate::output::{Show, Table, format_count};
use clap::Args;
use node_api::backtest::BacktestState;
use node_api::diagnosis::{DiagnosisAnswer, DiagnosisBody, DiagnosisReport};
use serde_json::json;
use std::thread::sleep;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// `rapport report why`.
#[derive(Debug, Args)]
pub struct WhyArgs {
    /// The offer's id
    #[arg(value_name = "OFFER")]
    offer: String,
    /// The first day of the low period, which is compared with as many days before [default: 6 days before the last]
    #[arg(long, value_name = "DAY")]
    from: Option<String>,
    /// Its last day [default: yesterday]
    #[arg(long, value_name = "DAY")]
    to: Option<String>,
    /// The first of the days to compare with [default: they end just before the low period]
    #[arg(long, value_name = "DAY")]
    earlier_from: Option<String>,
    #[command(flatten)]
    print: PrintArgs,
}

impl WhyArgs {
    pub fn run(&self) -> Result<(), Failure> {
        let client = self.print.call.client();
        let body = DiagnosisBody {
            offer: self.offer.clone(),
            from: self.from.clone(),
            to: self.to.clone(),
            earlier_from: self.earlier_from.clone(),
        };
        let mut answer = client.post::<DiagnosisAnswer>("/v1/diagnoses", &body)?;

        // The node ends a diagnosis after ten minutes.
        while answer.state == BacktestState::Running {
            sleep(POLL_INTERVAL);
            answer = client.get(&format!("/v1/diagnoses/{}", answer.diagnosis))?;
        }
        let Some(report) = &answer.report else {
            return Err(Failure::Failed(format!("the diagnosis failed: {}", answer.detail.show())));
        };

        let mut csv = vec![json!(["kind", "impressions", "sales", "sales_low", "sales_high", "text"])];
        for cause in &report.causes {
            csv.push(json!([
                cause.kind,
                cause.impressions.count,
                cause.sales.count,
                cause.sales.low,
                cause.sales.high,
                cause.text
            ]));
        }
        self.print.print(&answer.json(), &describe(report), &csv);
        Ok(())
    }
}

fn describe(report: &DiagnosisReport) -> String {
    let DiagnosisReport { before, after, .. } = report;
    let mut paragraphs = vec![
        format!("{} to {}, compared with {} to {}", after.from, after.to, before.from, before.to),
        report.summary.show(),
    ];

    if !report.causes.is_empty() {
        let mut table = Table::new(&["lost sales>", "lost impressions>", "cause"]);
        for cause in &report.causes {
            table.row([
                cause.sales.describe(format_count),
                cause.impressions.describe(format_count),
                cause.text.show(),
            ]);
        }
        table.row([String::new(), format_count(report.unexplained), "Unexplained.".to_owned()]);
        paragraphs.push(table.to_string());
    }
    paragraphs.extend(report.notes.iter().map(Show::show));
    paragraphs.join("\n\n")
}
