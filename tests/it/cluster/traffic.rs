//! Simulated channels that call a cluster continuously and record the responses. Each has its own customer, and all share one
//! more.

use crate::durability::decision_body;
use crate::harness::client::{counts, grants};
use crate::harness::wait::{Deadline, until};
use crate::harness::{Client, Node, event};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{JoinHandle, spawn};
use std::time::Duration;

/// Channels that talk at once.
const CHANNELS: usize = 4;
/// Every so many events a contact is asked for: far more than the cap allows.
const CONTACT_EVERY: i64 = 10;
/// Contacts with a customer in 30 days, by the playbook of the tests.
const CONTACTS_MAX: usize = 4;
/// The customer of whom all channels want contacts.
pub const SHARED: &str = "crowded";
/// Patience with a cluster that has to find an owner first, seconds.
const PATIENCE_S: u64 = 180;

/// Between two batches of an import; keeps the audit short.
const IMPORT_PAUSE: Duration = Duration::from_millis(200);

/// The channels.
pub struct Traffic {
    shared: Arc<Shared>,
    channels: Vec<JoinHandle<Channel>>,
}

struct Shared {
    /// The nodes by their places.
    seats: Mutex<Vec<TargetNode>>,
    answers: AtomicU64,
    stop: AtomicBool,
    failures: Mutex<Vec<String>>,
    /// Contacts with the shared customer that were promised.
    promised: Mutex<BTreeSet<String>>,
}

/// A node that may be asked, or may not.
struct TargetNode {
    client: Client,
    is_asked: bool,
    in_flight: Arc<AtomicU64>,
}

/// A channel's customer and recorded responses.
pub struct Channel {
    customer: String,
    acknowledged: i64,
    promised: BTreeSet<String>,
}

/// The responses recorded by all channels.
pub struct Observations {
    channels: Vec<Channel>,
    promised: BTreeSet<String>,
    /// Calls that were not answered with 200 at once.
    pub failures: Vec<String>,
}

impl TargetNode {
    fn new(client: Client) -> TargetNode {
        TargetNode { client, is_asked: true, in_flight: Arc::default() }
    }
}

