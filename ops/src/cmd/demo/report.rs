//! The demo's output: what was sent and ordered, the measured and the true effects, what was learned, and the console's address.

use super::history::GroundTruth;
use super::learning::Segment;
use super::truth::{Effect, Findings};
use super::world::World;
use crate::client::Client;
use crate::error::Failure;
use crate::output::{Table, format_count};
use node_api::attention::AttentionAnswer;
use node_api::report::KpisAnswer;
use std::path::Path;

/// What happened, and how the node's findings compare with the simulation's ground truth.
pub fn summary(
    client: &Client,
    world: &World,
    truth: &GroundTruth<'_>,
    findings: &Findings,
) -> Result<String, Failure> {
    let customers = truth.customers;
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
    let parts = [Some(totals), Some(learning(world, findings)), effects(findings)];
    Ok(Vec::from_iter(parts.into_iter().flatten()).join("\n\n"))
}

fn effects(findings: &Findings) -> Option<String> {
    let mut table = Table::new(&["Effect of marketing", "Measured>", "95 % confidence interval>", "True>"]);
    let mut add_row = |label: String, effect: &Effect| {
        let Effect { measured, low, high, truth, .. } = effect;
        let digits = effect.measure.digits();
        let interval = format!("{low:+.digits$} to {high:+.digits$}");
        table.row([label, format!("{measured:+.digits$}"), interval, format!("{truth:+.digits$}")]);
    };

    for effect in &findings.programme {
        add_row(effect.measure.label().to_owned(), effect);
    }
    for campaign in &findings.campaigns {
        add_row(format!("Campaign \"{}\" (EUR)", campaign.title), &campaign.net_value);
    }

    let note = "Rapport measured this against control groups. The truth is known only because the customers are simulated.";
    (!table.is_empty()).then(|| format!("{}\n\n{note}", table.indented(2)))
}

fn learning(world: &World, findings: &Findings) -> String {
    let learning = &findings.learning;
    let mut lines = vec![format!(
        "The model tier {} ranks {} offers, of which {} got weights of their own from earlier sales.",
        learning.tier,
        format_count(world.playbook.offers.len() as u64),
        format_count(learning.offers_with_weights),
    )];

    if learning.popular_acceptances > 0.0 {
        let percent = |acceptances: f64| 100.0 * acceptances / learning.customers as f64;
        lines.push(format!(
            "By the customers' hidden tastes, its first places in the app are accepted {:.2} times as often as the best sellers: {:.1} % against {:.1} %.",
            learning.acceptances / learning.popular_acceptances,
            percent(learning.acceptances),
            percent(learning.popular_acceptances),
        ));
    }

    lines.push(match &findings.segment {
        Some(Segment { offer, description, lift, members, true_members, .. }) => format!(
            "Discovery found a micro-segment that buys {offer} {lift:.1} times as often: {description}.\n\
             Of its {members} customers, {true_members} are in the hidden segment of frequent travellers with an old phone."
        ),
        None => "Discovery found no micro-segment.".to_owned(),
    });
    lines.join("\n")
}

/// The messages and orders, with everything that went wrong.
fn operations(client: &Client, world: &World, truth: &GroundTruth<'_>) -> Result<String, Failure> {
    let kpis = client.get::<KpisAnswer>(&format!("/v1/kpis?by=origin&from={}", world.date(0)))?;
    let has_reached_customers = |journey: &str| {
        let origin = format!("journey:{journey}/");
        kpis.items
            .iter()
            .any(|step| step.id.starts_with(&origin) && step.sent + step.offered + step.orders > 0)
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
