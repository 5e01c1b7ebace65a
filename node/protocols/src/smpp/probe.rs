//! Tests the connection of an SMPP account. For a published account it does not bind, because the SMSC's bind limit may already be reached.

use super::bind::{SessionError, State, connect};
use super::binds::Binds;
use super::link::Link;
use super::pdu;
use bytes::Bytes;
use node_delivery::kinds::Probe;
use node_outbound::socket::{Connector, Socket};
use node_web::Core;
use playbook::protocols::SmppAccount;
use playbook::{Adapter, Destination};

pub async fn test(core: &Core, account: &SmppAccount, probe: &Probe) -> Result<String, String> {
    for bind in core.state::<Binds>().for_account(account) {
        match (bind.state.borrow().clone(), bind.receiver_failure()) {
            (State::Down(reason), _) | (_, Some(reason)) => return Err(reason),
            (State::Bound(_), _) => return Ok("the account is bound".to_owned()),
            (State::Connecting, _) => {}
        }
    }
    let uses_account = |adapter: &Adapter| match &adapter.destination {
        Some(Destination::Smpp(smpp)) => smpp.account.id() == account.id(),
        _ => false,
    };
    let is_published = core
        .node
        .playbook()
        .is_some_and(|active| active.playbook.adapters().any(|(_, adapter)| uses_account(adapter)));
    let connector = Connector::new(&core.outbound.options().authorities);
    for server in account.servers() {
        let socket = connect(&connector, account, server, probe.timeout).await?;
        if !is_published {
            bind_once(socket, account, probe).await?;
        }
    }
    Ok(if is_published {
        "connected; the password was not tested, because the account is in use".to_owned()
    } else {
        "the SMSC accepts the bind".to_owned()
    })
}

async fn bind_once(socket: Socket, account: &SmppAccount, probe: &Probe) -> Result<(), String> {
    let password = probe.transport.secret(&probe.channel).await?.unwrap_or_default();
    let command = if account.has_separate_binds { pdu::BIND_TRANSMITTER } else { pdu::BIND_TRANSCEIVER };
    // Receipts and replies stay unacknowledged, so the SMSC delivers them again.
    let (link, connection) = Link::open(socket, probe.timeout, |_, _| {});
    let session = async {
        let response = link.call(command, pdu::bind(account, &password)).await;
        let status = response.map_err(|_| "no response to the bind; check the port and TLS")?.status;
        if status != pdu::OK {
            return Err(SessionError::BindRefused(status).to_string());
        }
        let _ = link.call(pdu::UNBIND, Bytes::new()).await;
        Ok(())
    };
    tokio::pin!(session);
    tokio::select! {
        result = &mut session => return result,
        _ = connection => {}
    }
    // The response may have arrived just before the connection ended.
    session.await
}
