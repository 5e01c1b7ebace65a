//! Plays a sample's history, and freezes and labels its rows as a node would have.

use crate::clock;
use crate::output::progress_bar;
use engine::state::fact::Fact;
use engine::state::measurement::frozen_rows::FrozenRow;
use node_simulator::playback::{Playback, Rejections, Sample, SampledCustomer};
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::DAY_MS;
use playbook::predictions::Prediction;
use playbook::{Playbook, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZero;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The customers who are played together. Few enough to stay in the processor's cache.
const PART_CUSTOMERS: usize = 250;

/// A prediction, and the times at which its inputs are frozen.
pub type CutOffs<'a> = (&'a Prediction, Vec<Timestamp>);

pub struct PlayedPart {
    /// Of the customers who consent in the end, whatever they did at the cut-offs.
    pub rows: BTreeMap<CustomerId, Vec<FrozenRow>>,
    pub rejected: Rejections,
}

/// The parts are in the sample's order, on any number of threads.
pub fn play(playbook: &Arc<Playbook>, sample: &Sample, cut_offs: &[CutOffs<'_>]) -> Vec<PlayedPart> {
    let parts = Vec::from_iter(sample.customers.chunks(PART_CUSTOMERS));
    let bar = progress_bar(sample.customers.len() as u64, "customers");
    let next = AtomicUsize::new(0);
    let play_next = || {
        let ix = next.fetch_add(1, Ordering::Relaxed);
        let played = play_part(playbook, sample, parts.get(ix)?, cut_offs);
        bar.inc(parts[ix].len() as u64);
        Some((ix, played))
    };

    let played: BTreeMap<usize, PlayedPart> = std::thread::scope(|scope| {
        let count = std::thread::available_parallelism().map_or(1, NonZero::get);
        let threads =
            Vec::from_iter((0..count).map(|_| scope.spawn(|| Vec::from_iter(std::iter::from_fn(play_next)))));
        let joined = threads
            .into_iter()
            .map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
        joined.flatten().collect()
    });
    bar.finish_and_clear();
    played.into_values().collect()
}

fn play_part(
    playbook: &Arc<Playbook>,
    sample: &Sample,
    customers: &[SampledCustomer],
    cut_offs: &[CutOffs<'_>],
) -> PlayedPart {
    let mut playback = Playback::new(playbook, sample, customers, sample.first_event_at);
    let mut rows: BTreeMap<CustomerId, Vec<FrozenRow>> = BTreeMap::new();
    let times = BTreeSet::from_iter(cut_offs.iter().flat_map(|(_, times)| times).copied());

    // The round that ends the last window comes on the day after it.
    let end = times.last().copied().unwrap_or(sample.last_event_at).plus_ms(DAY_MS);
    for at in times.into_iter().chain([end]) {
        let mut label = |id: &CustomerId, fact: &Fact| {
            rows.get_mut(id).into_iter().flatten().for_each(|row| row.observe(fact));
        };
        playback.play_history(at, &mut label);

        let due = Vec::from_iter(cut_offs.iter().filter(|(_, times)| times.contains(&at)));
        for customer in playback.customers().take_while(|_| !due.is_empty()) {
            let new_rows =
                due.iter().filter_map(|(prediction, _)| customer.new_row(prediction, playbook, at));
            rows.entry(customer.customer_id().clone()).or_default().extend(new_rows);
        }
    }

    if sample.has_consents {
        let now = clock::now().max(end);
        playback.load_history(now, &mut |_, _| {});
        for (id, rows) in &mut rows {
            let customer = playback.customer(id);
            let may_learn = |prediction| customer.may_learn(prediction, playbook, now);
            rows.retain(|row| playbook.prediction(&row.model).is_some_and(may_learn));
        }
    }
    PlayedPart { rows, rejected: playback.rejected }
}
