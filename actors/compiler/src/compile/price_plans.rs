//! Compiles `price_plans`. Formulas may read only the customer; steps and bounds are fixed-point numbers.

use super::context::CompileContext;
use super::sites::Site;
use crate::source::{Located, Offer, PlanQuantity, PricePlan as Raw, Source};
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Name;
use playbook::price_plans::{
    BoundedNumber, MINOR_UNITS_MAX, OutOfBounds, PricePlan, Rounding, currency_decimals, exact_minor_units,
    to_shortest_fixed_point,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Maximum price plans per playbook; dozens are typical.
const PLANS_MAX: usize = 1_000;
/// The finest precision is a millionth of a unit.
const DECIMALS_MAX: u8 = 6;
/// Default time for which an offered plan can be accepted.
const ACCEPT_WITHIN_DEFAULT_MS: i64 = 7 * DAY_MS;
/// The only context field that a price formula may read.
const VOLUME: &str = "volume";

const ROUNDINGS: [(&str, Rounding); 3] =
    [("half_up", Rounding::HalfUp), ("up", Rounding::Up), ("down", Rounding::Down)];
const OUT_OF_BOUNDS_MODES: [(&str, OutOfBounds); 2] =
    [("refuse", OutOfBounds::Refuse), ("clamp", OutOfBounds::Clamp)];

/// The price plans that offers may reference.
pub struct PlanCatalogue<'a> {
    declared: BTreeSet<&'a str>,
    valid: Vec<Arc<PricePlan>>,
}

pub fn price_plans<'a>(
    source: &'a Source,
    currency: &Name,
    cx: &mut CompileContext<'_>,
) -> PlanCatalogue<'a> {
    cx.check_unique(source.price_plans.iter().map(|plan| &plan.id), "price plan");
    if let Some(first_excess) = source.price_plans.get(PLANS_MAX) {
        let message = format!("there are {} price plans", source.price_plans.len());
        cx.error(first_excess.id.at, message, format!("declare at most {PLANS_MAX}"));
    }
    let plan_id = |offer: &Offer| Some(offer.extras.as_ref()?.price_plan.as_ref()?.value.clone());
    let offered: BTreeSet<String> = source.offers.iter().map(AsRef::as_ref).filter_map(plan_id).collect();
    for plan in source.price_plans.iter().filter(|plan| !offered.contains(&plan.id.value)) {
        let message = format!("no offer names price plan {}", plan.id.value);
        cx.warning("unused_price_plan", plan.id.at, message, "name it in price_plan of an offer");
    }
    let plan = |raw: &Raw| price_plan(raw, currency, cx).map(Arc::new);
    let valid = source.price_plans.iter().filter_map(plan).collect();
    PlanCatalogue { declared: source.price_plans.iter().map(|plan| plan.id.value.as_str()).collect(), valid }
}

fn price_plan(raw: &Raw, currency: &Name, cx: &mut CompileContext<'_>) -> Option<PricePlan> {
    let label = cx.enter("price_plans", &raw.id.value);
    let unit = &raw.unit;
    if unit.value.is_empty() || unit.value.len() > 32 || unit.value.chars().any(char::is_control) {
        cx.error(
            unit.at,
            format!("{label} has an unusable unit"),
            "give a unit of 1 to 32 bytes, such as GB",
        );
    }
    let volume = volume(&raw.volume, &format!("{label}, volume"), cx);
    let price = price(&raw.price, currency, &format!("{label}, price"), cx);
    let duration_ms = cx.duration(&raw.lasts, &label);
    let accept_within_ms = match &raw.accept_within {
        Some(text) => cx.duration(text, &label),
        None => Some(ACCEPT_WITHIN_DEFAULT_MS),
    };
    if let (Some(duration_ms), Some(within_ms), Some(text)) =
        (duration_ms, accept_within_ms, &raw.accept_within)
        && within_ms > duration_ms
    {
        let message = format!("{label} can be accepted for {} and lasts {}", text.value, raw.lasts.value);
        cx.error(text.at, message, "let it last at least as long as it can be accepted");
    }
    let duration_ms = duration_ms?;
    Some(PricePlan {
        id: cx.intern(&raw.id.value),
        unit: cx.intern(&unit.value),
        volume: volume?,
        price: price?,
        currency: Name::clone(currency),
        duration_ms,
        accept_within_ms: accept_within_ms?.min(duration_ms),
    })
}

