//! Partial outages, and a model of how a node notices them. The leader's reaction is the real code.

use super::faults::Fault;
use super::{Event, World};
use crate::replica::{QUORUM, REPLICAS};
use crate::scenario::MS;
use cluster::health::{Health, StoreHealth};
use std::collections::BTreeMap;

/// As in a node: the interval and timeout of heartbeats, and the pause after a first failure.
const HEARTBEAT_US: u64 = 2_000 * MS;
const RECHECK_US: u64 = 500 * MS;
/// The longest that a node takes to report a silent link.
const LINK_NOTICED_US: u64 = 3_500 * MS;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Outage {
    /// Messages in one direction are lost.
    Link { from: usize, to: usize },
    /// A node reaches no replica.
    Store { node: usize },
    /// A replica is down for all.
    Replica(usize),
}

/// What a process has noticed.
#[derive(Default)]
pub(super) struct Sensors {
    store: StoreHealth,
    pub loader: super::loading::Loader,
    has_failed: bool,
    /// The result of the heartbeat under way, and when it is known.
    result: Option<(StoreHealth, u64)>,
    heartbeat_at_us: u64,
    link_down_since_us: BTreeMap<usize, u64>,
    /// Whether a broken link is reported at once, as if connections were refused.
    pub notices_links_at_once: bool,
}

impl World<'_> {
    /// Draws outages that last long enough for an eviction. Some overlap.
    pub(super) fn plan_outages(&mut self) {
        let count = self.scenario.node_count as u64;
        let mut at_us = 2_000 * MS;
        while at_us < self.scenario.faults_end_ms * MS {
            let node = self.rng.below(count) as usize;
            let peer = (node + 1 + self.rng.below(count - 1) as usize) % count as usize;
            let outages = match self.rng.below(8) {
                0..3 => vec![Outage::Store { node }],
                3..6 => both_ways(node, peer).to_vec(),
                6 => vec![Outage::Link { from: node, to: peer }],
                _ => vec![Outage::Replica(0), Outage::Replica(1)],
            };
            let for_us = self.rng.within(8_000, 20_000) * MS;
            for outage in outages {
                self.at(at_us, Event::Fault(Fault::Out { outage, for_us }));
            }
            at_us += self.rng.within(10_000, 45_000) * MS;
        }
    }

    pub(super) fn reaches_replica(&self, node: usize, replica: usize) -> bool {
        !self.outages.contains(&Outage::Store { node }) && !self.outages.contains(&Outage::Replica(replica))
    }

    /// As a load balancer would, passes over a node that has given way.
    pub(super) fn skip_unready(&self, node: usize) -> usize {
        let process = self.nodes[node].process.as_ref();
        let has_given_way = process.is_some_and(|process| process.view.cut_off_from().is_some());
        (node + usize::from(has_given_way)) % self.scenario.node_count
    }

    pub(super) fn report_health(&mut self, node: usize) {
        if !self.scenario.reports_health {
            return;
        }
        self.write_heartbeat(node);
        let playbook = self.load_playbook(node);
        let mut health = Health { store: self.sensors[node].store, playbook, ..Health::default() };

        let sensors = &mut self.sensors[node];
        let delay_us = if sensors.notices_links_at_once { 0 } else { LINK_NOTICED_US };
        for (to, peer) in self.nodes.iter().enumerate() {
            let is_cut = self.outages.contains(&Outage::Link { from: node, to });
            if !is_cut && peer.is_up(self.now_us) && peer.group == self.nodes[node].group {
                sensors.link_down_since_us.remove(&to);
            } else if self.now_us >= *sensors.link_down_since_us.entry(to).or_insert(self.now_us) + delay_us {
                health.unreachable.insert(peer.name.clone());
            }
        }

        if let Some(process) = &mut self.nodes[node].process {
            process.driver.set_health(health);
        }
    }

    /// Every failure is a timeout, which is the slowest kind to notice.
    fn write_heartbeat(&mut self, node: usize) {
        let now_us = self.now_us;
        let sensors = &mut self.sensors[node];
        if let Some((health, _)) = sensors.result.take_if(|(_, at_us)| *at_us <= now_us) {
            sensors.store = health;
        }
        if now_us < sensors.heartbeat_at_us {
            return;
        }

        let result = self.heartbeat_result(node);
        let sensors = &mut self.sensors[node];
        let is_first_failure = result != StoreHealth::Healthy && !sensors.has_failed;
        sensors.has_failed = result != StoreHealth::Healthy;
        if is_first_failure {
            sensors.heartbeat_at_us = now_us + HEARTBEAT_US + RECHECK_US;
            return;
        }

        let takes_us = match result {
            StoreHealth::Healthy => 0,
            StoreHealth::Failing => HEARTBEAT_US,
            // The search for a server times out too.
            StoreHealth::Unreachable => 2 * HEARTBEAT_US,
        };
        sensors.result = Some((result, now_us + takes_us));
        sensors.heartbeat_at_us = now_us + takes_us + HEARTBEAT_US;
    }

    fn heartbeat_result(&mut self, node: usize) -> StoreHealth {
        let reached = (0..REPLICAS).filter(|replica| self.reaches_replica(node, *replica)).count();
        if reached == 0 || !self.nodes[node].reaches_store {
            return StoreHealth::Unreachable;
        }
        let is_overloaded = !self.healing && self.now_us < self.nodes[node].slow_writes_until_us;
        if reached < QUORUM || (is_overloaded && self.rng.percent(self.scenario.slow_write_percent)) {
            return StoreHealth::Failing;
        }
        StoreHealth::Healthy
    }
}

pub(super) fn both_ways(left: usize, right: usize) -> [Outage; 2] {
    [Outage::Link { from: left, to: right }, Outage::Link { from: right, to: left }]
}
