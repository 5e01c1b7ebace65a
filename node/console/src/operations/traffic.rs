//! The calls and decisions that this node has served in the last minutes.

use crate::chart::{self, Point};
use crate::formatting::{capitalize, channel, format_number};
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui;
use maud::{Html, html};
use node_api::time::Time;
use node_web::traffic::{INTERVAL_S, Interval};

pub fn charts(context: &PageContext) -> Html {
    let intervals = context.core.traffic.intervals();
    let card = |title: &str, unit: &str, value: fn(&Interval) -> f64| {
        let point = |(index, interval): (usize, &Interval)| {
            let age_s = (intervals.len() - index) as u64 * INTERVAL_S;
            Point {
                label: format!("−{}:{:02}", age_s / 60, age_s % 60),
                value: value(interval),
                interval: None,
            }
        };
        let points = Vec::from_iter(intervals.iter().enumerate().map(point));
        let latest = points.last().map_or(0.0, |point| point.value);

        let body = html! {
            (chart::columns(title, &points, &format_number))
            p.quiet.small { "The last five minutes on node " (context.core.options.node_id) ". Latest: " (format_number(latest)) " " (unit) "." }
        };
        ui::card(title, body)
    };

    html! {
        div.halves {
            (card("API calls per second", "calls per second", |interval| interval.calls as f64 / INTERVAL_S as f64))
            (card("Latency, p99 (ms)", "ms", |interval| interval.p99.as_secs_f64() * 1_000.0))
        }
    }
}

pub fn decisions(context: &PageContext) -> Html {
    let decisions = context.core.traffic.decisions();
    let formatter = &context.formatter;
    let table = Table::new("decisions", &decisions)
        .title("Latest decisions on this node")
        .without_download()
        .column("Best offer", |decision| {
            decision
                .best_offer
                .as_ref()
                .map_or_else(|| Cell::text("No offer"), |id| Cell::text(formatter.offer(id)))
        })
        .column("Time", |decision| {
            Cell::markup(decision.at, formatter.timestamp_with_seconds(Time(decision.at)))
        })
        .column("Channel", |decision| Cell::text(capitalize(&channel(&decision.channel))));

    html! { @if !decisions.is_empty() { (table.render(context)) } }
}
