//! Real threads and files, and channels for a network: three members, from birth to the loss of one.

use super::*;
use crate::handoff::OwnershipChange;
use crate::id::{ClusterId, DiskId, Incarnation, NodeId, PeerId, ShardCount};
use crate::options::{DisabledSafetyRules, Timings};
use crate::placement::policy::Policy;
use crate::view::JoinState;
use crate::wire::{Body, Envelope};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

/// Inboxes by address.
type Network = Arc<Mutex<BTreeMap<String, Inbox>>>;

struct Wire(Network);

impl Transport for Wire {
    fn send(&mut self, address: &str, message: Vec<u8>) {
        if let Some(inbox) = self.0.lock().expect("no panic").get(address) {
            inbox.receive(message);
        }
    }
}

struct Node {
    handle: Handle,
    running: RunningMember,
    address: String,
}

fn options(name: &str, join: &[&str]) -> MemberOptions {
    let timings = Timings {
        tick_ms: 10,
        election_ticks: 10,
        lease_ms: 400,
        margin_ms: 50,
        renew_ms: 100,
        renew_retry_ms: 100,
        retry_ms: 60,
        request_timeout_ms: 5_000,
    };
    MemberOptions {
        first_health: Health::default(),
        cluster: ClusterId(7),
        first_epoch: Epoch(1),
        release: crate::Release::first(),
        finalized: crate::Release::first(),
        node: NodeId::new(name).expect("a name"),
        shard_count: ShardCount::new(64).expect("a power of two"),
        address: format!("{name}:1"),
        zone: String::new(),
        join: join.iter().map(|name| format!("{name}:1")).collect(),
        auto_rejoin: false,
        random: xxhash_rust::xxh3::xxh3_64(name.as_bytes()),
        clock: Arc::new(crate::clock::MemberClock::new(Arc::new(|| 0), Arc::default())),
        timings,
        policy: Policy::default(),
        disabled_rules: DisabledSafetyRules::default(),
    }
}

#[allow(clippy::disallowed_methods, reason = "real threads run on a real clock")]
fn start_instant() -> Instant {
    Instant::now()
}

fn start_node(network: &Network, dir: &Path, options: MemberOptions) -> Result<Node, ClusterError> {
    let began = start_instant();
    let clock: MonotonicMs = Arc::new(move || began.elapsed().as_millis() as u64);
    let address = options.address.clone();
    let (handle, running) = start(dir, options, Box::new(Wire(Arc::clone(network))), clock)?;
    network.lock().expect("no panic").insert(address.clone(), running.inbox());
    Ok(Node { handle, running, address })
}

/// A disk on which nothing can be written any more once it is full.
struct FillableDisk {
    files: Files,
    is_full: Arc<AtomicBool>,
}

impl FillableDisk {
    fn check_space(&self) -> Result<(), DiskError> {
        if self.is_full.load(Ordering::Acquire) {
            Err(DiskError::Io("raft.log: no space left".to_owned()))
        } else {
            Ok(())
        }
    }
}

impl Disk for FillableDisk {
    fn read_log(&mut self) -> Result<Vec<u8>, DiskError> {
        self.files.read_log()
    }

    fn append_log(&mut self, bytes: &[u8]) -> Result<(), DiskError> {
        self.check_space().and_then(|()| self.files.append_log(bytes))
    }

    fn replace_log(&mut self, bytes: &[u8]) -> Result<(), DiskError> {
        self.check_space().and_then(|()| self.files.replace_log(bytes))
    }

    fn read_identity(&mut self) -> Result<Option<Vec<u8>>, DiskError> {
        self.files.read_identity()
    }

    fn replace_identity(&mut self, bytes: &[u8]) -> Result<(), DiskError> {
        self.check_space().and_then(|()| self.files.replace_identity(bytes))
    }
}

/// Waits for a condition, rechecking it when the view changes.
fn wait(handle: &Handle, description: &str, holds: impl Fn(&Handle) -> bool) {
    let (wake, woken) = sync_channel(1);
    handle.on_change(Box::new(move || {
        let _ = wake.try_send(());
    }));
    let began = start_instant();
    while !holds(handle) {
        assert!(began.elapsed() < Duration::from_secs(30), "{description}: {:?}", handle.status());
        let _ = woken.recv_timeout(Duration::from_millis(50));
    }
}

fn submit(handle: &Handle, request: OperatorRequest) -> Result<RequestApplied, Refusal> {
    let (reply_tx, reply_rx) = sync_channel(1);
    handle.submit(request, Box::new(move |answer| drop(reply_tx.send(answer))));
    reply_rx.recv_timeout(Duration::from_secs(30)).expect("answered")
}

