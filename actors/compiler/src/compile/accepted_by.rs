//! `accepted_by` of an offer: the events that accept it.

use super::context::{CompileContext, optional};
use super::offers::OfferDependencies;
use super::orders;
use super::sites::Site;
use crate::source::{Offer as RawOffer, Text, extras as raw};
use playbook::base::limits::RESPONSE_WINDOW_MS_MAX;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Name;
use playbook::extras::AcceptedBy;
use playbook::fields::{REWARD, TARGET};
use playbook::{EventType, Formula, Rule};
use std::collections::HashMap;

/// Compiles the key, if the offer has it.
pub fn accepted_by(
    offer: &RawOffer,
    dependencies: &OfferDependencies<'_>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<Box<AcceptedBy>> {
    let extras = offer.extras.as_ref()?;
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
    let at_least = optional(&raw.at_least, |text| {
        cx.number_formula(text, Site::Offer(offer, &[TARGET, REWARD]), format_args!("{label}, at_least"))
    })?;
    let reward = optional(&raw.reward, |text| reward(text, offer, &label, cx))?;
    let on_reversal =
        raw.on_reversal.as_ref().and_then(|order| orders::resolve(order, dependencies.orders, &label, cx));
    Some(Box::new(AcceptedBy { event, reversed_by, when, sum, at_least, reward, within_ms, on_reversal }))
}

/// The offer's `suitable` rule, extended to exclude customers whose target or reward cannot be computed. This also subjects both to the
/// restrictions on which tags an offer's rules may read.
pub fn suitable(offer: &RawOffer, compiled: Option<&AcceptedBy>) -> Option<Text> {
    let mut suitable = offer.suitable.clone();
    let Some((raw, compiled)) =
        offer.extras.as_ref().and_then(|extras| extras.accepted_by.as_ref()).zip(compiled)
    else {
        return suitable;
    };

    let is_variable =
        |formula: &&Formula| formula.reads_tags().next().is_some() || !formula.reads_context().is_empty();
    for (text, formula) in [(&raw.at_least, &compiled.at_least), (&raw.reward, &compiled.reward)] {
        let Some((text, _)) = text.as_ref().zip(formula.as_ref().filter(is_variable)) else { continue };
        let check = format!("({}) >= 0", text.value);
        suitable = Some(match suitable {
            Some(rule) => Text { value: format!("({}) && {check}", rule.value), at: rule.at },
            None => Text { value: check, at: text.at },
        });
    }
    suitable
}

fn reward(text: &Text, offer: &RawOffer, label: &str, cx: &mut CompileContext<'_>) -> Option<Formula> {
    let label = format!("{label}, reward");
    let formula = cx.number_formula(text, Site::Offer(offer, &[REWARD]), &label)?;
    if formula.reads_private() {
        return cx.fail(
            text.at,
            format!("{label} reads a private tag"),
            "use other tags: texts and reports show it",
        );
    }
    if let Some(amount) = formula.constant().filter(|amount| *amount < 0.0) {
        return cx.fail(text.at, format!("{label} is {amount}"), "give a number from 0");
    }
    Some(formula)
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
