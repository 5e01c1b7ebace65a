//! The support bundle: what every member knows about itself, in a form that may leave the organisation.
//!
//! An error, a URL or an operator's note may hold a secret or name a customer, and no filter recognises all of those. So a member includes
//! a text only if its field is listed here. A new field is withheld until somebody lists it.

use crate::{admin, health_check};
use actix_web::web;
use node_api::health::{MemberDiagnostics, MissingMember, SupportBundle};
use node_api::time::Time;
use node_runtime::routing::relay::WorkKind;
use node_runtime::telemetry::recent_warnings;
use node_web::Core;
use node_web::reply::{self, JsonResponse};
use serde_json::{Map, Value as Json, json};

const WITHHELD: &str = "(withheld)";

const OPTION_FIELDS: &[&str] = &[
    "node_id",
    "data_dir",
    "http",
    "access",
    "store",
    "scylla",
    "keyspace",
    "scylla_datacenter",
    "peer",
    "peer_address",
    "join",
    "zone",
    "log_format",
];

const STATUS_FIELDS: &[&str] = &[
    "node",
    "version",
    "commit",
    "playbook",
    "residency",
    "not_ready",
    "time_zones",
    "access",
    "holds.scope",
    "holds.at",
    "gateways.channel",
    "gateways.down_since",
    "gateways.answered_at",
    "gateways.waiting_since",
    "sources.source",
    "sources.applied_at",
    "certificate.expires_at",
    "agreed.cluster",
    "agreed.standing",
    "agreed.leader",
    "agreed.agreed_playbook",
    "agreed.paused",
    "agreed.handovers.from",
    "agreed.handovers.to",
    "agreed.members.node",
    "agreed.members.phase",
    "agreed.members.address",
    "agreed.members.zone",
    "agreed.members.down_since",
    "agreed.members.time_zones",
    "agreed.members.health.reason",
    "agreed.members.health.peer",
];

const JOB_FIELDS: &[&str] = &["name", "scope", "owner", "state"];

/// `GET /v1/cluster/bundle`
pub(crate) async fn collect(core: web::Data<Core>) -> JsonResponse<SupportBundle> {
    let mut bundle = SupportBundle {
        node: core.options.node_id.clone(),
        at: Time((core.clock)()),
        members: Vec::new(),
        missing: Vec::new(),
    };
    for (node, report) in core.router.survey::<MemberDiagnostics>(WorkKind::Diagnostics).await {
        match report {
            Ok(diagnostics) => bundle.members.push(diagnostics),
            Err(reason) => {
                bundle
                    .missing
                    .push(MissingMember { node: node.to_string(), reason: reason.kind().to_owned() });
            }
        }
    }
    reply::json(&bundle)
}

/// This node's part.
pub(crate) fn diagnostics(core: &Core) -> MemberDiagnostics {
    let mut status = admin::local_status(core);
    status.not_ready = core.node.check_ready().err().map(|reason| reason.call_error().code().to_owned());

    MemberDiagnostics {
        node: core.options.node_id.clone(),
        uptime_ms: core.node.uptime_ms(),
        problems: health_check::report(core).problems.into_iter().map(|problem| problem.kind).collect(),
        status: keep_listed(json!(status), STATUS_FIELDS),
        jobs: core.jobs.statuses().iter().map(|job| keep_listed(json!(job), JOB_FIELDS)).collect(),
        // A path that is not UTF-8 can't be serialised.
        options: keep_listed(serde_json::to_value(&core.options).unwrap_or_default(), OPTION_FIELDS),
        metrics: admin::node_metrics(core),
        warnings: recent_warnings::list((core.clock)()),
    }
}

fn keep_listed(object: Json, listed: &[&str]) -> Map<String, Json> {
    let Json::Object(mut fields) = object else { return Map::new() };
    for (name, value) in &mut fields {
        withhold_unlisted(value, name, listed);
    }
    fields
}

/// Keeps numbers, booleans and listed texts. Withholds a whole object unless it or one of its fields is listed, since its keys may be texts
/// too.
fn withhold_unlisted(value: &mut Json, path: &str, listed: &[&str]) {
    let prefix = format!("{path}.");
    let is_listed = listed.contains(&path);
    match value {
        Json::Null | Json::Bool(_) | Json::Number(_) => {}
        Json::String(text) if is_listed || text.is_empty() => {}
        Json::Array(items) => items.iter_mut().for_each(|item| withhold_unlisted(item, path, listed)),
        Json::Object(fields) if is_listed || listed.iter().any(|field| field.starts_with(&prefix)) => {
            for (name, field) in fields {
                withhold_unlisted(field, &format!("{prefix}{name}"), listed);
            }
        }
        Json::String(_) | Json::Object(_) => *value = WITHHELD.into(),
    }
}
