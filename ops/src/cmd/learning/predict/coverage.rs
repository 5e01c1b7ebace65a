//! Finds the days that files of events cover: for the cut-offs of a prediction, and for each of its inputs.

use node_simulator::playback::{EventSpan, Sample};
use playbook::base::day::{Day, TimeZone};
use playbook::base::timestamp::DAY_MS;
use playbook::contact_rules::CalendarUnit;
use playbook::outcomes::OutcomeSource;
use playbook::predictions::Prediction;
use playbook::{
    Derived, FoldOp, MonthSelector, Name, Playbook, Rule, StageTransition, Tag, TagKind, TagNumber, Timestamp,
};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// A rare type of event may be absent for as long as this many of them usually take. After a longer silence, its files are missing.
const SILENT_EVENTS_MAX: f64 = 7.0;
/// Cut-offs are a third of the horizon apart.
const CUT_OFFS_PER_HORIZON: i32 = 3;
const CUT_OFFS: RangeInclusive<usize> = 6..=12;
/// More cut-offs than the least are taken only while their rows stay below this.
const ROWS_MAX: usize = 200_000;
/// The least history before a cut-off.
const HISTORY_DAYS_MIN: i32 = 7;
/// A mean or a median does not grow with its window, and has settled after this long.
const AVERAGE_MS_MAX: i64 = 30 * DAY_MS;
const MONTH_MS: i64 = 31 * DAY_MS;

pub struct Coverage<'a> {
    playbook: &'a Playbook,
    /// The first day of each event type, and the day after its last.
    days: BTreeMap<&'a str, [Day; 2]>,
    all_days: [Day; 2],
    customers: usize,
}

/// Why files can't give an input.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Gap {
    Imported,
    MissingEvents,
    Total,
    ShortHistory,
}

impl Gap {
    pub fn explanation(self) -> &'static str {
        match self {
            Gap::Imported => "no event sets it, and its value of today would reveal the future",
            Gap::MissingEvents => "the files lack its events",
            Gap::Total => {
                "it counts from the start of the files; list it under inputs if the node's does too"
            }
            Gap::ShortHistory => "the files do not cover its period before two cut-offs",
        }
    }
}

impl<'a> Coverage<'a> {
    pub fn new(sample: &'a Sample, playbook: &'a Playbook) -> Self {
        let to_days = |first, last| {
            let day = |at| Day::from_timestamp(at, &playbook.tenant.zone);
            [day(first), day(last).plus(1)]
        };
        let of_type = |span: &EventSpan| {
            let usual_gap_ms =
                (sample.last_event_at.since_ms(sample.first_event_at) as f64 / span.rows as f64).min(
                    span.last.since_ms(span.first).max(DAY_MS) as f64
                        / span.rows.saturating_sub(1).max(1) as f64,
                );
            let extended = |own: Timestamp, of_all: Timestamp| {
                if own.ms().abs_diff(of_all.ms()) as f64 <= SILENT_EVENTS_MAX * usual_gap_ms {
                    of_all
                } else {
                    own
                }
            };
            to_days(extended(span.first, sample.first_event_at), extended(span.last, sample.last_event_at))
        };
        Coverage {
            playbook,
            days: sample.event_types.iter().map(|(kind, span)| (kind.as_str(), of_type(span))).collect(),
            all_days: to_days(sample.first_event_at, sample.last_event_at),
            customers: sample.customers.len(),
        }
    }

    /// The event types that decide the outcome, and that the files lack.
    pub fn missing_events(&self, prediction: &Prediction) -> Vec<&Name> {
        self.outcome_events(prediction).into_iter().filter(|kind| !self.days.contains_key(&***kind)).collect()
    }

    /// The tags that decide the outcome or `among`, and that no event sets.
    pub fn missing_tags(&self, prediction: &Prediction) -> BTreeSet<&Name> {
        let is_imported =
            |tag: &&Tag| !self.is_computed(tag) && self.playbook.updates_of(tag.number).next().is_none();
        let among = self.playbook.with_sources(prediction.among);
        let tags =
            self.outcome_tags(prediction).chain(among.iter().filter_map(|tag| self.playbook.tags.get(tag)));
        tags.filter(is_imported).map(|tag| &tag.id).collect()
    }

    /// The first day for which the outcome is known, and the day after the last.
    pub fn outcome_days(&self, prediction: &Prediction) -> [Day; 2] {
        let spans = self.outcome_events(prediction).into_iter().filter_map(|kind| self.days.get(&**kind));
        spans.fold(self.all_days, |[first, end], span| [first.max(span[0]), end.min(span[1])])
    }

    /// Oldest first. The window of the last ends with the files. The last three overlap it.
    pub fn cut_offs(&self, prediction: &Prediction) -> Vec<Timestamp> {
        let [first, end] = self.outcome_days(prediction);
        let horizon = horizon_days(prediction);
        let count = (ROWS_MAX / self.customers.max(1)).clamp(*CUT_OFFS.start(), *CUT_OFFS.end());

        let offsets = (0..).map(|step| step * horizon / CUT_OFFS_PER_HORIZON);
        let mut days: Vec<Day> = Vec::new();
        for offset in offsets {
            let day = end.plus(-horizon - offset);
            // With less history than the horizon, the silent customers are unknown. That is accepted only for the two periods that a check needs.
            let history = if offset <= horizon { HISTORY_DAYS_MIN } else { horizon.max(HISTORY_DAYS_MIN) };
            if days.len() == count || day < first.plus(history) {
                break;
            }
            if days.last() != Some(&day) {
                days.push(day);
            }
        }
        days.iter().rev().map(|day| day.start(self.zone())).collect()
    }

