//! The leader's diagnosis of its members, and its decisions to evict and reinstate them.
//!
//! A new leader starts without reports and timers, so an election only ever delays a decision.

use super::lapses::Lapses;
use super::{EVICTIONS_SINCE, Eviction, Health, PlaybookHealth, Sickness, StoreHealth};
use crate::command::Command;
use crate::id::{Incarnation, NodeId};
use crate::membership::{Member, Phase};
use crate::state::State;
use std::collections::{BTreeMap, BTreeSet};

/// How long a sickness must last. Members notice a common fault within this time of each other.
const SICK_AFTER_MS: u64 = 3_000;
/// After most members have failed to use the store, the last ones get this long to reconnect.
const STORE_RECOVERY_MS: u64 = 30_000;
/// Evictions stop counting towards the back-off once a member has been healthy for this long.
const FORGET_AFTER_MS: u64 = 3_600_000;
/// At most one in this many running members is evicted, but at least one.
const MEMBERS_PER_EVICTION: usize = 10;

/// The members' latest reports, and how long each member has been sick or healthy.
#[derive(Debug)]
pub struct Monitor {
    leader: NodeId,
    /// The age at which a report no longer counts.
    report_age_max_ms: u64,
    /// Each with the time of its arrival.
    reports: BTreeMap<NodeId, (Health, u64)>,
    /// Omits members that are neither sick nor known to be healthy.
    conditions: BTreeMap<NodeId, Condition>,
    lapses: Lapses,
    store_outage_until_ms: u64,
    now_ms: u64,
}

#[derive(Debug)]
struct Condition {
    /// `None` for a healthy member.
    sickness: Option<Sickness>,
    since_ms: u64,
}

/// The current reports of running members.
type Reports<'a> = BTreeMap<&'a NodeId, &'a Health>;

impl Monitor {
    pub fn new(leader: NodeId, report_age_max_ms: u64) -> Monitor {
        Monitor {
            leader,
            report_age_max_ms,
            reports: BTreeMap::new(),
            conditions: BTreeMap::new(),
            lapses: Lapses::default(),
            store_outage_until_ms: 0,
            now_ms: 0,
        }
    }

    pub fn record(&mut self, node: NodeId, health: Health, now_ms: u64) {
        self.reports.insert(node, (health, now_ms));
    }

    /// Forgets a restarted member, whose new process has yet to prove its health.
    pub fn forget(&mut self, node: &NodeId) {
        self.reports.remove(node);
        self.conditions.remove(node);
    }

    /// Records that a member is about to be declared lost. One that drains was probably stopped.
    pub fn record_lapse(&mut self, state: &State, node: &NodeId, incarnation: Incarnation) {
        if state
            .members
            .get(node)
            .is_some_and(|member| matches!(member.phase, Phase::Joining | Phase::Active))
        {
            self.lapses.record(node, incarnation, self.now_ms);
        }
    }

    /// The eviction of a member that is back after repeated lapses, to be proposed before it may take shards.
    pub fn decide_on_return(
        &self,
        state: &State,
        node: &NodeId,
        incarnation: Incarnation,
    ) -> Option<Command> {
        let is_due = self.lapses.is_repeated(node, incarnation)
            && !self.are_lapses_common(state)
            && !state.members.is_evicted(node)
            && is_below_limit(state);
        is_due.then(|| Command::Evict { node: node.clone(), reason: Sickness::Lease })
    }

    /// Whether more members lose their leases than may be evicted, as under overload.
    fn are_lapses_common(&self, state: &State) -> bool {
        self.lapses.recent_count(self.now_ms) > evictions_max(state)
    }

    /// The time of the last [`Monitor::diagnose`].
    pub fn diagnosed_at_ms(&self) -> u64 {
        self.now_ms
    }