/// Confirms every handover at once, as a node without calls does.
fn follow(handle: &Handle) {
    let watch = Mutex::new(handle.watch());
    let weak = handle.clone();
    let (wake, woken) = sync_channel::<()>(1);
    handle.on_change(Box::new(move || {
        let _ = wake.try_send(());
    }));
    std::thread::spawn(move || {
        loop {
            for change in watch.lock().expect("no panic").changes() {
                if let OwnershipChange::HandOff { shard, epoch, .. } = change {
                    weak.confirm_handover(shard, epoch);
                }
            }
            if matches!(woken.recv_timeout(Duration::from_secs(20)), Err(RecvTimeoutError::Timeout)) {
                return;
            }
        }
    });
}

fn owned(handle: &Handle, name: &str) -> usize {
    handle.placement().count_owned_by(&NodeId::new(name).expect("a name"))
}

#[test]
fn member_that_cannot_write_gives_up_its_shards_and_reports_failure() {
    let dir = tempfile::tempdir().expect("a directory");
    let is_full = Arc::new(AtomicBool::new(false));
    let disk =
        FillableDisk { files: Files::open(dir.path()).expect("opened"), is_full: Arc::clone(&is_full) };
    let began = start_instant();
    let clock: MonotonicMs = Arc::new(move || began.elapsed().as_millis() as u64);
    let transport = Box::new(Wire(Network::default()));
    let started = start_on(Box::new(disk), dir.path(), options("n1", &[]), transport, Arc::clone(&clock));
    let (handle, running) = started.expect("started");
    wait(&handle, "an owner", |handle| handle.lease().is_valid_at(clock()));
    is_full.store(true, Ordering::Release);
    let refused = submit(&handle, OperatorRequest::Freeze).expect_err("nothing can be agreed");
    assert!(matches!(refused, Refusal::Unconfirmed | Refusal::Stopping), "{refused}");
    assert!(!handle.lease().is_valid_at(0));
    assert!(matches!(handle.join_state(), JoinState::Stopped(reason) if reason.contains("no space left")));
    running.stop();
}

#[test]
fn three_nodes_share_the_shards_lose_one_and_take_it_back() {
    let network = Network::default();
    let dirs: Vec<_> = (0..3).map(|_| tempfile::tempdir().expect("a directory")).collect();
    let mut nodes = Vec::new();
    for (n, join) in [(1usize, &[][..]), (2, &["n1"]), (3, &["n2"])] {
        let node =
            start_node(&network, dirs[n - 1].path(), options(&format!("n{n}"), join)).expect("started");
        wait(&node.handle, "let in", |handle| handle.join_state() == JoinState::Member);
        follow(&node.handle);
        nodes.push(node);
    }
    let even =
        |handle: &Handle| ["n1", "n2", "n3"].iter().all(|name| (20..=23).contains(&owned(handle, name)));
    for node in &nodes {
        wait(&node.handle, "even", even);
        wait(&node.handle, "voters", |handle| {
            handle.status().members.iter().filter(|member| member.is_voter).count() == 3
        });
    }
    assert_eq!(
        submit(&nodes[1].handle, OperatorRequest::Remove { node: NodeId::new("n3").expect("a name") })
            .expect_err("owns")
            .kind(),
        "owns_shards"
    );
    assert!(submit(&nodes[2].handle, OperatorRequest::SetPlaybook { id: "p1".to_owned() }).is_ok());
    assert_eq!(
        nodes[2].handle.status().playbook.as_deref(),
        Some("p1"),
        "an answer speaks of what is seen here"
    );

    let again = start_node(&network, dirs[0].path(), options("n1", &[])).err().expect("in use");
    assert!(matches!(again, ClusterError::InUse { .. }), "{again}");
    let n1 = nodes.remove(0);
    network.lock().expect("no panic").remove(&n1.address);
    n1.running.stop();
    assert!(!n1.handle.lease().is_valid_at(0), "whoever stops owns nothing");
    wait(&nodes[0].handle, "taken over", |handle| owned(handle, "n1") == 0);
    let is_down = |handle: &Handle, name: &str| {
        let status = handle.status();
        status.member(&NodeId::new(name).expect("a name")).is_some_and(|member| member.down.is_some())
    };
    wait(&nodes[0].handle, "n1 to be down", |handle| is_down(handle, "n1") && handle.status().has_majority);

    let back = start_node(&network, dirs[0].path(), options("n1", &[])).expect("started");
    follow(&back.handle);
    wait(&back.handle, "back", even);
    assert_eq!(back.handle.status().playbook.as_deref(), Some("p1"));

    back.running.stop();
    std::fs::remove_file(dirs[0].path().join("raft.log")).expect("removed");
    let lost = start_node(&network, dirs[0].path(), options("n1", &[])).err().expect("its promises are gone");
    assert!(lost.to_string().contains("rapport node remove n1"), "{lost}");

    let impostor = tempfile::tempdir().expect("a directory");
    let copy = MemberOptions { random: 5, address: "elsewhere:1".to_owned(), ..options("n2", &["n3"]) };
    let copy = start_node(&network, impostor.path(), copy).expect("started");
    wait(&copy.handle, "refused", |handle| matches!(handle.join_state(), JoinState::Refused(_)));
    assert_eq!(
        copy.handle.join_state(),
        JoinState::Refused(Refusal::NodeIdInUse { node: NodeId::new("n2").expect("a name") })
    );

    // Nobody is left to agree that the second one is lost; the last one says so all the same.
    let n3 = nodes.remove(1);
    network.lock().expect("no panic").remove(&n3.address);
    n3.running.stop();
    wait(&nodes[0].handle, "n3 to be down", |handle| {
        let status = handle.status();
        is_down(handle, "n3")
            && !status.has_majority
            && (status.reachable_voters, status.voters_count) == (1, 3)
    });
}

