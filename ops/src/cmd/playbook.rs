//! `rapport playbook`: validates, compares, activates and rolls back playbooks.

pub mod files;
mod diff;
mod preflight;
mod pull;
mod rehearse;
mod test;
mod uses;

use crate::client::{CallError, Client, TypedResponse, raw_items};
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{OutputFormat, Show, Table, print, print_json, print_status, show_or};
use clap::Subcommand;
use compiler::compile::{self, CompiledPlaybook};
use diff::Changes;
use files::Files;
use node_api::causes::by_cause;
use node_api::channel_test::{ChannelTest, ChannelTestAnswer};
use node_api::playbook::{
    ChangesAnswer, ChangesQuery, MistakeAnswer, PlaybookAnswer, PlaybookFile, PlaybookSummary,
    PlaybookUpload, PlaybooksAnswer, ScheduledAnswer, ScheduledEntry,
};
use node_api::url::encode;
use node_playbooks::files::directory::Directory;
use playbook::{Diagnostic, Dictionary, Severity};
use preflight::PreflightArgs;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

/// `rapport playbook`.
#[derive(Debug, Subcommand)]
pub enum PlaybookCommand {
    /// Validate a playbook without a node; reports every error with file, line and fix
    Validate {
        /// Directory of YAML or JSON files
        dir: PathBuf,
        /// Print one JSON document instead of lines
        #[arg(long)]
        json: bool,
    },
    /// Run the directory's scenarios without a node; fails if a message or order is missing or unexpected
    Test(test::TestArgs),
    /// Play a sample of past events through the playbook, without a node: entries, texts, rewards and costs
    #[command(after_help = rehearse::REHEARSE_HELP)]
    Rehearse(Box<rehearse::RehearseArgs>),
    /// Show what this directory would change in the node's active playbook
    Diff {
        /// Directory of YAML or JSON files
        dir: PathBuf,
        #[command(flatten)]
        call: CallArgs,
    },
    /// List what uses an offer, an audience, a journey or a channel
    Uses(uses::UsesArgs),
    /// Test the connection of a published channel, without sending a message
    TestChannel {
        /// The channel's name
        channel: String,
        #[command(flatten)]
        call: CallArgs,
    },
    /// Print the JSON Schema of a playbook's files
    Schema,
    /// Dry-run a playbook on the node's stored customers: reach per offer, unused offers and warnings
    Preflight(PreflightArgs),
    /// Show the changes, then store the playbook and activate it
    Apply {
        /// Directory of YAML or JSON files
        dir: PathBuf,
        /// When to activate it, such as 2027-01-01T00:00 in the playbook's time zone [default: now]
        #[arg(long, value_name = "TIME")]
        at: Option<String>,
        /// The id (or id prefix) of the playbook that your change is based on; fails if another one is active
        #[arg(long, value_name = "ID")]
        began_from: Option<String>,
        /// Activate it even if customers lose a protection, such as a renamed blocklist
        #[arg(long)]
        accept_breaks: bool,
        /// Skip the preflight on stored customers
        #[arg(long)]
        no_preflight: bool,
        #[command(flatten)]
        call: CallArgs,
    },
    /// Write the active playbook's files, with console edits, into a directory
    Pull(pull::PullArgs),
    /// Print what drafts changed in your files, as a patch: `rapport playbook patch | git apply`
    Patch {
        /// Id (or id prefix) of the changed playbook [default: the active one]
        id: Option<String>,
        /// The playbook whose files you have [default: the base of the first draft]
        #[arg(long, value_name = "ID")]
        from: Option<String>,
        #[command(flatten)]
        call: CallArgs,
    },
    /// List the playbooks stored on the node, newest first
    List(CallArgs),
    /// Approve a playbook that somebody else submitted, if the active playbook requires approvals
    Approve {
        /// The playbook's id, or a prefix of it
        id: String,
        #[command(flatten)]
        call: CallArgs,
    },
    /// List the playbooks that will be activated at a set time
    Scheduled(CallArgs),
    /// Cancel the activation of a scheduled playbook
    Unschedule {
        /// The playbook's id, or a prefix of it
        id: String,
        #[command(flatten)]
        call: CallArgs,
    },
    /// Roll back to an earlier playbook
    Rollback {
        /// The playbook's id, or a prefix of it
        id: String,
        #[command(flatten)]
        call: CallArgs,
    },
}

/// Customers in the preflight before `apply`: enough to find rules that match nobody, and five seconds at the default rate.
const QUICK_PREFLIGHT_CUSTOMERS_MAX: u64 = 10_000;