    /// What keeps the input from being used at all. It must be complete at the last cut-off, and a horizon earlier.
    pub fn gap(&self, input: TagNumber, prediction: &Prediction) -> Option<Gap> {
        let [_, end] = self.outcome_days(prediction);
        let mut cut_offs = [1, 2].into_iter().map(|periods| end.plus(-periods * horizon_days(prediction)));
        cut_offs.find_map(|day| self.gap_at(input, day.start(self.zone()), prediction))
    }

    pub fn gap_at(&self, input: TagNumber, at: Timestamp, prediction: &Prediction) -> Option<Gap> {
        let playbook = self.playbook;
        let sources = playbook.with_sources([input]).into_iter().filter_map(|tag| playbook.tags.get(&tag));

        sources.filter(|tag| !self.is_computed(tag)).find_map(|tag| {
            let spans =
                Vec::from_iter(playbook.updates_of(tag.number).map(|(kind, _)| self.days.get(&**kind)));
            if spans.is_empty() {
                return Some(Gap::Imported);
            }
            // A latest value is right without the rare events that reset it, but a sum is not.
            let is_sum = tag.derived.is_some() || tag.is_accumulated;
            if spans.iter().all(Option::is_none) || is_sum && spans.contains(&None) {
                return Some(Gap::MissingEvents);
            }

            let Some(history_ms) = history_ms(tag, playbook).or(prediction.has_listed_inputs.then_some(0))
            else {
                return Some(Gap::Total);
            };
            let history_days = (history_ms + DAY_MS - 1) / DAY_MS;
            let day = Day::from_timestamp(at, self.zone());
            let covers = |[first, end]: &[Day; 2]| first.plus(history_days as i32) <= day && day <= *end;
            (!spans.into_iter().flatten().all(covers)).then_some(Gap::ShortHistory)
        })
    }

    fn outcome_events(&self, prediction: &Prediction) -> BTreeSet<&'a Name> {
        let playbook = self.playbook;
        if let Some(kind) =
            playbook.results.outcome(&prediction.target.outcome).and_then(|outcome| outcome.event_type())
        {
            return BTreeSet::from([kind]);
        }
        let updates = self.outcome_tags(prediction).flat_map(|tag| playbook.updates_of(tag.number));
        updates
            .map(|(kind, _)| kind)
            .chain(self.moves(prediction).filter_map(|step| step.on.as_ref()))
            .collect()
    }

    /// The tags that the outcome's rules read, also through formulas.
    fn outcome_tags(&self, prediction: &Prediction) -> impl Iterator<Item = &'a Tag> {
        let playbook = self.playbook;
        let outcome = playbook.results.outcome(&prediction.target.outcome);
        let rules = self.moves(prediction).map(|step| &step.when).chain(outcome.map(|outcome| &outcome.when));
        let tags = playbook.with_sources(rules.flatten().flat_map(Rule::reads_tags));
        tags.into_iter().filter_map(|tag| playbook.tags.get(&tag))
    }

    /// The moves into the predicted stage.
    fn moves(&self, prediction: &Prediction) -> impl Iterator<Item = &'a StageTransition> {
        let source = self.playbook.results.outcome(&prediction.target.outcome).map(|outcome| &outcome.source);
        self.playbook.life_cycle.iter().flat_map(move |cycle| {
            let is_predicted = move |step: &&StageTransition| {
                matches!(source, Some(OutcomeSource::Stage(stage)) if cycle.stages[step.to].name == *stage)
            };
            cycle.transitions.iter().filter(is_predicted)
        })
    }

    fn is_computed(&self, tag: &Tag) -> bool {
        tag.has_formula || self.playbook.life_cycle.as_ref().is_some_and(|cycle| cycle.tag == tag.number)
    }

    fn zone(&self) -> &TimeZone {
        &self.playbook.tenant.zone
    }
}

fn horizon_days(prediction: &Prediction) -> i32 {
    ((prediction.target.horizon_ms + DAY_MS - 1) / DAY_MS).max(1) as i32
}

/// The history that a tag needs to have its usual level; `None` for a total, which never has.
fn history_ms(tag: &Tag, playbook: &Playbook) -> Option<i64> {
    let Some(derived) = &tag.derived else {
        let is_latest = tag.kind == TagKind::Time && playbook.sole_fold_op(tag.number) == Some(FoldOp::Max);
        return (!tag.is_accumulated || is_latest).then_some(0);
    };
    Some(match *derived {
        Derived::Window { window_ms, .. } | Derived::Near { window_ms, .. } => window_ms,
        Derived::Distinct { window_ms } => window_ms?,
        Derived::Mean { window_ms } | Derived::Usual { window_ms, .. } => window_ms.min(AVERAGE_MS_MAX),
        Derived::Ewma { half_life_ms } => half_life_ms,
        Derived::Days(days) => i64::from(days) * DAY_MS,
        Derived::Months(MonthSelector::Back(months) | MonthSelector::MeanOf(months)) => {
            (i64::from(months) + 1) * MONTH_MS
        }
        Derived::PerPeriod(unit) | Derived::Crosses { per: unit, .. } => match unit {
            CalendarUnit::Day => DAY_MS,
            CalendarUnit::Week => 7 * DAY_MS,
            CalendarUnit::Month => MONTH_MS,
            CalendarUnit::Quarter => 3 * MONTH_MS,
        },
        Derived::Ledger | Derived::Dwell { .. } => return None,
    })
}
