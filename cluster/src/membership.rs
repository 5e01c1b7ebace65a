//! Cluster members and their lifecycle phases.
//!
//! For transitions, see [`crate::state`]; for failure detection, [`crate::lease`].

use crate::id::{DiskId, Incarnation, NodeId, PeerId};
use crate::release::Release;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A member's lifecycle phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Phase {
    /// Admitted, but not caught up yet.
    Joining,
    /// Owns shards and takes more.
    Active,
    /// Gives its shards away and takes none, until it is started again.
    Draining,
    /// Removed for good. Kept so that its directory is known when it comes back, until its place is needed.
    Left,
    /// Was silent for longer than its lease: its shards belong to others, or soon will.
    Lost,
}

impl Phase {
    pub fn as_str(self) -> &'static str {
        match self {
            Phase::Joining => "joining",
            Phase::Active => "active",
            Phase::Draining => "draining",
            Phase::Left => "left",
            Phase::Lost => "lost",
        }
    }

    /// Whether the member is believed to run.
    pub fn is_up(self) -> bool {
        matches!(self, Phase::Joining | Phase::Active | Phase::Draining)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub peer: PeerId,
    /// The data directory it was let in with.
    pub disk: DiskId,
    pub incarnation: Incarnation,
    pub phase: Phase,
    /// Whether an operator wants it to take no more shards; it keeps those it has.
    pub cordoned: bool,
    /// Where other members reach it, `HOST:PORT`.
    pub address: String,
    /// Its failure domain, such as a rack or data centre; may be empty.
    pub zone: String,
    /// As of its last start.
    #[serde(default = "Release::unreported")]
    pub release: Release,
}

impl Member {
    /// The part of its zone before the first slash: `a` of `a/machine-1`.
    fn outer_zone(&self) -> &str {
        self.zone.split_once('/').map_or(self.zone.as_str(), |(outer, _)| outer)
    }

    /// Whether shards may be given to it.
    pub fn takes_shards(&self) -> bool {
        self.phase == Phase::Active && !self.cordoned
    }
}

/// All members, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    members: BTreeMap<NodeId, Member>,
    peers_ever: u64,
}

impl Membership {
    /// The most members, those that left included: every node holds all of them in memory. Those that left make room for new
    /// ones.
    pub const MAX: usize = 1_024;

    pub fn get(&self, node: &NodeId) -> Option<&Member> {
        self.members.get(node)
    }

    /// All members, those that left included, in order of their names.
    pub fn iter(&self) -> impl Iterator<Item = (&NodeId, &Member)> {
        self.members.iter()
    }

    pub fn by_peer(&self, peer: PeerId) -> Option<(&NodeId, &Member)> {
        self.members.iter().find(|(_, member)| member.peer == peer)
    }

    /// The earliest admitted member that has left and no longer votes.
    pub(crate) fn first_that_left(&self, voters: &BTreeSet<PeerId>) -> Option<&NodeId> {
        let left =
            self.iter().filter(|(_, member)| member.phase == Phase::Left && !voters.contains(&member.peer));
        left.min_by_key(|(_, member)| member.peer).map(|(node, _)| node)
    }

    /// How many members are known.
    pub fn count(&self) -> usize {
        self.members.len()
    }

    pub(crate) fn get_mut(&mut self, node: &NodeId) -> Option<&mut Member> {
        self.members.get_mut(node)
    }

    pub(crate) fn insert(&mut self, node: NodeId, member: Member) {
        self.members.insert(node, member);
    }

    pub(crate) fn forget(&mut self, node: &NodeId) {
        self.members.remove(node);
    }

    /// A number that no member has had.
    pub(crate) fn next_peer(&mut self) -> PeerId {
        self.peers_ever += 1;
        PeerId(self.peers_ever)
    }
}

/// How many of so many members vote. An even count would add no fault tolerance.
pub fn voter_count(member_count: usize) -> usize {
    match member_count {
        5.. => 5,
        3 | 4 => 3,
        _ => 1,
    }
}