pub fn run(command: PlaybookCommand) -> Result<(), Failure> {
    match command {
        PlaybookCommand::Validate { dir, json } => validate(&dir, OutputFormat::from_json_flag(json)),
        PlaybookCommand::Test(args) => test::run(&args),
        PlaybookCommand::Rehearse(args) => rehearse::run(&args),
        PlaybookCommand::Diff { dir, call } => diff_with_node(&dir, &call),
        PlaybookCommand::Uses(args) => uses::run(args),
        PlaybookCommand::TestChannel { channel, call } => {
            let (client, format) = call.client_and_format();
            let test = ChannelTest { channel: channel.into(), edits: Vec::new() };
            let response = client.post::<ChannelTestAnswer>("/v1/channel-tests", &test)?;
            response.print(format, &response.detail.show());
            if response.ok { Ok(()) } else { Err(Failure::AlreadyPrinted) }
        }
        PlaybookCommand::Schema => {
            print(&node_api::schema::PLAYBOOK.trim_end());
            Ok(())
        }
        PlaybookCommand::Preflight(args) => {
            let (client, format) = open(&args.call);
            preflight::run(&client, &files::read(&args.dir)?, &args, format)
        }
        PlaybookCommand::Apply { dir, at, began_from: base_id, accept_breaks, no_preflight, call } => {
            let preflight_args = (!no_preflight).then(|| quick_preflight(&dir, &call));
            // Accept a space between date and time.
            let at = at.map(|at| at.trim().replacen(' ', "T", 1));
            let upload = PlaybookUpload {
                activate: true,
                at,
                began_from: base_id,
                accept_breaks,
                ..PlaybookUpload::default()
            };
            apply(&dir, upload, preflight_args.as_ref(), &call)
        }
        PlaybookCommand::Pull(args) => pull::run(&args),
        PlaybookCommand::Patch { id, from, call } => patch(id.as_deref(), from.as_deref(), &call),
        PlaybookCommand::List(call) => list_playbooks(&call),
        PlaybookCommand::Approve { id, call } => approve(&id, &call),
        PlaybookCommand::Scheduled(call) => list_scheduled(&call),
        PlaybookCommand::Unschedule { id, call } => unschedule(&id, &call),
        PlaybookCommand::Rollback { id, call } => rollback(&id, &call),
    }
}

/// Like [`CallArgs::client_and_format`], with limits large enough for playbooks.
fn open(call: &CallArgs) -> (Client, OutputFormat) {
    let (client, format) = call.client_and_format();
    (client.for_playbooks(), format)
}

/// Prints all diagnostics to stdout and a summary to stderr. Fails if any diagnostic is an error.
fn validate(dir: &Path, format: OutputFormat) -> Result<(), Failure> {
    let Directory { files, ignored, .. } = files::read_all(dir)?;
    let (playbook, diagnostics) = match compile::compile(&files, &Dictionary::default()) {
        Ok(mut compiled) => {
            let mut findings = node_tables::source::check_mappings(&compiled.playbook, &files);
            findings.extend(node_tables::source::check_consent_guesses(&compiled.playbook, None, &files));
            findings.append(&mut compiled.warnings);
            let is_valid = findings.iter().all(|finding| finding.severity != Severity::Error);
            (is_valid.then_some(compiled.playbook), findings)
        }
        Err(diagnostics) => (None, diagnostics),
    };
    match format {
        OutputFormat::Json => print_json(&json!({
            "valid": playbook.is_some(), "id": playbook.as_ref().map(|playbook| playbook.id.as_ref()), "findings": diagnostics,
            "ignored": ignored,
        })),
        OutputFormat::Text => print_compiled(&diagnostics),
    }
    match playbook {
        Some(playbook) => {
            print_status(&format_args!(
                "valid{}: {} tags, {} events, {} offers; playbook {}",
                with_warnings(&diagnostics),
                playbook.tags.len(),
                playbook.events.len(),
                playbook.offers.len(),
                playbook.id
            ));
            Ok(())
        }
        None => {
            print_status(&format_args!(
                "not valid: {} in {} files",
                format_error_count(&diagnostics),
                files.len()
            ));
            Err(Failure::AlreadyPrinted)
        }
    }
}

fn print_compiled(diagnostics: &[Diagnostic]) {
    let diagnostics = Vec::from_iter(diagnostics.iter().map(MistakeAnswer::from_diagnostic));
    format_diagnostics(&diagnostics).for_each(|line| print(&line));
}

