//! What a client asks of a resource, and what comes of it in an edition: a plain function, the same for requests, events and imports.

use super::edition::{CatalogueEntry, Edition};
use super::resource::{ResourceKind, check_size};
use node_api::merge_patch::merged;
use node_api::time::Time;
use playbook::base::version::ClusterVersion;
use playbook::{Name, Playbook, Timestamp};
use serde_json::value::to_raw_value;
use serde_json::{Map, Value as Json, json};
use std::sync::Arc;

/// Says in answers whether an offering takes part in decisions. What a client sends under this name is dropped.
pub const DECISIONING: &str = "decisioning";
/// Resources of one kind, deleted ones included: every node has all of them in memory.
const RESOURCES_MAX: usize = 250_000;
/// Events of a resource that are known by their ids. Earlier ones are known by their time.
const SEEN_EVENTS_MAX: usize = 8;

/// What a client asks.
#[derive(Clone, Debug)]
pub struct CatalogueChange {
    pub kind: ResourceKind,
    pub id: Name,
    pub edit: ResourceEdit,
    /// The id and time of the originating event, which may be a duplicate, late, or about an unknown resource.
    pub event: Option<(String, Timestamp)>,
}

/// What is to become of a resource.
#[derive(Clone, Debug)]
pub enum ResourceEdit {
    Replace(Map<String, Json>),
    /// A merge patch.
    Merge(Map<String, Json>),
    /// It is gone.
    Delete,
}

/// Under which changes are made.
pub struct ChangeTerms {
    pub now: Timestamp,
    /// The active playbook, which owns its offers.
    pub playbook: Arc<Playbook>,
    /// Whether nobody may put something on sale alone.
    pub needs_approval: bool,
}

/// A change that can be made. Where it changes nothing, the resource is the same before and after.
#[derive(Debug)]
pub struct MadeChange {
    /// The resource before.
    pub before: Option<Json>,
    /// And after.
    pub after: Option<Json>,
    /// What the log has to keep of it.
    pub(super) entry: Option<CatalogueEntry>,
}

/// Why a change is not made.
#[derive(Debug, thiserror::Error)]
pub enum ChangeRefusal {
    /// The resource is invalid.
    #[error("{0}")]
    Unsound(String),
    /// The client names another.
    #[error("it does not exist")]
    Unknown,
    /// The client changes the playbook instead.
    #[error("it belongs to the playbook; change it there, or use another id")]
    OfPlaybook,
    /// The same.
    #[error(
        "the active playbook requires approvals, so an offer can't go on sale directly; add it to a \
         playbook and have that approved"
    )]
    NeedsApproval,
}

/// What became of a change.
pub type ChangeOutcome = Result<MadeChange, ChangeRefusal>;

impl CatalogueChange {
    pub(super) fn weigh(&self, edition: &Edition, terms: &ChangeTerms) -> ChangeOutcome {
        let known = edition.entry(self.kind, &self.id);
        let before = known.and_then(CatalogueEntry::resource);
        // What the playbook has taken over can still be withdrawn, or it would come back with the next playbook.
        let is_withdrawal = before.is_some() && matches!(self.edit, ResourceEdit::Delete);
        if self.kind == ResourceKind::Offering && terms.playbook.declares_offer(&self.id) && !is_withdrawal {
            return Err(ChangeRefusal::OfPlaybook);
        }
        if let (Some((event, at)), Some(known)) = (&self.event, known)
            && (*at < known.at || known.heard.contains(event))
        {
            return Ok(MadeChange { after: before.clone(), before, entry: None });
        }
        if known.is_none() && edition.entries(self.kind).len() >= RESOURCES_MAX {
            let detail = format!("the catalogue knows {RESOURCES_MAX} ids of this kind; use one of them");
            return Err(ChangeRefusal::Unsound(detail));
        }
        let at = self.event.as_ref().map_or(terms.now, |(_, at)| *at);
        let after = self.edited(before.as_ref(), at)?;
        let is_on_sale = after.as_ref().is_some_and(|after| self.kind.is_on_sale(after));
        if terms.needs_approval && after != before && (is_on_sale || self.kind == ResourceKind::Price) {
            return Err(ChangeRefusal::NeedsApproval);
        }
        let body = after.as_ref().and_then(|after| to_raw_value(after).ok());
        body.as_deref().map_or(Ok(()), check_size).map_err(ChangeRefusal::Unsound)?;
        let heard = self.event.iter().map(|(id, _)| id).chain(known.iter().flat_map(|known| &known.heard));
        // An event that changes nothing still makes earlier ones late.
        let entry = (after != before || self.event.is_some()).then(|| CatalogueEntry {
            kind: self.kind,
            id: Name::clone(&self.id),
            edition: edition.number() + 1,
            at: known.map_or(at, |known| known.at.max(at)),
            heard: heard.take(SEEN_EVENTS_MAX).cloned().collect(),
            is_on_sale,
            body,
            cluster_version: ClusterVersion::V2.is_active().then(|| ClusterVersion::active().0),
        });
        Ok(MadeChange { before, after, entry })
    }

    fn edited(&self, before: Option<&Json>, at: Timestamp) -> Result<Option<Json>, ChangeRefusal> {
        let (kept, said) = match &self.edit {
            ResourceEdit::Replace(said) => (None, said),
            _ if before.is_none() && self.event.is_none() => return Err(ChangeRefusal::Unknown),
            ResourceEdit::Merge(said) => (before.cloned(), said),
            ResourceEdit::Delete => return Ok(None),
        };
        let mut after = merged(kept.unwrap_or_else(|| json!({"id": self.id})), said);
        if let Some(attributes) = after.as_object_mut() {
            attributes.remove(DECISIONING);
        }
        self.kind.complete(&mut after).map_err(ChangeRefusal::Unsound)?;
        after["lastUpdate"] = before.map_or(Json::Null, |before| before["lastUpdate"].clone());
        if before != Some(&after) {
            let told = said.get("lastUpdate").filter(|told| !told.is_null() && **told != after["lastUpdate"]);
            after["lastUpdate"] = told.cloned().unwrap_or_else(|| json!(Time(at)));
        }
        Ok(Some(after))
    }
}
