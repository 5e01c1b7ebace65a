//! Adds an externally trained model to the active playbook as a file, as a console draft would.

use crate::learner::model_files::{GivenFeatures, ModelPlace, ReadOptions, TrainedModel, check};
use actix_web::{HttpRequest, web};
use node_api::model::{ImportedModelAnswer, ModelUpload};
use node_api::playbook::SentFileAnswer;
use node_playbooks::http::playbooks::{Upload, store};
use node_playbooks::uploaded_files::UploadedFiles;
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
    let is_dry = upload.dry_run == Some(true);
    if is_dry {
        audit_dry_run(&request);
    } else {
        require(&caller, Right::Publish)?;
    }
    let (playbook, now) = (core.node.require_playbook()?.playbook, (core.clock)());
    let began_from = Some(playbook.id.to_string());
    let mut files = core
        .state::<Playbooks>()
        .uploaded_files(&playbook.id)
        .await?
        .map(|sent| sent.files)
        .unwrap_or_default();
    let write = move || write_file(upload, &playbook, &files, now).map(|answer| (answer, files));
    let mut answer;
    (answer, files) = core.blocking_pool.run(write).await??;
    if files.is_empty() && !is_dry {
        let detail = "the files of the active playbook are not stored; write the model into its directory \
            with `rapport learning import --out DIR`, and apply that";
        return Err(Problem::not_found("files_not_kept", detail));
    }
    if files.is_empty() || answer.active {
        return Ok(reply::json(&answer));
    }
    files.retain(|(name, _)| *name != answer.file.name);
    files.push((answer.file.name.clone(), answer.file.text.clone()));
    if is_dry {
        core.state::<Playbooks>().check(files).await?;
        return Ok(reply::json(&answer));
    }
    let (sent, summary) = (UploadedFiles { files, base_id: began_from }, Some("Import a model".to_owned()));
    let upload = Upload { uploaded: sent, summary, activate: true, at: None, dry_run: false };
    let stored = store(&request, &core, &caller, upload).await?;
    (answer.playbook, answer.active, answer.scheduled) = (stored.id.into(), true, stored.scheduled);
    Ok(reply::json(&answer))
}

/// The model's file. The same model again is the file that is there already.
fn write_file(
    upload: ModelUpload,
    playbook: &Playbook,
    files: &PlaybookFiles,
    now: Timestamp,
) -> Result<ImportedModelAnswer, Problem> {
    let (id, words) = answer_tag(&upload, playbook)?;
    let bad = |why| Problem::invalid("bad_model", format!("the model can't be used: {why}"));
    let options = ReadOptions {
        zero_is_missing: upload.zero_is_missing == Some(true),
        best_iteration: upload.best_iteration,
    };
    let given = GivenFeatures {
        map: upload.map.unwrap_or_default(),
        categories: upload.categories.unwrap_or_default(),
    };
    let model = TrainedModel::read(&upload.model, options)
        .and_then(|model| model.translate(playbook, &given))
        .map_err(bad)?;
    let checked = upload.check.map(|table| check(&model, playbook, &table)).transpose().map_err(bad)?;
    let name = format!("model-{id}.yaml");
    let before = files.iter().find(|(known, _)| *known == name).map(|(_, text)| text);
    let declares = playbook.tag(&id).is_none() || before.is_some_and(|text| text.contains("\ntags:"));
    let place =
        ModelPlace { tag: &id, declared_as: declares.then_some(&words), offer: upload.offer.as_deref() };
    let known = playbook.models.iter().find(|known| *playbook.tags[&known.tag].id == id);
    let same =
        known.and_then(|known| Some(model.yaml(place, known.since?))).filter(|text| before == Some(text));
    let active = same.is_some();
    let file = SentFileAnswer { name, text: same.unwrap_or_else(|| model.yaml(place, now)) };
    let (inputs, notes) = (model.reads(), model.notes);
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

/// The tag that has the model's answer, and what it is in plain words.
fn answer_tag(upload: &ModelUpload, playbook: &Playbook) -> Result<(String, String), Problem> {
    let is_odd = |letter: char| !letter.is_ascii_alphanumeric() && letter != '_';
    let unknown = |id| {
        Problem::not_found("unknown_offer", format!("no active offer {id:.128} to import the model for"))
    };
    let offer =
        upload.offer.as_deref().map(|id| playbook.offer(id).ok_or_else(|| unknown(id))).transpose()?;
    match (&upload.tag, offer) {
        (Some(tag), _) if tag.contains(is_odd) => {
            Err(Problem::bad_request("bad_request", "tag may contain only letters, digits and _"))
        }
        (Some(tag), _) => Ok((tag.clone(), tag.replace('_', " "))),
        (None, Some(offer)) => Ok((
            format!("propensity_{}", offer.id.replace(is_odd, "_")),
            format!("interest in {}", offer.title),
        )),
        (None, None) => {
            Err(Problem::bad_request("bad_request", "specify the model's output: a tag or an offer"))
        }
    }
}
