//! `rapport report stages`: the size of each stage of the life cycle by month, and the moves between stages.

use super::PrintArgs;
use crate::error::Failure;
use crate::output::{Table, format_count};
use clap::Args;
use node_api::stages::{StagesAnswer, StagesQuery};
use serde_json::{Value, json};

/// The length of the bar of the most frequent move, in characters.
const BAR_WIDTH: u64 = 30;

/// `rapport report stages`.
#[derive(Debug, Args)]
pub struct StagesArgs {
    /// The first day [default: six calendar months]
    #[arg(long, value_name = "DAY")]
    from: Option<String>,
    /// The last day [default: today]
    #[arg(long, value_name = "DAY")]
    to: Option<String>,
    #[command(flatten)]
    print: PrintArgs,
}

impl StagesArgs {
    pub fn run(&self) -> Result<(), Failure> {
        let query = StagesQuery { from: self.from.clone(), to: self.to.clone() };
        let report = self.print.call.client().query::<StagesAnswer>("/v1/stages", &query)?;
        self.print.print(&report.json(), &tables(&report), &csv(&report));
        Ok(())
    }
}

fn tables(report: &StagesAnswer) -> String {
    let span = format!("{} to {}", report.from, report.to);
    if report.stages.is_empty() {
        return "the playbook has no lifecycle".to_owned();
    }
    if report.months.is_empty() {
        return format!("{span}: no daily round has counted the stages yet");
    }

    let mut stocks = Table::new(&["month", "counted on", "stage", "customers>", "entered>", "left>"]);
    for month in &report.months {
        for (ix, stage) in report.stages.iter().enumerate() {
            let customers = month.customers.get(ix).map(|count| format_count(*count)).unwrap_or_default();
            let entered = month.flows.iter().filter(|flow| flow.to == *stage).map(|flow| flow.moves).sum();
            let left = month.flows.iter().filter(|flow| flow.from == *stage).map(|flow| flow.moves).sum();
            let counted_on = month.counted_on.as_deref().unwrap_or_default();
            stocks.push(&[
                &month.month,
                &counted_on,
                stage,
                &customers,
                &format_count(entered),
                &format_count(left),
            ]);
        }
    }

    let Some(largest) = report.flows.first() else { return format!("{span}\n\n{stocks}") };
    let mut flows = Table::new(&["from", "to", "moves>", ""]);
    for flow in &report.flows {
        let bar = "█".repeat((flow.moves * BAR_WIDTH).div_ceil(largest.moves.max(1)) as usize);
        flows.push(&[&flow.from, &flow.to, &format_count(flow.moves), &bar]);
    }
    format!("{span}\n\n{stocks}\n\n{flows}")
}

/// A stock is a row without `from`.
fn csv(report: &StagesAnswer) -> Vec<Value> {
    let mut rows = vec![json!(["month", "from", "stage", "count"])];
    for month in &report.months {
        let stocks = report.stages.iter().zip(&month.customers);
        rows.extend(stocks.map(|(stage, count)| json!([month.month, "", stage, count])));
        rows.extend(month.flows.iter().map(|flow| json!([month.month, flow.from, flow.to, flow.moves])));
    }
    rows
}