/// A line for each error, and for each cause of warnings.
fn format_diagnostics(diagnostics: &[MistakeAnswer]) -> impl Iterator<Item = String> {
    by_cause(diagnostics).into_iter().map(
        |(MistakeAnswer { severity, file, line, what, fix, .. }, others)| {
            let prefix = if *severity == "warning" { "warning: " } else { "" };
            format!("{file}:{line}: {prefix}{what}; {fix}{}", others.show())
        },
    )
}

fn with_warnings(diagnostics: &[Diagnostic]) -> String {
    match diagnostics.len() {
        0 => String::new(),
        1 => " with 1 warning".to_owned(),
        n => format!(" with {n} warnings"),
    }
}

fn format_error_count(diagnostics: &[Diagnostic]) -> String {
    match diagnostics.iter().filter(|diagnostic| diagnostic.severity == Severity::Error).count() {
        1 => "1 error".to_owned(),
        n => format!("{n} errors"),
    }
}

fn diff_with_node(dir: &Path, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = open(call);
    let files = files::read(dir)?;
    let changes = changes_at_node(&files, &client)?;
    match format {
        OutputFormat::Json => print_json(&changes.to_json()),
        OutputFormat::Text => print(&changes),
    }
    let upload = PlaybookUpload { files: request_files(&files), ..PlaybookUpload::default() };
    // A role that may only read playbooks still gets the difference.
    match client.post::<PlaybookAnswer>("/v1/playbooks?dry_run=true", &upload) {
        Ok(checked) => uses::warn_of_breakages(&checked.breaks),
        Err(CallError::Refused(problem)) => {
            print_status(&format_args!("campaigns and journeys were not checked: {problem}"));
        }
        Err(error) => return Err(error.into()),
    }
    Ok(())
}

/// Compares the files with the node's active playbook.
fn changes_at_node(files: &Files, client: &Client) -> Result<Changes, Failure> {
    let compiled = compile_as_node(files, client)?.map_err(|diagnostics| {
        print_compiled(&diagnostics);
        print_status(&format_args!("{}; nothing was activated", format_error_count(&diagnostics)));
        Failure::AlreadyPrinted
    })?;
    let active = match client.get::<PlaybookSummary<Box<RawValue>>>("/v1/playbooks/active") {
        Ok(active) => Some(active),
        Err(CallError::Refused(problem)) if problem.status == 404 => None,
        Err(error) => return Err(error.into()),
    };
    diff::changes_from_active(active.as_deref(), &compiled.playbook.id, &compiled.source)
        .map_err(|error| Failure::Failed(format!("the active playbook can't be read: {error}")))
}

/// Compiles like the node: files of an already stored playbook are accepted under the rules for stored playbooks.
fn compile_as_node(
    files: &Files,
    client: &Client,
) -> Result<Result<CompiledPlaybook, Vec<Diagnostic>>, CallError> {
    let compiled = compile::compile_after(None, files, &Dictionary::default());
    let id = compiled.as_ref().err().and_then(|invalid| invalid.id.clone());
    let compiled = compiled.map_err(|invalid| invalid.diagnostics);
    let Some(id) = id else { return Ok(compiled) };
    let stored = client.get::<PlaybooksAnswer>("/v1/playbooks")?;
    let is_stored = stored.playbooks.iter().any(|playbook| *playbook.id == *id);
    Ok(if is_stored { compile::compile_stored(files, &Dictionary::default()) } else { compiled })
}

