//! Withholds the offers whose acceptance would be refused, or whose reward could not be paid.
//!
//! The turn finds them ([`crate::offers::refused_purchases`]). Like the state of experiments, they are passed and logged with the quotas.

use crate::decision::DecisionEnv;
use crate::decision::context::DecisionContext;
use crate::decision::reward_budget::{BudgetNeed, budget_need};
use crate::inputs::UnitsLeft;
use crate::state::Revision;
use playbook::index::order_key;
use playbook::offer::Offer;
use playbook::{Name, Playbook};

/// The name prefix of a marker. The names of quotas contain `@`, so none collides.
const PREFIX: &str = "refused purchase ";

playbook::string_enum! {
    /// The offers that a refusal applies to.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum PurchaseScope {
        Offer = "offer",
        /// Those whose own order has this id.
        Order = "order",
        /// Those with a price plan.
        Plans = "plans",
    }
}

/// Offers whose acceptance would be refused with `code`.
pub(crate) struct RefusedPurchase {
    scope: PurchaseScope,
    id: Name,
    pub code: Name,
}

/// The decision input for a [`RefusedPurchase`].
pub(crate) fn refusal_marker(scope: PurchaseScope, id: &str, code: &str) -> UnitsLeft {
    UnitsLeft { name: format!("{PREFIX}{code} {} {id}", scope.as_str()).into(), units: 0 }
}

impl RefusedPurchase {
    pub(crate) fn from_env(env: &DecisionEnv) -> Vec<RefusedPurchase> {
        if env.revision < Revision::R3 {
            return Vec::new();
        }

        let parse = |input: &UnitsLeft| {
            let (code, subject) = input.name.strip_prefix(PREFIX)?.split_once(' ')?;
            let (scope, id) = subject.split_once(' ')?;
            let (_, scope) = PurchaseScope::NAMES.into_iter().find(|(name, _)| *name == scope)?;
            Some(RefusedPurchase { scope, id: id.into(), code: code.into() })
        };
        env.units_left.iter().filter_map(parse).collect()
    }

    fn covers(&self, offer: &Offer) -> bool {
        match self.scope {
            PurchaseScope::Offer => offer.id == self.id,
            PurchaseScope::Order => offer.order() == Some(&self.id),
            PurchaseScope::Plans => offer.price_plan().is_some(),
        }
    }

    /// Calls `visit` with the index of every offer that it may cover.
    pub(crate) fn for_each_offer(&self, playbook: &Playbook, visit: impl FnMut(u32)) {
        let index = &playbook.index;
        match self.scope {
            PurchaseScope::Offer => {
                playbook.offer_ix(&self.id).into_iter().map(|ix| ix as u32).for_each(visit);
            }
            PurchaseScope::Order => {
                index.orders.find_all(&playbook.offers, order_key, &self.id).iter().copied().for_each(visit);
            }
            PurchaseScope::Plans => index.with_plans.iter().for_each(visit),
        }
    }
}

impl DecisionContext<'_> {
    /// Why the offer's acceptance would be refused. A purchase through events never is, but the order of its reward may fail, which matters
    /// before a new target is set.
    pub(crate) fn find_refused_purchase(&self, offer: &Offer) -> Option<&RefusedPurchase> {
        let applies = |refused: &RefusedPurchase| {
            offer.accepted_by().is_none()
                || self.revision >= Revision::R7
                    && refused.scope == PurchaseScope::Order
                    && self.inputs.customer.targets.running(&offer.id, self.inputs.now).is_none()
        };
        self.refused_purchases.iter().find(|refused| refused.covers(offer) && applies(refused))
    }

    /// Whether the offer would promise a reward that its budget can't pay.
    pub(crate) fn lacks_reward_budget(&self, offer: &Offer) -> bool {
        self.revision >= Revision::R7
            && match budget_need(&self.inputs, offer) {
                BudgetNeed::Nothing => false,
                BudgetNeed::UnknownCost => true,
                BudgetNeed::Amount { spending, .. } => {
                    spending.amount > spending.available(&self.low_budgets)
                }
            }
    }
}
