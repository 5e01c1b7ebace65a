//! The health check of the whole cluster. Each member examines itself, and the node that was called adds what the replicated state shows.
//!
//! It reads nothing from the store, so it works through a node that has lost it.

use crate::{admin, future_dates, journal_check};
use actix_web::web;
use node_api::cluster::AgreedAnswer;
use node_api::health::{CheckedMember, ClusterHealthAnswer, HealthFinding, HealthReport};
use node_api::node_status::{CertificateAnswer, ClusterAnswer};
use node_runtime::routing::relay::WorkKind;
use node_runtime::routing::survey::NoReport;
use node_runtime::version;
use node_web::Core;
use node_web::reply::{self, JsonResponse};
use std::collections::BTreeSet;
use storage::shared_log::SharedLog;

/// As in the alert `RapportConsumerBehind`.
const CONSUMER_LAG_MAX_MS: u64 = 120_000;
/// A healthy store takes a few milliseconds, and a turn makes several requests.
const STORE_LATENCY_MAX_MS: u128 = 500;

/// `GET /v1/cluster/health`
pub(crate) async fn check(core: web::Data<Core>) -> JsonResponse<ClusterHealthAnswer> {
    let reports = core.router.survey::<HealthReport>(WorkKind::Health).await;
    let status = admin::local_status(&core);
    let view = core.node.ownership().view();
    let mut findings = Findings::default();
    findings.check_replicated_state(&status.agreed);

    let mut members = Vec::new();
    for (node, report) in reports {
        let release = match view.state.members.get(&node) {
            Some(member) if node != view.node => member.release.name.clone(),
            _ => version::release().name,
        };
        members.push(CheckedMember {
            node: node.to_string(),
            release,
            owned_shards: view.state.placement.count_owned_by(&node),
            ready: report.as_ref().ok().map(|report| report.ready),
            playbook: report.as_ref().ok().and_then(|report| report.playbook.clone()),
        });
        match report {
            Ok(report) => findings.add_report(node.as_str(), report),
            Err(reason) => findings.add_missing_report(node.as_str(), &reason),
        }
    }
    findings.check_releases(&members);

    let Findings { problems, warnings } = findings;
    let healthy = problems.is_empty();
    reply::json(&ClusterHealthAnswer { node: status.node, healthy, members, problems, warnings })
}

/// This node's report. A detail calls it "this node", so that the same finding of many members is listed once.
pub(crate) fn report(core: &Core) -> HealthReport {
    let status = admin::local_status(core);
    let mut findings = Findings::default();
    findings.check_serving(core, &status);
    findings.check_connections(&status);
    findings.check_jobs(core);
    findings.check_configuration(&status);

    let Findings { problems, warnings } = findings;
    HealthReport { ready: status.ready, playbook: status.playbook, problems, warnings }
}

#[derive(Default)]
struct Findings {
    problems: Vec<HealthFinding>,
    warnings: Vec<HealthFinding>,
}

/// The checks of a member on itself.
impl Findings {
    fn check_serving(&mut self, core: &Core, status: &ClusterAnswer) {
        // First, since a wrong clock is also the reason for not being ready.
        for warning in [core.node.clock_status().warning(), future_dates::warning(core)].iter().flatten() {
            self.problem("clock", None, warning);
        }
        if let Some(reason) = &status.not_ready {
            self.problem("not_ready", None, reason);
        }

        if let Some(failure) = core.node.playbook_failure() {
            self.problem("playbook", None, &failure);
        } else if let (Some(active), Some(agreed)) = (&status.playbook, &status.agreed.agreed_playbook)
            && active != agreed
        {
            let detail = format!(
                "this node still decides with playbook {active} instead of {agreed}; unless that has just been published, its log says why"
            );
            self.problem("playbook", None, &detail);
        }

        if core.node.store_latency().as_millis() > STORE_LATENCY_MAX_MS {
            let detail = format!(
                "this node's writes to the store take over {STORE_LATENCY_MAX_MS} ms. Check the servers of --scylla and the network \
                 to them; if only this node is affected, drain it"
            );
            self.problem("slow_store", None, &detail);
        }
        if let Some(error) = core.store.shared_log().and_then(SharedLog::write_failure) {
            let detail = format!(
                "this node's fact writes keep failing, and with them decisions and opt-outs: {error}. Check the store's servers; after a \
                 restore on ScyllaDB, restore again without the `*$paxos` tables"
            );
            self.problem("fact_writes_failing", None, &detail);
        }
        if let Some(failure) = journal_check::own_warning(core) {
            self.problem("journal", None, &failure);
        }
    }

    fn check_connections(&mut self, status: &ClusterAnswer) {
        // A member that is down is reported once, not by each of the others.
        for member in status.agreed.members.iter().filter(|member| !member.down && member.phase != "left") {
            if let Some(error) = &member.unreached {
                let detail = format!(
                    "this node has no connection to {} at {}: {error}. Check the network and the peer certificates",
                    member.node, member.address
                );
                self.problem("no_connection", None, &detail);
            }
        }

        for gateway in status.gateways.iter().filter(|gateway| !gateway.up) {
            let detail = format!(
                "the gateway of {channel} is down: {error}. Repair it; `rapport message waiting --channel {channel}` lists what waits",
                channel = gateway.channel,
                error = gateway.last_error.as_deref().unwrap_or("it accepts no messages"),
            );
            self.problem("gateway_down", None, &detail);
        }

        for source in &status.sources {
            if let Some(error) = &source.last_error {
                let detail = format!(
                    "the source {} is stalled: {error}. It resumes by itself once that is repaired",
                    source.source
                );
                self.problem("source_stalled", None, &detail);
            }
        }
    }

