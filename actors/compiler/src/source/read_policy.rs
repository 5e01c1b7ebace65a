//! Reads the contact policy sections: weights, caps, suppressions and times.

use super::fields::Fields;
use super::{
    Alias, ArmLever, ArmTranslation, CalendarEntry, Cap, ContextWeight, Experiment, ExperimentArm, Explore,
    Fence, Holdout, LifeCycle, Move, Outcome, Pause, QuietHours, Segment, Suppress, Text, UseCase,
};
use crate::text::{DiagnosticSink, Node, NodeKind};
use std::cell::RefCell;

/// The prefix of a cap subject that names a tag.
pub(crate) const SHARED_TAG_PREFIX: &str = "t.";

pub(super) fn context_weight(fields: &mut Fields<'_>) -> Option<ContextWeight> {
    let when = fields.expression("when");
    let weight = fields.number("weight");
    let group = fields.text("group");
    let family = fields.text("family");
    let offer = fields.text("offer");
    let first = fields.flag("first");
    let is_first = first.as_ref().is_some_and(|first| first.value);
    if !is_first && fields.node("weight").is_none() {
        fields.report_missing("weight");
    }

    let weight = if is_first { weight.unwrap_or_default() } else { weight? };
    Some(ContextWeight { when: when?, group, family, offer, weight, first })
}

pub(super) fn cap(fields: &mut Fields<'_>) -> Option<Cap> {
    let id = fields.id("id", "cap");
    let matches = fields.expression("match");
    let subject = subject(fields);
    let limit = fields.int("limit");
    let mut calendar = None;
    let mut rolling = None;
    match fields.inner("window") {
        Some(mut window) => {
            (calendar, rolling) = (window.text("calendar"), window.text("rolling"));
            window.close();
        }
        // A global cap needs no window; the compiler reports the caps that do.
        None if subject.is_some() => {}
        None => fields.report_missing("window"),
    }
    let counts = fields.text("counts");
    let reserve = fields.number("reserve");
    Some(Cap { id: id?, matches: matches?, subject, limit: limit?, calendar, rolling, counts, reserve })
}

/// Reads a keyword such as `customer`, or the tag that customers share. `{tag: t.household}` becomes `t.household`.
fn subject(fields: &mut Fields<'_>) -> Option<Text> {
    const KEY: &str = "subject";
    match fields.node(KEY).map(|node| &node.kind) {
        Some(NodeKind::Map(_)) => {
            let mut inner = fields.inner(KEY)?;
            let tag = inner.text("tag");
            inner.close();
            tag.map(|tag| {
                let id = tag.value.strip_prefix(SHARED_TAG_PREFIX).unwrap_or(&tag.value);
                Text { value: format!("{SHARED_TAG_PREFIX}{id}"), at: tag.at }
            })
        }
        _ => fields.text(KEY),
    }
}

pub(super) fn suppress(fields: &mut Fields<'_>) -> Option<Suppress> {
    let on = fields.text("on");
    let scope = fields.text("scope");
    let then = fields.text("then");
    let count = fields.int("count");
    let within = fields.text("within");
    let channels = fields.texts("channels");
    let by = fields.text("by");
    let matches = fields.expression("match");
    Some(Suppress { on: on?, by, count, within, scope: scope?, channels, then: then?, matches })
}

pub(super) fn quiet_hours(fields: &mut Fields<'_>) -> Option<QuietHours> {
    let matches = fields.expression("match");
    let local = fields.texts("local");
    let days = fields.texts("days");
    let holidays = fields.texts("holidays");
    let on_hit = fields.text("on_hit");
    let expire = fields.text("expire");
    Some(QuietHours { matches: matches?, local, days, holidays, on_hit, expire })
}

pub(super) fn calendar_entry(fields: &mut Fields<'_>) -> Option<CalendarEntry> {
    let id = fields.id("id", "calendar entry");
    let from = fields.text("from");
    let to = fields.text("to");
    let segment = fields.expression("segment");
    let exclusive = fields.flag("exclusive").is_some_and(|flag| flag.value);
    Some(CalendarEntry { id: id?, segment, from: from?, to: to?, exclusive })
}

pub(super) fn life_cycle(node: &Node, diagnostics: &RefCell<DiagnosticSink>) -> Option<LifeCycle> {
    let mut fields = Fields::section(node, "lifecycle", diagnostics)?;
    let tag = fields.text("tag");
    let stages = fields.texts("stages");
    let moves = fields.nested("moves", "a move", read_move);
    fields.close();
    Some(LifeCycle { tag: tag?, stages, moves })
}

/// `from` is one stage, a list of them, or `any`.
fn read_move(fields: &mut Fields<'_>) -> Option<Move> {
    let from = match fields.node("from").map(|node| &node.kind) {
        Some(NodeKind::List(_)) => fields.texts("from"),
        _ => fields.text("from").into_iter().collect(),
    };
    let to = fields.text("to");
    let on = fields.text("on");
    let when = fields.expression("when");
    Some(Move { from, to: to?, on, when })
}

