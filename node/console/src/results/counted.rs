//! What was counted for a campaign, an offer or a journey. Every page shows these figures with the same labels.
//!
//! Many messages have no link and no offer, so clicks and acceptances appear only once there are some, or where they are the goal.

use crate::chart;
use crate::formatting::{format_count, percent, pluralize};
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui;
use engine::state::measurement::results::{OPTIMISED, UNCOMPARED};
use maud::{Html, ToHtml, html};
use node_api::origin::MessageTotals;
use node_api::report::{GroupAnswer, KpiAnswer, ResultsAnswer};
use playbook::channels::Destination;
use playbook::goals::Goal;

/// The stage that no SMS reports.
const OPENED: &str = "Opened";

#[derive(Clone, Copy, Debug, Default)]
pub struct Figures {
    /// Impressions; for a report, the customers outside its control groups.
    pub reached: u64,
    pub sent: u64,
    pub clicked: u64,
    pub accepted: u64,
    /// `None` for figures from a report, which does not count them.
    pub unsubscribed: Option<u64>,
    /// Acceptances per offer presented.
    pub rate: Option<f64>,
    pub orders: u64,
    pub failed_orders: u64,
    pub cost: f64,
    /// Whether it was presented, but never in a message.
    pub is_inbound_only: bool,
}

impl Figures {
    pub fn from_messages(messages: &MessageTotals) -> Self {
        Figures {
            reached: messages.offered,
            sent: messages.sent,
            clicked: messages.clicked,
            accepted: messages.accepted,
            unsubscribed: Some(messages.unsubscribed),
            rate: messages.acceptance_rate().map(|share| share.rate),
            orders: messages.orders,
            failed_orders: messages.failed_orders,
            cost: messages.cost,
            is_inbound_only: false,
        }
    }

    pub(super) fn from_kpis(row: &KpiAnswer) -> Self {
        Figures {
            reached: row.funnel.impressions,
            sent: row.sent,
            clicked: row.clicked,
            accepted: row.accepted,
            unsubscribed: Some(row.unsubscribed),
            rate: (row.funnel.impressions > 0).then_some(row.acceptance_rate.rate),
            orders: row.orders,
            failed_orders: row.failed_orders,
            cost: row.cost.unwrap_or(0.0),
            is_inbound_only: row.funnel.impressions > 0 && row.sent + row.unsubscribed == 0,
        }
    }

    pub(super) fn from_report(report: &ResultsAnswer) -> Self {
        let groups = || report.groups.iter();
        Figures {
            reached: treated_groups(report).map(|group| group.customers).sum(),
            sent: event_count(report, "sent"),
            clicked: event_count(report, "clicked"),
            accepted: event_count(report, "accepted"),
            unsubscribed: None,
            rate: None,
            orders: groups().map(|group| group.orders).sum(),
            failed_orders: groups().map(|group| group.failed_orders).sum(),
            cost: groups().fold(0.0, |cost, group| cost + group.cost),
            is_inbound_only: false,
        }
    }

    /// The sum of two steps of a journey. It has no rate.
    pub(super) fn plus(self, other: Figures) -> Self {
        Figures {
            reached: self.reached + other.reached,
            sent: self.sent + other.sent,
            clicked: self.clicked + other.clicked,
            accepted: self.accepted + other.accepted,
            unsubscribed: Some(self.unsubscribed.unwrap_or(0) + other.unsubscribed.unwrap_or(0)),
            rate: None,
            orders: self.orders + other.orders,
            failed_orders: self.failed_orders + other.failed_orders,
            cost: self.cost + other.cost,
            is_inbound_only: false,
        }
    }

    /// The figures as a row of tiles, led by acceptances if they are the goal. `budget` replaces the note on the cost.
    pub fn tiles(
        &self,
        context: &PageContext,
        goal: Option<&Goal>,
        sent_note: impl ToHtml,
        budget: Option<Html>,
    ) -> Html {
        let is_goal = goal == Some(&Goal::Accepted);
        let rate_note = html! { @if let Some(rate) = self.rate { "Acceptance rate " (percent(rate)) } };
        let accepted = ui::figure(
            if is_goal { "Goal: accepted" } else { "Accepted" },
            format_count(self.accepted),
            rate_note,
        );
        let cost_note = html! {
            div { @if let Some(budget) = budget { (budget) } @else { "Messages, offers and orders" } }
            @if self.orders > 0 { div { (pluralize(self.orders, "order")) ", " (format_count(self.failed_orders)) " failed" } }
        };

        html! {
            div.figures.counted {
                @if is_goal { (accepted) }
                @if self.is_inbound_only { (ui::figure("Impressions", format_count(self.reached), "")) }
                @else { (ui::figure("Sent", format_count(self.sent), sent_note)) }
                @if self.clicked > 0 { (ui::figure("Clicked", format_count(self.clicked), "")) }
                @if !is_goal && self.accepted > 0 { (accepted) }
                @if let Some(count) = self.unsubscribed.filter(|_| !self.is_inbound_only) { (ui::figure("Unsubscribed", format_count(count), "")) }
                (ui::figure("Cost", context.formatter.money(self.cost), cost_note))
            }
        }
    }
}

