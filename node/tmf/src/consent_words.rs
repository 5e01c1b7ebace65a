//! Consents as TMF644 words them: a characteristic is named after a channel or a use, and its value is a yes or a no.
//!
//! Leaves out whose they are ([`super::privacy`]).

use node_api::consent::{ConsentBody, ConsentWord};
use node_api::time::Time;
use node_playbooks::catalogue::resource::matches_any;
use node_web::Core;
use node_web::error::Problem;
use playbook::base::case_folding::is_same_name;
use playbook::base::consent::{ANY_CHANNEL, ConsentRecord, ConsentState, MARKETING};
use playbook::{Name, Timestamp, Vocabulary};
use serde_json::{Map, Value as Json, json};

/// Where a profile has them.
pub const CHARACTERISTICS: &str = "partyPrivacyProfileCharacteristic";
/// The source of what profiles say.
pub const SOURCE: &str = "tmf644";
/// States of a profile that permits nothing.
const ENDED: [&str; 7] =
    ["terminated", "rejected", "revoked", "withdrawn", "cancelled", "expired", "inactive"];
const YES: [&str; 8] = ["yes", "true", "y", "1", "granted", "agreed", "accepted", "opt-in"];
const NO: [&str; 10] =
    ["no", "false", "n", "0", "denied", "refused", "rejected", "declined", "withdrawn", "opt-out"];

/// The consents that characteristics speak of. A yes in unknown words permits nothing; a no in any words is noted.
pub fn records(
    core: &Core,
    words: &Vocabulary,
    said: &Map<String, Json>,
) -> Result<Vec<ConsentRecord>, Problem> {
    let now = (core.clock)();
    let (at, expires_at) = (time_of(said, "startDateTime")?, time_of(said, "endDateTime")?);
    let Some(characteristics) = said.get(CHARACTERISTICS) else { return Ok(Vec::new()) };
    let Some(characteristics) = characteristics.as_array() else {
        return Err(Problem::bad_request("bad_consents", format!("{CHARACTERISTICS} must be a list")));
    };
    let mut records = Vec::new();
    for (place, one) in characteristics.iter().enumerate() {
        let wrong =
            |what: &str| Problem::bad_request("bad_consents", format!("{CHARACTERISTICS}[{place}].{what}"));
        let name =
            one["name"].as_str().filter(|name| !name.is_empty()).ok_or_else(|| wrong("name is missing"))?;
        if one.get("value").is_none() {
            return Err(wrong("value is missing"));
        }
        let meant = meaning(words, one);
        let state = match (answer(&one["value"]), &meant) {
            (Some(true), None) | (None, None) => continue,
            (Some(true), Some(_)) => ConsentWord::Granted,
            (Some(false), _) => ConsentWord::Denied,
            (None, Some(_)) => return Err(wrong("value must be Yes or No")),
        };
        let (purpose, channel) = meant.unwrap_or_else(|| (MARKETING.into(), name.into()));
        let body = ConsentBody {
            purpose,
            channel,
            state,
            basis: None,
            source: Some(SOURCE.to_owned()),
            text_version: None,
            at,
            expires_at: expires_at.filter(|_| matches!(state, ConsentWord::Granted)),
        };
        records.push(body.into_record(now).map_err(|error| wrong(&error.detail))?);
    }
    Ok(records)
}

/// A time of the profile's `validFor`.
pub fn time_of(profile: &Map<String, Json>, name: &str) -> Result<Option<Time>, Problem> {
    let time = profile.get("validFor").and_then(|times| times.get(name)).cloned().unwrap_or_default();
    serde_json::from_value(time)
        .map_err(|error| Problem::bad_request("bad_consents", format!("validFor.{name}: {error}")))
}

/// Whether the profile's status is one that permits nothing.
pub fn has_ended_status(profile: &Map<String, Json>) -> bool {
    profile.get("status").is_some_and(|status| matches_any(status, &ENDED))
}

/// Whether the profile permits nothing, by its status or its end date.
pub fn has_ended(profile: &Map<String, Json>, now: Timestamp) -> bool {
    has_ended_status(profile)
        || time_of(profile, "endDateTime").is_ok_and(|end| end.is_some_and(|end| end.0 <= now))
}

/// Purpose and channel of a characteristic, if the playbook has words for them.
pub fn meaning(words: &Vocabulary, characteristic: &Json) -> Option<(Name, Name)> {
    let name = characteristic["name"].as_str()?;
    if let Some(purpose) = words.purposes.find(name) {
        return Some((purpose.clone(), ANY_CHANNEL.into()));
    }
    let purpose = characteristic["privacyUsagePurpose"].as_str().unwrap_or(MARKETING);
    let purpose = words.purposes.find(purpose)?.clone();
    match is_same_name(name, ANY_CHANNEL) {
        true => Some((purpose, ANY_CHANNEL.into())),
        false => Some((purpose, words.channels.find(name)?.clone())),
    }
}

fn answer(value: &Json) -> Option<bool> {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned).trim().to_lowercase();
    let is_one_of = |words: &[&str]| words.contains(&text.as_str());
    is_one_of(&YES).then_some(true).or_else(|| is_one_of(&NO).then_some(false))
}

/// Updates the profile to the current consents, keeping the client's terms.
pub fn as_it_stands(mut profile: Json, words: &Vocabulary, records: &[ConsentRecord]) -> Json {
    for one in profile.get_mut(CHARACTERISTICS).and_then(Json::as_array_mut).into_iter().flatten() {
        let meant = meaning(words, one);
        let is_meant = |record: &&ConsentRecord| {
            meant
                .as_ref()
                .is_some_and(|(purpose, channel)| *purpose == record.purpose && *channel == record.channel)
        };
        let Some(record) = records.iter().find(is_meant) else { continue };
        let is_granted = record.state == ConsentState::Granted;
        if answer(&one["value"]) != Some(is_granted) {
            one["value"] = json!(if is_granted { "Yes" } else { "No" });
        }
    }
    profile
}

/// Renders a consent that was recorded through another API.
pub fn characteristic(record: &ConsentRecord) -> Json {
    let name = if *record.channel == *ANY_CHANNEL { &record.purpose } else { &record.channel };
    json!({
        "name": name,
        "privacyUsagePurpose": record.purpose,
        "valueType": "string",
        "value": if record.state == ConsentState::Granted { "Yes" } else { "No" },
    })
}

/// The records as they count now: a yes that has ended is none.
pub fn as_of(now: Timestamp, mut records: Vec<ConsentRecord>) -> Vec<ConsentRecord> {
    for record in &mut records {
        if record.state == ConsentState::Granted && record.expires_at.is_some_and(|end| end <= now) {
            record.state = ConsentState::Withdrawn;
        }
    }
    records
}

/// Whether two characteristics are one, in whatever spelling.
pub fn same_name(one: &Json, other: &Json) -> bool {
    one["name"].as_str().zip(other["name"].as_str()).is_some_and(|(one, other)| is_same_name(one, other))
}
