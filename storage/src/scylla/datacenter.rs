//! Pins a keyspace to one data centre.
//!
//! A local quorum may miss writes acknowledged in another data centre, so a node there would build on stale state. The first
//! store to connect records its data centre with a global LWT, and stores that differ are refused. A [`Promotion`] moves the
//! keyspace.

use super::{Scylla, outcome};
use crate::StoreError;
use futures_util::future::join_all;
use scylla::cluster::ClusterState;
use scylla::statement::{Consistency, SerialConsistency};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;
use tokio::net::lookup_host;
use tokio::time::timeout;

/// How long looking up a server's name may take: the driver has just done it.
const LOOK_UP_PATIENCE: Duration = Duration::from_secs(5);

/// A server that does not answer for so long counts as lost.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

/// The plan for moving a keyspace to another data centre.
#[derive(Clone, Debug)]
pub struct Promotion {
    /// The active data centre.
    pub from: String,
    pub to: String,
    /// Whether none of the servers in `from` answers.
    pub is_lost: bool,
}

/// The data centre to stay in: the named one; else the only one; else that of the first server of the options. `None`: the servers name
/// none.
///
/// Errors: [`Unavailable`](StoreError::Unavailable) when that is not known, or nobody is there.
pub(super) async fn settle(
    named: Option<&str>,
    first_host: &str,
    cluster: &ClusterState,
) -> Result<Option<String>, StoreError> {
    let nodes = cluster.get_nodes_info().iter();
    let servers: Vec<(IpAddr, &str)> =
        nodes.filter_map(|node| Some((node.address.ip(), node.datacenter.as_deref()?))).collect();
    // A name that can't be looked up is a server whose data centre nobody knows.
    let first = match timeout(LOOK_UP_PATIENCE, lookup_host(first_host)).await {
        Ok(Ok(found)) => found.map(|address| address.ip()).collect(),
        _ => Vec::new(),
    };
    choose(named, &first, &servers).map_err(|why| StoreError::Unavailable(format!("{first_host}: {why}")))
}

fn choose(
    named: Option<&str>,
    first: &[IpAddr],
    servers: &[(IpAddr, &str)],
) -> Result<Option<String>, String> {
    let all: BTreeSet<&str> = servers.iter().map(|(_, datacenter)| *datacenter).collect();
    let of_first: BTreeSet<&str> =
        servers.iter().filter(|(ip, _)| first.contains(ip)).map(|(_, datacenter)| *datacenter).collect();
    let listed = || all.iter().copied().collect::<Vec<_>>().join(", ");
    match named {
        Some(named) if all.contains(named) => return Ok(Some(named.to_owned())),
        Some(named) => {
            return Err(format!(
                "no server is in data centre {named}: scylla_datacenter has to be one of {}",
                listed()
            ));
        }
        None => {}
    }
    let candidates = if all.len() > 1 { &of_first } else { &all };
    match (candidates.len(), all.len()) {
        (_, 0) => Ok(None),
        (1, _) => Ok(candidates.first().map(|one| (*one).to_owned())),
        _ => Err(format!(
            "the servers are in data centres {} and this one may be in any: name one with scylla_datacenter, the same for \
             every node",
            listed()
        )),
    }
}

impl Scylla {
    /// Plans to make the data centre of this connection the active one; `None` if it is. Changes nothing.
    pub async fn plan_promotion(&self) -> Result<Option<Promotion>, StoreError> {
        let (link, to) = (&self.link, self.link.datacenter.clone().unwrap_or_default());
        let from = self.noted(&self.statements.datacenter).await?.ok_or_else(|| {
            StoreError::Unavailable(format!(
                "data centre {to} has no data of this keyspace: run `nodetool rebuild` there"
            ))
        })?;
        if from == to {
            return Ok(None);
        }
        let mut servers = link.nodes();
        servers.retain(|server| server.datacenter.as_ref() == Some(&from));
        let probes = servers.iter().map(|server| {
            timeout(PROBE_TIMEOUT, link.select::<(String,)>("SELECT key FROM system.local", Some(server)))
        });
        let is_lost = !join_all(probes).await.iter().any(|answer| matches!(answer, Ok(Ok(_))));
        Ok(Some(Promotion { from, to, is_lost }))
    }

