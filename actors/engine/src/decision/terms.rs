//! The terms of an offer for one customer: its price and volume, and with `accepted_by` its target, its reward and the reward's cost.

use crate::decision::price_plan;
use crate::effects::Basis;
use crate::profile::context::{DecisionInputs, KnownTerms};
use crate::state::offers::promises::Promise;
use crate::state::orders::sales::Spending;
use playbook::fields::{PRICE, REWARD, TARGET, VOLUME, is_offer_term};
use playbook::offer::Offer;
use playbook::orders::COST_MAX;
use playbook::rules::PastResponse;
use playbook::{Formula, Name, RuleInputs, Scalar, TagNumber, TagValue, Timestamp};

/// Larger amounts are treated as sender errors.
pub(crate) const AMOUNT_MAX: f64 = 1e15;

/// What presenting an offer takes from the budget of its order.
pub(crate) enum BudgetNeed<'a> {
    /// The order has no budget that can be reserved, or the target in progress has its promise.
    Nothing,
    /// The order would fail.
    UnknownCost,
    Amount {
        order: &'a Name,
        cost: f64,
        spending: Spending,
    },
}

/// A field of `c.*` that is a term of the offer.
pub(crate) fn offer_term(inputs: &DecisionInputs<'_>, offer: &Offer, path: &str) -> Option<f64> {
    match path {
        _ if inputs.terms == KnownTerms::Nothing => None,
        TARGET if inputs.terms > KnownTerms::BeforeTarget => target_of(inputs, offer),
        REWARD if inputs.terms > KnownTerms::BeforeReward => reward_of(inputs, offer),
        PRICE | VOLUME if offer.price_plan().is_some() => {
            let plan = price_plan::terms(offer, inputs, "")?;
            Some(if path == PRICE { plan.price() } else { plan.volume })
        }
        _ => offer.fixed_term(path),
    }
}

/// The target to present with the offer: the one in progress, or else the formula's result.
pub(crate) fn target_of(inputs: &DecisionInputs<'_>, offer: &Offer) -> Option<f64> {
    let rule = offer.accepted_by()?;
    if let Some(running) = inputs.customer.targets.running(&offer.id, inputs.now) {
        return Some(running.at_least);
    }
    rule.at_least
        .as_ref()
        .map_or(Some(0.0), |formula| amount(formula, inputs, offer, KnownTerms::BeforeTarget))
}

/// The same for its reward.
pub(crate) fn reward_of(inputs: &DecisionInputs<'_>, offer: &Offer) -> Option<f64> {
    let formula = offer.accepted_by()?.reward.as_ref()?;
    let promised = running_promise(inputs, offer).and_then(|promise| promise.reward);
    promised.or_else(|| amount(formula, inputs, offer, KnownTerms::BeforeReward))
}

pub(crate) fn budget_need<'a>(inputs: &DecisionInputs<'_>, offer: &'a Offer) -> BudgetNeed<'a> {
    let order = offer.accepted_by().and(offer.order()).filter(|_| running_promise(inputs, offer).is_none());
    let reservable = order.and_then(|order| inputs.playbook.orders.get(order)?.reservable_budget());
    let Some((order, (budget, cost))) = order.zip(reservable) else { return BudgetNeed::Nothing };

    let cost = cost.value(&CostInputs::new(inputs.with_offer(offer)));
    let Some(cost) = cost.filter(|cost| (0.0..=COST_MAX).contains(cost)) else {
        return BudgetNeed::UnknownCost;
    };
    let spending = Spending::from_budget(order, budget, cost, inputs.now, &inputs.playbook.tenant.zone);
    BudgetNeed::Amount { order, cost, spending }
}

fn running_promise<'a>(inputs: &DecisionInputs<'a>, offer: &Offer) -> Option<&'a Promise> {
    let customer = inputs.customer;
    customer.promises.find(&offer.id, &customer.targets.running(&offer.id, inputs.now)?.decision_id)
}

/// A formula's result, rounded to two decimals as in texts.
fn amount(formula: &Formula, inputs: &DecisionInputs<'_>, offer: &Offer, known: KnownTerms) -> Option<f64> {
    let inputs = DecisionInputs { terms: inputs.terms.min(known), ..inputs.with_offer(offer) };
    let amount = formula.value(&inputs).filter(|amount| amount.abs() <= AMOUNT_MAX)?;
    Some((amount * 100.0).round() / 100.0)
}

/// The inputs of an order's cost in a decision. As in the order, tags need no consent to profiling, but the terms are those presented.
struct CostInputs<'a> {
    presented: DecisionInputs<'a>,
    unrestricted: DecisionInputs<'a>,
}

impl<'a> CostInputs<'a> {
    fn new(presented: DecisionInputs<'a>) -> Self {
        CostInputs { presented, unrestricted: DecisionInputs { basis: Basis::Full, ..presented } }
    }
}

impl RuleInputs for CostInputs<'_> {
    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        self.unrestricted.tag(tag)
    }

    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        if is_offer_term(path) {
            return offer_term(&self.presented, self.presented.offer?, path).map(Scalar::Number);
        }
        self.presented.context(path)
    }

    fn owns(&self, product: &str) -> bool {
        self.unrestricted.owns(product)
    }

    fn responded(&self, past: &PastResponse) -> Option<bool> {
        self.unrestricted.responded(past)
    }

    fn zone(&self) -> Option<jiff::tz::TimeZone> {
        self.unrestricted.zone()
    }

    fn now(&self) -> Timestamp {
        self.unrestricted.now
    }
}
