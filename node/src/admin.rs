//! Operator routes: liveness, readiness, metrics and this node's view of the cluster.

use crate::process::plaintext_peers;
use actix_web::{HttpResponse, web};
use actors::serving::backlog::results::GatewayStatus;
use metrics_exporter_prometheus::PrometheusHandle;
use node_api::cluster::{AgreedAnswer, Clocks};
use node_api::hold::HoldsAnswer;
use node_api::node_status::{
    CertificateAnswer, ClusterAnswer, GatewayAnswer, ResidencyAnswer, SourceAnswer, StatusAnswer,
};
use node_api::time::Time;
use node_delivery::gateway::Gateway;
use node_ingest::sources::health::{SourceHealth, SourceStatus};
use node_playbooks::versions::catalogue_versions::authored_id;
use node_runtime::consumer::lag;
use node_runtime::metrics;
use node_runtime::peer::Peers;
use node_runtime::peer::renewal::{days_until, expiry_warning};
use node_web::Core;
use node_web::access::auth_mode::AuthMode;
use node_web::reply::{self, ApiResult, JsonResponse};
use node_web::routes::JsonObject;
use playbook::base::zones::active_tzdb_version;
use playbook::{Name, Timestamp};
use std::sync::Arc;

/// `GET /healthz`: the process is alive. This does not imply that it can serve customers.
pub async fn healthz() -> JsonResponse<StatusAnswer> {
    reply::json(&StatusAnswer { status: "ok", jobs: None })
}

/// `GET /readyz`
///
/// # Errors
/// 503 with the reason while customers are not served.
pub async fn readyz(core: web::Data<Core>) -> ApiResult<StatusAnswer> {
    core.node.check_ready()?;
    Ok(reply::json(&StatusAnswer { status: "ready", jobs: Some(core.jobs.health()) }))
}

/// `GET /metrics`, in the text format of Prometheus.
pub async fn metrics(core: web::Data<Core>) -> HttpResponse {
    let text = node_metrics(&core) + &node_campaigns::metrics::render(&core);
    HttpResponse::Ok().content_type("text/plain; version=0.0.4; charset=utf-8").body(text)
}

/// All metrics except those of campaign runs, whose labels are names that users chose.
pub(crate) fn node_metrics(core: &Core) -> String {
    let node = &core.node;
    metrics::set_node_gauges(node.residency(), core.router.calls_in_flight(), node.check_ready().is_ok());
    if core.router.peers().is_some() {
        metrics::set_member_gauges(node.ownership(), &core.options.data_dir);
    }
    metrics::set_playbook_failing(node.playbook_failure().is_some());
    crate::future_dates::update_metrics(core);
    Gateway::update_metrics(core);
    node_analytics::metrics::update_model_age(core);
    core.jobs.update_metrics();
    node_web::metrics::set_access_open(core.access.auth_mode() == AuthMode::Open);
    node_web::metrics::set_tokens_expiring(core.access.expiry_warnings().len());
    let recorder = core.state::<PrometheusHandle>();
    recorder.run_upkeep();
    recorder.render()
}

fn gateway_response((channel, status): (Name, GatewayStatus)) -> GatewayAnswer {
    GatewayAnswer {
        channel,
        up: status.down_since.is_none(),
        down_since: status.down_since.map(Time),
        answered_at: status.last_response_at.map(Time),
        waiting: status.waiting,
        waiting_since: status.waiting_since.map(Time),
        last_error: Some(status.last_error).filter(|error| !error.is_empty()),
    }
}

fn source_response((source, status): (Name, SourceStatus)) -> SourceAnswer {
    SourceAnswer {
        source,
        partitions: status.partitions,
        lag: status.lag,
        waiting: status.waiting,
        applied_at: status.applied_at.map(Time),
        last_error: status.last_error,
    }
}

/// `GET /openapi.json`
pub async fn openapi(core: web::Data<Core>) -> JsonResponse<JsonObject> {
    reply::json_bytes(serde_json::to_vec(core.routes.description()))
}

