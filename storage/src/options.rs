//! Store configuration.

use crate::StoreError;
use std::path::PathBuf;

/// Configuration of the embedded store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EmbeddedOptions {
    /// The writer's page cache. Default 16 MiB, which holds the upper B-tree levels for a few million customers; the operating system
    /// caches the rest and the readers' pages. A larger cache slows commits, because SQLite scans all of it whenever a commit splits a
    /// page, as most decisions do.
    pub cache_bytes: usize,
    /// The limit on uncompacted deltas plus the in-memory states of their customers. Default 64 MiB, about 20,000 active customers. With 0,
    /// every state is written in place.
    pub changes_bytes_max: usize,
    /// The maximum number of writes per commit. Default 512: larger groups gain little throughput and add latency to every write.
    pub group_max: usize,
    /// The capacity of the write queue; further writes fail as busy. Default 4,096: eight full groups, a fraction of a second of work and
    /// about 10 MB of snapshots.
    pub waiting_writes_max: usize,
    /// The capacity of the read queue; further reads fail as busy. Default 4,096.
    pub waiting_reads_max: usize,
    /// The number of reader threads, each with its own connection. Default 2, so that one slow history query does not block loads.
    pub reader_count: usize,
    /// The amount of uncheckpointed log that starts a background checkpoint. Default 1 MiB: commits wait for the disk while a checkpoint
    /// syncs, so many short checkpoints beat one long one. Under full load, each covers the writes made during the previous one, and
    /// throughput is the same as with 32 MiB.
    pub checkpoint_bytes: u64,
    /// Bytes of the write-ahead log at which the writer waits for a checkpoint, so that the log stays bounded
    /// under steady load. Default 256 MiB, a few seconds of full load.
    pub wal_bytes_max: u64,
    /// The idle time after which the write-ahead log is truncated. Default 1,000.
    pub idle_after_ms: u64,
    /// Reserved disk space. With less free, writes are rejected up front. Default 64 MiB, so that the log can always be checkpointed and an
    /// operator can still erase, purge and change the playbook.
    pub free_bytes_min: u64,
    /// Whether commits and checkpoints wait for the disk. Default `true`. Otherwise the store survives a crash of the process, but a crash
    /// of the machine may corrupt it, which suits only simulated data.
    pub is_durable: bool,
}

impl Default for EmbeddedOptions {
    fn default() -> Self {
        EmbeddedOptions {
            cache_bytes: 16 << 20,
            changes_bytes_max: 64 << 20,
            group_max: 512,
            waiting_writes_max: 4096,
            waiting_reads_max: 4096,
            reader_count: 2,
            checkpoint_bytes: 1 << 20,
            wal_bytes_max: 256 << 20,
            idle_after_ms: 1000,
            free_bytes_min: 64 << 20,
            is_durable: true,
        }
    }
}

impl EmbeddedOptions {
    /// Validates the options.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable), naming the option.
    pub fn check(&self) -> Result<(), StoreError> {
        let counts = [
            ("group_max", self.group_max as u64),
            ("waiting_writes_max", self.waiting_writes_max as u64),
            ("waiting_reads_max", self.waiting_reads_max as u64),
            ("reader_count", self.reader_count as u64),
            ("checkpoint_bytes", self.checkpoint_bytes),
            ("idle_after_ms", self.idle_after_ms),
        ];
        if let Some((name, _)) = counts.iter().find(|(_, value)| *value == 0) {
            return Err(StoreError::Unavailable(format!("option {name} must be at least 1")));
        }
        if self.wal_bytes_max < self.checkpoint_bytes {
            return Err(StoreError::Unavailable(
                "option wal_bytes_max must not be below checkpoint_bytes".into(),
            ));
        }
        Ok(())
    }
}

