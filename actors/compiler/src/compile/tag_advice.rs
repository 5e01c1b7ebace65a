//! Warns of tags that a use case's offers read but that it does not list, since missing data would go unnoticed. Use cases that
//! list no tags are skipped.

use super::collect_offer_tags;
use crate::source::Source;
use crate::text::DiagnosticSink;
use playbook::base::value::Name;
use playbook::{Affinity, Playbook, TagNumber};
use std::collections::{BTreeSet, HashMap, HashSet};

/// Warns of tags that use cases should list. `affinities` is parallel to the playbook's offers.
pub fn lint_use_case_tags(
    source: &Source,
    playbook: &Playbook,
    affinities: &[Vec<Affinity>],
    diagnostics: &mut DiagnosticSink,
) {
    if diagnostics.is_advice_limit_reached()
        || playbook.use_cases.iter().all(|use_case| use_case.tags.is_empty())
    {
        return;
    }
    let mut tags_read: HashMap<&Name, HashSet<TagNumber>> = HashMap::new();
    for (offer, affinity) in playbook.offers.iter().zip(affinities) {
        let Some(use_case) = playbook.use_case_of(offer) else { continue };
        let tags = tags_read.entry(use_case).or_default();
        collect_offer_tags(offer, playbook, tags);
        tags.extend(affinity.iter().filter_map(Affinity::tag));
    }
    for use_case in playbook.use_cases.iter().filter(|use_case| !use_case.tags.is_empty()) {
        let unlisted =
            tags_read.get(&use_case.id).into_iter().flatten().filter(|tag| !use_case.tags.contains(tag));
        let unlisted: BTreeSet<&str> =
            unlisted.filter_map(|tag| Some(&*playbook.tags.get(tag)?.id)).collect();
        let raw = source.use_cases.iter().find(|candidate| *candidate.id.value == *use_case.id);
        if let Some(raw) = raw.filter(|_| !unlisted.is_empty()) {
            let unlisted = unlisted.into_iter().collect::<Vec<_>>().join(", ");
            let message =
                format!("use case {} does not name tags that its offers read: {unlisted}", use_case.id);
            diagnostics.advise("unlisted_tags", raw.id.at, message, "add them to its tags");
        }
    }
}
