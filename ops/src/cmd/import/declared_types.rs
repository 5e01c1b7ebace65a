//! The types of tags and event fields that the active playbook declares.

use crate::client::{CallError, Client, TypedResponse};
use node_api::playbook::PlaybookSummary;
use node_tables::fields::{FieldKind, FieldList};
use playbook::TagKind;
use serde::Deserialize;
use std::collections::BTreeMap;

/// The parts of the playbook document that table imports need.
#[derive(Debug, Deserialize)]
struct Document {
    tags: Vec<DeclaredTag>,
    events: Vec<DeclaredEvent>,
}

#[derive(Debug, Deserialize)]
struct DeclaredTag {
    id: String,
    kind: String,
}

#[derive(Debug, Deserialize)]
struct DeclaredEvent {
    data: BTreeMap<String, String>,
}

/// Fetches the tags and their types.
pub fn tags(client: &Client) -> Result<FieldList, CallError> {
    let PlaybookSummary { tags, document, .. } = fetch_active_playbook(client)?;
    let text_defaults = tags.into_iter().map(|id| (id, FieldKind::Text));
    Ok(text_defaults.chain(document.tags.into_iter().map(|tag| (tag.id, parse_kind(&tag.kind)))).collect())
}

/// Fetches the data fields of all event types.
pub fn event_data(client: &Client) -> Result<FieldList, CallError> {
    let fields = fetch_active_playbook(client)?.document.events.into_iter().flat_map(|event| event.data);
    Ok(FieldList::from_event_fields(fields.map(|(name, type_name)| (name, parse_kind(&type_name)))))
}

fn fetch_active_playbook(client: &Client) -> Result<PlaybookSummary<Document>, CallError> {
    client.clone().for_playbooks().get("/v1/playbooks/active").map(TypedResponse::into_inner)
}

fn parse_kind(type_name: &str) -> FieldKind {
    // A trailing `?` marks an optional field.
    let type_name = type_name.trim_end_matches('?');
    let kind = TagKind::ALL.into_iter().find(|kind| kind.as_str() == type_name);
    kind.map_or(FieldKind::Text, FieldKind::from_tag_kind)
}
