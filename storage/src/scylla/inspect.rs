//! `rapport store check`: reads each server's version and settings, and runs the store contract in a scratch keyspace.

use super::client::Link;
use super::table_settings::{self, Product};
use super::{Scylla, migrate, outcome};
use crate::{ScyllaOptions, StoreError, contract};
use scylla::cluster::Node;
use scylla::value::CqlTimestamp;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// A node warns from the same difference on.
const CLOCKS_DIFFER_MS_MAX: i64 = 5_000;
/// For one rule of the contract. The longest makes a few thousand requests.
const RULE_TIME_MAX: Duration = Duration::from_secs(300);

/// What an inspection found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inspection {
    /// Each server's address, with its product and version; `None` if it did not answer.
    pub servers: BTreeMap<String, Option<String>>,
    /// What is unsafe, each with its fix.
    pub warnings: Vec<String>,
}

/// What one server reports about itself.
struct Server {
    product: Product,
    version: String,
    /// Empty if they can't be read.
    settings: BTreeMap<String, String>,
    ahead_ms: i64,
}

/// Inspects all servers and the keyspace, and changes nothing. `now_ms` reads this machine's clock.
///
/// Errors: no server answers, or the role may not log in.
pub async fn inspect(options: &ScyllaOptions, now_ms: &dyn Fn() -> i64) -> Result<Inspection, StoreError> {
    let link = Link::connect(options).await?;
    let (product, replicas) = (Product::of(&link).await?, replicas(&link));
    let (mut servers, mut warnings) = (BTreeMap::new(), Vec::new());
    let mut by_warning = BTreeMap::<String, Vec<String>>::new();
    for node in link.nodes() {
        let (address, server) = (node.address.to_string(), read_server(&link, &node, product, now_ms).await);
        let found = match &server {
            Ok(server) => server.warnings(replicas),
            Err(error) => vec![format!("does not answer ({error})")],
        };
        found.into_iter().for_each(|warning| by_warning.entry(warning).or_default().push(address.clone()));
        servers.insert(address, server.ok().map(|server| server.name()));
    }
    warnings
        .extend(by_warning.iter().map(|(warning, addresses)| format!("{}: {warning}", addresses.join(", "))));
    if BTreeSet::from_iter(servers.values().flatten()).len() > 1 {
        warnings.push("the servers run different versions: finish their upgrade before you migrate".into());
    }
    if options.tls.is_none() {
        warnings.push(
            "the connections are not encrypted: set scylla_tls_authority, unless the network is private"
                .into(),
        );
    }
    warnings.extend(keyspace_warnings(&link, options).await?);
    Ok(Inspection { servers, warnings })
}

