//! `rapport import list`, and the reports by which an import appears in it.

use super::send::ImportRoute;
use crate::client::Client;
use crate::clock;
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{Show, Table, print_status};
use node_api::import_history::{ImportCounts, ImportSummary, ImportsAnswer, import_name};
use node_api::time::Time;
use node_api::url::encode;
use serde::de::IgnoredAny;
use std::path::Path;

#[derive(Debug, clap::Args)]
pub struct StoppedArgs {
    /// Its id in `rapport import list`
    id: String,
    #[command(flatten)]
    call: CallArgs,
}

pub fn release(StoppedArgs { id, call }: &StoppedArgs) -> Result<(), Failure> {
    call.client().post_empty::<IgnoredAny>(&format!("/v1/imports/stopped/{}/release", encode(id)))?;
    print_status(&"released: the node that reads its folder applies it now");
    Ok(())
}

pub fn discard(StoppedArgs { id, call }: &StoppedArgs) -> Result<(), Failure> {
    call.client().delete::<IgnoredAny>(&format!("/v1/imports/stopped/{}", encode(id)))?;
    print_status(&"discarded");
    Ok(())
}

pub fn list(call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let response = client.get::<ImportsAnswer>("/v1/imports")?;
    let mut table = Table::new(&[
        "started",
        "kind",
        "name",
        "state",
        "applied",
        "unchanged",
        "rejected",
        "created",
        "older",
        "granted",
        "withdrawn",
    ]);
    for ImportSummary { kind, name, started_at, finished, counts } in &response.imports {
        let state = if *finished { "finished" } else { "unfinished" };
        let ImportCounts {
            applied, unchanged, rejected, created, older_than_stored, granted, withdrawn, ..
        } = counts;
        table.push(&[
            started_at,
            kind,
            name,
            &state,
            applied,
            unchanged,
            rejected,
            created,
            older_than_stored,
            granted,
            withdrawn,
        ]);
    }

    let mut text = if table.is_empty() { "no imports yet".to_owned() } else { table.to_string() };
    for file in &response.stopped {
        text += &format!("\n{}: {} ({}): {}", file.id, file.name.show(), file.kind, file.refusal().show());
    }
    for word in response.unreadable_words.iter().filter(|word| !word.is_dismissed) {
        text += &format!("\n{}: source {}: {}", word.id, word.source.show(), word.advice().show());
    }
    response.print(format, &text);
    Ok(())
}

/// Reports an import before its first row, so that an interrupted one is listed too.
pub fn report_start(client: &Client, route: ImportRoute, name: &str) -> ImportSummary {
    let summary = ImportSummary {
        kind: route.path.rsplit('/').next().unwrap_or_default().to_owned(),
        name: import_name(name),
        started_at: Time(clock::now()),
        finished: false,
        counts: ImportCounts::default(),
    };
    report(client, &summary);
    summary
}

pub fn name_of(file: &Path) -> String {
    import_name(&file.file_name().unwrap_or_default().to_string_lossy())
}

/// Errors are ignored: the import does not depend on the list.
pub fn report(client: &Client, summary: &ImportSummary) {
    let path = if summary.kind == "consents" { "/v1/imports/consents/totals" } else { "/v1/imports" };
    let _ = client.clone().without_retries().post::<IgnoredAny>(path, summary);
}
