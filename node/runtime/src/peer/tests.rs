//! Frame encoding, and two nodes on loopback with a healthy, faulty, slow or absent peer.

use super::frame::{
    self, CallOutcome, Frame, Hello, OwnerHint, PROTOCOL, PeerCall, PeerResponse, RoutedCall,
};
use super::handshake::Handshake;
use super::tls::Tls;
use super::{PeerError, PeerHandler, PeerLimits, Peers};
use crate::call_error::CallError;
use crate::routing::Priority;
use actors::serving::call::CallResponse;
use actors::serving::creation::Creation;
use actors::serving::error::TurnError;
use bytes::Bytes;
use cluster::id::ClusterId;
use cluster::view::View;
use cluster::{Epoch, Lease, NodeId, Placement, ShardCount};
use engine::inputs::event::Event;
use engine::turn::{Command, Reply};
use futures_util::future::BoxFuture;
use futures_util::{SinkExt, StreamExt};
use parking_lot::RwLock;
use playbook::base::command_error::CommandError;
use playbook::base::customer_id::CustomerId;
use playbook::{Timestamp, Value};
use proptest::prelude::*;
use serde_json::{Value as Json, json};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, timeout};

const PATIENCE: Duration = Duration::from_secs(20);
const BOUNDS: PeerLimits = PeerLimits { in_flight_max: 8, frame_bytes_max: 64 << 10, thread_count: 2 };

fn node(name: &str) -> NodeId {
    NodeId::new(name).expect("a name")
}

fn customer(name: &str) -> CustomerId {
    CustomerId::new(name).expect("an id")
}

pub(super) fn call(text: &str) -> PeerCall {
    let data = Value::Map([("text".to_owned(), Value::Text(text.to_owned()))].into());
    let at = Some(Timestamp::from_ms(7));
    let event = Event { id: "e1".into(), source: "/t".into(), kind: "k".into(), at, data };
    PeerCall {
        creation: Creation::Allowed,
        customer: customer("ann"),
        via: None,
        traceparent: None,
        command: Arc::new(Command::Events(vec![event])),
    }
}

fn successful_outcome() -> CallOutcome {
    let refusal = CommandError { code: "unknown_tag", detail: "none".into() };
    let customer = customer("ann");
    let reply = Reply::Refused(refusal);
    CallOutcome::from_response(CallResponse {
        customer,
        reply,
        revision: 3,
        is_new_customer: false,
        shard: 4,
        epoch: 5,
    })
}

fn frames() -> Vec<Frame> {
    let hello = Hello {
        protocol: PROTOCOL,
        node: node("n1"),
        cluster: Some(9),
        time_zones: Some("2026a".into()),
        endpoints: None,
    };
    let hint = Some(OwnerHint { node: node("n2"), epoch: 8 });
    let errors = [
        CallError::Turn(TurnError::NotOwner { shard: 3 }),
        CallError::Turn(TurnError::Overloaded { queue: "the shard", retry_after_ms: 5 }),
        CallError::Turn(TurnError::MaybeApplied("x".into())),
        CallError::Stopping,
        CallError::OwnerUnreachable { shard: 1, detail: "gone".into() },
    ];
    let failed = errors.map(|error| {
        let outcome = CallOutcome::Failed { error, hint: hint.clone() };
        Frame::Response { id: u64::MAX, outcomes: vec![outcome, successful_outcome()] }
    });
    let plain = [
        Frame::Hello(hello),
        Frame::Refused("why".into()),
        Frame::Request {
            id: 1,
            timeout_ms: 2,
            calls: vec![RoutedCall::new(call("hm"), Epoch(3), Priority::Batch)],
        },
        Frame::Response { id: 1, outcomes: vec![successful_outcome()] },
        Frame::Cluster(vec![0, 255, 7]),
        Frame::Ping,
        Frame::Pong,
    ];
    plain.into_iter().chain(failed).collect()
}

