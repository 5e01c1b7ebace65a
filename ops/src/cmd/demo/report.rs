//! The demo's output: what was sent and ordered, the measured and the true lift, and the console's address.

use super::behaviour::Outcomes;
use super::history::GroundTruth;
use super::world::World;
use crate::client::Client;
use crate::error::Failure;
use crate::output::{Table, format_count};
use node_api::attention::AttentionAnswer;
use node_api::report::{KpisAnswer, ResultsAnswer};
use std::path::Path;

/// Compares the node's report on the universal holdout with the simulation's ground truth.
pub fn summary(client: &Client, world: &World, truth: &GroundTruth) -> Result<String, Failure> {
    let customers = &truth.customers;
    let report = client.get::<ResultsAnswer>("/v1/reports/experiment/universal")?;
    let purchases = customers.iter().map(|customer| u64::from(customer.actual.purchases)).sum();
    let cancellations = customers.iter().filter(|customer| customer.actual.has_left).count() as u64;
    let totals = format!(
        "Simulated {} customers from {} until now, with {} purchases and {} cancellations.\n{}",
        format_count(world.customers.into()),
        world.date(0),
        format_count(purchases),
        format_count(cancellations),
        operations(client, world, truth)?,
    );
    let treated = report.groups.iter().find(|group| Some(&group.id) != report.against.as_ref());
    let Some(treated) = treated else { return Ok(totals) };
    let true_effect = |measure: fn(&Outcomes) -> f64| -> f64 {
        customers.iter().map(|customer| measure(&customer.actual) - measure(&customer.untreated)).sum()
    };
    let mut table = Table::new(&["Effect of marketing", "Measured>", "95 % confidence interval>", "True>"]);
    let mut add_row = |label: &str, digits: usize, [measured, low, high, truth]: [f64; 4]| {
        let interval = format!("{low:+.digits$} to {high:+.digits$}");
        table.row([
            label.to_owned(),
            format!("{measured:+.digits$}"),
            interval,
            format!("{truth:+.digits$}"),
        ]);
    };
    for (label, outcome, extra_customers) in [
        (
            "Customers who bought (percentage points)",
            "purchase",
            true_effect(|outcomes| outcomes.purchases.min(1).into()),
        ),
        (
            "Customers who left (percentage points)",
            "churn",
            true_effect(|outcomes| u8::from(outcomes.has_left).into()),
        ),
    ] {
        let lift =
            treated.outcomes.get(outcome).and_then(|result| Some([result.lift?, result.low?, result.high?]));
        if let Some([lift, low, high]) = lift {
            add_row(
                label,
                1,
                [lift, low, high, extra_customers / treated.customers as f64].map(|share| share * 100.0),
            );
        }
    }
    if let Some(net) = &treated.net_value {
        let truth = true_effect(|outcomes| outcomes.worth) - net.costs;
        add_row("Net incremental value (EUR)", 0, [net.total, net.low, net.high, truth]);
    }
    Ok(format!(
        "{totals}\n\n{}\n\n\
         Rapport measured this against a control group. The true effect is known only because the customers are simulated.",
        table.indented(2)
    ))
}

/// The messages and orders, with everything that went wrong.
fn operations(client: &Client, world: &World, truth: &GroundTruth) -> Result<String, Failure> {
    let kpis = client.get::<KpisAnswer>(&format!("/v1/kpis?by=origin&from={}", world.date(0)))?;
    let has_reached_customers = |journey: &str| {
        let origin = format!("journey:{journey}/");
        kpis.items.iter().any(|step| step.id.starts_with(&origin) && step.sent + step.offered > 0)
    };
    let journeys = Vec::from_iter(world.playbook.journeys.iter().map(|journey| &*journey.id));
    let (active, idle): (Vec<&str>, Vec<&str>) = journeys.iter().partition(|id| has_reached_customers(id));
    let mut lines = vec![
        format!(
            "Rapport sent {} messages, and {} of its {} journeys reached customers.",
            format_count(kpis.total.sent),
            active.len(),
            journeys.len()
        ),
        format!(
            "It placed {} orders, of which {} failed; the simulated CRM declined {}.",
            format_count(kpis.total.orders),
            kpis.total.failed_orders,
            truth.declined_orders
        ),
    ];
    for (code, count) in &truth.refusals {
        lines.push(format!("Calls refused with {code}: {}.", format_count(*count)));
    }
    if !idle.is_empty() {
        lines.push(format!("Journeys that reached nobody yet: {}.", idle.join(", ")));
    }
    for item in &client.get::<AttentionAnswer>("/v1/attention")?.items {
        lines.push(format!("Needs attention: {}: {}.", item.subject(), item.problem(format_count)));
    }
    Ok(lines.join("\n"))
}

/// The console's address, with the way to sign in.
pub fn address_message(server: &str, token_file: Option<&Path>) -> String {
    let token = token_file.map(|file| format!("\nSign in with the token in {}.\n", file.display()));
    format!("Open the console:\n\n    {server}/console\n{}", token.unwrap_or_default())
}
