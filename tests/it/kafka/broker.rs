//! A Kafka broker of a test's own, to be killed and started again, and a reader of its topics: Kafka's, not ours.

use crate::harness::send_signal;
use crate::harness::wait::{Deadline, until};
use serde_json::Value as Json;
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

/// A key, and a value or a tombstone.
pub type RawRecord = (String, Option<Vec<u8>>);

/// A broker, ended when dropped.
pub struct Broker {
    pub address: String,
    /// Where it asks for a name and a password.
    pub guarded: String,
    work: PathBuf,
}

impl Broker {
    /// Starts one. A test that calls this begins with `needs!("kafka")`.
    pub fn start() -> Broker {
        static STARTED: AtomicU32 = AtomicU32::new(0);
        let name = format!("broker-{}-{}", STARTED.fetch_add(1, Ordering::Relaxed), std::process::id());
        let work = workspace().join("target/kafka").join(name);
        let mut broker = Broker { address: String::new(), guarded: String::new(), work };
        broker.address = broker.serve();
        let (host, port) = broker.address.split_once(':').expect("host and port");
        broker.guarded = format!("{host}:{}", port.parse::<u16>().expect("a port") + 2);
        broker
    }

    /// SIGKILL; waits until it is gone.
    pub fn kill(&self) {
        let pid = self.pid().expect("the broker's pid");
        assert!(send_signal("-KILL", &pid), "SIGKILL reached {pid}");
        let deadline = Deadline::after_s(60);
        while Path::new(&format!("/proc/{pid}")).exists() {
            deadline.pause("the broker to be gone");
        }
    }

    /// Starts it again after a kill, at the same address and with what it had.
    pub fn start_again(&self) {
        assert_eq!(self.serve(), self.address);
    }

    /// Makes a topic, with further words of Kafka's tool.
    pub fn make_topic(&self, topic: &str, more: &[&str]) {
        let made = self.tool("TopicCommand").args(["--create", "--topic", topic]).args(more).output();
        let made = made.expect("the tool runs");
        assert!(made.status.success(), "{topic}: {}", String::from_utf8_lossy(&made.stdout));
    }

    /// Writes records to a topic: a line for each, with headers, key and value and tabs between them.
    pub fn write(&self, topic: &str, lines: &str) {
        let parsed = ["parse.headers=true", "parse.key=true"].map(|parsed| ["--reader-property", parsed]);
        let mut tool = self.tool("ConsoleProducer");
        tool.args(["--topic", topic]).args(parsed.as_flattened()).stdin(Stdio::piped());
        let mut writing =
            tool.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("the writer starts");
        writing.stdin.take().expect("a pipe").write_all(lines.as_bytes()).expect("written");
        let written = writing.wait_with_output().expect("the writer ends");
        assert!(written.status.success(), "{topic}: {}", String::from_utf8_lossy(&written.stderr));
    }

