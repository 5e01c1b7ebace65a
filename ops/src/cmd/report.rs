//! `rapport report`: the results of a use case, offer, campaign, journey or experiment, and KPIs over time.
//!
//! Prints tables, JSON or CSV. The node computes the confidence intervals and verdicts.

mod attention;
mod feedback;
mod kpis;
mod leads;
mod stages;
mod teams;
mod why;

use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{OutputFormat, Show, Table, format_count, format_percent, print, print_json};
use attention::AttentionArgs;
use clap::{Args, Subcommand};
use feedback::FeedbackArgs;
use kpis::KpisArgs;
use leads::LeadsArgs;
use node_api::enums::variant_name;
use node_api::report::{
    GroupAnswer, MoneyAnswer, OutcomeAnswer, ResultWord, ResultsAnswer, ResultsQuery, unit_label,
};
use node_api::url::encode;
use node_tables::cells::csv_line;
use serde_json::{Value, json};
use stages::StagesArgs;
use teams::TeamsArgs;
use why::WhyArgs;

/// `rapport report`.
#[derive(Debug, Subcommand)]
pub enum ReportCommand {
    /// Results of a use case against its control group
    #[command(name = "use_case", visible_alias = "use-case")]
    UseCase(ReportArgs),
    /// Results of an offer against its control group
    Offer(ReportArgs),
    /// Results of a campaign's offers against its control group
    Campaign(ReportArgs),
    /// Results of a journey, and how many customers reached its goals
    Journey(ReportArgs),
    /// Results of an experiment's arms; for a universal holdout, of the whole programme
    Experiment(ReportArgs),
    /// Falls and losses, programmes that send almost nothing, and failing orders
    Attention(AttentionArgs),
    /// Why an offer's impressions or sales fell
    Why(WhyArgs),
    /// KPIs over time: decisions, clicks, acceptances, outcomes, and why offers were excluded
    Kpis(KpisArgs),
    /// The size of each stage of the life cycle by month, and the moves between stages
    Stages(StagesArgs),
    /// Which recommendations agents followed, and why they dismissed the others
    Feedback(FeedbackArgs),
    /// What partners owe for accepted offers
    Leads(LeadsArgs),
    /// Usage per team: decision requests, responses and manual overrides
    Teams(TeamsArgs),
}

/// Filters and output flags of a results report.
#[derive(Debug, Args)]
pub struct ReportArgs {
    /// The id or name
    #[arg(value_name = "ID")]
    id: String,
    /// Only customers exposed on this day or later
    #[arg(long, value_name = "DAY")]
    from: Option<String>,
    /// Only customers exposed on this day or earlier
    #[arg(long, value_name = "DAY")]
    to: Option<String>,
    /// The baseline group
    #[arg(long, value_name = "GROUP")]
    against: Option<String>,
    /// Only customers whose first decision was for this channel
    #[arg(long, value_name = "CHANNEL")]
    channel: Option<String>,
    /// Only customers counted under the earlier exposure rule (true), or under today's (false)
    #[arg(long, value_name = "BOOL")]
    legacy: Option<bool>,
    /// The phase of an experiment [default: the latest]
    #[arg(long, value_name = "NUMBER")]
    phase: Option<u32>,
    #[command(flatten)]
    print: PrintArgs,
}

#[derive(Debug, Args)]
struct PrintArgs {
    /// Print CSV instead of tables
    #[arg(long, conflicts_with = "json")]
    csv: bool,
    #[command(flatten)]
    call: CallArgs,
}

pub fn run(command: &ReportCommand) -> Result<(), Failure> {
    let (kind, args) = match command {
        ReportCommand::UseCase(args) => ("use_case", args),
        ReportCommand::Offer(args) => ("offer", args),
        ReportCommand::Campaign(args) => ("campaign", args),
        ReportCommand::Journey(args) => ("journey", args),
        ReportCommand::Experiment(args) => ("experiment", args),
        ReportCommand::Attention(args) => return args.run(),
        ReportCommand::Why(args) => return args.run(),
        ReportCommand::Kpis(args) => return args.run(),
        ReportCommand::Stages(args) => return args.run(),
        ReportCommand::Feedback(args) => return args.run(),
        ReportCommand::Leads(args) => return args.run(),
        ReportCommand::Teams(args) => return args.run(),
    };
    let ReportArgs { id, from, to, against, channel, legacy, phase, print } = args;
    let query = ResultsQuery {
        from: from.clone(),
        to: to.clone(),
        against: against.clone(),
        channel: channel.clone(),
        legacy: *legacy,
        phase: *phase,
    };
    let report =
        print.call.client().query::<ResultsAnswer>(&format!("/v1/reports/{kind}/{}", encode(id)), &query)?;
    print.print(&report.json(), &report_table(&report), &report_csv(&report));
    Ok(())
}

impl PrintArgs {
    /// Prints a report in the requested format. Each row of `csv` is a JSON array.
    fn print(&self, json: &Value, table: &str, csv: &[Value]) {
        match OutputFormat::from_json_flag(self.call.json) {
            OutputFormat::Json => print_json(json),
            OutputFormat::Text if self.csv => csv.iter().for_each(|row| print(&csv_line(row))),
            OutputFormat::Text => print(&table),
        }
    }
}

