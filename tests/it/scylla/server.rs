//! CQL servers of a test's own: to be stopped, killed and started again, with passwords or a clock that is wrong.
//!
//! `tests/servers/cassandra/serve` starts them, and a test that does begins with `needs!("cassandra")`. Each costs a start of
//! some ten seconds, so few tests have one. Also here: what somebody at cqlsh would type.

use crate::harness::send_signal;
use crate::harness::wait::{Deadline, until};
use ::scylla::client::session::Session;
use ::scylla::client::session_builder::SessionBuilder;
use ::scylla::value::Row;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A server, ended when dropped.
pub struct OwnServer {
    pub address: String,
    work: PathBuf,
    settings: Vec<(&'static str, String)>,
}

impl OwnServer {
    /// Starts one with these variables of `tests/servers/cassandra/serve`.
    pub fn start(name: &str, settings: &[(&'static str, &str)]) -> OwnServer {
        let work = workspace().join(format!("target/cassandra/{name}-{}", std::process::id()));
        let settings = settings.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        let mut server = OwnServer { address: String::new(), work, settings };
        server.address = server.serve(&[]);
        server
    }

    /// Lets the process stand still, or go on: `-STOP`, `-CONT`.
    pub fn signal(&self, signal: &str) {
        assert!(send_signal(signal, self.pid()), "{signal} reached {}", self.pid());
    }

    /// SIGKILL; waits until it is gone.
    pub fn kill(&self) {
        self.signal("-KILL");
        self.wait_for_exit();
    }

    pub fn wait_for_exit(&self) {
        let deadline = Deadline::after_s(60);
        while Path::new(&format!("/proc/{}", self.pid())).exists() {
            deadline.pause("the server to be gone");
        }
    }

    /// Starts it again after a kill, at the same address and with what it had.
    pub fn start_again(&self) {
        let port = self.address.rsplit(':').next().expect("host:port");
        let address = self.serve(&[("RAPPORT_TEST_CQL_KEEP", "1"), ("RAPPORT_TEST_CQL_PORT", port)]);
        assert_eq!(address, self.address);
    }

    /// Needs the setting `RAPPORT_TEST_CQL_JMX_PORT`.
    pub fn nodetool(&self, args: &[&str]) {
        let (_, port) =
            self.settings.iter().find(|(name, _)| name.ends_with("JMX_PORT")).expect("a JMX port");
        run_tool("nodetool", &[&[port.as_str()], args].concat());
    }

    /// Streams a directory KEYSPACE/TABLE to this server.
    pub fn sstableloader(&self, table: &Path) {
        run_tool("sstableloader", &[&self.address, table.to_str().expect("UTF-8")]);
    }

    /// The name and directory of each table of a keyspace.
    pub fn tables(&self, keyspace: &str) -> Vec<(String, PathBuf)> {
        let entries = std::fs::read_dir(self.work.join("data/tables").join(keyspace)).expect("a keyspace");
        let name = |directory: &str| directory.split('-').next().unwrap_or_default().to_owned();
        entries.flatten().map(|entry| (name(&entry.file_name().to_string_lossy()), entry.path())).collect()
    }

    fn serve(&self, more: &[(&str, &str)]) -> String {
        // What it acknowledged it has to have after a kill.
        let served = Command::new(workspace().join("tests/servers/cassandra/serve"))
            .arg(libraries())
            .arg(&self.work)
            .env("RAPPORT_TEST_CQL_DURABLE", "1")
            .envs(self.settings.iter().map(|(name, value)| (name, value)))
            .envs(more.iter().copied())
            .output()
            .expect("serve runs");
        assert!(served.status.success(), "{}", String::from_utf8_lossy(&served.stderr));
        String::from_utf8(served.stdout).expect("an address").trim().to_owned()
    }

    fn pid(&self) -> String {
        let pid = std::fs::read_to_string(self.work.join("pid")).expect("the server's pid");
        pid.trim().to_owned()
    }
}

impl Drop for OwnServer {
    fn drop(&mut self) {
        if let Ok(pid) = std::fs::read_to_string(self.work.join("pid")) {
            // It may have ended already; one that stands still is killed as well.
            send_signal("-KILL", pid.trim());
        }
        let _ = std::fs::remove_dir_all(&self.work);
    }
}

/// Types statements, as a role.
pub struct Cql {
    runtime: tokio::runtime::Runtime,
    session: Session,
}

impl Cql {
    /// At a server that asks nobody who they are.
    pub fn connect(address: &str) -> Cql {
        Cql::logged_in(address, "", "")
    }

    /// Waits for the role, which a new server makes after its start.
    pub fn logged_in(address: &str, user: &str, password: &str) -> Cql {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let session = until("the server to let us in", || {
            let builder = SessionBuilder::new().known_node(address).fetch_schema_metadata(false);
            let builder = if user.is_empty() { builder } else { builder.user(user, password) };
            runtime.block_on(builder.build()).ok()
        });
        Cql { runtime, session }
    }

    /// One statement, which has to succeed.
    pub fn run(&self, text: &str) {
        let done = self.runtime.block_on(self.session.query_unpaged(text, ()));
        done.unwrap_or_else(|error| panic!("{text}: {error}"));
    }

    /// One statement that can be repeated: a busy server does not take every one in time.
    pub fn put(&self, text: &str) -> Result<(), String> {
        until("the server to take a statement", || {
            let error = self.runtime.block_on(self.session.query_unpaged(text, ())).err();
            let error = error.map(|error| error.to_string());
            (!error.as_ref().is_some_and(|error| error.contains("in time")))
                .then(|| error.map_or(Ok(()), Err))
        })
    }

    /// Statements name tables of this keyspace from now on.
    pub fn use_keyspace(&self, keyspace: &str) {
        self.runtime.block_on(self.session.use_keyspace(keyspace, false)).expect("the keyspace is there");
    }

    /// The rows that a statement reads.
    pub fn rows(&self, text: &str) -> Vec<Row> {
        let answer = self.runtime.block_on(self.session.query_unpaged(text, ()));
        let rows = answer.unwrap_or_else(|error| panic!("{text}: {error}")).into_rows_result().expect("rows");
        rows.rows::<Row>().expect("any columns").map(|row| row.expect("a row")).collect()
    }

    /// The server's product and version, such as `ScyllaDB 6.2.0`.
    pub fn product(&self) -> String {
        let first = |text: &str| {
            let row = self.rows(text).into_iter().next()?;
            Some(row.columns.first()?.as_ref()?.as_text()?.clone())
        };
        // Cassandra has no such table, and ScyllaDB calls itself a release of Cassandra in `system.local`.
        let versions = "SELECT table_name FROM system_schema.tables WHERE keyspace_name = 'system' AND table_name = 'versions'";
        let (product, version) = match first(versions) {
            Some(_) => ("ScyllaDB", first("SELECT version FROM system.versions")),
            None => ("Apache Cassandra", first("SELECT release_version FROM system.local")),
        };
        format!("{product} {}", version.expect("a version"))
    }

    /// The number that a statement reads.
    pub fn number(&self, text: &str) -> i64 {
        let answer = self.runtime.block_on(self.session.query_unpaged(text, ()));
        let rows = answer.unwrap_or_else(|error| panic!("{text}: {error}")).into_rows_result();
        rows.expect("rows").first_row::<(i64,)>().expect("a number").0
    }
}

fn run_tool(tool: &str, args: &[&str]) {
    let script = workspace().join("tests/servers/cassandra").join(tool);
    let output =
        Command::new("timeout").arg("600").arg(script).arg(libraries()).args(args).output().expect("it runs");
    assert!(output.status.success(), "{tool} {args:?}: {output:?}");
}

fn libraries() -> PathBuf {
    workspace().join("target/cassandra/lib")
}

pub fn workspace() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace")
}
