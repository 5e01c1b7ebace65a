//! Compiles `lifecycle` and `pauses`.

use super::accepted_by::event_type;
use super::context::{CompileContext, optional};
use super::sites::Site;
use super::times::daily_minute;
use crate::source::{LifeCycle as RawLifeCycle, Move as RawMove, Source, Text};
use playbook::base::case_folding::fold_name;
use playbook::base::nearest::suggest;
use playbook::base::value::Name;
use playbook::lawful::needs_consent;
use playbook::life_cycle::{LifeCycle, LifeStage, Pause, StageTransition, TimeInputs};
use playbook::{EventChange, EventType, Playbook, Rule, Tag, TagKind, Update};
use std::collections::{BTreeMap, HashMap};

/// Maximum life-cycle stages and transitions.
const STAGES_MAX: usize = 64;
const LABEL: &str = "lifecycle";

pub fn life_cycle(
    source: &Source,
    events: &HashMap<Name, EventType>,
    cx: &mut CompileContext<'_>,
) -> Option<LifeCycle> {
    let raw = source.lifecycle.as_ref()?;
    if raw.stages.is_empty() || raw.stages.len().max(raw.moves.len()) > STAGES_MAX {
        let stages = raw.stages.len();
        let moves = raw.moves.len();
        let message = format!("{LABEL} has {stages} stages and {moves} moves");
        return cx.fail(
            raw.tag.at,
            message,
            format!("give 1 to {STAGES_MAX} stages, and as many moves at most"),
        );
    }
    let tag = cx.writable_tag(&raw.tag, LABEL)?;
    let stages = stages(raw, tag, cx)?;
    for (event, update) in
        source.events.iter().flat_map(|event| event.updates.iter().map(move |update| (event, update)))
    {
        if let Some(id) = update.tag.as_ref().filter(|id| *id.value == *tag.id) {
            let message = format!("event {}: tag {} is the stage of the life cycle", event.id.value, tag.id);
            cx.error(id.at, message, format!("write a move: {{on: {}, to: ..}}", event.id.value));
        }
    }
    let compile = |transition: &RawMove| compile_move(transition, &stages, events, cx);
    let moves: Vec<Option<StageTransition>> = raw.moves.iter().map(compile).collect();
    let moves: Vec<StageTransition> = moves.into_iter().collect::<Option<_>>()?;
    for (ix, stage) in stages.iter().enumerate().skip(1) {
        if !moves.iter().any(|transition| transition.to == ix) {
            let message = format!("{LABEL}: no move leads to {}", stage.name);
            cx.warning("unreachable_stage", raw.stages[ix].at, message, "add one, or have tag loads set it");
        }
    }
    let daily_minute = optional(&raw.daily, |text| daily_minute(text, LABEL, cx))?;
    Some(LifeCycle { tag: tag.number, stages, transitions: moves, daily_minute, time_inputs: None })
}

/// Finds the moves that depend on time, and what they read. Needs the assembled playbook.
pub fn classify_moves(playbook: &mut Playbook) {
    let Some(mut life_cycle) = playbook.life_cycle.take() else { return };
    for transition in life_cycle.transitions.iter_mut().filter(|transition| transition.on.is_none()) {
        transition.depends_on_time =
            transition.when.as_ref().is_some_and(|when| playbook.depends_on_time(when));
    }
    life_cycle.time_inputs = time_inputs(&life_cycle, playbook);
    playbook.life_cycle = Some(life_cycle);
}

fn time_inputs(life_cycle: &LifeCycle, playbook: &Playbook) -> Option<TimeInputs> {
    let rules = |is_wanted: fn(&&StageTransition) -> bool| {
        life_cycle.transitions.iter().filter(is_wanted).filter_map(|transition| transition.when.as_ref())
    };
    let timed = Vec::from_iter(rules(|transition| transition.depends_on_time));
    if timed.is_empty() {
        return None;
    }

    let tags = playbook.with_sources(timed.iter().flat_map(|rule| rule.reads_tags()));
    let reads_products = timed.iter().any(|rule| rule.reads_products());
    let changes_input = |update: &&Update| match &update.change {
        EventChange::Own(_) | EventChange::Disown(_) => reads_products,
        change => change.changed_tag().is_some_and(|tag| tags.contains(&tag)),
    };
    let mut events = Vec::new();
    let mut needed = Vec::from_iter(rules(|transition| transition.on.is_none()).flat_map(Rule::reads_tags));
    needed.extend(playbook.tenant.zone_tag.into_iter().chain(playbook.tenant.bill_day_tag));
    for (kind, event_type) in &playbook.events {
        let updates = Vec::from_iter(event_type.updates.iter().filter(changes_input));
        events.extend((!updates.is_empty()).then(|| Name::clone(kind)));
        needed.extend(updates.into_iter().flat_map(Update::tags));
    }
    events.sort_unstable();

    let needed_tags = Vec::from_iter(playbook.with_sources(needed));
    Some(TimeInputs { tags: Vec::from_iter(tags), events, needed_tags })
}