/// The minimum volume defaults to one step, so that no plan is empty.
fn volume(raw: &PlanQuantity, label: &str, cx: &mut CompileContext<'_>) -> Option<BoundedNumber> {
    let Some(step) = &raw.step else {
        return cx.fail(
            raw.formula.at,
            format!("{label} lacks step"),
            "add step: 0.1, or what it is sold in",
        );
    };
    let Some((scaled_step, decimals)) =
        to_shortest_fixed_point(step.value, DECIMALS_MAX).filter(|(scaled, _)| *scaled > 0)
    else {
        let message = format!("{label}: the step is {}", step.value);
        return cx.fail(
            step.at,
            message,
            format!("give a number above 0 with at most {DECIMALS_MAX} decimals"),
        );
    };
    // Bounds may be finer than the step.
    let bounds = [&raw.min, &raw.max].into_iter().flatten();
    let bound_decimals =
        bounds.filter_map(|bound| Some(to_shortest_fixed_point(bound.value, DECIMALS_MAX)?.1)).max();
    let precision = bound_decimals.unwrap_or(0).max(decimals);
    let scaled_step = scaled_step.saturating_mul(10i64.pow(u32::from(precision - decimals)));
    let amount = bounded_number(raw, (scaled_step, precision), scaled_step, label, cx)?;
    check_context_reads(&amount, None, raw, label, cx);
    Some(amount)
}

/// The step defaults to the currency's minor unit.
fn price(
    raw: &PlanQuantity,
    currency: &Name,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<BoundedNumber> {
    let decimals = currency_decimals(currency);
    let step = match &raw.step {
        None => 1,
        Some(step) => {
            to_fixed_point(step, decimals, "step", label, cx).filter(|scaled| *scaled > 0).or_else(|| {
                if step.value <= 0.0 {
                    cx.error(
                        step.at,
                        format!("{label}: the step is {}", step.value),
                        "give a number above 0",
                    );
                }
                None
            })?
        }
    };
    let amount = bounded_number(raw, (step, decimals), 0, label, cx)?;
    check_context_reads(&amount, Some(VOLUME), raw, label, cx);
    Some(amount)
}

fn bounded_number(
    raw: &PlanQuantity,
    (step, decimals): (i64, u8),
    min_default: i64,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<BoundedNumber> {
    let formula = cx.number_formula(&raw.formula, Site::Plan, label);
    let rounding =
        raw.round.as_ref().map_or(Some(Rounding::HalfUp), |text| cx.keyword(text, label, &ROUNDINGS));
    let on_out_of_bounds = raw
        .outside
        .as_ref()
        .map_or(Some(OutOfBounds::Refuse), |text| cx.keyword(text, label, &OUT_OF_BOUNDS_MODES));
    let negative = [&raw.min, &raw.max].into_iter().flatten().find(|bound| bound.value < 0.0);
    if let Some(bound) = negative {
        return cx.fail(bound.at, format!("{label}: a bound is {}", bound.value), "give bounds from 0");
    }
    let mut bound = |number: &Option<Located<f64>>, default: i64, key: &str| match number {
        None => Some(default),
        Some(number) => to_fixed_point(number, decimals, key, label, cx),
    };
    let min = bound(&raw.min, min_default, "min")?;
    let max = bound(&raw.max, MINOR_UNITS_MAX, "max")?;
    if min > max {
        let at = raw.min.as_ref().or(raw.max.as_ref()).map_or(raw.formula.at, |bound| bound.at);
        cx.error(at, format!("{label}: min is above max"), "swap them");
    }
    Some(BoundedNumber {
        formula: formula?,
        decimals,
        step,
        rounding: rounding?,
        min,
        max,
        on_out_of_bounds: on_out_of_bounds?,
    })
}

/// Converts a number to fixed point, reporting an error if it has too many decimals.
fn to_fixed_point(
    number: &Located<f64>,
    decimals: u8,
    key: &str,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<i64> {
    let scaled = exact_minor_units(number.value, decimals);
    if scaled.is_none() {
        let message = format!("{label}: {key} is {}", number.value);
        cx.error(number.at, message, format!("give a number with at most {decimals} decimals"));
    }
    scaled
}

/// A plan must be the same in every channel, so its formulas may not read the request context.
fn check_context_reads(
    amount: &BoundedNumber,
    allowed: Option<&str>,
    raw: &PlanQuantity,
    label: &str,
    cx: &mut CompileContext<'_>,
) {
    if let Some(path) = amount.formula.reads_context().iter().find(|path| Some(&***path) != allowed) {
        let fix = match allowed {
            Some(allowed) => format!("read tags and c.{allowed}: a plan is the same in every channel"),
            None => "read only tags: a plan is the same in every channel".to_owned(),
        };
        cx.error(raw.formula.at, format!("{label} reads c.{path}"), fix);
    }
}

/// Resolves an offer's price plan. The plan determines volume and price, so the offer may not set them.
pub fn resolve(
    offer: &Offer,
    plans: &PlanCatalogue<'_>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<Arc<PricePlan>> {
    let extras = offer.extras.as_ref()?;
    let plan_id = extras.price_plan.as_ref()?;
    for (at, key) in [
        (offer.price.as_ref().map(|price| price.at), "price"),
        (extras.volume.as_ref().map(|volume| volume.at), "volume"),
    ] {
        if let Some(at) = at {
            let message = format!("{label} has a {key} and a price plan");
            cx.error(at, message, format!("leave {key} out: the plan computes it for each customer"));
        }
    }
    cx.resolve(("price_plans", "price plan"), plan_id, plans.declared.iter().copied(), label)?;
    plans.valid.iter().find(|plan| *plan.id == *plan_id.value).cloned()
}
