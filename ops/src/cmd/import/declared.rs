//! The types of tags and event fields that the active playbook declares.

use crate::client::{CallError, Client, TypedResponse};
use node_api::playbook::PlaybookSummary;
use node_tables::fields::{FieldKind, FieldList};
use playbook::TagKind;
use serde::Deserialize;
use std::collections::BTreeMap;

/// The playbook document, as far as tables need it.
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

/// Its tags.
pub fn tags(client: &Client) -> Result<FieldList, CallError> {
    let PlaybookSummary { tags, document, .. } = active(client)?;
    let others = tags.into_iter().map(|id| (id, FieldKind::Text));
    Ok(others.chain(document.tags.into_iter().map(|tag| (tag.id, kind(&tag.kind)))).collect())
}

/// What its events carry.
pub fn event_data(client: &Client) -> Result<FieldList, CallError> {
    let fields = active(client)?.document.events.into_iter().flat_map(|event| event.data);
    Ok(FieldList::from_event_fields(fields.map(|(name, word)| (name, kind(&word)))))
}

fn active(client: &Client) -> Result<PlaybookSummary<Document>, CallError> {
    client.clone().for_playbooks().get("/v1/playbooks/active").map(TypedResponse::into_inner)
}

fn kind(word: &str) -> FieldKind {
    // `int?` may be left out.
    let word = word.trim_end_matches('?');
    let kind = TagKind::ALL.into_iter().find(|kind| kind.as_str() == word);
    kind.map_or(FieldKind::Text, FieldKind::from_tag_kind)
}
