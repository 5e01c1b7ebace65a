//! The reasons for which a shard discards a turn that the engine has applied.
//!
//! The engine sees one customer. It does not know the shard's erasures, the store's size limit, or what a scan can repeat later.

use crate::serving::call::CustomerCall;
use crate::serving::creation::Creation;
use crate::serving::error::TurnError;
use crate::serving::shard::Shard;
use crate::serving::shard::turn::ActiveCustomer;
use engine::sending::campaign::CHANNEL_BUSY;
use engine::state::sending::wait::WaitReason;
use engine::state::sending::wait_text::parked_sentence;
use engine::turn::Command;
use engine::turn::entry::EntryUpdate;
use engine::turn::outcome::Outcome;
use playbook::base::limits::{CONSENT_RESERVE_BYTES, SNAPSHOT_BYTES_MAX};

impl Shard {
    /// The outcome that replaces the turn's own, if its update must not be saved. `wait` is the back-pressure of a channel on a scan.
    pub(super) fn find_refusal(
        &self,
        call: &CustomerCall,
        active: &ActiveCustomer,
        update: &EntryUpdate,
        wait: Option<WaitReason>,
    ) -> Result<Option<Outcome>, TurnError> {
        if let EntryUpdate::Save(snapshot) = update {
            if active.stored.is_none() && !self.may_create(call.creation)? {
                return Ok(Some(Outcome::refused("unknown_customer", "no customer has this id")));
            }
            if snapshot.len() > bytes_max(&call.command) {
                return Ok(Some(Outcome::refused("customer_too_large", too_large_message(snapshot.len()))));
            }
        }
        Ok(wait.and_then(parked_sentence).map(|sentence| Outcome::refused(CHANNEL_BUSY, sentence)))
    }

    /// Fails if the customer may have been erased since the call began.
    fn may_create(&self, creation: Creation) -> Result<bool, TurnError> {
        if let Creation::UnlessErasedSince(seen) = creation {
            self.erasures.lock().check_none_since(seen).map_err(TurnError::MaybeErased)?;
        }
        Ok(creation != Creation::Never)
    }
}

/// The snapshot size limit. Consent changes get a reserve, so that a full customer can still opt out. So do identity changes,
/// whose entries wrap a customer's state.
fn bytes_max(command: &Command) -> usize {
    match command {
        Command::PutConsents(_) | Command::ReceiveText(_) | Command::Identity(_) => {
            SNAPSHOT_BYTES_MAX + CONSENT_RESERVE_BYTES
        }
        _ => SNAPSHOT_BYTES_MAX,
    }
}

fn too_large_message(bytes: usize) -> String {
    format!(
        "the customer would take {bytes} bytes, at most {SNAPSHOT_BYTES_MAX} are kept; nothing was changed. \
         Unset tags or send shorter texts"
    )
}