    /// Updates each member's condition from the current reports.
    pub fn diagnose(&mut self, state: &State, now_ms: u64) {
        self.now_ms = now_ms;
        self.reports.retain(|node, (_, at_ms)| {
            let is_up = state.members.get(node).is_some_and(|member| member.phase.is_up());
            is_up && now_ms < *at_ms + self.report_age_max_ms
        });
        let reports: Reports = self.reports.iter().map(|(node, (health, _))| (node, health)).collect();

        let running_count = running(state).count();
        let served_count = reports.values().filter(|health| health.store == StoreHealth::Healthy).count();
        if 2 * (reports.len() - served_count) > running_count {
            self.store_outage_until_ms = now_ms + STORE_RECOVERY_MS;
        }
        let is_store_up = 2 * served_count >= running_count && now_ms >= self.store_outage_until_ms;
        let loaded_count = reports.values().filter(|health| health.playbook.is_current()).count();
        let is_playbook_due = 2 * loaded_count >= running_count;
        // A member without shards may take its time to start.
        let is_late = |node: &NodeId, health: &Health| match health.playbook {
            PlaybookHealth::Current => false,
            PlaybookHealth::Loading => {
                state.members.get(node).is_some_and(|member| member.phase == Phase::Active)
            }
            PlaybookHealth::Behind => true,
        };

        let mut sick = BTreeMap::new();
        for (node, health) in &reports {
            if health.has_wrong_clock {
                sick.insert(*node, Sickness::Clock);
            } else if health.store == StoreHealth::Unreachable && is_store_up {
                sick.insert(*node, Sickness::Store);
            } else if is_playbook_due && is_late(node, health) {
                sick.insert(*node, Sickness::Playbook);
            }
        }
        blame_broken_links(state, &self.leader, &reports, &mut sick);

        let previous = std::mem::take(&mut self.conditions);
        for (node, health) in reports {
            let sickness = sick.remove(node);
            if sickness.is_none() && (health.store != StoreHealth::Healthy || !health.playbook.is_current()) {
                continue;
            }
            let continued =
                previous.get(node).filter(|old| kind(old.sickness.as_ref()) == kind(sickness.as_ref()));
            let since_ms = continued.map_or(now_ms, |old| old.since_ms);
            self.conditions.insert(node.clone(), Condition { sickness, since_ms });
        }
    }

    /// The members whose sickness has lasted, evicted or not.
    pub fn sick(&self) -> impl Iterator<Item = (&NodeId, &Sickness)> {
        let lasting = self.conditions.iter().filter(|(node, condition)| self.has_lasted(node, condition));
        lasting.filter_map(|(node, condition)| Some((node, condition.sickness.as_ref()?)))
    }

    /// A link is broken only if both ends still report. With a long lease, the last report of a stopped member outlasts the wait.
    fn has_lasted(&self, node: &NodeId, condition: &Condition) -> bool {
        let still_reports = |end| self.reports.get(end).is_some_and(|(_, at_ms)| *at_ms > condition.since_ms);
        let peer = condition.sickness.as_ref().and_then(Sickness::peer);

        self.now_ms >= condition.since_ms + SICK_AFTER_MS
            && peer.is_none_or(|peer| still_reports(node) && still_reports(peer))
    }

    /// The next command to propose, if any.
    pub fn decide(&self, state: &State) -> Option<Command> {
        if state.finalized.version < EVICTIONS_SINCE {
            return None;
        }
        self.reinstatement(state).or_else(|| self.eviction(state))
    }

    fn reinstatement(&self, state: &State) -> Option<Command> {
        // A sick owner is better than none.
        let is_last_resort = !state.members.iter().any(|(_, member)| member.accepts_shards());
        // A member that has recovered must not use up the limit that a sick one needs.
        let is_place_needed = !is_below_limit(state) && self.candidate(state).is_some();

        for (node, member) in running(state).filter(|(_, member)| !member.eviction.is_empty()) {
            let healthy = self.conditions.get(node).filter(|condition| condition.sickness.is_none());
            let healthy_ms = healthy.map_or(0, |condition| self.now_ms - condition.since_ms);
            let backoff_ms =
                if is_place_needed { Eviction::BACKOFF_MIN_MS } else { member.eviction.backoff_ms() };

            let is_excused = member.eviction.reason == Some(Sickness::Lease) && self.are_lapses_common(state);
            if member.eviction.is_active() && (healthy_ms >= backoff_ms || is_last_resort || is_excused) {
                return Some(Command::Reinstate { node: node.clone() });
            }
            if healthy_ms >= FORGET_AFTER_MS {
                return Some(Command::ForgetEvictions { node: node.clone() });
            }
        }
        None
    }

