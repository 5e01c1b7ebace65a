//! The parts of the active playbook that imports need: the types of tags and event fields, the zone and the currency.

use super::send::TransferArgs;
use crate::client::{CallError, Client, TypedResponse};
use node_api::playbook::PlaybookSummary;
use node_tables::column_plan::{TableSchema, known_zone};
use node_tables::fields::{FieldKind, FieldList, RowKind};
use playbook::TagKind;
use playbook::base::day::TimeZone;
use playbook::base::zones::find_zone;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// The parts of the playbook document that table imports need.
#[derive(Debug, Deserialize)]
struct Document {
    tenant: Option<Tenant>,
    tags: Vec<DeclaredTag>,
    events: Vec<DeclaredEvent>,
}

#[derive(Debug, Default, Deserialize)]
struct Tenant {
    zone: Option<String>,
    import_zone: Option<String>,
    currency: Option<String>,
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

/// Fetches the schema of a table of this kind, without defaults.
pub fn schema(client: &Client, kind: RowKind) -> Result<TableSchema, CallError> {
    Ok(to_schema(fetch_active_playbook(client)?, kind))
}

/// Like [`schema`], for rows that have only built-in fields. A dry run of those works without a node.
pub fn built_in_schema(args: &TransferArgs, kind: RowKind) -> Result<TableSchema, CallError> {
    match fetch_active_playbook(&args.call.client()) {
        Ok(playbook) => Ok(to_schema(playbook, kind)),
        Err(CallError::NoNode { .. }) if args.dry_run => Ok(TableSchema::plain(kind)),
        Err(error) => Err(error),
    }
}

fn to_schema(playbook: PlaybookSummary<Document>, kind: RowKind) -> TableSchema {
    let PlaybookSummary { tags, document, .. } = playbook;
    let declared_fields = match kind {
        RowKind::Tags => {
            let text_defaults = tags.into_iter().map(|id| (id, FieldKind::Text));
            text_defaults
                .chain(document.tags.into_iter().map(|tag| (tag.id, parse_kind(&tag.kind))))
                .collect()
        }
        RowKind::Events => {
            let fields = document.events.into_iter().flat_map(|event| event.data);
            FieldList::from_event_fields(fields.map(|(name, type_name)| (name, parse_kind(&type_name))))
        }
        _ => FieldList::default(),
    };
    let Tenant { zone, import_zone, currency } = document.tenant.unwrap_or_default();
    let [zone, import_zone] = [zone, import_zone].map(|name| find_zone(&name?));
    let zone = known_zone(import_zone.as_ref(), &zone.unwrap_or(TimeZone::UTC));
    TableSchema { kind, declared_fields, defaults: Vec::new(), zone, currency }
}

pub fn offer_ids(client: &Client) -> Result<BTreeSet<String>, CallError> {
    Ok(fetch_active_playbook(client)?.offers.into_iter().map(|offer| offer.id).collect())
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
