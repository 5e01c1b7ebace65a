//! Plays the period under one playbook.

use crate::estimate::scale;
use crate::report::{Budget, DayTotals, Details, Measure, StageDay};
use crate::tally::Tally;
use crate::{Period, unreached};
use engine::policy::totals::BUDGET_SCALE;
use node_simulator::playback::{Playback, QuotaUse, Rejections, Sample, TooManyTurns};
use playbook::base::day::Day;
use playbook::{Name, Playbook};
use std::collections::BTreeMap;
use std::sync::Arc;

pub struct Run {
    pub tally: Tally,
    pub details: Details,
    /// The sample's rows that the engine has refused.
    pub rejected: Rejections,
}

impl Run {
    pub fn play(
        sample: &Sample,
        playbook: &Arc<Playbook>,
        period: Period,
        on_day: &dyn Fn(),
    ) -> Result<Run, TooManyTurns> {
        let zone = &playbook.tenant.zone;
        let start = period.first.start(zone);
        let mut playback = Playback::new(playbook, sample, &sample.customers, start);
        playback.load_history(start, &mut |_, _| {});

        let mut tally = Tally::new(playbook);
        let all_days = || (0..period.day_count()).map(|offset| period.first.plus(offset));
        for day in all_days() {
            tally.begin_day();
            let end = day.plus(1).start(zone);
            playback.play_live(end, period.delay_ms, &mut |customer, fact| tally.add(customer, fact))?;
            on_day();
        }

        let day_totals = |(day, sums): (Day, &BTreeMap<Measure, f64>)| {
            let total = |measure| (measure, scale(sums.get(&measure).copied().unwrap_or(0.0), sample.share));
            DayTotals { day: day.to_string(), totals: Measure::ALL.map(total).into() }
        };
        let days = all_days().zip(&tally.days).map(day_totals).collect();

        let stage_day = |(day, counts): (&Day, &BTreeMap<Name, u64>)| {
            let stages = playbook.life_cycle.iter().flat_map(|life_cycle| &life_cycle.stages);
            let customers = stages.map(|stage| {
                let count = counts.get(&stage.name).copied().unwrap_or(0);
                (stage.name.clone(), scale(count as f64, sample.share))
            });
            StageDay { day: day.to_string(), customers: customers.collect() }
        };
        let details = Details {
            playbook: playbook.id.clone(),
            unreached: unreached::find(playbook, sample, &playback, &tally),
            budgets: playback.quotas().map(|quota| budget(quota, playbook, sample.share)).collect(),
            days,
            stages: playback.stage_counts().iter().map(stage_day).collect(),
        };
        Ok(Run { tally, details, rejected: playback.rejected })
    }
}

fn budget(quota: &QuotaUse, playbook: &Playbook, share: f64) -> Budget {
    let date = |at| Day::from_timestamp(at, &playbook.tenant.zone).to_string();
    let units_per_amount = if quota.unit.cap.starts_with("order:") { BUDGET_SCALE } else { 1.0 };
    Budget {
        id: quota.unit.cap.clone(),
        from: quota.unit.from.map(date),
        limit: quota.limit as f64 / units_per_amount,
        used: scale(quota.used as f64 / units_per_amount, share),
        ends_on: quota.short_at.map(date),
    }
}