/// A message of the first member.
fn from_n1(body: Body) -> Vec<u8> {
    let envelope = Envelope {
        cluster: Some(ClusterId(7)),
        from: NodeId::new("n1").expect("a name"),
        address: "n1:1".to_owned(),
        peer: Some(PeerId(1)),
        incarnation: Incarnation(1),
        body,
    };
    envelope.to_bytes()
}

/// Otherwise a readmitted member would act on a stale placement.
#[test]
fn lease_is_valid_once_its_holder_has_applied_earlier_entries() {
    let dir = tempfile::tempdir().expect("a directory");
    let files = Box::new(Files::open(dir.path()).expect("opened"));
    let mut driver = Driver::open(options("n1", &[]), files, 0).expect("opened");
    let mut now_ms = 0;
    let mut lease_after = |driver: &mut Driver, ms: u64| {
        let until = (0..ms / 10).filter_map(|_| {
            now_ms += 10;
            driver.tick(now_ms);
            driver.pump(now_ms).expect("written").lease_until_ms
        });
        (until.max(), now_ms)
    };
    let (own, now_ms) = lease_after(&mut driver, 1_000);
    assert!(own.is_some_and(|until_ms| until_ms <= now_ms + 400), "alone it leads itself: {own:?}");

    let incarnation = driver.incarnation();
    let applied = driver.view().applied + 1;
    let sent_at_ms = now_ms + 100_000;
    driver.receive(
        now_ms,
        &from_n1(Body::Granted { incarnation, sent_at_ms, applied, sick: Default::default() }),
    );
    let (own, now_ms) = lease_after(&mut driver, 300);
    assert!(own.is_some_and(|until_ms| until_ms <= now_ms + 400), "{own:?}");

    driver.submit(now_ms, 1, OperatorRequest::Cordon { node: NodeId::new("n1").expect("a name") }, None);
    let (granted, _) = lease_after(&mut driver, 300);
    assert_eq!(granted, Some(sent_at_ms + 400));
}

/// A delayed welcome is valid only for the disk that requested it. A wiped disk has lost its votes and must not reuse the Raft
/// id.
#[test]
fn a_wiped_disk_ignores_a_stale_welcome() {
    let dir = tempfile::tempdir().expect("a directory");
    let asking = || Box::new(Files::open(dir.path()).expect("opened"));
    let mut driver = Driver::open(options("n2", &["n1"]), asking(), 0).expect("opened");
    let ours = DiskId(options("n2", &[]).random);
    let mut now_ms = 0;
    // What the node says of itself afterwards, when it asks to be let in once more.
    let mut belongs_after_welcome_of = |disk: DiskId| {
        let shard_count = ShardCount::new(64).expect("a power of two");
        let welcome = Body::Welcome { disk, cluster: ClusterId(7), peer: PeerId(4), shard_count };
        driver.receive(now_ms, &from_n1(welcome));
        driver.pump(now_ms).expect("written");
        now_ms += 1_000;
        let outgoing = driver.pump(now_ms).expect("written").messages;
        let (_, last) = outgoing.last().expect("it asks again");
        Envelope::from_bytes(last).expect("a message").cluster
    };
    assert_eq!(belongs_after_welcome_of(DiskId(ours.0 + 1)), None);
    assert_eq!(belongs_after_welcome_of(ours), Some(ClusterId(7)));
}

#[test]
fn the_input_after_a_full_batch_stays_queued() {
    let (sender, queue) = sync_channel(QUEUE_MAX);
    for _ in 0..BATCH_MAX {
        assert!(sender.try_send(MemberInput::Message(Vec::new())).is_ok());
    }
    assert!(sender.try_send(MemberInput::Stop).is_ok());
    assert_eq!(input_batch(queue.try_recv().ok(), &queue).count(), BATCH_MAX);
    assert!(matches!(queue.try_recv(), Ok(MemberInput::Stop)));
}
