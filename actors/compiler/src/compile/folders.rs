//! Sources of the kind `folder`. Their mapping is an import mapping, which the node checks with the code that reads it.

use super::context::CompileContext;
use crate::source::{EventSource as Raw, Source};
use playbook::Destination;
use playbook::base::timestamp::HOUR_MS;
use playbook::base::value::Name;
use playbook::sources::FolderSource;

/// The `kind` of these sources.
pub const KIND: &str = "folder";
const SETTLE_DEFAULT_MS: i64 = 5_000;
/// A daily file may be an hour late.
const ALERT_AFTER_DEFAULT_MS: i64 = 25 * HOUR_MS;

pub fn folders(source: &Source, cx: &mut CompileContext<'_>) -> Vec<FolderSource> {
    let mut folders: Vec<FolderSource> = Vec::new();
    for raw in source.sources.iter().filter(|raw| raw.kind.value == KIND) {
        let Some(new) = folder(raw, cx) else { continue };
        let reads_same_files = |other: &&FolderSource| {
            (&other.path, &other.pattern, &other.node) == (&new.path, &new.pattern, &new.node)
        };
        if let Some(other) = folders.iter().find(reads_same_files) {
            let message = format!("source {} reads the same files as source {}", new.id, other.id);
            cx.error(raw.id.at, message, "keep one of them, or give one another pattern");
        }
        folders.push(new);
    }
    folders
}

fn folder(raw: &Raw, cx: &mut CompileContext<'_>) -> Option<FolderSource> {
    let label = cx.enter("sources", &raw.id.value);
    let kafka_keys = [&raw.brokers, &raw.topic, &raw.group, &raw.dead_letter, &raw.user, &raw.mechanism];
    let kafka_key_positions =
        kafka_keys.into_iter().flatten().map(|text| text.at).chain(raw.tls.as_ref().map(|flag| flag.at));
    let registry_at = raw.schema_registry.as_ref().map(|text| text.at);
    for at in kafka_key_positions.chain(registry_at).chain(raw.auth.as_ref().map(|auth| auth.at)) {
        cx.error(at, format!("{label} is a folder, and has a key of Kafka sources"), "remove it");
    }
    let key = |key: &str| raw.folder.get(key);
    for (name, text) in &raw.folder {
        let has_bad_folder = match name.as_str() {
            "marker" => text.value.contains('/'),
            "pattern" => text.value.split('/').any(|part| matches!(part, "" | "." | "..")),
            _ => false,
        };
        if text.value.is_empty() || text.value.contains('\0') || has_bad_folder {
            let fix = "give a text that is not empty; only path may name folders, and pattern subfolders";
            cx.error(text.at, format!("{label} has an unusable {name}"), fix);
        }
    }
    let name = |name: &str| key(name).map(|text| Name::from(text.value.as_str()));
    let mut duration = |name: &str| cx.duration(key(name)?, &label);
    let settle_ms = duration("settle").unwrap_or(SETTLE_DEFAULT_MS);
    let alert_after_ms = duration("alert_after").unwrap_or(ALERT_AFTER_DEFAULT_MS);
    let trailer = key("trailer").and_then(|text| {
        let parts = text.value.split_once("{count}").map(|(before, after)| (before.into(), after.into()));
        if parts.is_none() {
            cx.error(text.at, format!("{label}: trailer lacks {{count}}"), "write it like \"TRL;{count}\"");
        }
        parts
    });
    let skip_lines = key("skip_lines").map_or(0, |text| {
        text.value.parse().unwrap_or_else(|_| {
            cx.error(text.at, format!("{label}: skip_lines is {}", text.value), "give a number from 0");
            0
        })
    });
    refuse_short_form(raw, &label, cx);
    let reading = super::sources::row_reading(raw, &label, cx);
    let Some(path) = key("path").map(|path| super::channels::local_path(path, &label, cx)) else {
        return cx.fail(
            raw.id.at,
            format!("{label} lacks path"),
            "add path: the folder that files arrive in",
        );
    };
    Some(FolderSource {
        id: raw.id.value.as_str().into(),
        destination: Destination::File { path: Name::clone(&path) },
        path,
        pattern: name("pattern").unwrap_or_else(|| "*".into()),
        reading,
        node: name("node"),
        settle_ms,
        marker: name("marker"),
        trailer,
        skip_lines,
        alert_after_ms,
        unknown_subjects: super::sources::unknown_subjects(raw, &label, cx),
    })
}

fn refuse_short_form(raw: &Raw, label: &str, cx: &mut CompileContext<'_>) {
    for at in raw.mapping.iter().flat_map(super::sources::short_form_keys) {
        let fix =
            "write columns: {COLUMN: {field: time}} for a column, or constants: {type: TYPE} for all rows";
        cx.error(at, format!("{label} is a folder, and its mapping has a key of Kafka sources"), fix);
    }
}