/// Runs the rules that every store has to keep in a new keyspace, with the replication and tablet setting of the real one, and drops
/// it. `report` gets each rule's name, and why it failed if it did.
///
/// Errors: the keyspace could not be created, emptied or dropped.
pub async fn run_contract(
    options: &ScyllaOptions,
    report: &mut dyn FnMut(&'static str, Option<String>),
) -> Result<(), StoreError> {
    let real = Link::connect(options).await?;
    let replicas = replicas(&real).unwrap_or_else(|| real.servers().into_values().min().unwrap_or(1).min(3));
    let keyspace = format!("rapport_check_{:x}", RandomState::new().hash_one(()));
    let creates_tablets = migrate::has_tablets(&real).await?;
    let scratch = ScyllaOptions { keyspace, creates_tablets, ..options.clone() };
    let result = Box::pin(run_rules(&scratch, replicas as u32, report)).await;
    let dropped = real.plain(&format!("DROP KEYSPACE IF EXISTS {}", scratch.keyspace)).await;
    result?;
    dropped.map(drop).map_err(|error| {
        StoreError::Unavailable(format!(
            "drop keyspace {} yourself: {}",
            scratch.keyspace,
            outcome::describe(&error)
        ))
    })
}

async fn run_rules(
    scratch: &ScyllaOptions,
    replicas: u32,
    report: &mut dyn FnMut(&'static str, Option<String>),
) -> Result<(), StoreError> {
    // One keyspace for all rules: creating its tables takes longer than any of them.
    Box::pin(migrate(scratch, replicas)).await?;
    let link = Link::connect(scratch).await?;
    let listing =
        format!("SELECT table_name FROM system_schema.tables WHERE keyspace_name = '{}'", link.keyspace);
    let tables: Vec<(String,)> = link.select(&listing, None).await?;
    for rule in contract::common_checks() {
        let store = Box::pin(Scylla::connect(scratch.clone())).await?;
        let mut task = tokio::spawn((rule.run)(Arc::new(store)));
        let failure = match timeout(RULE_TIME_MAX, &mut task).await {
            Ok(ended) => ended.err().map(|panic| panic.to_string()),
            Err(_) => Some(format!("not finished after {} s", RULE_TIME_MAX.as_secs())),
        };
        task.abort();
        report(rule.name, failure);
        for (table,) in tables.iter().filter(|(table,)| table != "schema_versions") {
            link.plain(&format!("TRUNCATE ks.{table}")).await.map_err(|error| outcome::of_write(&error))?;
        }
    }
    Ok(())
}

/// Of the keyspace, in the data centre whose quorum counts.
fn replicas(link: &Link) -> Option<usize> {
    link.copies().get(link.datacenter.as_ref()?).copied()
}

async fn read_server(
    link: &Link,
    node: &Arc<Node>,
    product: Product,
    now_ms: &dyn Fn() -> i64,
) -> Result<Server, StoreError> {
    let (version, settings) = match product {
        Product::Cassandra => {
            ("SELECT release_version FROM system.local", "SELECT name, value FROM system_views.settings")
        }
        Product::ScyllaDb => ("SELECT version FROM system.versions", "SELECT name, value FROM system.config"),
    };
    let version: Vec<(String,)> = link.select(version, Some(node)).await?;
    let asked_ms = now_ms();
    let clock: Vec<(CqlTimestamp,)> =
        link.select("SELECT toTimestamp(now()) FROM system.local", Some(node)).await?;
    let ahead_ms = clock.first().map_or(0, |(at,)| at.0 - at.0.clamp(asked_ms, now_ms().max(asked_ms)));
    let settings: Vec<(String, Option<String>)> = link.select(settings, Some(node)).await.unwrap_or_default();
    // ScyllaDB writes values as JSON.
    let settings =
        settings.into_iter().filter_map(|(name, value)| Some((name, value?.trim_matches('"').to_owned())));
    let version = version.into_iter().next().unwrap_or_default().0;
    Ok(Server { product, version, settings: settings.collect(), ahead_ms })
}

async fn keyspace_warnings(link: &Link, options: &ScyllaOptions) -> Result<Vec<String>, StoreError> {
    let (keyspace, mut warnings) = (&link.keyspace, Vec::new());
    let filter = format!("WHERE keyspace_name = '{keyspace}'");
    warnings.extend(migrate::check_and_prepare(link, options).await.err().map(|error| error.to_string()));
    let found: Vec<(bool,)> =
        link.select(&format!("SELECT durable_writes FROM system_schema.keyspaces {filter}"), None).await?;
    let Some((is_durable,)) = found.first() else { return Ok(warnings) };
    if !is_durable {
        warnings.push(format!("keyspace {keyspace} bypasses the commit log: set durable_writes = true"));
    }
    if replicas(link).is_none_or(|replicas| replicas < 3) {
        warnings.push(format!(
            "keyspace {keyspace} should have 3 replicas in this data centre, by NetworkTopologyStrategy, to \
             survive the loss of a server: alter it, then repair"
        ));
    }
    for (table, setting) in table_settings::missing(link).await? {
        warnings.push(format!("table {table} lacks {setting}: run `rapport store migrate`"));
    }
    // Only Cassandra has the column.
    let query = format!(
        "SELECT table_name FROM system_schema.tables {filter} AND read_repair = 'NONE' ALLOW FILTERING"
    );
    if link.select::<(String,)>(&query, None).await.is_ok_and(|found| !found.is_empty()) {
        warnings.push(format!(
            "keyspace {keyspace} has a table with read_repair = 'NONE', so a read may go back in time: set it to 'BLOCKING'"
        ));
    }
    if migrate::has_tablets(link).await? {
        warnings
            .push(format!("keyspace {keyspace} uses tablets, which are only partly tested: run --contract"));
    }
    Ok(warnings)
}

impl Server {
    fn name(&self) -> String {
        match self.product {
            Product::Cassandra => format!("Cassandra {}", self.version),
            Product::ScyllaDb => format!("ScyllaDB {}", self.version),
        }
    }

    fn warnings(&self, replicas: Option<usize>) -> Vec<String> {
        let setting = |name: &str| self.settings.get(name).map_or("", String::as_str);
        let (is_scylla, sync) = (self.product == Product::ScyllaDb, setting("commitlog_sync"));
        let major: u32 = self.version.split('.').next().and_then(|major| major.parse().ok()).unwrap_or(0);
        let allows_all = ["authenticator", "authenticator.class_name"]
            .iter()
            .any(|name| setting(name).contains("AllowAll"));
        let found = [
            (
                self.settings.is_empty(),
                "its settings can't be read: check with a role that may select from the system keyspaces",
            ),
            (
                sync == "periodic" && replicas.is_none_or(|replicas| replicas < 3),
                "commitlog_sync is periodic, so with fewer than 3 replicas a crash loses acknowledged writes: set it to batch",
            ),
            (
                is_scylla && sync == "group",
                "ScyllaDB treats commitlog_sync: group as periodic: set it to batch",
            ),
            (allows_all, "anybody may log in: set authenticator to PasswordAuthenticator"),
            (
                self.ahead_ms.abs() > CLOCKS_DIFFER_MS_MAX,
                "its clock is more than 5 s from this machine's, and decides when rows expire: run NTP",
            ),
            (!is_scylla && major < 4, "Cassandra before 4.0 lacks Zstandard: upgrade it"),
            (
                is_scylla && setting("enable_shard_aware_drivers") == "false",
                "requests can't be routed to its cores: set enable_shard_aware_drivers",
            ),
            (
                is_scylla && major >= 2025,
                "free use of this release ends at 10 TB or 50 vCPUs: check your licence",
            ),
        ];
        found.into_iter().filter(|(applies, _)| *applies).map(|(_, warning)| warning.to_owned()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_is_warned_of_only_what_is_unsafe_for_its_product() {
        let check = |product, version: &str, sync: &str, replicas, ahead_ms, expected: &[&str]| {
            let settings = [("commitlog_sync".to_owned(), sync.to_owned())].into();
            let found =
                Server { product, version: version.into(), settings, ahead_ms }.warnings(Some(replicas));
            let matches = found.iter().zip(expected).all(|(found, expected)| found.contains(expected));
            assert!(matches && found.len() == expected.len(), "{version} {sync}: {found:?}");
        };
        check(Product::Cassandra, "5.0.4", "periodic", 3, 0, &[]);
        check(Product::Cassandra, "5.0.4", "periodic", 2, 0, &["loses acknowledged writes"]);
        check(Product::Cassandra, "5.0.4", "group", 1, -6_000, &["NTP"]);
        check(Product::Cassandra, "3.11.4", "batch", 1, 0, &["upgrade"]);
        check(Product::ScyllaDb, "6.2.3", "group", 3, 0, &["treats commitlog_sync: group as periodic"]);
        check(Product::ScyllaDb, "2026.2.0-0.2026", "batch", 1, 0, &["50 vCPUs"]);
    }
}
