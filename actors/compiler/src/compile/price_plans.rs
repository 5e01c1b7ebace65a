//! Compiles `price_plans`. Formulas may read only the customer; steps and bounds are fixed-point numbers.

use super::context::CompileContext;
use crate::source::{Located, Measure as WrittenMeasure, Offer, PricePlan as Written, Source};
use playbook::base::nearest::suggest;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Name;
use playbook::price_plans::{
    BoundedNumber, MINOR_UNITS_MAX, OutOfBounds, PricePlan, Rounding, currency_decimals, exact_minor_units,
    to_shortest_fixed_point,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Kinds of plans at most: a tariff department has dozens.
const PLANS_MAX: usize = 1_000;
/// The finest precision is a millionth of a unit.
const DECIMALS_MAX: u8 = 6;
/// An offer of a plan can be accepted this long, when the playbook does not say.
const ACCEPT_WITHIN_DEFAULT_MS: i64 = 7 * DAY_MS;
/// What a price may read of its plan.
const VOLUME: &str = "volume";

const ROUNDINGS: [(&str, Rounding); 3] =
    [("half_up", Rounding::HalfUp), ("up", Rounding::Up), ("down", Rounding::Down)];
const OUTSIDES: [(&str, OutOfBounds); 2] = [("refuse", OutOfBounds::Refuse), ("clamp", OutOfBounds::Clamp)];

/// The plans that offers may name.
pub struct PlanCatalogue<'a> {
    declared: BTreeSet<&'a str>,
    sound: Vec<Arc<PricePlan>>,
}

pub fn price_plans<'a>(
    source: &'a Source,
    currency: &Name,
    look_up: &mut CompileContext<'_>,
) -> PlanCatalogue<'a> {
    look_up.check_unique(source.price_plans.iter().map(|plan| &plan.id), "price plan");
    if let Some(over) = source.price_plans.get(PLANS_MAX) {
        let what = format!("there are {} price plans", source.price_plans.len());
        look_up.error(over.id.at, what, format!("declare at most {PLANS_MAX}"));
    }
    let named = |offer: &Offer| Some(offer.extras.as_ref()?.price_plan.as_ref()?.value.clone());
    let offered: BTreeSet<String> = source.offers.iter().filter_map(named).collect();
    for plan in source.price_plans.iter().filter(|plan| !offered.contains(&plan.id.value)) {
        let what = format!("no offer names price plan {}", plan.id.value);
        look_up.warning(plan.id.at, what, "name it in price_plan of an offer");
    }
    let plan = |written: &Written| price_plan(written, currency, look_up).map(Arc::new);
    let sound = source.price_plans.iter().filter_map(plan).collect();
    PlanCatalogue { declared: source.price_plans.iter().map(|plan| plan.id.value.as_str()).collect(), sound }
}

fn price_plan(written: &Written, currency: &Name, look_up: &mut CompileContext<'_>) -> Option<PricePlan> {
    let about = format!("price plan {}", written.id.value);
    let unit = &written.unit;
    if unit.value.is_empty() || unit.value.len() > 32 || unit.value.chars().any(char::is_control) {
        look_up.error(
            unit.at,
            format!("{about} has an unusable unit"),
            "give a unit of 1 to 32 bytes, such as GB",
        );
    }
    let volume = volume(&written.volume, &format!("{about}, volume"), look_up);
    let price = price(&written.price, currency, &format!("{about}, price"), look_up);
    let lasts_ms = look_up.duration(&written.lasts, &about);
    let accept_within_ms = match &written.accept_within {
        Some(text) => look_up.duration(text, &about),
        None => Some(ACCEPT_WITHIN_DEFAULT_MS),
    };
    if let (Some(lasts_ms), Some(within_ms), Some(text)) =
        (lasts_ms, accept_within_ms, &written.accept_within)
        && within_ms > lasts_ms
    {
        let what = format!("{about} can be accepted for {} and lasts {}", text.value, written.lasts.value);
        look_up.error(text.at, what, "let it last at least as long as it can be accepted");
    }
    let lasts_ms = lasts_ms?;
    Some(PricePlan {
        id: look_up.intern(&written.id.value),
        unit: look_up.intern(&unit.value),
        volume: volume?,
        price: price?,
        currency: Name::clone(currency),
        duration_ms: lasts_ms,
        accept_within_ms: accept_within_ms?.min(lasts_ms),
    })
}

/// The minimum volume defaults to one step, so that no plan is empty.
fn volume(written: &WrittenMeasure, about: &str, look_up: &mut CompileContext<'_>) -> Option<BoundedNumber> {
    let Some(step) = &written.step else {
        return look_up.fail(
            written.formula.at,
            format!("{about} lacks step"),
            "add step: 0.1, or what it is sold in",
        );
    };
    let Some((step_parts, decimals)) =
        to_shortest_fixed_point(step.value, DECIMALS_MAX).filter(|(parts, _)| *parts > 0)
    else {
        let what = format!("{about}: the step is {}", step.value);
        return look_up.fail(
            step.at,
            what,
            format!("give a number above 0 with at most {DECIMALS_MAX} decimals"),
        );
    };
    // Bounds may be finer than the step.
    let finest = [&written.min, &written.max].into_iter().flatten();
    let finest = finest.filter_map(|bound| Some(to_shortest_fixed_point(bound.value, DECIMALS_MAX)?.1)).max();
    let finer = finest.unwrap_or(0).max(decimals);
    let step_parts = step_parts.saturating_mul(10i64.pow(u32::from(finer - decimals)));
    let measure = measure(written, (step_parts, finer), step_parts, about, look_up)?;
    reads_only(&measure, None, written, about, look_up);
    Some(measure)
}

