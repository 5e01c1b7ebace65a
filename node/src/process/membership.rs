//! Cluster membership: founds or joins the cluster at startup, follows it, and hands over shards at shutdown.
//!
//! The first node claims the keyspace and founds the cluster; others ask to join. Consensus is in [`cluster::member`]; this
//! module supplies its files, clock and connections, and activates the agreed playbook. For calls, see [`node_runtime::routing`].

use crate::playbook_failure;
use crate::process::first_playbook::playbook_error;
use actix_web::rt;
use cluster::clock::{ClockVerdict, MemberClock};
use cluster::command::OperatorRequest;
use cluster::health::{Health, PlaybookHealth, StoreHealth};
use cluster::member::{MonotonicMs, RunningMember, Transport};
use cluster::membership::{Member, Phase};
use cluster::options::DisabledSafetyRules;
use cluster::placement::policy::Policy;
use cluster::view::JoinState;
use cluster::{ClusterId, Handle, MemberOptions, NodeId, OwnershipChange, Release, ShardCount};
use node_playbooks::versions::catalogue_versions::authored_id;
use node_playbooks::{PlaybookError, Playbooks};
use node_runtime::environment::Environment;
use node_runtime::error::NodeError;
use node_runtime::jobs::{Job, JobResult, Jobs, StopPhase};
use node_runtime::options::NodeOptions;
use node_runtime::peer::handshake::Handshake;
use node_runtime::peer::renewal::start_reload_job;
use node_runtime::peer::tls::{Tls, TlsFiles};
use node_runtime::peer::{PeerHandler, PeerLimits, Peers};
use node_runtime::random::random;
use node_runtime::routing::NodeState;
use node_runtime::routing::calls_from_peers::PeerCalls;
use node_runtime::routing::cluster_change::change_cluster;
use node_runtime::routing::node_state::check_membership;
use node_runtime::routing::readiness::NotReady;
use node_runtime::start_wait::StartWait;
use node_runtime::store::abandoned::{CLUSTER_DIR, KeyspaceWatch};
use node_runtime::store::{NodeStore, staging};
use node_runtime::version;
use node_web::Core;
use playbook::base::version::ClusterVersion;
use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tracing::error;
use tracing::{info, warn};

/// Exists when the node has been a member before.
const MEMBER_FILE: &str = "member.msgpack";
/// The frame size limit is twice the largest request body, but at least this.
const FRAME_BYTES_MIN: usize = 16 << 20;
/// How often a joining node reports why it is not admitted yet, while the view is unchanged.
const ADMISSION_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// How long a start waits for the first comparison of clocks or for the phase `active`, and how often it checks.
const START_WAIT_MAX: Duration = Duration::from_secs(10);
const START_POLL_INTERVAL: Duration = Duration::from_millis(5);
/// A stopping node keeps serving for at least this long, so that load balancers notice that it is not ready.
const UNREADY_MIN: Duration = Duration::from_secs(1);
/// A node that is unreachable for this long is not expected to take shards. Longer than a reconnect takes.
const UNREACHABLE_AFTER: Duration = Duration::from_millis(500);
/// How often a leaving node checks how many shards it still owns.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How often the active playbook is compared with the agreed one, in addition to every view change.
const PLAYBOOK_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The pause after a failed activation, during which calls are held back.
const ACTIVATION_RETRY_PAUSE: Duration = Duration::from_millis(500);
/// How often the active cluster version is compared with the agreed one.
const VERSION_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How often the store is probed with a write.
const STORE_CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// The pause after a first failed probe, which changes nothing until a second confirms it.
const STORE_RECHECK_PAUSE: Duration = Duration::from_millis(500);

