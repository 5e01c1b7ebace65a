//! Turns a price plan's quote into the terms that are presented and, on acceptance, issued.
//!
//! Terms are computed once, and repeated with the top recommendation in every channel. For accepted plans, see
//! [`crate::state::offers::plans`].

use crate::decision::reasons::reason::ExclusionReason;
use crate::profile::context::quote::{Quote, QuoteError, UsageInputs, presented_terms, quote};
use crate::profile::context::{DecisionInputs, KnownTerms, request_field};
use crate::state::PlanTerms;
use playbook::base::arithmetic::Arithmetic;
use playbook::fields::reads_plan_fields;
use playbook::offer::Offer;
use playbook::price_plans::{BoundedNumber, MINOR_UNITS_MAX, PricePlan, to_major_units};
use playbook::rules::PastResponse;
use playbook::rules::explain::REDACTED_VALUE;
use playbook::{Formula, Name, RuleInputs, Scalar, TagNumber, TagValue, Timestamp};

impl From<QuoteError> for ExclusionReason {
    fn from(error: QuoteError) -> Self {
        match error {
            QuoteError::Unknown => ExclusionReason::PlanUnknown,
            QuoteError::NotFinite => ExclusionReason::PlanNotFinite,
            QuoteError::Volume => ExclusionReason::PlanVolume,
            QuoteError::Price => ExclusionReason::PlanPrice,
        }
    }
}

/// Describes why a plan cannot be quoted, as readable `(needed, actual)` texts.
pub fn describe_failure(
    plan: &PricePlan,
    reason: ExclusionReason,
    inputs: &DecisionInputs<'_>,
) -> (String, String) {
    let exact_volume = plan.volume.formula.value(&UsageInputs { inputs, volume: None });
    let volume = exact_volume.and_then(|exact| plan.volume.round_to_minor_units(exact));
    // Without a valid volume, the volume formula failed; otherwise the price formula did.
    let (measure, unit, exact) = match volume.map(|steps| plan.volume.to_major_units(steps)) {
        None => (&plan.volume, &plan.unit, exact_volume),
        Some(volume) => {
            let with_volume = UsageInputs { inputs, volume: Some(volume) };
            (&plan.price, &plan.currency, plan.price.formula.value(&with_volume))
        }
    };
    let from = measure.to_major_units(measure.min);
    let to = measure.to_major_units(measure.max);
    let text = measure.formula.public_text();
    let is_private = plan.volume.formula.reads_private() || plan.price.formula.reads_private();
    let needed = match reason {
        ExclusionReason::PlanUnknown => format!("every tag that {text} reads"),
        ExclusionReason::PlanNotFinite => format!("a finite number of {text}"),
        _ => format!("{text} from {from} to {to} {unit}"),
    };
    let actual = match (reason, exact) {
        (ExclusionReason::PlanUnknown, _) => "a tag of the formula is missing, or a month of it".to_owned(),
        (_, Some(_)) if is_private => REDACTED_VALUE.to_owned(),
        (_, Some(exact)) => format!("{exact} {unit}"),
        (_, None) => "it divides by zero or overflows".to_owned(),
    };
    (needed, actual)
}

/// The terms already presented for this plan, with any offer, or else new ones. `None`: the offer has no plan, or it can't be
/// quoted.
pub fn terms(offer: &Offer, inputs: &DecisionInputs<'_>, decision_id: &str) -> Option<PlanTerms> {
    let plan = offer.price_plan()?;
    if let Some(existing) = presented_terms(plan, inputs) {
        return Some(existing.clone());
    }
    Some(new_terms(offer, plan, quote(plan, inputs).ok()?, inputs, decision_id))
}

