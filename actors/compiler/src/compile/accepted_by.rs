//! `accepted_by` of an offer: the events that accept it.

use super::look_up::{LookUp, optional};
use super::offers::OfferDependencies;
use super::orders;
use crate::source::{Offer as WrittenOffer, Text, extras as written};
use playbook::base::limits::RESPONSE_WINDOW_MS_MAX;
use playbook::base::nearest::suggest;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Name;
use playbook::extras::AcceptedBy;
use playbook::{EventType, Formula, Rule};
use std::collections::HashMap;

/// Compiles the key, if the offer has it.
pub fn accepted_by(
    extras: &written::Extras,
    around: &OfferDependencies<'_>,
    about: &str,
    look_up: &mut LookUp<'_>,
) -> Option<Box<AcceptedBy>> {
    let written = extras.accepted_by.as_ref()?;
    if let Some(time) = extras.answer_within.values().next() {
        look_up.warning(time.at, format!("{about}: accepted_by.within replaces answer_within"), "remove it");
    }
    let about = format!("{about}, accepted_by");
    let within_ms = look_up.duration(&written.within, &about)?;
    if within_ms > RESPONSE_WINDOW_MS_MAX {
        let fix = format!("give a time of at most {}d", RESPONSE_WINDOW_MS_MAX / DAY_MS);
        look_up.error(written.within.at, format!("{about}: within is {}", written.within.value), fix);
    }
    let (event, when, sum) = counted(&written.event, written, around.events, &about, look_up)?;
    let reversed_by = match &written.reversed_by {
        Some(text) if text.value == written.event.value => {
            let fix = "remove it: an event with a negative sum is a reversal";
            look_up.fail(text.at, format!("{about}: reversed_by names the same event as accepted_by"), fix)
        }
        Some(text) => Some(counted(text, written, around.events, &about, look_up)?.0),
        None => None,
    };
    let at_least =
        optional(&written.at_least, |text| look_up.number(text, format_args!("{about}, at_least")))?;
    let on_reversal =
        written.on_reversal.as_ref().and_then(|it| orders::named(it, around.orders, &about, look_up));
    Some(Box::new(AcceptedBy { event, reversed_by, when, sum, at_least, within_ms, on_reversal }))
}

/// The offer's rule `suitable`, extended so that a customer whose target can't be computed does not get the offer. The target is so
/// also subject to all that limits which tags an offer's rules read.
pub fn suitable(offer: &WrittenOffer, compiled: Option<&AcceptedBy>) -> Option<Text> {
    let written = offer.extras.as_ref().and_then(|it| it.accepted_by.as_ref()?.at_least.as_ref());
    let is_variable = |it: &&Formula| it.reads_tags().next().is_some() || !it.reads_context().is_empty();
    let Some((written, _)) = written.zip(compiled.and_then(|it| it.at_least.as_ref()).filter(is_variable))
    else {
        return offer.suitable.clone();
    };
    let is_known = format!("({}) >= 0", written.value);
    Some(match &offer.suitable {
        Some(own) => Text { value: format!("({}) && {is_known}", own.value), at: own.at },
        None => Text { value: is_known, at: written.at },
    })
}

/// An event type, with `when` and `sum` checked against its data.
fn counted(
    named: &Text,
    written: &written::AcceptedBy,
    events: &HashMap<Name, EventType>,
    about: &str,
    look_up: &mut LookUp<'_>,
) -> Option<(Name, Option<Rule>, Option<Formula>)> {
    let (name, kind) = event_type(named, events, about, look_up)?;
    let when = optional(&written.when, |text| look_up.rule_with_data(text, &kind.data, about))?;
    let sum = match &written.sum {
        Some(text) => {
            let compiled = Formula::number(&text.value, &look_up.scope().with_data(&kind.data));
            Some(look_up.sound(compiled, text, about)?)
        }
        None => None,
    };
    Some((Name::clone(name), when, sum))
}

/// A declared event type.
pub fn event_type<'a>(
    named: &Text,
    events: &'a HashMap<Name, EventType>,
    about: &str,
    look_up: &mut LookUp<'_>,
) -> Option<(&'a Name, &'a EventType)> {
    let found = events.get_key_value(named.value.as_str());
    if found.is_none() {
        let fix = suggest(&named.value, events.keys().map(|known| &**known), "declare it under events");
        look_up.error(named.at, format!("{about}: unknown event {}", named.value), fix);
    }
    found
}
