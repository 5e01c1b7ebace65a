//! The life cycle and the pauses.

use super::accepted_by::event_type;
use super::context::{CompileContext, optional};
use crate::source::{LifeCycle as WrittenLifeCycle, Move as WrittenMove, Source, Text};
use playbook::base::case_folding::fold_name;
use playbook::base::nearest::suggest;
use playbook::base::value::Name;
use playbook::lawful::needs_consent;
use playbook::life_cycle::{LifeCycle, LifeStage, Pause, StageTransition};
use playbook::{EventType, Tag, TagKind};
use std::collections::{BTreeMap, HashMap};

/// Maximum life-cycle stages and transitions.
const STAGES_MAX: usize = 64;
const ABOUT: &str = "lifecycle";

pub fn life_cycle(
    source: &Source,
    events: &HashMap<Name, EventType>,
    look_up: &mut CompileContext<'_>,
) -> Option<LifeCycle> {
    let written = source.lifecycle.as_ref()?;
    if written.stages.is_empty() || written.stages.len().max(written.moves.len()) > STAGES_MAX {
        let (stages, moves) = (written.stages.len(), written.moves.len());
        let what = format!("{ABOUT} has {stages} stages and {moves} moves");
        return look_up.fail(
            written.tag.at,
            what,
            format!("give 1 to {STAGES_MAX} stages, and as many moves at most"),
        );
    }
    let tag = look_up.tag(&written.tag, ABOUT)?;
    let stages = stages(written, tag, look_up)?;
    for (event, update) in
        source.events.iter().flat_map(|event| event.updates.iter().map(move |it| (event, it)))
    {
        if let Some(id) = update.tag.as_ref().filter(|id| *id.value == *tag.id) {
            let what = format!("event {}: tag {} is the stage of the life cycle", event.id.value, tag.id);
            look_up.error(id.at, what, format!("write a move: {{on: {}, to: ..}}", event.id.value));
        }
    }
    let compiled = |one: &WrittenMove| one_move(one, &stages, events, look_up);
    let moves: Vec<Option<StageTransition>> = written.moves.iter().map(compiled).collect();
    let moves: Vec<StageTransition> = moves.into_iter().collect::<Option<_>>()?;
    for (ix, stage) in stages.iter().enumerate().skip(1) {
        if !moves.iter().any(|one| one.to == ix) {
            let what = format!("{ABOUT}: no move leads to {}", stage.name);
            look_up.warning(written.stages[ix].at, what, "add one, or have tag loads set it");
        }
    }
    Some(LifeCycle { tag: tag.number, stages, transitions: moves })
}

fn stages(written: &WrittenLifeCycle, tag: &Tag, look_up: &mut CompileContext<'_>) -> Option<Vec<LifeStage>> {
    if tag.kind != TagKind::Enum {
        let what = format!("{ABOUT}: tag {} is {}", tag.id, tag.kind.as_str());
        return look_up.fail(written.tag.at, what, "declare it as an enum whose values are the stages");
    }
    let mut stages: Vec<LifeStage> = Vec::new();
    for text in &written.stages {
        let known = look_up.dictionary().enum_value(tag.number, &text.value);
        match known {
            _ if stages.iter().any(|stage| *stage.name == *text.value) => {
                look_up.error(
                    text.at,
                    format!("{ABOUT}: stage {} is listed twice", text.value),
                    "keep one of them",
                );
            }
            Some(value) => stages.push(LifeStage { name: text.value.as_str().into(), value }),
            None => {
                let what = format!("{ABOUT}: stage {} is not a value of tag {}", text.value, tag.id);
                look_up.error(text.at, what, "add it to the values of the tag");
            }
        }
    }
    (stages.len() == written.stages.len()).then_some(stages)
}

fn one_move(
    written: &WrittenMove,
    stages: &[LifeStage],
    events: &HashMap<Name, EventType>,
    look_up: &mut CompileContext<'_>,
) -> Option<StageTransition> {
    let from: Vec<Option<usize>> = written
        .from
        .iter()
        .filter(|text| text.value != "any")
        .map(|text| stage(text, stages, look_up))
        .collect();
    let to = stage(&written.to, stages, look_up);
    let no_data = BTreeMap::new();
    let data = match &written.on {
        Some(on) => Some(&event_type(on, events, ABOUT, look_up)?.1.data),
        None => None,
    };
    if written.on.is_none() && written.when.is_none() {
        let what = format!("{ABOUT}: nothing moves a customer to {}", written.to.value);
        return look_up.fail(written.to.at, what, "add on: EVENT, when: RULE or both");
    }
    let when = optional(&written.when, |text| look_up.rule_with_data(text, data.unwrap_or(&no_data), ABOUT))?;
    let on = written.on.as_ref().map(|on| Name::from(on.value.as_str()));
    Some(StageTransition { from: from.into_iter().collect::<Option<_>>()?, to: to?, on, when })
}

fn stage(text: &Text, stages: &[LifeStage], look_up: &mut CompileContext<'_>) -> Option<usize> {
    let place = stages.iter().position(|stage| *stage.name == *text.value);
    if place.is_none() {
        let fix = suggest(&text.value, stages.iter().map(|stage| &*stage.name), "name one of its stages");
        look_up.error(text.at, format!("{ABOUT}: unknown stage {}", text.value), fix);
    }
    place
}

pub fn pauses(source: &Source, look_up: &mut CompileContext<'_>) -> Vec<Pause> {
    look_up.check_unique(source.pauses.iter().map(|pause| &pause.id), "pause");
    let mut pauses = Vec::new();
    for written in &source.pauses {
        let when = look_up.rule(&written.when, format_args!("pause {}", written.id.value));
        if let Some(service) = written.purposes.iter().find(|one| !needs_consent(&fold_name(&one.value))) {
            let what = format!("pause {} holds back {}", written.id.value, service.value);
            look_up.warning(service.at, what, "customers usually need these most while something is wrong");
        }
        let purposes = written.purposes.iter().map(|one| rested(one, &written.id.value, look_up)).collect();
        if let Some(when) = when {
            pauses.push(Pause { id: written.id.value.as_str().into(), when, purposes });
        }
    }
    pauses
}

/// Resolves a paused purpose. An unknown one would pause nothing.
fn rested(text: &Text, pause: &str, look_up: &mut CompileContext<'_>) -> Name {
    let vocabulary = look_up.vocabulary;
    if vocabulary.purposes.is_unknown(&text.value) {
        let what = format!("pause {pause}: nothing has the purpose {}", text.value);
        look_up.report_unknown_name(text.at, what, vocabulary.purposes.suggestion(&text.value));
    }
    look_up.canonical_purpose(text)
}