/// Prints the changes to stderr, runs the optional preflight, activates the playbook and prints the outcome to stdout.
///
/// `upload` has no files yet, and its `began_from` may be a prefix.
fn apply(
    dir: &Path,
    mut upload: PlaybookUpload,
    preflight_args: Option<&PreflightArgs>,
    call: &CallArgs,
) -> Result<(), Failure> {
    let (client, format) = open(call);
    let files = files::read(dir)?;
    let changes = changes_at_node(&files, &client)?;
    print_status(&changes);
    if let Some(preflight_args) = preflight_args.filter(|_| !changes.are_only_titles()) {
        // The findings go to stderr, because stdout is reserved for the outcome of the activation.
        let finished = preflight::run_at_node(&client, &files, preflight_args)?;
        preflight::print_findings(&finished);
        preflight::check_findings(&finished, preflight_args)?;
    }
    upload.files = request_files(&files);
    upload.began_from = upload.began_from.map(|id| find_stored(&client, &id)).transpose()?;
    let outcome = client.post::<PlaybookAnswer>("/v1/playbooks", &upload).map_err(print_diagnostics)?;
    let condition = if outcome.approvals_missing > 0 { ", if somebody else approves it by then" } else { "" };
    let state = match outcome.scheduled_at {
        None if outcome.active => "is active".to_owned(),
        None => "is stored".to_owned(),
        Some(at) => format!("will be active from {}{condition}", at.show()),
    };
    outcome.print(format, &format!("playbook {} {state}", outcome.id));
    format_diagnostics(&outcome.warnings).for_each(|line| print_status(&line));
    if !outcome.late_members.is_empty() {
        let late = outcome.late_members.join(", ");
        print_status(&format_args!("warning: not compiled yet by {late}; see `rapport cluster check`"));
    }
    uses::warn_of_breakages(&outcome.breaks);
    warn_of_scheduled(&outcome.scheduled);
    Ok(())
}

/// Warns of the playbooks that are scheduled to replace one that was just applied.
pub fn warn_of_scheduled(scheduled: &[ScheduledEntry]) {
    for ScheduledEntry { id, at, overwrites, error, .. } in scheduled {
        let consequence = match (error, overwrites.is_empty()) {
            (Some(_), _) => "It could not be activated: see `rapport playbook scheduled`".to_owned(),
            (None, true) => "It then replaces the whole active playbook".to_owned(),
            (None, false) => format!(
                "It lacks later changes ({}), so it will not be activated. Add them to its files, apply those with --at, and \
                 run `rapport playbook unschedule {id:.12}`; or apply it again as it is, to overwrite them",
                overwrites.join("; ").show()
            ),
        };
        print_status(&format_args!("warning: playbook {id} is scheduled for {}. {consequence}.", at.show()));
    }
}

/// The settings of the preflight that `apply` runs.
fn quick_preflight(dir: &Path, call: &CallArgs) -> PreflightArgs {
    PreflightArgs {
        dir: dir.to_owned(),
        customers_max: Some(QUICK_PREFLIGHT_CUSTOMERS_MAX),
        customers_per_second: None,
        reach_min: None,
        starved_max: None,
        decision_us_max: None,
        strict: false,
        call: call.clone(),
    }
}

/// Converts the files to their API representation.
pub fn request_files(files: &Files) -> Vec<PlaybookFile> {
    files.iter().cloned().map(|(name, text)| PlaybookFile { name, text }).collect()
}

/// Prints the playbook diagnostics in a node's error response.
pub fn print_diagnostics(error: CallError) -> Failure {
    match error {
        CallError::Refused(problem) if !problem.mistakes.is_empty() => {
            format_diagnostics(&problem.mistakes).for_each(|line| print(&line));
            print_status(&format_args!("{problem}; nothing was activated"));
            Failure::AlreadyPrinted
        }
        other => Failure::Call(other),
    }
}

/// Prints only the patch to stdout, so that it can be piped.
fn patch(id: Option<&str>, from: Option<&str>, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = open(call);
    let id = match id {
        Some(id) => find_stored(&client, id)?,
        None => client.get::<PlaybookSummary<Value>>("/v1/playbooks/active")?.into_inner().id,
    };
    let query = ChangesQuery { from: from.map(|from| find_stored(&client, from)).transpose()? };
    let changes = client.query::<ChangesAnswer>(&format!("/v1/playbooks/{}/changes", encode(&id)), &query)?;
    if let OutputFormat::Json = format {
        print_json(&changes.json());
        return Ok(());
    }
    match changes.patch.as_deref() {
        Some("") => print_status(&"nothing was changed in drafts"),
        Some(patch) => print(&patch.trim_end_matches('\n')),
        None => {
            return Err(Failure::Failed(
                "only the canonical form of one of the two playbooks is stored".to_owned(),
            ));
        }
    }
    Ok(())
}

fn list_playbooks(call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = open(call);
    let response = client.get::<PlaybooksAnswer>("/v1/playbooks")?;
    response.print(format, &table(&response));
    Ok(())
}

fn table(response: &PlaybooksAnswer) -> Table {
    let mut table = Table::new(&["playbook", "stored", "state", "submitted by", "approved by"]);
    for playbook in response.playbooks.iter().rev() {
        let state = match playbook.approvals_missing {
            _ if playbook.active => "active",
            1.. => "to be approved",
            _ => "",
        };
        let approved: Vec<&str> = playbook.approved_by.iter().map(|approval| &*approval.who).collect();
        table.push(&[
            &playbook.id,
            &playbook.stored_at,
            &state,
            &show_or(&playbook.handed_in_by, ""),
            &approved.join(", "),
        ]);
    }
    table
}

