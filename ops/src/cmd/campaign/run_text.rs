//! Formats campaign runs as text.

use super::follow::RunCounts;
use crate::cmd::customer::labels;
use crate::output::{Show, Table, format_count};
use node_api::campaign::{CampaignAnswer, CampaignTrouble, ROUNDING_NOTICE, audience_rule};
use std::collections::BTreeMap;

/// Maximum reasons on one line.
const REASONS_MAX: usize = 8;

/// Renders one row per run.
pub fn render_table(runs: &[CampaignAnswer]) -> Table {
    let mut table = Table::new(&[
        "run",
        "state",
        "done>",
        "evaluated>",
        "queued>",
        "billable parts>",
        "per minute>",
        "sent>",
        "accepted>",
        "cost>",
    ]);
    for run in runs {
        let counts = [run.counts.asked, run.counts.delivered, run.counts.parts, run.asked_per_minute];
        let message_cells = if run.legacy {
            ["legacy", "-", "-"].map(str::to_owned)
        } else {
            [
                format_count(run.messages.sent),
                format_count(run.messages.accepted),
                format!("{:.2}", run.messages.cost),
            ]
        };
        table.row(
            [run.run.show(), state(run), percent(run)]
                .into_iter()
                .chain(counts.map(format_count))
                .chain(message_cells),
        );
    }
    table
}

pub fn render_details(run: &CampaignAnswer) -> String {
    let mut lines = vec![headline(run)];
    let rule = audience_rule(run.audience.as_deref(), run.segment.as_deref());
    let rule = rule.map_or("all customers".to_owned(), |rule| format!("customers with {rule}"));
    let offers: Vec<&str> = run.offers.iter().flatten().map(|offer| &**offer).collect();
    let scope = match (offers.is_empty(), run.use_case.as_deref()) {
        (false, _) => format!(", for {}", offers.join(", ")),
        (_, Some(use_case)) => format!(", for use case {use_case}"),
        _ => String::new(),
    };
    let CampaignAnswer { channel, purpose, rate, .. } = run;
    let action = match &run.journey {
        Some(journey) => format!("enter journey {journey}"),
        None => format!("by {channel}, {purpose}{scope}{}", if run.best_first { ", best first" } else { "" }),
    };
    lines.push(format!("  {rule} {action}; {rate} per second at most"));
    if run.control_share > 0.0 {
        lines.push(format!("  its own control group: {} %", (run.control_share * 10_000.0).round() / 100.0));
    }
    lines.extend(schedule(run).map(|schedule| format!("  {schedule}")));
    lines.extend(run.warnings.iter().map(|warning| format!("  warning: {}", warning.text.show())));
    if let Some(CampaignTrouble { why: reason, since }) = &run.trouble {
        lines.push(format!("  STALLED since {}: {reason}", since.show()));
    }
    lines.push(format!("  {}", RunCounts::new(&run.counts).summary()));
    lines.extend(reasons(&run.counts.reasons).map(|summary| format!("  why not: {summary}")));

    let budget_suffix = run.budget.map_or(String::new(), |budget| format!(" of {}", format_count(budget)));
    lines.push(format!("  {}{budget_suffix} billable message parts", format_count(run.counts.parts)));
    lines.extend(run.budget_amount.map(|amount| format!("  budget in money: {amount:.2}")));
    let [sent, delivered, accepted] =
        [run.messages.sent, run.messages.delivered, run.messages.accepted].map(format_count);
    let legacy =
        if run.legacy { " (legacy: earlier messages are only in `rapport report campaign`)" } else { "" };
    lines.push(format!(
        "  {sent} sent, {delivered} delivered, {accepted} accepted; cost {:.2}{legacy}",
        run.messages.cost
    ));
    if run.messages.orders > 0 {
        let [orders, failed] = [run.messages.orders, run.messages.failed_orders].map(format_count);
        lines.push(format!("  {orders} ordered, {failed} failed"));
    }
    lines.extend(run.rounded.then(|| format!("  {ROUNDING_NOTICE}")));
    for (reason, count) in run.messages.unsent_reasons() {
        lines.push(format!("  {} {reason}", format_count(count)));
    }
    if run.waiting > 0 {
        lines.push(format!(
            "  {} messages wait for the gateway of {channel}",
            format_count(run.waiting as u64)
        ));
    }
    lines.join("\n")
}