    fn check_jobs(&mut self, core: &Core) {
        let failing = core.jobs.health().failing.join(", ");
        if !failing.is_empty() {
            let detail =
                format!("jobs are failing: {failing}. `rapport job list` on this node shows their errors");
            self.problem("job_failing", None, &detail);
        }

        for job in core.jobs.statuses() {
            if job.consumer_lag_ms.is_some_and(|lag_ms| lag_ms > CONSUMER_LAG_MAX_MS) {
                let detail = format!(
                    "the job {} is more than two minutes behind the fact log; `rapport job list` on this node shows its lag",
                    job.name
                );
                self.warning("consumer_behind", None, &detail);
            }
        }
    }

    fn check_configuration(&mut self, status: &ClusterAnswer) {
        for warning in &status.configuration_warnings {
            self.warning("configuration", None, warning);
        }
        for rule in &status.misspelt_rules {
            self.warning("playbook", None, &format!("a rule may protect nobody: {rule}"));
        }
        for warning in
            status.token_warnings.iter().map(String::as_str).chain(status.access_warning.as_deref())
        {
            self.warning("access", None, warning);
        }
        if let Some(CertificateAnswer { warning: Some(warning), .. }) = &status.certificate {
            self.warning("certificate", None, warning);
        }
        for hold in &status.holds {
            let detail = format!("the hold {0} is active; `rapport message resume {0}` ends it", hold.hold);
            self.warning("hold", None, &detail);
        }
    }
}

/// The checks of the node that asks.
impl Findings {
    fn check_replicated_state(&mut self, state: &AgreedAnswer) {
        let present = state.members.iter().filter(|member| member.phase != "left");
        if !state.majority {
            let detail = format!(
                "only {} of {} voters answer, so no shard gets a new owner. Repair the network, or start the others with their data \
                 directories. Only if most of them are permanently lost: `rapport cluster recover`",
                state.voters_answering, state.voters
            );
            self.problem("no_majority", None, &detail);
        } else if present.clone().count() > 1 && state.voters_answering <= state.voters / 2 + 1 {
            let detail = format!(
                "the cluster stops if it loses a voter: {} of {} answer. Start those that are down, and run at least three nodes",
                state.voters_answering, state.voters
            );
            self.warning("no_spare_voter", None, &detail);
        }
        for member in &state.members {
            if let Some(health) = &member.health {
                self.problem("unhealthy", Some(&member.node), &health.warning);
            }
        }
        if state.frozen {
            self.warning("frozen", None, "rebalancing is frozen; `rapport cluster thaw` resumes it");
        }

        let time_zones = BTreeSet::from_iter(present.filter_map(|member| member.time_zones.as_deref()));
        if time_zones.len() > 1 {
            let detail = format!(
                "the members have different time zone data ({}), so local days may differ; install the same tzdata, and restart them",
                Vec::from_iter(time_zones).join(", ")
            );
            self.warning("time_zones", None, &detail);
        }
    }

    fn check_releases(&mut self, members: &[CheckedMember]) {
        let releases = BTreeSet::from_iter(members.iter().map(|member| member.release.as_str()));
        if releases.len() > 1 {
            let detail = format!(
                "the members run different releases ({}); upgrade the remaining nodes, or roll back",
                Vec::from_iter(releases).join(", ")
            );
            self.warning("releases", None, &detail);
        }
    }

    fn add_report(&mut self, node: &str, report: HealthReport) {
        for finding in report.problems {
            self.problem(&finding.kind, Some(node), &finding.detail);
        }
        for finding in report.warnings {
            self.warning(&finding.kind, Some(node), &finding.detail);
        }
    }

    fn add_missing_report(&mut self, node: &str, reason: &NoReport) {
        let remedy = match reason {
            NoReport::Unreachable(_) => {
                format!(
                    "Start it again, or repair the network; if its disk is lost, `rapport node remove {node}`"
                )
            }
            NoReport::Starting | NoReport::Unreadable(_) => {
                "Check again, or run `rapport cluster status` on it".to_owned()
            }
        };
        self.problem(reason.kind(), Some(node), &format!("{reason}. {remedy}"));
    }
}

impl Findings {
    fn problem(&mut self, kind: &str, node: Option<&str>, detail: &str) {
        add(&mut self.problems, kind, node, detail);
    }

    fn warning(&mut self, kind: &str, node: Option<&str>, detail: &str) {
        // The status lists some problems among its warnings.
        if !self.problems.iter().any(|problem| problem.detail.contains(detail)) {
            add(&mut self.warnings, kind, node, detail);
        }
    }
}

/// Adds a finding, or adds the node to one with the same detail.
fn add(findings: &mut Vec<HealthFinding>, kind: &str, node: Option<&str>, detail: &str) {
    let node = node.map(str::to_owned);
    match findings.iter_mut().find(|finding| finding.detail == detail) {
        Some(finding) => finding.nodes.extend(node),
        None => findings.push(HealthFinding {
            kind: kind.to_owned(),
            nodes: Vec::from_iter(node),
            detail: detail.to_owned(),
        }),
    }
}