impl Traffic {
    /// Begins to talk.
    pub fn begin<'a>(nodes: impl Iterator<Item = &'a Node>) -> Traffic {
        let seats: Vec<TargetNode> = nodes.map(|node| TargetNode::new(node.client().clone())).collect();
        let first = seats[0].client.clone();
        let shared = Arc::new(Shared {
            seats: Mutex::new(seats),
            answers: AtomicU64::new(0),
            stop: AtomicBool::new(false),
            failures: Mutex::default(),
            promised: Mutex::default(),
        });
        grant(&first, SHARED);
        let channel = |n| {
            let customer = format!("crowd{n}");
            grant(&first, &customer);
            let shared = Arc::clone(&shared);
            spawn(move || run_channel(&shared, customer, n))
        };
        Traffic { channels: (0..CHANNELS).map(channel).collect(), shared }
    }

    /// Waits for so many more answers.
    pub fn wait_for_responses(&self, count: u64) {
        let enough = self.shared.answers.load(Ordering::Acquire) + count;
        let deadline = Deadline::after_s(PATIENCE_S);
        while self.shared.answers.load(Ordering::Acquire) < enough {
            assert!(self.channels.iter().all(|channel| !channel.is_finished()), "a channel ended by itself");
            deadline.pause("the channels to be answered");
        }
    }

    /// Takes a node out of rotation, as a load balancer would. Calls in flight continue.
    pub fn avoid_node(&self, ix: usize) {
        self.shared.seats.lock().unwrap()[ix].is_asked = false;
    }

    /// Takes a node out of rotation and drains its calls, before a planned stop.
    pub fn leave_node(&self, ix: usize) {
        self.avoid_node(ix);
        let in_flight = Arc::clone(&self.shared.seats.lock().unwrap()[ix].in_flight);
        until("the node to answer what it has in hand", || {
            (in_flight.load(Ordering::Acquire) == 0).then_some(())
        });
    }

    /// A node that is ready may be asked, at this place or a new one behind all others.
    pub fn use_node(&self, ix: usize, node: &Node) {
        let client = node.client().clone();
        until("the node to be ready", || client.try_get("/readyz").ok().filter(|reply| reply.status == 200));
        let mut seats = self.shared.seats.lock().unwrap();
        if ix < seats.len() {
            seats[ix] = TargetNode::new(client);
        } else {
            seats.push(TargetNode::new(client));
        }
    }

    /// Also imports `batch(0)`, `batch(1)` and so on, until the talk ends. The thread returns the number of batches.
    pub fn import_tags(&self, batch: fn(usize) -> String) -> JoinHandle<usize> {
        let shared = Arc::clone(&self.shared);
        spawn(move || {
            let mut count = 0;
            while !shared.stop.load(Ordering::Acquire) {
                let lines = batch(count);
                let headers = [("content-type", "application/x-ndjson")];
                call_until_ok(&shared, count, |node| {
                    let reply = node.try_send("POST", "/v1/imports/tags", &headers, lines.as_bytes());
                    let reply = reply.map_err(|error| error.to_string())?;
                    // An interrupted attempt may have applied some of the rows.
                    let rows = |outcome: &str| reply.json()[outcome].as_u64().unwrap() as usize;
                    let is_applied =
                        reply.status == 200 && rows("applied") + rows("unchanged") == lines.lines().count();
                    is_applied.then_some(()).ok_or_else(|| reply.to_string())
                });
                count += 1;
                std::thread::sleep(IMPORT_PAUSE);
            }
            count
        })
    }

    /// Runs `fault`, and returns how many calls failed meanwhile. They do not count as failures.
    pub fn tolerate(&self, fault: impl FnOnce()) -> usize {
        let before = self.shared.failures.lock().unwrap().len();
        fault();
        self.shared.failures.lock().unwrap().split_off(before).len()
    }

    /// Ends the talk.
    pub fn end(self) -> Observations {
        self.shared.stop.store(true, Ordering::Release);
        let channels = self.channels.into_iter().map(|channel| channel.join().expect("no panic")).collect();
        let failures = std::mem::take(&mut *self.shared.failures.lock().unwrap());
        let promised = std::mem::take(&mut *self.shared.promised.lock().unwrap());
        Observations { channels, promised, failures }
    }
}

impl Observations {
    /// Events that were acknowledged.
    pub fn calls(&self) -> i64 {
        self.channels.iter().map(|channel| channel.acknowledged).sum()
    }

    /// Calls that failed though the store answered. A busy machine's store may fail to answer in time, of which the cluster can
    /// make nothing good; those failures say so.
    pub fn failures_of_the_cluster(&self) -> Vec<&String> {
        let is_store_failure = |failure: &str| {
            failure.contains("the store is unavailable")
                && ["timeout", "timed out", "took too long"].iter().any(|reason| failure.contains(reason))
        };
        self.failures.iter().filter(|failure| !is_store_failure(failure)).collect()
    }

    /// Who was talked about.
    pub fn customers(&self) -> impl Iterator<Item = &String> {
        self.channels.iter().map(|channel| &channel.customer)
    }

    /// Asks a node for everything: each acknowledged event counts once, the last one is the newest, and each contact that was
    /// promised is there, and none is too many.
    pub fn audit(&self, node: &Client) {
        for Channel { customer, acknowledged, promised } in &self.channels {
            let tags = node.view(customer)["tags"].clone();
            assert_eq!(tags["heard"]["value"], *acknowledged, "{customer}: none lost, none twice: {tags}");
            assert_eq!(tags["step"]["value"], *acknowledged, "{customer}: in order: {tags}");
            assert!(
                *acknowledged < 5 * CONTACT_EVERY || !promised.is_empty(),
                "{customer}: contacts were possible"
            );
            audit_contacts(node, customer, promised);
        }
        audit_contacts(node, SHARED, &self.promised);
    }
}

