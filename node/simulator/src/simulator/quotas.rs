//! Stocks, budgets and other quotas, counted exactly. A node leases their units from its store instead.

use engine::effects::units::UnitChanges;
use engine::inputs::UnitsLeft;
use engine::state::policy::contact_history::Unit;
use playbook::base::command_error::CommandError;
use playbook::{Name, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

pub struct Quotas {
    /// The part of the base that is simulated. It gets that part of each quota that all customers share.
    share: f64,
    /// Each quota that a turn has asked for.
    uses: BTreeMap<Name, QuotaUse>,
    /// Those of all customers that have nothing left. A household's are too many to pass to every turn.
    sold_out: BTreeSet<Name>,
}

pub struct QuotaUse {
    pub unit: Unit,
    /// For the whole base.
    pub limit: i64,
    pub used: i64,
    /// When it first ran out, or lacked what a turn needed.
    pub short_at: Option<Timestamp>,
    /// The simulated customers' part of the limit.
    available: i64,
}

impl QuotaUse {
    fn remaining(&self) -> i64 {
        self.available - self.used
    }
}

impl Quotas {
    pub fn new(share: f64) -> Self {
        Quotas { share, uses: BTreeMap::new(), sold_out: BTreeSet::new() }
    }

    /// Those of all customers, by name and then by period.
    pub fn totals(&self) -> impl Iterator<Item = &QuotaUse> {
        self.uses.values().filter(|quota| !quota.unit.is_shared())
    }

    pub fn sold_out(&self) -> Vec<UnitsLeft> {
        self.sold_out.iter().map(|name| UnitsLeft { name: Name::clone(name), units: 0 }).collect()
    }

    /// Books a turn's units. If some are lacking, lowers `units_left` instead and returns false: the command must be applied again.
    pub fn settle(
        &mut self,
        changes: &UnitChanges,
        units_left: &mut Vec<UnitsLeft>,
        now: Timestamp,
    ) -> Result<bool, CommandError> {
        let mut needs = BTreeMap::<Name, i64>::new();
        let taken = changes.taken.iter().map(|quota| (&quota.unit, i64::from(quota.limit), 1));
        let required = changes.required.iter().map(|quota| (&quota.unit, i64::from(quota.limit), 0));
        let spent =
            changes.spent.iter().map(|budget| (&budget.unit, budget.limit as i64, budget.amount as i64));
        for (unit, limit, count) in taken.chain(required).chain(spent) {
            let available = if unit.is_shared() { limit } else { (limit as f64 * self.share).round() as i64 };
            let new = || QuotaUse { unit: unit.clone(), limit, used: 0, short_at: None, available };
            self.uses.entry(unit.name()).or_insert_with(new);
            *needs.entry(unit.name()).or_default() += count;
        }
        if let Some((name, _)) =
            needs.iter().find(|(name, needed)| self.uses[*name].remaining() < (**needed).max(1))
        {
            self.uses.entry(Name::clone(name)).and_modify(|quota| _ = quota.short_at.get_or_insert(now));
            match units_left.iter_mut().find(|quota| quota.name == *name) {
                None => {
                    let units = u32::try_from(self.uses[name].remaining().max(0)).unwrap_or(u32::MAX);
                    units_left.push(UnitsLeft { name: Name::clone(name), units });
                }
                Some(quota) if quota.units > 0 => quota.units = 0,
                Some(_) => {
                    return Err(CommandError {
                        code: "unavailable",
                        detail: format!("quota {name} is used up"),
                    });
                }
            }
            return Ok(false);
        }
        let owed = changes.owed.iter().map(|unit| (unit.name(), 1));
        let released = changes.released.iter().map(|unit| (unit.name(), -1));
        let overspent = changes.overspent.iter().map(|budget| (budget.unit.name(), budget.amount as i64));
        let refunded = changes.refunded.iter().map(|budget| (budget.unit.name(), -(budget.amount as i64)));
        for (name, count) in needs.into_iter().chain(owed).chain(released).chain(overspent).chain(refunded) {
            self.book(name, count, now);
        }
        Ok(true)
    }

    fn book(&mut self, name: Name, count: i64, now: Timestamp) {
        let Some(quota) = self.uses.get_mut(&name) else { return };
        quota.used += count;
        if quota.remaining() > 0 || quota.unit.is_shared() {
            self.sold_out.remove(&name);
        } else {
            quota.short_at.get_or_insert(now);
            self.sold_out.insert(name);
        }
    }
}
