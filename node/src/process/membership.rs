//! Cluster membership: founds or joins the cluster at startup, follows it, and hands over shards at shutdown.
//!
//! The first node claims the keyspace and founds the cluster; others ask to join. Consensus is in [`cluster::member`]; this
//! module supplies its files, clock and connections, and activates the agreed playbook. For calls, see [`node_runtime::routing`].

use crate::playbook_failure;
use crate::process::first_playbook::playbook_error;
use actix_web::rt;
use cluster::command::Ask;
use cluster::member::{MonotonicMs, Running, Transport};
use cluster::membership::{Member, Phase};
use cluster::options::{Flaws, Timings};
use cluster::placement::policy::Policy;
use cluster::view::Standing;
use cluster::{Handle, MemberOptions, NodeId, OwnershipChange, Release, ShardCount};
use node_playbooks::editions::written_id;
use node_playbooks::{PlaybookError, Playbooks};
use node_runtime::environment::Environment;
use node_runtime::error::NodeError;
use node_runtime::jobs::{Job, JobResult, Jobs, StopPhase};
use node_runtime::options::NodeOptions;
use node_runtime::peer::frame::Frame;
use node_runtime::peer::handshake::Handshake;
use node_runtime::peer::renewal::start_reload_job;
use node_runtime::peer::tls::{Tls, TlsFiles};
use node_runtime::peer::{PeerHandler, PeerLimits, Peers};
use node_runtime::routing::NodeState;
use node_runtime::routing::calls_from_peers::PeerCalls;
use node_runtime::routing::cluster_change::change_cluster;
use node_runtime::routing::node_state::check_membership;
use node_runtime::start_wait::StartWait;
use node_runtime::store::NodeStore;
use node_runtime::version;
use node_web::Core;
use playbook::base::version::ClusterVersion;
use std::cell::RefCell;
use std::fs::File;
use std::io::Read;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tracing::error;
use tracing::{info, warn};

/// Below the data directory: what a member must not lose.
const CLUSTER_DIR: &str = "cluster";
/// Exists when the node has been a member before.
const MEMBER_FILE: &str = "member.msgpack";
/// The largest frame between nodes holds the largest body of a request twice, and at least this many bytes.
const FRAME_BYTES_MIN: usize = 16 << 20;
/// After this much quiet a node that waits for its admission looks what is in the way.
const LOOK_EVERY: Duration = Duration::from_secs(5);
/// A node that is about to stop serves this much longer at least, so that load balancers see that it is not
/// ready.
const UNREADY_MIN: Duration = Duration::from_secs(1);
/// A node that could not be reached for this long takes no shards: longer than a broken connection needs to come back.
const UNREACHED_MAX: Duration = Duration::from_millis(500);
/// How often a leaving node looks how many shards it still owns.
const POLL_EVERY: Duration = Duration::from_millis(50);
/// How often the active playbook is compared with the agreed one, in addition to every view change.
const COMPARE_PLAYBOOK_EVERY: Duration = Duration::from_secs(5);
/// How often the active cluster version is compared with the agreed one.
const COMPARE_VERSION_EVERY: Duration = Duration::from_secs(1);
/// How often the store is asked for a write.
const CHECK_STORE_EVERY: Duration = Duration::from_secs(2);

/// A node in its cluster.
pub(crate) struct Membership {
    handle: Handle,
    running: Running,
    peers: Arc<Peers>,
    peer_calls: Arc<PeerCalls>,
}

/// Carries the cluster's messages over the connections between nodes.
struct PeerTransport(Arc<Peers>);

impl Transport for PeerTransport {
    fn send(&mut self, address: &str, message: Vec<u8>) {
        self.0.send_cluster_message(address, message);
    }
}

