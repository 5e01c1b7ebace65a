//! Node processes and their data directories.
//!
//! A [`Home`] outlives its nodes, so tests can check that acknowledged writes survive a restart.

use super::binary;
use super::client::Client;
use super::send_signal;
use super::wait::{Deadline, until};
use serde_json::Value as Json;
use std::cell::Cell;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::net::{TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use tempfile::TempDir;

/// The deadline of a call, which only a hang reaches.
pub const DEADLINE_MS: &str = "20000";
/// The setting for the leases of production, in a test that waits for one to expire or that runs another release.
pub const FAILOVER: (&str, &str) = (LEASE, "production");
const LEASE: &str = "RAPPORT_TEST_LEASE";
/// Lines of a node's log that are shown when a test fails.
const LOG_LINES_SHOWN: usize = 40;

/// A data directory and the logs of the nodes that used it.
pub struct Home {
    name: &'static str,
    dir: Arc<TempDir>,
    starts: Cell<u32>,
    settings: Vec<(&'static str, String)>,
    playbook: Option<PathBuf>,
    http: String,
}

impl Home {
    pub fn new() -> Self {
        Home::with(&[])
    }

    /// Creates an empty home whose nodes run with these `RAPPORT_` variables.
    pub fn with(settings: &[(&'static str, &str)]) -> Self {
        Home::named("n1", settings)
    }

    /// Like [`Self::with`], with a node name.
    pub fn named(name: &'static str, settings: &[(&'static str, &str)]) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let settings = settings.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        let starts = Cell::new(0);
        let playbook = Some(playbook_dir());
        let http = "127.0.0.1:0".to_owned();
        Home { name, dir: Arc::new(dir), starts, settings, playbook, http }
    }

    /// Sets a fixed HTTP address, so that a node can be called before it logs its port.
    pub fn listening_at(self, http: String) -> Self {
        Home { http, ..self }
    }

    /// Replaces the default initial playbook.
    pub fn with_playbook(self, playbook: PathBuf) -> Self {
        Home { playbook: Some(playbook), ..self }
    }

    /// Starts nodes without `--playbook`.
    pub fn without_playbook(self) -> Self {
        Home { playbook: None, ..self }
    }

    /// The same directory for nodes that run with some settings changed.
    pub fn with_settings(&self, settings: &[(&'static str, &str)]) -> Self {
        let changed = settings.iter().map(|(name, value)| (*name, (*value).to_owned()));
        let settings = self.settings.iter().cloned().chain(changed).collect();
        let dir = Arc::clone(&self.dir);
        let playbook = self.playbook.clone();
        let http = self.http.clone();
        Home { name: self.name, dir, starts: Cell::new(100), settings, playbook, http }
    }

    /// An empty directory for a node of another name with the same settings.
    pub fn sibling(&self, name: &'static str) -> Self {
        let settings: Vec<_> = self.settings().collect();
        Home::named(name, &settings)
    }

    /// The node name.
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// The nodes' environment variables.
    pub fn settings(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.settings.iter().map(|(name, value)| (*name, value.as_str()))
    }

    /// The home directory, which tests may also use for their own files.
    pub fn path(&self) -> &Path {
        self.dir.path()
    }

    /// Starts a node here, and waits until it is ready and the playbook is active.
    pub fn start(&self) -> Node {
        self.spawn().until_ready()
    }

    /// Starts a node that is expected to exit, and returns its exit code and log.
    pub fn start_expecting_exit(&self) -> (Option<i32>, String) {
        self.spawn().wait_for_exit()
    }

    /// Starts a node here that may never be ready. The setting `RAPPORT_BIN` selects another build.
    pub fn spawn(&self) -> Node {
        let program = self.settings().filter(|(name, _)| *name == "RAPPORT_BIN").last();
        self.spawn_command(
            binary::command_for(program.map_or_else(binary::path, |(_, path)| path.into()))
                .envs([("RAPPORT_DEADLINE_MS", DEADLINE_MS), (LEASE, "patient")])
                .envs(requested_threads().map(|count| ("RAPPORT_THREAD_COUNT", count.to_string())))
                .args(["node", "--node-id", self.name, "--http", &self.http, "--data-dir"])
                .arg(self.dir.path().join("data"))
                .args(
                    self.playbook
                        .iter()
                        .flat_map(|playbook| [OsStr::new("--playbook"), playbook.as_os_str()]),
                ),
        )
    }

    /// Like [`Self::spawn`], with the caller's command line.
    pub fn spawn_command(&self, command: &mut Command) -> Node {
        let start = self.starts.replace(self.starts.get() + 1);
        let log = self.dir.path().join(format!("node-{start}.log"));
        let child = command
            .env("RAPPORT_LOG_FORMAT", "json")
            .envs(self.settings.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(File::create(&log).expect("a log file"))
            .spawn()
            .expect("rapport starts");
        Node { child, log, client: Client::new("http://nowhere"), _dir: Arc::clone(&self.dir) }
    }
}

/// The playbook of these tests.
pub fn playbook_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("it/playbook")
}

/// A running node. Killed when dropped.
pub struct Node {
    child: Child,
    log: PathBuf,
    client: Client,
    /// Keeps the directory alive even if the test drops the `Home`.
    _dir: Arc<TempDir>,
}

impl Node {
    /// Waits until the node is ready and the playbook is active.
    pub fn until_ready(self) -> Self {
        let mut node = self.until_listening();
        until("the node to be ready", || {
            node.assert_running();
            node.client.try_get("/readyz").ok().filter(|reply| reply.status == 200)
        });
        node
    }

    /// A client for this node. Clone it for use in other threads.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Waits until the node listens for HTTP, whether or not it is ready.
    pub fn until_listening(mut self) -> Node {
        self.client = Client::new(&format!("http://{}", self.reported_address()));
        self
    }

    /// Waits until `/readyz` returns 503 with a detail that contains all `fragments`.
    pub fn until_not_ready(&self, fragments: &[&str]) {
        until(&format!("/readyz to say {fragments:?}"), || {
            let reply = self.client.try_get("/readyz").ok().filter(|reply| reply.status == 503)?;
            let detail = reply.json()["detail"].as_str().unwrap_or_default().to_owned();
            fragments.iter().all(|fragment| detail.contains(fragment)).then_some(())
        });
    }

    /// The base URL, such as `http://127.0.0.1:4711`.
    pub fn server(&self) -> &str {
        self.client.server()
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub fn kill(mut self) {
        self.kill_and_wait();
    }

    /// Waits for the node to exit, and returns its exit code and log.
    pub fn wait_for_exit(mut self) -> (Option<i32>, String) {
        let status = until("the node to end by itself", || self.child.try_wait().expect("our own child"));
        (status.code(), self.log())
    }

    /// Sends SIGTERM and returns the exit status.
    pub fn terminate(mut self) -> ExitStatus {
        let pid = self.child.id();
        assert!(send_signal("-TERM", pid), "SIGTERM reached {pid}");
        let deadline = Deadline::after_s(60);
        loop {
            match self.child.try_wait().expect("our own child") {
                Some(status) => return status,
                None => deadline.pause("the node to stop after SIGTERM"),
            }
        }
    }

    /// The node's log so far.
    pub fn log(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.log).unwrap_or_default()).into_owned()
    }

    /// Reads the OS-assigned address from the log.
    fn reported_address(&mut self) -> String {
        until("the node to say where it listens", || {
            self.assert_running();
            let listening = |line: &str| {
                let line: Json = serde_json::from_str(line).ok()?;
                (line["message"] == "listening").then(|| line["address"].as_str().map(str::to_owned))?
            };
            self.log().lines().find_map(listening)
        })
    }

    fn assert_running(&mut self) {
        if let Some(status) = self.child.try_wait().expect("our own child") {
            panic!("the node ended by itself, {status}");
        }
    }

    fn kill_and_wait(&mut self) {
        // An error means that the process has already exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.kill_and_wait();
        if std::thread::panicking() {
            let log = self.log();
            let lines: Vec<&str> = log.lines().collect();
            let last = &lines[lines.len().saturating_sub(LOG_LINES_SHOWN)..];
            eprintln!("the node's log ends:\n{}", last.join("\n"));
        }
    }
}

/// A free port below the ephemeral range, so that it is still free when a node restarts.
///
/// Other tests, in this process or another, do not get it: the UDP port of that number stays bound as a reservation.
pub fn free_port() -> u16 {
    free_ports(1)
}

/// The first of `count` consecutive ports that are free and reserved, like that of [`free_port`].
pub fn free_ports(count: u16) -> u16 {
    let mut ports = (10_000..19_000).cycle().skip(std::process::id() as usize * 61 % 9_000).take(9_000);
    let reserve = |port: u16| {
        let reservation = UdpSocket::bind(("127.0.0.1", port));
        let is_free = reservation.is_ok() && TcpListener::bind(("127.0.0.1", port)).is_ok();
        std::mem::forget(reservation);
        is_free
    };
    ports.find(|first| (*first..first + count).all(reserve)).expect("a free port")
}

/// `RAPPORT_TEST_THREADS`: the `thread_count` of nodes whose test chooses none.
pub fn requested_threads() -> Option<usize> {
    Some(std::env::var("RAPPORT_TEST_THREADS").ok()?.parse().expect("RAPPORT_TEST_THREADS is a number"))
}
