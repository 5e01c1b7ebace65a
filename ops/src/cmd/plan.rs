//! `rapport plan`: shows, cancels and lists customers' price plans, for billing and audits.

use crate::client::{Client, pages, raw_items};
use crate::cmd::flags::{CallArgs, optional_time};
use crate::error::Failure;
use crate::output::{OutputFormat, Show, Table, print, print_status, show_or};
use clap::Subcommand;
use node_api::plan::{
    CancelAnswer, CancelQuery, IssuedAnswer, LedgerEntryAnswer, LedgerPage, LedgerQuery, PlanAnswer,
    RateQuery, RatesAnswer,
};
use node_api::playbook::PlaybooksAnswer;
use node_api::response::ByWord;
use node_api::url::{customer_path, encode, with_query};
use playbook::Name;
use playbook::locale::shown_decimals;
use playbook::price_plans::currency_decimals;
use serde_json::json;
use std::collections::BTreeSet;

/// `rapport plan`.
#[derive(Debug, Subcommand)]
pub enum PlanCommand {
    /// Show the plan that applies to a customer at a given time, or why there is none
    Show {
        /// The customer's id
        id: String,
        /// The time (RFC 3339) [default: now]
        #[arg(long, value_name = "TIME")]
        at: Option<String>,
    },
    /// Cancel a plan
    Cancel {
        /// The customer's id
        id: String,
        /// Id of the plan, as `show` and `list` print it
        instance: String,
        /// Effective time (RFC 3339) [default: now]
        #[arg(long, value_name = "TIME")]
        at: Option<String>,
        /// The reason for the cancellation, as a code or free text
        #[arg(long)]
        reason: Option<String>,
    },
    /// List every plan ever issued or cancelled; exit code 1 when the list is not complete
    List,
}

pub fn run(command: &PlanCommand, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    match command {
        PlanCommand::Show { id, at } => {
            let query = RateQuery { at: optional_time("--at", at.as_deref())? };
            let rates = client.query::<RatesAnswer>(&customer_path(id, "/plans"), &query)?;
            rates.print(format, &render_rates(&rates));
            Ok(())
        }
        PlanCommand::Cancel { id, instance, at, reason } => {
            let at = optional_time("--at", at.as_deref())?;
            let reason = reason.as_deref().map(Name::from);
            let path = customer_path(id, &format!("/plans/{}", encode(instance)));
            let response = client.delete::<CancelAnswer>(&with_query(
                &path,
                &CancelQuery { at, reason, by: Some(ByWord::Agent) },
            ))?;
            response.print(
                format,
                &format!(
                    "plan {instance} {}",
                    if response.applied { "is cancelled" } else { "had already ended" }
                ),
            );
            Ok(())
        }
        PlanCommand::List => print_ledger(&client, format),
    }
}

fn render_rates(rates: &RatesAnswer) -> String {
    let entries = &rates.rates;
    if entries.is_empty() {
        return "no plan was ever issued to this customer".to_owned();
    }
    let mut table = Table::new(&["unit", "line", "volume>", "price>", "until", "plan"]);
    for rate in entries {
        let line = show_or(&rate.line, "any");
        match &rate.plan {
            Some(IssuedAnswer { plan, ends_at, .. }) => {
                table.push(&[&rate.unit, &line, &plan.volume, &price(plan), ends_at, &plan.instance]);
            }
            None => {
                let reason = format!("none: {} {}", rate.reason.show().replace('_', " "), rate.since.show());
                table.push(&[&rate.unit, &line, &"-", &"-", &"-", &reason]);
            }
        }
    }
    format!("at {}\n\n{table}", rates.at.show())
}

fn price(PlanAnswer { price, currency, .. }: &PlanAnswer) -> String {
    format!("{price:.*} {currency}", usize::from(shown_decimals(*price, currency_decimals(currency))))
}

/// Streams the ledger, one entry per line as text or JSON. Fails at the end if it is inconsistent.
fn print_ledger(client: &Client, format: OutputFormat) -> Result<(), Failure> {
    let stored = client.get::<PlaybooksAnswer>("/v1/playbooks")?;
    let playbook_ids: BTreeSet<&str> = stored.playbooks.iter().map(|playbook| &*playbook.id).collect();
    let mut entries = 0;
    let mut customers = 0;
    let mut missing = 0;
    let mut unreadable = 0;
    let mut unknown = 0;
    for page in pages(|cursor| client.query::<LedgerPage>("/v1/plans", &LedgerQuery { cursor })) {
        let page = page?;
        match format {
            OutputFormat::Json => raw_items!(page.entries).iter().for_each(|entry| print(entry)),
            OutputFormat::Text => page.entries.iter().for_each(|entry| print(&format_entry(entry))),
        }
        let issued = page.entries.iter().filter_map(|entry| entry.plan.as_ref());
        unknown += issued.filter(|issued| !playbook_ids.contains(&*issued.plan.playbook)).count() as u64;
        entries += page.entries.len();
        customers += page.customers;
        missing += page.missing;
        unreadable += page.unreadable;
    }
    print_status(&format_args!("{entries} entries of {customers} customers"));
    if missing + unreadable + unknown > 0 {
        let counts = json!({"missing": missing, "unreadable": unreadable, "unknown_playbook": unknown});
        let message = format!(
            "the ledger is inconsistent: {missing} entries are missing, {unreadable} customers can't be \
             read, {unknown} plans name a playbook that does not exist ({counts})"
        );
        return Err(Failure::Failed(message));
    }
    Ok(())
}

fn format_entry(entry: &LedgerEntryAnswer) -> String {
    let head = format!("{}  {:9}  {}", entry.at.show(), entry.entry, entry.instance);
    let Some(IssuedAnswer { plan, begins_at, .. }) = &entry.plan else { return head };
    format!("{head}  {} {} for {} from {}", plan.volume.show(), plan.unit, price(plan), begins_at.show())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    #[test]
    fn rates_are_shown_with_the_plan_or_why_there_is_none() {
        let rates = json!({"at": "2026-11-10T12:00:00Z", "rates": [
            {"unit": "GB", "line": null, "reason": null, "since": null, "plan": {
                "instance": "p-1", "volume": 2.3, "price": 8.8, "currency": "EUR", "ends_at": "2026-12-10T12:00:00Z"}},
            {"unit": "GB", "line": "tablet", "reason": "expired", "since": "2026-11-01T00:00:00Z", "plan": null},
        ]});
        let output = render_rates(&fixture(rates));
        for expected in ["2.3", "8.80 EUR", "p-1", "tablet", "none: expired"] {
            assert!(output.contains(expected), "{expected} is not in\n{output}");
        }
        assert_eq!(render_rates(&fixture(json!({"rates": []}))), "no plan was ever issued to this customer");
    }
}
