//! Life cycle transitions, triggered by events and tag changes.

use crate::command::event::AppliedEvent;
use crate::customer::Customer;
use crate::customer::tags::TagWrite;
use playbook::{Move, TagValue};

impl Customer {
    /// Moves on, after an event of this type or, without one, after tags were loaded.
    pub(super) fn move_on(&mut self, event: Option<&str>, heard: &AppliedEvent<'_>) {
        // Moves may go by what models answer, and models by the stage.
        self.score_again(heard.playbook, heard.local_now.now);
        let Some(cycle) = &heard.playbook.life_cycle else { return };
        let before = self.life.stage();
        if before.is_none() {
            self.life.begin(cycle, heard.at);
        }
        let holds = |customer: &Customer, one: &&Move| {
            one.when.as_ref().is_none_or(|when| when.holds(&heard.rule_inputs(customer)) == Some(true))
        };
        let fires = |one: &&Move| one.on.is_some() && one.on.as_deref() == event && holds(self, one);
        let fired: Vec<&Move> = cycle.moves.iter().filter(fires).collect();
        if !fired.is_empty() {
            self.life.may_move(cycle, fired.into_iter(), heard.at);
        }
        // Each condition leads on at most once: no circle of conditions turns for ever.
        for _ in 0..cycle.stages.len() {
            let Some(now) = self.life.stage() else { break };
            let place = cycle.stages.iter().position(|stage| stage.name == now.name);
            let leads = |one: &&Move| {
                let from_here = one.from.is_empty() || place.is_some_and(|place| one.from.contains(&place));
                one.on.is_none() && from_here && Some(one.to) != place && holds(self, one)
            };
            let Some(next) = cycle.moves.iter().find(leads) else { break };
            let at = heard.at.max(now.since);
            self.life.may_move(cycle, std::iter::once(next), at);
            if self.life.stage().as_ref() == Some(&now) {
                break;
            }
        }
        self.show_stage(cycle, heard.playbook);
        self.score_again(heard.playbook, heard.local_now.now);
    }

    /// Sets the stage from an external source.
    pub(super) fn set_stage(&mut self, value: &TagValue, heard: &AppliedEvent<'_>) -> Option<TagWrite> {
        let cycle = heard.playbook.life_cycle.as_ref()?;
        let TagValue::Enum(value) = value else { return None };
        let stage = cycle.stages.iter().find(|stage| stage.value == *value)?;
        let before = self.life.stage();
        if !self.life.set(&stage.name, heard.at) {
            return Some(TagWrite::Kept);
        }
        self.show_stage(cycle, heard.playbook);
        let same = before.map(|stage| stage.name) == self.life.stage().map(|stage| stage.name);
        Some(if same { TagWrite::Refreshed } else { TagWrite::Changed })
    }
}
