//! Selects the journeys that a customer enters through `entry.daily`. It saves nothing, so customers who enter none need no turn.

use crate::inputs::Turn;
use crate::journeys::entry::RunEntry;
use crate::profile::journey_inputs::JourneyInputs;
use crate::state::Customer;
use playbook::{Name, Timestamp};

impl Customer {
    /// The entries of the round that began at `since`. In a group, the journey with the highest worth wins. The customer's tags must be
    /// refreshed to the turn's time.
    pub fn daily_entries(&self, minute: u16, since: Timestamp, turn: Turn<'_>) -> Vec<RunEntry> {
        let mut selected: Vec<(Option<&Name>, f64, RunEntry)> = Vec::new();
        let journeys = turn.active.playbook.journeys.iter();
        for journey in journeys.filter(|journey| journey.entry.daily_minute == Some(minute)) {
            let entry = RunEntry { journey: Name::clone(&journey.id), since, run: None, control_buckets: 0 };
            if self.entry_refusal_code(&entry, turn).is_some() || self.has_entered_since(&entry, turn.now) {
                continue;
            }
            let inputs = JourneyInputs::new(self, journey, None, turn);
            let worth = journey.expected_value.as_ref().and_then(|worth| worth.value(&inputs)).unwrap_or(0.0);
            let group = journey.group.as_ref();
            match selected.iter_mut().find(|(other, ..)| group.is_some() && *other == group) {
                Some(rival) if worth > rival.1 => *rival = (group, worth, entry),
                Some(_) => {}
                None => selected.push((group, worth, entry)),
            }
        }
        selected.into_iter().map(|(.., entry)| entry).collect()
    }
}