#[test]
fn frames_round_trip_and_truncated_frames_do_not_decode() {
    for frame in frames() {
        let bytes = frame::encode(&frame);
        assert_eq!(frame::decode(&bytes).expect("readable"), frame);
        for end in 0..bytes.len() {
            assert!(frame::decode(&bytes[..end]).is_err(), "cut at {end}: {frame:?}");
        }
        assert!(frame::decode(&[&bytes[..], &[0]].concat()).is_err(), "something follows: {frame:?}");
    }
}

#[test]
fn wire_names_are_stable() {
    let check =
        |frame: Frame, expected: Json| assert_eq!(serde_json::to_value(&frame).expect("JSON"), expected);
    let view = PeerCall {
        creation: Creation::Allowed,
        customer: customer("ann"),
        via: None,
        traceparent: None,
        command: Arc::new(Command::View),
    };
    check(
        Frame::Request {
            id: 1,
            timeout_ms: 2,
            calls: vec![RoutedCall { epoch: 3, call: view, priority: None, activation: None }],
        },
        json!({"Ask": {"id": 1, "left_ms": 2, "calls": [
            {"epoch": 3, "asked": {"customer": "ann", "via": null, "command": "View"}}
        ]}}),
    );
    check(
        Frame::Response { id: 1, outcomes: vec![successful_outcome()] },
        json!({"Answer": {"id": 1, "outcomes": [{"Answered": {
            "customer": "ann", "revision": 3, "shard": 4, "epoch": 5,
            "reply": {"Plain": {"Refused": {"code": "unknown_tag", "detail": "none"}}}
        }}]}}),
    );
    let errors = [
        (CallError::NoPlaybook, json!("NoPlaybook")),
        (CallError::StoreUnavailable, json!("StoreAway")),
        (CallError::Stopping, json!("Stopping")),
        (CallError::NotAdmitted, json!("NotLetIn")),
        (CallError::CutOff, json!("CutOff")),
        (
            CallError::OwnerUnreachable { shard: 1, detail: "gone".into() },
            json!({"Unreached": {"shard": 1, "detail": "gone"}}),
        ),
        (TurnError::NotOwner { shard: 1 }.into(), json!({"Turn": {"NotOwner": {"shard": 1}}})),
    ];
    for (error, expected) in errors {
        let hint = Some(OwnerHint { node: node("n2"), epoch: 8 });
        check(
            Frame::Response { id: 1, outcomes: vec![CallOutcome::Failed { error, hint }] },
            json!({"Answer": {"id": 1, "outcomes": [
                {"Failed": {"error": expected, "hint": {"node": "n2", "epoch": 8}}}
            ]}}),
        );
    }
}

#[test]
fn a_value_deeper_than_any_json_is_refused_and_not_followed() {
    let mut deep = vec![0x91; 100_000];
    deep.push(0);
    assert!(frame::decode(&deep).is_err());
}

proptest! {
    #[test]
    fn no_bytes_make_the_reader_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let _ = frame::decode(&bytes);
    }

    #[test]
    fn a_damaged_frame_is_another_frame_or_none(which in 0usize..12, at: prop::sample::Index, flip in 1u8..=255) {
        let frames = frames();
        let mut bytes = frame::encode(&frames[which % frames.len()]).to_vec();
        let at = at.index(bytes.len());
        bytes[at] ^= flip;
        if let Ok(frame) = frame::decode(&bytes) {
            prop_assert!(frame::decode(&frame::encode(&frame)).is_ok());
        }
    }
}

/// Answers at once, or when it is let.
#[derive(Default)]
pub(super) struct Echo {
    held: Option<Arc<Notify>>,
    count: Arc<AtomicUsize>,
    received: Arc<Mutex<Vec<Vec<u8>>>>,
}

impl PeerHandler for Echo {
    fn on_record_changed(&self, _: Option<&str>) {}

