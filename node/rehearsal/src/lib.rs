//! `rapport playbook rehearse`: what a playbook would have sent and cost on an operator's past events. It needs no node.
//!
//! Reading order: the [`report`], playing the days (`run`), counting (`tally`), scaling (`estimate`), `unreached` programmes, the `caveats`,
//! and the `tables` that the terminal and the [`page`] share.

mod caveats;
mod estimate;
pub mod page;
pub mod report;
mod run;
pub mod tables;
mod tally;
mod unreached;

use node_simulator::playback::{Sample, TooManyTurns};
use playbook::Playbook;
use playbook::base::day::Day;
use report::{Programme, Rehearsal, SampleSize};
use run::Run;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The days that are played live. Earlier rows are history.
#[derive(Clone, Copy, Debug)]
pub struct Period {
    pub first: Day,
    pub last: Day,
    /// How long after its time a row arrives.
    pub delay_ms: i64,
}

impl Period {
    pub fn day_count(self) -> i32 {
        self.last.since(self.first) + 1
    }
}

/// Plays the sample under the playbook, and then under `against`. Calls `on_day` after each day of each.
pub fn rehearse(
    sample: &Sample,
    playbook: &Arc<Playbook>,
    against: Option<&Arc<Playbook>>,
    period: Period,
    on_day: &dyn Fn(),
) -> Result<Rehearsal, TooManyTurns> {
    let run = Run::play(sample, playbook, period, on_day)?;
    let other = against.map(|playbook| Run::play(sample, playbook, period, on_day)).transpose()?;

    let other_tally = other.as_ref().map(|other| &other.tally);
    let figures = |programme| run.tally.figures(programme, other_tally, sample.share);
    let ids =
        BTreeSet::from_iter([&run.tally].into_iter().chain(other_tally).flat_map(tally::Tally::programmes));
    let programmes =
        ids.into_iter().map(|id| Programme { id: id.clone(), figures: figures(Some(id)) }).collect();

    Ok(Rehearsal {
        notice: caveats::NOTICE,
        from: period.first.to_string(),
        until: period.last.to_string(),
        currency: playbook.tenant.currency.clone(),
        sample: SampleSize {
            customers: sample.customers.len() as u64,
            share: sample.share,
            base: (sample.customers.len() as f64 / sample.share).round() as u64,
        },
        total: figures(None),
        programmes,
        warnings: caveats::warnings(sample, playbook, period, &run, other.as_ref()),
        assumed: caveats::assumed(sample, playbook, period),
        left_out: caveats::left_out(sample, playbook),
        details: run.details,
        against: other.map(|other| other.details),
    })
}
