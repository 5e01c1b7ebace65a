//! The section `outcomes`: events that are declared, and what each offer belongs to in a report.

use super::accepted_by::event_type;
use super::context::{LookUp, optional};
use crate::source::{Channel, Outcome as Written, Segment, Source, Text};
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Name;
use playbook::outcomes::{
    DEFAULT_OUTCOME_WINDOW_MS, OutcomeDefinition, ReportedSegment, ResultRules, SEGMENTS_MAX, SurveyScore,
};
use playbook::statistics::difference::DesiredDirection;
use playbook::{EventType, Formula};
use std::collections::{BTreeMap, HashMap};

/// Outcomes of a playbook at most: each may be remembered for everything that a customer was decided for.
const OUTCOMES_MAX: usize = 32;
/// The longest outcome window.
const WITHIN_MS_MAX: i64 = 366 * DAY_MS;

/// What the playbook says of results.
pub fn results(source: &Source, events: &HashMap<Name, EventType>, look_up: &mut LookUp<'_>) -> ResultRules {
    look_up.unique(source.outcomes.iter().map(|outcome| &outcome.id), "outcome");
    if let Some(beyond) = source.outcomes.get(OUTCOMES_MAX) {
        let what = format!("there are {} outcomes", source.outcomes.len());
        look_up.error(beyond.id.at, what, format!("use at most {OUTCOMES_MAX}"));
        return ResultRules::default();
    }
    let outcomes = source.outcomes.iter().filter_map(|written| outcome(written, events, look_up)).collect();
    let name = |text: &Text| Name::from(text.value.as_str());
    let named = source.offers.iter().filter_map(|offer| {
        let use_case = offer.extras.as_ref()?.use_case.as_ref()?;
        Some((name(&offer.id), name(use_case)))
    });
    let journeys = source.journeys.iter();
    let journeys = journeys.filter_map(|journey| Some((name(&journey.id), name(journey.use_case.as_ref()?))));
    let contact_costs = contact_costs(source, look_up);
    let segments = segments(source, look_up);
    ResultRules {
        outcomes,
        use_case_of: named.collect(),
        use_case_of_journey: journeys.collect(),
        contact_costs,
        segments,
    }
}

fn segments(source: &Source, look_up: &mut LookUp<'_>) -> Vec<ReportedSegment> {
    look_up.unique(source.segments.iter().map(|segment| &segment.id), "segment");
    if let Some(beyond) = source.segments.get(SEGMENTS_MAX) {
        let what = format!("there are {} segments", source.segments.len());
        look_up.error(beyond.id.at, what, format!("use at most {SEGMENTS_MAX}"));
    }
    let segment = |written: &Segment| {
        let matches =
            look_up.rule_for_all_purposes(&written.matches, &format!("segment {}", written.id.value))?;
        Some(ReportedSegment { id: written.id.value.as_str().into(), matches })
    };
    source.segments.iter().filter_map(segment).collect()
}

/// What a contact costs, by channel.
fn contact_costs(source: &Source, look_up: &mut LookUp<'_>) -> BTreeMap<Name, f64> {
    let cost = |(name, written): (&String, &Channel)| {
        let cost =
            look_up.within(written.cost.as_ref()?, 0.0, 1e6, format_args!("cost of channel {name}"))?;
        Some((name.as_str().into(), cost))
    };
    source.channels.iter().filter_map(cost).collect()
}

fn outcome(
    written: &Written,
    events: &HashMap<Name, EventType>,
    look_up: &mut LookUp<'_>,
) -> Option<OutcomeDefinition> {
    let about = format!("outcome {}", written.id.value);
    let (on, kind) = event_type(&written.on, events, &about, look_up)?;
    let when = optional(&written.when, |text| look_up.rule_with_data(text, &kind.data, &about))?;
    let mut formula = |text: &Option<Text>| {
        let Some(text) = text else { return Some(None) };
        let compiled = Formula::number(&text.value, &look_up.scope().with_data(&kind.data));
        look_up.sound(compiled, text, &about).map(Some)
    };
    let (amount, worth) = (formula(&written.amount)?, formula(&written.worth)?);
    let within_ms = optional(&written.within, |text| look_up.duration(text, &about))?
        .unwrap_or(DEFAULT_OUTCOME_WINDOW_MS);
    if let Some(text) = written.within.as_ref().filter(|_| !(1..=WITHIN_MS_MAX).contains(&within_ms)) {
        look_up.error(text.at, format!("{about}: within is {}", text.value), "give at most 366d");
    }
    let better = [("more", DesiredDirection::More), ("less", DesiredDirection::Less)];
    let wanted = optional(&written.better, |text| look_up.word(text, &about, &better))?
        .unwrap_or(DesiredDirection::More);
    let scores = [("nps", SurveyScore::Nps), ("csat", SurveyScore::Csat)];
    let score = optional(&written.score, |text| look_up.word(text, &about, &scores))?;
    if let Some(text) = written.score.as_ref().filter(|_| amount.is_none()) {
        look_up.error(
            text.at,
            format!("{about} has a score and no amount"),
            "add amount, such as data.answer",
        );
    }
    let (id, on) = (look_up.name(&written.id.value), Name::clone(on));
    Some(OutcomeDefinition { id, on, when, amount, worth, within_ms, desired_direction: wanted, score })
}
