//! A contact's response window and response, and when no response counts as ignored.

use super::Contact;
use playbook::Timestamp;
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::base::word::InternedStr;

/// An extra bit in the receipt set: accepted after the response window.
const ACCEPTED_LATE: u16 = 1 << 10;

impl Contact {
    /// The exclusive end of the response window, counted from the latest possible send time.
    pub fn response_deadline(&self) -> Timestamp {
        let within_ms = self.response_window_ms.unwrap_or(self.direction.default_response_window_ms());
        self.span().1.plus_ms(within_ms)
    }

    /// When a sent outbound contact with a response window counts as ignored. `None` if it was answered or this does not apply.
    pub fn ignored_at(&self) -> Option<Timestamp> {
        use ResponseKind::{Accepted, Clicked, Ignored, Rejected};
        let was_presented =
            self.direction == Direction::Outbound && self.sent_at.is_some() && self.holds_slot();
        let has_response = [Clicked, Accepted, Rejected, Ignored].iter().any(|kind| self.receipts.has(*kind));
        (was_presented && !has_response && self.response_window_ms.is_some())
            .then(|| self.response_deadline())
    }

    /// Returns whether this is the first late acceptance.
    pub fn record_late_acceptance(&mut self) -> bool {
        let before = self.receipts.0;
        self.receipts.0 |= ACCEPTED_LATE;
        self.receipts.0 != before
    }

    /// The customer's response; the most binding one if there are several.
    pub fn response(&self) -> Option<InternedStr> {
        match self.receipts {
            receipts if receipts.has(ResponseKind::Accepted) => Some("accepted"),
            receipts if receipts.has(ResponseKind::Rejected) => Some("rejected"),
            receipts if receipts.0 & ACCEPTED_LATE != 0 => Some("accepted_late"),
            receipts if receipts.has(ResponseKind::Ignored) => Some("ignored"),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::contact;
    use super::*;
    use ResponseKind::{Accepted, Clicked, Delivered, Failed, Ignored, Rejected, Seen, Sent};
    use playbook::base::timestamp::{DAY_MS, HOUR_MS};

    fn at(ms: i64) -> Timestamp {
        Timestamp::from_ms(ms)
    }

    #[test]
    fn response_window_starts_at_the_latest_possible_send_time() {
        let check = |within_ms, direction, receipts: &[(ResponseKind, i64)], expected: i64| {
            let mut contact = Contact { response_window_ms: within_ms, direction, ..contact() };
            for (kind, ms) in receipts {
                contact.record(*kind, at(*ms));
            }
            assert_eq!(contact.response_deadline(), at(expected), "{within_ms:?} {direction:?} {receipts:?}");
        };
        check(None, Direction::Outbound, &[], 999 + 14 * DAY_MS);
        check(None, Direction::Outbound, &[(Sent, 700)], 700 + 14 * DAY_MS);
        check(None, Direction::Inbound, &[(Sent, 0)], DAY_MS);
        check(Some(HOUR_MS), Direction::Outbound, &[(Sent, 700)], 700 + HOUR_MS);
        check(Some(HOUR_MS), Direction::Inbound, &[(Sent, 700)], 700 + HOUR_MS);
    }

    #[test]
    fn only_sent_unanswered_contacts_with_a_window_become_ignored() {
        let check = |within_ms, receipts: &[ResponseKind], expected: Option<i64>| {
            let mut contact = Contact { response_window_ms: within_ms, ..contact() };
            for kind in receipts {
                contact.record(*kind, at(5));
            }
            assert_eq!(contact.ignored_at(), expected.map(at), "{within_ms:?} {receipts:?}");
            let is_shown = within_ms.is_none() || expected.is_none();
            let counts = is_shown && !receipts.is_empty() && contact.holds_slot();
            assert_eq!(contact.outcomes().shown(), u64::from(counts), "{within_ms:?} {receipts:?}");
        };
        check(None, &[Sent], None);
        check(Some(10), &[], None);
        check(Some(10), &[Sent, Delivered, Seen], Some(15));
        check(Some(10), &[Sent, Failed], None);
        for response in [Clicked, Accepted, Rejected, Ignored] {
            check(Some(10), &[Sent, response], None);
        }
    }

    #[test]
    fn a_late_acceptance_is_recorded_but_does_not_count() {
        let mut contact = contact();
        contact.record(Seen, at(5));
        assert!(contact.record_late_acceptance() && !contact.record_late_acceptance());
        assert!(!contact.progress().is_accepted() && contact.outcomes().accepted() == 0);
        assert_eq!((contact.response(), contact.state(at(9)).as_str()), (Some("accepted_late"), "seen"));
    }
}
