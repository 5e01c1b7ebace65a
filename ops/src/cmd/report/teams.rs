//! `rapport report teams`: how much people work with it, from the audit.
//!
//! Counts what people with the team of their token did. Leaves out what programs do, and what was refused.

use super::PrintArgs;
use crate::cmd::audit;
use crate::error::Failure;
use crate::output::{Show, Table, format_count};
use clap::Args;
use node_api::audit::AuditEntry;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Whose work, and how it is printed.
#[derive(Debug, Args)]
pub struct TeamsArgs {
    /// Only entries from this time on
    #[arg(long, value_name = "TIME")]
    from: Option<String>,
    /// Only entries before this time
    #[arg(long, value_name = "TIME")]
    to: Option<String>,
    #[command(flatten)]
    print: PrintArgs,
}

/// The columns, as JSON and CSV name them.
const COLUMNS: [&str; 8] =
    ["team", "people", "questions", "read_out", "accepted", "rejected", "other_answers", "overrides"];

impl TeamsArgs {
    /// Scans the audit log and prints each team's activity.
    pub fn run(&self) -> Result<(), Failure> {
        let query = audit::period_query(self.from.as_deref(), self.to.as_deref())?;
        let mut work = TeamWork::default();
        for page in audit::read_pages(&self.print.call.client_and_format().0, query) {
            page?.entries.iter().for_each(|entry| work.add(entry));
        }
        let object = |row: Vec<Value>| COLUMNS.into_iter().zip(row).collect::<Value>();
        let csv = Vec::from_iter([json!(COLUMNS)].into_iter().chain(work.rows().map(Value::from)));
        self.print.print(&json!({"teams": work.rows().map(object).collect::<Value>()}), &table(&work), &csv);
        Ok(())
    }
}

/// What teams did.
#[derive(Debug, Default)]
struct TeamWork(BTreeMap<String, OneTeam>);

#[derive(Debug, Default)]
struct OneTeam {
    people: BTreeSet<String>,
    counts: BTreeMap<&'static str, u64>,
}

impl TeamWork {
    fn add(&mut self, entry: &AuditEntry) {
        let what = match (&*entry.what, entry.after.as_deref()) {
            ("decide" | "lookAhead", _) => "questions",
            ("postResponse", Some("sent" | "delivered" | "seen")) => "read_out",
            ("postResponse", Some("accepted")) => "accepted",
            ("postResponse", Some("rejected")) => "rejected",
            ("postResponse", _) => "other_answers",
            ("putOverride" | "removeOverride", _) => "overrides",
            _ => return,
        };
        if entry.status < 400 {
            let team = self.0.entry(entry.team.as_deref().unwrap_or("no team").to_owned()).or_default();
            team.people.insert(entry.who.to_string());
            *team.counts.entry(what).or_default() += 1;
        }
    }

    /// The values of [`COLUMNS`] for each team.
    fn rows(&self) -> impl Iterator<Item = Vec<Value>> {
        self.0.iter().map(|(name, team)| {
            let counts = COLUMNS[2..].iter().map(|column| json!(team.counts.get(column).unwrap_or(&0)));
            [json!(name), json!(team.people.len())].into_iter().chain(counts).collect()
        })
    }
}

fn table(work: &TeamWork) -> String {
    let mut table = Table::new(&[
        "team",
        "users>",
        "decisions>",
        "presented>",
        "accepted>",
        "rejected>",
        "other responses>",
        "overrides>",
    ]);
    for row in work.rows() {
        table.row(row.iter().map(|cell| cell.as_u64().map_or_else(|| cell.show(), format_count)));
    }
    match table.is_empty() {
        true => "no activity by users; calls by programs are not counted, and nothing is counted while \
         authentication is disabled"
            .to_owned(),
        false => table.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    #[test]
    fn a_team_report_counts_the_actions_of_its_members() {
        let mut work = TeamWork::default();
        let mut add = |who: &str, what: &str, after: Option<&str>, status: u16| {
            work.add(&fixture(
                json!({"who": who, "team": "north", "what": what, "after": after, "status": status}),
            ));
        };
        add("a", "decide", None, 200);
        add("b", "decide", None, 200);
        add("b", "decide", None, 503);
        add("a", "postResponse", Some("seen"), 200);
        add("a", "postResponse", Some("rejected"), 200);
        add("a", "activatePlaybook", None, 200);
        assert_eq!(work.rows().collect::<Value>(), json!([["north", 2, 2, 1, 0, 1, 0, 0]]));
        assert!(table(&TeamWork::default()).starts_with("no activity"));
    }
}