fn stages(raw: &RawLifeCycle, tag: &Tag, cx: &mut CompileContext<'_>) -> Option<Vec<LifeStage>> {
    if tag.kind != TagKind::Enum {
        let message = format!("{LABEL}: tag {} is {}", tag.id, tag.kind.as_str());
        return cx.fail(raw.tag.at, message, "declare it as an enum whose values are the stages");
    }
    let mut stages: Vec<LifeStage> = Vec::new();
    for text in &raw.stages {
        let enum_value = cx.dictionary().enum_value(tag.number, &text.value);
        match enum_value {
            _ if stages.iter().any(|stage| *stage.name == *text.value) => {
                cx.error(
                    text.at,
                    format!("{LABEL}: stage {} is listed twice", text.value),
                    "keep one of them",
                );
            }
            Some(value) => stages.push(LifeStage { name: text.value.as_str().into(), value }),
            None => {
                let message = format!("{LABEL}: stage {} is not a value of tag {}", text.value, tag.id);
                cx.error(text.at, message, "add it to the values of the tag");
            }
        }
    }
    (stages.len() == raw.stages.len()).then_some(stages)
}

fn compile_move(
    raw: &RawMove,
    stages: &[LifeStage],
    events: &HashMap<Name, EventType>,
    cx: &mut CompileContext<'_>,
) -> Option<StageTransition> {
    let from: Vec<Option<usize>> = raw
        .from
        .iter()
        .filter(|text| text.value != "any")
        .map(|text| stage_index(text, stages, cx))
        .collect();
    let to = stage_index(&raw.to, stages, cx);
    let no_data = BTreeMap::new();
    let data = match &raw.on {
        Some(on) => Some(&event_type(on, events, LABEL, cx)?.1.data),
        None => None,
    };
    if raw.on.is_none() && raw.when.is_none() {
        let message = format!("{LABEL}: nothing moves a customer to {}", raw.to.value);
        return cx.fail(raw.to.at, message, "add on: EVENT, when: RULE or both");
    }
    let when = optional(&raw.when, |text| cx.rule_with_data(text, data.unwrap_or(&no_data), LABEL))?;
    let on = raw.on.as_ref().map(|on| Name::from(on.value.as_str()));
    let from = from.into_iter().collect::<Option<_>>()?;
    Some(StageTransition { from, to: to?, on, when, depends_on_time: false })
}

fn stage_index(text: &Text, stages: &[LifeStage], cx: &mut CompileContext<'_>) -> Option<usize> {
    let index = stages.iter().position(|stage| *stage.name == *text.value);
    if index.is_none() {
        let fix = suggest(&text.value, stages.iter().map(|stage| &*stage.name), "name one of its stages");
        cx.unresolved(text.at, format!("{LABEL}: unknown stage {}", text.value), fix);
    }
    index
}

pub fn pauses(source: &Source, cx: &mut CompileContext<'_>) -> Vec<Pause> {
    cx.check_unique(source.pauses.iter().map(|pause| &pause.id), "pause");
    let mut pauses = Vec::new();
    for raw in &source.pauses {
        let label = cx.enter("pauses", &raw.id.value);
        let when = cx.rule(&raw.when, Site::Contact, &label);
        if let Some(service) = raw.purposes.iter().find(|purpose| !needs_consent(&fold_name(&purpose.value)))
        {
            let message = format!("pause {} holds back {}", raw.id.value, service.value);
            cx.warning(
                "service_paused",
                service.at,
                message,
                "customers usually need these most while something is wrong",
            );
        }
        let purposes =
            raw.purposes.iter().map(|purpose| paused_purpose(purpose, &raw.id.value, cx)).collect();
        if let Some(when) = when {
            pauses.push(Pause { id: raw.id.value.as_str().into(), when, purposes });
        }
    }
    pauses
}

/// Resolves a paused purpose. An unknown one would pause nothing.
fn paused_purpose(text: &Text, pause: &str, cx: &mut CompileContext<'_>) -> Name {
    let vocabulary = cx.vocabulary;
    if vocabulary.purposes.is_unknown(&text.value) {
        let message = format!("pause {pause}: nothing has the purpose {}", text.value);
        cx.report_unknown_name(text.at, message, vocabulary.purposes.suggestion(&text.value));
    }
    cx.canonical_purpose(text)
}
