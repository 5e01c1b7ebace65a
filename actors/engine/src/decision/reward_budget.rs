//! What the reward of an offer with `accepted_by` would take from the budget of its order.

use crate::effects::Basis;
use crate::profile::context::DecisionInputs;
use crate::profile::context::terms::{offer_term, running_promise};
use crate::state::orders::sales::Spending;
use playbook::fields::is_offer_term;
use playbook::offer::Offer;
use playbook::orders::COST_MAX;
use playbook::rules::PastResponse;
use playbook::{Name, RuleInputs, Scalar, TagNumber, TagValue, Timestamp};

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