/// `GET /v1/cluster`: the cluster as this node sees it.
pub async fn cluster(core: web::Data<Core>) -> JsonResponse<ClusterAnswer> {
    let (consumers, playbooks, journals, erasures) = tokio::join!(
        lag::consumers(&core.jobs, &*core.store, &core.router, (core.clock)()),
        crate::playbook_failure::warnings(&core),
        crate::journal_check::warnings(&core),
        node_web::file_erasure::pending::warnings(&core)
    );
    let status = local_status(&core);
    let configuration_warnings = [playbooks, journals, erasures, status.configuration_warnings].concat();
    reply::json(&ClusterAnswer { consumers, configuration_warnings, ..status })
}

/// The part of the status that needs no store. It lists no consumers.
pub(crate) fn local_status(core: &Core) -> ClusterAnswer {
    let node = &core.node;
    let ownership = node.ownership();
    let residency = node.residency();
    let count = ownership.shard_count();
    let epochs = (0..count.get()).filter_map(|shard| ownership.owned_epoch(cluster::ShardId(shard)));
    let clocks = Clocks { uptime_ms: node.uptime_ms(), now: (core.clock)() };
    let readiness = node.check_ready();
    let playbook = node.playbook().map(|active| active.playbook);
    let misspelt = playbook.iter().flat_map(|playbook| &playbook.unknown_name_warnings);
    let can_send = |name: &Name| playbook.as_ref().is_some_and(|playbook| playbook.adapter(name).is_some());
    let gateways = Gateway::statuses(core).into_iter().filter(|(name, _)| can_send(name));
    let gateways = gateways.map(gateway_response).collect();
    ClusterAnswer {
        node: ownership.node().to_string(),
        version: env!("CARGO_PKG_VERSION").into(),
        commit: crate::COMMIT.get().map(|commit| (*commit).to_owned()),
        epoch: epochs.max().map_or(0, |epoch| epoch.0),
        shard_count: count.get(),
        owned_shards: ownership.placement().count_owned_by(ownership.node()),
        residency: ResidencyAnswer {
            customers: residency.customers,
            bytes: residency.bytes,
            calls: residency.calls,
        },
        calls_in_hand: core.router.calls_in_flight(),
        playbook: playbook.as_ref().map(|playbook| authored_id(&playbook.id).to_owned()),
        misspelt_rules: misspelt
            .map(|misspelling| format!("{}; {}", misspelling.message, misspelling.fix))
            .collect(),
        holds: HoldsAnswer::from_holds(&node.holds()).holds,
        gateways,
        sources: core.state::<Arc<SourceHealth>>().statuses().into_iter().map(source_response).collect(),
        consumers: Vec::new(),
        ready: readiness.is_ok(),
        not_ready: readiness.err().map(|reason| reason.to_string()),
        configuration_warnings: configuration_warnings(core),
        token_warnings: [core.access.exposure_warnings(), core.access.expiry_warnings()].concat(),
        time_zones: active_tzdb_version().to_owned(),
        access: core.access.auth_mode().as_str().into(),
        access_warning: core
            .access
            .warning()
            .map(Into::into)
            .or_else(|| plaintext_peers::warning(core).map(Into::into)),
        certificate: core.router.peers().and_then(|peers| certificate(peers, clocks.now)),
        agreed: consensus_state(core, clocks),
    }
}

fn configuration_warnings(core: &Core) -> Vec<String> {
    let mut warnings = crate::configuration::misspelt_variables().to_vec();
    warnings.extend(crate::configuration::warnings(core));
    warnings.extend(node_recovery::lost_datacenters::warning(core));
    warnings
}

/// The agreed cluster state, with each member's connection status as seen from this node.
fn consensus_state(core: &Core, clocks: Clocks) -> AgreedAnswer {
    let ownership = core.node.ownership();
    let mut state = AgreedAnswer::new(clocks, &ownership.status());
    let Some(peers) = core.router.peers() else { return state };
    for member in &mut state.members {
        if member.node == ownership.node().as_str() {
            member.time_zones = Some(active_tzdb_version().to_owned());
        } else {
            member.time_zones = peers.handshake().time_zones_of(&member.node);
            member.unreached = peers.connection_error(&member.address);
        }
    }
    state
}

fn certificate(peers: &Peers, now: Timestamp) -> Option<CertificateAnswer> {
    let expires_at = peers.tls()?.expires_at()?;
    Some(CertificateAnswer {
        expires_at: Time(expires_at),
        warning: expiry_warning(days_until(expires_at, now)).map(Into::into),
    })
}
