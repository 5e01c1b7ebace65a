//! Warnings about options that do not match the active playbook or the other nodes, for `GET /v1/cluster` and the log.

use crate::journal_check::REQUIRED_KINDS;
use cluster::membership::Phase;
use node_runtime::jobs::Job;
use node_runtime::options::{NodeOptions, StoreKind};
use node_web::Core;
use playbook::base::version::ClusterVersion;
use playbook::feeds::has_subscriber;
use std::cell::RefCell;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(10);
const NO_JOURNAL: &str = "this cluster has no journal, so a restore would undo opt-outs and erasures; add its feed: \
    docs/how-to/back-up-and-restore.md#keep-a-journal";
const NOT_FINALIZED: &str = "the upgrade is not finalised; see `rapport cluster version`";
const NO_KEY: &str = "this node refuses erasures, because the journal has no key; set journal_key_file";

/// Logs each warning when it appears.
pub(crate) fn start_job(core: &Arc<Core>) {
    let logged = RefCell::new(Vec::<String>::new());
    core.on_every_node(Job::periodic("configuration_check", CHECK_INTERVAL), async move |core, _| {
        let previous = logged.replace(warnings(core));
        logged
            .borrow()
            .iter()
            .filter(|warning| !previous.contains(warning))
            .for_each(|warning| tracing::warn!(message = warning));
        Ok(())
    });
}

pub(crate) fn warnings(core: &Core) -> Vec<String> {
    let mut warnings = Vec::from_iter(endpoint_mismatch(core));
    warnings.extend((!ClusterVersion::supported().is_active()).then(|| NOT_FINALIZED.to_owned()));
    // An untrusted clock is reported as the reason for not being ready.
    if core.node.ownership().lease().is_clock_trusted() {
        warnings.extend(core.node.clock_status().warning());
    }
    warnings.extend(crate::future_dates::warning(core));
    let Some(active) = core.node.playbook() else { return warnings };
    let [has_consents, has_erasures] =
        REQUIRED_KINDS.map(|kind| has_subscriber(&active.playbook.feeds, kind));
    // The demo's cluster runs on the embedded store.
    let has_keyspace = core.options.store == StoreKind::Scylla;
    let needs_journal = has_keyspace && !core.node.ownership().is_standalone() && !core.options.staging;
    warnings.extend((needs_journal && !(has_consents && has_erasures)).then(|| NO_JOURNAL.to_owned()));
    warnings.extend((has_erasures && core.options.journal_key.is_none()).then(|| NO_KEY.to_owned()));
    warnings.extend(node_playbooks::versions::endpoints::warnings(&core.options, &active.playbook));
    warnings
}

/// The variables that are nearly options. They are logged first at startup, since one of them may be why it fails.
pub(crate) fn misspelt_variables() -> &'static [String] {
    static WARNINGS: LazyLock<Vec<String>> = LazyLock::new(|| {
        std::env::vars_os().filter_map(|(name, _)| NodeOptions::check_variable_name(name.to_str()?)).collect()
    });
    &WARNINGS
}

fn endpoint_mismatch(core: &Core) -> Option<String> {
    let peers = core.router.peers()?;
    let members = core.node.ownership().status().members;
    let others = members.iter().filter(|status| {
        status.member.phase != Phase::Left && peers.handshake().has_other_endpoints(&status.node)
    });
    let this_node = &core.options.node_id;
    let others = Vec::from_iter(others.map(|status| status.node.as_str())).join(", ");
    (!others.is_empty()).then(|| {
        format!(
            "the options staging and endpoints differ between {this_node} and {others}; give all nodes the same"
        )
    })
}