impl Membership {
    /// Founds the cluster or asks to join it. Returns before the cluster has admitted this node: see
    /// [`Membership::wait_until_admitted`].
    pub async fn start(
        options: &NodeOptions,
        store: &NodeStore,
        environment: &Environment,
        jobs: &Jobs,
        finalized: Release,
        wait: &StartWait,
    ) -> Result<Membership, NodeError> {
        let release = version::release();
        release.check_serves(&finalized).map_err(NodeError::NotAdmitted)?;
        let Environment { clock, uptime, network, .. } = environment;
        let wrong = |what: &str| NodeError::Options(format!("{what} is wrong"));
        let node = NodeId::new(&options.node_id).ok_or_else(|| wrong("node_id"))?;
        let listen = options.peer.as_deref().ok_or_else(|| wrong("peer"))?;
        let bounds = PeerLimits {
            in_flight_max: options.in_flight_max,
            frame_bytes_max: options.body_bytes_max.saturating_mul(2).max(FRAME_BYTES_MIN),
        };
        let handshake = Handshake::new(node.clone()).with_endpoints(options.endpoints_hash());
        let peers = Peers::start(listen, handshake, bounds, tls(options)?, network.clone())?;
        // From here on, for a node that nobody lets in may wait for nothing but a new certificate.
        if let Some(tls) = peers.tls() {
            if let Some(reason) = tls.verification_error(clock()) {
                error!(reason, "this node can't join through other nodes");
            }
            start_reload_job(jobs, "peer_certificate", tls.clone(), Arc::clone(clock));
        }
        let dir = options.data_dir.join(CLUSTER_DIR);
        let claim = match dir.join(MEMBER_FILE).exists() {
            true => store.rejoin_cluster(options).await?,
            false => store.create_or_join_cluster(options, clock().ms(), wait).await?,
        };
        let address = options.peer_address.clone().unwrap_or_else(|| {
            match listen.rsplit_once(':').zip(peers.address()) {
                Some(((host, "0"), bound)) => format!("{host}:{}", bound.port()),
                _ => listen.to_owned(),
            }
        });
        let member = MemberOptions {
            node,
            cluster: claim.cluster,
            shard_count: ShardCount::new(claim.shard_count).ok_or_else(|| wrong("shard_count"))?,
            first_epoch: claim.first_epoch,
            release,
            finalized,
            address,
            zone: options.zone.clone().unwrap_or_default(),
            join: claim.join,
            auto_rejoin: options.auto_rejoin,
            random: random_number().map_err(|error| NodeError::system("random bytes", &error))?,
            timings: Timings::default(),
            policy: Policy::default(),
            flaws: Flaws::default(),
        };
        let uptime = uptime.clone();
        let monotonic: MonotonicMs = Arc::new(move || uptime.ms());
        let transport = Box::new(PeerTransport(Arc::clone(&peers)));
        let (handle, running) = cluster::member::start(&dir, member, transport, monotonic)?;
        peers.handshake().set_cluster(handle.clone());
        let inbox = running.inbox();
        let peer_calls =
            Arc::new(PeerCalls::new(Box::new(move |message| inbox.receive(message)), jobs.clone()));
        peers.set_handler(Arc::clone(&peer_calls) as Arc<dyn PeerHandler>);
        Ok(Membership { handle, running, peers, peer_calls })
    }

    /// The node's view of the cluster.
    pub fn handle(&self) -> &Handle {
        &self.handle
    }

    /// Waits until the cluster has admitted this node, and notes in the store that the cluster is founded.
    pub async fn wait_until_admitted(&self, store: &NodeStore, wait: &StartWait) -> Result<(), NodeError> {
        self.admission(wait).await?;
        let Some(store) = store.scylla() else { return Ok(()) };
        if let Err(error) = store.record_founded().await {
            warn!(%error, "could not record the cluster's creation in the store; the next node to start \
                will record it");
        }
        // Before the first turn: a copy of the keyspace has to notice that a node serves it.
        if let Err(error) = store.takes_writes(self.handle.node().as_str()).await {
            warn!(%error, "the store is not accepting writes yet");
        }
        Ok(())
    }

    async fn admission(&self, wait: &StartWait) -> Result<(), NodeError> {
        // Wakers are kept as long as the node runs: who asks again and again must not leave one each time.
        if self.handle.standing() == Standing::Member {
            return Ok(());
        }
        let changed = self.changes();
        loop {
            match self.handle.standing() {
                Standing::Member => return Ok(()),
                Standing::Refused(refusal) => return Err(NodeError::NotAdmitted(refusal)),
                Standing::Over(why) => return Err(NodeError::LeftCluster(why)),
                Standing::Joining => {}
            }
            if timeout(LOOK_EVERY, changed.notified()).await.is_err() {
                if let Some(refusal) = self.peers.handshake().protocol_mismatch() {
                    return Err(NodeError::NotAdmitted(refusal));
                }
                if let Err(why) = check_membership(&self.handle.view()) {
                    wait.report(&why.to_string());
                }
            }
        }
    }

    /// Waits until this node is no member any more, and says why: its process has to end.
    pub async fn ended(&self) -> NodeError {
        let changed = self.changes();
        loop {
            if let Standing::Over(why) = self.handle.standing() {
                return NodeError::LeftCluster(why);
            }
            changed.notified().await;
        }
    }

