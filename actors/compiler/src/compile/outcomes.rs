//! Compiles `outcomes` and the other report settings: goals, use case membership, contact costs and segments.

use super::accepted_by::event_type;
use super::context::{CompileContext, optional};
use super::sites::Site;
use crate::source::{Channel, Outcome as Raw, Segment, Source, Text};
use playbook::base::nearest::suggest;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Name;
use playbook::goals::{ACCEPTED, Goal};
use playbook::outcomes::{
    DEFAULT_OUTCOME_WINDOW_MS, OutcomeDefinition, OutcomeSource, ReportedSegment, ResultRules, SEGMENTS_MAX,
    SurveyScore,
};
use playbook::statistics::difference::DesiredDirection;
use playbook::{DataField, EventType, Formula, TagKind};
use std::collections::{BTreeMap, HashMap};

/// Maximum outcomes per playbook. Each may be stored for every exposure of a customer.
const OUTCOMES_MAX: usize = 32;
/// The longest outcome window.
const WITHIN_MS_MAX: i64 = 366 * DAY_MS;

/// Compiles the rules for reporting results.
pub fn results(
    source: &Source,
    events: &HashMap<Name, EventType>,
    cx: &mut CompileContext<'_>,
) -> ResultRules {
    cx.check_unique(source.outcomes.iter().map(|outcome| &outcome.id), "outcome");
    if let Some(first_excess) = source.outcomes.get(OUTCOMES_MAX) {
        let message = format!("there are {} outcomes", source.outcomes.len());
        cx.error(first_excess.id.at, message, format!("use at most {OUTCOMES_MAX}"));
        return ResultRules::default();
    }
    let mut outcomes =
        Vec::from_iter(source.outcomes.iter().filter_map(|raw| outcome(raw, source, events, cx)));
    link_refunds(source, &mut outcomes, cx);
    let name = |text: &Text| Name::from(text.value.as_str());
    let offers = source.offers.iter().filter_map(|offer| {
        let use_case = offer.extras.as_ref()?.use_case.as_ref()?;
        Some((name(&offer.id), name(use_case)))
    });
    let journeys = source.journeys.iter();
    let journeys = journeys.filter_map(|journey| Some((name(&journey.id), name(journey.use_case.as_ref()?))));
    let contact_costs = contact_costs(source, cx);
    let segments = segments(source, cx);
    let goal_of_offer = offer_goals(source, cx);
    let goal_of_journey = journey_goals(source, cx);
    ResultRules {
        outcomes,
        goal_of_offer,
        goal_of_journey,
        use_case_of: offers.collect(),
        use_case_of_journey: journeys.collect(),
        contact_costs,
        segments,
    }
}

/// A refund counts where its purchase did, so it has the window of the purchases.
fn link_refunds(source: &Source, outcomes: &mut [OutcomeDefinition], cx: &mut CompileContext<'_>) {
    let purchases = outcomes.iter().filter(|outcome| outcome.source == OutcomeSource::Purchases);
    let window_ms = purchases.map(|outcome| outcome.within_ms).max();

    for outcome in outcomes.iter_mut().filter(|outcome| outcome.source == OutcomeSource::Refunds) {
        let Some(raw) = source.outcomes.iter().find(|raw| *raw.id.value == *outcome.id) else { continue };
        let label = cx.enter("outcomes", &raw.id.value);
        if let Some(within) = &raw.within {
            cx.error(
                within.at,
                format!("{label}: refunds have the window of their purchases"),
                "remove within",
            );
        }

        match window_ms {
            Some(window_ms) => outcome.within_ms = window_ms,
            None => {
                let message = format!("{label} counts refunds, but no outcome counts their purchases");
                cx.error(raw.id.at, message, "add an outcome with from: purchases");
            }
        }
    }
}

fn offer_goals(source: &Source, cx: &mut CompileContext<'_>) -> HashMap<Name, Goal> {
    let goals = source.offers.iter().filter_map(|offer| {
        let outcome = offer.extras.as_ref()?.outcome.as_ref()?;
        let label = cx.enter("offers", &offer.id.value);
        Some((offer.id.value.as_str().into(), goal(outcome, &[], source, &label, cx)?))
    });
    goals.collect()
}

fn journey_goals(source: &Source, cx: &mut CompileContext<'_>) -> HashMap<Name, Goal> {
    let goals = source.journeys.iter().filter_map(|journey| {
        let outcome = journey.outcome.as_ref()?;
        let of_exits = journey.exit_on.iter().filter_map(|exit| exit.goal.as_ref());
        let of_steps = journey.path.iter().filter_map(|step| step.goal.as_ref());
        let own_goals = Vec::from_iter(of_exits.chain(of_steps).map(|goal| goal.value.as_str()));
        let label = cx.enter("journeys", &journey.id.value);
        Some((journey.id.value.as_str().into(), goal(outcome, &own_goals, source, &label, cx)?))
    });
    goals.collect()
}