/// When a run repeats, starts next and ends; `None` if it simply runs once.
pub fn schedule(run: &CampaignAnswer) -> Option<String> {
    let every = run.every.as_ref().map(|every| format!("repeats every {every}"));
    let next = run
        .next_start
        .filter(|next| next.0 > run.created_at.0)
        .map(|next| format!("next start {}", next.show()));
    let end = run.end.map(|end| format!("ends {}", end.show()));
    let clauses: Vec<String> = [every, next, end].into_iter().flatten().collect();
    (!clauses.is_empty()).then(|| clauses.join(", "))
}

/// The run's state and progress, in one line.
pub fn headline(run: &CampaignAnswer) -> String {
    let progress = run.customers_total.map_or(String::new(), |total| {
        format!(", {} of about {} customers", percent(run), format_count(total))
    });
    let round = if run.round > 1 { format!(", round {}", run.round) } else { String::new() };
    let rate = Some(run.asked_per_minute).filter(|rate| *rate > 0 && run.state == "running");
    let rate = rate.map_or(String::new(), |rate| format!(", {} evaluated per minute", format_count(rate)));
    format!("{}: {}{progress}{round}{rate}", run.run, state(run))
}

fn state(run: &CampaignAnswer) -> String {
    let detail = match run.ended_by.as_deref() {
        Some("done") => ", all customers evaluated",
        Some("time") => ", its end time has passed",
        Some("budget") => ", its budget is used up",
        Some("stopped") => " manually",
        _ if run.cannot_send() => ", can't send",
        _ if run.ranking => ", ranking the customers",
        _ => "",
    };
    let cause = match (&run.held_by, &run.waits_for) {
        (Some(hold), _) if run.state == "waiting" => format!(" for the release of {hold}"),
        (_, Some(wait)) => format!(" for {} {}", wait.describe(), wait.until.show()),
        _ => String::new(),
    };
    format!("{}{cause}{detail}{}", run.state, if run.cancelled { ", unsent messages cancelled" } else { "" })
}

fn percent(run: &CampaignAnswer) -> String {
    run.progress.map_or("-".to_owned(), |share| format!("{:.0}%", share * 100.0))
}

/// Describes the customers who have not consented to profiling, so that the segment can't be evaluated for them.
pub fn describe_unprofiled(unprofiled: u64) -> String {
    match unprofiled {
        0 => String::new(),
        count => {
            format!(
                "; {} have not consented to profiling, so the segment can't be evaluated for them",
                format_count(count)
            )
        }
    }
}

/// Lists the reasons for exclusion, most frequent first; `None` if there are none.
pub fn reasons(counts: &BTreeMap<String, u64>) -> Option<String> {
    let mut reasons: Vec<(u64, &String)> = counts.iter().map(|(code, count)| (*count, code)).collect();
    reasons.sort_by(|a, b| b.cmp(a));
    let top_reasons = reasons.iter().take(REASONS_MAX);
    let descriptions: Vec<String> = top_reasons
        .map(|(count, code)| format!("{} {}", format_count(*count), labels::reason(code)))
        .collect();
    (!descriptions.is_empty()).then(|| descriptions.join("; "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;
    use serde_json::json;

    #[test]
    fn a_run_is_printed_with_its_total_reasons_and_error() {
        let run = fixture(json!({
            "run": "spring", "state": "running", "progress": 0.25, "customers_total": 4000, "round": 1, "asked_per_minute": 600,
            "segment": "t.age < 30", "channel": "sms", "purpose": "marketing", "offers": ["data-xl"], "rate": 10, "budget": 5000,
            "trouble": {"why": "the store is gone", "since": "2026-03-01T09:00:00Z"}, "waiting": 7,
            "control_share": 0.07, "messages": {"sent": 693, "delivered": 600, "accepted": 9, "cost": 28.1, "not_sent": {"expired": 7}},
            "counts": {"walked": 1000, "asked": 900, "delivered": 700, "nothing": 200, "parts": 710, "not_looked_at": 3,
                       "reasons": {"consent": 50, "cap": 110, "holdout": 40}}
        }));
        let output = render_details(&run);
        for expected in [
            "spring: running, 25% of about 4,000 customers, 600 evaluated per minute",
            "customers with t.age < 30 by sms, marketing, for data-xl",
            "STALLED since 2026-03-01 09:00:00Z: the store is gone",
            "900 evaluated: 700 queued, 0 deferred, 200 withheld (40 of them in a control group)",
            "why not: 110 frequency cap reached; 50 no consent",
            "710 of 5,000 billable",
            "control group: 7 %",
            "693 sent, 600 delivered, 9 accepted; cost 28.10",
            "7 not sent: it waited too long",
            "7 messages wait for the gateway of sms",
        ] {
            assert!(output.contains(expected), "{expected:?} in\n{output}");
        }
        assert_eq!(render_table(&[run]).to_string().lines().count(), 2);
    }
}
