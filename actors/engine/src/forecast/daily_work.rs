//! Finds out on a copy what the daily scan has to do for a customer, so that those who neither move nor enter need no turn.

use crate::inputs::Turn;
use crate::journeys::entry::RunEntry;
use crate::profile::stage_rounds::{RoundEffect, StageRound};
use crate::state::Customer;
use playbook::Timestamp;

/// What a daily scan has to do for a customer.
#[derive(Debug, Default)]
pub struct DailyWork {
    /// Whether the life cycle's round needs a turn. It precedes the entries.
    pub has_stage_turn: bool,
    pub entries: Vec<RunEntry>,
}

impl Customer {
    /// Makes the round's moves in this copy, which must not be saved, and selects the entries that follow. The customer's tags must be
    /// refreshed to the turn's time.
    pub fn plan_daily_work(
        &mut self,
        minute: u16,
        since: Timestamp,
        round: Option<&StageRound>,
        turn: Turn<'_>,
    ) -> DailyWork {
        let playbook = &*turn.active.playbook;
        let Some((round, lifecycle)) = round.zip(playbook.life_cycle.as_ref()) else {
            return DailyWork { has_stage_turn: false, entries: self.daily_entries(minute, since, turn) };
        };

        let is_unassigned = !self.as_measurement().enrol_for_stages(turn).is_empty();
        let effect = self.as_profile().move_by_round(round, playbook, turn.now);
        let mut entries = self.daily_entries(minute, since, turn);

        // A page that is read again finds the move already made.
        let latest = self.round_moves.all().last();
        if effect == RoundEffect::Quiet
            || latest.is_some_and(|made| made.round == round.since && made.is_quiet)
        {
            entries.retain(|entry| {
                let rule =
                    playbook.journeys.get(&entry.journey).and_then(|journey| journey.entry.when.as_ref());
                rule.is_none_or(|rule| !playbook.with_sources(rule.reads_tags()).contains(&lifecycle.tag))
            });
        }
        DailyWork { has_stage_turn: is_unassigned || effect != RoundEffect::Unchanged, entries }
    }
}
