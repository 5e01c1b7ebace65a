//! The background jobs for authentication, the audit log, scans and pending erasures.

use crate::Core;
use crate::access::audit::AuditWriter;
use crate::access::sign_on::SignOn;
use crate::error::Problem;
use crate::http::load::LoadReport;
use crate::personal_rows::RowMigration;
use node_runtime::jobs::{Job, StopPhase};
use node_runtime::routing::relay::WorkKind;
use node_runtime::store::ACCESS_KEY;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;

/// The longest time for which a node that is cut off from its peers accepts a revoked token.
const TOKEN_REFRESH_INTERVAL: Duration = Duration::from_secs(3);

pub fn start(core: &Arc<Core>, audit_writer: AuditWriter) {
    let tokens =
        Job::periodic("tokens", TOKEN_REFRESH_INTERVAL).watching(ACCESS_KEY).stops(StopPhase::AfterRequests);
    core.on_every_node(tokens, async |core, _| Ok(core.access.refresh().await?));
    if core.sign_on.is_some() {
        SignOn::start_jobs(core);
    }
    core.serve_reports(WorkKind::ShardLoad, LoadReport::new);
    core.start_busy_jobs("scans", crate::scan::start_job);
    crate::file_erasure::pending::start_jobs(core);
    let audit_writer = Mutex::new(audit_writer);
    core.jobs.on_every_node(Job::continuous("audit").stops(StopPhase::AfterRequests), async move |_| {
        audit_writer.lock().await.run().await;
        Ok(())
    });
    core.singleton(Job::continuous("audit_migration"), async |core, _| {
        Ok(RowMigration::new("upgraded/audit").ensure(core, |core| Box::pin(migrate_audit(core))).await?)
    });
}

async fn migrate_audit(core: &Core) -> Result<(), Problem> {
    Ok(core.audit.migrate((core.clock)()).await?)
}