/// Resolves the key `outcome`. A journey's own goal hides an outcome of the same name.
fn goal(
    text: &Text,
    own_goals: &[&str],
    source: &Source,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<Goal> {
    let id = text.value.as_str();
    let outcomes = || source.outcomes.iter().map(|outcome| outcome.id.value.as_str());

    if own_goals.contains(&id) {
        Some(Goal::Journey(id.into()))
    } else if outcomes().any(|outcome| outcome == id) {
        cx.refer("outcomes", id);
        Some(Goal::Outcome(id.into()))
    } else if id == ACCEPTED {
        Some(Goal::Accepted)
    } else {
        let candidates = own_goals.iter().copied().chain(outcomes()).chain([ACCEPTED]);
        let fix = suggest(id, candidates, "declare it under outcomes, or write accepted");
        cx.fail(text.at, format!("{label}: unknown outcome {id}"), fix)
    }
}

fn segments(source: &Source, cx: &mut CompileContext<'_>) -> Vec<ReportedSegment> {
    cx.check_unique(source.segments.iter().map(|segment| &segment.id), "segment");
    if let Some(first_excess) = source.segments.get(SEGMENTS_MAX) {
        let message = format!("there are {} segments", source.segments.len());
        cx.error(first_excess.id.at, message, format!("use at most {SEGMENTS_MAX}"));
    }
    let segment = |raw: &Segment| {
        let label = cx.enter("segments", &raw.id.value);
        let matches = cx.rule_for_all_purposes(&raw.matches, Site::Customer, &label)?;
        Some(ReportedSegment { id: raw.id.value.as_str().into(), matches })
    };
    source.segments.iter().filter_map(segment).collect()
}

/// The cost of a contact, by channel.
fn contact_costs(source: &Source, cx: &mut CompileContext<'_>) -> BTreeMap<Name, f64> {
    let cost = |(name, raw): (&String, &Channel)| {
        let cost = cx.check_range(raw.cost.as_ref()?, 0.0, 1e6, format_args!("cost of channel {name}"))?;
        Some((name.as_str().into(), cost))
    };
    source.channels.iter().filter_map(cost).collect()
}

fn outcome(
    raw: &Raw,
    playbook: &Source,
    events: &HashMap<Name, EventType>,
    cx: &mut CompileContext<'_>,
) -> Option<OutcomeDefinition> {
    let label = cx.enter("outcomes", &raw.id.value);
    let (source, data) = match &raw.on_stage {
        Some(stage) => (stage_source(stage, raw, playbook, &label, cx)?, BTreeMap::new()),
        None => source_and_data(raw, events, &label, cx)?,
    };
    let when = optional(&raw.when, |text| cx.rule_with_data(text, &data, &label))?;
    let amount = optional(&raw.amount, |text| cx.formula_with_data(Formula::number, text, &data, &label))?;
    let worth = optional(&raw.worth, |text| cx.formula_with_data(Formula::number, text, &data, &label))?;
    let within_ms =
        optional(&raw.within, |text| cx.duration(text, &label))?.unwrap_or(DEFAULT_OUTCOME_WINDOW_MS);
    if let Some(text) = raw.within.as_ref().filter(|_| !(1..=WITHIN_MS_MAX).contains(&within_ms)) {
        cx.error(text.at, format!("{label}: within is {}", text.value), "give at most 366d");
    }
    let directions = [("more", DesiredDirection::More), ("less", DesiredDirection::Less)];
    let direction = optional(&raw.better, |text| cx.keyword(text, &label, &directions))?.unwrap_or(
        if source == OutcomeSource::Refunds { DesiredDirection::Less } else { DesiredDirection::More },
    );
    let scores = [("nps", SurveyScore::Nps), ("csat", SurveyScore::Csat)];
    let score = optional(&raw.score, |text| cx.keyword(text, &label, &scores))?;
    if let Some(text) = raw.score.as_ref().filter(|_| amount.is_none()) {
        cx.error(text.at, format!("{label} has a score and no amount"), "add amount, such as data.answer");
    }
    let id = cx.intern(&raw.id.value);
    Some(OutcomeDefinition {
        id,
        source,
        when,
        amount,
        worth,
        within_ms,
        desired_direction: direction,
        score,
    })
}

/// A move may be taken back, so its outcome is a plain count.
fn stage_source(
    stage: &Text,
    raw: &Raw,
    playbook: &Source,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<OutcomeSource> {
    let others = [
        ("on", &raw.on),
        ("from", &raw.from),
        ("when", &raw.when),
        ("amount", &raw.amount),
        ("worth", &raw.worth),
    ];
    if let Some((key, text)) = others.into_iter().find_map(|(key, text)| Some((key, text.as_ref()?))) {
        return cx.fail(text.at, format!("{label} has both on_stage and {key}"), format!("remove {key}"));
    }

    let stages = || {
        playbook.lifecycle.iter().flat_map(|life_cycle| &life_cycle.stages).map(|stage| stage.value.as_str())
    };
    if stages().all(|name| name != stage.value) {
        let fix = suggest(&stage.value, stages(), "name one of the stages of lifecycle");
        return cx.fail(stage.at, format!("{label}: unknown stage {}", stage.value), fix);
    }
    Some(OutcomeSource::Stage(stage.value.as_str().into()))
}

/// What the outcome counts, and the fields that its rule and formulas may read.
fn source_and_data(
    raw: &Raw,
    events: &HashMap<Name, EventType>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<(OutcomeSource, BTreeMap<Name, DataField>)> {
    match (&raw.on, &raw.from) {
        (Some(on), None) => {
            let (on, kind) = event_type(on, events, label, cx)?;
            Some((OutcomeSource::Event(Name::clone(on)), kind.data.clone()))
        }
        (None, Some(from)) => {
            let is_refunds = cx.keyword(from, label, &[("purchases", false), ("refunds", true)])?;
            let data = [
                ("product".into(), DataField { kind: TagKind::Text, optional: false }),
                ("amount".into(), DataField { kind: TagKind::Number, optional: true }),
            ];
            Some((if is_refunds { OutcomeSource::Refunds } else { OutcomeSource::Purchases }, data.into()))
        }
        (Some(_), Some(from)) => cx.fail(
            from.at,
            format!("{label} has both on and from"),
            "keep one, or declare an outcome for each",
        ),
        (None, None) => cx.fail(
            raw.id.at,
            format!("{label} counts nothing"),
            "add on: EVENT, from: purchases, or on_stage: STAGE",
        ),
    }
}