fn list_scheduled(call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = open(call);
    print_scheduled(&client.get("/v1/playbooks/scheduled")?, format);
    Ok(())
}

fn print_scheduled(response: &TypedResponse<ScheduledAnswer>, format: OutputFormat) {
    let mut table = Table::new(&["playbook", "active from", "why not"]);
    for scheduled in &response.scheduled {
        let overwrite_warning = format!("would overwrite later changes: {}", scheduled.overwrites.join("; "));
        let blocker = match scheduled.approvals_missing {
            _ if !scheduled.overwrites.is_empty() => &overwrite_warning,
            1.. => "needs approval by then",
            _ => "",
        };
        table.push(&[&scheduled.id, &scheduled.at, &show_or(&scheduled.error, blocker)]);
    }
    response.print(format, if table.is_empty() { &"no playbook is scheduled" } else { &table });
}

fn unschedule(id: &str, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = open(call);
    let response = client.get::<ScheduledAnswer>("/v1/playbooks/scheduled")?;
    let ids: Vec<&str> = response.scheduled.iter().map(|scheduled| &*scheduled.id).collect();
    let full_id = find_by_prefix(&ids, id)?;
    let remaining = client.delete(&format!("/v1/playbooks/scheduled/{}", encode(full_id)))?;
    print_status(&format_args!("playbook {full_id} will not be activated"));
    print_scheduled(&remaining, format);
    Ok(())
}

fn rollback(id: &str, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = open(call);
    let full_id = find_stored(&client, id)?;
    let outcome = client
        .post_empty::<PlaybookSummary<Value>>(&format!("/v1/playbooks/{}/activate", encode(&full_id)))?;
    outcome.print(format, &format!("playbook {} is active again", outcome.id));
    uses::warn_of_breakages(&outcome.breaks);
    warn_of_scheduled(&outcome.scheduled);
    Ok(())
}

fn approve(id: &str, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = open(call);
    let full_id = find_stored(&client, id)?;
    let response =
        client.post_empty::<PlaybooksAnswer>(&format!("/v1/playbooks/{}/approve", encode(&full_id)))?;
    let found = response
        .playbooks
        .iter()
        .zip(raw_items!(response.playbooks))
        .find(|(playbook, _)| playbook.id == full_id);
    match (format, found.map(|(playbook, raw)| (playbook.approvals_missing, raw)).unwrap_or_default()) {
        (OutputFormat::Json, (_, raw)) => print_json(&raw),
        (OutputFormat::Text, (0, _)) => print(&format!("playbook {full_id} is approved")),
        (OutputFormat::Text, (missing, _)) => {
            print(&format!("playbook {full_id} is approved, and waits for {missing} more"));
        }
    }
    Ok(())
}

/// Resolves an id or id prefix to the full id of a stored playbook.
fn find_stored(client: &Client, id: &str) -> Result<String, Failure> {
    let response = client.get::<PlaybooksAnswer>("/v1/playbooks")?;
    let ids: Vec<&str> = response.playbooks.iter().map(|playbook| &*playbook.id).collect();
    find_by_prefix(&ids, id).map(str::to_owned)
}

fn find_by_prefix<'a>(ids: &[&'a str], prefix: &str) -> Result<&'a str, Failure> {
    let matching: Vec<&str> = ids.iter().copied().filter(|id| id.starts_with(prefix)).collect();
    match matching[..] {
        [id] => Ok(id),
        [] => {
            Err(Failure::Usage(format!("no playbook id starts with {prefix}; see `rapport playbook list`")))
        }
        _ => Err(Failure::Usage(format!(
            "{} playbook ids start with {prefix}; give more of the id",
            matching.len()
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_a_playbook_by_id_prefix() {
        let ids = ["abc1", "abd2"];
        assert_eq!(find_by_prefix(&ids, "abc").expect("the prefix is unique"), "abc1");
        assert!(
            find_by_prefix(&ids, "ab")
                .expect_err("the prefix is ambiguous")
                .to_string()
                .contains("2 playbook ids start")
        );
        assert!(
            find_by_prefix(&ids, "x")
                .expect_err("no id matches")
                .to_string()
                .contains("no playbook id starts")
        );
    }
}
