//! Adds an externally trained model to the active playbook as a file, as a console draft would.

use crate::learner::model_files::{FeatureOverrides, ModelTarget, ReadOptions, TrainedModel, check};
use actix_web::{HttpRequest, web};
use node_api::model::{ImportedModelAnswer, ModelUpload};
use node_api::playbook::SentFileAnswer;
use node_playbooks::http::playbooks::{Upload, store};
use node_playbooks::versions::uploaded_files::UploadedFiles;
use node_playbooks::{PlaybookFiles, Playbooks};
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::admission::{audit_dry_run, require};
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use playbook::{Playbook, Timestamp};

/// `POST /v1/learning/models`
///
/// # Errors
/// 422 `bad_model`, 404 `unknown_offer`, `files_not_kept`, and activation errors.
pub async fn import(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    body: Body<ModelUpload>,
) -> ApiResult<ImportedModelAnswer> {
    let upload = body.read(&core).await?;
    let is_dry_run = upload.dry_run == Some(true);
    if is_dry_run {
        audit_dry_run(&request);
    } else {
        require(&caller, Right::Publish)?;
    }
    let playbook = core.node.require_playbook()?.playbook;
    let now = (core.clock)();
    let base_id = Some(playbook.id.to_string());
    let mut files = core
        .state::<Playbooks>()
        .uploaded_files(&playbook.id)
        .await?
        .map(|uploaded| uploaded.files)
        .unwrap_or_default();
    let generate = move || generate_file(upload, &playbook, &files, now).map(|response| (response, files));
    let mut response;
    (response, files) = core.blocking_pool.run(generate).await??;
    if files.is_empty() && !is_dry_run {
        let detail = "the files of the active playbook are not stored; write the model into its directory \
            with `rapport learning import --out DIR`, and apply that";
        return Err(Problem::not_found("files_not_kept", detail));
    }
    if files.is_empty() || response.active {
        return Ok(reply::json(&response));
    }
    files.retain(|(name, _)| *name != response.file.name);
    files.push((response.file.name.clone(), response.file.text.clone()));
    if is_dry_run {
        core.state::<Playbooks>().check(files).await?;
        return Ok(reply::json(&response));
    }
    let uploaded = UploadedFiles { files, base_id };
    let summary = Some("Import a model".to_owned());
    let upload = Upload { uploaded, summary, activate: true, at: None, accept_breaks: false, dry_run: false };
    let stored = store(&request, &core, &caller, upload).await?;
    (response.playbook, response.active, response.scheduled) = (stored.id.into(), true, stored.scheduled);
    Ok(reply::json(&response))
}

/// Generates the model's playbook file. Importing the same model again yields the existing file.
fn generate_file(
    upload: ModelUpload,
    playbook: &Playbook,
    files: &PlaybookFiles,
    now: Timestamp,
) -> Result<ImportedModelAnswer, Problem> {
    let (id, description) = output_tag(&upload, playbook)?;
    let bad_model = |reason| Problem::invalid("bad_model", format!("the model can't be used: {reason}"));
    let options = ReadOptions {
        zero_is_missing: upload.zero_is_missing == Some(true),
        best_iteration: upload.best_iteration,
    };
    let overrides = FeatureOverrides {
        map: upload.map.unwrap_or_default(),
        categories: upload.categories.unwrap_or_default(),
    };
    let model = TrainedModel::read(&upload.model, options)
        .and_then(|model| model.translate(playbook, &overrides))
        .map_err(bad_model)?;
    let checked = upload.check.map(|table| check(&model, playbook, &table)).transpose().map_err(bad_model)?;
    let name = format!("model-{id}.yaml");
    let before = files.iter().find(|(file_name, _)| *file_name == name).map(|(_, text)| text);
    let declares_tag = playbook.tag(&id).is_none() || before.is_some_and(|text| text.contains("\ntags:"));
    let target = ModelTarget {
        tag: &id,
        declared_as: declares_tag.then_some(&description),
        offer: upload.offer.as_deref(),
    };
    let existing = playbook.models.iter().find(|existing| *playbook.tags[&existing.tag].id == id);
    let unchanged_text = existing
        .and_then(|existing| Some(model.to_yaml(target, existing.since?)))
        .filter(|text| before == Some(text));
    let active = unchanged_text.is_some();
    let file = SentFileAnswer { name, text: unchanged_text.unwrap_or_else(|| model.to_yaml(target, now)) };
    let inputs = model.feature_inputs();
    let notes = model.notes;
    Ok(ImportedModelAnswer {
        id,
        playbook: playbook.id.clone(),
        active,
        inputs,
        file,
        checked,
        notes,
        scheduled: Vec::new(),
    })
}

/// The id and description of the tag that holds the model's output.
fn output_tag(upload: &ModelUpload, playbook: &Playbook) -> Result<(String, String), Problem> {
    let is_invalid = |ch: char| !ch.is_ascii_alphanumeric() && ch != '_';
    let unknown = |id| {
        Problem::not_found("unknown_offer", format!("no active offer {id:.128} to import the model for"))
    };
    let offer =
        upload.offer.as_deref().map(|id| playbook.offer(id).ok_or_else(|| unknown(id))).transpose()?;
    match (&upload.tag, offer) {
        (Some(tag), _) if tag.contains(is_invalid) => {
            Err(Problem::bad_request("bad_request", "tag may contain only letters, digits and _"))
        }
        (Some(tag), _) => Ok((tag.clone(), tag.replace('_', " "))),
        (None, Some(offer)) => Ok((
            format!("propensity_{}", offer.id.replace(is_invalid, "_")),
            format!("interest in {}", offer.title),
        )),
        (None, None) => {
            Err(Problem::bad_request("bad_request", "specify the model's output: a tag or an offer"))
        }
    }
}