/// Chooses the voters; the other members are learners.
///
/// The leader keeps its vote. Another voter hands over when it is lost, or when an active member is in a less crowded zone.
/// Ties go to current voters, then by seniority.
pub fn voters_wanted(
    members: &Membership,
    voting: &BTreeSet<PeerId>,
    leader: PeerId,
    voters_max: usize,
) -> BTreeSet<PeerId> {
    let stays = |member: &&Member| match member.phase {
        Phase::Left => false,
        Phase::Joining => voting.contains(&member.peer),
        Phase::Active | Phase::Draining | Phase::Lost => true,
    };
    let all: Vec<&Member> = members.members.values().filter(stays).collect();
    let wanted = voter_count(all.len().min(voters_max));
    let mut chosen: Vec<&Member> = Vec::new();
    let mut left: Vec<&Member> = all;
    while chosen.len() < wanted {
        let rank = |member: &&Member| {
            let votes = voting.contains(&member.peer);
            let crowding = if votes || member.phase == Phase::Active {
                let near = chosen.iter().filter(|other| other.outer_zone() == member.outer_zone());
                (near.clone().count(), near.filter(|other| other.zone == member.zone).count())
            } else {
                // A member that is down or about to stop gains no vote by its zone.
                (chosen.len(), chosen.len())
            };
            (!member.phase.is_up(), member.peer != leader, crowding, !votes, member.peer)
        };
        let Some(at) = (0..left.len()).min_by_key(|at| rank(&left[*at])) else { break };
        let next = left.remove(at);
        if !next.phase.is_up() && !voting.contains(&next.peer) {
            break;
        }
        chosen.push(next);
    }
    chosen.into_iter().map(|member| member.peer).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members(phases: &[(Phase, &str)]) -> Membership {
        let mut members = Membership::default();
        for (phase, zone) in phases {
            let peer = members.next_peer();
            let member = Member {
                peer,
                disk: DiskId(peer.0),
                incarnation: Incarnation(1),
                phase: *phase,
                cordoned: false,
                release: crate::Release::first(),
                address: format!("h{}:1", peer.0),
                zone: (*zone).to_owned(),
            };
            members.insert(NodeId::new(&format!("n{}", peer.0)).expect("a name"), member);
        }
        members
    }

    #[test]
    fn three_or_five_vote_and_a_lost_one_is_replaced_when_somebody_can() {
        use Phase::{Active, Draining, Joining, Left, Lost};
        let check = |phases: &[Phase], voting: &[u64], expected: &[u64]| {
            let phases: Vec<(Phase, &str)> = phases.iter().map(|phase| (*phase, "")).collect();
            let voting = voting.iter().copied().map(PeerId).collect();
            let wanted = voters_wanted(&members(&phases), &voting, PeerId(1), 5);
            assert_eq!(wanted.into_iter().map(|peer| peer.0).collect::<Vec<_>>(), expected, "{phases:?}");
        };
        check(&[Active], &[1], &[1]);
        check(&[Active; 2], &[1], &[1]);
        check(&[Active; 3], &[1], &[1, 2, 3]);
        check(&[Active; 4], &[1, 2, 3], &[1, 2, 3]);
        check(&[Active; 5], &[1, 2, 3], &[1, 2, 3, 4, 5]);
        check(&[Active; 9], &[1, 3, 5, 7, 9], &[1, 3, 5, 7, 9]);
        check(&[Active, Lost, Active], &[1, 2, 3], &[1, 2, 3]);
        check(&[Active, Lost, Active, Active], &[1, 2, 3], &[1, 3, 4]);
        check(&[Active, Left, Active, Active], &[1, 2, 3], &[1, 3, 4]);
        check(&[Active, Draining, Active, Active], &[1, 2, 3], &[1, 2, 3]);
        check(&[Active, Active, Joining], &[1], &[1]);
        check(&[Active, Active, Joining], &[1, 2, 3], &[1, 2, 3]);
        check(&[Active, Lost, Lost], &[1], &[1]);
    }

    #[test]
    fn voters_are_spread_over_zones() {
        let check = |zones: &str, last: Phase, voting: &[u64], expected: &[u64]| {
            let mut phases = Vec::from_iter(zones.split(' ').map(|zone| (Phase::Active, zone)));
            phases.last_mut().expect("a member").0 = last;
            let voting = voting.iter().copied().map(PeerId).collect();
            let wanted = voters_wanted(&members(&phases), &voting, PeerId(1), 5);
            assert_eq!(Vec::from_iter(wanted.iter().map(|peer| peer.0)), expected, "{phases:?}");
        };
        check("a a b c", Phase::Active, &[1], &[1, 3, 4]);
        check("a a b c", Phase::Active, &[1, 2, 3], &[1, 3, 4]);
        check("a a b b", Phase::Active, &[1, 2, 3], &[1, 2, 3]);
        check("a a a b c b", Phase::Active, &[1, 2, 3, 4, 5], &[1, 2, 4, 5, 6]);
        check("a/1 a/2 b/3 c/4", Phase::Active, &[1, 2, 3], &[1, 3, 4]);
        check("/1 /1 /2 /3", Phase::Active, &[1, 2, 3], &[1, 3, 4]);
        for unfit in [Phase::Joining, Phase::Draining, Phase::Lost] {
            check("a a b c", unfit, &[1, 2, 3], &[1, 2, 3]);
        }
    }

    #[test]
    fn votes_are_handed_over_once_in_any_layout_of_zones() {
        let zones = ["a/1", "a/2", "b/3", "c/4"];
        for layout in 0..1usize << 12 {
            let members =
                members(&[0, 2, 4, 6, 8, 10].map(|shift| (Phase::Active, zones[(layout >> shift) & 3])));
            let wanted = voters_wanted(&members, &(2..=6).map(PeerId).collect(), PeerId(3), 5);
            assert_eq!(voters_wanted(&members, &wanted, PeerId(3), 5), wanted, "{members:?}");
        }
    }
}
