//! Pins a keyspace to one data centre.
//!
//! A local quorum may miss writes acknowledged in another data centre, so a node there would build on stale state. The first
//! store to connect records its data centre with a global LWT, and stores that differ are refused. A [`Promotion`] moves the
//! keyspace.

use super::{Scylla, migrate, outcome, replication};
use crate::StoreError;
use futures_util::future::join_all;
use scylla::cluster::ClusterState;
use scylla::statement::{Consistency, SerialConsistency};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;
use tokio::net::lookup_host;
use tokio::time::timeout;

/// The driver has just resolved the same name, so this is ample.
const DNS_TIMEOUT: Duration = Duration::from_secs(5);

/// A server that does not respond within this time counts as lost.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

/// The plan for moving a keyspace to another data centre.
#[derive(Clone, Debug)]
pub struct Promotion {
    /// The active data centre.
    pub from: String,
    pub to: String,
    /// Whether all servers in `from` are unreachable.
    pub is_lost: bool,
    /// `nodetool repair` skips such a keyspace.
    pub has_tablets: bool,
}

/// Selects the local data centre: the configured one, else the only one, else that of the first host. Returns `None` if the servers report
/// none.
///
/// Errors: [`Unavailable`](StoreError::Unavailable) if the choice is ambiguous, or the configured data centre has no servers.
pub(super) async fn resolve(
    configured: Option<&str>,
    first_host: &str,
    cluster: &ClusterState,
) -> Result<Option<String>, StoreError> {
    let nodes = cluster.get_nodes_info().iter();
    let servers: Vec<(IpAddr, &str)> =
        nodes.filter_map(|node| Some((node.address.ip(), node.datacenter.as_deref()?))).collect();
    // If the lookup fails, the host's data centre is unknown.
    let first_host_ips = match timeout(DNS_TIMEOUT, lookup_host(first_host)).await {
        Ok(Ok(addresses)) => addresses.map(|address| address.ip()).collect(),
        _ => Vec::new(),
    };
    choose(configured, &first_host_ips, &servers)
        .map_err(|reason| StoreError::Unavailable(format!("{first_host}: {reason}")))
}

fn choose(
    configured: Option<&str>,
    first_host_ips: &[IpAddr],
    servers: &[(IpAddr, &str)],
) -> Result<Option<String>, String> {
    let datacenters: BTreeSet<&str> = servers.iter().map(|(_, datacenter)| *datacenter).collect();
    let first_host_datacenters: BTreeSet<&str> = servers
        .iter()
        .filter(|(ip, _)| first_host_ips.contains(ip))
        .map(|(_, datacenter)| *datacenter)
        .collect();
    let name_list = || datacenters.iter().copied().collect::<Vec<_>>().join(", ");
    match configured {
        Some(configured) if datacenters.contains(configured) => return Ok(Some(configured.to_owned())),
        Some(configured) => {
            return Err(format!(
                "no server is in data centre {configured}: scylla_datacenter has to be one of {}",
                name_list()
            ));
        }
        None => {}
    }
    let candidates = if datacenters.len() > 1 { &first_host_datacenters } else { &datacenters };
    match (candidates.len(), datacenters.len()) {
        (_, 0) => Ok(None),
        (1, _) => Ok(candidates.first().map(|name| (*name).to_owned())),
        _ => Err(format!(
            "the servers are in data centres {} and this one may be in any: name one with scylla_datacenter, the same for \
             every node",
            name_list()
        )),
    }
}

impl Scylla {
    /// Plans to make this connection's data centre the active one. Returns `None` if it already is. Read-only.
    pub async fn plan_promotion(&self) -> Result<Option<Promotion>, StoreError> {
        let client = &self.client;
        let to = self.client.datacenter.clone().unwrap_or_default();
        let from = self.pinned_datacenter(&self.statements.datacenter).await?.ok_or_else(|| {
            StoreError::Unavailable(format!(
                "data centre {to} has no data of this keyspace: run `nodetool rebuild` there"
            ))
        })?;
        if from == to {
            return Ok(None);
        }
        let mut servers = client.nodes();
        servers.retain(|server| server.datacenter.as_ref() == Some(&from));
        let probes = servers.iter().map(|server| {
            timeout(PROBE_TIMEOUT, client.select::<(String,)>("SELECT key FROM system.local", Some(server)))
        });
        let is_lost = !join_all(probes).await.iter().any(|response| matches!(response, Ok(Ok(_))));
        Ok(Some(Promotion { from, to, is_lost, has_tablets: self.has_tablets().await? }))
    }

