//! The peer port requires no token, so without TLS any access to it bypasses HTTP authentication.

use node_runtime::error::NodeError;
use node_runtime::options::{AccessMode, NodeOptions};
use node_runtime::store::NodeStore;
use node_web::Core;
use node_web::access::auth_mode::AuthMode;

/// Refuses to create a cluster that requires tokens but exposes a plaintext peer port. Existing clusters still start.
pub(super) async fn check_new_cluster(options: &NodeOptions, store: &NodeStore) -> Result<(), NodeError> {
    let Some(address) = options.exposed_peer_address() else { return Ok(()) };
    let shared = store.as_dyn();
    let exists = match store.scylla() {
        Some(store) => store.cluster().await?.is_some(),
        None => !shared.activations().await?.is_empty(),
    };
    if !exists && options.access != AccessMode::Open {
        Err(NodeError::Options(describe(address)))
    } else {
        Ok(())
    }
}

/// The warning in the log and `cluster status` for a member with an exposed plaintext peer port.
pub(crate) fn warning(core: &Core) -> Option<String> {
    let is_member = !core.node.ownership().is_standalone();
    core.options
        .exposed_peer_address()
        .filter(|_| is_member && core.access.auth_mode() != AuthMode::Open)
        .map(describe)
}

fn describe(address: &str) -> String {
    format!(
        "the peer address {address} has no TLS, so whoever reaches it can read and change customers without a token. Set \
         peer_tls_authority, peer_tls_certificate and peer_tls_key on all nodes, or allow_plaintext_peers: true if nobody else reaches \
         their network"
    )
}