    fn eviction(&self, state: &State) -> Option<Command> {
        let has_other_reason = |(node, sickness): &(&NodeId, &Sickness)| {
            let reason = state.members.get(node).and_then(|member| member.eviction.reason.as_ref());
            reason.is_some_and(|reason| reason.as_str() != sickness.as_str())
        };
        let evict = |(node, sickness): (&NodeId, &Sickness)| Command::Evict {
            node: node.clone(),
            reason: sickness.clone(),
        };
        if let Some(changed) = self.sick().find(has_other_reason) {
            return Some(evict(changed));
        }

        let candidate = self.candidate(state)?;
        (is_below_limit(state) && !is_eviction_in_progress(state)).then(|| evict(candidate))
    }

    /// A sick member whose shards a healthy one could take.
    fn candidate(&self, state: &State) -> Option<(&NodeId, &Sickness)> {
        let has_successor = self.conditions.iter().any(|(node, condition)| {
            condition.sickness.is_none() && state.members.get(node).is_some_and(Member::accepts_shards)
        });
        if state.frozen || !has_successor {
            return None;
        }
        self.sick().find(|(node, _)| !state.members.is_evicted(node))
    }
}

/// Marks one end of each broken link as sick, unless the link ends at a member that is sick already.
///
/// An evicted member gives way first, so that the choice is stable. Then come the member with the most broken links, and the newest.
/// The leader never does: a member that is cut off from it loses its lease.
fn blame_broken_links<'a>(
    state: &State,
    leader: &NodeId,
    reports: &Reports<'a>,
    sick: &mut BTreeMap<&'a NodeId, Sickness>,
) {
    let mut broken: BTreeMap<&NodeId, BTreeSet<&NodeId>> = BTreeMap::new();
    for (node, health) in reports {
        for peer in health.unreachable.iter().filter(|peer| peer != node && reports.contains_key(peer)) {
            if !sick.contains_key(node) && !sick.contains_key(peer) {
                broken.entry(*node).or_default().insert(peer);
                broken.entry(peer).or_default().insert(*node);
            }
        }
    }

    loop {
        let worst = broken.iter().max_by_key(|(node, peers)| {
            let seniority = state.members.get(node).map(|member| member.peer);
            (state.members.is_evicted(node), **node != leader, peers.len(), seniority)
        });
        let Some((&node, peers)) = worst else { return };
        let peer = *peers.first().expect("members without a broken link are removed");
        sick.insert(node, Sickness::Link { peer: peer.clone() });

        broken.remove(node);
        broken.retain(|_, peers| {
            peers.remove(node);
            !peers.is_empty()
        });
    }
}

fn kind(sickness: Option<&Sickness>) -> Option<&'static str> {
    sickness.map(Sickness::as_str)
}

fn running(state: &State) -> impl Iterator<Item = (&NodeId, &Member)> {
    state.members.iter().filter(|(_, member)| member.phase.is_up())
}

fn is_below_limit(state: &State) -> bool {
    let evicted_count = running(state).filter(|(_, member)| member.eviction.is_active()).count();
    evicted_count < evictions_max(state)
}

fn evictions_max(state: &State) -> usize {
    (running(state).count() / MEMBERS_PER_EVICTION).max(1)
}

/// Whether an evicted member still owns shards that can move.
fn is_eviction_in_progress(state: &State) -> bool {
    let mut movable =
        state.placement.owners().filter(|(shard, ..)| !state.placement.paused().contains(shard));
    movable.any(|(_, owner, _)| state.members.is_evicted(owner))
}
