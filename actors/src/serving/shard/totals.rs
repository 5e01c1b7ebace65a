//! How a turn takes units of quotas from the node's [leases](crate::serving::leases).
//!
//! A command is first applied optimistically. If the node lacks units, it leases them and applies the command again. A quota counts as
//! exhausted only if the store says so; a failed lease is a retryable error.

use crate::serving::call::CustomerCall;
use crate::serving::error::TurnError;
use crate::serving::leases::Shortage;
use crate::serving::shard::Shard;
use crate::serving::shard::addresses::TurnAddresses;
use crate::serving::shard::definitions::TurnDefinitions;
use crate::serving::shard::turn::{ActiveCustomer, with_store_timeout};
use engine::effects::units::UnitChanges;
use engine::inputs::UnitsLeft;
use engine::turn::entry::EntryUpdate;
use engine::turn::outcome::Outcome;
use tokio::time::Instant;

/// Rounds of shortages handled even after the deadline: enough for a lease, its result, and a second quota.
const ROUNDS_MIN: u32 = 4;

impl Shard {
    /// Applies the command, and takes its units before any other turn can.
    pub(super) async fn apply_within_quotas(
        &self,
        call: &CustomerCall,
        active: &ActiveCustomer,
    ) -> Result<(Outcome, EntryUpdate, TurnAddresses), TurnError> {
        let mut units_left = self.shared.leases.sold_out();
        let mut rounds = 0;
        let mut addresses = self.new_turn_addresses();
        let mut definitions = TurnDefinitions::default();
        loop {
            let (outcome, after) =
                self.apply(call, active, &units_left, &addresses.lookups, &mut definitions.misses)?;
            if !definitions.misses.is_empty()
                && Box::pin(self.load_definitions(&mut definitions, call.deadline)).await?
            {
                continue;
            }
            let missing = addresses.lookups.take_missing();
            if !missing.is_empty() {
                Box::pin(self.look_up_addresses(missing, &mut addresses, call)).await;
                continue;
            }
            let shortages = self.shared.leases.take(&outcome.effects.units);
            if shortages.is_empty() {
                return Ok((outcome, after, addresses));
            }
            rounds += 1;
            for shortage in shortages {
                if rounds > ROUNDS_MIN && Instant::now() >= call.deadline {
                    return Err(lease_error(&shortage.name, "other calls took the units first"));
                }
                Box::pin(self.resolve_shortage(shortage, &mut units_left, call.deadline)).await?;
            }
        }
    }

    /// Leases the missing units or, if the store has none, records in `units_left` how many the command may use.
    async fn resolve_shortage(
        &self,
        shortage: Shortage,
        units_left: &mut Vec<UnitsLeft>,
        deadline: Instant,
    ) -> Result<(), TurnError> {
        let name = shortage.name.clone();
        let Some(units) = shortage.last_units else {
            return match with_store_timeout(deadline, self.shared.leases.refill(shortage)).await {
                Some(result) => result.map_err(|error| lease_error(&name, &error.to_string())),
                None => Err(lease_error(&name, "the store took too long")),
            };
        };
        match units_left.iter_mut().find(|total| total.name == name) {
            None => units_left.push(UnitsLeft { name, units }),
            Some(total) if total.units > 0 => total.units = 0,
            Some(_) => return Err(lease_error(&name, "the total is used up")),
        }
        Ok(())
    }

    /// Settles the units that a committed turn releases or owes. A dry run releases those that it took.
    pub(super) async fn settle_units(&self, changes: &UnitChanges, deadline: Instant) {
        self.shared.leases.charge_debts(changes);
        self.shared.leases.refund(&changes.refunded);
        if !changes.released.is_empty() {
            Box::pin(with_store_timeout(deadline, self.shared.leases.release(&changes.released))).await;
        }
    }

    /// Settles the units of a turn that failed. If it may have been applied, it pays what it took or owes and releases nothing, so a
    /// quota is undersold at worst.
    pub(super) fn settle_failed_units(&self, changes: &UnitChanges, error: &TurnError) {
        if matches!(error, TurnError::MaybeApplied(_)) {
            self.shared.leases.charge_debts(changes);
        } else {
            self.shared.leases.add(changes.taken.iter().map(|taken| &taken.unit), 1);
            self.shared.leases.refund(&changes.spent);
        }
    }
}

fn lease_error(total: &str, reason: &str) -> TurnError {
    let cap = total.split(['/', '@']).next().unwrap_or(total);
    TurnError::Unavailable(format!("no unit of {cap} could be leased: {reason}"))
}