    /// Makes topics of one partition, and writes binary records to them.
    pub fn write_bytes(&self, topics: &[(&str, Vec<RawRecord>)]) {
        let mut java = Command::new("java");
        java.args(["-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp"])
            .arg(libraries().join("*"));
        java.arg(workspace().join("tests/servers/kafka/WriteBytes.java")).arg(&self.address);
        let mut writing =
            java.stdin(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the writer starts");
        let mut input = writing.stdin.take().expect("a pipe");
        for (topic, records) in topics {
            for (key, value) in records {
                let value = value.as_ref().map_or_else(|| "-".to_owned(), hex::encode);
                writeln!(input, "{topic}\t{key}\t{value}").expect("written");
            }
        }
        drop(input);

        let written = writing.wait_with_output().expect("the writer ends");
        assert!(written.status.success(), "{}", String::from_utf8_lossy(&written.stderr));
    }

    /// Rewinds a group to the start of a topic. None of its members may be running.
    pub fn reset_offsets(&self, group: &str, topic: &str) {
        until("the group to be empty and set back", || {
            let mut tool = self.tool("consumer.group.ConsumerGroupCommand");
            tool.args(["--group", group, "--topic", topic, "--reset-offsets", "--to-earliest", "--execute"]);
            let output = tool.output().expect("the tool runs");
            let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
            (stdout.contains(topic) && !stdout.contains("Error")).then_some(())
        });
    }

    /// Deletes all records of a topic, as its retention would.
    pub fn delete_records(&self, topic: &str, partition_count: usize) {
        let partition = |number| serde_json::json!({"topic": topic, "partition": number, "offset": -1});
        let partitions = (0..partition_count).map(partition).collect::<Vec<_>>();
        let file = self.work.join("deleted.json");
        std::fs::write(&file, serde_json::json!({"version": 1, "partitions": partitions}).to_string())
            .unwrap();
        let deleted = self
            .tool("DeleteRecordsCommand")
            .arg("--offset-json-file")
            .arg(file)
            .output()
            .expect("the tool runs");
        assert!(deleted.status.success(), "{topic}: {}", String::from_utf8_lossy(&deleted.stderr));
    }

    /// Reads a topic from its beginning on.
    pub fn read(&self, topic: &str) -> Reader {
        let file = self.work.join(format!("{topic}.records"));
        let shown = ["print.key=true", "print.headers=true"].map(|shown| ["--formatter-property", shown]);
        let reading = self
            .tool("consumer.ConsoleConsumer")
            .args(["--topic", topic, "--from-beginning"])
            .args(shown.as_flattened())
            .stdout(File::create(&file).expect("a file"))
            .stderr(Stdio::null())
            .spawn();
        Reader { reading: reading.expect("the reader starts"), file }
    }

    fn tool(&self, name: &str) -> Command {
        let mut tool = Command::new(workspace().join("tests/servers/kafka/tool"));
        tool.arg(libraries()).args([name, "--bootstrap-server", &self.address]).stdin(Stdio::null());
        tool
    }

    fn serve(&self) -> String {
        let serve = workspace().join("tests/servers/kafka/serve");
        let served = Command::new(serve).arg(libraries()).arg(&self.work).output().expect("serve runs");
        assert!(served.status.success(), "{}", String::from_utf8_lossy(&served.stderr));
        String::from_utf8(served.stdout).expect("an address").trim().to_owned()
    }

    fn pid(&self) -> Option<String> {
        fs::read_to_string(self.work.join("pid")).ok().map(|pid| pid.trim().to_owned())
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        if let Some(pid) = self.pid() {
            // It may have ended already.
            send_signal("-KILL", pid);
        }
        let _ = fs::remove_dir_all(&self.work);
    }
}

/// One record of a topic.
#[derive(Clone, Debug)]
pub struct Record {
    pub key: String,
    headers: Vec<(String, String)>,
    /// Its value.
    pub body: Json,
}

impl Record {
    /// A header, or nothing.
    pub fn header(&self, name: &str) -> &str {
        self.headers.iter().find(|(known, _)| known == name).map_or("", |(_, value)| value)
    }

    /// `NAME:VALUE,NAME:VALUE`, the key and the value, with tabs between them.
    fn parse(line: &str) -> Option<Record> {
        let mut parts = line.splitn(3, '\t');
        let headers = parts.next()?.split(',').filter_map(|header| header.split_once(':'));
        let headers = headers.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let key = parts.next()?.to_owned();
        let body = serde_json::from_str(parts.next()?).ok()?;
        Some(Record { key, headers, body })
    }
}

/// Somebody who reads a topic; ended when dropped.
pub struct Reader {
    reading: Child,
    file: PathBuf,
}

impl Reader {
    /// Waits until the records read satisfy `all`, and returns them.
    pub fn until_read<'a>(&self, description: &str, all: impl Fn(&[Record]) -> bool + 'a) -> Vec<Record> {
        until(description, || {
            let text = fs::read_to_string(&self.file).expect("what was read");
            let whole = text.rsplit_once('\n').map_or("", |(whole, _)| whole);
            let records: Vec<Record> =
                whole.lines().map(|line| Record::parse(line).unwrap_or_else(|| panic!("{line}"))).collect();
            all(&records).then_some(records)
        })
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.reading.kill();
        let _ = self.reading.wait();
    }
}

fn libraries() -> PathBuf {
    workspace().join("target/kafka/lib")
}

fn workspace() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace")
}
