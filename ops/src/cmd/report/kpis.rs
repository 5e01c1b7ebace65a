//! `rapport report kpis`: KPIs over time or by dimension.

use super::{PrintArgs, amount, in_unit};
use crate::error::Failure;
use crate::output::{Show, Table, format_count, format_percent};
use clap::{Args, ValueEnum};
use node_api::code_labels::reason;
use node_api::report::{DriftAnswer, KpisAnswer, KpisQuery, ShareAnswer, unit_label};
use serde_json::{Value, json};

/// `rapport report kpis`.
#[derive(Debug, Args)]
pub struct KpisArgs {
    /// The first day [default: 29 days before the last]
    #[arg(long, value_name = "DAY")]
    from: Option<String>,
    /// The last day [default: today]
    #[arg(long, value_name = "DAY")]
    to: Option<String>,
    /// The dimension to group by
    #[arg(long, value_enum, default_value = "day")]
    by: KpisBy,
    /// Only the figures of offer:ID, journey:ID or campaign:RUN
    #[arg(long, value_name = "ITEM")]
    of: Option<String>,
    #[command(flatten)]
    print: PrintArgs,
}

/// The dimensions by which KPIs can be grouped.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum KpisBy {
    Day,
    Offer,
    Channel,
    Segment,
    /// Arms of experiments
    Arm,
    /// Campaign runs, journey steps and the kinds of requests
    Origin,
}

impl KpisArgs {
    pub fn run(&self) -> Result<(), Failure> {
        let by = self.by.to_possible_value().map(|dimension| dimension.get_name().to_owned());
        let query = KpisQuery { from: self.from.clone(), to: self.to.clone(), by, of: self.of.clone() };
        let kpis = self.print.call.client().query::<KpisAnswer>("/v1/kpis", &query)?;
        self.print.print(&kpis.json(), &kpis_table(&kpis), &kpis_csv(&kpis));
        Ok(())
    }
}

fn kpis_table(kpis: &KpisAnswer) -> String {
    let mut table = Table::new(&[
        "",
        "decisions>",
        "offered>",
        "sent>",
        "delivered>",
        "opened>",
        "clicked>",
        "accepted>",
        "rejected>",
        "acceptance>",
        "95 % interval",
        "cost>",
        "per acceptance>",
        "outcomes",
    ]);
    for item in kpis.items.iter().chain([&kpis.total]) {
        let outcomes = item.outcomes.iter().map(|(id, outcome)| {
            let unit = outcome.unit.as_deref().map(|unit| unit_label(unit, kpis.currency.as_deref()));
            let mean = if outcome.mean.abs() > 0.0 {
                format!(" (mean {})", in_unit(outcome.mean, unit))
            } else {
                String::new()
            };
            format!("{} {}{mean}", format_count(outcome.events), id.show())
        });
        let counts = [
            item.decisions,
            item.offered,
            item.sent,
            item.delivered,
            item.opened,
            item.clicked,
            item.accepted,
            item.rejected,
        ];
        let ShareAnswer { rate, low, high } = item.acceptance_rate;
        // The rate is undefined without offers.
        let share = match item.funnel.impressions {
            0 => [String::new(), String::new()],
            _ => [format_percent(rate), format!("{} to {}", format_percent(low), format_percent(high))],
        };
        let costs = [item.cost, item.cost_per_acceptance].map(|cost| cost.map(amount).show());
        let cells = [item.id.show()].into_iter().chain(counts.map(format_count)).chain(share).chain(costs);
        let orders = (item.orders > 0).then(|| {
            format!("{} ordered ({} failed)", format_count(item.orders), format_count(item.failed_orders))
        });
        let reserved =
            (item.reserved > 0.0).then(|| format!("{} reserved for rewards", amount(item.reserved)));
        table.row(
            cells.chain([Vec::from_iter(reserved.into_iter().chain(outcomes).chain(orders)).join(", ")]),
        );
    }
    let mut withheld = Vec::from_iter(&kpis.withheld);
    withheld.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
    let withheld = Vec::from_iter(
        withheld.iter().map(|(code, count)| format!("\n{:>13}  {}", format_count(**count), reason(code))),
    );
    let exclusions = if withheld.is_empty() {
        String::new()
    } else {
        format!("\n\nDecisions in which offers were excluded, by reason:{}", withheld.concat())
    };
    let mut notes: Vec<String> = kpis.drifts.iter().map(describe_drift).collect();
    for change in &kpis.changes {
        notes.push(format!("\n{}  {}: {}", change.day, change.kind, change.description.show()));
    }
    if !kpis.unknown_days.is_empty() {
        notes.push(format!(
            "\nUnknown, because these days had too many offers: {}",
            kpis.unknown_days.join(", ")
        ));
    }
    let currency =
        kpis.currency.as_ref().map_or_else(String::new, |currency| format!("; costs in {}", currency.show()));
    let legacy = if kpis.total.legacy {
        "; includes legacy messages, which have no origin and cost one part"
    } else {
        ""
    };
    format!("{} to {}{currency}{legacy}\n\n{table}{exclusions}{}", kpis.from, kpis.to, notes.concat())
}

fn describe_drift(drift: &DriftAnswer) -> String {
    format!(
        "\n\nThe {} of {} {} is {} in the last week; it was {} in the four weeks before.",
        drift.rate.replace('_', " "),
        drift.by,
        drift.id,
        format_percent(drift.now.rate),
        format_percent(drift.before.rate),
    )
}

fn kpis_csv(kpis: &KpisAnswer) -> Vec<Value> {
    let ids = kpis.total.outcomes.keys();
    let header =
        "id decisions offered sent clicked accepted rejected click_rate acceptance_rate cost".split(' ');
    let outcome_columns = ids.clone().flat_map(|id| [format!("{id}_events"), format!("{id}_amount")]);
    let mut rows = vec![header.map(str::to_owned).chain(outcome_columns).collect()];
    for item in &kpis.items {
        let counts = [item.decisions, item.offered, item.sent, item.clicked, item.accepted, item.rejected];
        let rates = [Some(item.click_rate.rate), Some(item.acceptance_rate.rate), item.cost];
        let outcomes = ids.clone().map(|id| item.outcomes.get(id));
        let outcomes = outcomes.flat_map(|outcome| {
            [json!(outcome.map(|outcome| outcome.events)), json!(outcome.map(|outcome| outcome.amount))]
        });
        let cells = [json!(item.id)].into_iter().chain(counts.map(Value::from)).chain(rates.map(Value::from));
        rows.push(cells.chain(outcomes).collect());
    }
    rows
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    #[test]
    fn amounts_have_units_and_reasons_are_in_words() {
        let total = json!({"outcomes": {"purchase": {"events": 3, "mean": 14.61, "unit": "data.amount"}}});
        let text = kpis_table(&fixture(json!({"currency": "EUR", "total": total, "withheld": {"cap": 7}})));
        assert!(
            text.contains("3 purchase (mean 14.61 EUR)") && text.ends_with("7  frequency cap reached"),
            "{text}"
        );
    }
}