    fn serve_calls(&self, calls: Vec<RoutedCall>, _: Instant) -> BoxFuture<'static, Vec<CallOutcome>> {
        self.count.fetch_add(calls.len(), Ordering::AcqRel);
        let held = self.held.clone();
        Box::pin(async move {
            if let Some(held) = held {
                held.notified().await;
            }
            let echo = |RoutedCall { epoch, call, .. }: RoutedCall| {
                let refusal = CommandError { code: "echo", detail: format!("{:?}", call.command) };
                let customer = call.customer;
                let reply = Reply::Refused(refusal);
                CallOutcome::from_response(CallResponse {
                    customer,
                    reply,
                    revision: 1,
                    is_new_customer: true,
                    shard: 2,
                    epoch,
                })
            };
            calls.into_iter().map(echo).collect()
        })
    }

    fn receive_cluster_message(&self, message: Vec<u8>) {
        self.received.lock().expect("not poisoned").push(message);
    }
}

fn handshake(name: &str, cluster: u64) -> Handshake {
    let handshake = Handshake::new(node(name));
    let placement = Placement::single_owner(&node(name), Epoch(1), ShardCount::new(1).expect("one"));
    let mut view = View::standalone(node(name), placement);
    Arc::make_mut(&mut view.state).cluster = ClusterId(cluster);
    let lease = Arc::new(Lease::never_expiring());
    handshake.set_cluster(cluster::Handle::from_parts(
        view,
        lease,
        cluster::placement::policy::Policy::default(),
        None,
    ));
    handshake
}

pub(super) fn peers_with(name: &str, cluster: u64, tls: Option<Tls>) -> Arc<Peers> {
    Peers::start("127.0.0.1:0", handshake(name, cluster), BOUNDS, tls, None).expect("started")
}

fn peers(name: &str) -> Arc<Peers> {
    peers_with(name, 7, None)
}

pub(super) async fn call_peer(
    from: &Peers,
    to: &Peers,
    name: &str,
    what: PeerCall,
) -> Result<CallOutcome, PeerError> {
    call_peer_at(from, &format!("localhost:{}", to.address().expect("TCP").port()), name, what).await
}

pub(super) async fn call_peer_at(
    from: &Peers,
    address: &str,
    name: &str,
    what: PeerCall,
) -> Result<CallOutcome, PeerError> {
    let to = node(name);
    let routed = RoutedCall::new(what, Epoch(6), Priority::Event);
    let asking = from.send_call(address, &to, routed, Instant::now() + Duration::from_secs(10));
    timeout(PATIENCE, asking).await.expect("an answer or none, in time")
}

pub(super) fn assert_not_sent(outcome: &Result<CallOutcome, PeerError>, expected_reason: &str) {
    let Err(PeerError::NotSent(text)) = outcome else { panic!("{outcome:?}") };
    assert!(text.contains(expected_reason), "{text}");
}

#[tokio::test]
async fn call_reaches_the_peer_and_returns_its_reply() {
    let a = peers("a");
    let b = peers("b");
    let echo = Echo::default();
    let received = Arc::clone(&echo.received);
    b.set_handler(Arc::new(echo));
    let many = (0..8).map(|n| {
        let a = &a;
        let b = &b;
        async move {
            let text = format!("text {n}");
            let Ok(CallOutcome::Succeeded(answered)) = call_peer(a, b, "b", call(&text)).await else {
                panic!("{n}")
            };
            let answer = CallResponse::from(answered);
            let Reply::Refused(refusal) = answer.reply else { panic!("{n}") };
            assert!(refusal.detail.contains(&text), "each hears its own answer: {refusal:?}");
            assert_eq!((answer.epoch, refusal.code), (6, "echo"));
        }
    });
    futures_util::future::join_all(many).await;
    a.send_cluster_message(&format!("localhost:{}", b.address().expect("TCP").port()), vec![1, 2, 3]);
    let wait_for_message = async {
        while received.lock().expect("not poisoned").is_empty() {
            tokio::task::yield_now().await;
        }
    };
    timeout(PATIENCE, wait_for_message).await.expect("the cluster's message arrives");
    assert_eq!(*received.lock().expect("not poisoned"), [vec![1, 2, 3]]);
}

