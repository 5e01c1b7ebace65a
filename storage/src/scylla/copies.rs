//! Checks the replication factor against the number of servers. A keyspace that cannot reach a quorum would reject everything,
//! including its own migration.

use crate::StoreError;
use std::collections::BTreeMap;

/// Numbers by data centre: of servers, or of copies.
pub(super) type Counts = BTreeMap<String, usize>;

/// Refuses to make a keyspace with more copies than any quorum of the servers could hold.
pub(super) fn check_new(servers: &Counts, replicas: usize) -> Result<(), StoreError> {
    let fewest = servers.iter().min_by_key(|(_, count)| **count);
    match fewest.filter(|(_, count)| !has_quorum(replicas, **count)) {
        None => Ok(()),
        Some((datacenter, count)) => Err(StoreError::Unavailable(format!(
            "{} can't keep {replicas} copies: add --replicas {count}, or start the other servers first. \
             Nothing was created",
            servers_of(datacenter, *count)
        ))),
    }
}

/// The same for a keyspace that is there. Its replication is the operator's to change.
pub(super) fn check_existing(keyspace: &str, copies: &Counts, servers: &Counts) -> Result<(), StoreError> {
    let count_of = |datacenter: &String| servers.get(datacenter).copied().unwrap_or(0);
    let short = copies.iter().find(|(datacenter, copies)| !has_quorum(**copies, count_of(datacenter)));
    let Some((datacenter, kept)) = short else { return Ok(()) };
    let fitting: Counts = copies
        .iter()
        .filter(|(datacenter, _)| count_of(datacenter) > 0)
        .map(|(datacenter, copies)| (datacenter.clone(), count_of(datacenter).min(*copies)))
        .collect();
    Err(StoreError::Unavailable(format!(
        "keyspace {keyspace} keeps {kept} copies, and {} can't: start the other servers, or type this in cqlsh and migrate again: {};",
        servers_of(datacenter, count_of(datacenter)),
        alter_replication(keyspace, &fitting)
    )))
}

pub(super) fn alter_replication(keyspace: &str, copies: &Counts) -> String {
    let factors = Vec::from_iter(copies.iter().map(|(name, count)| format!("'{name}': {count}"))).join(", ");
    format!("ALTER KEYSPACE {keyspace} WITH replication = {{'class': 'NetworkTopologyStrategy', {factors}}}")
}

fn has_quorum(copies: usize, servers: usize) -> bool {
    servers > copies / 2
}

fn servers_of(datacenter: &str, count: usize) -> String {
    let servers = if count == 1 { "server" } else { "servers" };
    format!("data centre {datacenter} with its {count} {servers}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counts(of: &[(&str, usize)]) -> Counts {
        of.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect()
    }

    #[test]
    fn copies_that_no_quorum_could_confirm_are_refused_with_the_number_that_fits() {
        let check = |servers: &[(&str, usize)], replicas: usize, expected: Option<&str>| {
            let checked = check_new(&counts(servers), replicas).map_err(|error| error.to_string());
            match (checked, expected) {
                (Ok(()), None) => {}
                (Err(why), Some(expected)) => assert!(why.contains(expected), "{why}"),
                (checked, expected) => panic!("{servers:?}, {replicas}: {checked:?}, not {expected:?}"),
            }
        };
        check(&[("east", 3)], 3, None);
        check(&[("east", 2)], 3, None);
        check(&[("east", 1)], 1, None);
        check(&[], 3, None);
        check(
            &[("east", 1)],
            3,
            Some("data centre east with its 1 server can't keep 3 copies: add --replicas 1"),
        );
        check(&[("east", 5), ("west", 2)], 5, Some("add --replicas 2"));
    }

    #[test]
    fn the_error_for_too_many_replicas_includes_the_fix() {
        let servers = counts(&[("east", 1), ("west", 3)]);
        check_existing("k", &counts(&[("east", 1), ("west", 3)]), &servers).unwrap();
        check_existing("k", &Counts::new(), &servers).unwrap();
        let why =
            check_existing("k", &counts(&[("east", 3), ("west", 3)]), &servers).unwrap_err().to_string();
        let statement =
            "ALTER KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'east': 1, 'west': 3};";
        assert!(why.contains("keeps 3 copies") && why.ends_with(statement), "{why}");
    }
}
