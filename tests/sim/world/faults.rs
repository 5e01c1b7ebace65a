//! What goes wrong, and when.

use super::health::Outage;
use super::{Event, ProcessEvent, World};
use crate::scenario::{Faults, MS};
use cluster::{OperatorRequest, Refusal, ShardId};

/// Something that goes wrong, or that an operator does in the middle of it.
#[derive(Clone, Copy, Debug)]
pub(super) enum Fault {
    /// A process dies, at once or at its next write.
    Crash {
        node: usize,
        for_us: u64,
        at_write: bool,
    },
    Restart {
        node: usize,
    },
    /// A process stands still and goes on as if nothing had been.
    StandStill {
        node: usize,
        for_us: u64,
    },
    GoOn {
        node: usize,
    },
    /// Some nodes do not reach the others; perhaps not the store either.
    Partition {
        side: u64,
        from_store: bool,
        for_us: u64,
    },
    Join,
    /// A part of the network or of the store is out.
    Out {
        outage: Outage,
        for_us: u64,
    },
    Repair(Outage),
    /// A node's writes are delayed, each by another time, before any replica sees them.
    SlowWrites {
        node: usize,
        for_us: u64,
    },
    /// A disk is lost with all that is on it.
    Wipe {
        node: usize,
    },
    /// Somebody is asked to remove a node.
    Remove {
        node: usize,
    },
    /// An operator drains, moves, cordons.
    Operator {
        node: usize,
        about: usize,
        kind: u64,
    },
}

