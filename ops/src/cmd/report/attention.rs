//! `rapport report attention`: falls and losses, programmes that send almost nothing, and failing orders.

use super::PrintArgs;
use crate::error::Failure;
use crate::output::{Table, format_count};
use clap::Args;
use node_api::attention::AttentionAnswer;
use serde_json::json;

/// `rapport report attention`.
#[derive(Debug, Args)]
pub struct AttentionArgs {
    #[command(flatten)]
    print: PrintArgs,
}

impl AttentionArgs {
    pub fn run(&self) -> Result<(), Failure> {
        let report = self.print.call.client().get::<AttentionAnswer>("/v1/attention")?;
        let mut table = Table::new(&["needs attention", "problem", "since then"]);
        let mut csv = vec![json!(["kind", "id", "step", "total", "failed", "reason"])];
        for item in &report.items {
            table.row([item.subject(), item.problem(format_count), item.action.clone().unwrap_or_default()]);
            csv.push(json!([item.kind, item.id, item.step, item.total, item.failed, item.reason]));
        }
        let text =
            format!("{} to {}\n\n{}", report.from, report.to, table.or_if_empty("nothing needs attention"));
        self.print.print(&report.json(), &text, &csv);
        Ok(())
    }
}