/// Configuration of the CQL store.
#[derive(Clone, PartialEq, Eq)]
pub struct ScyllaOptions {
    /// Contact points, as host:port. The other servers are discovered through them.
    pub hosts: Vec<String>,
    /// The keyspace name: 1 to 48 lower-case letters, digits and underscores. Default `rapport`.
    pub keyspace: String,
    /// The role to log in as, if the servers require authentication.
    pub user: Option<String>,
    pub password: Option<String>,
    /// The session of bulk work and scans. Default: shared.
    pub bulk_session: BulkSession,
    /// The driver's I/O threads. Default 1.
    pub thread_count: usize,
    /// The local data centre for requests and quorums. Must be the same on all nodes of a keyspace. Defaults to that of the first host.
    pub datacenter: Option<String>,
    /// `None`: the connections are not encrypted.
    pub tls: Option<ScyllaTls>,
    /// Whether requests and responses are compressed, with LZ4. Default false.
    pub is_compressed: bool,
    /// Whether a migration that creates the keyspace enables ScyllaDB's tablets. Default: where they are supported.
    pub tablets: Tablets,
    /// Whether to use the schema of the upgrade drill's test release. Default false.
    #[cfg(feature = "test-util")]
    pub has_test_schema: bool,
    /// The request timeout, milliseconds. Default 2,000: a slower server is effectively down, and a caller with a 5-second
    /// deadline still gets the error.
    pub request_timeout_ms: u64,
    /// The connect timeout, milliseconds. Default 5,000.
    pub connect_timeout_ms: u64,
    /// The keepalive interval and timeout, milliseconds. Default 3,000, which detects a dead server in 6 seconds.
    pub keepalive_ms: u64,
    /// The maximum number of requests in flight. Default 1,024: more would only queue inside the servers, where they cannot be shed.
    /// Bulk work gets a quarter of them.
    pub in_flight_max: usize,
    /// The maximum number of callers waiting to send a request; further calls fail as busy. Default 4,096.
    pub waiting_max: usize,
    /// The maximum size of one turn's writes. Default 8 MiB, half of the servers' default limit.
    pub write_bytes_max: usize,
    /// How long a contact's row is kept, seconds. Default 63,072,000 (two years).
    pub contact_row_ttl_s: i32,
    /// How long a decision's row is kept, seconds. Default 34,560,000 (400 days): the same day last year can be explained.
    pub decision_row_ttl_s: i32,
    /// How long a decision's inputs are kept, if shorter than its row, seconds. Default: as long as the row.
    pub decision_inputs_ttl_s: i32,
    /// How long an entry in the ledger of issued plans is kept, seconds. Default 315,360,000 (ten years), to cover billing inquiries.
    pub plan_row_ttl_s: i32,
    /// How long facts are kept, seconds. Default 34,560,000 (400 days), as decisions.
    pub fact_row_ttl_s: i32,
}

/// The session of bulk work. One of its own keeps large responses out of the connections of live calls.
#[derive(Clone, PartialEq, Eq)]
pub enum BulkSession {
    Shared,
    SameRole,
    /// ScyllaDB attaches a service level to a role.
    Role {
        user: String,
        password: Option<String>,
    },
}

/// Whether a new keyspace uses ScyllaDB's tablets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tablets {
    /// If the servers support lightweight transactions with them.
    IfSupported,
    Enabled,
    /// Every table starts with a single tablet, which suits a scratch keyspace.
    OnePerTable,
    Disabled,
}

/// The PEM files for TLS to the servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScyllaTls {
    /// The authorities that sign the servers' certificates.
    pub authority: PathBuf,
    /// This client's certificate and its key, for servers that require one.
    pub identity: Option<(PathBuf, PathBuf)>,
}

impl Default for ScyllaOptions {
    fn default() -> Self {
        ScyllaOptions {
            hosts: vec!["127.0.0.1:9042".into()],
            keyspace: "rapport".into(),
            user: None,
            password: None,
            bulk_session: BulkSession::Shared,
            thread_count: 1,
            datacenter: None,
            tls: None,
            is_compressed: false,
            tablets: Tablets::IfSupported,
            #[cfg(feature = "test-util")]
            has_test_schema: false,
            request_timeout_ms: 2000,
            connect_timeout_ms: 5000,
            keepalive_ms: 3000,
            in_flight_max: 1024,
            waiting_max: 4096,
            write_bytes_max: 8 << 20,
            contact_row_ttl_s: 63_072_000,
            decision_row_ttl_s: 34_560_000,
            decision_inputs_ttl_s: i32::MAX,
            plan_row_ttl_s: 315_360_000,
            fact_row_ttl_s: 34_560_000,
        }
    }
}

