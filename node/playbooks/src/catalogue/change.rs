//! Evaluates a change to a resource against a catalogue version. The logic is pure, and shared by requests, events and imports.

use super::resource::{ResourceKind, check_size, matches_any};
use super::version::{CatalogueEntry, CatalogueVersion, Retirement};
use node_api::merge_patch::merged;
use node_api::time::Time;
use playbook::base::version::ClusterVersion;
use playbook::{Name, Playbook, Timestamp};
use serde_json::value::to_raw_value;
use serde_json::{Map, Value as Json, json};
use std::sync::Arc;

/// The response attribute that shows whether an offering takes part in decisions. It is dropped from client input.
pub const DECISIONING: &str = "decisioning";
/// Maximum resources per kind, including deleted ones. Every node holds all of them in memory.
const RESOURCES_MAX: usize = 250_000;
/// Event ids kept per resource for deduplication. Older events are recognised by their timestamps.
const SEEN_EVENTS_MAX: usize = 8;

/// A requested change to one resource.
#[derive(Clone, Debug)]
pub struct CatalogueChange {
    pub kind: ResourceKind,
    pub id: Name,
    pub edit: ResourceEdit,
    /// The id and time of the originating event, which may be a duplicate, late, or about an unknown resource.
    pub event: Option<(String, Timestamp)>,
}

#[derive(Clone, Debug)]
pub enum ResourceEdit {
    Replace(Map<String, Json>),
    /// A merge patch.
    Merge(Map<String, Json>),
    Delete,
}

/// The context in which changes are evaluated.
pub struct ChangeContext {
    pub now: Timestamp,
    /// The active playbook, which owns its offers.
    pub playbook: Arc<Playbook>,
    /// Whether putting an offering on sale requires approval.
    pub needs_approval: bool,
}

/// A valid change. For a no-op, `before` equals `after`.
#[derive(Debug)]
pub struct AppliedChange {
    pub before: Option<Json>,
    pub after: Option<Json>,
    /// The log entry to append, if any.
    pub(super) entry: Option<CatalogueEntry>,
}

/// The reason why a change is rejected.
#[derive(Debug, thiserror::Error)]
pub enum ChangeRefusal {
    #[error("{0}")]
    Invalid(String),
    #[error("it does not exist")]
    NotFound,
    #[error("it belongs to the playbook; change it there, or use another id")]
    OwnedByPlaybook,
    #[error(
        "the active playbook requires approvals, so an offer can't go on sale directly; add it to a \
         playbook and have that approved"
    )]
    NeedsApproval,
}

pub type ChangeOutcome = Result<AppliedChange, ChangeRefusal>;

impl CatalogueChange {
    pub(super) fn evaluate(&self, version: &CatalogueVersion, context: &ChangeContext) -> ChangeOutcome {
        let existing = version.entry(self.kind, &self.id);
        let before = existing.and_then(CatalogueEntry::resource);
        // An offering that the playbook has taken over must stay deletable, or it would reappear with the next playbook.
        let is_withdrawal = before.is_some() && matches!(self.edit, ResourceEdit::Delete);
        if self.kind == ResourceKind::Offering && context.playbook.declares_offer(&self.id) && !is_withdrawal
        {
            return Err(ChangeRefusal::OwnedByPlaybook);
        }
        if let (Some((event, at)), Some(existing)) = (&self.event, existing)
            && (*at < existing.at || existing.seen_events.contains(event))
        {
            return Ok(AppliedChange { after: before.clone(), before, entry: None });
        }
        if existing.is_none() && version.entries(self.kind).len() >= RESOURCES_MAX {
            let detail = format!("the catalogue knows {RESOURCES_MAX} ids of this kind; use one of them");
            return Err(ChangeRefusal::Invalid(detail));
        }
        let at = self.event.as_ref().map_or(context.now, |(_, at)| *at);
        let after = self.apply_edit(before.as_ref(), at)?;
        let is_on_sale = after.as_ref().is_some_and(|after| self.kind.is_on_sale(after));
        if context.needs_approval && after != before && (is_on_sale || self.kind == ResourceKind::Price) {
            return Err(ChangeRefusal::NeedsApproval);
        }
        let body = after.as_ref().and_then(|after| to_raw_value(after).ok());
        body.as_deref().map_or(Ok(()), check_size).map_err(ChangeRefusal::Invalid)?;
        let seen_events = self
            .event
            .iter()
            .map(|(id, _)| id)
            .chain(existing.iter().flat_map(|existing| &existing.seen_events));

        let was_retired = existing.is_some_and(|existing| existing.retirement.is_some());
        let may_be_retired = self.kind == ResourceKind::Offering && !is_on_sale;
        let retirement =
            if may_be_retired { retirement(existing, after.as_ref(), context.now) } else { None };

        // A no-op event still advances the timestamp, so that earlier events count as late.
        let is_new = after != before || self.event.is_some() || retirement.is_some() != was_retired;
        let entry = is_new.then(|| CatalogueEntry {
            kind: self.kind,
            id: Name::clone(&self.id),
            version: version.number() + 1,
            at: existing.map_or(at, |existing| existing.at.max(at)),
            seen_events: seen_events.take(SEEN_EVENTS_MAX).cloned().collect(),
            is_on_sale,
            body,
            cluster_version: Some(ClusterVersion::active().0),
            retirement,
        });
        Ok(AppliedChange { before, after, entry })
    }

    fn apply_edit(&self, before: Option<&Json>, at: Timestamp) -> Result<Option<Json>, ChangeRefusal> {
        let (base, patch) = match &self.edit {
            ResourceEdit::Replace(patch) => (None, patch),
            _ if before.is_none() && self.event.is_none() => return Err(ChangeRefusal::NotFound),
            ResourceEdit::Merge(patch) => (before.cloned(), patch),
            ResourceEdit::Delete => return Ok(None),
        };
        let mut after = merged(base.unwrap_or_else(|| json!({"id": self.id})), patch);
        if let Some(attributes) = after.as_object_mut() {
            attributes.remove(DECISIONING);
        }
        self.kind.normalize(&mut after).map_err(ChangeRefusal::Invalid)?;
        after["lastUpdate"] = before.map_or(Json::Null, |before| before["lastUpdate"].clone());
        if before != Some(&after) {
            let client_time = patch
                .get("lastUpdate")
                .filter(|client_time| !client_time.is_null() && **client_time != after["lastUpdate"]);
            after["lastUpdate"] = client_time.cloned().unwrap_or_else(|| json!(Time(at)));
        }
        Ok(Some(after))
    }
}

/// For an offering that is not on sale after a change. It is retired if it was on sale, or arrives in a state that says so.
fn retirement(existing: Option<&CatalogueEntry>, after: Option<&Json>, now: Timestamp) -> Option<Retirement> {
    let body = match existing {
        Some(CatalogueEntry { retirement: Some(retirement), .. }) => return Some(retirement.clone()),
        Some(existing) if existing.is_on_sale => existing.body.clone()?,
        _ => to_raw_value(
            after.filter(|after| matches_any(&after["lifecycleStatus"], &["Retired", "Obsolete"]))?,
        )
        .ok()?,
    };
    Some(Retirement { at: now, body })
}
