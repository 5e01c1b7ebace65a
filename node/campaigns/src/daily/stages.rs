//! The life cycle's part in a daily scan: whether it waits for a file, for which time it evaluates silence, and what it has counted.
//!
//! A missing file looks like silence. Rules are therefore evaluated for the midnight up to which all their daily events have arrived.

use super::DailyRound;
use engine::profile::stage_rounds::StageRound;
use node_runtime::jobs::JobResult;
use node_web::Core;
use node_web::event_days::{self, has_open_file};
use node_web::scan::ScanCounters;
use node_web::stage_rounds::{DailyEvents, StageRounds, daily_events, document, month_of};
use playbook::base::day::Day;
use playbook::lawful::is_service;
use playbook::{Journey, Playbook};

/// Precedes a stage in the counter of its customers.
pub(super) const STOCK_OF: &str = "stage:";

/// Makes a round partial while it waits for a file, and otherwise adds the life cycle's work.
pub(super) async fn plan(core: &Core, round: DailyRound, playbook: &Playbook) -> JobResult<DailyRound> {
    let has_stages =
        playbook.life_cycle.as_ref().is_some_and(|life_cycle| life_cycle.daily_minute == Some(round.minute));
    let is_waiting =
        |journey: &Journey| round.enters(journey, playbook) && waits_for_files(journey, playbook);
    if !has_stages && !playbook.journeys.iter().any(|journey| is_waiting(journey)) {
        return Ok(round);
    }

    let zone = &playbook.tenant.zone;
    let today = Day::from_timestamp(round.since, zone);
    event_days::save(core).await?;
    let types = daily_events(core, playbook, today).await?;
    let is_partial = has_open_files(core, &types, today).await?;
    if !has_stages {
        return Ok(DailyRound { is_partial, ..round });
    }

    let update = |rounds: &mut StageRounds| {
        rounds.waiting_since = is_partial.then_some(round.since);
        rounds.record_lags(&types, today);
        rounds.clone()
    };
    let rounds = document(core).update(update).await?;
    if is_partial || !needs_scan(&rounds, today, playbook) {
        return Ok(DailyRound { is_partial, ..round });
    }

    let end = types.iter().map(|events| events.end).min().unwrap_or(today).start(zone);
    Ok(DailyRound { stages: Some(StageRound::new(round.since, end, rounds.as_of)), ..round })
}

/// Records a complete round.
pub(super) async fn finish(core: &Core, round: StageRound, counters: &ScanCounters) -> JobResult {
    let playbook = core.node.require_playbook()?.playbook;
    let day = Day::from_timestamp(round.as_of, &playbook.tenant.zone).plus(-1);
    let stock = || {
        counters.iter().filter_map(|(name, count)| Some((name.strip_prefix(STOCK_OF)?.to_owned(), *count)))
    };
    let record = |rounds: &mut StageRounds| {
        rounds.as_of = playbook.stage_rounds().map(|_| round.as_of);
        rounds.record_stock(day, stock().collect());
    };
    Ok(document(core).update(record).await?)
}

/// Whether the journey is marketing, and its entry reads the stage or what its moves read.
pub(super) fn waits_for_files(journey: &Journey, playbook: &Playbook) -> bool {
    let Some(((life_cycle, inputs), rule)) = playbook.stage_rounds().zip(journey.entry.when.as_ref()) else {
        return false;
    };
    let updates =
        inputs.events.iter().filter_map(|kind| playbook.events.get(kind)).flat_map(|event| &event.updates);
    let mut written = updates.filter_map(|update| update.change.target_tag()).chain([life_cycle.tag]);
    let read = playbook.with_sources(rule.reads_tags());
    !is_service(&journey.purpose) && written.any(|tag| read.contains(&tag))
}

async fn has_open_files(core: &Core, types: &[DailyEvents], today: Day) -> JobResult<bool> {
    for events in types {
        if has_open_file(core, &events.days, events.end < today).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// A life cycle that only needs counting is scanned for each month's end, and once at its start.
fn needs_scan(rounds: &StageRounds, today: Day, playbook: &Playbook) -> bool {
    playbook.stage_rounds().is_some()
        || playbook.results.counts_stages()
        || rounds.stocks.is_empty()
        || month_of(today) != month_of(today.plus(-1))
}
