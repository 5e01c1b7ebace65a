//! Guesses why a message or request waits, for records from before `ClusterVersion::V5`, which do not store it.

use crate::policy::windows::quiet_until;
use crate::state::{Contact, Customer, DeferredRequest, WaitReason, WaitingMessage};
use playbook::{Playbook, Timestamp};

impl Customer {
    /// Quiet hours and pauses have no sentence.
    pub(super) fn guess_message_wait(
        &self,
        message: &WaitingMessage,
        contact: &Contact,
        playbook: &Playbook,
        now: Timestamp,
    ) -> WaitReason {
        match message.wait_reason() {
            WaitReason::InFlight if message.attempts > 0 => WaitReason::InFlight,
            _ if self.awaits_quiet_hours_end(contact, playbook, now) => WaitReason::QuietHours,
            WaitReason::Retry if message.attempts == 0 => WaitReason::Held,
            _ if message.attempts == 0 => WaitReason::QuietHours,
            reason => reason,
        }
    }

    pub(super) fn guess_request_wait(
        &self,
        deferred: &DeferredRequest,
        playbook: &Playbook,
        now: Timestamp,
    ) -> WaitReason {
        let zone = self.zone(playbook, now);
        let is_quiet = playbook.quiet_hours.iter().any(|hours| quiet_until(hours, now, &zone).is_some());
        match playbook.best_hour {
            _ if deferred.awaits_blocklist => WaitReason::Blocklist,
            _ if is_quiet || deferred.message.is_some() => WaitReason::QuietHours,
            Some(_) => WaitReason::BestHour,
            None if deferred.request.run.is_some() => WaitReason::RunRate,
            None => WaitReason::QuietHours,
        }
    }
}
