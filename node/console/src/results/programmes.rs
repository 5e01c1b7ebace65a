//! The table with a row for each journey and campaign: what it did in a period, and what that brought.

use super::activity::is_active;
use super::counted::{self, Figures};
use super::lift::round_to_cents;
use super::period::Period;
use super::recent::{REPORT_CONCURRENCY, REPORTS_MAX};
use super::uplift::Uplift;
use super::{money, report_path, revenue};
use crate::formatting::{capitalize, id_label};
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use futures_util::{StreamExt, stream};
use maud::{Html, html};
use node_api::report::KpiAnswer;
use node_web::access::rights::Right;
use playbook::base::origin::Programme;
use std::collections::BTreeMap;

const OVERLAP_NOTE: &str = "Revenue and net value are those of the customers whom a programme first reached in these days. They have no \
                            total, since several programmes can reach one customer. A net value needs a control group of its own.";
const PRIVATE_NOTE: &str = " Campaigns that select by private attributes are not listed.";

struct Row<'a> {
    /// The kind of its report, and its id. `None` for everything outside journeys and campaigns.
    programme: Option<(&'static str, &'a str)>,
    figures: Figures,
    uplift: Option<Uplift>,
}

/// Sums the figures by origin. Empty without any journey or campaign.
pub(super) async fn table(context: &PageContext, period: &Period, origins: &[KpiAnswer]) -> Html {
    let mut sums = BTreeMap::<_, Figures>::new();
    for origin in origins.iter().filter(|origin| is_active(origin)) {
        let programme = Programme::from_origin_key(&origin.id).map(|programme| match programme {
            Programme::Journey(id) => ("journey", id),
            Programme::Campaign(run) => ("campaign", run),
        });
        let sum = sums.entry(programme).or_default();
        *sum = sum.plus(Figures::from_kpis(origin));
    }
    if sums.keys().all(Option::is_none) {
        return html! {};
    }

    let mut note = OVERLAP_NOTE.to_owned();
    if sums.len() > REPORTS_MAX {
        note += &format!(" Only the first {REPORTS_MAX} rows have them.");
    }
    if !context.may(Right::SeePrivate) {
        note += PRIVATE_NOTE;
    }

    let load = |(index, (programme, figures)): (usize, (Option<_>, _))| async move {
        let uplift = match programme.filter(|_| index < REPORTS_MAX) {
            Some((kind, id)) => Uplift::load(context, kind, id, period).await.ok(),
            None => None,
        };
        Row { programme, figures, uplift }
    };
    let rows: Vec<_> = stream::iter(sums).enumerate().map(load).buffered(REPORT_CONCURRENCY).collect().await;
    render(context, &rows, &note)
}

fn render(context: &PageContext, rows: &[Row<'_>], note: &str) -> Html {
    let name = |row: &Row<'_>| match row.programme {
        Some((kind, id)) => {
            Cell::link(id_label(id), report_path(kind, id) + &Period::query(context)).note(capitalize(kind))
        }
        None => Cell::text("Offers outside journeys and campaigns"),
    };
    let revenue = |row: &Row<'_>| {
        let amount = row.uplift.as_ref().and_then(|uplift| revenue::of_report(context, &uplift.report));
        amount.map_or_else(Cell::none, |amount| Cell::number(round_to_cents(amount), money(context, amount)))
    };
    let net_value = |row: &Row<'_>| {
        row.uplift.as_ref().and_then(|uplift| uplift.estimate_cell(context)).unwrap_or_else(Cell::none)
    };

    let currency = context.formatter.playbook().map_or("", |playbook| &playbook.tenant.currency);
    let table = Table::new("programmes", rows).title("By programme").column("Programme", name);
    counted::columns(table, context, |row| Some(row.figures), |_| false)
        .column(&format!("Revenue ({currency})"), revenue)
        .column(&format!("Net incremental value ({currency})"), net_value)
        .with_total()
        .note(note)
        .render(context)
}