#[tokio::test]
async fn multiplexed_calls_each_get_their_own_reply() {
    let a = peers("a");
    let b = peers("b");
    b.set_handler(Arc::new(Echo::default()));
    let address = format!("localhost:{}", b.address().expect("TCP").port());
    let batch = |count: u64| -> Vec<RoutedCall> {
        (0..count).map(|n| RoutedCall::new(call(&format!("text {n}")), Epoch(n), Priority::Batch)).collect()
    };
    let ask = async |count| {
        let deadline = Instant::now() + Duration::from_secs(10);
        timeout(PATIENCE, a.send_batch(&address, &node("b"), batch(count), deadline)).await.expect("in time")
    };
    let outcomes = ask(8).await.expect("answered");
    assert_eq!(outcomes.len(), 8);
    for (n, outcome) in outcomes.into_iter().enumerate() {
        let CallOutcome::Succeeded(answered) = outcome else { panic!("{outcome:?}") };
        let answer = CallResponse::from(answered);
        let Reply::Refused(refusal) = answer.reply else { panic!("{n}") };
        assert!(refusal.detail.contains(&format!("text {n}")), "{n}: {refusal:?}");
        assert_eq!(answer.epoch, n as u64);
    }
    assert_eq!(ask(9).await, Err(PeerError::Full), "each call counts");
    assert!(ask(8).await.is_ok(), "what was refused holds no place");
}

#[tokio::test]
async fn an_unexpected_peer_is_refused_with_the_reason() {
    let a = peers("a");
    let b = peers("b");
    b.set_handler(Arc::new(Echo::default()));
    assert_not_sent(&call_peer(&a, &b, "c", call("x")).await, "node b now has the address of node c");
    let stranger = peers_with("s", 8, None);
    assert_not_sent(&call_peer(&stranger, &b, "b", call("x")).await, "belongs to cluster");
    let twin = peers("b");
    assert_not_sent(&call_peer(&twin, &b, "b", call("x")).await, "two nodes are called b");
    let nobody = TcpListener::bind("127.0.0.1:0").await.expect("a port").local_addr().expect("its address");
    assert_not_sent(&call_peer_at(&a, &nobody.to_string(), "b", call("x")).await, "refused");
    let newcomer = handshake("a", 7);
    let hello =
        |protocol| Hello { protocol, node: node("b"), cluster: None, time_zones: None, endpoints: None };
    assert_eq!(newcomer.protocol_mismatch(), None, "it has met nobody");
    assert!(newcomer.check(&hello(99)).expect_err("another version").contains("protocol 99"));
    let reason = cluster::state::Refusal::Protocol { theirs: PROTOCOL, ours: 99 };
    assert_eq!(newcomer.protocol_mismatch(), Some(reason));
    newcomer.check(&hello(PROTOCOL)).expect("one of ours");
    assert_eq!(newcomer.protocol_mismatch(), None, "somebody may let it in");
}

#[tokio::test]
async fn an_incompatible_peer_receives_our_protocol_version() {
    let b = peers("b");
    let socket = TcpStream::connect(b.address().expect("TCP")).await.expect("it listens");
    let mut stream = super::inbound::framed(super::tls::plain(socket), BOUNDS.frame_bytes_max);
    let hello =
        Hello { protocol: PROTOCOL - 1, node: node("a"), cluster: None, time_zones: None, endpoints: None };
    stream.send(frame::encode(&Frame::Hello(hello))).await.expect("sent");
    let mut next = async || {
        let bytes = timeout(PATIENCE, stream.next()).await.expect("it answers").expect("a frame");
        frame::decode(&bytes.expect("whole")).expect("readable")
    };
    assert!(matches!(next().await, Frame::Hello(Hello { protocol: PROTOCOL, .. })));
    assert!(matches!(next().await, Frame::Refused(reason) if reason.contains("same version")));
}