    /// Has the cluster decide on its first playbook: `id`, unless it has one by then. Waits for a leader.
    pub async fn begin_with(
        &self,
        id: &str,
        playbooks: &Playbooks,
        wait: &StartWait,
    ) -> Result<(), NodeError> {
        loop {
            match playbooks.begin_with(id, &self.handle).await {
                Ok(()) => return Ok(()),
                Err(error @ (PlaybookError::Refused(_) | PlaybookError::Unsettled(_))) => {
                    wait.report(&format!("for the cluster to agree on its first playbook: {error}"));
                }
                Err(error) => return Err(playbook_error(error)),
            }
            sleep(POLL_EVERY).await;
            self.admission(wait).await?;
        }
    }

    /// Serves calls of other nodes, follows the agreed playbook, and watches the store.
    pub fn serve_peers(&self, core: &Arc<Core>, store: &NodeStore) {
        self.peer_calls.set_router(Arc::clone(&core.router));
        core.router.set_peers(Arc::clone(&self.peers));
        core.node.require_lease();
        let job = |name| Job::continuous(name).stops(StopPhase::Last);
        let changed = self.changes();
        core.on_every_node(job("unserved_shards"), async move |core, _| {
            release_unserved_shards(&core.node, &changed).await;
            Ok(())
        });
        let changed = self.changes();
        core.on_every_node(job("cluster_playbook"), async move |core, _| {
            follow_playbook(core, &changed).await
        });
        core.on_every_node(Job::periodic("cluster_version", COMPARE_VERSION_EVERY), async |core, _| {
            let handle = core.node.ownership();
            if !ClusterVersion(version::finalized(handle).version).is_active() {
                version::advance(&*core.store, handle).await?;
            }
            if ClusterVersion::TEST.is_active() {
                core.router.broadcast(&Frame::TestRelease);
            }
            Ok(())
        });
        playbook_failure::start_job(core);
        let stored = RefCell::new(None);
        core.on_every_node(Job::periodic("playbook_record", COMPARE_PLAYBOOK_EVERY), async move |core, _| {
            // The node that had it activated may have ended before it could store this. A cluster that is recovered finds it there.
            let handle = core.node.ownership();
            let agreed = handle.view().state.playbook.clone();
            if agreed != *stored.borrow() {
                core.state::<Playbooks>().note_agreed(handle).await?;
                stored.replace(agreed);
            }
            Ok(())
        });
        if let Some(store) = store.scylla() {
            core.on_every_node(job("store_check"), async move |core, _| {
                watch_store(&store, &core.node).await
            });
        }
    }

    /// Hands all shards over while still serving, until `until` at the latest. Returns immediately if no node can take them, as
    /// in a cluster-wide shutdown.
    pub async fn hand_over_shards(&self, state: &NodeState, until: Instant) {
        state.announce_stop();
        let unready_until = Instant::now() + UNREADY_MIN;
        tokio::select! {
            () = self.drain() => {}
            () = self.wait_until_nobody_takes() => {}
            () = sleep_until(until) => {}
        }
        let kept = self.handle.placement().owned_by(self.handle.node());
        if !self.is_another_there(|member| member.phase == Phase::Active) {
            state.stop_waiting_for_owners();
            info!(shards = kept, "stopping at once: no other node is there to serve");
            return;
        }
        if kept > 0 {
            warn!(
                shards = kept,
                "stopping while still owning shards: other nodes take them over when the lease has expired"
            );
        }
        sleep_until(unready_until.min(until)).await;
    }

    /// Asks the cluster to give this node's shards to others, and waits until it has.
    async fn drain(&self) {
        let node = self.handle.node();
        match change_cluster(&self.handle, Ask::Drain { node: node.clone() }, None).await {
            Ok(_) => {
                while self.handle.placement().owned_by(node) > 0 {
                    sleep(POLL_EVERY).await;
                }
            }
            Err(refusal) => {
                info!(%refusal, "the cluster refused to drain this node");
            }
        }
    }

    async fn wait_until_nobody_takes(&self) {
        while self.is_another_there(Member::takes_shards) {
            sleep(POLL_EVERY).await;
        }
    }

    /// Is notified of every change of the view. The cluster keeps each waker as long as the node runs.
    fn changes(&self) -> Arc<Notify> {
        let changed = Arc::new(Notify::new());
        let waker = Arc::clone(&changed);
        self.handle.on_change(Box::new(move || waker.notify_one()));
        changed
    }

