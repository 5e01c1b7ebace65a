//! `rapport report leads`: what partners owe for accepted offers.

use super::{PrintArgs, amount};
use crate::error::Failure;
use crate::output::{Table, format_count};
use clap::Args;
use node_api::report::{LeadLedgerAnswer, LeadsQuery};
use serde_json::{Value, json};

/// `rapport report leads`.
#[derive(Debug, Args)]
pub struct LeadsArgs {
    /// The first day [default: 29 days before the last]
    #[arg(long, value_name = "DAY")]
    from: Option<String>,
    /// The last day [default: today]
    #[arg(long, value_name = "DAY")]
    to: Option<String>,
    /// Only this partner
    #[arg(long, value_name = "NAME")]
    partner: Option<String>,
    #[command(flatten)]
    print: PrintArgs,
}

impl LeadsArgs {
    /// Shows the ledger.
    pub fn run(&self) -> Result<(), Failure> {
        let query =
            LeadsQuery { from: self.from.clone(), to: self.to.clone(), partner: self.partner.clone() };
        let ledger = self.print.call.client().query::<LeadLedgerAnswer>("/v1/leads", &query)?;
        self.print.print(&ledger.json(), &table(&ledger), &csv(&ledger));
        Ok(())
    }
}

fn table(ledger: &LeadLedgerAnswer) -> String {
    let mut table = Table::new(&["day", "partner", "offer", "leads>", "amount>"]);
    for item in &ledger.items {
        table.push(&[&item.day, &item.partner, &item.offer, &format_count(item.leads), &amount(item.amount)]);
    }
    let span = format!("{} to {}", ledger.from, ledger.to);
    if table.is_empty() {
        return format!("{span}: no partner owes anything");
    }
    table.push(&[&"total", &"", &"", &format_count(ledger.leads), &amount(ledger.amount)]);
    format!("{span}\n\n{table}")
}

fn csv(ledger: &LeadLedgerAnswer) -> Vec<Value> {
    let rows =
        ledger.items.iter().map(|item| json!([item.day, item.partner, item.offer, item.leads, item.amount]));
    [json!(["day", "partner", "offer", "leads", "amount"])].into_iter().chain(rows).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    #[test]
    fn ledger_ends_with_the_total() {
        let item =
            json!({"day": "2026-01-02", "partner": "beans", "offer": "coffee", "leads": 3, "amount": 1.2});
        let ledger =
            json!({"from": "2026-01-01", "to": "2026-01-31", "leads": 3, "amount": 1.2, "items": [item]});
        let ledger = fixture(ledger);
        let output = table(&ledger);
        assert!(
            output.lines().last().is_some_and(|line| line.starts_with("total") && line.ends_with("1.20")),
            "{output}"
        );
        assert_eq!(csv(&ledger)[1], json!(["2026-01-02", "beans", "coffee", 3, 1.2]));
        assert!(table(&fixture(json!({"from": "a", "to": "b"}))).ends_with("no partner owes anything"));
    }
}
