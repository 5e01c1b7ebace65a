//! Slow starts and late activations. Loading is a model: it takes time, in which the node serves nobody. The leader's reaction is the real code.

use super::{Event, ProcessEvent, World};
use crate::scenario::MS;
use cluster::health::PlaybookHealth;
use cluster::{JoinState, OperatorRequest};

const PUBLISH_EVERY_MS: usize = 9_000;

#[derive(Default)]
pub(super) struct Loader {
    has_started: bool,
    /// The activation that the process has loaded.
    activation: Option<u64>,
    done_at_us: Option<u64>,
    /// Whether it was admitted without shards, and no operator has drained it since.
    is_newcomer: bool,
}

impl World<'_> {
    pub(super) fn plan_publications(&mut self) {
        for at_ms in (0..self.scenario.faults_end_ms).step_by(PUBLISH_EVERY_MS).skip(1) {
            let node = self.rng.below(self.scenario.node_count as u64) as usize;
            let what = ProcessEvent::Ask(OperatorRequest::SetPlaybook { id: at_ms.to_string() });
            self.at(at_ms * MS, Event::Message { node, what });
        }
    }

    /// Begins or finishes loading, as is due.
    pub(super) fn load_playbook(&mut self, node: usize) -> PlaybookHealth {
        let process = self.nodes[node].process.as_ref().filter(|_| self.scenario.load_max_ms > 0);
        let Some(view) = process.map(|process| &process.view) else { return PlaybookHealth::Current };
        let loader = &mut self.sensors[node].loader;
        if loader.has_started && loader.activation == view.state.activation {
            return PlaybookHealth::Current;
        }

        if view.join_state == JoinState::Member && loader.done_at_us.is_none() {
            let max_ms = if self.rng.percent(40) { self.scenario.load_max_ms } else { 100 };
            loader.done_at_us = Some(self.now_us + self.rng.below(max_ms) * MS);
        }
        if loader.done_at_us.is_some_and(|at_us| at_us <= self.now_us) {
            *loader = Loader { has_started: true, activation: view.state.activation, ..Loader::default() };
            return PlaybookHealth::Current;
        }
        if loader.has_started { PlaybookHealth::Behind } else { PlaybookHealth::Loading }
    }

    pub(super) fn check_no_shards_before_loading(&mut self, node: usize) -> Result<(), String> {
        let process = self.nodes[node].process.as_ref().filter(|_| self.scenario.load_max_ms > 0);
        let Some(view) = process.map(|process| &process.view) else { return Ok(()) };
        let loader = &mut self.sensors[node].loader;
        if loader.has_started || view.join_state != JoinState::Member {
            return Ok(());
        }

        let is_draining = view
            .state
            .members
            .get(&view.node)
            .is_some_and(|member| member.phase == cluster::membership::Phase::Draining);
        loader.is_newcomer = (loader.is_newcomer || view.is_joining()) && !is_draining;
        if loader.is_newcomer && view.state.placement.count_owned_by(&view.node) > 0 {
            return Err(format!("node {node} has got shards before it has loaded its playbook"));
        }
        Ok(())
    }
}