fn audit_contacts(node: &Client, customer: &str, promised: &BTreeSet<String>) {
    let contacts = node.contacts(customer);
    let ids: BTreeSet<&str> = contacts.iter().filter_map(|contact| contact["contact_id"].as_str()).collect();
    assert!(contacts.len() <= CONTACTS_MAX, "{customer}: a contact too many: {contacts:?}");
    let lost: Vec<&String> = promised.iter().filter(|id| !ids.contains(id.as_str())).collect();
    assert!(lost.is_empty(), "{customer}: promised and not there: {lost:?}, there are {contacts:?}");
}

/// As [`Client::grant`], of a cluster that may be looking for an owner.
fn grant(node: &Client, customer: &str) {
    let path = format!("/v1/customers/{customer}/consents");
    until("consents to be noted", || {
        let noted = node.try_json("PUT", &path, &grants());
        noted.ok().filter(|reply| reply.status == 200)
    });
}

/// One event after the other: the next when this one is acknowledged.
fn run_channel(shared: &Shared, customer: String, worker_ix: usize) -> Channel {
    let mut channel = Channel { customer, acknowledged: 0, promised: BTreeSet::new() };
    while !shared.stop.load(Ordering::Acquire) {
        let customer = &channel.customer;
        let step = channel.acknowledged + 1;
        let turn = worker_ix + step as usize;
        let body = event(&format!("e{step}"), customer, step);
        call_until_ok(shared, turn, |node| {
            let reply = node.try_json("POST", "/v1/events", &body).map_err(|error| error.to_string())?;
            if reply.status != 200 {
                return Err(reply.to_string());
            }
            let counted = counts(&reply.json());
            match counted.accepted + counted.duplicate {
                1 => Ok(()),
                // Events have individual results; one that was not accepted is retried like any failed call.
                _ => Err(reply.to_string()),
            }
        });
        if step % CONTACT_EVERY == 0 {
            let promise = contact(shared, turn, customer, &format!("r{step}"));
            let promise_of_shared = contact(shared, turn + 1, SHARED, &format!("{customer}-{step}"));
            channel.promised.extend(promise);
            shared.promised.lock().unwrap().extend(promise_of_shared);
        }
        channel.acknowledged = step;
        shared.answers.fetch_add(1, Ordering::AcqRel);
    }
    channel
}

/// Wants a contact; its id if one was promised.
fn contact(shared: &Shared, turn: usize, customer: &str, request: &str) -> Option<String> {
    let path = format!("/v1/customers/{customer}/decisions");
    call_until_ok(shared, turn, |node| {
        let reply =
            node.try_json("POST", &path, &decision_body(request)).map_err(|error| error.to_string())?;
        if reply.status != 200 {
            return Err(reply.to_string());
        }
        Ok(reply.json()["items"][0]["contact_id"].as_str().map(str::to_owned))
    })
}

/// Asks nodes in turn until one answers; notes those that did not.
fn call_until_ok<T>(shared: &Shared, turn: usize, mut call: impl FnMut(&Client) -> Result<T, String>) -> T {
    let deadline = Deadline::after_s(PATIENCE_S);
    for turn in turn.. {
        let (node, in_flight) = {
            let seats = shared.seats.lock().unwrap();
            let there: Vec<&TargetNode> = seats.iter().filter(|seat| seat.is_asked).collect();
            let seat = there[turn % there.len()];
            seat.in_flight.fetch_add(1, Ordering::AcqRel);
            (seat.client.clone(), Arc::clone(&seat.in_flight))
        };
        let answer = call(&node);
        in_flight.fetch_sub(1, Ordering::AcqRel);
        match answer {
            Ok(answer) => return answer,
            Err(reason) => shared.failures.lock().unwrap().push(reason),
        }
        deadline.pause("a node to answer");
    }
    unreachable!("turns never end")
}
