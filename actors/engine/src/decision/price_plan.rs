//! Evaluates a price plan's formulas into the terms that are presented and, on acceptance, issued.
//!
//! Terms are computed once, and repeated with the top recommendation in every channel. For accepted plans, see
//! [`crate::customer::plans`].

use crate::customer::plans::PlanTerms;
use crate::decision::arbitration::has_all_inputs;
use crate::decision::context::DecisionInputs;
use crate::decision::reason::ExclusionReason;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::fields::reads_the_plan;
use playbook::offer::Offer;
use playbook::price_plans::{PricePlan, in_unit};
use playbook::rules::explain::PRIVATE_IS_OTHERWISE;
use playbook::{Facts, Formula, Scalar, TagNumber, TagValue};

/// What a plan comes to for a customer.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Quote {
    /// How much it holds, in its unit.
    pub volume: f64,
    /// What it costs, in the currency's smallest parts.
    pub price_minor: i64,
}

/// What the plan comes to.
///
/// # Errors
/// [`ExclusionReason::PlanUnknown`] when a tag that a formula reads is missing, or a month of it, [`ExclusionReason::PlanNotFinite`] when one gives no number,
/// [`ExclusionReason::PlanVolume`] and [`ExclusionReason::PlanPrice`] when what it gives is out of bounds.
pub fn quote(plan: &PricePlan, facts: &DecisionInputs<'_>) -> Result<Quote, ExclusionReason> {
    let exact = number(&plan.volume.formula, &UsageFacts { facts, volume: None })?;
    let volume = plan.volume.in_unit(plan.volume.parts_of(exact).ok_or(ExclusionReason::PlanVolume)?);
    let price = number(&plan.price.formula, &UsageFacts { facts, volume: Some(volume) })?;
    let price_minor = plan.price.parts_of(price).ok_or(ExclusionReason::PlanPrice)?;
    Ok(Quote { volume, price_minor })
}

/// What was needed of a plan that can't be made, and what was found, for people.
pub fn refusal_words(
    plan: &PricePlan,
    reason: ExclusionReason,
    facts: &DecisionInputs<'_>,
) -> (String, String) {
    let exact_volume = plan.volume.formula.value(&UsageFacts { facts, volume: None });
    let volume = exact_volume.and_then(|exact| plan.volume.parts_of(exact));
    // Where there is no volume yet, it is what went wrong.
    let (measure, unit, exact) = match volume.map(|parts| plan.volume.in_unit(parts)) {
        None => (&plan.volume, &plan.unit, exact_volume),
        Some(volume) => {
            let known = UsageFacts { facts, volume: Some(volume) };
            (&plan.price, &plan.currency, plan.price.formula.value(&known))
        }
    };
    let (from, to) = (measure.in_unit(measure.min), measure.in_unit(measure.max));
    let text = measure.formula.public_text();
    let is_private = plan.volume.formula.reads_private() || plan.price.formula.reads_private();
    let needed = match reason {
        ExclusionReason::PlanUnknown => format!("every tag that {text} reads"),
        ExclusionReason::PlanNotFinite => format!("a finite number of {text}"),
        _ => format!("{text} from {from} to {to} {unit}"),
    };
    let actual = match (reason, exact) {
        (ExclusionReason::PlanUnknown, _) => "a tag of the formula is missing, or a month of it".to_owned(),
        (_, Some(_)) if is_private => PRIVATE_IS_OTHERWISE.to_owned(),
        (_, Some(exact)) => format!("{exact} {unit}"),
        (_, None) => "it divides by zero or overflows".to_owned(),
    };
    (needed, actual)
}

fn number(formula: &Formula, facts: &impl Facts) -> Result<f64, ExclusionReason> {
    formula.value(facts).ok_or_else(|| match has_all_inputs(formula, facts) {
        true => ExclusionReason::PlanNotFinite,
        false => ExclusionReason::PlanUnknown,
    })
}

/// The terms already presented for this plan, with any offer, or else new ones. `None`: the offer has no plan, or it can't be
/// quoted.
pub fn terms(offer: &Offer, facts: &DecisionInputs<'_>, decision_id: &str) -> Option<PlanTerms> {
    let plan = offer.price_plan()?;
    let mut told =
        facts.customer.recommendations.presented(facts.now).filter_map(|told| told.original.plan.as_ref());
    if let Some(told) = told.find(|told| told.plan == plan.id && told.line == facts.request.line) {
        return Some(told.clone());
    }
    let quote = quote(plan, facts).ok()?;
    let instance = xxhash_rust::xxh3::xxh3_128(format!("{decision_id}\n{}", offer.id).as_bytes());
    Some(PlanTerms {
        instance: format!("p-{instance:032x}").into(),
        plan: Name::clone(&plan.id),
        offer: Name::clone(&offer.id),
        unit: Name::clone(&plan.unit),
        volume: quote.volume,
        price_minor: quote.price_minor,
        price_decimals: plan.price.decimals,
        currency: Name::clone(&plan.currency),
        line: facts.request.line.clone(),
        playbook: Name::clone(&facts.playbook.id),
        valid_from: facts.now,
        valid_to: facts.now.plus_ms(plan.lasts_ms),
        accept_until: facts.now.plus_ms(plan.accept_within_ms),
    })
}

/// What a formula that measures a customer's usage may read: a month without any usage is not known to be one of no usage. Of a plan
/// its price may read the volume.
pub struct UsageFacts<'a, 'b> {
    pub facts: &'a DecisionInputs<'b>,
    /// What the plan holds, as soon as that is known.
    pub volume: Option<f64>,
}

impl Facts for UsageFacts<'_, '_> {
    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        let DecisionInputs { customer, playbook, now, .. } = self.facts;
        self.facts.tag(tag).filter(|_| !customer.has_empty_month(tag, playbook, *now))
    }

    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        let volume = self.volume.filter(|_| path == "volume").map(Scalar::Number);
        volume.or_else(|| self.facts.context(path))
    }

    fn owns(&self, product: &str) -> bool {
        self.facts.owns(product)
    }

    fn now(&self) -> Timestamp {
        self.facts.now
    }
}

/// The facts of a case and what is known of the plan at hand.
pub struct PlanFacts<'a> {
    facts: &'a DecisionInputs<'a>,
    volume: Option<f64>,
    price: Option<f64>,
}

impl<'a> PlanFacts<'a> {
    /// The inputs of an offer's formula. The plan is quoted only if the formula reads it.
    pub fn of(offer: &Offer, formula: &Formula, facts: &'a DecisionInputs<'a>) -> Self {
        let asked = offer.price_plan().filter(|_| reads_the_plan(formula, offer));
        let told = asked.and_then(|plan| Some((plan, quote(plan, facts).ok()?)));
        PlanFacts {
            facts,
            volume: told.map(|(_, quote)| quote.volume),
            price: told.map(|(plan, quote)| in_unit(quote.price_minor, plan.price.decimals)),
        }
    }
}

impl Facts for PlanFacts<'_> {
    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        self.facts.tag(tag)
    }

    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        let of_plan = match path {
            "volume" => self.volume,
            "price" => self.price,
            _ => None,
        };
        of_plan.map(Scalar::Number).or_else(|| self.facts.context(path))
    }

    fn owns(&self, product: &str) -> bool {
        self.facts.owns(product)
    }

    fn now(&self) -> Timestamp {
        self.facts.now
    }
}
