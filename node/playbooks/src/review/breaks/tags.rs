//! Compares two declarations of a tag, and finds what reads it.

use super::item_changes::Change;
use engine::state::Customer;
use playbook::{Playbook, Tag, TagNumber, TagValue, Timestamp};
use std::collections::HashSet;

/// A whole catalogue may read one tag.
const READERS_LISTED_MAX: usize = 10;

/// The sections that keep messages from a customer.
pub(super) const PROTECTIONS: [&str; 3] = ["pauses", "caps", "quiet_hours"];

/// Whether a protection reads the tag.
pub(super) fn protects(id: &str, playbook: &Playbook) -> bool {
    playbook.references.users_of("tags", id).iter().any(|user| PROTECTIONS.contains(&user.section))
}

/// Lists the protections and offers that read the tag in the first playbook that has any. Empty if there are none.
pub(super) fn describe_readers(id: &str, playbooks: [&Playbook; 2]) -> String {
    for playbook in playbooks {
        let mut readers = playbook.references.users_of("tags", id);
        readers.retain(|user| PROTECTIONS.contains(&user.section) || user.section == "offers");
        readers.sort_by_key(|user| user.section != "pauses");

        let mut names =
            Vec::from_iter(readers.iter().take(READERS_LISTED_MAX).map(|user| match user.section {
                "quiet_hours" => "quiet hours".to_owned(),
                _ => format!("{} {}", user.kind(), user.id),
            }));
        if readers.len() > names.len() {
            names.push(format!("{} more", readers.len() - READERS_LISTED_MAX));
        }
        if !names.is_empty() {
            return format!(" (read by {})", names.join(", "));
        }
    }
    String::new()
}

/// `None` if both declarations read the same stored values.
pub(super) fn compare(before: &Tag, after: &Tag, active: &Playbook) -> Option<Change> {
    Some(Change::new(describe_change(before, after, active)?, can_hide(before, after)))
}

/// The tag's number, if the customer has a value that the playbook declares and may use.
pub(super) fn visible_number(
    customer: &Customer,
    id: &str,
    playbook: &Playbook,
    now: Timestamp,
) -> Option<TagNumber> {
    let tag = playbook.tag(id)?;
    match customer.fresh_tag(tag.number, playbook, now)? {
        TagValue::Enum(value) if !tag.values.contains(value) => None,
        _ => Some(tag.number),
    }
}

fn describe_change(before: &Tag, after: &Tag, active: &Playbook) -> Option<String> {
    if !keeps_values(before, after) {
        return Some(format!("changing it from {} to {}", before.kind.as_str(), after.kind.as_str()));
    }
    if let Some(value) = removed_value(before, after) {
        return Some(format!(
            "removing or renaming its value {}",
            active.dictionary.enum_text(before.number, value)?
        ));
    }
    let keys = [
        ("values", removed_value(after, before).is_some()),
        ("max_age", before.age_max_ms != after.age_max_ms && before.coverage == after.coverage),
        ("consent", consent(before) != consent(after)),
        ("derivation", before.derived != after.derived),
        ("formula", !before.has_formula && after.has_formula),
    ];
    keys.into_iter().find(|(_, differs)| *differs).map(|(key, _)| format!("changing its {key}"))
}

fn can_hide(before: &Tag, after: &Tag) -> bool {
    !keeps_values(before, after)
        || removed_value(before, after).is_some()
        || after.age_max_ms.unwrap_or(i64::MAX) < before.age_max_ms.unwrap_or(i64::MAX)
        || consent(after).is_some() && consent(after) != consent(before)
        || before.derived != after.derived
        || !before.has_formula && after.has_formula
}

fn keeps_values(before: &Tag, after: &Tag) -> bool {
    before.kind == after.kind || after.int_number == Some(before.number)
}

fn removed_value(before: &Tag, after: &Tag) -> Option<u16> {
    let declared: HashSet<&u16> = after.values.iter().collect();
    before.values.iter().find(|value| !declared.contains(value)).copied()
}

fn consent(tag: &Tag) -> Option<&str> {
    tag.basis.as_ref()?.consent.as_deref()
}
