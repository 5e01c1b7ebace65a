//! A turn's address lookups and updates to the address index.

use crate::serving::address_book::AddressRecord;
use crate::serving::call::CustomerCall;
use crate::serving::error::TurnError;
use crate::serving::shard::Shard;
use crate::serving::shard::turn::{as_not_applied, to_turn_error};
use engine::effects::RecipientChange;
use engine::inputs::addresses::AddressLookups;
use futures_util::future::join_all;
use std::slice;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// A lookup gets half the time that its call has left, so that a deferral can still be saved, and at least this long.
const LOOKUP_TIMEOUT_MIN: Duration = Duration::from_millis(250);

/// The addresses that one turn has looked up.
pub(super) struct TurnAddresses {
    /// The lookup results passed to the command.
    pub lookups: AddressLookups,
    records: Vec<(String, AddressRecord)>,
}

impl Shard {
    pub(super) fn new_turn_addresses(&self) -> TurnAddresses {
        let mut lookups = AddressLookups::default();
        lookups.has_objections =
            self.shared.options.addresses.as_ref().is_some_and(|book| book.has_objections());
        TurnAddresses { lookups, records: Vec::new() }
    }

    /// Looks up the addresses that the command needs. Failures are cached too, so no address is looked up twice.
    pub(super) async fn look_up_addresses(
        &self,
        missing: Vec<String>,
        addresses: &mut TurnAddresses,
        call: &CustomerCall,
    ) {
        let Some(address_book) = &self.shared.options.addresses else { return };
        let playbook = self.shared.playbook.current().playbook;
        let deadline = lookup_deadline(call.deadline);
        let lookups =
            missing.iter().map(|address| timeout_at(deadline, address_book.look_up(address, &playbook)));
        let records = join_all(lookups).await;

        for (address, record) in missing.into_iter().zip(records) {
            let record = record.ok().and_then(Result::ok);
            addresses
                .lookups
                .insert(address.clone(), record.as_ref().map(|record| record.blocklist_status.clone()));
            addresses.records.extend(record.map(|record| (playbook.normalize_address(&address).0, record)));
        }
    }

    /// Updates the address index before the turn is saved, so that a reply finds the customer however soon it comes.
    pub(super) async fn index_recipients(
        &self,
        changes: &[RecipientChange],
        addresses: &TurnAddresses,
        call: &CustomerCall,
    ) -> Result<(), TurnError> {
        let Some(address_book) = &self.shared.options.addresses else { return Ok(()) };
        for change in changes {
            let write = match change {
                RecipientChange::Forgotten(address) => {
                    address_book.forget_recipient(address, slice::from_ref(&call.customer))
                }
                RecipientChange::SentTo(address) => {
                    let record = addresses
                        .records
                        .iter()
                        .find(|(other, _)| other == address)
                        .map(|(_, record)| record);
                    if record.is_some_and(|record| {
                        !record.is_under_old_form && record.recipient.as_ref() == Some(&call.customer)
                    }) {
                        continue;
                    }
                    address_book.set_recipient(
                        address,
                        &call.customer,
                        record.map_or(0, |record| record.version),
                    )
                }
            };
            let result = timeout_at(lookup_deadline(call.deadline), write).await;
            let result = result
                .map_err(|_| TurnError::Unavailable("writing the address index took too long".to_owned()))?;
            result.map_err(|error| as_not_applied(to_turn_error(error, self.id.0)))?;
        }
        Ok(())
    }
}

fn lookup_deadline(deadline: Instant) -> Instant {
    let now = Instant::now();
    now + (deadline.saturating_duration_since(now) / 2).max(LOOKUP_TIMEOUT_MIN)
}
