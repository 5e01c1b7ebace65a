//! Maps consents to and from TMF644 characteristics, whose name is a channel or purpose and whose value is yes or no.
//!
//! For the profiles that contain them, see [`super::privacy`].

use node_api::consent::{ConsentBody, ConsentWord};
use node_api::time::Time;
use node_playbooks::catalogue::resource::matches_any;
use node_web::Core;
use node_web::error::Problem;
use playbook::base::case_folding::is_same_name;
use playbook::base::consent::{ANY_CHANNEL, ConsentRecord, ConsentState, MARKETING};
use playbook::{Name, Timestamp, Vocabulary};
use serde_json::{Map, Value as Json, json};

/// The profile attribute that lists the characteristics.
pub const CHARACTERISTICS: &str = "partyPrivacyProfileCharacteristic";
/// The source recorded with consents from profiles.
pub const SOURCE: &str = "tmf644";
/// States of a profile that permits nothing.
const ENDED_STATUSES: [&str; 7] =
    ["terminated", "rejected", "revoked", "withdrawn", "cancelled", "expired", "inactive"];
const YES: [&str; 8] = ["yes", "true", "y", "1", "granted", "agreed", "accepted", "opt-in"];
const NO: [&str; 10] =
    ["no", "false", "n", "0", "denied", "refused", "rejected", "declined", "withdrawn", "opt-out"];

/// Converts a profile's characteristics to consent records. A grant with an unknown name is ignored, but a denial is always recorded.
pub fn parse_consents(
    core: &Core,
    vocabulary: &Vocabulary,
    profile: &Map<String, Json>,
) -> Result<Vec<ConsentRecord>, Problem> {
    let now = (core.clock)();
    let at = validity_bound(profile, "startDateTime")?;
    let expires_at = validity_bound(profile, "endDateTime")?;
    let Some(characteristics) = profile.get(CHARACTERISTICS) else { return Ok(Vec::new()) };
    let Some(characteristics) = characteristics.as_array() else {
        return Err(Problem::bad_request("bad_consents", format!("{CHARACTERISTICS} must be a list")));
    };
    let mut records = Vec::new();
    for (index, characteristic) in characteristics.iter().enumerate() {
        let invalid = |detail: &str| {
            Problem::bad_request("bad_consents", format!("{CHARACTERISTICS}[{index}].{detail}"))
        };
        let name = characteristic["name"]
            .as_str()
            .filter(|name| !name.is_empty())
            .ok_or_else(|| invalid("name is missing"))?;
        if characteristic.get("value").is_none() {
            return Err(invalid("value is missing"));
        }
        let scope = consent_scope(vocabulary, characteristic);
        let state = match (parse_yes_no(&characteristic["value"]), &scope) {
            (Some(true), None) | (None, None) => continue,
            (Some(true), Some(_)) => ConsentWord::Granted,
            (Some(false), _) => ConsentWord::Denied,
            (None, Some(_)) => return Err(invalid("value must be Yes or No")),
        };
        let (purpose, channel) = scope.unwrap_or_else(|| (MARKETING.into(), name.into()));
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
        records.push(body.into_record(now).map_err(|error| invalid(&error.detail))?);
    }
    Ok(records)
}

/// Parses one bound of the profile's `validFor`.
pub fn validity_bound(profile: &Map<String, Json>, name: &str) -> Result<Option<Time>, Problem> {
    let time = profile.get("validFor").and_then(|times| times.get(name)).cloned().unwrap_or_default();
    serde_json::from_value(time)
        .map_err(|error| Problem::bad_request("bad_consents", format!("validFor.{name}: {error}")))
}

/// Whether the profile's status is one that permits nothing.
pub fn has_ended_status(profile: &Map<String, Json>) -> bool {
    profile.get("status").is_some_and(|status| matches_any(status, &ENDED_STATUSES))
}

/// Whether the profile permits nothing, by its status or its end date.
pub fn has_ended(profile: &Map<String, Json>, now: Timestamp) -> bool {
    has_ended_status(profile)
        || validity_bound(profile, "endDateTime").is_ok_and(|end| end.is_some_and(|end| end.0 <= now))
}

/// Returns a characteristic's purpose and channel, if the playbook's vocabulary has them.
pub fn consent_scope(vocabulary: &Vocabulary, characteristic: &Json) -> Option<(Name, Name)> {
    let name = characteristic["name"].as_str()?;
    if let Some(purpose) = vocabulary.purposes.find(name) {
        return Some((purpose.clone(), ANY_CHANNEL.into()));
    }
    let purpose = characteristic["privacyUsagePurpose"].as_str().unwrap_or(MARKETING);
    let purpose = vocabulary.purposes.find(purpose)?.clone();
    if is_same_name(name, ANY_CHANNEL) {
        Some((purpose, ANY_CHANNEL.into()))
    } else {
        Some((purpose, vocabulary.channels.find(name)?.clone()))
    }
}

fn parse_yes_no(value: &Json) -> Option<bool> {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned).trim().to_lowercase();
    let is_one_of = |spellings: &[&str]| spellings.contains(&text.as_str());
    is_one_of(&YES).then_some(true).or_else(|| is_one_of(&NO).then_some(false))
}

/// Updates the profile to the current consents, keeping the client's spelling of names and values.
pub fn with_current_consents(mut profile: Json, vocabulary: &Vocabulary, records: &[ConsentRecord]) -> Json {
    for characteristic in profile.get_mut(CHARACTERISTICS).and_then(Json::as_array_mut).into_iter().flatten()
    {
        let scope = consent_scope(vocabulary, characteristic);
        let matches_scope = |record: &&ConsentRecord| {
            scope
                .as_ref()
                .is_some_and(|(purpose, channel)| *purpose == record.purpose && *channel == record.channel)
        };
        let Some(record) = records.iter().find(matches_scope) else { continue };
        let is_granted = record.state == ConsentState::Granted;
        if parse_yes_no(&characteristic["value"]) != Some(is_granted) {
            characteristic["value"] = json!(if is_granted { "Yes" } else { "No" });
        }
    }
    profile
}

/// Renders a consent that was recorded through another API.
pub fn to_characteristic(record: &ConsentRecord) -> Json {
    let name = if *record.channel == *ANY_CHANNEL { &record.purpose } else { &record.channel };
    json!({
        "name": name,
        "privacyUsagePurpose": record.purpose,
        "valueType": "string",
        "value": if record.state == ConsentState::Granted { "Yes" } else { "No" },
    })
}

/// Marks expired grants as withdrawn.
pub fn expire_grants(now: Timestamp, mut records: Vec<ConsentRecord>) -> Vec<ConsentRecord> {
    for record in &mut records {
        if record.state == ConsentState::Granted && record.expires_at.is_some_and(|end| end <= now) {
            record.state = ConsentState::Withdrawn;
        }
    }
    records
}

/// Whether two characteristics have the same normalised name.
pub fn same_name(left: &Json, right: &Json) -> bool {
    left["name"].as_str().zip(right["name"].as_str()).is_some_and(|(left, right)| is_same_name(left, right))
}
