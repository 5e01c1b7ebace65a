//! Summarises the whole marketing programme in one calendar period and the previous one: its effect against the universal holdout, and its
//! activity.

use crate::counting::progress::Progress;
use crate::results::enrolment::Enrolment;
use crate::results::kpis::{KpisBy, compute_kpis};
use crate::results::phase_totals::add_phases;
use crate::results::query::{analysis_of, programme_groups};
use crate::results::report::{Filter, Groups, ReportSubject, Span, is_adjusted, sum_groups};
use crate::results::rows::{GroupsByDay, read_groups};
use crate::results::watch::read_days;
use engine::state::measurement::results::{OPTIMISED, ReportKind, final_test_day};
use learning::active::PlaybookState;
use node_api::report::{OverviewAnswer, PeriodAnswer, ProgrammeAnswer};
use node_web::error::Problem;
use playbook::base::day::{Day, Period};
use playbook::outcomes::OutcomeDefinition;
use playbook::statistics::difference::{Analysis, DesiredDirection};
use playbook::{Name, Playbook, Timestamp};
use storage::{Store, StoreError};

/// The length of the trend.
const TREND_MONTHS: usize = 12;

/// The overview of a period such as `2026-03`, or of this month.
pub async fn build_overview(
    store: &dyn Store,
    period: Option<&str>,
    active: Option<&PlaybookState>,
    today: Day,
) -> Result<OverviewAnswer, Problem> {
    let playbook = active.map(|active| &*active.playbook);
    let this_month = Window::Calendar(Period::containing(today)[0]);
    let period = period.map_or(Ok(this_month), |text| parse_period(text, today))?;
    let before = period.previous();
    let is_running = today <= period.last();
    let last = today.min(period.last());
    let last_before = if is_running {
        before.last().min(before.first().plus(today.since(period.first())))
    } else {
        before.last()
    };
    let counted_until = Progress::read_for_totals(store).await?.counted_until(store).await?;

    let mut holdouts = playbook.iter().flat_map(|playbook| &playbook.holdouts);
    let holdout = holdouts.find(|holdout| holdout.matches.is_none()).map(|holdout| &holdout.id);
    let phases = match active {
        Some(active) => read_phases(store, active, holdout).await?,
        None => Vec::new(),
    };

    let is_enrolling = phases.iter().any(|phase| phase.is_enrolling);
    let all_time = Vec::from_iter(
        phases.iter().map(|phase| sum_groups(&phase.assigned, &Span::default(), Filter::default())),
    );
    let churn = playbook.and_then(|playbook| churn_outcome(playbook, &all_time));
    let effect_in = async |window: Window| {
        let Window::Calendar(period) = window else { return Ok(None) };
        let mut effects = Vec::new();
        for phase in &phases {
            if phase.is_enrolling || phase.last_day.is_some_and(|day| day < period.first()) {
                continue;
            }
            let analysis = analysis_of(period, today);
            let subject = ReportSubject {
                kind: ReportKind::Experiment,
                id: &phase.holdout,
                playbook,
                days: None,
                analysis,
            };
            let groups = programme_groups(store, &phase.report_id, &phase.assigned, Some(period)).await?;
            effects.extend(effect(&subject, &groups, period, churn.as_deref(), phase.adjusted_by.as_ref()));
        }
        Ok::<_, StoreError>(add_phases(&effects))
    };
    let mut months = Vec::new();
    let mut month = Period::containing(last)[0];
    for _ in 0..TREND_MONTHS {
        months.extend(effect_in(Window::Calendar(month)).await?);
        month = period_before(month);
    }
    months.reverse();

    let days = read_days(store, period.first(), last.since(period.first()) + 1, KpisBy::Offer).await?;
    let days_before =
        read_days(store, before.first(), last_before.since(before.first()) + 1, KpisBy::Day).await?;
    let (activity, by_day) = compute_kpis(&days, KpisBy::Day, playbook);
    let (activity_before, _) = compute_kpis(&days_before, KpisBy::Day, playbook);
    let first_day = store.activations().await?.first().zip(playbook).map(|(activation, playbook)| {
        Day::from_timestamp(Timestamp::from_ms(activation.at_ms), &playbook.tenant.zone)
    });
    let period_response = |period: Window, to: Day, activity, programme| PeriodAnswer {
        period: period.name(),
        from: period.first().to_string(),
        to: to.to_string(),
        is_partial: first_day.is_none_or(|day| day > period.first()),
        activity,
        programme,
    };
    Ok(OverviewAnswer {
        current: period_response(period, last, activity, effect_in(period).await?),
        previous: period_response(before, last_before, activity_before, effect_in(before).await?),
        is_running,
        is_enrolling,
        holdout: holdout.cloned(),
        churn_outcome: churn.clone(),
        currency: playbook.map(|playbook| playbook.tenant.currency.clone()),
        counted_until,
        months,
        days: by_day,
        offers: compute_kpis(&days, KpisBy::Offer, playbook).1,
    })
}

/// A phase of the first universal holdout.
struct ProgrammePhase {
    holdout: Name,
    report_id: Name,
    last_day: Option<Day>,
    is_enrolling: bool,
    adjusted_by: Option<Name>,
    /// The rows of its own report.
    assigned: GroupsByDay,
}