    pub async fn has_tablets(&self) -> Result<bool, StoreError> {
        Ok(migrate::layout(&self.client).await? == replication::Layout::Tablets)
    }

    /// Stops replicating to data centres, so that no repair brings their unreplicated writes into the recovered keyspace.
    pub async fn drop_datacenters(&self, lost: &BTreeSet<String>) -> Result<(), StoreError> {
        for statement in self.drop_statements(lost).await? {
            self.client.execute_unprepared(&statement).await.map_err(|error| outcome::write_error(&error))?;
        }
        Ok(())
    }

    /// The statements that stop the replication to those data centres; none if it has stopped. The local one is never dropped.
    pub async fn drop_statements(&self, lost: &BTreeSet<String>) -> Result<Vec<String>, StoreError> {
        let client = &self.client;
        client.refresh_metadata().await?;
        let lost = Vec::from_iter(lost.iter().filter(|name| Some(*name) != client.datacenter.as_ref()));
        let layout = migrate::layout(client).await?;
        Ok(replication::drop_statements(&client.keyspace, client.replication_factors(), &lost, layout))
    }

    /// Records the new data centre. If the old one is alive it has to confirm that, or a node could still start there.
    pub async fn promote(&self, plan: &Promotion) -> Result<(), StoreError> {
        let mut update =
            self.client.prepare("UPDATE ks.datacenter SET name = ? WHERE one = 'all' IF name = ?").await?;
        if !plan.is_lost {
            update.set_serial_consistency(Some(SerialConsistency::Serial));
            update.set_consistency(Consistency::EachQuorum);
        }
        if self.client.compare_and_set(&update, (&plan.to, &plan.from)).await? {
            Ok(())
        } else {
            Err(StoreError::Unavailable("the keyspace was moved meanwhile: plan again".into()))
        }
    }

    /// Pins the keyspace to this store's data centre, or fails if it is pinned to another.
    pub async fn pin_datacenter(&self) -> Result<(), StoreError> {
        let Some(local) = self.client.datacenter.as_deref() else { return Ok(()) };
        let local_read = &self.statements.datacenter;
        let global_read = &self.statements.datacenter_global;
        // The pin is stable, so a matching local read needs no response from other data centres.
        if self.pinned_datacenter(local_read).await?.as_deref() == Some(local)
            || self.client.compare_and_set(&self.statements.put_datacenter, (local,)).await?
        {
            return Ok(());
        }
        match self.pinned_datacenter(global_read).await? {
            Some(pinned) if pinned != local => Err(StoreError::Unavailable(format!(
                "keyspace {} is kept in data centre {pinned}, this node would use {local} and miss what was just saved there: set \
                 scylla_datacenter to {pinned}, for every node, or move the keyspace with `rapport store promote`",
                self.client.keyspace
            ))),
            _ => Ok(()),
        }
    }

    async fn pinned_datacenter(
        &self,
        statement: &scylla::statement::prepared::PreparedStatement,
    ) -> Result<Option<String>, StoreError> {
        let response = self.client.read(statement, ()).await?;
        let row = response.maybe_first_row::<(String,)>()?;
        Ok(row.map(|(name,)| name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_centre_is_inferred_or_must_be_configured() {
        let ip = |last: u8| IpAddr::from([10, 0, 0, last]);
        let single_dc = [(ip(1), "east"), (ip(2), "east")];
        let multi_dc = [(ip(1), "east"), (ip(2), "west")];
        let check = |configured,
                     first_host_ips: &[IpAddr],
                     servers: &[(IpAddr, &str)],
                     expected: Result<Option<&str>, &str>| {
            let chosen = choose(configured, first_host_ips, servers);
            match (&chosen, expected) {
                (Ok(chosen), Ok(expected)) => assert_eq!(chosen.as_deref(), expected),
                (Err(error), Err(expected)) => assert!(error.contains(expected), "{error}"),
                _ => panic!("{chosen:?}, not {expected:?}"),
            }
        };
        check(None, &[ip(2)], &single_dc, Ok(Some("east")));
        check(None, &[], &single_dc, Ok(Some("east")));
        check(None, &[ip(2)], &multi_dc, Ok(Some("west")));
        check(Some("east"), &[ip(2)], &multi_dc, Ok(Some("east")));
        check(Some("north"), &[ip(2)], &multi_dc, Err("one of east, west"));
        // The host name resolves to servers in both data centres, or to an address that no server reports.
        check(None, &[ip(1), ip(2)], &multi_dc, Err("name one with scylla_datacenter"));
        check(None, &[ip(9)], &multi_dc, Err("name one with scylla_datacenter"));
        check(None, &[ip(1)], &[], Ok(None));
    }
}
