//! The units of quotas that a turn takes and releases. For what a quota is, see [`crate::policy::totals`].

use crate::state::Unit;
use crate::state::orders::sales::Spending;

/// A unit that a decision takes, with the limit of its quota.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TakenUnit {
    pub unit: Unit,
    pub limit: u32,
}

/// The units that a turn takes and releases.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UnitChanges {
    /// Units taken by new contacts. The turn may commit only if they are available.
    pub taken: Vec<TakenUnit>,
    /// Units that accepting the decision would take. The turn may commit only if their quotas are not exhausted.
    pub required: Vec<TakenUnit>,
    /// Units released by contacts that were not sent, or were sent in another window.
    pub released: Vec<Unit>,
    /// Units retaken by abandoned contacts that were delivered after all. They are charged even if none are left.
    pub owed: Vec<Unit>,
    /// Amounts that new orders and promises take from their budgets. The turn may commit only if they are available.
    pub spent: Vec<Spending>,
    /// Amounts that were reserved for rewards that nobody has earned.
    pub refunded: Vec<Spending>,
    /// Amounts of rewards that were earned after their reservation's release. They are charged even if nothing is left.
    pub overspent: Vec<Spending>,
}

impl UnitChanges {
    pub fn merge(&mut self, other: UnitChanges) {
        self.taken.extend(other.taken);
        self.required.extend(other.required);
        self.released.extend(other.released);
        self.owed.extend(other.owed);
        self.spent.extend(other.spent);
        self.refunded.extend(other.refunded);
        self.overspent.extend(other.overspent);
    }

    /// Cancels out a unit that the turn both releases and takes, so that it need not be leased.
    pub fn reuse(&mut self, unit: &Unit) {
        let taken_ix = self.taken.iter().position(|other| other.unit == *unit);
        if let Some((taken_ix, released_ix)) =
            taken_ix.zip(self.released.iter().position(|other| other == unit))
        {
            self.taken.remove(taken_ix);
            self.released.remove(released_ix);
        }
    }
}