/// Made-up terms for a preview without a customer: a volume within the plan's bounds, and its price.
pub fn example_terms(offer: &Offer, inputs: &DecisionInputs<'_>) -> Option<PlanTerms> {
    let plan = offer.price_plan()?;
    let volume = plan.volume.to_major_units(example_minor_units(&plan.volume));
    let price = plan.price.formula.value(&UsageInputs { inputs, volume: Some(volume) });
    let price_minor =
        price.filter(|price| price.is_finite()).and_then(|price| plan.price.round_to_minor_units(price));
    let price_minor = price_minor.unwrap_or_else(|| example_minor_units(&plan.price));

    Some(new_terms(offer, plan, Quote { volume, price_minor }, inputs, ""))
}

/// The middle of the bounds, or ten units if there is no upper one.
fn example_minor_units(number: &BoundedNumber) -> i64 {
    let middle = number.to_major_units(number.min.midpoint(number.max));
    let amount = if number.max == MINOR_UNITS_MAX { 10.0 } else { middle };

    number.round_to_minor_units(amount).unwrap_or(number.min)
}

fn new_terms(
    offer: &Offer,
    plan: &PricePlan,
    quote: Quote,
    inputs: &DecisionInputs<'_>,
    decision_id: &str,
) -> PlanTerms {
    let instance = xxhash_rust::xxh3::xxh3_128(format!("{decision_id}\n{}", offer.id).as_bytes());
    PlanTerms {
        instance: format!("p-{instance:032x}").into(),
        plan: Name::clone(&plan.id),
        offer: Name::clone(&offer.id),
        unit: Name::clone(&plan.unit),
        volume: quote.volume,
        price_minor: quote.price_minor,
        price_decimals: plan.price.decimals,
        currency: Name::clone(&plan.currency),
        line: inputs.request.line.clone(),
        playbook: Name::clone(&inputs.playbook.id),
        valid_from: inputs.now,
        valid_to: inputs.now.plus_ms(plan.duration_ms),
        accept_until: inputs.now.plus_ms(plan.accept_within_ms),
    }
}

/// A decision's rule inputs, extended with the volume and price of the offer's plan.
pub struct PlanInputs<'a> {
    inputs: &'a DecisionInputs<'a>,
    volume: Option<f64>,
    price: Option<f64>,
}

impl<'a> PlanInputs<'a> {
    pub fn with_price(inputs: &'a DecisionInputs<'a>, price: f64) -> Self {
        PlanInputs { inputs, volume: None, price: Some(price) }
    }

    /// The inputs of an offer's formula. The plan is quoted only if the formula reads it.
    pub fn new(offer: &Offer, formula: &Formula, inputs: &'a DecisionInputs<'a>) -> Self {
        let needed_plan = offer.price_plan().filter(|_| reads_plan_fields(formula, offer));
        let quoted = needed_plan.and_then(|plan| Some((plan, quote(plan, inputs).ok()?)));
        PlanInputs {
            inputs,
            volume: quoted.map(|(_, quote)| quote.volume),
            price: quoted.map(|(plan, quote)| to_major_units(quote.price_minor, plan.price.decimals)),
        }
    }
}

impl RuleInputs for PlanInputs<'_> {
    fn arithmetic(&self) -> Arithmetic {
        self.inputs.arithmetic()
    }

    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        self.inputs.tag(tag)
    }

    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        let DecisionInputs { request, offer, playbook, .. } = *self.inputs;
        match path {
            "volume" => self.volume.map(Scalar::Number).or_else(|| self.inputs.context(path)),
            // An offer's own price is written into its value, except in the first edition.
            "price" => {
                self.price.map(Scalar::Number).or_else(|| request_field(request, offer, playbook, path))
            }
            _ => self.inputs.context(path),
        }
    }

    fn owns(&self, product: &str) -> bool {
        self.inputs.owns(product)
    }

    fn responded(&self, past: &PastResponse) -> Option<bool> {
        self.inputs.responded(past).filter(|_| self.inputs.terms > KnownTerms::Nothing)
    }

    fn zone(&self) -> Option<jiff::tz::TimeZone> {
        self.inputs.zone()
    }

    fn now(&self) -> Timestamp {
        self.inputs.now
    }
}
