//! `rapport journey`: shows customers' positions in a journey, removes a customer, and migrates those in older versions to the active one.
//!
//! A migration is a scan on the nodes. It can be repeated, since migrated customers stay in the active version.

use crate::client::pages;
use crate::cmd::flags::CallArgs;
use crate::cmd::segment_scan::follow_scan;
use crate::error::Failure;
use crate::output::{OutputFormat, Table, format_count, print, print_json};
use clap::{Args, Subcommand};
use node_api::code_labels::missed_entry;
use node_api::delivery::{JourneyMessages, StepMessages};
use node_api::job::ScanAnswer;
use node_api::journey::{
    JourneyMigrationBody, JourneyPositionAnswer, JourneyPositionsPage, JourneyPositionsQuery, JourneyRemoval,
    MOVED, STAYED,
};
use node_api::url::{customer_path, encode};
use serde_json::json;
use std::collections::BTreeMap;

const MIGRATIONS: &str = "/v1/journey-migrations";

/// `rapport journey`.
#[derive(Debug, Subcommand)]
pub enum JourneyCommand {
    /// Count customers by version and step, and show where a migration would move them; changes nothing
    Plan(JourneyArgs),
    /// Move customers from older versions of the journey to the active one, as the plan says
    Migrate(JourneyArgs),
    /// Remove a customer from a journey, and cancel its queued messages
    Remove {
        /// The journey's id
        journey: String,
        /// The customer's id or alias
        customer: String,
        #[command(flatten)]
        call: CallArgs,
    },
    /// Count missed entries, and each step's messages: sent, waiting, withheld and not sent
    Messages {
        /// The journey's id
        journey: String,
        #[command(flatten)]
        call: CallArgs,
    },
}

/// `rapport journey plan` and `migrate`.
#[derive(Debug, Args)]
pub struct JourneyArgs {
    /// The journey's id
    pub journey: String,
    /// Customers at step FROM continue at step TO of the active version, or at `end`. Others continue at the
    /// step of the same name; where there is none, they stay. Repeat the flag for each step
    #[arg(long = "step", value_name = "FROM=TO", value_parser = parse_step_mapping)]
    pub steps: Vec<(String, String)>,
    /// Rate limit in customers per second
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub rate: u32,
    #[command(flatten)]
    pub call: CallArgs,
}

fn parse_step_mapping(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((from, to)) if !from.is_empty() && !to.is_empty() => Ok((from.to_owned(), to.to_owned())),
        _ => Err("write FROM=TO".to_owned()),
    }
}

pub fn run(command: &JourneyCommand) -> Result<(), Failure> {
    match command {
        JourneyCommand::Plan(args) => plan(args),
        JourneyCommand::Migrate(args) => migrate(args),
        JourneyCommand::Remove { journey, customer, call } => remove(journey, customer, call),
        JourneyCommand::Messages { journey, call } => messages(journey, call),
    }
}

fn remove(journey: &str, customer: &str, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let path = customer_path(customer, &format!("/journeys/{}", encode(journey)));
    let response = client.delete::<JourneyRemoval>(&path)?;
    let result = if response.removed == 0 { "was not in" } else { "is removed from" };
    let text = format!("{customer} {result} {journey}; queued messages cancelled: {}", response.cancelled);
    response.print(format, &text);
    Ok(())
}

fn messages(journey: &str, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let response = client.get::<JourneyMessages>(&format!("/v1/journeys/{}/messages", encode(journey)))?;
    let mut table = Table::new(&["step", "messages>", "result"]);
    for (code, count) in &response.missed {
        table.push(&[&"(entry)", &format_count(*count), &format!("missed: {}", missed_entry(code))]);
    }
    for StepMessages { step, messages } in &response.steps {
        table.push(&[step, &format_count(messages.sent), &"sent"]);
        for (reason, count) in messages.unsent_reasons() {
            table.push(&[step, &format_count(count), &reason]);
        }
    }
    response.print(format, &table.to_string());
    Ok(())
}

/// Groups the customers of a migration plan by version, step and destination.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct PlanGroup {
    version: String,
    step: String,
    to: Destination,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Destination {
    /// Already in the active version.
    UpToDate,
    /// Moves to this step of the active version.
    Step(String),
    /// Stays in the old version, because no step matches.
    Unmapped,
}

impl Destination {
    fn label(&self) -> String {
        match self {
            Destination::UpToDate => "stays: active version".to_owned(),
            Destination::Step(step) => step.clone(),
            Destination::Unmapped => "stays; name a step with --step".to_owned(),
        }
    }
}

fn unknown_journey(journey: &str) -> Failure {
    Failure::Failed(format!("the active playbook has no journey {journey}, and nobody is in it"))
}

