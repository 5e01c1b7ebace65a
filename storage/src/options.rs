//! Store configuration.

use crate::StoreError;
use std::path::PathBuf;

/// How the embedded store is set up. Every bound is here, with its unit in its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EmbeddedOptions {
    /// Page cache of the writer, bytes. Default 16 MiB: the upper levels of the tree for some millions of
    /// customers. The operating system caches the rest, and readers' pages. SQLite looks through the whole cache in each commit
    /// that splits a page, as most decisions do, so a larger one makes commits slower.
    pub cache_bytes: usize,
    /// Bytes of changes that are not folded into rows yet, together with the latest states of their customers, which stay in memory.
    /// Default 64 MiB: some 20,000 busy customers. With 0 every state is written in place.
    pub changes_bytes_max: usize,
    /// Most writes that share one commit. Default 512: larger groups gain little throughput and add the time of
    /// the whole group to everyone's wait.
    pub group_max: usize,
    /// Most writes that wait for the writer; one more is refused as busy. Default 4,096: eight full groups, a
    /// fraction of a second of work and about 10 MB of snapshots.
    pub waiting_writes_max: usize,
    /// Most reads that wait for a reader; one more is refused as busy. Default 4,096.
    pub waiting_reads_max: usize,
    /// Threads that read, each with a connection of its own. Default 2: one slow page of history does not hold up
    /// the loads behind it.
    pub reader_count: usize,
    /// Bytes of the write-ahead log not yet in the main file that start a checkpoint beside the writer. Default 1 MiB: commits wait
    /// for the disk while a checkpoint flushes it, so many short ones are better than a long one. Under full load a checkpoint
    /// takes what was written during the one before, and throughput is the same as with 32 MiB.
    pub checkpoint_bytes: u64,
    /// Bytes of the write-ahead log at which the writer waits for a checkpoint, so that the log stays bounded
    /// under steady load. Default 256 MiB, a few seconds of full load.
    pub wal_bytes_max: u64,
    /// Quiet time after which the write-ahead log is emptied, milliseconds. Default 1,000.
    pub idle_after_ms: u64,
    /// Bytes of the disk that are kept free: a write that finds less is refused before it begins. Default 64 MiB: the log
    /// can always be emptied, and an operator has room to erase, to purge and to change the playbook.
    pub free_bytes_min: u64,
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
        }
    }
}

impl EmbeddedOptions {
    /// Refuses options under which nothing could ever be served.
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

/// How the store over CQL is set up. Every bound is here, with its unit in its name.
#[derive(Clone, PartialEq, Eq)]
pub struct ScyllaOptions {
    /// Contact points, as host:port. The other servers are discovered through them.
    pub hosts: Vec<String>,
    /// Where the tables are: 1 to 48 lower-case letters, digits and underscores. Default rapport.
    pub keyspace: String,
    /// The role to log in as; none where the servers ask for none.
    pub user: Option<String>,
    pub password: Option<String>,
    /// The data centre whose servers are asked, and whose quorum counts: the same for all nodes of a keyspace. That of the first
    /// server when left out.
    pub datacenter: Option<String>,
    /// `None`: the connections are not encrypted.
    pub tls: Option<ScyllaTls>,
    /// Whether requests and responses are compressed, with LZ4. Default false.
    pub is_compressed: bool,
    /// Whether a migration that creates the keyspace enables ScyllaDB's tablets. Default false.
    pub creates_tablets: bool,
    /// Whether the schema is that of the upgrade drill's made-up release. Default false.
    pub has_test_schema: bool,
    /// The request timeout, milliseconds. Default 2,000: a slower server is effectively down, and a caller with a 5-second
    /// deadline still gets the error.
    pub request_timeout_ms: u64,
    /// The connect timeout, milliseconds. Default 5,000.
    pub connect_timeout_ms: u64,
    /// The keepalive interval and timeout, milliseconds. Default 3,000, which detects a dead server in 6 seconds.
    pub keepalive_ms: u64,
    /// Most requests in flight. Default 1,024: more only wait inside the servers, where nobody can refuse them.
    pub in_flight_max: usize,
    /// Most callers that wait for one of those; one more is refused as busy. Default 4,096.
    pub waiting_max: usize,
    /// Most bytes that one turn may write. Default 8 MiB: half of the 16 MiB that servers take at their defaults.
    pub write_bytes_max: usize,
    /// How long a contact's row is kept, seconds. Default 63,072,000 (two years).
    pub contact_row_ttl_s: i32,
    /// How long a decision's row is kept, seconds. Default 34,560,000 (400 days): the same day last year can be explained.
    pub decision_row_ttl_s: i32,
    /// How long its inputs are kept, if that is shorter, seconds. Default: as long as the row.
    pub decision_inputs_ttl_s: i32,
    /// How long an entry in the ledger of issued plans is kept, seconds. Default 315,360,000 (ten years): as long as what was
    /// billed may be asked about.
    pub plan_row_ttl_s: i32,
    /// How long facts are kept, seconds. Default 34,560,000 (400 days), as decisions.
    pub fact_row_ttl_s: i32,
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
            datacenter: None,
            tls: None,
            is_compressed: false,
            creates_tablets: false,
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
        let (hosts, keyspace) = (&self.hosts, &self.keyspace);
        f.debug_struct("ScyllaOptions")
            .field("hosts", hosts)
            .field("keyspace", keyspace)
            .finish_non_exhaustive()
    }
}

impl ScyllaOptions {
    /// Refuses options under which nothing could ever be served.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable), naming the option.
    pub fn check(&self) -> Result<(), StoreError> {
        let wrong = |what: String| Err(StoreError::Unavailable(what));
        if self.hosts.is_empty() || self.hosts.iter().any(|host| !host.contains(':')) {
            return wrong("option hosts must name servers as host:port".into());
        }
        let named =
            |name: &str| name.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'_');
        let starts = |name: &str| name.starts_with(|first: char| first.is_ascii_lowercase());
        if !named(&self.keyspace) || !starts(&self.keyspace) || self.keyspace.len() > 48 {
            return wrong(format!(
                "option keyspace must be 1 to 48 lower-case letters, digits and underscores and begin with a letter, not {:?}",
                self.keyspace
            ));
        }
        let counts = [
            ("request_timeout_ms", self.request_timeout_ms),
            ("connect_timeout_ms", self.connect_timeout_ms),
            ("keepalive_ms", self.keepalive_ms),
            ("in_flight_max", self.in_flight_max as u64),
            ("write_bytes_max", self.write_bytes_max as u64),
            ("contact_row_ttl_s", u64::try_from(self.contact_row_ttl_s).unwrap_or(0)),
            ("decision_row_ttl_s", u64::try_from(self.decision_row_ttl_s).unwrap_or(0)),
            ("plan_row_ttl_s", u64::try_from(self.plan_row_ttl_s).unwrap_or(0)),
            ("fact_row_ttl_s", u64::try_from(self.fact_row_ttl_s).unwrap_or(0)),
        ];
        match counts.iter().find(|(_, value)| *value == 0) {
            Some((name, _)) => wrong(format!("option {name} must be at least 1")),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_that_could_reach_no_server_are_refused_by_name() {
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
    fn options_that_could_serve_nothing_are_refused_by_name() {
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
