//! A turn's lookups of addresses, and its changes of the address index.

use crate::serving::address_book::AddressRecord;
use crate::serving::call::CustomerCall;
use crate::serving::error::TurnError;
use crate::serving::shard::Shard;
use crate::serving::shard::turn::{as_not_applied, not_applied};
use engine::command::addresses::{AddressLookups, RecipientChange};
use std::slice;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// A lookup gets half the time that its call has left, so that a deferral can still be saved, and at least this long.
const LOOKUP_TIMEOUT_MIN: Duration = Duration::from_millis(250);

/// The addresses that one turn has looked up.
#[derive(Default)]
pub(super) struct TurnAddresses {
    /// As the command sees them.
    pub lookups: AddressLookups,
    records: Vec<(String, AddressRecord)>,
}

impl Shard {
    /// Looks up the addresses that the command lacked. A failure is a result too, so no address is asked for twice.
    pub(super) async fn look_up(&self, wanted: Vec<String>, known: &mut TurnAddresses, call: &CustomerCall) {
        let Some(book) = &self.shared.options.addresses else { return };
        let playbook = self.shared.playbook.current().playbook;
        for address in wanted {
            let record = timeout_at(halfway(call.deadline), book.look_up(&address, &playbook)).await;
            let record = record.ok().and_then(Result::ok);
            known
                .lookups
                .insert(address.clone(), record.as_ref().map(|record| record.blocklist_status.clone()));
            known.records.extend(record.map(|record| (address, record)));
        }
    }

    /// Updates the address index before the turn is saved, so that a reply finds the customer however soon it comes.
    pub(super) async fn index_recipients(
        &self,
        changes: &[RecipientChange],
        known: &TurnAddresses,
        call: &CustomerCall,
    ) -> Result<(), TurnError> {
        let Some(book) = &self.shared.options.addresses else { return Ok(()) };
        for change in changes {
            let write = match change {
                RecipientChange::Forgotten(address) => {
                    book.forget_recipient(address, slice::from_ref(&call.customer))
                }
                RecipientChange::SentTo(address) => {
                    let record =
                        known.records.iter().find(|(known, _)| known == address).map(|(_, record)| record);
                    if record.is_some_and(|record| record.recipient.as_ref() == Some(&call.customer)) {
                        continue;
                    }
                    book.set_recipient(address, &call.customer, record.map_or(0, |record| record.version))
                }
            };
            let written = timeout_at(halfway(call.deadline), write).await;
            let written = written
                .map_err(|_| TurnError::Unavailable("writing the address index took too long".to_owned()))?;
            written.map_err(|error| as_not_applied(not_applied(error, self.id.0)))?;
        }
        Ok(())
    }
}

fn halfway(deadline: Instant) -> Instant {
    let now = Instant::now();
    now + (deadline.saturating_duration_since(now) / 2).max(LOOKUP_TIMEOUT_MIN)
}