#[tokio::test]
async fn limits_are_enforced_and_oversized_frames_are_not_sent() {
    let a = peers("a");
    let b = peers("b");
    let held = Arc::new(Notify::new());
    let count = Arc::default();
    b.set_handler(Arc::new(Echo {
        held: Some(Arc::clone(&held)),
        count: Arc::clone(&count),
        ..Echo::default()
    }));
    assert_not_sent(&call_peer(&a, &b, "b", call(&"x".repeat(70 << 10))).await, "too many for a frame");
    let full = Arc::clone(&a);
    let address = format!("localhost:{}", b.address().expect("TCP").port());
    let waiting: Vec<_> = (0..8)
        .map(|_| {
            let a = Arc::clone(&full);
            let address = address.clone();
            tokio::spawn(async move { call_peer_at(&a, &address, "b", call("x")).await })
        })
        .collect();
    let arrived = async {
        while count.load(Ordering::Acquire) < 8 {
            tokio::task::yield_now().await;
        }
    };
    timeout(PATIENCE, arrived).await.expect("all are in hand");
    assert_eq!(call_peer(&a, &b, "b", call("x")).await, Err(PeerError::Full));
    held.notify_waiters();
    for answer in waiting {
        assert!(matches!(answer.await.expect("no panic"), Ok(CallOutcome::Succeeded(_))));
    }
}

#[tokio::test]
async fn missing_reply_is_lost_and_unreachable_peer_is_not_sent() {
    let a = peers("a");
    let b = peers("b");
    b.set_handler(Arc::new(Echo { held: Some(Arc::default()), ..Echo::default() }));
    let address = b.address().expect("TCP").to_string();
    let deadline = Instant::now() + Duration::from_millis(100);
    let lost = a
        .send_call(&address, &node("b"), RoutedCall::new(call("x"), Epoch(1), Priority::Event), deadline)
        .await;
    assert!(matches!(lost, Err(PeerError::OutcomeUnknown(_))), "{lost:?}");
    let cut = async {
        tokio::time::sleep(Duration::from_millis(50)).await;
        b.stop();
    };
    let (lost, ()) = tokio::join!(call_peer_at(&a, &address, "b", call("x")), cut);
    assert!(
        matches!(lost, Err(PeerError::OutcomeUnknown(_))),
        "a call on its way when the connection breaks: {lost:?}"
    );
    assert_not_sent(&call_peer_at(&a, &address, "b", call("x")).await, "");
}

/// Reports the thread of each message, and blocks that of each call until the test ends.
struct Blocking {
    threads: mpsc::UnboundedSender<String>,
    gate: Arc<RwLock<()>>,
}

impl Blocking {
    fn report_thread(&self) {
        let _ = self.threads.send(std::thread::current().name().unwrap_or_default().to_owned());
    }
}

impl PeerHandler for Blocking {
    fn on_record_changed(&self, _: Option<&str>) {}

    fn serve_calls(&self, _: Vec<RoutedCall>, _: Instant) -> BoxFuture<'static, Vec<CallOutcome>> {
        self.report_thread();
        drop(self.gate.read());
        Box::pin(async { Vec::new() })
    }

    fn receive_cluster_message(&self, _: Vec<u8>) {
        self.report_thread();
    }
}