impl World<'_> {
    /// Draws all faults of the run.
    pub(super) fn plan_faults(&mut self) {
        if self.scenario.faults == Faults::None {
            return;
        }
        let nodes = self.scenario.node_count as u64;
        let end_us = self.scenario.faults_end_ms * MS;
        if self.scenario.faults == Faults::CrashesOfThree {
            for node in [0, 17, 31] {
                let at_us = end_us - 3_000 * MS;
                self.at(at_us, Event::Fault(Fault::Crash { node, for_us: u64::MAX / 2, at_write: false }));
            }
            return;
        }
        if self.scenario.faults == Faults::SlowWrites {
            self.nodes.iter_mut().for_each(|node| node.slow_writes_until_us = end_us);
            return;
        }
        if self.scenario.faults == Faults::SlowFormerOwner {
            return self.plan_slow_former_owner();
        }
        if self.scenario.load_max_ms > 0 {
            self.plan_publications();
        }
        if self.scenario.reports_health {
            self.plan_outages();
        }
        // One disk, for those of two would be those of a majority.
        let wiped = self.rng.below(nodes) as usize;
        let at_us = self.rng.within(3_000, 12_000) * MS;
        if self.rng.percent(40) {
            self.at(at_us, Event::Fault(Fault::Wipe { node: wiped }));
        }
        let lease_us = self.scenario.timings.lease_ms * MS;
        let mut at_us = 1_500 * MS;
        while at_us < end_us {
            let node = self.rng.below(nodes) as usize;
            let for_us = self.rng.within(lease_us / 4, 3 * lease_us);
            let fault = match self.rng.below(100) {
                0..25 => Fault::Crash { node, for_us, at_write: self.rng.percent(40) },
                25..50 => Fault::StandStill { node, for_us },
                50..75 => {
                    let side = self.rng.within(1, (1 << nodes) - 2);
                    Fault::Partition { side, from_store: self.rng.percent(20), for_us }
                }
                75..82 => Fault::SlowWrites { node, for_us },
                _ => Fault::Operator { node, about: self.rng.below(nodes) as usize, kind: self.rng.below(8) },
            };
            self.at(at_us, Event::Fault(fault));
            at_us += self.rng.within(1, 2 * self.scenario.fault_every_ms) * MS;
        }
    }

    fn plan_slow_former_owner(&mut self) {
        let lease_us = self.scenario.timings.lease_ms * MS;
        let for_us = lease_us + 1_000 * MS;
        let at_us = self.scenario.faults_end_ms * MS - for_us;
        let node = self.rng.below(self.scenario.node_count as u64) as usize;

        self.at(
            at_us,
            Event::Fault(Fault::Partition { side: 1 << node, from_store: false, for_us: u64::MAX / 2 }),
        );
        self.at(at_us + lease_us / 4, Event::Fault(Fault::SlowWrites { node, for_us }));
    }

    pub(super) fn inject(&mut self, fault: Fault) {
        match fault {
            Fault::Restart { node } => {
                if self.nodes[node].process.is_none() {
                    self.start(node);
                }
            }
            Fault::GoOn { node } => self.resume(node),
            Fault::Join => self.join(),
            Fault::Repair(outage) => {
                self.outages.remove(&outage);
            }
            Fault::Remove { node } => {
                let by = self.rng.below(self.nodes.len() as u64) as usize;
                self.submit(by, OperatorRequest::Remove { node: self.nodes[node].name.clone() });
            }
            _ if self.healing => {}
            Fault::Out { outage, for_us } => {
                self.outages.insert(outage);
                self.after(for_us, Event::Fault(Fault::Repair(outage)));
            }
            Fault::Crash { node, for_us, at_write } => {
                if self.nodes[node].process.is_none() {
                    return;
                }
                self.report.crashes += 1;
                if at_write {
                    let after_per_mille = self.rng.below(1_000) as usize;
                    self.nodes[node].disk.die_at_next_write(after_per_mille);
                } else {
                    self.crash(node);
                }
                self.after(for_us, Event::Fault(Fault::Restart { node }));
            }
            Fault::StandStill { node, for_us } => {
                self.report.standstills += 1;
                self.nodes[node].stands_still_until_us = self.now_us + for_us;
                self.after(for_us, Event::Fault(Fault::GoOn { node }));
            }
            Fault::Partition { side, from_store, for_us } => {
                self.report.partitions += 1;
                for (number, node) in self.nodes.iter_mut().enumerate() {
                    node.group = side >> number & 1;
                    node.reaches_store = !(from_store && node.group == 1);
                }
                self.after(for_us, Event::Fault(Fault::Join));
            }
            Fault::SlowWrites { node, for_us } => {
                self.nodes[node].slow_writes_until_us = self.now_us + for_us;
            }
            Fault::Wipe { node } => {
                let running = self.nodes.iter().filter_map(|node| node.process.as_ref());
                // Other nodes may not know yet that voters have left.
                let latest = running.max_by_key(|process| process.view.applied);
                if latest.is_some_and(|process| process.view.state.voters.len() >= 3) {
                    self.report.wiped += 1;
                    self.crash(node);
                    self.nodes[node].wipe();
                    self.start(node);
                }
            }
            Fault::Operator { node, about, kind } => self.operate(node, about, kind),
        }
    }

    /// Everything heals, whatever was planned.
    pub(super) fn heal(&mut self) {
        self.healing = true;
        self.outages.clear();
        // If the former owner came back, the shards' timers would be read once more.
        if self.scenario.faults != Faults::SlowFormerOwner {
            self.join();
        }
        let three_stay_dead = self.scenario.faults == Faults::CrashesOfThree;
        for node in 0..self.nodes.len() {
            self.nodes[node].disk.revive();
            self.resume(node);
            if self.nodes[node].process.is_none() && !three_stay_dead {
                self.start(node);
            }
        }
        for about in 0..self.nodes.len() {
            // Let nodes that were barred from taking shards take them again.
            let by = self.rng.below(self.nodes.len() as u64) as usize;
            self.submit(by, OperatorRequest::Uncordon { node: self.nodes[about].name.clone() });
        }
        for caller in &mut self.callers {
            caller.wind_down(self.scenario.reader_count);
        }
    }

    fn resume(&mut self, node: usize) {
        if self.nodes[node].stands_still_until_us > self.now_us && !self.healing {
            // It was stopped again meanwhile.
            return;
        }
        self.nodes[node].stands_still_until_us = 0;
        for event in std::mem::take(&mut self.backlogs[node]) {
            self.after(0, event);
        }
    }

    fn join(&mut self) {
        for node in &mut self.nodes {
            node.group = 0;
            node.reaches_store = true;
        }
    }

    fn operate(&mut self, node: usize, about: usize, kind: u64) {
        let name = self.nodes[about].name.clone();
        if kind == 6 {
            let later_us = self.rng.within(500, 3_000) * MS;
            self.after(later_us, Event::Fault(Fault::Remove { node: about }));
        }
        let shard = ShardId(self.rng.below(u64::from(self.scenario.shard_count)) as u32);
        let ask = match kind {
            0 | 6 => OperatorRequest::Drain { node: name },
            1 => OperatorRequest::Undrain { node: name },
            2 => OperatorRequest::Cordon { node: name },
            3 => OperatorRequest::Uncordon { node: name },
            _ => OperatorRequest::Move { shard, to: name },
        };
        self.submit(node, ask);
    }

    fn submit(&mut self, node: usize, request: OperatorRequest) {
        if self.nodes[node].is_up(self.now_us) {
            self.after(0, Event::Message { node, what: ProcessEvent::Ask(request) });
        }
    }

    /// A process says that it was not let in and ends: its operator does what it says.
    pub(super) fn handle_join_refusal(&mut self, node: usize, refusal: &Refusal) -> Result<(), String> {
        self.crash(node);
        match refusal {
            // A restart is enough.
            Refusal::Removed { .. } | Refusal::NodeIdInUse { .. } | Refusal::WipedDisk { .. }
                if self.scenario.auto_rejoin => {}
            Refusal::Removed { .. } => {
                self.report.wiped += 1;
                self.nodes[node].wipe();
            }
            // A disk was lost, and the member that had it is still one.
            Refusal::NodeIdInUse { .. } | Refusal::WipedDisk { .. } if self.nodes[node].disks > 1 => {
                self.inject(Fault::Remove { node });
            }
            _ => return Err(format!("node {node} was not let in: {refusal}")),
        }
        self.after(700 * MS, Event::Fault(Fault::Restart { node }));
        Ok(())
    }
}
