//! `rapport report teams`: usage per team, from the audit log.
//!
//! Actions count for the team of the user's token. Calls by programs and rejected calls are not counted.

use super::PrintArgs;
use crate::cmd::audit;
use crate::error::Failure;
use crate::output::{Show, Table, format_count};
use clap::Args;
use node_api::audit::AuditEntry;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// `rapport report teams`.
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
        let mut activity = TeamActivity::default();
        for page in audit::read_pages(&self.print.call.client(), query) {
            page?.entries.iter().for_each(|entry| activity.add(entry));
        }
        let object = |row: Vec<Value>| COLUMNS.into_iter().zip(row).collect::<Value>();
        let csv = Vec::from_iter([json!(COLUMNS)].into_iter().chain(activity.rows().map(Value::from)));
        self.print.print(
            &json!({"teams": activity.rows().map(object).collect::<Value>()}),
            &table(&activity),
            &csv,
        );
        Ok(())
    }
}

/// Action counts by team name.
#[derive(Debug, Default)]
struct TeamActivity(BTreeMap<String, TeamCounts>);

#[derive(Debug, Default)]
struct TeamCounts {
    users: BTreeSet<String>,
    counts: BTreeMap<&'static str, u64>,
}

impl TeamActivity {
    fn add(&mut self, entry: &AuditEntry) {
        let column = match (&*entry.what, entry.after.as_deref()) {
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
            team.users.insert(entry.who.to_string());
            *team.counts.entry(column).or_default() += 1;
        }
    }

    /// The values of [`COLUMNS`] for each team.
    fn rows(&self) -> impl Iterator<Item = Vec<Value>> {
        self.0.iter().map(|(name, team)| {
            let counts = COLUMNS[2..].iter().map(|column| json!(team.counts.get(column).unwrap_or(&0)));
            [json!(name), json!(team.users.len())].into_iter().chain(counts).collect()
        })
    }
}

fn table(activity: &TeamActivity) -> String {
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
    for row in activity.rows() {
        table.row(row.iter().map(|cell| cell.as_u64().map_or_else(|| cell.show(), format_count)));
    }
    table.or_if_empty(
        "no activity by users; calls by programs are not counted, and nothing is counted while \
         authentication is disabled",
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    #[test]
    fn a_team_report_counts_the_actions_of_its_members() {
        let mut activity = TeamActivity::default();
        let mut add = |user: &str, operation: &str, after: Option<&str>, status: u16| {
            activity.add(&fixture(
                json!({"who": user, "team": "north", "what": operation, "after": after, "status": status}),
            ));
        };
        add("a", "decide", None, 200);
        add("b", "decide", None, 200);
        add("b", "decide", None, 503);
        add("a", "postResponse", Some("seen"), 200);
        add("a", "postResponse", Some("rejected"), 200);
        add("a", "activatePlaybook", None, 200);
        assert_eq!(activity.rows().collect::<Value>(), json!([["north", 2, 2, 1, 0, 1, 0, 0]]));
        assert!(table(&TeamActivity::default()).starts_with("no activity"));
    }
}