#[tokio::test]
#[expect(clippy::await_holding_lock, reason = "it blocks the peer's threads")]
async fn blocked_data_threads_delay_no_cluster_message_but_make_the_peer_unreachable() {
    let (a, b) = (peers("a"), peers("b"));
    let address = b.address().expect("TCP").to_string();
    let (threads, mut reported) = mpsc::unbounded_channel();
    let gate = Arc::new(RwLock::new(()));
    let _closed = gate.write();
    b.set_handler(Arc::new(Blocking { threads, gate: Arc::clone(&gate) }));
    let mut next_thread =
        async || timeout(PATIENCE, reported.recv()).await.expect("in time").expect("a name");

    for _ in 0..BOUNDS.thread_count {
        let (a, address) = (Arc::clone(&a), address.clone());
        tokio::spawn(async move { call_peer_at(&a, &address, "b", call("x")).await });
    }
    assert_eq!(next_thread().await, "peers");

    a.send_cluster_message(&address, vec![1]);
    while next_thread().await != "peers-control" {}

    let becomes_unreachable = async {
        while a.unreachable_for(&address).is_zero() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    timeout(PATIENCE, becomes_unreachable).await.expect("the data link is stuck");
}

#[tokio::test]
async fn one_connection_may_carry_messages_and_calls_as_in_earlier_releases() {
    let b = peers("b");
    let echo = Echo::default();
    let received = Arc::clone(&echo.received);
    b.set_handler(Arc::new(echo));
    let socket = TcpStream::connect(b.address().expect("TCP")).await.expect("it listens");
    let mut stream = super::inbound::framed(super::tls::plain(socket), BOUNDS.frame_bytes_max);

    let calls = vec![RoutedCall::new(call("x"), Epoch(1), Priority::Event)];
    let request = Frame::Request { id: 9, timeout_ms: 10_000, calls };
    let hello = Frame::Hello(handshake("a", 7).hello());
    // In one write, so that the later frames are already buffered when the connection moves.
    for frame in [hello, Frame::Cluster(vec![1]), Frame::Ping, request, Frame::Cluster(vec![2]), Frame::Ping]
    {
        stream.feed(frame::encode(&frame)).await.expect("buffered");
    }
    SinkExt::<Bytes>::flush(&mut stream).await.expect("sent");

    let responses = stream.take(4).map(|bytes| frame::decode(&bytes.expect("whole")).expect("readable"));
    let responses: Vec<Frame> = timeout(PATIENCE, responses.collect()).await.expect("it answers");
    assert_eq!(responses.iter().filter(|frame| **frame == Frame::Pong).count(), 2, "{responses:?}");
    assert!(responses.iter().any(|frame| matches!(frame, Frame::Response { id: 9, .. })), "{responses:?}");
    assert_eq!(*received.lock().expect("not poisoned"), [vec![1], vec![2]]);
}

/// Somebody who is no node at all.
#[tokio::test]
async fn invalid_frame_closes_the_connection_with_a_reason() {
    let b = peers("b");
    let hello = frame::encode(&Frame::Hello(handshake("a", 7).hello()));
    let check = async |sent: Vec<Bytes>, expected_error: &str| {
        let socket = TcpStream::connect(b.address().expect("TCP")).await.expect("it listens");
        let mut stream = super::inbound::framed(super::tls::plain(socket), BOUNDS.frame_bytes_max);
        for bytes in sent {
            stream.send(bytes).await.expect("sent");
        }
        let refusal = async {
            while let Some(Ok(bytes)) = stream.next().await {
                match frame::decode(&bytes).expect("a frame") {
                    Frame::Refused(refusal) => return refusal,
                    Frame::Hello(_) => {}
                    other => panic!("{other:?}"),
                }
            }
            "closed".to_owned()
        };
        let refusal = timeout(PATIENCE, refusal).await.expect("it answers");
        assert!(refusal.contains(expected_error), "{refusal}");
    };
    check(vec![Bytes::from_static(b"GET / HTTP/1.1")], "not a frame").await;
    check(vec![frame::encode(&Frame::Ping)], "did not begin with a hello").await;
    check(vec![hello.clone(), Bytes::from_static(b"rubbish")], "not a frame").await;
    check(vec![hello.clone(), frame::encode(&Frame::Pong)], "unexpected frame").await;
    check(vec![hello.clone(), Bytes::from(vec![0; 60 << 10])], "not a frame").await;

    let mut socket = TcpStream::connect(b.address().expect("TCP")).await.expect("it listens");
    tokio::io::AsyncWriteExt::write_all(&mut socket, &[0xff; 64]).await.expect("sent");
    let mut rest = Vec::new();
    // An oversized length gets an error frame or a disconnect.
    let _ = timeout(PATIENCE, socket.read_to_end(&mut rest)).await.expect("it closes");
}

#[test]
fn reply_round_trips() {
    let CallOutcome::Succeeded(answered) = successful_outcome() else { panic!("answered") };
    let answer: CallResponse = PeerResponse::clone(&answered).into();
    assert_eq!((answer.revision, answer.shard, answer.epoch), (3, 4, 5));
}
