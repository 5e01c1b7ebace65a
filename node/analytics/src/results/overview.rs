//! The whole programme in one calendar period and the one before: its effect against the universal holdout, and its activity.

use crate::counting::progress::Progress;
use crate::results::kpis::{KpisBy, figures};
use crate::results::query::programme;
use crate::results::report::{Filter, Groups, Reported, Span, add_up};
use crate::results::rows::groups_of;
use crate::results::watch::days_of;
use engine::customer::results::{OPTIMISED, ReportKind};
use node_api::report::{EstimateAnswer, OverviewAnswer, PeriodAnswer, ProgrammeAnswer};
use node_web::error::Problem;
use playbook::base::day::{Day, Period};
use playbook::outcomes::OutcomeDefinition;
use playbook::statistics::difference::DesiredDirection;
use playbook::{Name, Playbook};
use storage::{Store, StoreError};

/// The length of the trend.
const MONTHS: usize = 12;

/// The overview of a period such as `2026-03`, or of this month.
pub async fn overview_of(
    store: &dyn Store,
    period: Option<&str>,
    playbook: Option<&Playbook>,
    today: Day,
) -> Result<OverviewAnswer, Problem> {
    let period = period.map_or(Ok(Period::containing(today)[0]), |text| read_period(text, today))?;
    let (before, is_running) = (period_before(period), today <= period.last());
    let last = today.min(period.last());
    let last_before = match is_running {
        true => before.last().min(before.first().plus(today.since(period.first()))),
        false => before.last(),
    };
    let counted_until = Progress::read_for_totals(store).await?.counted_until(store).await?;

    let mut holdouts = playbook.iter().flat_map(|playbook| &playbook.holdouts);
    let holdout = holdouts.find(|holdout| holdout.matches.is_none()).map(|holdout| &holdout.id);
    let (kind, id) = (ReportKind::Experiment, holdout.map_or("", |id| &**id));
    let assigned = groups_of(store, kind.as_str(), id, &Span::default()).await?;
    let all_time = add_up(&assigned, &Span::default(), Filter::default());
    let churn = playbook.and_then(|playbook| churn_outcome(playbook, &all_time));
    let reported = Reported { kind, id, playbook, days: None };
    let effect_in = async |period: Period| {
        let groups = programme(store, id, &assigned, Some(period)).await?;
        Ok::<_, StoreError>(effect(&reported, &groups, period, churn.as_deref()))
    };
    let (mut months, mut month) = (Vec::new(), Period::containing(last)[0]);
    for _ in 0..MONTHS {
        months.extend(effect_in(month).await?);
        month = period_before(month);
    }
    months.reverse();

    let days = days_of(store, period.first(), last.since(period.first()) + 1).await?;
    let days_before = days_of(store, before.first(), last_before.since(before.first()) + 1).await?;
    let (activity, by_day) = figures(&days, KpisBy::Day, playbook);
    let (activity_before, _) = figures(&days_before, KpisBy::Day, playbook);
    let answer = |period: Period, to: Day, activity, programme| PeriodAnswer {
        period: period.to_string(),
        from: period.first().to_string(),
        to: to.to_string(),
        activity,
        programme,
    };
    Ok(OverviewAnswer {
        current: answer(period, last, activity, effect_in(period).await?),
        previous: answer(before, last_before, activity_before, effect_in(before).await?),
        is_running,
        holdout: holdout.cloned(),
        churn_outcome: churn.clone(),
        currency: playbook.map(|playbook| playbook.tenant.currency.clone()),
        counted_until,
        months,
        days: by_day,
        offers: figures(&days, KpisBy::Offer, playbook).1,
    })
}

fn read_period(text: &str, today: Day) -> Result<Period, Problem> {
    let year = text.get(..4).unwrap_or_default();
    let firsts = (1..=12).filter_map(|month| Day::parse(&format!("{year}-{month:02}-01")));
    let detail = match firsts.flat_map(Period::containing).find(|period| period.to_string() == text) {
        Some(period) if period.first() <= today => return Ok(period),
        Some(_) => format!("period {text} has not begun; today is {today}"),
        None => format!("period must be a month, quarter or year (2026-03, 2026-Q1, 2026), not {text:?}"),
    };
    Err(Problem::bad_request("bad_date", detail))
}

/// The month before a month, the quarter before a quarter, the year before a year.
fn period_before(period: Period) -> Period {
    let length = Period::containing(period.first()).iter().position(|one| *one == period).unwrap_or(0);
    Period::containing(period.first().plus(-1))[length]
}

/// Of the outcomes of which less is better, the one that has lost most per event. Until one has, a `worth` and the longest window decide.
fn churn_outcome(playbook: &Playbook, groups: &Groups) -> Option<Name> {
    let rank = |rule: &OutcomeDefinition| {
        let tallies = groups.values().map(|group| group.tally(&format!("outcome:{}", rule.id)));
        let (loss, events) = tallies.fold((0.0, 0), |all, one| (all.0 - one.worth, all.1 + one.events));
        ((loss / events.max(1) as f64).ceil() as i64, rule.worth.is_some(), rule.within_ms)
    };
    let unwanted =
        playbook.results.outcomes.iter().filter(|rule| rule.desired_direction == DesiredDirection::Less);
    unwanted.max_by_key(|rule| rank(rule)).map(|rule| Name::clone(&rule.id))
}

fn effect(
    reported: &Reported<'_>,
    groups: &Groups,
    period: Period,
    churn: Option<&str>,
) -> Option<ProgrammeAnswer> {
    let control_customers = groups.get(reported.id).map(|group| group.customers).filter(|size| *size > 0)?;
    let compared = reported.compare(groups, Some(reported.id));
    let treated = compared.into_iter().find(|group| group.id == OPTIMISED && group.customers > 0)?;
    let churned = churn.and_then(|id| treated.outcomes.get(id)?.incremental);
    Some(ProgrammeAnswer {
        period: period.to_string(),
        customers: treated.customers,
        control_customers,
        fair: treated.fair,
        net_value: treated.net_value,
        churn_avoided: churned.map(|more| EstimateAnswer {
            total: 0.0 - more.total,
            low: 0.0 - more.high,
            high: 0.0 - more.low,
            verdict: more.verdict,
        }),
    })
}
