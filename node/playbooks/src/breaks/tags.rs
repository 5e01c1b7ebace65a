//! Compares two declarations of a tag, and finds what reads it.

use super::item_changes::Change;
use compiler::compile::collect_offer_tags;
use engine::state::Customer;
use playbook::contact_rules::CapSubject;
use playbook::{Name, Playbook, Tag, TagNumber, TagValue, Timestamp};
use std::collections::{HashMap, HashSet};

/// A whole catalogue may read one tag.
const READERS_LISTED_MAX: usize = 10;

/// The pauses, caps and offers that read each tag.
pub(super) struct TagReaders<'a> {
    active: HashMap<&'a str, Readers<'a>>,
    next: HashMap<&'a str, Readers<'a>>,
}

impl<'a> TagReaders<'a> {
    pub fn new(active: &'a Playbook, next: &'a Playbook) -> Self {
        TagReaders { active: readers_by_tag(active), next: readers_by_tag(next) }
    }

    /// Whether a pause or a cap reads the tag now.
    pub fn protects(&self, id: &str) -> bool {
        self.active.get(id).is_some_and(|readers| readers.iter().any(|(kind, _)| *kind != "offer"))
    }

    /// Empty if nothing reads the tag.
    pub fn describe(&self, id: &str) -> String {
        self.next.get(id).or_else(|| self.active.get(id)).map_or_else(String::new, list_readers)
    }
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
        ("max_age", before.age_max_ms != after.age_max_ms),
        ("consent", consent(before) != consent(after)),
        ("derivation", before.derived != after.derived),
    ];
    keys.into_iter().find(|(_, differs)| *differs).map(|(key, _)| format!("changing its {key}"))
}

fn can_hide(before: &Tag, after: &Tag) -> bool {
    !keeps_values(before, after)
        || removed_value(before, after).is_some()
        || after.age_max_ms.unwrap_or(i64::MAX) < before.age_max_ms.unwrap_or(i64::MAX)
        || consent(after).is_some() && consent(after) != consent(before)
        || before.derived != after.derived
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

/// Kinds and ids. Pauses and caps, which protect customers, come first.
type Readers<'a> = Vec<(&'static str, &'a Name)>;

fn readers_by_tag(playbook: &Playbook) -> HashMap<&str, Readers<'_>> {
    let pauses = playbook
        .pauses
        .iter()
        .map(|pause| ("pause", &pause.id, pause.when.reads_tags().collect::<HashSet<_>>()));
    let caps = playbook.caps.iter().map(|cap| {
        let subject = if let CapSubject::Shared(tag) = cap.subject { Some(tag) } else { None };
        ("cap", &cap.id, cap.matches.reads_tags().chain(subject).collect::<HashSet<_>>())
    });
    let offers = playbook.offers.iter().map(|offer| {
        let mut tags = HashSet::new();
        collect_offer_tags(offer, playbook, &mut tags);
        ("offer", &offer.id, tags)
    });
    let mut readers = HashMap::<&str, Readers<'_>>::new();
    for (kind, id, tags) in pauses.chain(caps).chain(offers) {
        for tag in tags.iter().filter_map(|number| playbook.tags.get(number)) {
            readers.entry(&tag.id).or_default().push((kind, id));
        }
    }
    readers
}

fn list_readers(readers: &Readers<'_>) -> String {
    let mut names: Vec<String> =
        readers.iter().take(READERS_LISTED_MAX).map(|(kind, id)| format!("{kind} {id}")).collect();
    if readers.len() > names.len() {
        names.push(format!("{} more", readers.len() - READERS_LISTED_MAX));
    }
    format!(" (read by {})", names.join(", "))
}
