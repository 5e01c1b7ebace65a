//! Compiles an offer's `period`, and gives its formulas `c.monthly_price`.
//!
//! The amount is written into the offer's rules and values, so they stay constants for the index. Nothing else may read the field.

use super::context::CompileContext;
use super::times::duration_ms;
use crate::edition::replace_name;
use crate::source::{Offer as RawOffer, Source, Text};
use crate::text::FilePosition;
use playbook::base::timestamp::DAY_MS;
use playbook::base::version::ClusterVersion;
use playbook::offer::Offer;
use playbook::plan_families::Period;
use std::borrow::Cow;
use std::collections::HashMap;
use std::fmt::Display;

const MONTHLY_PRICE: &str = "c.monthly_price";

pub fn period(text: &Text, label: &str, cx: &mut CompileContext<'_>) -> Option<Period> {
    parse(&text.value).or_else(|| {
        let fix = "write day, week, month, year, or a number of days or weeks, such as 28d, or 90d for three months";
        cx.fail(text.at, format!("{label}, period: {} is not a period", text.value), fix)
    })
}

/// The offer with `c.monthly_price` replaced in its rules and values.
pub fn insert_monthly_price<'a>(raw: &'a RawOffer, cx: &mut CompileContext<'_>) -> Cow<'a, RawOffer> {
    let rules = [&raw.eligible, &raw.applicable, &raw.suitable].into_iter().flatten();
    let Some(reader) = rules.chain(raw.value.values()).find(|text| reads_monthly_price(&text.value)) else {
        return Cow::Borrowed(raw);
    };
    cx.require_version(reader.at, MONTHLY_PRICE, ClusterVersion::V7);

    let mut offer = raw.clone();
    let amount = monthly_amount(raw);
    // Only a value can read the price of a price plan.
    let has_price_plan = raw.extras.as_ref().is_some_and(|extras| extras.price_plan.is_some());
    let rules = [&mut offer.eligible, &mut offer.applicable, &mut offer.suitable].into_iter().flatten();
    for text in rules.filter(|_| !has_price_plan).chain(offer.value.values_mut()) {
        if let Some(replaced) = replace_name(&text.value, MONTHLY_PRICE, &amount) {
            text.value = replaced;
        }
    }
    Cow::Owned(offer)
}

/// A formula of the offer in terms of `c.price`, for a sale at another price.
pub fn in_terms_of_price(raw: &RawOffer, text: &Text) -> Text {
    let value = replace_name(&text.value, MONTHLY_PRICE, &scaled_price(raw));
    Text { value: value.unwrap_or_else(|| text.value.clone()), at: text.at }
}

/// Reports a `c.monthly_price` that [`insert_monthly_price`] has not replaced, and that would therefore have no value.
pub fn refuse_monthly_price(rule: &str, at: FilePosition, about: &dyn Display, cx: &mut CompileContext<'_>) {
    if reads_monthly_price(rule) {
        let fix = "read it in an offer's `value`, or in its `rules` unless it has a price plan";
        cx.error_unless_stored(
            "invalid_rule",
            at,
            format!("{about}: {MONTHLY_PRICE} has no value here"),
            fix.to_owned(),
        );
    }
}

/// Refuses a family in which only some prices have a period. An offer that is free or has no price needs none.
pub fn check_families(source: &Source, offers: &[Offer], cx: &mut CompileContext<'_>) {
    if offers.iter().all(|offer| offer.period().is_none()) {
        return;
    }

    let is_priced =
        |offer: &Offer| offer.price.is_some_and(|price| price > 0.0) || offer.price_plan().is_some();
    let is_valid = |raw: &RawOffer, offer: &Offer| written_period(raw).is_some() == offer.period().is_some();
    let priced =
        source.offers.iter().zip(offers).filter(|(raw, offer)| is_priced(offer) && is_valid(raw, offer));
    let mut priced = Vec::from_iter(priced);

    // The first of a family sets the standard. An offering of a connected catalogue comes last, since it can be skipped.
    priced.sort_by_key(|(_, offer)| {
        (offer.catalogue().is_some() && !offer.is_table_row(), offer.period().is_none())
    });
    let mut firsts = HashMap::new();
    for (raw, offer) in priced {
        let first = *firsts.entry(&offer.family).or_insert(offer);
        let (with, without) = match (first.period(), offer.period()) {
            (Some(_), None) => (first, offer),
            (None, Some(_)) => (offer, first),
            _ => continue,
        };
        let message = format!(
            "family {}: offer {} has a period, and offer {} has none",
            offer.family, with.id, without.id
        );
        cx.error(
            raw.id.at,
            message,
            "give each price of the family a period, or move one-off products to another family",
        );
    }
}

fn parse(text: &str) -> Option<Period> {
    let named = Period::NAMES.iter().find(|(name, _)| name.eq_ignore_ascii_case(text.trim()));
    named.map(|(_, period)| *period).or_else(|| {
        let ms = duration_ms(text).filter(|ms| ms % DAY_MS == 0)?;
        u32::try_from(ms / DAY_MS).ok().map(Period::Days)
    })
}

fn written_period(raw: &RawOffer) -> Option<&Text> {
    raw.extras.as_ref()?.period.as_ref()
}

fn period_or_month(raw: &RawOffer) -> Period {
    written_period(raw).and_then(|text| parse(&text.value)).unwrap_or(Period::Month)
}

/// Without a price, it is known only if a price plan gives one.
fn monthly_amount(raw: &RawOffer) -> String {
    match &raw.price {
        Some(price) => format!("{:?}", period_or_month(raw).monthly_price(price.value)),
        None => scaled_price(raw),
    }
}

fn scaled_price(raw: &RawOffer) -> String {
    match period_or_month(raw) {
        Period::Month => "c.price".to_owned(),
        Period::Year => "(c.price / 12.0)".to_owned(),
        Period::Days(days) => format!("(c.price * 30.0 / {days}.0)"),
    }
}

fn reads_monthly_price(formula: &str) -> bool {
    replace_name(formula, MONTHLY_PRICE, "").is_some()
}
