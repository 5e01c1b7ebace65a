//! Cluster members and their lifecycle phases.
//!
//! For transitions, see [`crate::state`]; for failure detection, [`crate::lease`].

use crate::health::Eviction;
use crate::id::{DiskId, Incarnation, NodeId, PeerId};
use crate::release::Release;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A member's lifecycle phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Phase {
    /// Admitted, but it has not caught up or loaded its playbook yet.
    Joining,
    /// Owns shards and accepts more.
    Active,
    /// Hands over its shards and accepts none until it restarts.
    Draining,
    /// Permanently removed. The entry is kept, until the member limit is reached, to recognise its directory if it returns.
    Left,
    /// Its lease has expired. Its shards have been or will be reassigned.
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

    /// Whether the member is believed to be running.
    pub fn is_up(self) -> bool {
        matches!(self, Phase::Joining | Phase::Active | Phase::Draining)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub peer: PeerId,
    /// The data directory that the member was admitted with.
    pub disk: DiskId,
    pub incarnation: Incarnation,
    pub phase: Phase,
    /// A cordoned member keeps its shards but accepts no more.
    pub cordoned: bool,
    /// The peer address, as `HOST:PORT`.
    pub address: String,
    /// Its failure domain, such as a rack or data centre; may be empty.
    pub zone: String,
    /// The release reported at the member's last start.
    #[serde(default = "Release::unreported")]
    pub release: Release,
    #[serde(default, skip_serializing_if = "Eviction::is_empty")]
    pub eviction: Eviction,
}

impl Member {
    /// The part of its zone before the first slash: `a` of `a/machine-1`.
    fn outer_zone(&self) -> &str {
        self.zone.split_once('/').map_or(self.zone.as_str(), |(outer, _)| outer)
    }

    pub fn accepts_shards(&self) -> bool {
        self.phase == Phase::Active && !self.cordoned && !self.eviction.is_active()
    }
}

/// All members, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    members: BTreeMap<NodeId, Member>,
    #[serde(rename = "peers_ever")]
    last_peer_id: u64,
}

impl Membership {
    /// The member limit, since every node holds all members in memory. Removed members count, but are evicted to make room.
    pub const MAX: usize = 1_024;

    pub fn get(&self, node: &NodeId) -> Option<&Member> {
        self.members.get(node)
    }

    /// Iterates over all members by name, including removed ones.
    pub fn iter(&self) -> impl Iterator<Item = (&NodeId, &Member)> {
        self.members.iter()
    }

    pub fn is_evicted(&self, node: &NodeId) -> bool {
        self.get(node).is_some_and(|member| member.eviction.is_active())
    }

    pub fn by_peer(&self, peer: PeerId) -> Option<(&NodeId, &Member)> {
        self.members.iter().find(|(_, member)| member.peer == peer)
    }

    /// The earliest admitted member that has left and no longer votes.
    pub(crate) fn oldest_removed(&self, voters: &BTreeSet<PeerId>) -> Option<&NodeId> {
        let removed =
            self.iter().filter(|(_, member)| member.phase == Phase::Left && !voters.contains(&member.peer));
        removed.min_by_key(|(_, member)| member.peer).map(|(node, _)| node)
    }

    /// The number of members, including removed ones.
    pub fn count(&self) -> usize {
        self.members.len()
    }

    pub(crate) fn get_mut(&mut self, node: &NodeId) -> Option<&mut Member> {
        self.members.get_mut(node)
    }

    pub(crate) fn insert(&mut self, node: NodeId, member: Member) {
        self.members.insert(node, member);
    }

    pub(crate) fn remove(&mut self, node: &NodeId) {
        self.members.remove(node);
    }

    /// Allocates a new Raft id.
    pub(crate) fn next_peer(&mut self) -> PeerId {
        self.last_peer_id += 1;
        PeerId(self.last_peer_id)
    }
}

/// The number of voters for a cluster size. An even count would add no fault tolerance.
pub fn voter_count(member_count: usize) -> usize {
    match member_count {
        5.. => 5,
        3 | 4 => 3,
        _ => 1,
    }
}

