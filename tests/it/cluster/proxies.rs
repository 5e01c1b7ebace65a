//! Proxies that simulate network partitions. Each node is reached through its proxy, which learns the caller's identity.
//!
//! A cut link drops data silently, without closing the connection. When it heals, connections that lost data are closed. Latency
//! is not simulated.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{sleep, spawn};
use std::time::Duration;

/// A node's first frame is far shorter.
const HELLO_BYTES_MAX: usize = 4_096;

/// Which nodes reach each other: those of the same group, unless their link is cut. Everybody is in group 0 at first.
#[derive(Default)]
pub struct Cuts {
    groups: Mutex<BTreeMap<String, u32>>,
    links: Mutex<Vec<BTreeSet<String>>>,
    /// The bytes a second of each connection; 0 is unlimited.
    bandwidth: AtomicUsize,
}

impl Cuts {
    /// From now on these reach each other and nobody else.
    pub fn isolate(&self, names: &[&str]) {
        let mut groups = self.groups.lock().unwrap();
        let next = groups.values().max().copied().unwrap_or(0) + 1;
        groups.extend(names.iter().map(|name| ((*name).to_owned(), next)));
    }

    /// From now on these two do not reach each other.
    pub fn cut_link(&self, left: &str, right: &str) {
        self.links.lock().unwrap().push([left.to_owned(), right.to_owned()].into());
    }

    /// Limits each connection in each direction, as its fair share of a congested network would.
    pub fn limit_bandwidth(&self, bytes_per_second: usize) {
        self.bandwidth.store(bytes_per_second, Ordering::Release);
    }

    fn transmission_time(&self, bytes: usize) -> Duration {
        let micros = (bytes * 1_000_000).checked_div(self.bandwidth.load(Ordering::Acquire));
        Duration::from_micros(micros.unwrap_or(0) as u64)
    }

    /// Everybody reaches everybody.
    pub fn heal(&self) {
        self.groups.lock().unwrap().clear();
        self.links.lock().unwrap().clear();
    }

    fn are_apart(&self, left: &str, right: &str) -> bool {
        let groups = self.groups.lock().unwrap();
        let is_cut =
            self.links.lock().unwrap().iter().any(|link| link.contains(left) && link.contains(right));
        is_cut || groups.get(left).unwrap_or(&0) != groups.get(right).unwrap_or(&0)
    }
}

/// The way to one node. Its threads end with the test's process.
pub struct PeerProxy {
    address: String,
}

impl PeerProxy {
    /// A way to the node of this name, which listens at `peer`.
    pub fn start(name: &'static str, peer: &str, cuts: &Arc<Cuts>) -> PeerProxy {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let peer = peer.to_owned();
        let cuts = Arc::clone(cuts);
        spawn(move || {
            for caller in listener.incoming().flatten() {
                let peer = peer.clone();
                let cuts = Arc::clone(&cuts);
                spawn(move || {
                    // Both ends see the connection close, whatever the cause.
                    let _ = connect(caller, &peer, name, &cuts);
                });
            }
        });
        PeerProxy { address }
    }

    /// Where it begins.
    pub fn address(&self) -> &str {
        &self.address
    }
}

fn connect(mut caller: TcpStream, peer: &str, name: &'static str, cuts: &Arc<Cuts>) -> std::io::Result<()> {
    caller.set_nodelay(true)?;
    let hello = first_frame(&mut caller)?;
    let from = sender_name(&hello).ok_or(std::io::ErrorKind::InvalidData)?;
    if cuts.are_apart(&from, name) {
        // Nobody answers, until the caller has had enough.
        let _ = std::io::copy(&mut caller, &mut std::io::sink());
        return Ok(());
    }
    let mut node = TcpStream::connect(peer)?;
    node.set_nodelay(true)?;
    node.write_all(&hello)?;
    let back = (node.try_clone()?, caller.try_clone()?);
    let forth = (caller, node);
    let cuts = Arc::clone(cuts);
    let from = Arc::new(from);
    let is_cut = {
        let cuts = Arc::clone(&cuts);
        let from = Arc::clone(&from);
        move || cuts.are_apart(&from, name)
    };
    let other_way = spawn({
        let is_cut = is_cut.clone();
        let cuts = Arc::clone(&cuts);
        move || forward(back.0, back.1, &cuts, is_cut)
    });
    forward(forth.0, forth.1, &cuts, is_cut);
    let _ = other_way.join();
    Ok(())
}

/// Carries bytes while the two reach each other; what was swallowed ends the connection as soon as they do again.
fn forward(mut from: TcpStream, mut to: TcpStream, cuts: &Cuts, is_cut: impl Fn() -> bool) {
    let mut bytes = [0; 16 << 10];
    let mut swallowed = false;
    while let Ok(count) = from.read(&mut bytes)
        && count > 0
    {
        sleep(cuts.transmission_time(count));
        match (is_cut(), swallowed) {
            (true, _) => swallowed = true,
            (false, true) => break,
            (false, false) if to.write_all(&bytes[..count]).is_err() => break,
            (false, false) => {}
        }
    }
    for end in [from, to] {
        // An error means that it is closed already.
        let _ = end.shutdown(Shutdown::Both);
    }
}

/// Four bytes of length, then so many bytes.
fn first_frame(caller: &mut TcpStream) -> std::io::Result<Vec<u8>> {
    let mut frame = vec![0; 4];
    caller.read_exact(&mut frame)?;
    let length = u32::from_be_bytes([frame[0], frame[1], frame[2], frame[3]]) as usize;
    if length > HELLO_BYTES_MAX {
        return Err(std::io::ErrorKind::InvalidData.into());
    }
    frame.resize(4 + length, 0);
    caller.read_exact(&mut frame[4..])?;
    Ok(frame)
}

/// The node's name in its greeting: a short MessagePack text behind the key `node`.
fn sender_name(hello: &[u8]) -> Option<String> {
    const KEY: &[u8] = b"\xa4node";
    let at = hello.windows(KEY.len()).position(|window| window == KEY)? + KEY.len();
    let length = usize::from(*hello.get(at)? & 0x1f);
    let name = hello.get(at + 1..at + 1 + length)?;
    String::from_utf8(name.to_vec()).ok()
}

#[test]
fn peer_is_identified_by_its_handshake_and_isolated_from_other_groups() {
    assert_eq!(
        sender_name(b"\0\0\0\x1e\x81\xa5Hello\x82\xa8protocol\x01\xa4node\xa2n2").as_deref(),
        Some("n2")
    );
    assert_eq!(sender_name(b"\0\0\0\x01\xa4nod"), None);
    let cuts = Cuts::default();
    assert!(!cuts.are_apart("a", "b"));
    cuts.isolate(&["a", "b"]);
    assert!(cuts.are_apart("a", "c") && !cuts.are_apart("a", "b"));
    cuts.isolate(&["a"]);
    assert!(cuts.are_apart("a", "b"));
    cuts.heal();
    assert!(!cuts.are_apart("a", "c"));
}
