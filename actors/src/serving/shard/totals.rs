//! How a turn takes units of totals from the node's [leases](crate::serving::leases).
//!
//! A command is applied as if there were units. If the node is short of some, it leases them and applies the command again. Only the
//! store's answer makes a total "used up": a lease that fails is an error that the caller may retry.

use crate::serving::call::CustomerCall;
use crate::serving::error::TurnError;
use crate::serving::leases::Shortage;
use crate::serving::shard::Shard;
use crate::serving::shard::addresses::TurnAddresses;
use crate::serving::shard::definitions::TurnDefinitions;
use crate::serving::shard::turn::{ActiveCustomer, with_store_timeout};
use engine::command::entry::EntryAfter;
use engine::command::outcome::Outcome;
use engine::decision::totals::{UnitMoves, UnitsLeft};
use tokio::time::Instant;

/// Shortages of a turn that are handled even after its deadline: a lease, its result, and a second total.
const ROUNDS_MIN: u32 = 4;

impl Shard {
    /// Applies the command, and takes its units before any other turn can.
    pub(super) async fn apply_within_totals(
        &self,
        call: &CustomerCall,
        active: &ActiveCustomer,
    ) -> Result<(Outcome, EntryAfter), TurnError> {
        let (mut left, mut rounds) = (self.shared.leases.sold_out(), 0);
        let mut addresses = TurnAddresses::default();
        let mut definitions = TurnDefinitions::default();
        loop {
            let (outcome, after) =
                self.apply(call, active, &left, &addresses.lookups, &mut definitions.misses)?;
            if !definitions.misses.is_empty()
                && Box::pin(self.load_definitions(&mut definitions, call.deadline)).await?
            {
                continue;
            }
            let wanted = addresses.lookups.take_wanted();
            if !wanted.is_empty() {
                Box::pin(self.look_up(wanted, &mut addresses, call)).await;
                continue;
            }
            let short = self.shared.leases.take(&outcome.units.taken, &outcome.units.required);
            if short.is_empty() {
                if !outcome.recipients.is_empty() {
                    let indexed =
                        Box::pin(self.index_recipients(&outcome.recipients, &addresses, call)).await;
                    indexed.inspect_err(|_| self.untake(&outcome.units))?;
                }
                return Ok((outcome, after));
            }
            rounds += 1;
            for one in short {
                if rounds > ROUNDS_MIN && Instant::now() >= call.deadline {
                    return Err(not_leased(&one.name, "other calls took the units first"));
                }
                Box::pin(self.resolve(one, &mut left, call.deadline)).await?;
            }
        }
    }

    /// Leases the missing units or, if the store has none, notes in `left` what the command has to make do with.
    async fn resolve(
        &self,
        short: Shortage,
        left: &mut Vec<UnitsLeft>,
        deadline: Instant,
    ) -> Result<(), TurnError> {
        let name = short.name.clone();
        let Some(units) = short.last_units else {
            return match with_store_timeout(deadline, self.shared.leases.refill(short)).await {
                Some(leased) => leased.map_err(|error| not_leased(&name, &error.to_string())),
                None => Err(not_leased(&name, "the store took too long")),
            };
        };
        match left.iter_mut().find(|told| told.name == name) {
            None => left.push(UnitsLeft { name, units }),
            Some(told) if told.units > 0 => told.units = 0,
            Some(_) => return Err(not_leased(&name, "the total is used up")),
        }
        Ok(())
    }

    /// Settles what a saved turn gives back or owes.
    pub(super) async fn settle(&self, moves: &UnitMoves, deadline: Instant) {
        self.settle_doubtful(moves);
        if !moves.given_back.is_empty() {
            Box::pin(with_store_timeout(deadline, self.shared.leases.release(&moves.given_back))).await;
        }
    }

    /// A turn that may have been saved owes, and gives nothing back.
    pub(super) fn settle_doubtful(&self, moves: &UnitMoves) {
        self.shared.leases.add(&moves.owed, -1);
    }

    /// The turn was certainly not saved: its units are there for others.
    pub(super) fn untake(&self, moves: &UnitMoves) {
        self.shared.leases.add(moves.taken.iter().map(|taking| &taking.unit), 1);
    }
}

fn not_leased(total: &str, why: &str) -> TurnError {
    let cap = total.split(['/', '@']).next().unwrap_or(total);
    TurnError::Unavailable(format!("no unit of {cap} could be leased: {why}"))
}