/// Reads the phases of whichever universal holdout came first at the time. `holdout` does now.
async fn read_phases(
    store: &dyn Store,
    active: &PlaybookState,
    holdout: Option<&Name>,
) -> Result<Vec<ProgrammePhase>, StoreError> {
    let kind = ReportKind::Experiment.as_str();
    if active.phases.holdouts.is_untracked() {
        let id = holdout.map_or("", |id| &**id);
        let declared = active.playbook.holdouts.iter().find(|holdout| *holdout.id == *id);
        let assigned = read_groups(store, kind, id, &Span::default()).await?;
        return Ok(vec![ProgrammePhase {
            holdout: id.into(),
            report_id: id.into(),
            last_day: None,
            is_enrolling: false,
            adjusted_by: declared.and_then(|holdout| holdout.adjust_by.clone()),
            assigned,
        }]);
    }
    let enrolment = Enrolment::read(store).await?;
    let mut phases = Vec::new();
    for phase in active.phases.holdouts.all().iter().filter(|phase| phase.definition.is_primary) {
        phases.push(ProgrammePhase {
            last_day: phase
                .ended_at
                .map(|end| Day::from_timestamp(end.plus_ms(-1), &active.playbook.tenant.zone)),
            is_enrolling: enrolment.is_pending(phase),
            adjusted_by: phase.adjusted_by.clone(),
            holdout: phase.holdout.clone(),
            report_id: phase.report_id.clone(),
            assigned: read_groups(store, kind, &phase.report_id, &Span::default()).await?,
        });
    }
    Ok(phases)
}

/// The period of an overview. Customers count their results by month, quarter and year, so a week has only activity.
#[derive(Clone, Copy)]
enum Window {
    /// By its Monday.
    Week(Day),
    Calendar(Period),
}

impl Window {
    fn name(self) -> String {
        match self {
            Window::Week(monday) => monday.week_name(),
            Window::Calendar(period) => period.to_string(),
        }
    }

    fn first(self) -> Day {
        match self {
            Window::Week(monday) => monday,
            Window::Calendar(period) => period.first(),
        }
    }

    fn last(self) -> Day {
        match self {
            Window::Week(monday) => monday.plus(6),
            Window::Calendar(period) => period.last(),
        }
    }

    fn previous(self) -> Window {
        match self {
            Window::Week(monday) => Window::Week(monday.plus(-7)),
            Window::Calendar(period) => Window::Calendar(period_before(period)),
        }
    }
}

fn parse_period(text: &str, today: Day) -> Result<Window, Problem> {
    let year = text.get(..4).unwrap_or_default();
    let month_starts = (1..=12).filter_map(|month| Day::parse(&format!("{year}-{month:02}-01")));
    let periods = month_starts.flat_map(Period::containing).map(Window::Calendar);
    // The first week is that of 4 January.
    let first_week = Day::parse(&format!("{year}-01-04")).into_iter();
    let weeks = first_week.flat_map(|day| (0..53).map(move |week| Window::Week(day.monday().plus(7 * week))));

    let detail = match periods.chain(weeks).find(|period| period.name() == text) {
        Some(period) if period.first() <= today => return Ok(period),
        Some(_) => format!("period {text} has not begun; today is {today}"),
        None => format!(
            "period must be a week, month, quarter or year (2026-W09, 2026-03, 2026-Q1, 2026), not {text:?}"
        ),
    };
    Err(Problem::bad_request("bad_date", detail))
}

/// The previous period of the same granularity: month, quarter or year.
fn period_before(period: Period) -> Period {
    let granularity =
        Period::containing(period.first()).iter().position(|candidate| *candidate == period).unwrap_or(0);
    Period::containing(period.first().plus(-1))[granularity]
}

/// Picks the churn outcome: among those where less is better, the one with the highest loss per event. Ties go to an outcome with a
/// `worth`, then to the longest window.
fn churn_outcome(playbook: &Playbook, phases: &[Groups]) -> Option<Name> {
    let rank = |rule: &OutcomeDefinition| {
        let tallies =
            phases.iter().flat_map(Groups::values).map(|group| group.tally(&format!("outcome:{}", rule.id)));
        let (loss, events) =
            tallies.fold((0.0, 0), |total, tally| (total.0 - tally.worth, total.1 + tally.events));
        ((loss / events.max(1) as f64).ceil() as i64, rule.worth.is_some(), rule.within_ms)
    };
    let unwanted =
        playbook.results.outcomes.iter().filter(|rule| rule.desired_direction == DesiredDirection::Less);
    unwanted.max_by_key(|rule| rank(rule)).map(|rule| Name::clone(&rule.id))
}

fn effect(
    subject: &ReportSubject<'_>,
    groups: &Groups,
    period: Period,
    churn: Option<&str>,
    covariate: Option<&Name>,
) -> Option<ProgrammeAnswer> {
    let control_customers = groups.get(subject.id).map(|group| group.customers).filter(|size| *size > 0)?;
    let compared = subject.compare(groups, Some(subject.id));
    let treated = compared.into_iter().find(|group| group.id == OPTIMISED && group.customers > 0)?;
    let churned = churn.and_then(|id| treated.outcomes.get(id)?.incremental);
    Some(ProgrammeAnswer {
        period: period.to_string(),
        phases: 1,
        customers: treated.customers,
        control_customers,
        fair: treated.fair,
        adjusted_by: covariate.filter(|_| is_adjusted(&treated)).cloned(),
        final_test_on: Some(final_test_day(period).to_string()),
        is_final: subject.analysis == Analysis::Final,
        net_value: treated.net_value,
        churn_avoided: churned.map(|increase| increase.scaled(-1.0)),
    })
}
