//! Tests the connection of a channel, which may be unpublished. No message is sent.

use crate::kinds::{ChannelKindRegistry, Probe};
use actix_web::{HttpRequest, web};
use node_api::channel_test::{ChannelTest, ChannelTestAnswer};
use node_api::limits::{NAME_BYTES_MAX, check_name};
use node_outbound::allowlist::address;
use node_outbound::transport::Transport;
use node_playbooks::versions::active_files::try_edits;
use node_playbooks::versions::new_destinations;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::admission::audit_subject;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use std::sync::Arc;
use std::time::Duration;

/// `POST /v1/channel-tests`
pub async fn test(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    body: Body<ChannelTest>,
) -> ApiResult<ChannelTestAnswer> {
    let ChannelTest { channel, edits } = body.read(&core).await?;
    check_name("channel", &channel, NAME_BYTES_MAX)?;
    // Compilation rejects hosts and paths that the node does not allow.
    let playbook = if edits.is_empty() {
        core.node.require_playbook()?.playbook
    } else {
        Box::pin(try_edits(&core, &edits)).await?.playbook
    };
    new_destinations::require_rights_for_channel(&caller, &core, &playbook, &channel)?;
    let unknown = || {
        let detail = format!("no channel {channel} sends messages; name one that is not inbound");
        Problem::invalid("unknown_channel", detail)
    };
    let adapter = playbook.adapter(&channel).ok_or_else(unknown)?;
    let destination = adapter.destination.as_ref().ok_or_else(unknown)?;
    let kind = ChannelKindRegistry::open(&core, &channel, destination).ok_or_else(unknown)?;
    audit_subject(&request, format!("channel {channel} to {}", address(destination)));
    let timeout = Duration::from_millis(adapter.timeout_ms.unsigned_abs());
    let probe = Probe { channel, transport: Transport::new(Arc::clone(&core.outbound)), timeout };
    let result = tokio::time::timeout(timeout, kind.test_connection(&probe)).await;
    let result =
        result.unwrap_or_else(|_| Err("no response in time; check the address and the firewall".to_owned()));
    let (Ok(detail) | Err(detail)) = &result;
    Ok(reply::json(&ChannelTestAnswer {
        ok: result.is_ok(),
        detail: format!("{}: {detail}", address(destination)),
    }))
}