/// To the cent, unless something coarser is written.
fn price(
    written: &WrittenMeasure,
    currency: &Name,
    about: &str,
    look_up: &mut CompileContext<'_>,
) -> Option<BoundedNumber> {
    let decimals = currency_decimals(currency);
    let step = match &written.step {
        None => 1,
        Some(step) => {
            parts(step, decimals, "step", about, look_up).filter(|parts| *parts > 0).or_else(|| {
                if step.value <= 0.0 {
                    look_up.error(
                        step.at,
                        format!("{about}: the step is {}", step.value),
                        "give a number above 0",
                    );
                }
                None
            })?
        }
    };
    let measure = measure(written, (step, decimals), 0, about, look_up)?;
    reads_only(&measure, Some(VOLUME), written, about, look_up);
    Some(measure)
}

fn measure(
    written: &WrittenMeasure,
    (step, decimals): (i64, u8),
    min_default: i64,
    about: &str,
    look_up: &mut CompileContext<'_>,
) -> Option<BoundedNumber> {
    let formula = look_up.number_formula(&written.formula, about);
    let rounding = written
        .round
        .as_ref()
        .map_or(Some(Rounding::HalfUp), |word| look_up.keyword(word, about, &ROUNDINGS));
    let outside = written
        .outside
        .as_ref()
        .map_or(Some(OutOfBounds::Refuse), |word| look_up.keyword(word, about, &OUTSIDES));
    let negative = [&written.min, &written.max].into_iter().flatten().find(|bound| bound.value < 0.0);
    if let Some(bound) = negative {
        return look_up.fail(bound.at, format!("{about}: a bound is {}", bound.value), "give bounds from 0");
    }
    let mut bound = |number: &Option<Located<f64>>, default: i64, which: &str| match number {
        None => Some(default),
        Some(number) => parts(number, decimals, which, about, look_up),
    };
    let (min, max) = (bound(&written.min, min_default, "min")?, bound(&written.max, MINOR_UNITS_MAX, "max")?);
    if min > max {
        let at = written.min.as_ref().or(written.max.as_ref()).map_or(written.formula.at, |bound| bound.at);
        look_up.error(at, format!("{about}: min is above max"), "swap them");
    }
    Some(BoundedNumber {
        formula: formula?,
        decimals,
        step,
        rounding: rounding?,
        min,
        max,
        on_out_of_bounds: outside?,
    })
}

/// A number in whole parts.
fn parts(
    number: &Located<f64>,
    decimals: u8,
    which: &str,
    about: &str,
    look_up: &mut CompileContext<'_>,
) -> Option<i64> {
    let found = exact_minor_units(number.value, decimals);
    if found.is_none() {
        let what = format!("{about}: {which} is {}", number.value);
        look_up.error(number.at, what, format!("give a number with at most {decimals} decimals"));
    }
    found
}

/// A plan must be the same in every channel, so its formulas may not read the request context.
fn reads_only(
    measure: &BoundedNumber,
    allowed: Option<&str>,
    written: &WrittenMeasure,
    about: &str,
    look_up: &mut CompileContext<'_>,
) {
    if let Some(path) = measure.formula.reads_context().iter().find(|path| Some(&***path) != allowed) {
        let fix = match allowed {
            Some(allowed) => format!("read tags and c.{allowed}: a plan is the same in every channel"),
            None => "read only tags: a plan is the same in every channel".to_owned(),
        };
        look_up.error(written.formula.at, format!("{about} reads c.{path}"), fix);
    }
}

/// The plan that an offer names. Then the plan says what the offer holds and costs.
pub fn named_by(
    offer: &Offer,
    plans: &PlanCatalogue<'_>,
    about: &str,
    look_up: &mut CompileContext<'_>,
) -> Option<Arc<PricePlan>> {
    let extras = offer.extras.as_ref()?;
    let named = extras.price_plan.as_ref()?;
    for (at, key) in
        [(offer.price.as_ref().map(|it| it.at), "price"), (extras.volume.as_ref().map(|it| it.at), "volume")]
    {
        if let Some(at) = at {
            let what = format!("{about} has a {key} and a price plan");
            look_up.error(at, what, format!("leave {key} out: the plan computes it for each customer"));
        }
    }
    if !plans.declared.contains(named.value.as_str()) {
        let fix = suggest(&named.value, plans.declared.iter().copied(), "declare it under price_plans");
        look_up.error(named.at, format!("{about}: unknown price plan {}", named.value), fix);
    }
    plans.sound.iter().find(|plan| *plan.id == *named.value).cloned()
}
