//! Ends an A/B test of texts by copying one variant's texts to the offers and journeys.

use super::{report_path, tested_text};
use crate::api_client::ApiError;
use crate::formatting::id_label;
use crate::page_context::PageContext;
use crate::playbook::active_playbook;
use crate::playbook::change::{self, Change};
use actix_web::{HttpResponse, web};
use node_api::playbook_edit::ItemEdit;
use node_web::error::Problem;
use playbook::contents::ANY_CHANNEL;
use playbook::experiments::ExperimentArm;
use serde_json::Value as Json;
use std::collections::btree_map::{BTreeMap, Entry};

/// Whether customers outside the experiment already get the variant's texts.
pub(super) fn is_in_use(context: &PageContext, arm: &ExperimentArm) -> bool {
    tested_text::arm_texts(arm).into_iter().all(|text| {
        let current = context
            .formatter
            .playbook()
            .and_then(|playbook| tested_text::current_texts(playbook, text.key, text.channel));
        current.is_some_and(|texts| texts.contains(&(text.language, text.content)))
    })
}

/// `POST /console/experiments/id/{id}/winner`
pub(super) async fn adopt(
    context: PageContext,
    id: web::Path<String>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    let mut experiment = change::item(&context, Some(&form), "experiments", &id).await?;
    let mut arms = experiment["arms"].as_array().into_iter().flatten();
    let arm = arms.find(|arm| node_api::value::plain_text(&arm["id"]) == form.text("variant"));
    let arm = arm.ok_or_else(|| {
        Problem::bad_request("unknown_arm", "the experiment has no such variant; reload its page")
    })?;
    let mut items = BTreeMap::new();
    for (language, content) in tested_text::by_language(arm) {
        for (key, texts) in content.as_object().into_iter().flatten() {
            let (section, id, step) = tested_text::locate(active_playbook(&context)?, key);
            let item = match items.entry((section, id.to_owned())) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => entry.insert(change::item(&context, Some(&form), section, id).await?),
            };
            let parent = tested_text::content_parent_mut(item, step, language).ok_or_else(|| {
                ApiError::bad_request("the journey has changed; reload the experiment's page")
            })?;
            for (channel, text) in texts.as_object().into_iter().flatten() {
                match step {
                    Some(_) => parent["content"] = text.clone(),
                    None => set_text(parent, channel, text),
                }
            }
        }
    }
    let mut edits =
        Vec::from_iter(items.into_iter().map(|((section, id), item)| ItemEdit::replace(section, &id, item)));
    experiment["enabled"] = false.into();
    edits.push(ItemEdit::replace("experiments", &id, experiment));
    let summary = format!("Use {} and stop the experiment {}", id_label(form.text("variant")), id_label(&id));
    change::submit_or_fail(
        &context,
        &form,
        Change { summary, edits, success_path: report_path("experiment", &id) },
    )
    .await
}

fn set_text(offer: &mut Json, channel: &str, text: &Json) {
    // A channel-specific text takes precedence over a translation for all channels, so copy that translation to the channel first.
    if offer["content"][channel].is_null() {
        for variant in offer.get_mut("variants").and_then(Json::as_array_mut).into_iter().flatten() {
            let translation = variant["content"][ANY_CHANNEL].clone();
            if !translation.is_null() && variant["content"][channel].is_null() {
                variant["content"][channel] = translation;
            }
        }
    }
    offer["content"][channel] = text.clone();
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_winner_keeps_the_translation_that_its_channel_had() {
        let mut offer =
            json!({"content": {"default": "Hi"}, "variants": [{"content": {"default": "Hallo"}}]});
        set_text(&mut offer, "sms", &json!("Hey"));
        assert_eq!(offer["content"], json!({"default": "Hi", "sms": "Hey"}));
        assert_eq!(offer["variants"][0]["content"]["sms"], "Hallo");
    }
}