/// This node's participation in a cluster.
pub(crate) struct Membership {
    handle: Handle,
    /// The cluster that owned the keyspace when this node started.
    cluster: ClusterId,
    running: RunningMember,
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
    /// [`Membership::wait_until_admitted`]. `finalized` is the store's version, or `None` if the store is new.
    pub async fn start(
        options: &NodeOptions,
        store: &NodeStore,
        environment: &Environment,
        member_clock: Arc<MemberClock>,
        jobs: &Jobs,
        finalized: Option<Release>,
        wait: &StartWait,
    ) -> Result<Membership, NodeError> {
        let Environment { clock, uptime, network, .. } = environment;
        let invalid = |option: &str| NodeError::Options(format!("{option} is wrong"));
        let node = NodeId::new(&options.node_id).ok_or_else(|| invalid("node_id"))?;
        let listen = options.peer.as_deref().ok_or_else(|| invalid("peer"))?;
        let limits = PeerLimits {
            in_flight_max: options.in_flight_max,
            frame_bytes_max: options.body_bytes_max.saturating_mul(2).max(FRAME_BYTES_MIN),
            thread_count: options.io_thread_count(),
        };
        let handshake = Handshake::new(node.clone()).with_endpoints(options.endpoints_hash());
        let peers = Peers::start(listen, handshake, limits, tls(options)?, network.clone())?;
        // Start reloading before admission: a rejected node may only need a new certificate.
        if let Some(tls) = peers.tls() {
            if let Some(reason) = tls.verification_error(clock()) {
                error!(reason, "this node can't join through other nodes");
            }
            start_reload_job(jobs, "peer_certificate", tls.clone(), Arc::clone(clock));
        }
        let dir = options.data_dir.join(CLUSTER_DIR);
        let claim = if dir.join(MEMBER_FILE).exists() {
            store.rejoin_cluster(options).await?
        } else {
            store.create_or_join_cluster(options, clock().ms(), wait).await?
        };
        // A founder has the store to itself until it admits others.
        if claim.join.is_empty() {
            let mark = async || staging::mark(&*store.as_dyn(), options).await.map_err(NodeError::Store);
            store.retry_at_start(options, wait, mark).await?;
        }
        // Only its founder decides the version of a new store. Another node would impose its guess once it leads.
        let finalized =
            finalized.unwrap_or_else(if claim.join.is_empty() { version::release } else { Release::first });
        let address = options.peer_address.clone().unwrap_or_else(|| {
            match listen.rsplit_once(':').zip(peers.address()) {
                Some(((host, "0"), bound)) => format!("{host}:{}", bound.port()),
                _ => listen.to_owned(),
            }
        });
        let member = MemberOptions {
            node,
            cluster: claim.cluster,
            shard_count: ShardCount::new(claim.shard_count).ok_or_else(|| invalid("shard_count"))?,
            first_epoch: claim.first_epoch.max(environment.first_epoch),
            release: version::release(),
            finalized,
            address,
            zone: options.zone.clone().unwrap_or_default(),
            join: claim.join,
            auto_rejoin: options.auto_rejoin,
            first_health: Health { playbook: PlaybookHealth::Loading, ..Health::default() },
            random: u64::from_le_bytes(random().map_err(|error| NodeError::system("random bytes", &error))?),
            clock: member_clock,
            timings: environment.timings,
            policy: Policy::default(),
            disabled_rules: DisabledSafetyRules::default(),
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
        Ok(Membership { handle, cluster: claim.cluster, running, peers, peer_calls })
    }

    /// The node's view of the cluster.
    pub fn handle(&self) -> &Handle {
        &self.handle
    }

    /// Waits until the cluster has admitted this node and its clock is compared, and records in the store that the cluster exists.
    pub async fn wait_until_admitted(&self, store: &NodeStore, wait: &StartWait) -> Result<(), NodeError> {
        self.await_admission(store.scylla().map(|store| KeyspaceWatch::new(store, self.cluster)), wait)
            .await?;
        let deadline = Instant::now() + START_WAIT_MAX;
        while self.handle.lease().clock_status().verdict == ClockVerdict::Pending && Instant::now() < deadline
        {
            sleep(START_POLL_INTERVAL).await;
        }

        let Some(store) = store.scylla() else { return Ok(()) };
        if let Err(error) = store.record_bootstrapped().await {
            warn!(%error, "could not record the cluster's creation in the store; the next node to start \
                will record it");
        }
        // Write a heartbeat before the first turn, so that a running copy of the keyspace detects this node.
        if let Err(error) = store.write_heartbeat(self.handle.node().as_str()).await {
            warn!(%error, "the store is not accepting writes yet");
        }
        Ok(())
    }

    async fn await_admission(
        &self,
        mut keyspace: Option<KeyspaceWatch>,
        wait: &StartWait,
    ) -> Result<(), NodeError> {
        // Return early: wakers are never removed, so repeated calls must not each register one.
        if self.handle.join_state() == JoinState::Member {
            return Ok(());
        }
        let changed = self.subscribe();
        loop {
            match self.handle.join_state() {
                JoinState::Member => return Ok(()),
                JoinState::Refused(refusal) => return Err(NodeError::NotAdmitted(refusal)),
                JoinState::Stopped(reason) => return Err(NodeError::LeftCluster(reason)),
                JoinState::Joining => {}
            }
            if timeout(ADMISSION_CHECK_INTERVAL, changed.notified()).await.is_err() {
                if let Some(refusal) = self.peers.handshake().protocol_mismatch() {
                    return Err(NodeError::NotAdmitted(refusal));
                }
                let finding = match &mut keyspace {
                    Some(keyspace) => keyspace.check().await?,
                    None => None,
                };
                match (check_membership(&self.handle.view()), finding) {
                    (Err(NotReady::Joining), Some(finding)) => wait.report(&finding),
                    (Err(reason), _) => wait.report(&reason.to_string()),
                    (Ok(()), _) => {}
                }
            }
        }
    }

    /// Waits until this node's membership ends, and returns the reason. The process must then exit.
    pub async fn wait_until_ended(&self) -> NodeError {
        let changed = self.subscribe();
        loop {
            if let JoinState::Stopped(reason) = self.handle.join_state() {
                return NodeError::LeftCluster(reason);
            }
            changed.notified().await;
        }
    }

    /// Proposes `id` as the cluster's first playbook, unless it has one by then. Waits for a leader.
    pub async fn propose_first_playbook(
        &self,
        id: &str,
        playbooks: &Playbooks,
        wait: &StartWait,
    ) -> Result<(), NodeError> {
        loop {
            match playbooks.set_first_playbook(id, &self.handle).await {
                Ok(()) => return Ok(()),
                Err(error @ (PlaybookError::Refused(_) | PlaybookError::Unconfirmed(_))) => {
                    wait.report(&format!("for the cluster to agree on its first playbook: {error}"));
                }
                Err(error) => return Err(playbook_error(error)),
            }
            sleep(POLL_INTERVAL).await;
            self.await_admission(None, wait).await?;
        }
    }

    /// Lets the cluster take away the shards that this node has kept through a restart, however long its start takes.
    pub fn release_shards_until_loaded(&self, core: &Arc<Core>) {
        let changed = self.subscribe();
        core.on_every_node(
            Job::continuous("unserved_shards").stops(StopPhase::Last),
            async move |core, _| {
                release_unserved_shards(&core.node, &changed).await;
                Ok(())
            },
        );
    }

    /// Waits briefly until the cluster knows that this node has loaded, so that it is usually ready when its start returns.
    pub async fn wait_until_active(&self, node: &NodeState) {
        let deadline = Instant::now() + START_WAIT_MAX;
        while self.handle.view().is_joining() && node.check_loaded().is_ok() && Instant::now() < deadline {
            sleep(START_POLL_INTERVAL).await;
        }
    }

    /// Serves calls of other nodes, follows the agreed playbook, and watches the store.
    pub fn serve_peers(&self, core: &Arc<Core>, store: &NodeStore) {
        self.peer_calls.set_router(Arc::clone(&core.router));
        core.router.set_peers(Arc::clone(&self.peers));
        core.node.require_lease();
        let job = |name| Job::continuous(name).stops(StopPhase::Last);
        let changed = self.subscribe();
        core.on_every_node(job("cluster_playbook"), async move |core, _| {
            follow_playbook(core, &changed).await
        });
        core.on_every_node(Job::periodic("cluster_version", VERSION_CHECK_INTERVAL), async |core, _| {
            let handle = core.node.ownership();
            if !ClusterVersion(version::finalized(handle).version).is_active() {
                version::advance(&*core.store, handle).await?;
            }
            Ok(())
        });
        let peers = Arc::clone(&self.peers);
        core.on_every_node(job("health"), async move |core, _| {
            super::health::report(&core.node, &peers).await
        });
        playbook_failure::start_job(core);
        let stored = RefCell::new(None);
        core.on_every_node(
            Job::periodic("playbook_record", PLAYBOOK_CHECK_INTERVAL),
            async move |core, _| {
                // The activating node may have exited before storing this record, which cluster recovery needs.
                let handle = core.node.ownership();
                let agreed = handle.view().state.playbook.clone();
                if agreed != *stored.borrow() {
                    core.state::<Playbooks>().record_agreed(handle).await?;
                    stored.replace(agreed);
                }
                Ok(())
            },
        );
        if let Some(store) = store.scylla() {
            core.on_every_node(job("store_check"), async move |core, _| {
                watch_store(&store, &core.node).await
            });
        }
    }

    /// Hands all shards over while still serving, until `deadline` at the latest. Returns immediately if no node can take them, as in a
    /// cluster-wide shutdown.
    pub async fn hand_over_shards(&self, state: &NodeState, deadline: Instant) {
        state.announce_stop();
        let unready_until = Instant::now() + UNREADY_MIN;
        tokio::select! {
            () = self.drain() => {}
            () = self.wait_until_no_successor() => {}
            () = sleep_until(deadline) => {}
        }
        let remaining_shards = self.handle.placement().count_owned_by(self.handle.node());
        if !self.has_reachable_peer(|member| member.phase == Phase::Active) {
            state.stop_waiting_for_owners();
            info!(shards = remaining_shards, "stopping at once: no other node is there to serve");
            return;
        }
        if remaining_shards > 0 {
            warn!(
                shards = remaining_shards,
                "stopping while still owning shards: other nodes take them over when the lease has expired"
            );
        }
        sleep_until(unready_until.min(deadline)).await;
    }

    /// Asks the cluster to give this node's shards to others, and waits until it has.
    async fn drain(&self) {
        let node = self.handle.node();
        match change_cluster(&self.handle, OperatorRequest::Drain { node: node.clone() }, None).await {
            Ok(_) => {
                while self.handle.placement().count_owned_by(node) > 0 {
                    sleep(POLL_INTERVAL).await;
                }
            }
            Err(refusal) => {
                info!(%refusal, "the cluster refused to drain this node");
            }
        }
    }

    async fn wait_until_no_successor(&self) {
        while self.has_reachable_peer(Member::accepts_shards) {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Subscribes to view changes. The subscription lasts as long as the node runs.
    fn subscribe(&self) -> Arc<Notify> {
        let changed = Arc::new(Notify::new());
        let waker = Arc::clone(&changed);
        self.handle.on_change(Box::new(move || waker.notify_one()));
        changed
    }

    /// Whether another member that matches `predicate` is reachable.
    fn has_reachable_peer(&self, predicate: impl Fn(&Member) -> bool) -> bool {
        let view = self.handle.view();
        view.state.members.iter().any(|(node, member)| {
            node != self.handle.node()
                && predicate(member)
                && self.peers.unreachable_for(&member.address) < UNREACHABLE_AFTER
        })
    }

    /// Stops the consensus thread and closes all peer connections.
    pub async fn stop(self) {
        let running = self.running;
        // Joining the consensus thread blocks, so do it off the serving thread.
        let result = rt::task::spawn_blocking(move || running.stop()).await;
        if let Err(error) = result {
            warn!(%error, "the thread of the cluster panicked");
        }
        self.peers.stop();
    }
}

/// Keeps the agreed playbook active.
async fn follow_playbook(core: &Core, changed: &Notify) -> JobResult {
    let handle = core.node.ownership();
    let mut followed_version = None;
    let mut is_view_stable = false;
    loop {
        let state = Arc::clone(&handle.view().state);
        if let Some(agreed_id) = state.playbook.as_deref() {
            let active = core.node.playbook().map(|active| active.playbook);
            let is_new = core.node.fence.is_behind()
                || active.as_ref().is_none_or(|playbook| authored_id(&playbook.id) != agreed_id);
            // Without the fence, a node that missed both an activation and its rollback has the right playbook, but outdated phases.
            let may_lack_phases = is_view_stable
                && followed_version != Some(state.version)
                && active.is_some_and(|playbook| {
                    !playbook.experiments.is_empty() || !playbook.holdouts.is_empty()
                });
            if is_new || may_lack_phases {
                match core.state::<Playbooks>().follow_cluster(&core.node).await {
                    Ok(()) if is_new => info!(playbook = agreed_id, "activated the playbook of the cluster"),
                    Ok(()) => followed_version = Some(state.version),
                    Err(PlaybookError::Unreadable(diagnostics)) if is_new => {
                        playbook_failure::record(core, agreed_id, &diagnostics);
                    }
                    Err(error) => {
                        warn!(playbook = agreed_id, %error, "could not activate the playbook of the cluster");
                    }
                }
            }
            if core.node.playbook().is_some_and(|active| authored_id(&active.playbook.id) == agreed_id) {
                core.node.set_playbook_failure(None);
            }
        }
        // Also compare periodically: the playbook may have been unreadable the first time.
        let is_urgent = core.node.fence.is_behind() && core.node.playbook_failure().is_none();
        let pause = if is_urgent { ACTIVATION_RETRY_PAUSE } else { PLAYBOOK_CHECK_INTERVAL };
        is_view_stable = timeout(pause, changed.notified()).await.is_err();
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
                handle.confirm_handover(shard, epoch);
            }
        }
        changed.notified().await;
    }
}

/// Tracks the store's health by probing it with writes, since a read-only store can't serve customers. Also records the highest epoch, for
/// recovery after a loss of quorum.
async fn watch_store(store: &storage::Scylla, state: &NodeState) -> JobResult {
    let handle = state.ownership();
    let node = handle.node().to_string();
    let mut has_failed = false;
    let mut recorded_epoch = 0;
    loop {
        let epoch = handle.placement().owners().map(|(_, _, epoch)| epoch.0).max().unwrap_or(0);
        let probe = async {
            if epoch > recorded_epoch {
                store.record_epoch(epoch).await?;
            }
            store.write_heartbeat(&node).await
        };
        let timed_out = |_| storage::StoreError::MaybeApplied("the heartbeat timed out".into());
        let started_at = Instant::now();
        let result = timeout(STORE_CHECK_INTERVAL, probe).await.map_err(timed_out).flatten();

        let was_healthy = state.store_health() == StoreHealth::Healthy;
        match result {
            Ok(()) => {
                if !was_healthy {
                    info!("the store is responding again");
                }
                has_failed = false;
                recorded_epoch = epoch;
                state.record_heartbeat_time(started_at.elapsed());
                state.set_store_health(StoreHealth::Healthy);
            }
            Err(_) if !has_failed => {
                has_failed = true;
                sleep(STORE_RECHECK_PAUSE).await;
                continue;
            }
            Err(error) => {
                if was_healthy {
                    warn!(%error, "the store does not answer");
                }
                let is_reachable = store.reaches_a_server(STORE_CHECK_INTERVAL).await;
                state.set_store_health(if is_reachable {
                    StoreHealth::Failing
                } else {
                    StoreHealth::Unreachable
                });
            }
        }
        sleep(STORE_CHECK_INTERVAL).await;
    }
}

fn tls(options: &NodeOptions) -> Result<Option<Tls>, NodeError> {
    let files = (&options.peer_tls_authority, &options.peer_tls_certificate, &options.peer_tls_key);
    let (Some(authority), Some(certificate), Some(key)) = files else { return Ok(None) };
    let tls = Tls::from_files(TlsFiles { authority, certificate, key });
    tls.map(Some).map_err(NodeError::Options)
}
