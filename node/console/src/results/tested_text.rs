//! The texts that experiments vary: those of offers and of journeys' message steps, in each language.

use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::id_label;
use crate::page_context::PageContext;
use crate::playbook::composer::languages;
use crate::playbook::{change, journey_path, offer_path};
use maud::{Html, html};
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

pub(super) fn arm_texts(arm: &ExperimentArm) -> Vec<ArmText<'_>> {
    let mut texts = Vec::new();
    for (key, original) in &arm.content {
        let translated = arm
            .variants
            .get(key)
            .into_iter()
            .flatten()
            .map(|variant| (variant.language.as_deref(), &variant.content));
        for (language, contents) in [(None, original)].into_iter().chain(translated) {
            for channel in contents.keys() {
                texts.extend(contents.get(channel).map(|content| ArmText {
                    key,
                    language,
                    channel,
                    content: content.value(),
                }));
            }
        }
    }
    texts
}

/// The texts that customers get without an experiment, by language, the original first.
pub(super) fn current_texts<'a>(
    playbook: &'a Playbook,
    key: &str,
    channel: &str,
) -> Option<Vec<(Option<&'a str>, Value)>> {
    let pick = |contents: &playbook::contents::Contents| {
        Some(contents.get(channel).or_else(|| contents.get(ANY_CHANNEL))?.value())
    };
    let (original, variants) = match playbook.offer(key) {
        Some(offer) => {
            (pick(&offer.content)?, offer.extras.as_ref().map_or(&[][..], |extras| &extras.variants[..]))
        }
        None => playbook.message_step(key).map(|(.., step)| (step.content.clone(), &step.variants[..]))?,
    };
    let translated = variants.iter().filter(|variant| variant.tone.is_none());
    let translated =
        translated.filter_map(|variant| Some((variant.language.as_deref(), pick(&variant.content)?)));
    Some([(None, original)].into_iter().chain(translated).collect())
}

/// The current texts for the form's `offer` and `channel`, as `content` and `variants`, with their `purpose`. An e-mail is taken from its
/// source, because only that has its blocks.
pub(super) async fn editable(
    context: &PageContext,
    playbook: &Playbook,
    form: &Form,
) -> Result<Option<Json>, ApiError> {
    let key = form.text("offer");
    let channel = form.text("channel");
    let Some(texts) = current_texts(playbook, key, channel) else { return Ok(None) };
    let (section, id, step) = locate(playbook, key);
    let has_source = step.is_some() || playbook.declares_offer(id);
    let mut item = if has_source { change::item(context, Some(form), section, id).await? } else { json!({}) };
    let step_purpose = playbook.message_step(key).map(|(.., step)| &*step.purpose);
    let mut editable = json!({"purpose": step_purpose.or(playbook.offer(key).map(|offer| &*offer.purpose))});
    for (language, compiled) in texts {
        let source = content_parent_mut(&mut item, step, language)
            .map(|parent| parent["content"].clone())
            .unwrap_or_default();
        let source = source.get(channel).or(source.get(ANY_CHANNEL)).unwrap_or(&source);
        translation(&mut editable, language)["content"] =
            if source["layout"].is_null() { to_json(&compiled) } else { source.clone() };
    }
    Ok(Some(editable))
}

/// The section and id of the item that contains a text, and the step id if the item is a journey.
pub(super) fn locate<'a>(playbook: &'a Playbook, key: &'a str) -> (&'static str, &'a str, Option<&'a str>) {
    match playbook.message_step(key) {
        Some((journey, step, _)) => ("journeys", &*journey.id, Some(&**step)),
        None => ("offers", key, None),
    }
}

/// The JSON object within an item whose `content` holds the text.
pub(super) fn content_parent_mut<'a>(
    item: &'a mut Json,
    step: Option<&str>,
    language: Option<&str>,
) -> Option<&'a mut Json> {
    let Some(step) = step else { return Some(translation(item, language)) };
    let matching_step = item
        .get_mut("steps")?
        .as_array_mut()?
        .iter_mut()
        .find(|candidate| plain_text(&candidate["id"]) == step)?;
    Some(translation(matching_step.get_mut("message")?, language))
}

/// The variant of `parent` for a language, added if it is missing. Without a language, `parent` itself.
pub(super) fn translation<'a>(parent: &'a mut Json, language: Option<&str>) -> &'a mut Json {
    let Some(language) = language else { return parent };
    let index = languages::insert(parent, language);
    &mut parent["variants"][index]
}

/// The original and each translation, with their languages.
pub(super) fn by_language(parent: &Json) -> impl Iterator<Item = (Option<&str>, &Json)> {
    [parent]
        .into_iter()
        .chain(languages::variants(parent))
        .map(|variant| (variant["language"].as_str(), &variant["content"]))
}

/// The channel of a text: the step's channel if `key` is a message step, otherwise `fallback`.
pub(super) fn channel<'a>(context: &'a PageContext, key: &str, fallback: &'a str) -> &'a str {
    let step = context.formatter.playbook().and_then(|playbook| playbook.message_step(key));
    step.map_or(fallback, |(.., step)| step.channel.as_deref().unwrap_or("preferred"))
}

pub(super) fn link(context: &PageContext, key: &str) -> Html {
    match context.formatter.playbook().map(|playbook| locate(playbook, key)) {
        Some((_, id, Some(step))) => {
            html! { a href=(journey_path(id)) { bdi { (id_label(id)) ": " (id_label(step)) } } }
        }
        _ => html! { a href=(offer_path(key)) { bdi { (context.formatter.offer(key)) } } },
    }
}
