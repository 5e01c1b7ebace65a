//! `rapport audit`: shows the audit log as a table, or exports it as NDJSON.

use crate::client::{CallError, Client, TypedResponse, pages, raw_items};
use crate::cmd::flags::{CallArgs, optional_time};
use crate::error::{Failure, file_failure};
use crate::output::{OutputFormat, Show, Table, print, print_json, print_status, show_or};
use clap::Args;
use node_api::audit::{AuditEntry, AuditPage, AuditQuery};
use serde_json::json;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};

/// The maximum page size.
const PAGE_ENTRIES: usize = 1_000;

/// `rapport audit`.
#[derive(Debug, Args)]
pub struct AuditArgs {
    /// Only entries from this time on
    #[arg(long, value_name = "TIME")]
    from: Option<String>,
    /// Only entries before this time
    #[arg(long, value_name = "TIME")]
    to: Option<String>,
    /// Only actions by tokens with this name
    #[arg(long, value_name = "NAME")]
    who: Option<String>,
    /// Only actions on this customer
    #[arg(long, value_name = "ID")]
    customer: Option<String>,
    /// Maximum number of entries to show
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    limit: u32,
    /// Write all matching entries to this file, one JSON object per line, newest first
    #[arg(long, value_name = "FILE", conflicts_with = "limit")]
    out: Option<PathBuf>,
    #[command(flatten)]
    call: CallArgs,
}

/// Shows or exports the audit log.
pub fn run(args: &AuditArgs) -> Result<(), Failure> {
    let (client, format) = args.call.client_and_format();
    let query = AuditQuery {
        who: args.who.clone(),
        customer: args.customer.clone(),
        ..period_query(args.from.as_deref(), args.to.as_deref())?
    };
    if let Some(file) = &args.out {
        return export(&client, query, file);
    }
    let limit = args.limit as usize;
    let mut entries = Vec::new();
    let mut raw = Vec::new();
    for page in read_pages(&client, AuditQuery { limit: Some(limit.min(PAGE_ENTRIES) as i64), ..query }) {
        let page = page?;
        match format {
            OutputFormat::Json => raw.extend(raw_items!(page.entries)),
            OutputFormat::Text => entries.extend(page.into_inner().entries),
        }
        if entries.len() + raw.len() >= limit {
            break;
        }
    }
    match format {
        OutputFormat::Json => print_json(&json!({ "entries": raw[..limit.min(raw.len())] })),
        OutputFormat::Text => print(&render(&entries[..limit.min(entries.len())])),
    }
    Ok(())
}

/// Builds the query for all entries between `--from` and `--to`, with the maximum page size.
pub fn period_query(from: Option<&str>, to: Option<&str>) -> Result<AuditQuery, Failure> {
    let from = optional_time("--from", from)?;
    let to = optional_time("--to", to)?;
    Ok(AuditQuery { from, to, limit: Some(PAGE_ENTRIES as i64), ..AuditQuery::default() })
}

/// Pages of entries, newest first.
pub fn read_pages(
    client: &Client,
    query: AuditQuery,
) -> impl Iterator<Item = Result<TypedResponse<AuditPage>, CallError>> {
    pages(move |cursor| client.query("/v1/audit", &AuditQuery { cursor, ..query.clone() }))
}

fn export(client: &Client, query: AuditQuery, file: &Path) -> Result<(), Failure> {
    let write_error = |error: &std::io::Error| file_failure("write", file, error);
    let mut out = BufWriter::new(File::create(file).map_err(|error| write_error(&error))?);
    let mut count = 0_u64;
    for page in read_pages(client, query) {
        let page = page?;
        for entry in raw_items!(page.entries) {
            writeln!(out, "{entry}").map_err(|error| write_error(&error))?;
            count += 1;
        }
    }
    out.flush().map_err(|error| write_error(&error))?;
    print_status(&format_args!("wrote {count} entries to {}", file.display()));
    Ok(())
}

fn render(entries: &[AuditEntry]) -> String {
    let mut table = Table::new(&["at", "who", "role", "what", "to", "result", "from"]);
    for entry in entries {
        let change = match (entry.before.as_deref(), entry.after.as_deref()) {
            (Some(before), Some(after)) => format!("{before} -> {after}"),
            (before, after) => before.or(after).unwrap_or_default().to_owned(),
        };
        let customer = entry.customer.as_deref().map(|pseudonym| format!("customer {pseudonym}"));
        let subject = entry.about.as_deref().filter(|subject| !change.contains(subject)).map(str::to_owned);
        let targets: Vec<String> = customer
            .into_iter()
            .chain(subject)
            .chain(Some(change).filter(|change| !change.is_empty()))
            .collect();
        let success_label = if entry.dry_run { "dry run" } else { "done" };
        let result = if entry.status < 400 {
            success_label.to_owned()
        } else {
            show_or(&entry.code, &entry.status.show())
        };
        table.push(&[
            &entry.at,
            &entry.who,
            &entry.role,
            &entry.what,
            &targets.join(", "),
            &result,
            &entry.from,
        ]);
    }
    table.or_if_empty("no audit entries found")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    #[test]
    fn entry_shows_actor_action_and_result() {
        let entry = |status: u16, code: Option<&str>| {
            fixture(
                json!({"at": "2026-03-01T09:00:00Z", "who": "ann", "role": "publisher", "what": "activatePlaybook", "about": "p2",
                   "before": "p1", "after": "p2", "customer": null, "status": status, "code": code, "from": "10.0.0.7"}),
            )
        };
        let output = render(&[entry(200, None), entry(403, Some("forbidden"))]);
        let lines: Vec<&str> = output.lines().collect();
        assert!(
            lines[1].contains("p1 -> p2") && lines[1].contains("done") && !lines[1].contains("p2, "),
            "{output}"
        );
        assert!(lines[2].contains("forbidden"), "{output}");
    }
}