/// Appends a column for each figure. `shows_acceptances` says whether another column of the row already has them.
pub fn columns<'a, T>(
    table: Table<'a, T>,
    context: &'a PageContext,
    figures: impl Fn(&T) -> Option<Figures> + Copy + 'a,
    shows_acceptances: impl Fn(&T) -> bool,
) -> Table<'a, T> {
    let count = move |select: fn(Figures) -> Option<u64>| {
        move |row: &T| figures(row).and_then(select).map_or_else(Cell::none, Cell::count)
    };
    let dash_for_zero = move |select: fn(Figures) -> u64| {
        move |row: &T| match figures(row).map(select) {
            Some(0) => Cell::number(0.0, ""),
            count => count.map_or_else(Cell::none, Cell::count),
        }
    };

    table
        .column("Sent", count(|figures| (!figures.is_inbound_only).then_some(figures.sent)))
        .column("Clicked", dash_for_zero(|figures| figures.clicked))
        .shown_if_any(|row| figures(row).is_some_and(|figures| figures.clicked > 0))
        .column("Accepted", dash_for_zero(|figures| figures.accepted))
        .shown_if_any(|row| {
            figures(row).is_some_and(|figures| figures.accepted > 0) && !shows_acceptances(row)
        })
        .column("Unsubscribed", count(|figures| figures.unsubscribed.filter(|_| !figures.is_inbound_only)))
        .column("Cost", move |row| Cell::money(&context.formatter, figures(row).map(|figures| figures.cost)))
}

/// A card with the funnel of the messages that were sent by `channel`. Empty if nothing is known beyond their sending.
pub fn funnel(context: &PageContext, channel: &str, messages: &MessageTotals) -> Html {
    let playbook = context.formatter.playbook();
    let adapter = playbook.and_then(|playbook| playbook.adapter(channel));
    let mut stages = reported_stages(adapter.and_then(|adapter| adapter.destination.as_ref()), messages);
    if playbook.is_some_and(|playbook| playbook.is_sms(channel)) {
        stages.retain(|(label, _)| *label != OPENED);
    }

    html! { @if stages.len() > 1 { (ui::card("Funnel", chart::funnel(&stages))) } }
}

/// A response proves that its message was delivered and opened, so those counts grow even without receipts. They are shown only if the
/// channel is set up for such receipts, or if responses can't explain them.
fn reported_stages(destination: Option<&Destination>, messages: &MessageTotals) -> Vec<(&'static str, u64)> {
    let MessageTotals { sent, delivered, opened, clicked, accepted, rejected, unsubscribed, .. } = *messages;
    let has_receipt = |kind: &str| match destination {
        Some(Destination::Smpp(_)) => kind == "delivered",
        Some(Destination::Http(http)) => {
            http.receipts.iter().flat_map(|receipts| receipts.statuses.values()).any(|status| *status == kind)
        }
        _ => false,
    };
    // A complaint also proves delivery, and is all that most mail relays report of it.
    let may_be_complaints = matches!(destination, Some(Destination::Smtp(_))) && delivered * 2 < sent;
    let stages = [
        ("Sent", sent, true),
        ("Delivered", delivered, has_receipt("delivered") || delivered > opened && !may_be_complaints),
        (OPENED, opened, has_receipt("seen") || opened > clicked + accepted + rejected),
        ("Clicked", clicked, clicked > 0),
        ("Accepted", accepted, accepted > 0),
        ("Unsubscribed", unsubscribed, unsubscribed > 0),
    ];
    stages.into_iter().filter(|stage| stage.2).map(|(label, count, _)| (label, count)).collect()
}

/// The groups other than control groups.
pub(super) fn treated_groups(report: &ResultsAnswer) -> impl Iterator<Item = &GroupAnswer> {
    report.groups.iter().filter(|group| group.id == OPTIMISED || UNCOMPARED.contains(&&*group.id))
}

/// How often a stage or a response occurred. A merge can move a customer's messages into a control group, so all groups count.
pub(super) fn event_count(report: &ResultsAnswer, status: &str) -> u64 {
    report.groups.iter().filter_map(|group| group.responses.get(status)).map(|outcome| outcome.events).sum()
}
