//! `context.consent` as consent records. What they permit is for the customer to decide.

use super::values::{flag, key};
use playbook::base::consent::{ANY_CHANNEL, ConsentRecord, ConsentState, MARKETING};
use playbook::base::identity::SEGMENT_SOURCE;
use playbook::{Name, Timestamp, Vocabulary};
use serde_json::Value as Json;

/// Segment's usual category for marketing. It is mostly asked about cookies, so it can withdraw a consent and never grant one.
const ADVERTISING: &str = "advertising";
/// Categories of one call that are read.
const CATEGORIES_MAX: usize = 256;

/// A record for each category that names a purpose (`Marketing`), or a purpose and a channel (`marketing_sms`, `SMS Marketing`).
/// Others, such as `Analytics`, are about cookies and are left out.
pub fn records(
    consent: &Json,
    words: &Vocabulary,
    withdrawn_at: Timestamp,
    granted_at: Timestamp,
) -> Vec<ConsentRecord> {
    let categories = consent.get("categoryPreferences").unwrap_or(consent).as_object();
    let categories = categories.into_iter().flatten().take(CATEGORIES_MAX);
    let choices: Vec<(String, bool)> =
        categories.filter_map(|(category, value)| Some((key(category), flag(value)?))).collect();
    let names_marketing = choices.iter().any(|(category, _)| category == MARKETING);
    let record = |(category, is_granted): &(String, bool)| {
        let stands_in = category == ADVERTISING && !is_granted && !names_marketing;
        let (purpose, channel) =
            scope(category, words).or_else(|| stands_in.then(|| (MARKETING.into(), ANY_CHANNEL.into())))?;
        let (state, at) = match is_granted {
            true => (ConsentState::Granted, granted_at),
            false => (ConsentState::Withdrawn, withdrawn_at),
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
        })
    };
    choices.iter().filter_map(record).collect()
}

/// The purpose and the channel that a category names.
fn scope(category: &str, words: &Vocabulary) -> Option<(Name, Name)> {
    if let Some(purpose) = words.purposes.iter().find(|purpose| key(purpose) == category) {
        return Some((purpose.into(), ANY_CHANNEL.into()));
    }
    words.purposes.iter().find_map(|purpose| {
        let known = key(purpose);
        let rest = category.strip_prefix(&known).or_else(|| category.strip_suffix(&known))?;
        let channel = words.channels.iter().find(|channel| key(channel) == rest)?;
        Some((purpose.into(), channel.into()))
    })
}
