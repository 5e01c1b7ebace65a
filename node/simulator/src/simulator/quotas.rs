//! Stocks, budgets and other quotas, counted exactly. A node leases their units from its store instead.

use engine::effects::units::UnitChanges;
use engine::inputs::UnitsLeft;
use playbook::Name;
use playbook::base::command_error::CommandError;
use std::collections::BTreeMap;

/// The remaining units of each quota that a turn has asked for.
#[derive(Default)]
pub struct Quotas(BTreeMap<Name, i64>);

impl Quotas {
    pub fn sold_out(&self) -> Vec<UnitsLeft> {
        let exhausted = self.0.iter().filter(|(_, remaining)| **remaining <= 0);
        exhausted.map(|(name, _)| UnitsLeft { name: Name::clone(name), units: 0 }).collect()
    }

    /// Books a turn's units. If some are lacking, lowers `units_left` instead and returns false: the command must be applied again.
    pub fn settle(
        &mut self,
        changes: &UnitChanges,
        units_left: &mut Vec<UnitsLeft>,
    ) -> Result<bool, CommandError> {
        let mut needs = BTreeMap::<Name, i64>::new();
        let taken = changes.taken.iter().map(|quota| (&quota.unit, i64::from(quota.limit), 1));
        let required = changes.required.iter().map(|quota| (&quota.unit, i64::from(quota.limit), 0));
        let spent =
            changes.spent.iter().map(|budget| (&budget.unit, budget.limit as i64, budget.amount as i64));
        for (unit, limit, count) in taken.chain(required).chain(spent) {
            self.0.entry(unit.name()).or_insert(limit);
            *needs.entry(unit.name()).or_default() += count;
        }
        if let Some((name, _)) = needs.iter().find(|(name, needed)| self.0[*name] < (**needed).max(1)) {
            match units_left.iter_mut().find(|quota| quota.name == *name) {
                None => {
                    let units = u32::try_from(self.0[name].max(0)).unwrap_or(u32::MAX);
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
            self.0.entry(name).and_modify(|remaining| *remaining -= count);
        }
        Ok(true)
    }
}