pub(super) fn pause(fields: &mut Fields<'_>) -> Option<Pause> {
    let id = fields.id("id", "pause");
    let when = fields.expression("when");
    let purposes = fields.texts("purposes");
    Some(Pause { id: id?, when: when?, purposes })
}

pub(super) fn fence(fields: &mut Fields<'_>) -> Option<Fence> {
    let id = fields.id("id", "fence");
    let lat = fields.number("lat");
    let lon = fields.number("lon");
    let radius_m = fields.number("radius_m");
    let group = fields.text("group");
    Some(Fence { id: id?, lat: lat?, lon: lon?, radius_m: radius_m?, group })
}

pub(super) fn holdout(fields: &mut Fields<'_>) -> Option<Holdout> {
    let id = fields.text("id");
    let share = fields.number("share");
    let salt = fields.expression("salt");
    let matches = fields.expression("match");
    let use_case = fields.text("use_case");
    let adjust_by = fields.text("adjust_by");
    Some(Holdout { id: id?, share: share?, salt: salt?, matches, use_case, adjust_by })
}

pub(super) fn use_case(fields: &mut Fields<'_>) -> Option<UseCase> {
    let id = fields.text("id");
    let stage = fields.text("stage");
    let share = fields.number("share");
    let tags = fields.texts("tags");
    Some(UseCase { id: id?, stage: stage?, share, tags })
}

pub(super) fn alias(fields: &mut Fields<'_>) -> Option<Alias> {
    let kind = fields.text("kind");
    let country = fields.text("country");
    Some(Alias { kind: kind?, country })
}

pub(super) fn experiment(fields: &mut Fields<'_>) -> Option<Experiment> {
    let id = fields.id("id", "experiment");
    let salt = fields.expression("salt");
    let ramp = fields.number("ramp");
    let enabled = fields.flag("enabled");
    let arms = fields.nested("arms", "an arm", |arm| {
        let id = arm.text("id");
        let share = arm.number("share");
        let explore = arm.number("explore");
        let list = arm.texts("list");
        let levers = arm.nested("levers", "a lever", |lever| {
            let percent = lever.number("lever");
            let group = lever.text("group");
            let family = lever.text("family");
            let offer = lever.text("offer");
            Some(ArmLever { lever: percent?, group, family, offer })
        });
        let content = arm.values("content");
        let variants = arm.nested("variants", "a variant", |variant| {
            let language = variant.text("language");
            let content = variant.values("content");
            Some(ArmTranslation { language: language?, content })
        });
        Some(ExperimentArm { id: id?, share: share?, explore, list, levers, content, variants })
    });
    let share = fields.number("share");
    let hypothesis = fields.text("hypothesis");
    let kpi = fields.text("kpi");
    let until = fields.text("until");
    let segment = fields.expression("segment");
    let contacts_max = fields.int("contacts_max");
    let budget = fields.number("budget");
    let stop = fields.text("stop");
    let measure = fields.text("measure");
    let margin = fields.number("margin");
    let guardrails = fields.texts("guardrails");
    let adjust_by = fields.text("adjust_by");
    Some(Experiment {
        id: id?,
        salt: salt?,
        ramp,
        enabled,
        arms,
        share,
        hypothesis,
        kpi,
        until,
        segment,
        contacts_max,
        budget,
        stop,
        measure,
        margin,
        guardrails,
        adjust_by,
    })
}

pub(super) fn outcome(fields: &mut Fields<'_>) -> Option<Outcome> {
    let id = fields.id("id", "outcome");
    let on = fields.text("on");
    let when = fields.expression("when");
    let amount = fields.expression("amount");
    let within = fields.text("within");
    let better = fields.text("better");
    let score = fields.text("score");
    let worth = fields.expression("worth");
    Some(Outcome { id: id?, on: on?, when, amount, within, better, score, worth })
}

pub(super) fn segment(fields: &mut Fields<'_>) -> Option<Segment> {
    let id = fields.id("id", "segment");
    let matches = fields.expression("match");
    Some(Segment { id: id?, matches: matches? })
}

pub(super) fn audience(fields: &mut Fields<'_>) -> Option<super::Audience> {
    let id = fields.id("id", "audience");
    let matches = fields.expression("match");
    let list = fields.flag("list").is_some_and(|flag| flag.value);
    let title = fields.text("title");
    let archived = fields.flag("archived");
    Some(super::Audience { id: id?, matches, list, title, archived })
}

pub(super) fn explore(node: &Node, diagnostics: &RefCell<DiagnosticSink>) -> Option<Explore> {
    let mut fields = Fields::section(node, "explore", diagnostics)?;
    let start = fields.number("start");
    let steady = fields.number("steady");
    let ramp = fields.text("ramp");
    fields.close();
    Some(Explore { start: start?, steady: steady?, ramp: ramp? })
}
