//! The commands that a visitor types into the demo's terminal. They do to a node of its cluster what `kill -9` and `rapport node` do to a process.

use super::nodes::{NODES_MAX, Nodes};
use crate::error::Failure;
use crate::interrupt::Interrupt;
use crate::output::{Table, print};
use node::BackgroundNode;
use node::harness::TestCluster;
use std::collections::BTreeSet;
use std::io::{BufRead, IsTerminal, Read};
use std::sync::mpsc::{self, SyncSender};
use std::thread;
use std::time::Duration;

const USAGE: &str = "Type `kill n1` or `start n1` here to crash or restart a node, or `start` to add one.";
/// How often to check for Ctrl-C, and whether a demo in the background has come to the foreground.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A longer line is read in pieces.
const LINE_BYTES_MAX: u64 = 1_024;

enum Input {
    Line(String),
    Started(usize, Result<BackgroundNode, Failure>),
}

/// The nodes of a cluster, how to operate it, and how it differs from a real one. `None` for a standalone node.
pub fn introduction(nodes: &Nodes) -> Option<String> {
    let server = nodes.addresses().into_iter().next().filter(|_| nodes.is_cluster())?;
    let mut table = Table::new(&["Node", "Address"]);
    for (number, address) in nodes.addresses_by_number().into_iter().enumerate() {
        let address = address.map_or_else(|| "not running".to_owned(), |address| format!("http://{address}"));
        table.row([TestCluster::node_id(number), address]);
    }

    Some(format!(
        "\nThese nodes form a Raft cluster, and each serves every customer:\n\n{}\n\n\
         Unlike in production, they share one process, clock, embedded store and set of metrics, so more nodes add no capacity.\n\
         Try `rapport node list --server http://{server}` in another terminal.\n{USAGE}",
        table.indented(4)
    ))
}

/// Runs a cluster's commands from the standard input, and returns at Ctrl-C. The end of the input stops nothing.
pub fn serve(nodes: &Nodes, interrupt: &Interrupt) {
    if !nodes.is_cluster() {
        return interrupt.wait();
    }

    let (sender, inputs) = mpsc::sync_channel(0);
    let line_sender = sender.clone();
    thread::spawn(move || read_lines(&line_sender));

    let mut terminal = Terminal { nodes, sender, starting: BTreeSet::new() };
    while !interrupt.is_raised() {
        let reply = match inputs.recv_timeout(POLL_INTERVAL) {
            Ok(Input::Line(line)) => terminal.run(&line),
            Ok(Input::Started(number, result)) => terminal.finish_start(number, result),
            Err(_) => continue,
        };
        print(&reply);
    }
}

struct Terminal<'a> {
    nodes: &'a Nodes,
    sender: SyncSender<Input>,
    /// The nodes that wait to be admitted.
    starting: BTreeSet<usize>,
}

impl Terminal<'_> {
    fn run(&mut self, line: &str) -> String {
        let addresses = self.nodes.addresses_by_number();
        let count = addresses.len();
        let words = Vec::from_iter(line.split_whitespace());
        let next_name = TestCluster::node_id(count);
        let (command, name) = match words[..] {
            [command @ ("kill" | "start"), name] => (command, name),
            ["start"] => ("start", next_name.as_str()),
            _ => return USAGE.to_owned(),
        };

        let Some(number) = (0..=count).find(|number| TestCluster::node_id(*number) == name) else {
            return format!("There is no such node. The nodes are n0 to n{}.", count - 1);
        };
        if self.starting.contains(&number) {
            return format!("{name} is starting. The cluster admits it once most of its nodes are running.");
        }

        let is_running = addresses.get(number).is_some_and(Option::is_some);
        match (command, is_running) {
            ("kill", true) => {
                self.nodes.kill(number);
                format!(
                    "Killed {name}. If most nodes are still running, they take over its shards when its lease ends."
                )
            }
            ("kill", false) => format!("{name} is not running."),
            (_, true) => format!("{name} is already running."),
            (_, false) if number >= usize::from(NODES_MAX) => {
                format!("The demo runs at most {NODES_MAX} nodes.")
            }
            (_, false) => {
                let sender = self.sender.clone();
                self.starting.insert(number);
                self.nodes
                    .launch(number, count, move |result| drop(sender.send(Input::Started(number, result))));
                format!("Starting {name}...")
            }
        }
    }

    fn finish_start(&mut self, number: usize, result: Result<BackgroundNode, Failure>) -> String {
        self.starting.remove(&number);
        let name = TestCluster::node_id(number);
        match result {
            Ok(node) => {
                let address = node.address();
                self.nodes.insert(number, node);
                format!("Started {name} at http://{address}.")
            }
            Err(failure) => format!("Could not start {name}: {failure}"),
        }
    }
}

/// Sends the lines of the standard input that are not blank, until it ends or fails.
fn read_lines(sender: &SyncSender<Input>) {
    loop {
        while is_background_job() {
            thread::sleep(POLL_INTERVAL);
        }

        let mut bytes = Vec::new();
        let Ok(1..) = std::io::stdin().lock().take(LINE_BYTES_MAX).read_until(b'\n', &mut bytes) else {
            return;
        };

        let line = String::from_utf8_lossy(&bytes).trim().to_owned();
        if !line.is_empty() && sender.send(Input::Line(line)).is_err() {
            return;
        }
    }
}

/// Whether reading the terminal would suspend the process, as after `rapport demo &`. Known only on Linux.
fn is_background_job() -> bool {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let fields = Vec::from_iter(stat.rsplit(')').next().unwrap_or_default().split_whitespace());
    let [_state, _parent, group, _session, _terminal, foreground_group, ..] = fields[..] else {
        return false;
    };

    std::io::stdin().is_terminal() && foreground_group != "-1" && foreground_group != group
}
