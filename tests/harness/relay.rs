//! A mail relay on loopback: `tests/servers/relay/relay.py`.

use super::node::free_port;
use super::{tools, until};
use serde_json::Value as Json;
use std::fs::{self, File};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// A relay process, killed when dropped. Its tests begin with `needs!("pip3")`.
pub struct Relay {
    child: Child,
    mails: PathBuf,
    pub port: u16,
}

impl Relay {
    /// `tls` is `none`, `starttls` or `implicit`. For the last two, `dir` has the files of [`tools::certificates`].
    pub fn start(tls: &str, dir: &Path) -> Relay {
        let tool = tools::pip_install("servers/relay");
        let port = free_port();
        let mails = dir.join("mails");
        let child = Command::new("python3")
            .arg(tool.join("relay.py"))
            .args([&port.to_string(), tls])
            .arg(dir)
            .stdout(File::create(&mails).expect("a file"))
            .stderr(Stdio::null())
            .spawn()
            .expect("Python runs");
        let relay = Relay { child, mails, port };
        until("the relay to listen", || TcpStream::connect(("127.0.0.1", port)).ok());
        relay
    }

    /// The mails received so far.
    pub fn mails(&self) -> Vec<Json> {
        let text = fs::read_to_string(&self.mails).expect("text");
        let lines = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
        lines.map(|line| serde_json::from_str(line).expect("JSON")).collect()
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        // An error means that it has ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