/// Never shows the password.
impl std::fmt::Debug for ScyllaOptions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let hosts = &self.hosts;
        let keyspace = &self.keyspace;
        f.debug_struct("ScyllaOptions")
            .field("hosts", hosts)
            .field("keyspace", keyspace)
            .finish_non_exhaustive()
    }
}

impl ScyllaOptions {
    /// Validates the options.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable), naming the option.
    pub fn check(&self) -> Result<(), StoreError> {
        let invalid = |message: String| Err(StoreError::Unavailable(message));
        if self.hosts.is_empty() || self.hosts.iter().any(|host| !host.contains(':')) {
            return invalid("option hosts must name servers as host:port".into());
        }
        let has_valid_chars =
            |name: &str| name.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'_');
        let starts_with_letter = |name: &str| name.starts_with(|first: char| first.is_ascii_lowercase());
        if !has_valid_chars(&self.keyspace) || !starts_with_letter(&self.keyspace) || self.keyspace.len() > 48
        {
            return invalid(format!(
                "option keyspace must be 1 to 48 lower-case letters, digits and underscores and begin with a letter, not {:?}",
                self.keyspace
            ));
        }
        let counts = [
            ("request_timeout_ms", self.request_timeout_ms),
            ("connect_timeout_ms", self.connect_timeout_ms),
            ("keepalive_ms", self.keepalive_ms),
            ("thread_count", self.thread_count as u64),
            ("in_flight_max", self.in_flight_max as u64),
            ("write_bytes_max", self.write_bytes_max as u64),
            ("contact_row_ttl_s", u64::try_from(self.contact_row_ttl_s).unwrap_or(0)),
            ("decision_row_ttl_s", u64::try_from(self.decision_row_ttl_s).unwrap_or(0)),
            ("plan_row_ttl_s", u64::try_from(self.plan_row_ttl_s).unwrap_or(0)),
            ("fact_row_ttl_s", u64::try_from(self.fact_row_ttl_s).unwrap_or(0)),
        ];
        match counts.iter().find(|(_, value)| *value == 0) {
            Some((name, _)) => invalid(format!("option {name} must be at least 1")),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_scylla_options_are_named_in_the_error() {
        let defaults = ScyllaOptions::default;
        assert_eq!(defaults().check(), Ok(()));
        for (options, name) in [
            (ScyllaOptions { hosts: vec![], ..defaults() }, "hosts"),
            (ScyllaOptions { hosts: vec!["localhost".into()], ..defaults() }, "hosts"),
            (ScyllaOptions { keyspace: "Rapport; drop".into(), ..defaults() }, "keyspace"),
            (ScyllaOptions { keyspace: String::new(), ..defaults() }, "keyspace"),
            (ScyllaOptions { in_flight_max: 0, ..defaults() }, "in_flight_max"),
            (ScyllaOptions { decision_row_ttl_s: -1, ..defaults() }, "decision_row_ttl_s"),
        ] {
            let Err(StoreError::Unavailable(text)) = options.check() else { panic!("{name} was accepted") };
            assert!(text.contains(name), "{text}");
        }
    }

    #[test]
    fn a_password_is_never_shown() {
        let options = ScyllaOptions { password: Some("hunter2".into()), ..ScyllaOptions::default() };
        assert!(!format!("{options:?}").contains("hunter2"));
    }

    #[test]
    fn invalid_embedded_options_are_named_in_the_error() {
        let defaults = EmbeddedOptions::default;
        assert_eq!(defaults().check(), Ok(()));
        for (options, name) in [
            (EmbeddedOptions { group_max: 0, ..defaults() }, "group_max"),
            (EmbeddedOptions { reader_count: 0, ..defaults() }, "reader_count"),
            (EmbeddedOptions { wal_bytes_max: 1, ..defaults() }, "wal_bytes_max"),
        ] {
            let Err(StoreError::Unavailable(text)) = options.check() else { panic!("{name} was accepted") };
            assert!(text.contains(name), "{text}");
        }
    }
}