/// Chooses the voters; the other members are learners.
///
/// The leader stays a voter. Another voter is replaced when it is lost, or when an active member is in a zone with fewer voters.
/// Ties go to current voters, then by seniority.
pub fn choose_voters(
    members: &Membership,
    current_voters: &BTreeSet<PeerId>,
    leader: PeerId,
    voters_max: usize,
) -> BTreeSet<PeerId> {
    let is_eligible = |member: &&Member| match member.phase {
        Phase::Left => false,
        Phase::Joining => current_voters.contains(&member.peer),
        Phase::Active | Phase::Draining | Phase::Lost => true,
    };
    let eligible: Vec<&Member> = members.members.values().filter(is_eligible).collect();
    let target_count = voter_count(eligible.len().min(voters_max));
    let mut chosen: Vec<&Member> = Vec::new();
    let mut candidates: Vec<&Member> = eligible;
    while chosen.len() < target_count {
        let rank = |member: &&Member| {
            let is_voter = current_voters.contains(&member.peer);
            let crowding = if is_voter || member.phase == Phase::Active {
                let same_outer_zone = chosen.iter().filter(|other| other.outer_zone() == member.outer_zone());
                (
                    same_outer_zone.clone().count(),
                    same_outer_zone.filter(|other| other.zone == member.zone).count(),
                )
            } else {
                // A member that is down or about to stop is not promoted for zone diversity.
                (chosen.len(), chosen.len())
            };
            (!member.phase.is_up(), member.peer != leader, crowding, !is_voter, member.peer)
        };
        let Some(index) = (0..candidates.len()).min_by_key(|index| rank(&candidates[*index])) else { break };
        let next = candidates.remove(index);
        if !next.phase.is_up() && !current_voters.contains(&next.peer) {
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
                eviction: Default::default(),
                release: crate::Release::first(),
                address: format!("h{}:1", peer.0),
                zone: (*zone).to_owned(),
            };
            members.insert(NodeId::new(&format!("n{}", peer.0)).expect("valid node name"), member);
        }
        members
    }

    #[test]
    fn three_or_five_members_vote_and_lost_voters_are_replaced() {
        use Phase::{Active, Draining, Joining, Left, Lost};
        let check = |phases: &[Phase], current_voters: &[u64], expected: &[u64]| {
            let phases: Vec<(Phase, &str)> = phases.iter().map(|phase| (*phase, "")).collect();
            let current_voters = current_voters.iter().copied().map(PeerId).collect();
            let chosen = choose_voters(&members(&phases), &current_voters, PeerId(1), 5);
            assert_eq!(chosen.into_iter().map(|peer| peer.0).collect::<Vec<_>>(), expected, "{phases:?}");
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
        let check = |zones: &str, last: Phase, current_voters: &[u64], expected: &[u64]| {
            let mut phases = Vec::from_iter(zones.split(' ').map(|zone| (Phase::Active, zone)));
            phases.last_mut().expect("a member").0 = last;
            let current_voters = current_voters.iter().copied().map(PeerId).collect();
            let chosen = choose_voters(&members(&phases), &current_voters, PeerId(1), 5);
            assert_eq!(Vec::from_iter(chosen.iter().map(|peer| peer.0)), expected, "{phases:?}");
        };
        check("a a b c", Phase::Active, &[1], &[1, 3, 4]);
        check("a a b c", Phase::Active, &[1, 2, 3], &[1, 3, 4]);
        check("a a b b", Phase::Active, &[1, 2, 3], &[1, 2, 3]);
        check("a a a b c b", Phase::Active, &[1, 2, 3, 4, 5], &[1, 2, 4, 5, 6]);
        check("a/1 a/2 b/3 c/4", Phase::Active, &[1, 2, 3], &[1, 3, 4]);
        check("/1 /1 /2 /3", Phase::Active, &[1, 2, 3], &[1, 3, 4]);
        for phase in [Phase::Joining, Phase::Draining, Phase::Lost] {
            check("a a b c", phase, &[1, 2, 3], &[1, 2, 3]);
        }
    }

    #[test]
    fn voter_choice_is_stable_for_any_zone_layout() {
        let zones = ["a/1", "a/2", "b/3", "c/4"];
        for layout in 0..1usize << 12 {
            let members =
                members(&[0, 2, 4, 6, 8, 10].map(|shift| (Phase::Active, zones[(layout >> shift) & 3])));
            let chosen = choose_voters(&members, &(2..=6).map(PeerId).collect(), PeerId(3), 5);
            assert_eq!(choose_voters(&members, &chosen, PeerId(3), 5), chosen, "{members:?}");
        }
    }
}
