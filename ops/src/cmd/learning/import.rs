//! `rapport learning import`: sends a model's file to the node, which makes it part of the playbook.

use super::ubjson;
use crate::cmd::flags::CallArgs;
use crate::cmd::import::list::read_table_text;
use crate::cmd::playbook::{print_diagnostics, warn_of_scheduled};
use crate::error::{Failure, file_failure};
use crate::output::{Show, print_status};
use clap::Args;
use node_analytics::learner::model_files::CHECKED_ROWS_MAX;
use node_api::model::{ImportedModelAnswer, ModelUpload};
use node_api::playbook::SentFileAnswer;
use playbook::base::typed_text::decode;

use std::path::{Path, PathBuf};

/// `rapport learning import`.
#[derive(Debug, Args)]
pub struct ImportModelArgs {
    /// What `save_model` wrote: LightGBM's text, or XGBoost's .ubj or .json
    file: PathBuf,
    /// Use the score as the propensity of this offer
    #[arg(long = "for", value_name = "OFFER", required_unless_present = "tag")]
    offer: Option<String>,
    /// Expose the score as this tag, which follows the tags that the model reads
    #[arg(long)]
    tag: Option<String>,
    /// Map a feature to a tag with a different name. Can be repeated
    #[arg(long, value_name = "FEATURE=TAG[=VALUE]", value_parser = parse_key_value)]
    map: Vec<(String, String)>,
    /// A table with a column for each feature or tag, and the expected `score`; refuse the model unless it reproduces these scores
    #[arg(long, value_name = "FILE")]
    check: Option<PathBuf>,
    /// XGBoost was trained on a sparse matrix or with missing=0
    #[arg(long)]
    zero_is_missing: bool,
    /// After XGBoost stopped early: use its best iteration, or with =false all trees [default: as the
    /// interface that saved it]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    best_iteration: Option<bool>,
    /// The categories of a feature in the order of their codes, where the file does not name them. Can be
    /// repeated
    #[arg(long, value_name = "FEATURE=A,B,C", value_parser = parse_key_value)]
    categories: Vec<(String, String)>,
    /// Do not activate: write the model into this playbook directory
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    #[command(flatten)]
    call: CallArgs,
}

pub fn run(args: &ImportModelArgs) -> Result<(), Failure> {
    let model = read_model(&args.file)?;
    // Allow for title lines above the header.
    let check = args.check.as_deref().map(|rows| read_table_text(rows, CHECKED_ROWS_MAX + 64)).transpose()?;
    let (client, format) = args.call.client_and_format();
    let map = Some(args.map.iter().cloned().collect());
    let body = ModelUpload {
        model,
        tag: args.tag.clone(),
        offer: args.offer.clone(),
        map,
        dry_run: Some(args.out.is_some()),
        zero_is_missing: args.zero_is_missing.then_some(true),
        best_iteration: args.best_iteration,
        categories: (!args.categories.is_empty()).then(|| args.categories.iter().cloned().collect()),
        check,
    };
    let response = client
        .for_playbooks()
        .post::<ImportedModelAnswer>("/v1/learning/models", &body)
        .map_err(print_diagnostics)?;
    response.notes.iter().for_each(|note| print_status(&format_args!("note: {}", note.show())));
    match response.checked {
        Some(rows) => print_status(&format_args!("the scores of {rows} rows were reproduced")),
        None => print_status(&"its scores were not checked; --check FILE compares them with the library's"),
    }
    let SentFileAnswer { name, text } = &response.file;
    let next_step = match &args.out {
        Some(dir) => {
            let path = dir.join(Path::new(name).file_name().unwrap_or_default());
            std::fs::write(&path, text).map_err(|error| file_failure("write", &path, &error))?;
            format!("Written to {}; next: rapport playbook apply {}", path.display(), dir.display())
        }
        None => format!(
            "It is active in playbook {:.12}; `rapport playbook patch` has the change for your files.",
            response.playbook
        ),
    };
    response.print(
        format,
        &format!("Model {} reads {}\n{next_step}", response.id, response.inputs.join(", ").show()),
    );
    warn_of_scheduled(&response.scheduled);
    Ok(())
}

/// The model as text.
fn read_model(path: &Path) -> Result<String, Failure> {
    let bytes = std::fs::read(path).map_err(|error| file_failure("read", path, &error))?;
    let text = if ubjson::is_ubjson(&bytes) {
        ubjson::to_json(&bytes).ok_or("it is damaged or truncated")
    } else {
        decode(&bytes).map_err(|_| "it is neither text nor UBJSON")
    };
    text.map_err(|reason| {
        Failure::Usage(format!(
            "{}: {reason}; use save_model of LightGBM or of XGBoost, not pickle",
            path.display()
        ))
    })
}

fn parse_key_value(text: &str) -> Result<(String, String), String> {
    let (feature, input) =
        text.split_once('=').ok_or("expected a value such as f0=age or f1=plan=prepaid")?;
    Ok((feature.to_owned(), input.to_owned()))
}
