//! Imports of events that are history, or that only fill some tags.

use engine::inputs::event::EventHistory;
use node_api::import_checks::ImportSample;
use node_web::Core;
use node_web::error::Problem;
use playbook::base::limits::LATE_MAX_MS;
use playbook::base::version::ClusterVersion;
use playbook::rules::RuleError;
use std::collections::BTreeSet;
use xxhash_rust::xxh3::xxh3_128;

/// Each takes an id of its own for every event.
pub(crate) const FILLED_TAGS_MAX: usize = 16;

/// What the caller has asked for; `None` for ordinary events.
pub(crate) fn requested(
    core: &Core,
    history: Option<bool>,
    only: Option<&str>,
) -> Result<Option<EventHistory>, Problem> {
    if history != Some(true) && only.is_none() {
        return Ok(None);
    }
    if !ClusterVersion::V7.is_active() {
        let RuleError { message, fix } = RuleError::needs_version("an import of history", ClusterVersion::V7);
        return Err(Problem::conflict("not_finalized", format!("{message}; {fix}")));
    }

    let ids = filled_tags(only);
    if ids.len() > FILLED_TAGS_MAX || only.is_some() && history == Some(false) {
        return Err(Problem::bad_request(
            "bad_request",
            format!("only: name up to {FILLED_TAGS_MAX} tags, without history=false"),
        ));
    }
    let playbook = core.node.require_playbook()?.playbook;
    let check = |id| {
        playbook
            .tag_to_fill(id)
            .map(|tag| tag.id.clone())
            .map_err(|error| Problem::conflict("not_fillable", error.detail))
    };
    Ok(Some(EventHistory { only: ids.into_iter().map(check).collect::<Result<_, _>>()? }))
}

/// Whether most of a file's events are history by their age.
pub(crate) fn is_mostly_old(core: &Core, sample: &ImportSample) -> bool {
    ClusterVersion::V7.is_active()
        && sample.median_time.is_some_and(|time| (core.clock)().since_ms(time.0) > LATE_MAX_MS)
}

/// The contents under which a file is remembered. It is a new file for each tag that it fills.
pub(crate) fn file_keys(content: &str, only: Option<&str>) -> Vec<String> {
    if only.is_none() || content.is_empty() {
        return vec![content.to_owned()];
    }
    let key = |tag| format!("{:032x}", xxh3_128(format!("{content} {tag}").as_bytes()));
    filled_tags(only).into_iter().map(key).collect()
}

fn filled_tags(only: Option<&str>) -> BTreeSet<&str> {
    only.into_iter().flat_map(|list| list.split(',')).map(str::trim).collect()
}
