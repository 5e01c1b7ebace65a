//! `accepted_by` of an offer: the events that accept it.

use super::context::{CompileContext, optional};
use super::offers::OfferDependencies;
use super::orders;
use crate::source::{Offer as RawOffer, Text, extras as raw};
use playbook::base::limits::RESPONSE_WINDOW_MS_MAX;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Name;
use playbook::extras::AcceptedBy;
use playbook::{EventType, Formula, Rule};
use std::collections::HashMap;

/// Compiles the key, if the offer has it.
pub fn accepted_by(
    extras: &raw::Extras,
    dependencies: &OfferDependencies<'_>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<Box<AcceptedBy>> {
    let raw = extras.accepted_by.as_ref()?;
    if let Some(time) = extras.answer_within.values().next() {
        cx.warning(
            "unused_answer_within",
            time.at,
            format!("{label}: accepted_by.within replaces answer_within"),
            "remove it",
        );
    }
    let label = format!("{label}, accepted_by");
    let within_ms = cx.duration(&raw.within, &label)?;
    if within_ms > RESPONSE_WINDOW_MS_MAX {
        let fix = format!("give a time of at most {}d", RESPONSE_WINDOW_MS_MAX / DAY_MS);
        cx.error(raw.within.at, format!("{label}: within is {}", raw.within.value), fix);
    }
    let (event, when, sum) = compile_event(&raw.event, raw, dependencies.events, &label, cx)?;
    let reversed_by = match &raw.reversed_by {
        Some(text) if text.value == raw.event.value => {
            let fix = "remove it: an event with a negative sum is a reversal";
            cx.fail(text.at, format!("{label}: reversed_by names the same event as accepted_by"), fix)
        }
        Some(text) => Some(compile_event(text, raw, dependencies.events, &label, cx)?.0),
        None => None,
    };
    let at_least =
        optional(&raw.at_least, |text| cx.number_formula(text, format_args!("{label}, at_least")))?;
    let on_reversal =
        raw.on_reversal.as_ref().and_then(|order| orders::resolve(order, dependencies.orders, &label, cx));
    Some(Box::new(AcceptedBy { event, reversed_by, when, sum, at_least, within_ms, on_reversal }))
}

/// The offer's `suitable` rule, extended to exclude customers whose target cannot be computed. This also subjects the target to the
/// restrictions on which tags an offer's rules may read.
pub fn suitable(offer: &RawOffer, compiled: Option<&AcceptedBy>) -> Option<Text> {
    let raw = offer.extras.as_ref().and_then(|extras| extras.accepted_by.as_ref()?.at_least.as_ref());
    let is_variable =
        |formula: &&Formula| formula.reads_tags().next().is_some() || !formula.reads_context().is_empty();
    let Some((raw, _)) = raw.zip(compiled.and_then(|rule| rule.at_least.as_ref()).filter(is_variable)) else {
        return offer.suitable.clone();
    };
    let target_check = format!("({}) >= 0", raw.value);
    Some(match &offer.suitable {
        Some(rule) => Text { value: format!("({}) && {target_check}", rule.value), at: rule.at },
        None => Text { value: target_check, at: raw.at },
    })
}

/// An event type, with `when` and `sum` checked against its data.
fn compile_event(
    event_name: &Text,
    raw: &raw::AcceptedBy,
    events: &HashMap<Name, EventType>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<(Name, Option<Rule>, Option<Formula>)> {
    let (name, kind) = event_type(event_name, events, label, cx)?;
    let when = optional(&raw.when, |text| cx.rule_with_data(text, &kind.data, label))?;
    let sum = optional(&raw.sum, |text| cx.formula_with_data(Formula::number, text, &kind.data, label))?;
    Some((Name::clone(name), when, sum))
}

/// Looks up a declared event type, reporting an error if it is unknown.
pub fn event_type<'a>(
    event_name: &Text,
    events: &'a HashMap<Name, EventType>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<(&'a Name, &'a EventType)> {
    events.get_key_value(&cx.resolve(
        ("events", "event"),
        event_name,
        events.keys().map(|name| &**name),
        label,
    )?)
}
