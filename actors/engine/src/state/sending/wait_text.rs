//! The sentences that describe a wait, as the API's `last_error` shows them.
//!
//! Before `ClusterVersion::V5`, records and reports have such a sentence in place of a [`Wait`], so none may ever change. No other
//! module reads or writes them.

use crate::state::sending::attempts::Attempts;
use crate::state::{AttemptStatus, DeliveryState, Wait, WaitReason};
use playbook::Name;

/// Why the queue returns an attempt that could not start in time.
pub const TOO_LATE: &str = "it waited too long for capacity on its channel";

/// Those of a parked record. Peers of every release also get them, when a scan's turn is discarded.
const PARKED_SENTENCES: [(WaitReason, &str); 2] = [
    (WaitReason::QueueFull, "it waited for room in its channel's queue"),
    (WaitReason::GatewayDown, "it waited for its gateway to recover"),
];
const SENTENCES: [(WaitReason, &str); 6] = [
    (WaitReason::GatewayDown, "the gateway has failed several times in a row"),
    (WaitReason::QueueFull, "too many messages wait for their gateways"),
    (WaitReason::QueueFull, TOO_LATE),
    (WaitReason::Blocklist, "a blocklist is older than its max_age, or could not be read"),
    (WaitReason::InOrder, "an earlier message has not been sent yet"),
    (WaitReason::QuestionGap, "another question was sent too recently"),
];

/// `None` for a reason that the last error describes, if anything does.
pub fn sentence(reason: WaitReason) -> Option<&'static str> {
    SENTENCES.into_iter().find(|(other, _)| *other == reason).map(|(_, sentence)| sentence)
}

/// `None` for any other text, such as a gateway's error.
pub(crate) fn parse(text: &str) -> Option<WaitReason> {
    SENTENCES.into_iter().find(|(_, sentence)| *sentence == text).map(|(reason, _)| reason)
}

/// `None` unless the reason [is congestion](WaitReason::is_congestion).
pub fn parked_sentence(reason: WaitReason) -> Option<&'static str> {
    PARKED_SENTENCES.into_iter().find(|(other, _)| *other == reason).map(|(_, sentence)| sentence)
}

pub fn parse_parked(text: &str) -> Option<WaitReason> {
    PARKED_SENTENCES.into_iter().find(|(_, sentence)| *sentence == text).map(|(reason, _)| reason)
}

impl Attempts {
    /// The sentence of its wait, or else its last error.
    pub fn description(&self) -> Option<Name> {
        let Wait { reason, until } = self.status.wait;
        let parked = parked_sentence(reason).filter(|_| until.is_none());
        parked.or(sentence(reason)).map(Name::from).or_else(|| self.last_error.clone())
    }
}

/// The status and the last error of a record that stores no status. All its attempts count as failures.
pub(super) fn read_status(stored: &Attempts<Option<AttemptStatus>>) -> (AttemptStatus, Option<Name>) {
    let is_in_flight = stored.state == DeliveryState::InFlight;
    let parked = stored.last_error.as_deref().and_then(parse_parked).map(Wait::parked);
    // Once it is unparked, its error must not mark it as parked again.
    let error = parked.and_then(|wait| sentence(wait.reason)).map(Name::from).or(stored.last_error.clone());

    let (reason, error) = match error.as_deref().map(parse) {
        Some(Some(reason)) if !reason.is_congestion() => (reason, None),
        Some(reason) if !is_in_flight => (reason.unwrap_or(WaitReason::Retry), error),
        _ => (WaitReason::InFlight, error),
    };
    let wait = parked.filter(|_| !is_in_flight).unwrap_or(Wait::new(reason, stored.next_at));
    (AttemptStatus { wait, failures: stored.count, has_failed: stored.count > 0 }, error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_released_sentences_of_parked_records_are_read() {
        let released = ["it waited for room in its channel's queue", "it waited for its gateway to recover"];
        assert_eq!(released.map(parse_parked), [Some(WaitReason::QueueFull), Some(WaitReason::GatewayDown)]);
    }
}
