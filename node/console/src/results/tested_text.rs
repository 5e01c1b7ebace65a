//! The texts that experiments vary: those of offers and of journeys' message steps, in each language.

use super::label;
use crate::api_client::ApiError;
use crate::form::Form;
use crate::page_context::Visit;
use crate::playbook::composer::languages;
use crate::playbook::{change, journey_path, offer_path};
use maud::{Markup, html};
use node_api::value::{plain_text, to_json};
use playbook::contents::ANY_CHANNEL;
use playbook::experiments::ExperimentArm;
use playbook::{Playbook, Value};
use serde_json::{Value as Json, json};

pub(super) struct ArmText<'a> {
    /// An offer, or `JOURNEY/STEP`.
    pub key: &'a str,
    pub language: Option<&'a str>,
    pub channel: &'a str,
    pub content: Value,
}

pub(super) fn of_arm(arm: &ExperimentArm) -> Vec<ArmText<'_>> {
    let mut texts = Vec::new();
    for (key, own) in &arm.content {
        let translated =
            arm.variants.get(key).into_iter().flatten().map(|it| (it.language.as_deref(), &it.content));
        for (language, contents) in [(None, own)].into_iter().chain(translated) {
            for channel in contents.keys() {
                texts.extend(contents.get(channel).map(|it| ArmText {
                    key,
                    language,
                    channel,
                    content: it.value(),
                }));
            }
        }
    }
    texts
}

/// What customers get without an experiment, by language, the original first.
pub(super) fn current<'a>(
    playbook: &'a Playbook,
    key: &str,
    channel: &str,
) -> Option<Vec<(Option<&'a str>, Value)>> {
    let pick =
        |all: &playbook::contents::Contents| Some(all.get(channel).or_else(|| all.get(ANY_CHANNEL))?.value());
    let (original, variants) = match playbook.offer(key) {
        Some(offer) => {
            (pick(&offer.content)?, offer.extras.as_ref().map_or(&[][..], |extras| &extras.variants[..]))
        }
        None => playbook.message_step(key).map(|(.., step)| (step.content.clone(), &step.variants[..]))?,
    };
    let translated = variants.iter().filter(|it| it.tone.is_none());
    let translated = translated.filter_map(|it| Some((it.language.as_deref(), pick(&it.content)?)));
    Some([(None, original)].into_iter().chain(translated).collect())
}

/// The same for the form's `offer` and `channel`, as `content` and `variants`. A mail has its blocks, which only its source knows.
pub(super) async fn editable(
    visit: &Visit,
    playbook: &Playbook,
    form: &Form,
) -> Result<Option<Json>, ApiError> {
    let (key, channel) = (form.text("offer"), form.text("channel"));
    let Some(texts) = current(playbook, key, channel) else { return Ok(None) };
    let (section, id, step) = locate(playbook, key);
    let is_written = step.is_some() || playbook.declares_offer(id);
    let mut item = if is_written { change::item(visit, Some(form), section, id).await? } else { json!({}) };
    let mut editable = json!({});
    for (language, compiled) in texts {
        let written =
            owner(&mut item, step, language).map(|owner| owner["content"].clone()).unwrap_or_default();
        let written = written.get(channel).or(written.get(ANY_CHANNEL)).unwrap_or(&written);
        translation(&mut editable, language)["content"] =
            if written["layout"].is_null() { to_json(&compiled) } else { written.clone() };
    }
    Ok(Some(editable))
}

/// The section and the id of the item that has a text, and the step if that is a journey.
pub(super) fn locate<'a>(playbook: &'a Playbook, key: &'a str) -> (&'static str, &'a str, Option<&'a str>) {
    match playbook.message_step(key) {
        Some((journey, step, _)) => ("journeys", &*journey.id, Some(&**step)),
        None => ("offers", key, None),
    }
}

/// The part of an item whose `content` has the text.
pub(super) fn owner<'a>(
    item: &'a mut Json,
    step: Option<&str>,
    language: Option<&str>,
) -> Option<&'a mut Json> {
    let Some(step) = step else { return Some(translation(item, language)) };
    let found =
        item.get_mut("steps")?.as_array_mut()?.iter_mut().find(|own| plain_text(&own["id"]) == step)?;
    Some(translation(found.get_mut("message")?, language))
}

/// The owner itself for the original. A missing translation is added.
pub(super) fn translation<'a>(owner: &'a mut Json, language: Option<&str>) -> &'a mut Json {
    let Some(language) = language else { return owner };
    let at = languages::insert(owner, language);
    &mut owner["variants"][at]
}

/// The original and each translation, with their languages.
pub(super) fn by_language(owner: &Json) -> impl Iterator<Item = (Option<&str>, &Json)> {
    [owner]
        .into_iter()
        .chain(languages::variants(owner))
        .map(|one| (one["language"].as_str(), &one["content"]))
}

/// A step has a channel of its own.
pub(super) fn channel<'a>(visit: &'a Visit, key: &str, named: &'a str) -> &'a str {
    let step = visit.formatter.playbook().and_then(|playbook| playbook.message_step(key));
    step.map_or(named, |(.., step)| step.channel.as_deref().unwrap_or("preferred"))
}

pub(super) fn link(visit: &Visit, key: &str) -> Markup {
    match visit.formatter.playbook().map(|playbook| locate(playbook, key)) {
        Some((_, id, Some(step))) => {
            html! { a href=(journey_path(id)) { bdi { (label(id)) ": " (label(step)) } } }
        }
        _ => html! { a href=(offer_path(key)) { bdi { (visit.formatter.offer(key)) } } },
    }
}