/// A group's responses, outcomes and goals, with their names.
fn metrics(group: &GroupAnswer) -> impl Iterator<Item = (&String, &OutcomeAnswer)> {
    group.responses.iter().chain(&group.outcomes).chain(&group.goals)
}

fn groups_table(groups: &[GroupAnswer], currency: Option<&str>) -> Table {
    let is_adjusted = groups.iter().flat_map(metrics).any(|(_, outcome)| plain_figures(outcome).is_some());
    let columns = [
        "group",
        "customers>",
        "metric",
        "count>",
        "rate>",
        "lift (points)>",
        "95 % interval",
        "per customer>",
        "difference>",
        "verdict",
        "unadjusted",
    ];
    let width = columns.len() - usize::from(!is_adjusted);
    let mut table = Table::new(&columns[..width]);
    for group in groups {
        let mut name = group.id.show();
        let mut customers = format_count(group.customers);
        for (metric, outcome) in metrics(group) {
            let money = outcome.money.as_ref();
            let verdict = match (outcome.verdict, money.and_then(|money| money.verdict)) {
                (Some(rate), Some(money)) if rate != money => {
                    format!("{}, amount {}", verdict_text(rate, group), verdict_text(money, group))
                }
                (rate, money) => rate.or(money).map(|verdict| verdict_text(verdict, group)).show(),
            };
            let cells: [&dyn Show; 11] = [
                &std::mem::take(&mut name),
                &std::mem::take(&mut customers),
                metric,
                &format_count(outcome.count),
                &format_percent(outcome.rate),
                &points(outcome.lift),
                &outcome.interval().map(|ends| ends.map(|end| points(Some(end))).join(" to ")),
                &money.map(|money| {
                    in_unit(money.mean, money.unit.as_deref().map(|unit| unit_label(unit, currency)))
                }),
                &money.and_then(|money| money.lift).map(amount),
                &verdict,
                &plain_figures(outcome),
            ];
            table.push(&cells[..width]);
        }
    }
    table
}

/// The lift and the difference of amounts without `adjust_by`; `None` if neither is adjusted.
fn plain_figures(outcome: &OutcomeAnswer) -> Option<String> {
    let rate = outcome.plain.map(|plain| format!("{} points", points(Some(plain.estimate))));
    let money = outcome.money.as_ref().and_then(|money| money.plain).map(|plain| amount(plain.estimate));
    rate.into_iter().chain(money).reduce(|rate, money| format!("{rate}, {money}"))
}

/// Costs and message rates of the groups that have any.
fn costs_table(report: &ResultsAnswer) -> Table {
    let mut table = Table::new(&[
        "group",
        "cost>",
        "per acquired customer>",
        "delivered>",
        "opened>",
        "orders>",
        "failed>",
    ]);
    let money = |cost: f64| in_unit(cost, report.currency.as_deref());
    for group in report
        .groups
        .iter()
        .filter(|group| group.cost > 0.0 || group.orders > 0 || group.delivery_rate.is_some())
    {
        let [delivered, opened] =
            [group.delivery_rate, group.open_rate].map(|share| share.map(|share| format_percent(share.rate)));
        table.push(&[
            &group.id,
            &money(group.cost),
            &group.cost_per_acquired_customer.map(money),
            &delivered,
            &opened,
            &format_count(group.orders),
            &format_count(group.failed_orders),
        ]);
    }
    table
}

fn report_table(report: &ResultsAnswer) -> String {
    let currency = report.currency.as_deref();
    let table = groups_table(&report.groups, currency);
    let span = match (report.from.as_deref(), report.to.as_deref()) {
        (None, None) => String::new(),
        (from, to) => format!(", {} to {}", from.unwrap_or("the beginning"), to.unwrap_or("today")),
    };
    let mut header = format!("{} {}{span}", report.kind.replace('_', " "), report.id);
    header.extend(report.counted_until.map(|at| format!("; counted until {}", at.show())));
    header.extend(report.goal.iter().map(|goal| {
        let [count, customers] = [goal.count, goal.customers].map(format_count);
        format!("\ngoal: {}, reached by {count} of {customers} customers", goal.id.show())
    }));
    header.extend(report.hypothesis.iter().map(|text| format!("\nhypothesis: {}", text.show())));
    header.extend(report.decided_by.iter().map(|text| format!("\nprimary metric: {}", text.show())));
    let conclusions: Vec<String> = report.told.iter().map(Show::show).collect();
    if table.is_empty() {
        return format!("{header}\n\nNo customer has been exposed yet.\n{}", conclusions.join("\n"));
    }
    let costs =
        Some(costs_table(report)).filter(|costs| !costs.is_empty()).map(|costs| format!("\n\n{costs}"));
    let segments = report
        .segments
        .iter()
        .map(|(id, groups)| format!("\n\nsegment {}\n{}", id.show(), groups_table(groups, currency)));
    format!(
        "{header}\n\n{table}{}\n\n{}",
        String::from_iter(costs.into_iter().chain(segments)),
        conclusions.join("\n")
    )
}

