//! `rapport store check`: reads each server's version and settings, and runs the store contract in a scratch keyspace.

use super::client::CqlClient;
use super::replication::Layout;
use super::table_settings::{self, Dialect, Product};
use super::{Scylla, migrate, outcome};
use crate::check::Check;
use crate::{ScyllaOptions, StoreError, Tablets};
use scylla::cluster::Node;
use scylla::value::CqlTimestamp;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Running nodes warn at the same threshold.
const CLOCK_SKEW_MS_MAX: i64 = 5_000;
/// The timeout for one contract check. The longest makes a few thousand requests.
const RULE_TIMEOUT: Duration = Duration::from_secs(300);

/// The result of [`inspect`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inspection {
    /// Each server's address, with its product and version, or `None` if it did not respond.
    pub servers: BTreeMap<String, Option<String>>,
    /// Unsafe settings, each with its fix.
    pub warnings: Vec<String>,
}

/// One server's version, settings and clock skew.
struct Server {
    product: Product,
    version: String,
    /// Empty if they can't be read.
    settings: BTreeMap<String, String>,
    clock_skew_ms: i64,
}

/// Inspects all servers and the keyspace, and changes nothing. `now_ms` reads this machine's clock.
///
/// Errors: no server responds, or the login fails.
pub async fn inspect(options: &ScyllaOptions, now_ms: &dyn Fn() -> i64) -> Result<Inspection, StoreError> {
    let client = CqlClient::connect(options).await?;
    let product = Product::detect(&client).await?;
    let replicas = replicas(&client);
    let mut servers = BTreeMap::new();
    let mut warnings = Vec::new();
    let mut by_warning = BTreeMap::<String, Vec<String>>::new();
    for node in client.nodes() {
        let address = node.address.to_string();
        let server = read_server(&client, &node, product, now_ms).await;
        let server_warnings = match &server {
            Ok(server) => server.warnings(replicas),
            Err(error) => vec![format!("does not answer ({error})")],
        };
        server_warnings
            .into_iter()
            .for_each(|warning| by_warning.entry(warning).or_default().push(address.clone()));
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
    warnings.extend(keyspace_warnings(&client, options).await?);
    Ok(Inspection { servers, warnings })
}

/// Runs contract checks in a temporary keyspace with the real one's replication and layout. Calls `report` with each
/// check's name and its failure, if any.
///
/// Errors: the keyspace could not be created, emptied or dropped.
pub async fn run_contract(
    options: &ScyllaOptions,
    checks: &[Check],
    report: &mut dyn FnMut(&'static str, Option<String>),
) -> Result<(), StoreError> {
    let client = CqlClient::connect(options).await?;
    let replicas =
        replicas(&client).unwrap_or_else(|| client.server_counts().into_values().min().unwrap_or(1).min(3));
    let keyspace = format!("rapport_check_{:x}", RandomState::new().hash_one(()));
    let has_tablets = if migrate::keyspace_exists(&client).await? {
        migrate::layout(&client).await? == Layout::Tablets
    } else {
        Dialect::detect(&client).await? >= Dialect::Scylla2025_4
    };
    // The default number of tablets would make the servers merge those of the real tables, to stay within their budget.
    let tablets = if has_tablets { Tablets::OnePerTable } else { Tablets::Disabled };
    let scratch = ScyllaOptions { keyspace, tablets, ..options.clone() };

    let result = Box::pin(run_rules(&scratch, replicas as u32, checks, report)).await;
    let dropped = client.execute_unprepared(&format!("DROP KEYSPACE IF EXISTS {}", scratch.keyspace)).await;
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
    checks: &[Check],
    report: &mut dyn FnMut(&'static str, Option<String>),
) -> Result<(), StoreError> {
    // One keyspace for all rules: creating its tables takes longer than any of them.
    Box::pin(migrate(scratch, replicas)).await?;
    let client = CqlClient::connect(scratch).await?;
    let tables = migrate::tables();
    for rule in checks {
        let store = Box::pin(Scylla::connect(scratch.clone())).await?;
        let written = Arc::clone(store.client.written_tables.get_or_init(Arc::default));
        let mut task = tokio::spawn((rule.run)(Arc::new(store)));
        let failure = match timeout(RULE_TIMEOUT, &mut task).await {
            Ok(result) => result.err().map(|panic| panic.to_string()),
            Err(_) => Some(format!("not finished after {} s", RULE_TIMEOUT.as_secs())),
        };
        task.abort();
        report(rule.name, failure);

        // Each truncation takes long and leaves a snapshot. A table without rows may still have tombstones.
        let written = written.lock().clone();
        for table in tables.iter().filter(|table| written.contains(table.as_str())) {
            client
                .execute_unprepared(&format!("TRUNCATE ks.{table}"))
                .await
                .map_err(|error| outcome::write_error(&error))?;
        }
    }
    Ok(())
}

/// The keyspace's replication factor in the local data centre.
fn replicas(client: &CqlClient) -> Option<usize> {
    client.replication_factors().get(client.datacenter.as_ref()?).copied()
}

async fn read_server(
    client: &CqlClient,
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
    // On ScyllaDB, only a privileged role may read it.
    let version: Vec<(String,)> = client.select(version, Some(node)).await.unwrap_or_default();
    let sent_at_ms = now_ms();
    let clock: Vec<(CqlTimestamp,)> =
        client.select("SELECT toTimestamp(now()) FROM system.local", Some(node)).await?;
    let clock_skew_ms =
        clock.first().map_or(0, |(at,)| at.0 - at.0.clamp(sent_at_ms, now_ms().max(sent_at_ms)));
    let settings: Vec<(String, Option<String>)> =
        client.select(settings, Some(node)).await.unwrap_or_default();
    // ScyllaDB writes values as JSON.
    let settings =
        settings.into_iter().filter_map(|(name, value)| Some((name, value?.trim_matches('"').to_owned())));
    let version = version.into_iter().next().unwrap_or_default().0;
    Ok(Server { product, version, settings: settings.collect(), clock_skew_ms })
}

async fn keyspace_warnings(client: &CqlClient, options: &ScyllaOptions) -> Result<Vec<String>, StoreError> {
    let keyspace = &client.keyspace;
    let mut warnings = Vec::new();
    let filter = format!("WHERE keyspace_name = '{keyspace}'");
    warnings.extend(migrate::check_and_prepare(client, options).await.err().map(|error| error.to_string()));
    let rows: Vec<(bool,)> =
        client.select(&format!("SELECT durable_writes FROM system_schema.keyspaces {filter}"), None).await?;
    let Some((is_durable,)) = rows.first() else { return Ok(warnings) };
    if !is_durable {
        warnings.push(format!("keyspace {keyspace} bypasses the commit log: set durable_writes = true"));
    }
    if replicas(client).is_none_or(|replicas| replicas < 3) {
        warnings.push(format!(
            "keyspace {keyspace} should have 3 replicas in this data centre, by NetworkTopologyStrategy, to \
             survive the loss of a server: alter it, then repair"
        ));
    }
    warnings.extend(table_settings::warnings(client).await?);
    // Only Cassandra has the column.
    let query = format!(
        "SELECT table_name FROM system_schema.tables {filter} AND read_repair = 'NONE' ALLOW FILTERING"
    );
    if client.select::<(String,)>(&query, None).await.is_ok_and(|rows| !rows.is_empty()) {
        warnings.push(format!(
            "keyspace {keyspace} has a table with read_repair = 'NONE', so a read may go back in time: set it to 'BLOCKING'"
        ));
    }
    Ok(warnings)
}

impl Server {
    fn name(&self) -> String {
        match self.product {
            Product::Cassandra => format!("Cassandra {}", self.version),
            Product::ScyllaDb if self.version.is_empty() => {
                "ScyllaDB (this role may not read its version)".to_owned()
            }
            Product::ScyllaDb => format!("ScyllaDB {}", self.version),
        }
    }

    fn warnings(&self, replicas: Option<usize>) -> Vec<String> {
        let setting = |name: &str| self.settings.get(name).map_or("", String::as_str);
        let is_scylla = self.product == Product::ScyllaDb;
        let sync = setting("commitlog_sync");
        let major: u32 =
            self.version.split('.').next().and_then(|major| major.parse().ok()).unwrap_or(u32::MAX);
        let allows_all = ["authenticator", "authenticator.class_name"]
            .iter()
            .any(|name| setting(name).contains("AllowAll"));
        let checks = [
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
                self.clock_skew_ms.abs() > CLOCK_SKEW_MS_MAX,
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
        checks.into_iter().filter(|(applies, _)| *applies).map(|(_, warning)| warning.to_owned()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_are_specific_to_the_server_product() {
        let check = |product, version: &str, sync: &str, replicas, clock_skew_ms, expected: &[&str]| {
            let settings = [("commitlog_sync".to_owned(), sync.to_owned())].into();
            let warnings =
                Server { product, version: version.into(), settings, clock_skew_ms }.warnings(Some(replicas));
            let matches = warnings.iter().zip(expected).all(|(warning, expected)| warning.contains(expected));
            assert!(matches && warnings.len() == expected.len(), "{version} {sync}: {warnings:?}");
        };
        check(Product::Cassandra, "5.0.4", "periodic", 3, 0, &[]);
        check(Product::Cassandra, "5.0.4", "periodic", 2, 0, &["loses acknowledged writes"]);
        check(Product::Cassandra, "5.0.4", "group", 1, -6_000, &["NTP"]);
        check(Product::Cassandra, "3.11.4", "batch", 1, 0, &["upgrade"]);
        check(Product::ScyllaDb, "6.2.3", "group", 3, 0, &["treats commitlog_sync: group as periodic"]);
        check(Product::ScyllaDb, "2026.2.0-0.2026", "batch", 1, 0, &["50 vCPUs"]);
    }
}
