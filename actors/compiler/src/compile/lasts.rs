//! Compiles an offer's `lasts`.

use super::context::CompileContext;
use super::rule_names::ContactOrigin;
use super::times::duration_ms;
use crate::source::{Offer as RawOffer, Source, Text};
use playbook::extras::FOREVER_MS;
use playbook::offer::Offer;

pub fn lasts_ms(text: &Text, label: &str, cx: &mut CompileContext<'_>) -> Option<i64> {
    match text.value.trim() {
        "forever" => Some(FOREVER_MS),
        "0s" | "0m" | "0h" | "0d" | "0w" => Some(0),
        other => duration_ms(other).or_else(|| {
            let fix = "write forever, or a number and s, m, h, d or w, such as 30d";
            cx.fail(text.at, format!("{label}, lasts: {other} is not a duration"), fix)
        }),
    }
}

/// Adds `!owns(…)` to the rule `applicable` of a lasting offer, so that rankers, forecasts and explanations need no case for it.
pub fn exclude_owners(offer: &mut Offer, raw: &RawOffer, label: &str, cx: &mut CompileContext<'_>) {
    let is_rule_invalid = raw.applicable.is_some() && offer.applicable.is_none();
    if offer.lasts_ms() == 0 || offer.excludes_owners() || is_rule_invalid {
        return;
    }

    let condition = format!("!owns('{}')", offer.id.replace('\\', "\\\\").replace('\'', "\\'"));
    let rule = match &raw.applicable {
        Some(rule) => Text { value: format!("({}) && {condition}", rule.value), at: rule.at },
        None => Text { value: condition, at: raw.id.at },
    };
    offer.applicable =
        cx.rule_for_origin(ContactOrigin::Internal, &rule, format_args!("{label}, applicable"));
}

/// Suggests the key once, for all offers that place an order and exclude their owners.
pub fn advise(source: &Source, offers: &[Offer], cx: &mut CompileContext<'_>) {
    let mut lacking = source.offers.iter().zip(offers).filter(|(raw, offer)| {
        offer.order().is_some()
            && offer.accepted_by().is_none()
            && offer.excludes_owners()
            && raw.extras.as_ref().is_some_and(|extras| extras.lasts.is_none())
    });
    let Some((first, _)) = lacking.next() else { return };

    let others = match lacking.count() {
        0 => String::new(),
        count => format!(" (and {count} more)"),
    };
    let message = format!("offer {}{others} excludes its owners, but a sale makes no owner", first.id.value);
    cx.advise("no_lasts", first.id.at, message, "add lasts: forever, or a duration such as lasts: 30d");
}
