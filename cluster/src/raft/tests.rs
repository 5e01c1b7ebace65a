//! Three replicas in memory: agreement, takeover of the lead, catching up from a snapshot, restart from the disk.

use super::*;
use std::collections::VecDeque;
use std::ops::Range;

/// A disk that loses nothing, unless a flush fails.
#[derive(Default)]
struct MemoryDisk {
    log: Vec<u8>,
    fails_next_flush: bool,
    /// The part of the log that a failed flush has left only in the page cache.
    dropped: Range<usize>,
}

impl Disk for MemoryDisk {
    fn read_log(&mut self) -> Result<Vec<u8>, DiskError> {
        Ok(self.log.clone())
    }

    fn append_log(&mut self, bytes: &[u8]) -> Result<(), DiskError> {
        let start = self.log.len();
        self.log.extend_from_slice(bytes);
        if std::mem::take(&mut self.fails_next_flush) {
            self.dropped = start..self.log.len();
            return Err(DiskError::Io("input/output error".to_owned()));
        }
        Ok(())
    }

    fn replace_log(&mut self, bytes: &[u8]) -> Result<(), DiskError> {
        self.log = bytes.to_vec();
        self.dropped = 0..0;
        Ok(())
    }

    fn read_identity(&mut self) -> Result<Option<Vec<u8>>, DiskError> {
        Ok(None)
    }

    fn replace_identity(&mut self, _: &[u8]) -> Result<(), DiskError> {
        Ok(())
    }
}

struct TestReplica {
    replica: Replica,
    disk: MemoryDisk,
    /// The state: everything agreed, joined.
    state: Vec<u8>,
    down: bool,
}

struct ReplicaGroup(BTreeMap<u64, TestReplica>);

impl ReplicaGroup {
    fn bootstrap() -> ReplicaGroup {
        let mut disk = MemoryDisk::default();
        Replica::bootstrap(&mut disk, PeerId(1), b"born".to_vec()).expect("born");
        let mut group = ReplicaGroup(BTreeMap::new());
        group.start(1, disk);
        group
    }

    fn start(&mut self, peer: u64, mut disk: MemoryDisk) {
        let options = ReplicaOptions { peer: PeerId(peer), election_ticks: 10, seed: 5 };
        let (replica, restored) = Replica::open(&mut disk, options).expect("opened");
        let state = restored.map_or_else(Vec::new, |snapshot| snapshot.state);
        self.0.insert(peer, TestReplica { replica, disk, state, down: false });
    }

    fn restart(&mut self, peer: u64) {
        let disk = self.0.remove(&peer).expect("there").disk;
        self.start(peer, disk);
    }

    fn run(&mut self, ticks: usize) {
        for _ in 0..ticks {
            for member in self.0.values_mut().filter(|member| !member.down) {
                member.replica.tick();
            }
            self.settle();
        }
    }

    fn settle(&mut self) {
        let mut post: VecDeque<(PeerId, Vec<u8>)> = VecDeque::new();
        loop {
            for member in self.0.values_mut().filter(|member| !member.down) {
                let output = member.replica.drain(&mut member.disk).expect("a sound disk");
                if let Some(snapshot) = output.restored {
                    member.state = snapshot.state;
                }
                for agreed in output.committed {
                    if let CommittedEntry::Command { bytes, .. } = agreed {
                        member.state.extend(bytes);
                    }
                }
                if member.replica.needs_snapshot() {
                    member.replica.compact(&mut member.disk, member.state.clone()).expect("a sound disk");
                }
                post.extend(output.messages);
            }
            let Some((to, bytes)) = post.pop_front() else { return };
            if let Some(member) = self.0.get_mut(&to.0).filter(|member| !member.down) {
                member.replica.receive(&bytes);
            }
        }
    }

    fn leader(&mut self) -> &mut TestReplica {
        self.0.values_mut().find(|member| !member.down && member.replica.is_leader()).expect("a leader")
    }

    fn propose(&mut self, bytes: &[u8]) {
        self.leader().replica.propose(Vec::new(), bytes.to_vec()).expect("taken");
        self.settle();
    }

