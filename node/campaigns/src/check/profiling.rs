//! The launch check's warning for recipients who are reached, but not as intended, because they have not consented to profiling.

use super::faults::{MESSAGES_MAX, finding};
use crate::messages::messages;
use crate::run::RunSpec;
use node_api::campaign_check::LaunchFinding;
use playbook::Playbook;
use playbook::lawful::is_service;
use playbook::placeholder::placeholders;
use playbook::text_message::collect_texts;
use std::collections::BTreeSet;

/// `without_consent` of the sample's `recipients` have not consented to profiling.
pub fn warning(
    spec: &RunSpec,
    playbook: &Playbook,
    without_consent: u64,
    recipients: u64,
) -> Option<LaunchFinding> {
    let journey = spec.journey.as_ref().and_then(|id| playbook.journeys.get(id));
    let reads_all_tags = journey.map_or(spec.is_notice, |journey| journey.is_service());
    if without_consent == 0 || reads_all_tags {
        return None;
    }

    let hidden = Vec::from_iter(hidden_tags(spec, playbook)).join(", ");
    let consequence = if !hidden.is_empty() {
        format!(
            "their texts can't use {hidden}; import that consent, or give a name or a language personalises: true"
        )
    } else if journey.is_some_and(|journey| journey.needs_profiling()) {
        "the journey's rules read none of their attributes; import that consent".to_owned()
    } else {
        return None;
    };
    let text = format!(
        "{without_consent} of {recipients} sampled recipients have not consented to profiling, so {consequence}"
    );
    Some(finding("no_profiling", text, false))
}

/// The ids of the tags that fill or translate the run's texts only with consent to profiling.
fn hidden_tags<'a>(spec: &RunSpec, playbook: &'a Playbook) -> BTreeSet<&'a str> {
    let language = playbook.languages.tag.and_then(|number| playbook.tags.get(&number));
    let mut tags = Vec::new();
    for message in messages(spec, playbook).take(MESSAGES_MAX) {
        if message.offer.is_none() && is_service(message.purpose) {
            continue;
        }
        for text in &message.texts {
            let mut templates = Vec::new();
            for content in message.channels.iter().filter_map(|channel| text.for_channel(channel)) {
                collect_texts(content, &mut templates);
            }
            if text.language.is_some() && !templates.is_empty() {
                tags.extend(language);
            }
            let used = templates.into_iter().flat_map(placeholders);
            tags.extend(used.filter_map(|placeholder| playbook.tag(placeholder.name.strip_prefix("t.")?)));
        }
    }
    tags.into_iter().filter(|tag| !tag.personalises).map(|tag| &*tag.id).collect()
}
