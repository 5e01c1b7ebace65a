//! Converts `context.consent` into consent records. Their effect is evaluated in the customer's turn.

use super::values::{normalise_name, parse_bool};
use playbook::base::consent::{ANY_CHANNEL, ConsentRecord, ConsentState, Dating, MARKETING};
use playbook::base::identity::SEGMENT_SOURCE;
use playbook::{Name, Timestamp, Vocabulary};
use serde_json::Value as Json;

/// Segment's usual category for marketing. It usually comes from a cookie banner, so it can withdraw consent but never grant it.
const ADVERTISING: &str = "advertising";
/// Maximum categories read per call.
const CATEGORIES_MAX: usize = 256;

/// A record for each category that names a purpose (`Marketing`), or a purpose and a channel (`marketing_sms`, `SMS Marketing`).
/// Others, such as `Analytics`, are about cookies and are left out.
pub fn records(
    consent: &Json,
    vocabulary: &Vocabulary,
    withdrawn_at: Timestamp,
    granted_at: Timestamp,
) -> Vec<ConsentRecord> {
    let categories = consent.get("categoryPreferences").unwrap_or(consent).as_object();
    let categories = categories.into_iter().flatten().take(CATEGORIES_MAX);
    let choices: Vec<(String, bool)> = categories
        .filter_map(|(category, value)| Some((normalise_name(category), parse_bool(value)?)))
        .collect();
    let has_marketing = choices.iter().any(|(category, _)| category == MARKETING);
    let record = |(category, is_granted): &(String, bool)| {
        let implies_marketing = category == ADVERTISING && !is_granted && !has_marketing;
        let (purpose, channel) = scope(category, vocabulary)
            .or_else(|| implies_marketing.then(|| (MARKETING.into(), ANY_CHANNEL.into())))?;
        let (state, at) = if *is_granted {
            (ConsentState::Granted, granted_at)
        } else {
            (ConsentState::Withdrawn, withdrawn_at)
        };
        let source = Some(SEGMENT_SOURCE.to_owned());
        Some(ConsentRecord {
            purpose,
            channel,
            state,
            basis: None,
            source,
            text_version: None,
            at,
            expires_at: None,
            zone_shift_ms: 0,
            dating: Dating::Stated,
        })
    };
    choices.iter().filter_map(record).collect()
}

/// The purpose and the channel that a category names.
fn scope(category: &str, vocabulary: &Vocabulary) -> Option<(Name, Name)> {
    if let Some(purpose) = vocabulary.purposes.iter().find(|purpose| normalise_name(purpose) == category) {
        return Some((purpose.into(), ANY_CHANNEL.into()));
    }
    vocabulary.purposes.iter().find_map(|purpose| {
        let purpose_key = normalise_name(purpose);
        let rest = category.strip_prefix(&purpose_key).or_else(|| category.strip_suffix(&purpose_key))?;
        let channel = vocabulary.channels.iter().find(|channel| normalise_name(channel) == rest)?;
        Some((purpose.into(), channel.into()))
    })
}