    /// Three voters.
    fn three() -> ReplicaGroup {
        let mut group = ReplicaGroup::bootstrap();
        group.run(30);
        for peer in [2, 3] {
            group.start(peer, MemoryDisk::default());
        }
        let all: BTreeSet<PeerId> = [1, 2, 3].map(PeerId).into();
        let learners = [2, 3].map(PeerId).into();
        group.leader().replica.propose_roles(&Roles { voters: [PeerId(1)].into(), learners });
        group.run(30);
        group.leader().replica.propose_roles(&Roles { voters: all.clone(), learners: BTreeSet::new() });
        group.run(30);
        assert_eq!(group.leader().replica.roles().voters, all);
        group
    }

    fn check(&self, expected: &[u8]) {
        for (peer, member) in self.0.iter().filter(|(_, member)| !member.down) {
            assert_eq!(
                String::from_utf8_lossy(&member.state),
                String::from_utf8_lossy(expected),
                "on {peer}"
            );
        }
    }
}

#[test]
fn members_agree_survive_their_leader_and_catch_up_from_a_snapshot() {
    let mut group = ReplicaGroup::three();
    group.propose(b" a");
    group.check(b"born a");

    group.leader().down = true;
    group.run(60);
    group.propose(b" b");
    group.check(b"born a b");

    let mut all = b"born a b".to_vec();
    for n in 0..ENTRIES_MAX + 10 {
        let bytes = [b' ', b'c' + (n % 20) as u8];
        group.propose(&bytes);
        all.extend(bytes);
    }
    for member in group.0.values_mut() {
        member.down = false;
    }
    group.run(100);
    group.check(&all);
    for peer in [1, 2, 3] {
        group.restart(peer);
    }
    group.run(60);
    group.check(&all);
    group.propose(b" end");
    all.extend(b" end");
    group.check(&all);
}

#[test]
fn a_restart_makes_the_record_of_a_failed_flush_durable() {
    let mut group = ReplicaGroup::bootstrap();
    group.run(30);
    let leader = group.leader();
    leader.disk.fails_next_flush = true;
    leader.replica.propose(Vec::new(), b" a".to_vec()).expect("taken");
    assert!(leader.replica.drain(&mut leader.disk).is_err());

    group.restart(1);
    group.run(30);
    group.propose(b" b");
    group.check(b"born a b");

    // The power fails.
    let disk = &mut group.leader().disk;
    disk.log[disk.dropped.clone()].fill(0);
    group.restart(1);
    group.run(30);
    group.check(b"born a b");
}

#[test]
fn a_read_is_confirmed_by_a_majority_or_not_at_all() {
    let mut group = ReplicaGroup::three();
    let confirmed = |group: &mut ReplicaGroup| {
        let leader = group.leader();
        leader.replica.read_index(b"r".to_vec());
        let peer = leader.replica.options.peer.0;
        for _ in 0..4 {
            for (to, bytes) in group.drain_all() {
                if let Some(member) = group.0.get_mut(&to.0).filter(|member| !member.down) {
                    member.replica.receive(&bytes);
                }
            }
            let member = group.0.get_mut(&peer).expect("there");
            let output = member.replica.drain(&mut member.disk).expect("a sound disk");
            if output.reads.iter().any(|read| read.context == b"r") {
                return true;
            }
            for (to, bytes) in output.messages {
                if let Some(member) = group.0.get_mut(&to.0).filter(|member| !member.down) {
                    member.replica.receive(&bytes);
                }
            }
        }
        false
    };
    assert!(confirmed(&mut group));
    let leader = group.leader().replica.options.peer.0;
    for (peer, member) in &mut group.0 {
        member.down = *peer != leader;
    }
    assert!(!confirmed(&mut group));
    assert!(group.leader().replica.is_leader(), "it does not know yet");
    group.run(40);
    assert!(group.0.values().all(|member| !member.replica.is_leader()), "and gives up on its own");
}

impl ReplicaGroup {
    fn drain_all(&mut self) -> Vec<(PeerId, Vec<u8>)> {
        let drain =
            |member: &mut TestReplica| member.replica.drain(&mut member.disk).expect("a sound disk").messages;
        self.0
            .values_mut()
            .filter(|member| !member.down && !member.replica.is_leader())
            .flat_map(drain)
            .collect()
    }
}
