//! Compiles `entry.daily`, and warns of journeys that would silently miss customers.

use crate::compile::context::CompileContext;
use crate::compile::times;
use crate::source::{Source, Text, journeys as raw};
use playbook::computed::{Computation, ComputedTags};
use playbook::journeys::{Action, Journey, JourneyCatalogue};
use playbook::lawful::is_service;
use playbook::offer::Offer;
use playbook::rules::expr::{Comparison, Expr};
use playbook::rules::{Predicate, Rule, Test};

pub(super) fn daily_minute(
    text: &Text,
    entry: &raw::Entry,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<u16> {
    if entry.on.is_some() {
        return cx.fail(text.at, format!("{label}: it has both daily and on"), "keep one of them");
    }
    if entry.when.is_none() {
        return cx.fail(text.at, format!("{label}: daily has no rule to evaluate"), "add when: RULE");
    }
    times::daily_minute(text, label, cx)
}

pub fn warn_of_missed_customers(
    source: &Source,
    offers: &[Offer],
    journeys: &JourneyCatalogue,
    cx: &mut CompileContext<'_>,
) {
    for journey in journeys.iter().filter(|journey| !journey.is_archived) {
        let id = &journey.id;
        let Some(raw) = source.journeys.iter().find(|raw| *raw.id.value == **id) else { continue };
        if let Some(when) = raw.entry.when.as_ref().filter(|_| lacks_daily(journey, cx)) {
            let message = format!(
                "journey {id}, entry: the rule depends on time, but is evaluated only when a tag changes"
            );
            cx.warning(
                "entry_needs_daily",
                when.at,
                message,
                "add daily: \"10:00\" to evaluate it for everybody once a day",
            );
        }
        if let Some(fix) = fix_for_skipped_customers(journey, offers, cx) {
            let message = format!(
                "journey {id} sends only service or regulatory messages, but skips customers without consent to profiling"
            );
            cx.warning("needs_profiling", raw.id.at, message, fix);
        }
        warn_of_offers_without_value(raw, offers, cx);
    }
}

/// An offer that has no value formula at all has a warning of its own.
fn warn_of_offers_without_value(journey: &raw::Journey, offers: &[Offer], cx: &mut CompileContext<'_>) {
    for step in &journey.path {
        let Some(id) = &step.offer else { continue };
        let offer = offers.iter().find(|offer| *offer.id == *id.value);
        let value = offer.and_then(|offer| offer.value.as_ref()?.constant());
        if let Some(value) = value.filter(|value| *value <= 0.0) {
            let label = format!("journey {}, step {}", journey.id.value, step.id.value);
            let message = format!("{label}: offer {} has a value of {value}, so it is never made", id.value);
            cx.warning("worthless_offer", id.at, message, "give it a value above 0 in the active KPI");
        }
    }
}

fn lacks_daily(journey: &Journey, cx: &CompileContext<'_>) -> bool {
    let entry = &journey.entry;
    let is_timed = |rule| may_become_true_with_time(rule, cx);
    entry.on.is_none() && entry.daily_minute.is_none() && entry.when.as_ref().is_some_and(is_timed)
}

/// Looks at the clock only, also through formula tags.
pub(super) fn may_become_true_with_time(rule: &Rule, cx: &CompileContext<'_>) -> bool {
    let is_timed = |predicate: &Predicate| {
        cx.computed.get(predicate.tag).is_some_and(|tag| match (&tag.computation, &predicate.test) {
            (Computation::Formula(formula), Test::Compare(Comparison::Less | Comparison::LessOrEqual, _))
                if matches!(formula.expr(), Expr::DaysSince(_)) =>
            {
                false
            }
            _ => tag.reads_clock,
        })
    };
    rule.predicates().iter().any(is_timed)
        || rule.rest().is_some_and(|rest| waits_for_clock(rest, &cx.computed))
}

/// `days_since(…) < 30` can only become false. `responded()` is exempt: it usually narrows another trigger.
fn waits_for_clock(condition: &Expr, computed: &ComputedTags) -> bool {
    let is_timed_tag =
        |node: &Expr| node.direct_tag().and_then(|tag| computed.get(tag)).is_some_and(|tag| tag.reads_clock);
    match condition {
        Expr::All(operands) | Expr::Any(operands) => {
            operands.iter().any(|operand| waits_for_clock(operand, computed))
        }
        Expr::Compare(Comparison::Less | Comparison::LessOrEqual, left, right)
            if matches!((&**left, &**right), (Expr::DaysSince(_), Expr::Literal(_))) =>
        {
            false
        }
        _ => condition
            .any_node(|node| node.reads_clock() && !matches!(node, Expr::Responded(_)) || is_timed_tag(node)),
    }
}

/// `None` unless the journey sends only service or regulatory messages, and needs consent to profiling for them.
fn fix_for_skipped_customers(journey: &Journey, offers: &[Offer], cx: &CompileContext<'_>) -> Option<String> {
    let find_offer = |id: &str| offers.iter().find(|offer| *offer.id == *id);
    let purposes = journey.sent_purposes(&|id| find_offer(id).map(|offer| &*offer.purpose));
    if purposes.is_empty() || !purposes.iter().all(|purpose| is_service(purpose)) {
        return None;
    }
    if journey.needs_profiling() {
        return Some("give the journey purpose: service or purpose: regulatory".to_owned());
    }
    let offer = journey.steps.iter().find_map(|step| match &step.action {
        Action::Offer(step) if step.send.is_some() => {
            find_offer(&step.offer).filter(|offer| offer.needs_profiling(&|id| cx.find_tag(id)))
        }
        _ => None,
    })?;
    Some(format!("offer {} reads tags; send its text with a message step", offer.id))
}
