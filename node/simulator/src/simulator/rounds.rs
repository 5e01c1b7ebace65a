//! The daily rounds of `entry.daily` and of the life cycle.

use super::Simulator;
use engine::inputs::Turn;
use engine::profile::stage_rounds::StageRound;
use engine::turn::Command;
use node_campaigns::daily::next_start;
use playbook::base::day::Day;
use playbook::base::version::ClusterVersion;
use playbook::{Name, Timestamp};
use std::collections::BTreeMap;

#[derive(Default)]
pub struct Rounds {
    /// The time for which the life cycle's last round has evaluated its rules.
    pub as_of: Option<Timestamp>,
    /// The first day that the data lacks at the next round; `None` if it is complete.
    pub data_end: Option<Day>,
    /// The customers in each stage, by the day at whose end the data of a round ends.
    pub stage_counts: BTreeMap<Day, BTreeMap<Name, u64>>,
    /// The next round, by minute of the day.
    pub(super) due: BTreeMap<u16, Timestamp>,
}

impl Simulator {
    /// Plans the next round for each of these minutes of the day.
    pub fn schedule_rounds(&mut self, minutes: Vec<u16>, after: Timestamp) {
        let next = |minute| (minute, next_start(minute, after, &self.active.playbook.tenant.zone));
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
        let mut stage_counts = BTreeMap::<Name, u64>::new();
        let mut watched_entries = std::mem::take(&mut self.watched_entries);
        for mut customer in self.stored_customers() {
            customer.refresh_tags(playbook, self.now);
            let turn = Turn::new(&self.active, self.now, ClusterVersion::active());
            let work = customer.plan_daily_work(minute, self.now, round.as_ref(), turn);
            if let Some(stage) = round.and_then(|_| customer.lifecycle.stage()) {
                *stage_counts.entry(stage.name).or_default() += 1;
            }
            for (id, conditions) in &mut watched_entries {
                if let Some(journey) =
                    playbook.journeys.get(id).filter(|journey| journey.entry.daily_minute == Some(minute))
                {
                    conditions.add(&customer, journey, None, turn);
                }
            }

            let stage_move = round.filter(|_| work.has_stage_turn).map(Command::MoveStage);
            let entries = work.entries.into_iter().filter(|_| !self.is_loading_history);
            let entries = entries.map(|entry| Command::EnterJourney(Box::new(entry)));
            let with_id = |command| (customer.customer_id().clone(), command);
            commands.extend(stage_move.into_iter().chain(entries).map(with_id));
        }
        self.watched_entries = watched_entries;
        let counted_day = round.map(|round| Day::from_timestamp(round.as_of, zone).plus(-1));
        self.rounds.stage_counts.extend(counted_day.map(|day| (day, stage_counts)));

        for (id, command) in commands {
            self.run_turn(&id, &command, None);
        }
    }
}
