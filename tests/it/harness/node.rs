//! A node in a process of its own, and the directory it lives in.
//!
//! A [`Home`] outlives its nodes: what one of them acknowledged, the next has to know.

use super::binary;
use super::client::Client;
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
    /// An empty one.
    pub fn new() -> Self {
        Home::with(&[])
    }

    /// An empty one whose nodes run with these `RAPPORT_` variables.
    pub fn with(settings: &[(&'static str, &str)]) -> Self {
        Home::named("n1", settings)
    }

    /// An empty one for a node of this name.
    pub fn named(name: &'static str, settings: &[(&'static str, &str)]) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let settings = settings.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        let (starts, playbook, http) = (Cell::new(0), Some(playbook_dir()), "127.0.0.1:0".to_owned());
        Home { name, dir: Arc::new(dir), starts, settings, playbook, http }
    }

    /// Its nodes listen here, so that they can be asked before they say that they have started.
    pub fn listening_at(self, http: String) -> Self {
        Home { http, ..self }
    }

    /// Its nodes begin with another playbook than that of the tests.
    pub fn playing(self, playbook: PathBuf) -> Self {
        Home { playbook: Some(playbook), ..self }
    }

    /// Its nodes are given no playbook.
    pub fn playing_on(self) -> Self {
        Home { playbook: None, ..self }
    }

    /// The same directory for nodes that run with some settings changed.
    pub fn with_settings(&self, settings: &[(&'static str, &str)]) -> Self {
        let changed = settings.iter().map(|(name, value)| (*name, (*value).to_owned()));
        let settings = self.settings.iter().cloned().chain(changed).collect();
        let (dir, playbook, http) = (Arc::clone(&self.dir), self.playbook.clone(), self.http.clone());
        Home { name: self.name, dir, starts: Cell::new(100), settings, playbook, http }
    }

    /// An empty directory for a node of another name with the same settings.
    pub fn elsewhere(&self, name: &'static str) -> Self {
        let settings: Vec<_> = self.settings().collect();
        Home::named(name, &settings)
    }

    /// The name of its nodes.
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// The variables that its nodes run with.
    pub fn settings(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.settings.iter().map(|(name, value)| (*name, value.as_str()))
    }

    /// A place for the test's own files.
    pub fn path(&self) -> &Path {
        self.dir.path()
    }

    /// Starts a node here, and waits until it is ready and the playbook is active.
    pub fn start(&self) -> Node {
        self.spawn().until_ready()
    }

    /// Starts a node here that has to end by itself: its exit code, and what it said.
    pub fn start_in_vain(&self) -> (Option<i32>, String) {
        self.spawn().ends()
    }

    /// Starts a node here that may never be ready. The setting `RAPPORT_BIN` selects another build.
    pub fn spawn(&self) -> Node {
        let start = self.starts.replace(self.starts.get() + 1);
        let log = self.dir.path().join(format!("node-{start}.log"));
        let program = self.settings().filter(|(name, _)| *name == "RAPPORT_BIN").last();
        let child = binary::command_of(program.map_or_else(binary::path, |(_, path)| path.into()))
            .args(["node", "--node-id", self.name, "--http", &self.http, "--data-dir"])
            .arg(self.dir.path().join("data"))
            .args(self.playbook.iter().flat_map(|playbook| [OsStr::new("--playbook"), playbook.as_os_str()]))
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
    /// Its directory stays as long as it runs, also when the test lets go of its home.
    _dir: Arc<TempDir>,
}

impl Node {
    /// Waits until the node is ready and the playbook is active.
    pub fn until_ready(self) -> Self {
        let mut node = self.listening();
        until("the node to be ready", || {
            node.assert_running();
            node.client.try_get("/readyz").ok().filter(|reply| reply.status == 200)
        });
        node
    }

    /// Asks this node. To be cloned by threads.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// The same node once it answers HTTP, ready or not.
    pub fn listening(mut self) -> Node {
        self.client = Client::new(&format!("http://{}", self.reported_address()));
        self
    }

    /// Waits until `/readyz` says all of these words. They come with a 503.
    pub fn until_not_ready(&self, why: &[&str]) {
        until(&format!("/readyz to say {why:?}"), || {
            let reply = self.client.try_get("/readyz").ok().filter(|reply| reply.status == 503)?;
            let detail = reply.json()["detail"].as_str().unwrap_or_default().to_owned();
            why.iter().all(|words| detail.contains(words)).then_some(())
        });
    }

    /// Where it listens, such as `http://127.0.0.1:4711`.
    pub fn server(&self) -> &str {
        self.client.server()
    }

    /// The process.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// SIGKILL: no time to finish anything.
    pub fn kill(mut self) {
        self.end();
    }

    /// Waits until it ends by itself: its exit code, and what it said.
    pub fn ends(mut self) -> (Option<i32>, String) {
        let status = until("the node to end by itself", || self.child.try_wait().expect("our own child"));
        (status.code(), self.log())
    }

    /// SIGTERM: asks it to stop, and says how it ended.
    pub fn terminate(mut self) -> ExitStatus {
        let pid = self.child.id().to_string();
        let sent = Command::new("kill").args(["-TERM", &pid]).status().expect("kill runs");
        assert!(sent.success(), "SIGTERM reached {pid}");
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

    /// Port 0 was asked for; the log says which it became.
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

    fn end(&mut self) {
        // An error means that it has ended already, which is as good.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.end();
        if std::thread::panicking() {
            let log = self.log();
            let lines: Vec<&str> = log.lines().collect();
            let last = &lines[lines.len().saturating_sub(LOG_LINES_SHOWN)..];
            eprintln!("the node's log ends:\n{}", last.join("\n"));
        }
    }
}

/// A port below those that the system hands out by itself: a node that is started again finds it free.
///
/// Other tests, in this process or another, do not get it: the UDP port of that number stays bound as a reservation.
pub fn free_port() -> u16 {
    let mut ports = (10_000..19_000).cycle().skip(std::process::id() as usize * 61 % 9_000).take(9_000);
    let reserve = |port: &u16| {
        let reservation = UdpSocket::bind(("127.0.0.1", *port));
        let is_free = reservation.is_ok() && TcpListener::bind(("127.0.0.1", *port)).is_ok();
        std::mem::forget(reservation);
        is_free
    };
    ports.find(reserve).expect("a free port")
}

#[test]
fn a_node_keeps_its_directory_when_its_home_is_dropped() {
    let node = Home::new().spawn().until_ready();
    assert!(node.log().contains("listening"), "{}", node.log());
}
