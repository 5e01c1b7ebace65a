//! Has the node judge a file by its totals and a sample, before any row is sent.

use super::send::{ImportRoute, TransferArgs};
use crate::error::Failure;
use crate::output::{Show, print_status};
use node_api::import_checks::{ImportCheckAnswer, ImportSample};
use std::path::Path;

/// Prints the node's notes. `is_strict` also stops the file for changes that may be real.
pub fn check(
    sample: &ImportSample,
    route: ImportRoute,
    args: &TransferArgs,
    is_strict: bool,
) -> Result<ImportCheckAnswer, Failure> {
    check_with(sample, route, args, &format!("&strict={is_strict}"))
}

/// Like [`check`], with further parameters, each after a `&`.
pub fn check_with(
    sample: &ImportSample,
    route: ImportRoute,
    args: &TransferArgs,
    parameters: &str,
) -> Result<ImportCheckAnswer, Failure> {
    let path = format!("{}/check?force={}&dry_run={}{parameters}", route.path, args.force, args.dry_run);
    let answer = args.call.client().post::<ImportCheckAnswer>(&path, sample)?.into_inner();
    for note in &answer.notes {
        print_status(&format_args!("note: {}", note.show()));
    }
    Ok(answer)
}

pub fn require_pass(answer: &ImportCheckAnswer, file: &Path) -> Result<(), Failure> {
    let Some(stopped) = &answer.stopped else { return Ok(()) };
    Err(Failure::Failed(format!(
        "{}: nothing was written, because {}",
        file.display(),
        stopped.refusal().show()
    )))
}

/// The query with which rows are sent. Those of a pipe can't be sampled, so the node judges each request by itself.
pub fn query(sample: Option<&ImportSample>, args: &TransferArgs) -> String {
    match sample {
        Some(sample) => format!("checked={}", sample.content),
        None => format!("force={}", args.force),
    }
}
