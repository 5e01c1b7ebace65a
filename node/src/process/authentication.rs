//! The start of authentication: whether the node may serve this store at all, its tokens, and its first admin token.

use super::plaintext_peers;
use node_runtime::error::NodeError;
use node_runtime::options::{AccessMode, NodeOptions};
use node_web::Core;
use node_web::access::admin_token::{access_error, ensure_admin_token};
use node_web::access::auth_mode::AuthMode;
use node_web::access::token_registry::TokenRegistry;
use node_web::page_session;
use std::io::Write;
use std::net::SocketAddr;
use storage::Store;
use tracing::{info, warn};

const CHOOSE_ACCESS: &str = "this store has served requests without tokens, and the node listens beyond loopback. Give every client and \
    gateway a token first, under 0.7 (`rapport access token create`), and then set `access: tokens`; a node with that option prints an \
    admin token if there is none. Behind a proxy that authenticates callers, set `access: open`";

/// Refuses to guess between serving strangers and locking out clients. Call it before the store is changed, so that 0.7 can still serve.
///
/// # Errors
/// [`NodeError::Options`] with what to do, or the store failed.
pub async fn check_store(
    options: &NodeOptions,
    address: SocketAddr,
    store: &dyn Store,
) -> Result<(), NodeError> {
    let is_undecided = options.access == AccessMode::Auto && !address.ip().is_loopback();
    if is_undecided && TokenRegistry::has_served_without_tokens(store).await? {
        return Err(NodeError::Options(CHOOSE_ACCESS.to_owned()));
    }
    Ok(())
}

/// Loads the tokens, provisions the admin token, and logs the authentication mode.
pub(super) async fn start(core: &Core) -> Result<(), NodeError> {
    let access = &core.access;
    access.init().await.map_err(access_error)?;
    page_session::load_key(core).await?;
    if let Some(token) = ensure_admin_token(access, core.options.admin_token_file.as_deref()).await? {
        print_admin_token(&token);
    }
    if let Some(warning) = plaintext_peers::warning(core) {
        warn!(message = warning);
    }
    match (access.auth_mode(), access.warning()) {
        (_, Some(warning)) => warn!(message = warning),
        (AuthMode::Loopback, None) => {
            info!(
                "programs on this machine may do everything without a token; requests that come through a proxy need one"
            );
        }
        (AuthMode::Required | AuthMode::Open, None) => {
            info!("every request needs a token, except for /healthz and /readyz");
        }
    }
    Ok(())
}

/// Prints to stdout rather than the log, which is retained and shipped elsewhere.
fn print_admin_token(token: &str) {
    let text = format!(
        "Admin token for this store, shown only once:\n\n    {token}\n\nUse it as RAPPORT_TOKEN, and create \
         others with `rapport access token create`.\n"
    );
    if let Err(error) = std::io::stdout().lock().write_all(text.as_bytes()) {
        warn!(%error, "the admin token could not be shown: write one of your own into a file, name it as \
            admin_token_file, and start again");
    }
}
