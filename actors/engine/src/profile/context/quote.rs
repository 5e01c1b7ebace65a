//! Evaluates a price plan's formulas for one customer. For the terms that are presented, see [`crate::decision::price_plan`].

use super::{DecisionInputs, KnownTerms};
use crate::state::PlanTerms;
use playbook::base::arithmetic::Arithmetic;
use playbook::price_plans::{PricePlan, to_major_units};
use playbook::rules::PastResponse;
use playbook::{Formula, RuleInputs, Scalar, TagNumber, TagValue, Timestamp};

/// A price plan's volume and price for one customer.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Quote {
    /// In the plan's unit.
    pub volume: f64,
    /// In minor currency units.
    pub price_minor: i64,
}

/// Why a plan has no quote for a customer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuoteError {
    /// A tag that a formula reads is missing, or lacks a month.
    Unknown,
    NotFinite,
    /// The volume is out of bounds.
    Volume,
    /// The price is out of bounds.
    Price,
}

/// Evaluates the plan's volume and price.
pub fn quote(plan: &PricePlan, inputs: &DecisionInputs<'_>) -> Result<Quote, QuoteError> {
    let exact = evaluate(&plan.volume.formula, &UsageInputs { inputs, volume: None })?;
    let volume =
        plan.volume.to_major_units(plan.volume.round_to_minor_units(exact).ok_or(QuoteError::Volume)?);
    let price = evaluate(&plan.price.formula, &UsageInputs { inputs, volume: Some(volume) })?;
    let price_minor = plan.price.round_to_minor_units(price).ok_or(QuoteError::Price)?;
    Ok(Quote { volume, price_minor })
}

/// The terms with which the plan has been presented, with any offer.
pub(crate) fn presented_terms<'a>(plan: &PricePlan, inputs: &DecisionInputs<'a>) -> Option<&'a PlanTerms> {
    let presented = inputs.customer.recommendations.presented(inputs.now);
    presented
        .filter_map(|presented| presented.original.plan.as_ref())
        .find(|terms| terms.plan == plan.id && terms.line == inputs.request.line)
}

/// The volume and the price that texts would show.
pub(super) fn volume_and_price(plan: &PricePlan, inputs: &DecisionInputs<'_>) -> Option<(f64, f64)> {
    if let Some(terms) = presented_terms(plan, inputs) {
        return Some((terms.volume, terms.price()));
    }
    let quote = quote(plan, inputs).ok()?;
    Some((quote.volume, to_major_units(quote.price_minor, plan.price.decimals)))
}

fn evaluate(formula: &Formula, inputs: &impl RuleInputs) -> Result<f64, QuoteError> {
    formula.value(inputs).ok_or_else(|| {
        if has_all_inputs(formula, inputs) { QuoteError::NotFinite } else { QuoteError::Unknown }
    })
}

/// Whether all of a formula's inputs are present. If so, a missing result means division by zero or overflow.
pub(crate) fn has_all_inputs(formula: &Formula, inputs: &impl RuleInputs) -> bool {
    formula.reads_tags().all(|tag| inputs.tag(tag).is_some())
        && formula.reads_context().iter().all(|path| inputs.context(path).is_some())
}

/// The inputs of a usage formula. A tag that lacks a month counts as missing, since no data does not prove no usage. A plan's price formula
/// may also read the volume.
pub struct UsageInputs<'a, 'b> {
    pub inputs: &'a DecisionInputs<'b>,
    /// The plan's volume, once it has been computed.
    pub volume: Option<f64>,
}

impl RuleInputs for UsageInputs<'_, '_> {
    fn arithmetic(&self) -> Arithmetic {
        self.inputs.arithmetic()
    }

    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        let DecisionInputs { customer, playbook, now, .. } = self.inputs;
        self.inputs.tag(tag).filter(|_| !customer.has_empty_month(tag, playbook, *now))
    }

    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        let volume = self.volume.filter(|_| path == "volume").map(Scalar::Number);
        volume.or_else(|| self.inputs.context(path))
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
