//! Summarises a comparison of groups in sentences. Harm is reported first.

use crate::results::report::DAYS_NEEDED_MAX;
use node_api::report::{GroupAnswer, MoneyAnswer, OutcomeAnswer, PlainAnswer, ResultWord, unit_label};

/// The summary of a report.
pub fn summarize(groups: &[GroupAnswer], against: Option<&str>, currency: Option<&str>) -> Vec<String> {
    let Some(against) = against else {
        let message = "There is no control group, so the incremental effect can't be measured: declare one \
            under holdouts.";
        return vec![message.to_owned()];
    };
    let mut sentences = Vec::new();
    for group in groups.iter().filter(|group| group.fair == Some(false)) {
        sentences.push(format!(
            "Sample ratio mismatch: {} has {} {} compared with {against} and should have about \
             {:.0}. Find the cause before you trust any difference.",
            group.id,
            group.customers,
            group.unit(),
            group.expected_customers.unwrap_or_default()
        ));
    }
    for group in groups {
        let worse = Vec::from_iter(
            all_metrics(group).filter_map(|(metric, outcome)| worsened_metric(metric, outcome)),
        );
        if !worse.is_empty() {
            sentences.push(format!("Worse in {} than in {against}: {}.", group.id, worse.join(", ")));
        }
    }
    for group in groups {
        if let Some(net) = &group.net_value {
            sentences.push(format!(
                "The net incremental value of {} against {against} is {:+.2} {} ({}; gains {:.2}, losses {:.2}, costs {:.2}): {}.",
                group.id,
                net.total,
                net.per_customer.unit.as_deref().unwrap_or_default(),
                describe_interval(net.interval(), net.plain, 1.0),
                net.gains,
                net.losses,
                net.costs,
                describe_amount_verdict(group, &net.per_customer, group.customers as f64),
            ));
        }
        for (metric, outcome) in all_metrics(group) {
            let rate = describe_rate(group, outcome, against);
            let amount =
                outcome.money.as_ref().and_then(|money| describe_amount(group, money, against, currency));
            sentences.extend(
                rate.into_iter()
                    .chain(amount)
                    .map(|description| format!("{}, {metric}: {description}.", group.id)),
            );
        }
    }
    sentences
}

/// Names an outcome's rate or amount if it got worse.
pub fn worsened_metric(metric: &str, outcome: &OutcomeAnswer) -> Option<String> {
    let is_worse = |verdict| verdict == Some(ResultWord::Worse);
    match (is_worse(outcome.verdict), outcome.money.as_ref().is_some_and(|money| is_worse(money.verdict))) {
        (true, _) => Some(metric.to_owned()),
        (false, true) => Some(format!("{metric} (amount)")),
        (false, false) => None,
    }
}

fn all_metrics(group: &GroupAnswer) -> impl Iterator<Item = (&String, &OutcomeAnswer)> {
    group.responses.iter().chain(&group.outcomes).chain(&group.goals)
}

fn describe_rate(group: &GroupAnswer, outcome: &OutcomeAnswer, against: &str) -> Option<String> {
    let [lift, detectable] = [outcome.lift?, outcome.visible?].map(|share| share * 100.0);
    let interval = describe_interval(outcome.interval()?, outcome.plain, 100.0);
    let verdict = describe_verdict(outcome.verdict, outcome.days_needed);
    let verdict = match outcome.verdict? {
        ResultWord::TooEarly if group.window_closed && detectable > 100.0 => {
            "inconclusive; the groups are too small".to_owned()
        }
        ResultWord::TooEarly if group.window_closed => {
            format!("inconclusive; the minimum detectable effect is {detectable:.2} points")
        }
        ResultWord::TooEarly if outcome.count == 0 && lift == 0.0 => "nothing has happened yet".to_owned(),
        ResultWord::TooEarly if detectable <= 100.0 => {
            format!("{verdict}; the minimum detectable effect is now {detectable:.2} points")
        }
        _ => verdict,
    };
    let rate = outcome.rate * 100.0;
    let (customers, unit) = (group.customers, group.unit());
    Some(format!(
        "{rate:.2} % of {customers} {unit}, {lift:+.2} points against {against} ({interval}): {verdict}"
    ))
}

fn describe_amount(
    group: &GroupAnswer,
    money: &MoneyAnswer,
    against: &str,
    currency: Option<&str>,
) -> Option<String> {
    let mean = money.mean;
    let lift = money.lift?;
    let interval = describe_interval(money.interval()?, money.plain, 1.0);
    let unit = money.unit.as_deref().map_or("amount", |unit| unit_label(unit, currency));
    let verdict = describe_amount_verdict(group, money, 1.0);
    Some(format!("a mean of {mean:.2} ({unit}), {lift:+.2} against {against} ({interval}): {verdict}"))
}

/// The verdict's interval, and the plain figure of an adjusted one, both multiplied by `scale`.
fn describe_interval(interval: [f64; 2], plain: Option<PlainAnswer>, scale: f64) -> String {
    let range = |interval: [f64; 2]| interval.map(|end| format!("{:+.2}", end * scale)).join(" to ");
    match plain {
        Some(plain) => {
            format!(
                "{}; unadjusted {:+.2}, {}",
                range(interval),
                plain.estimate * scale,
                range(plain.verdict_interval)
            )
        }
        None => range(interval),
    }
}

/// The verdict on an amount for this many customers.
fn describe_amount_verdict(group: &GroupAnswer, money: &MoneyAnswer, customers: f64) -> String {
    match money.visible.filter(|_| group.window_closed && money.verdict == Some(ResultWord::TooEarly)) {
        Some(detectable) => {
            format!("inconclusive; the minimum detectable effect is {:.2}", detectable * customers)
        }
        None => describe_verdict(money.verdict, money.days_needed),
    }
}

fn describe_verdict(verdict: Option<ResultWord>, days_needed: Option<u32>) -> String {
    match (verdict, days_needed) {
        (Some(ResultWord::Better), _) => "better".to_owned(),
        (Some(ResultWord::Worse), _) => "worse".to_owned(),
        (Some(ResultWord::Same), _) => "practically equivalent".to_owned(),
        (_, Some(DAYS_NEEDED_MAX..)) => {
            format!("too early to say, more than {DAYS_NEEDED_MAX} days are still needed")
        }
        (_, Some(1)) => "too early to say, about 1 day is still needed".to_owned(),
        (_, Some(days)) => format!("too early to say, about {days} days are still needed"),
        (_, None) => "too early to say".to_owned(),
    }
}