    /// Stops replicating to a data centre, so that no repair brings its unreplicated writes into the recovered keyspace.
    pub async fn drop_datacenter(&self, lost: &str) -> Result<(), StoreError> {
        let mut copies = self.link.copies();
        if copies.remove(lost).is_some() {
            let statement = super::copies::alter_replication(&self.link.keyspace, &copies);
            self.link.plain(&statement).await.map_err(|error| outcome::of_write(&error))?;
        }
        Ok(())
    }

    /// Records the new data centre. If the old one is alive it has to confirm that, or a node could still start there.
    pub async fn promote(&self, plan: &Promotion) -> Result<(), StoreError> {
        let mut update =
            self.link.prepare("UPDATE ks.datacenter SET name = ? WHERE one = 'all' IF name = ?").await?;
        if !plan.is_lost {
            update.set_serial_consistency(Some(SerialConsistency::Serial));
            update.set_consistency(Consistency::EachQuorum);
        }
        match self.link.compare_and_set(&update, (&plan.to, &plan.from)).await? {
            true => Ok(()),
            false => Err(StoreError::Unavailable("the keyspace was moved meanwhile: plan again".into())),
        }
    }

    /// Makes sure that all stores of the keyspace are in one data centre.
    pub async fn stay_in_one_datacenter(&self) -> Result<(), StoreError> {
        let Some(ours) = self.link.datacenter.as_deref() else { return Ok(()) };
        let (near, everywhere) = (&self.statements.datacenter, &self.statements.datacenter_everywhere);
        // What is noted stays: once it is seen here, the other data centres need not answer.
        if self.noted(near).await?.as_deref() == Some(ours)
            || self.link.compare_and_set(&self.statements.put_datacenter, (ours,)).await?
        {
            return Ok(());
        }
        match self.noted(everywhere).await? {
            Some(theirs) if theirs != ours => Err(StoreError::Unavailable(format!(
                "keyspace {} is kept in data centre {theirs}, this node would use {ours} and miss what was just saved there: set \
                 scylla_datacenter to {theirs}, for every node, or move the keyspace with `rapport store promote`",
                self.link.keyspace
            ))),
            _ => Ok(()),
        }
    }

    async fn noted(
        &self,
        statement: &scylla::statement::prepared::PreparedStatement,
    ) -> Result<Option<String>, StoreError> {
        let answer = self.link.read(statement, ()).await?;
        let row = answer.maybe_first_row::<(String,)>().map_err(|error| outcome::of_shape(&error))?;
        Ok(row.map(|(name,)| name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_data_centre_is_settled_on_or_asked_for() {
        let ip = |last: u8| IpAddr::from([10, 0, 0, last]);
        let (one, two) = ([(ip(1), "east"), (ip(2), "east")], [(ip(1), "east"), (ip(2), "west")]);
        let check =
            |named, first: &[IpAddr], servers: &[(IpAddr, &str)], expected: Result<Option<&str>, &str>| {
                let chosen = choose(named, first, servers);
                match (&chosen, expected) {
                    (Ok(chosen), Ok(expected)) => assert_eq!(chosen.as_deref(), expected),
                    (Err(why), Err(expected)) => assert!(why.contains(expected), "{why}"),
                    _ => panic!("{chosen:?}, not {expected:?}"),
                }
            };
        check(None, &[ip(2)], &one, Ok(Some("east")));
        check(None, &[], &one, Ok(Some("east")));
        check(None, &[ip(2)], &two, Ok(Some("west")));
        check(Some("east"), &[ip(2)], &two, Ok(Some("east")));
        check(Some("north"), &[ip(2)], &two, Err("one of east, west"));
        // Behind a name for all of them, or an address that only this side knows.
        check(None, &[ip(1), ip(2)], &two, Err("name one with scylla_datacenter"));
        check(None, &[ip(9)], &two, Err("name one with scylla_datacenter"));
        check(None, &[ip(1)], &[], Ok(None));
    }
}
