//! What partners owe for their leads in a period.

use super::period::Period;
use crate::formatting::id_label;
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use maud::{Html, html};
use node_api::report::{LeadLedgerAnswer, LeadsQuery};
use std::collections::BTreeMap;

/// Empty if there was no lead.
pub(super) async fn table(context: &PageContext, period: &Period) -> Html {
    let query = LeadsQuery { from: period.from.clone(), to: period.to.clone(), partner: None };
    let ledger = match context.api.query::<LeadLedgerAnswer>("/v1/leads", &query).await {
        Ok(ledger) if ledger.items.is_empty() => return html! {},
        Ok(ledger) => ledger,
        Err(error) => return error_notice("The partners' leads", &error),
    };

    let mut sums = BTreeMap::<&str, (u64, f64)>::new();
    for item in &ledger.items {
        let (leads, amount) = sums.entry(&item.partner).or_default();
        *leads += item.leads;
        *amount += item.amount;
    }

    Table::new("partners", &Vec::from_iter(sums))
        .title("By partner")
        .column("Partner", |(partner, _)| Cell::text(id_label(partner)))
        .column("Leads", |(_, (leads, _))| Cell::count(*leads))
        .column("Owes", |(_, (_, amount))| Cell::money(&context.formatter, Some(*amount)))
        .with_total()
        .note("A lead is an acceptance, on its own day. A partner's sale that comes as an event counts among the outcomes, on that event's day.")
        .render(context)
}