fn verdict_text(verdict: ResultWord, group: &GroupAnswer) -> String {
    match verdict {
        ResultWord::TooEarly if group.window_closed => "inconclusive".to_owned(),
        ResultWord::TooEarly => "too early to say".to_owned(),
        _ => variant_name(verdict),
    }
}

fn report_csv(report: &ResultsAnswer) -> Vec<Value> {
    const HEADER: &str = "group customers what count events rate rate_low rate_high amount lift low high relative visible verdict \
                          money_mean money_error money_lift money_low money_high money_visible money_verdict \
                          verdict_low verdict_high plain_lift money_verdict_low money_verdict_high money_plain_lift";
    let mut rows = vec![HEADER.split(' ').collect()];
    for group in &report.groups {
        for (metric, outcome) in metrics(group) {
            let money = |field: fn(&MoneyAnswer) -> Option<f64>| outcome.money.as_ref().and_then(field);
            rows.push(json!([
                group.id,
                group.customers,
                metric,
                outcome.count,
                outcome.events,
                outcome.rate,
                outcome.rate_low,
                outcome.rate_high,
                outcome.amount,
                outcome.lift,
                outcome.low,
                outcome.high,
                outcome.relative,
                outcome.visible,
                outcome.verdict,
                money(|m| Some(m.mean)),
                money(|m| Some(m.error)),
                money(|m| m.lift),
                money(|m| m.low),
                money(|m| m.high),
                money(|m| m.visible),
                outcome.money.as_ref().map(|money| money.verdict),
                outcome.verdict_interval.map(|[low, _]| low),
                outcome.verdict_interval.map(|[_, high]| high),
                outcome.plain.map(|plain| plain.estimate),
                money(|m| Some(m.verdict_interval?[0])),
                money(|m| Some(m.verdict_interval?[1])),
                money(|m| Some(m.plain?.estimate)),
            ]));
        }
    }
    rows
}

/// A difference of two rates, in percentage points.
fn points(share: Option<f64>) -> String {
    share.map(|share| format!("{:+.2}", share * 100.0)).show()
}

fn in_unit(number: f64, unit: Option<&str>) -> String {
    unit.map_or_else(|| amount(number), |unit| format!("{} {}", amount(number), unit.show()))
}

fn amount(amount: f64) -> String {
    format!("{amount:.2}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    fn report() -> ResultsAnswer {
        fixture(json!({
            "kind": "use_case", "id": "sports", "from": "2026-01-01", "to": null, "against": "control", "currency": "EUR",
            "counted_until": "2026-02-01T10:00:00Z", "told": ["optimised, purchase: better."],
            "groups": [{
                "id": "optimised", "customers": 12_000,
                "responses": {"accepted": {"count": 600, "rate": 0.05, "lift": null, "low": null, "verdict": null}},
                "outcomes": {"=purchase": {
                    "count": 1_200, "rate": 0.1, "lift": 0.02, "low": 0.01, "high": 0.03, "verdict": "better",
                    "money": {"unit": "data.amount", "mean": 2.5, "lift": 0.5, "verdict": "too_early"}
                }}
            }],
        }))
    }

    #[test]
    fn report_shows_each_group_with_its_results() {
        let output = report_table(&report());
        let lines: Vec<&str> = output.lines().collect();
        assert_eq!(lines[0], "use case sports, 2026-01-01 to today; counted until 2026-02-01 10:00:00Z");
        assert!(lines[3].starts_with("optimised     12,000  accepted"), "{output}");
        assert!(
            lines[4].contains("+2.00  +1.00 to +3.00")
                && lines[4].contains("better, amount too early to say")
        );
        assert!(lines[2].contains("per customer") && lines[4].contains(" 2.50 EUR "), "{output}");
        assert_eq!(lines[6], "optimised, purchase: better.");
    }

    #[test]
    fn report_shows_the_verdicts_interval_and_the_plain_lift() {
        let mut report = report();
        assert!(!report_table(&report).contains("unadjusted"));

        let purchase = report.groups[0].outcomes.get_mut("=purchase").unwrap();
        purchase.verdict_interval = Some([0.005, 0.035]);
        purchase.plain = Some(fixture(
            json!({"estimate": 0.04, "low": 0.0, "high": 0.08, "verdict_interval": [-0.01, 0.09]}),
        ));
        let output = report_table(&report);
        for expected in ["unadjusted", "+2.00  +0.50 to +3.50", "+4.00 points"] {
            assert!(output.contains(expected), "{output}");
        }
    }

    #[test]
    fn csv_text_is_not_read_as_a_formula() {
        let lines: Vec<String> = report_csv(&report()).iter().map(csv_line).collect();
        assert!(lines.len() == 3 && lines[2].starts_with("optimised,12000,'=purchase,1200,"), "{lines:?}");
        assert!(lines.iter().all(|line| line.split(',').count() == 28));
        assert_eq!(csv_line(&json!(["a,b", "say \"x\"", "c"])), "\"a,b\",\"say \"\"x\"\"\",c");
    }
}
