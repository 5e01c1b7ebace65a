//! The last preflight that compared customers by a chosen tag. It outlasts the preflights of later publications.

use crate::review::preflight::PreflightOutput;
use node_runtime::store::kv::Document;
use node_web::Core;
use playbook::Timestamp;
use playbook::base::version::ClusterVersion;
use serde::{Deserialize, Serialize};
use storage::StoreError;

/// Since `ClusterVersion::V7`.
const KEY: &str = "preflight-comparison";

/// Since `ClusterVersion::V7`.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Comparison {
    pub ended_at: Timestamp,
    pub output: PreflightOutput,
}

pub(super) async fn keep(core: &Core, output: PreflightOutput) -> Result<(), StoreError> {
    if !ClusterVersion::V7.is_active() {
        return Ok(());
    }
    let comparison = Comparison { ended_at: (core.clock)(), output };
    let replace = |stored: &mut Option<Comparison>| {
        *stored = Some(comparison.clone());
        Ok(())
    };
    Document::new(&*core.store, KEY).update_option(replace).await
}

pub(crate) async fn last(core: &Core) -> Result<Option<Comparison>, StoreError> {
    Document::new(&*core.store, KEY).get().await
}