    /// Whether another node of this kind can be reached.
    fn is_another_there(&self, is_wanted: impl Fn(&Member) -> bool) -> bool {
        let view = self.handle.view();
        view.state.members.iter().any(|(node, member)| {
            node != self.handle.node()
                && is_wanted(member)
                && self.peers.unreachable_for(&member.address) < UNREACHED_MAX
        })
    }

    /// Ends the part in the cluster and all connections to other nodes.
    pub async fn stop(self) {
        let running = self.running;
        // Waits for the cluster's thread: not on the one that serves.
        let ended = rt::task::spawn_blocking(move || running.stop()).await;
        if let Err(error) = ended {
            warn!(%error, "the thread of the cluster panicked");
        }
        self.peers.stop();
    }
}

/// Keeps the agreed playbook active.
async fn follow_playbook(core: &Core, changed: &Notify) -> JobResult {
    let handle = core.node.ownership();
    let (mut followed_version, mut is_quiet) = (None, false);
    loop {
        let state = Arc::clone(&handle.view().state);
        if let Some(wanted) = state.playbook.as_deref() {
            let active = core.node.playbook().map(|active| active.playbook);
            let is_new = active.as_ref().is_none_or(|playbook| written_id(&playbook.id) != wanted);
            // A node that missed both an activation and its rollback has the right playbook, but outdated phases.
            let may_lack_phases = is_quiet
                && followed_version != Some(state.version)
                && active.is_some_and(|playbook| !playbook.experiments.is_empty());
            if is_new || may_lack_phases {
                match core.state::<Playbooks>().follow_cluster(&core.node).await {
                    Ok(()) if is_new => info!(playbook = wanted, "activated the playbook of the cluster"),
                    Ok(()) => followed_version = Some(state.version),
                    Err(PlaybookError::Unreadable(diagnostics)) if is_new => {
                        playbook_failure::record(core, wanted, &diagnostics);
                    }
                    Err(error) => {
                        warn!(playbook = wanted, %error, "could not activate the playbook of the cluster");
                    }
                }
            }
            if core.node.playbook().is_some_and(|active| written_id(&active.playbook.id) == wanted) {
                core.node.set_playbook_failure(None);
            }
        }
        // Compared now and then besides: the playbook may not have been readable the first time.
        is_quiet = timeout(COMPARE_PLAYBOOK_EVERY, changed.notified()).await.is_err();
    }
}

/// Releases outgoing shards while this node has no playbook, and hence no calls in flight. After the first activation the region
/// does this.
async fn release_unserved_shards(state: &NodeState, changed: &Notify) {
    let handle = state.ownership();
    let mut watch = handle.watch();
    while state.playbook().is_none() {
        for change in watch.changes() {
            if let OwnershipChange::HandOff { shard, epoch, .. } = change {
                handle.released(shard, epoch);
            }
        }
        changed.notified().await;
    }
}

/// Notes whether the store answers. It is asked for a write, since a store that only reads serves no
/// customer. The epochs written are for the day on which the cluster can't agree any more.
async fn watch_store(store: &storage::Scylla, state: &NodeState) -> JobResult {
    let handle = state.ownership();
    let node = handle.node().to_string();
    let (mut answered, mut noted) = (true, 0);
    loop {
        let epoch = handle.placement().owners().map(|(_, _, epoch)| epoch.0).max().unwrap_or(0);
        let notes = async {
            if epoch > noted {
                store.record_epoch(epoch).await?;
            }
            store.takes_writes(&node).await
        };
        let answers = match timeout(CHECK_STORE_EVERY, notes).await {
            Ok(Ok(())) => {
                noted = epoch;
                true
            }
            Ok(Err(error)) => {
                if answered {
                    warn!(%error, "the store does not answer");
                }
                false
            }
            Err(_) => false,
        };
        if answers && !answered {
            info!("the store is responding again");
        }
        answered = answers;
        state.set_store_reachable(answers);
        sleep(CHECK_STORE_EVERY).await;
    }
}

fn tls(options: &NodeOptions) -> Result<Option<Tls>, NodeError> {
    let files = (&options.peer_tls_authority, &options.peer_tls_certificate, &options.peer_tls_key);
    let (Some(authority), Some(certificate), Some(key)) = files else { return Ok(None) };
    let tls = Tls::from_files(TlsFiles { authority, certificate, key });
    tls.map(Some).map_err(NodeError::Options)
}

/// A number that no other node draws.
fn random_number() -> std::io::Result<u64> {
    let mut bytes = [0; 8];
    File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(u64::from_le_bytes(bytes))
}
