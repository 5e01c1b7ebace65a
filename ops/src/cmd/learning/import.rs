//! `rapport learning import`: sends a model's file to the node, which makes it part of the playbook.

use crate::cmd::flags::CallArgs;
use crate::error::{Failure, file_failure};
use crate::output::Show;
use clap::Args;
use node_api::model::{ImportedModelAnswer, ModelUpload};
use node_api::playbook::SentFileAnswer;

use std::path::{Path, PathBuf};

/// `rapport learning import`.
#[derive(Debug, Args)]
pub struct ImportModelArgs {
    /// What `save_model` wrote: LightGBM's text, or XGBoost's JSON
    file: PathBuf,
    /// Its answer is the propensity of this offer
    #[arg(long = "for", value_name = "OFFER", required_unless_present = "tag")]
    offer: Option<String>,
    /// Its answer is this tag, which follows the tags that it reads
    #[arg(long)]
    tag: Option<String>,
    /// What a feature reads that is not named like a tag; may be given several times
    #[arg(long, value_name = "FEATURE=TAG[=VALUE]", value_parser = mapped)]
    map: Vec<(String, String)>,
    /// Put nothing in force: write the model into this directory of a playbook
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    #[command(flatten)]
    call: CallArgs,
}

pub fn run(args: &ImportModelArgs) -> Result<(), Failure> {
    let bytes = std::fs::read(&args.file).map_err(|error| file_failure("read", &args.file, &error))?;
    let model = String::from_utf8(bytes).map_err(|_| {
        Failure::Usage(format!(
            "{} is no text: save the model as .txt (LightGBM) or .json (XGBoost)",
            args.file.display()
        ))
    })?;
    let (client, shape) = args.call.open();
    let map = Some(args.map.iter().cloned().collect());
    let body = ModelUpload {
        model,
        tag: args.tag.clone(),
        offer: args.offer.clone(),
        map,
        dry_run: Some(args.out.is_some()),
    };
    let answer = client.for_playbooks().post::<ImportedModelAnswer>("/v1/learning/models", &body)?;
    let SentFileAnswer { name, text } = &answer.file;
    let next = match &args.out {
        Some(dir) => {
            let path = dir.join(Path::new(name).file_name().unwrap_or_default());
            std::fs::write(&path, text).map_err(|error| file_failure("write", &path, &error))?;
            format!("Written to {}; next: rapport playbook apply {}", path.display(), dir.display())
        }
        None => format!(
            "It is in force with playbook {:.12}; `rapport playbook patch` has the change for your files.",
            answer.playbook
        ),
    };
    answer.print(shape, &format!("Model {} reads {}\n{next}", answer.id, answer.inputs.join(", ").show()));
    Ok(())
}

fn mapped(text: &str) -> Result<(String, String), String> {
    let (feature, input) = text.split_once('=').ok_or("expected such as f0=age or f1=plan=prepaid")?;
    Ok((feature.to_owned(), input.to_owned()))
}
