//! Adds up the programme's effects in the phases of one period.
//!
//! Phases share customers, so their errors are correlated to an unknown degree. The sum of the intervals' half-widths holds for any correlation.

use node_api::report::{
    EstimateAnswer, MoneyAnswer, NetValueAnswer, PlainAnswer, ProgrammeAnswer, ResultWord,
};

/// The total of these phases, with the group sizes of the last one.
pub(super) fn add_phases(phases: &[ProgrammeAnswer]) -> Option<ProgrammeAnswer> {
    let last = phases.last()?.clone();
    if phases.len() == 1 {
        return Some(last);
    }
    Some(ProgrammeAnswer {
        phases: phases.len() as u32,
        fair: phases.iter().filter_map(|phase| phase.fair).min(),
        adjusted_by: phases.iter().rev().find_map(|phase| phase.adjusted_by.clone()),
        net_value: add_net_values(phases, last.customers as f64),
        churn_avoided: add_estimates(phases.iter().map(|phase| phase.churn_avoided)),
        ..last
    })
}

fn add_net_values(phases: &[ProgrammeAnswer], customers: f64) -> Option<NetValueAnswer> {
    let mut sum = NetValueAnswer::default();
    let mut detectable = 0.0;
    for phase in phases {
        let net = phase.net_value.as_ref()?;
        let weight = phase.customers as f64 / customers;
        sum.gains += net.gains;
        sum.losses += net.losses;
        sum.costs += net.costs;
        sum.per_customer.unit.clone_from(&net.per_customer.unit);
        sum.per_customer.mean += weight * net.per_customer.mean;
        sum.per_customer.error += weight * net.per_customer.error;
        detectable += weight * net.per_customer.visible?;
    }

    let totals = phases.iter().map(|phase| phase.net_value.as_ref()?.per_customer.total_for(phase.customers));
    let estimate = add_estimates(totals)?;
    let mean = estimate.scaled(customers.recip());
    // As in a single phase, costs alone give no verdict.
    let has_outcomes = sum.gains != 0.0 || sum.losses != 0.0;
    let per_customer = MoneyAnswer {
        lift: Some(mean.total),
        low: Some(mean.low),
        high: Some(mean.high),
        verdict_interval: mean.verdict_interval,
        plain: mean.plain,
        visible: Some(detectable),
        verdict: Some(if has_outcomes { mean.verdict } else { ResultWord::TooEarly }),
        ..sum.per_customer
    };

    let EstimateAnswer { total, low, high, verdict_interval, plain, .. } = estimate;
    Some(NetValueAnswer { total, low, high, verdict_interval, plain, per_customer, ..sum })
}

/// Adds the phases' estimates of something where more is better; `None` if a phase has none.
pub(super) fn add_estimates(
    estimates: impl Iterator<Item = Option<EstimateAnswer>>,
) -> Option<EstimateAnswer> {
    let estimates: Vec<EstimateAnswer> = estimates.collect::<Option<_>>()?;
    let figures = |estimate: &EstimateAnswer| PlainAnswer {
        estimate: estimate.total,
        low: estimate.low,
        high: estimate.high,
        verdict_interval: estimate.interval(),
    };
    let sum = estimates.iter().map(figures).reduce(add_figures)?;
    let plain = estimates.iter().map(|estimate| estimate.plain.unwrap_or_else(|| figures(estimate)));

    let verdict = match sum.verdict_interval {
        [low, _] if low > 0.0 => ResultWord::Better,
        [_, high] if high < 0.0 => ResultWord::Worse,
        _ => ResultWord::TooEarly,
    };
    Some(EstimateAnswer {
        total: sum.estimate,
        low: sum.low,
        high: sum.high,
        verdict_interval: Some(sum.verdict_interval),
        plain: plain
            .reduce(add_figures)
            .filter(|_| estimates.iter().any(|estimate| estimate.plain.is_some())),
        verdict,
    })
}

fn add_figures(first: PlainAnswer, second: PlainAnswer) -> PlainAnswer {
    PlainAnswer {
        estimate: first.estimate + second.estimate,
        low: first.low + second.low,
        high: first.high + second.high,
        verdict_interval: [0, 1].map(|end| first.verdict_interval[end] + second.verdict_interval[end]),
    }
}