fn destination(
    args: &JourneyArgs,
    page: &JourneyPositionsPage,
    position: &JourneyPositionAnswer,
) -> Destination {
    if Some(&position.version) == page.version.as_ref() {
        return Destination::UpToDate;
    }
    let step = position.step.to_string();
    let mapped = args.steps.iter().find(|(from, _)| *from == step).map(|(_, to)| to.clone());
    let exists = |step: &String| page.steps.iter().any(|active_step| **active_step == **step);
    mapped.or_else(|| Some(step).filter(exists)).map_or(Destination::Unmapped, Destination::Step)
}

fn plan(args: &JourneyArgs) -> Result<(), Failure> {
    let (client, format) = args.call.client_and_format();
    let mut groups: BTreeMap<PlanGroup, u64> = BTreeMap::new();
    let query = |cursor| JourneyPositionsQuery { journey: args.journey.clone(), limit: Some(1_000), cursor };
    let mut is_known = false;
    for page in pages(|cursor| client.query::<JourneyPositionsPage>("/v1/journeys", &query(cursor))) {
        let page = page?;
        is_known |= page.version.is_some() || !page.standing.is_empty();
        for position in &page.standing {
            let group = PlanGroup {
                version: position.version.to_string(),
                step: position.step.to_string(),
                to: destination(args, &page, position),
            };
            *groups.entry(group).or_default() += 1;
        }
    }
    if !is_known {
        return Err(unknown_journey(&args.journey));
    }

    match format {
        OutputFormat::Json => {
            let rows = groups.iter().map(|(group, count)| {
                let to = if let Destination::Step(step) = &group.to { Some(step) } else { None };
                json!({"version": group.version, "step": group.step, "count": count, "to": to})
            });
            print_json(&json!({"journey": args.journey, "places": rows.collect::<Vec<_>>()}));
        }
        OutputFormat::Text => {
            let mut table = Table::new(&["version", "step", "customers>", "goes to"]);
            for (group, count) in &groups {
                table.row([
                    group.version.clone(),
                    group.step.clone(),
                    format_count(*count),
                    group.to.label(),
                ]);
            }
            print(&table);
        }
    }
    Ok(())
}

fn migrate(args: &JourneyArgs) -> Result<(), Failure> {
    let (client, format) = args.call.client_and_format();
    let query = JourneyPositionsQuery { journey: args.journey.clone(), limit: Some(1), cursor: None };
    let is_active = client.query::<JourneyPositionsPage>("/v1/journeys", &query)?.version.is_some();

    let body = JourneyMigrationBody {
        journey: args.journey.as_str().into(),
        steps: args.steps.iter().map(|(from, to)| (from.as_str().into(), to.as_str().into())).collect(),
        rate: args.rate,
    };
    let started = client.post::<ScanAnswer>(MIGRATIONS, &body)?;
    let job = follow_scan(&client.with_reconnects()?, MIGRATIONS, started, |job| job)?;
    let (moved, stayed) = count_migrated(&job)?;
    if !is_active && moved + stayed == 0 {
        return Err(unknown_journey(&args.journey));
    }

    match format {
        OutputFormat::Json => print_json(&json!({"journey": args.journey, "moved": moved, "stayed": stayed})),
        OutputFormat::Text => {
            print(&format!(
                "{} moved to the {}, {} stay where they are",
                format_count(moved),
                if is_active { "active version" } else { "end" },
                format_count(stayed)
            ));
        }
    }
    Ok(())
}

/// How many have moved, and how many stay.
fn count_migrated(job: &ScanAnswer) -> Result<(u64, u64), Failure> {
    let count = |code: &str| job.outcomes.get(code).copied().unwrap_or(0);
    // A customer may be erased during the scan.
    match job.outcomes.iter().find(|(code, _)| ![MOVED, STAYED, "unknown_customer"].contains(&code.as_str()))
    {
        Some((code, failed)) => Err(Failure::Failed(format!(
            "{} moved, but {failed} failed with {code}; see `rapport job show {}`, and repeat the command",
            format_count(count(MOVED)),
            job.id
        ))),
        None => Ok((count(MOVED), count(STAYED))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    #[test]
    fn a_migration_maps_steps_by_name_by_default() {
        let call = CallArgs { server: String::new(), token_file: None, authority: None, json: false };
        let steps = vec![("s2".to_owned(), "s9".to_owned()), ("s3".to_owned(), "end".to_owned())];
        let args = JourneyArgs { journey: "j".to_owned(), steps, rate: 1, call };
        let page = fixture(json!({"version": "v2", "steps": ["s1", "s2", "s9"]}));
        let check = |version: &str, step: &str, expected: Destination| {
            assert_eq!(
                destination(&args, &page, &fixture(json!({"version": version, "step": step}))),
                expected,
                "{version} {step}"
            );
        };
        check("v2", "s1", Destination::UpToDate);
        check("v1", "s1", Destination::Step("s1".to_owned()));
        check("v1", "s2", Destination::Step("s9".to_owned()));
        check("v1", "s3", Destination::Step("end".to_owned()));
        check("v1", "s4", Destination::Unmapped);
    }
}
