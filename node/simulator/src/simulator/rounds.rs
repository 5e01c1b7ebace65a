//! The daily rounds of `entry.daily` and of the life cycle.

use super::Simulator;
use engine::inputs::Turn;
use engine::profile::stage_rounds::StageRound;
use engine::turn::Command;
use node_campaigns::daily::next_start;
use playbook::Timestamp;
use playbook::base::day::Day;
use playbook::base::version::ClusterVersion;
use std::collections::BTreeMap;

#[derive(Default)]
pub struct Rounds {
    /// The time for which the life cycle's last round has evaluated its rules.
    pub as_of: Option<Timestamp>,
    /// The first day that the data lacks at the next round; `None` if it is complete.
    pub data_end: Option<Day>,
    /// The next round, by minute of the day.
    pub(super) due: BTreeMap<u16, Timestamp>,
}

impl Simulator {
    /// Plans the next round for each time of day.
    pub fn schedule_rounds(&mut self, after: Timestamp) {
        let playbook = &self.active.playbook;
        // A round that only counts the stages changes nothing.
        let has_moves = playbook.stage_rounds().is_some();
        let minutes = if has_moves { playbook.daily_minutes() } else { playbook.journeys.daily_minutes() };
        let next = |minute| (minute, next_start(minute, after, &playbook.tenant.zone));
        self.rounds.due = minutes.into_iter().map(next).collect();
    }

    /// The minute of the day and the time of the next round that moves customers between stages.
    pub fn next_stage_round(&self) -> Option<(u16, Timestamp)> {
        let minute = self.active.playbook.stage_rounds()?.0.daily_minute?;
        Some((minute, *self.rounds.due.get(&minute)?))
    }

    pub fn run_round(&mut self, minute: u16) {
        let playbook = &self.active.playbook;
        let zone = &playbook.tenant.zone;
        let has_stages = playbook.life_cycle.as_ref().is_some_and(|cycle| cycle.daily_minute == Some(minute));
        let round = has_stages.then(|| {
            let end = self.rounds.data_end.unwrap_or_else(|| Day::from_timestamp(self.now, zone));
            StageRound::new(self.now, end.start(zone), self.rounds.as_of)
        });
        self.rounds.as_of = round.map(|round| round.as_of).or(self.rounds.as_of);
        self.rounds.due.insert(minute, next_start(minute, self.now, zone));

        let mut commands = Vec::new();
        for mut customer in self.stored_customers() {
            customer.refresh_tags(playbook, self.now);
            let turn = Turn::new(&self.active, self.now, ClusterVersion::active());
            let work = customer.plan_daily_work(minute, self.now, round.as_ref(), turn);
            let stage_move = round.filter(|_| work.has_stage_turn).map(Command::MoveStage);
            let entries = work.entries.into_iter().filter(|_| !self.is_loading_history);
            let entries = entries.map(|entry| Command::EnterJourney(Box::new(entry)));
            let with_id = |command| (customer.customer_id().clone(), command);
            commands.extend(stage_move.into_iter().chain(entries).map(with_id));
        }
        for (id, command) in commands {
            self.run_turn(&id, &command, None);
        }
    }
}
