//! Contacts: the messages to a customer and their delivery state.
//!
//! A contact reserves its cap slot in the turn that decides. Receipts may be reordered or duplicated, so the state is a function
//! of the set of receipts. For frequency caps, see `crate::policy::caps`.

mod responses;
mod history;
mod packed_contacts;
mod summary;

use crate::state::AddedValue;
use crate::state::ContactState;
use crate::state::encoding::records::{Field, Reader, Writer, as_msgpack, record, variants};
use crate::state::offers::recommendations::PresentedPrice;
pub use history::ContactHistory;
pub(crate) use history::PlainContacts;
use learning::Outcomes;
pub use packed_contacts::ContactEntry;
use playbook::base::decision_request::Direction;
use playbook::base::msgpack;
use playbook::base::origin::Origin;
use playbook::base::response::ResponseKind;
use playbook::base::word::InternedStr;
pub use playbook::fields::{EXTERNAL, MESSAGE};
use playbook::orders::TEXT_SUBJECT_PREFIX;
use playbook::replies::REFUSAL_SUBJECT;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
pub use summary::{CapSummary, ContactPressure, ContactSummary};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Contact {
    /// Unique within the customer.
    pub id: String,
    /// The decision that reserved it.
    pub decision_id: String,
    pub offer: Name,
    pub family: Name,
    pub group: Name,
    pub owner: Name,
    pub kind: Name,
    pub channel: Name,
    pub purpose: Name,
    pub direction: Direction,
    /// When the slot was taken.
    pub reserved_at: Timestamp,
    /// The message must not be sent at or after this time.
    pub expires_at: Timestamp,
    /// The earliest time by which the message is known to have been sent.
    pub sent_at: Option<Timestamp>,
    /// Caps that read tags and matched when the slot was taken.
    pub matched_caps: Vec<Name>,
    #[serde(rename = "heard")]
    receipts: ReceivedReceipts,
    /// The target line; `None`: any.
    #[serde(default)]
    pub line: Option<Name>,
    /// The channel's provider at reservation time; `None`: the channel itself.
    #[serde(default)]
    pub provider: Option<Name>,
    /// Units reserved from global caps.
    #[serde(default)]
    pub units: Vec<Unit>,
    /// The response window, if the playbook set one.
    #[serde(rename = "answer_within_ms", default)]
    pub response_window_ms: Option<i64>,
    /// `None` for a contact created before origins were recorded.
    #[serde(default)]
    pub origin: Option<Origin>,
    /// `None` for an inbound contact, or one without an origin.
    #[serde(default)]
    pub charge: Option<Charge>,
    /// The price that the decision presented.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub price: Option<PresentedPrice>,
}

/// The cost of a message, incurred when it is sent.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Charge {
    /// The parts of an SMS; 1 for any other message.
    pub parts: u32,
    /// For all parts, in the tenant's currency.
    pub cost: f64,
    /// The offer's `cost` at the decision. It applies if the node no longer knows the offer when it is accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offer_cost: Option<f64>,
}

/// Bit set of a contact's receipts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
struct ReceivedReceipts(u16);

record!(Contact {
    id, decision_id, offer, family, group, owner, kind, channel, purpose, direction, reserved_at, expires_at,
} optional {
    sent_at, receipts, origin, charge, price, matched_caps, response_window_ms, line, provider, units,
});
record!(Charge { parts, cost } optional { offer_cost });
record!(PresentedPrice {} optional { amount, added_value });
record!(AddedValue { amount } optional { kpi });
variants!(Direction { Inbound = 0, Outbound = 1 });
as_msgpack!(Origin, Unit);

impl Field for ReceivedReceipts {
    fn write<'a>(&'a self, out: &mut Writer<'a>) {
        self.0.write(out);
    }

    fn read(input: &mut Reader<'_>) -> Option<Self> {
        u16::read(input).map(ReceivedReceipts)
    }
}

impl ReceivedReceipts {
    fn has(self, kind: ResponseKind) -> bool {
        self.0 & ReceivedReceipts::bit(kind) != 0
    }

    fn add(&mut self, kind: ResponseKind) -> bool {
        let before = self.0;
        self.0 |= ReceivedReceipts::bit(kind);
        self.0 != before
    }

    /// A failure, expiry or cancellation releases the slot, unless the message reached the customer anyway.
    fn has_released_slot(self) -> bool {
        let releasing_kinds = [ResponseKind::Failed, ResponseKind::Expired, ResponseKind::Cancelled];
        releasing_kinds.iter().any(|kind| self.has(*kind)) && !self.has_arrived()
    }

    fn has_arrived(self) -> bool {
        use ResponseKind::{Accepted, Clicked, Delivered, Rejected, Seen};
        [Delivered, Seen, Clicked, Accepted, Rejected].iter().any(|kind| self.has(*kind))
    }

    fn bit(kind: ResponseKind) -> u16 {
        1 << match kind {
            ResponseKind::Sent => 0,
            ResponseKind::Delivered => 1,
            ResponseKind::Seen => 2,
            ResponseKind::Clicked => 3,
            ResponseKind::Accepted => 4,
            ResponseKind::Rejected => 5,
            ResponseKind::Ignored => 6,
            ResponseKind::Failed => 7,
            ResponseKind::Expired => 8,
            ResponseKind::Cancelled => 9,
        }
    }
}

/// A contact's times and receipts: all that caps need besides its subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ContactProgress {
    /// When the slot was taken.
    pub reserved_at: Timestamp,
    /// The message must not be sent at or after this time.
    pub expires_at: Timestamp,
    /// The earliest time by which the message is known to have been sent.
    pub sent_at: Option<Timestamp>,
    receipts: ReceivedReceipts,
}

impl ContactProgress {
    /// Whether it occupies a cap slot. Only a receipt releases the slot, so a gateway without receipts cannot cause a cap to be
    /// exceeded.
    pub fn holds_slot(self) -> bool {
        !self.receipts.has_released_slot()
    }

    pub fn is_accepted(self) -> bool {
        self.receipts.has(ResponseKind::Accepted)
    }

    /// The earliest and latest possible send time, inclusive. Only a `Sent` receipt gives the exact time; others give an upper
    /// bound.
    pub fn span(self) -> (Timestamp, Timestamp) {
        let last = self.expires_at.plus_ms(-1).max(self.reserved_at);
        match self.sent_at {
            Some(sent_at) if self.receipts.has(ResponseKind::Sent) => (sent_at, sent_at),
            Some(sent_by) => (self.reserved_at, sent_by.min(last)),
            None => (self.reserved_at, last),
        }
    }
}

/// The effect of recording a receipt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReceiptEffect {
    /// The first of its kind.
    First,
    /// A duplicate that moves the send time earlier.
    EarlierThanKnown,
    /// A duplicate without effect.
    Duplicate,
}

/// The parameters of a new contact.
#[derive(Clone, Debug)]
pub struct Reservation {
    /// Unique within the customer.
    pub id: String,
    /// The decision that takes the slot.
    pub decision_id: String,
    pub channel: Name,
    pub line: Option<Name>,
    pub provider: Option<Name>,
    pub direction: Direction,
    pub at: Timestamp,
    /// The message must not be sent at or after this time.
    pub expires_at: Timestamp,
    /// Caps that read tags and match.
    pub matched_caps: Vec<Name>,
    /// Units reserved from global caps.
    pub units: Vec<Unit>,
    /// The response window, if the playbook sets one.
    pub response_window_ms: Option<i64>,
}

/// The subject of a contact: an offer, a journey's message, or an external campaign.
#[derive(Clone, Debug)]
pub struct ContactSubject {
    /// The offer's id; the name of the journey or campaign where there is none.
    pub offer: Name,
    pub family: Name,
    pub group: Name,
    pub owner: Name,
    /// The offer's kind, [`MESSAGE`] or [`EXTERNAL`].
    pub kind: Name,
    pub purpose: Name,
}

impl From<&playbook::offer::Offer> for ContactSubject {
    fn from(offer: &playbook::offer::Offer) -> Self {
        ContactSubject {
            offer: Name::clone(&offer.id),
            family: Name::clone(&offer.family),
            group: Name::clone(&offer.group),
            owner: Name::clone(&offer.owner),
            kind: offer.kind.as_str().into(),
            purpose: Name::clone(&offer.purpose),
        }
    }
}

/// Whether the subject of a contact of kind [`MESSAGE`] is a journey, rather than a refusal or an order's result.
pub fn is_journey_subject(subject: &str) -> bool {
    subject != REFUSAL_SUBJECT && !subject.starts_with(TEXT_SUBJECT_PREFIX)
}

impl Contact {
    /// Creates a contact in the reserved state.
    pub fn reserve(reservation: Reservation, subject: ContactSubject) -> Self {
        Contact {
            id: reservation.id,
            decision_id: reservation.decision_id,
            offer: subject.offer,
            family: subject.family,
            group: subject.group,
            owner: subject.owner,
            kind: subject.kind,
            channel: reservation.channel,
            purpose: subject.purpose,
            direction: reservation.direction,
            reserved_at: reservation.at,
            expires_at: reservation.expires_at,
            sent_at: None,
            matched_caps: reservation.matched_caps,
            receipts: ReceivedReceipts::default(),
            line: reservation.line,
            provider: reservation.provider,
            units: reservation.units,
            response_window_ms: reservation.response_window_ms,
            origin: None,
            charge: None,
            price: None,
        }
    }

    /// The channel's provider, or else the channel itself.
    pub fn provider(&self) -> &Name {
        self.provider.as_ref().unwrap_or(&self.channel)
    }

    /// Records a receipt or response. Times before the reservation are clamped to it.
    pub fn record(&mut self, kind: ResponseKind, at: Timestamp) -> ReceiptEffect {
        let at = at.max(self.reserved_at);
        let is_first = self.receipts.add(kind);
        let is_earlier = proves_sent(kind) && self.sent_at.is_none_or(|sent_at| at < sent_at);
        if is_earlier {
            self.sent_at = Some(at);
        }
        match (is_first, is_earlier) {
            (true, _) => ReceiptEffect::First,
            (false, true) => ReceiptEffect::EarlierThanKnown,
            (false, false) => ReceiptEffect::Duplicate,
        }
    }

    /// Merges the receipts of another copy of this contact.
    fn absorb(&mut self, other: &Contact) {
        self.receipts.0 |= other.receipts.0;
        self.sent_at = match (self.sent_at, other.sent_at) {
            (Some(ours), Some(theirs)) => Some(ours.min(theirs)),
            (ours, theirs) => ours.or(theirs),
        };
    }

    /// The global cap units that it holds: those whose window overlaps its possible send time.
    pub fn units_held(&self) -> impl Iterator<Item = &Unit> {
        let span = self.span();
        self.units.iter().filter(move |unit| self.holds_slot() && unit.overlaps(span))
    }

    pub fn progress(&self) -> ContactProgress {
        let Contact { reserved_at, expires_at, sent_at, receipts, .. } = *self;
        ContactProgress { reserved_at, expires_at, sent_at, receipts }
    }

    /// Whether its slot is taken ([`ContactProgress::holds_slot`]).
    pub fn holds_slot(&self) -> bool {
        self.progress().holds_slot()
    }

    pub fn has_received(&self, kind: ResponseKind) -> bool {
        self.receipts.has(kind)
    }

    /// When it was, or may yet be, sent ([`ContactProgress::span`]).
    pub fn span(&self) -> (Timestamp, Timestamp) {
        self.progress().span()
    }

    /// The furthest state reached.
    pub fn state(&self, now: Timestamp) -> ContactState {
        use ResponseKind::{Accepted, Cancelled, Clicked, Delivered, Expired, Failed, Seen, Sent};
        let any = |kinds: &[ResponseKind]| kinds.iter().any(|kind| self.receipts.has(*kind));
        if any(&[Clicked, Accepted]) {
            ContactState::Clicked
        } else if any(&[Seen]) || self.receipts.has(ResponseKind::Rejected) {
            ContactState::Seen
        } else if any(&[Delivered]) {
            ContactState::Delivered
        } else if any(&[Failed]) {
            ContactState::Failed
        } else if any(&[Cancelled]) {
            ContactState::Cancelled
        } else if any(&[Expired]) {
            ContactState::Expired
        } else if any(&[Sent, ResponseKind::Ignored]) {
            ContactState::Sent
        } else if now >= self.expires_at {
            ContactState::Expired
        } else {
            ContactState::Reserved
        }
    }

    /// Its contribution to the outcome counts. It is an impression once sent, unless it never arrived. If the offer has a
    /// response window, an unanswered contact counts only after the window closes.
    pub fn outcomes(&self) -> Outcomes {
        let count = |kind| i64::from(self.receipts.has(kind));
        let shown = self.sent_at.is_some() && self.holds_slot() && self.ignored_at().is_none();
        Outcomes::new(i64::from(shown), count(ResponseKind::Clicked), count(ResponseKind::Accepted))
    }

    pub fn view(&self, now: Timestamp) -> ContactView {
        ContactView {
            contact_id: self.id.clone(),
            offer: Name::clone(&self.offer),
            channel: Name::clone(&self.channel),
            purpose: Name::clone(&self.purpose),
            line: self.line.clone(),
            state: self.state(now).as_str(),
            at: self.reserved_at,
            response: self.response(),
            title: None,
            journey: (*self.kind == *MESSAGE && is_journey_subject(&self.offer))
                .then(|| Name::clone(&self.offer)),
            text: None,
            sent_at: self.sent_at,
            direction: Some(self.direction),
            decision_id: self.decision_id.clone(),
        }
    }

    /// Encodes the contact as a store row.
    pub fn to_row(&self) -> Vec<u8> {
        msgpack::to_vec(self)
    }

    /// Whether a receipt or response proves that the message reached the customer.
    pub fn has_arrived(&self) -> bool {
        self.receipts.has_arrived()
    }
}

fn proves_sent(kind: ResponseKind) -> bool {
    use ResponseKind::{Accepted, Clicked, Delivered, Ignored, Rejected, Seen, Sent};
    matches!(kind, Sent | Delivered | Seen | Clicked | Accepted | Rejected | Ignored)
}

/// One unit of a global cap in one window.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Unit {
    pub cap: Name,
    /// Start of the window; `None`: a lifetime cap.
    pub from: Option<Timestamp>,
    /// End of the window, exclusive; `None`: never.
    pub to: Option<Timestamp>,
}

impl Unit {
    /// A name unique to the cap and window.
    pub fn name(&self) -> Name {
        match (self.from, self.to) {
            (Some(from), Some(to)) => format!("{}@{}-{}", self.cap, from.ms(), to.ms()).into(),
            _ => format!("{}@", self.cap).into(),
        }
    }

    /// Whether it belongs to a shared cap, whose id ends in the hash of the shared key.
    pub fn is_shared(&self) -> bool {
        self.cap.rsplit_once('/').is_some_and(|(_, hash)| hash.len() == 32)
    }

    /// Whether the inclusive range of possible send times overlaps the unit's window.
    pub fn overlaps(&self, (first, last): (Timestamp, Timestamp)) -> bool {
        self.from.is_none_or(|from| last >= from) && self.to.is_none_or(|to| first < to)
    }
}

/// A contact in human-readable form.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct ContactView {
    pub contact_id: String,
    pub offer: Name,
    pub channel: Name,
    pub purpose: Name,
    /// The target line, or `None` for any line.
    pub line: Option<Name>,
    /// A [`ContactState`], unless a later release has answered.
    #[serde(deserialize_with = "playbook::base::word::deserialize_interned")]
    pub state: InternedStr,
    /// When it was reserved.
    pub at: Timestamp,
    /// The customer's response, if any: accepted, accepted_late, rejected or ignored.
    #[serde(
        rename = "answer",
        default,
        deserialize_with = "playbook::base::word::deserialize_interned_option"
    )]
    pub response: Option<InternedStr>,
    /// The offer's title in the active playbook; `None`: no such offer, or not looked up.
    #[serde(default)]
    pub title: Option<Name>,
    /// The sending journey, if this is a journey message.
    #[serde(default)]
    pub journey: Option<Name>,
    /// The text of a journey's message; `None`: it is in the offer's decision, or no longer known.
    #[serde(default)]
    pub text: Option<Name>,
    /// The earliest time by which the message is known to have been sent.
    #[serde(default)]
    pub sent_at: Option<Timestamp>,
    #[serde(default)]
    pub direction: Option<Direction>,
    /// The decision that reserved it; empty for a journey's message.
    pub decision_id: String,
}

#[cfg(test)]
mod tests {
    use super::*;
    use ResponseKind::{
        Accepted, Cancelled, Clicked, Delivered, Expired, Failed, Ignored, Rejected, Seen, Sent,
    };

    pub(crate) fn contact() -> Contact {
        Contact {
            id: "c-1".into(),
            decision_id: "d-1".into(),
            offer: "o".into(),
            family: "f".into(),
            group: "g".into(),
            owner: "own".into(),
            kind: "offer".into(),
            channel: "sms".into(),
            purpose: "marketing".into(),
            direction: Direction::Outbound,
            reserved_at: Timestamp::from_ms(0),
            expires_at: Timestamp::from_ms(1000),
            sent_at: None,
            matched_caps: vec![],
            receipts: ReceivedReceipts::default(),
            line: None,
            provider: None,
            units: vec![],
            response_window_ms: None,
            origin: None,
            charge: None,
            price: None,
        }
    }

    fn check(receipts: &[ResponseKind], state: &str, holds_slot: bool) {
        let mut forwards = contact();
        let mut backwards = contact();
        let now = Timestamp::from_ms(500);
        for (ix, kind) in receipts.iter().enumerate() {
            forwards.record(*kind, Timestamp::from_ms(ix as i64));
            let again = forwards.record(*kind, Timestamp::from_ms(ix as i64));
            assert_eq!(again, ReceiptEffect::Duplicate, "a repeated receipt changes nothing");
        }
        for (ix, kind) in receipts.iter().enumerate().rev() {
            backwards.record(*kind, Timestamp::from_ms(ix as i64));
        }
        assert_eq!(forwards, backwards, "{receipts:?}: the order does not matter");
        assert_eq!(
            (forwards.state(now).as_str(), forwards.holds_slot()),
            (state, holds_slot),
            "{receipts:?}"
        );
    }

    #[test]
    fn contact_state_is_independent_of_receipt_order() {
        check(&[], "reserved", true);
        check(&[Sent], "sent", true);
        check(&[Sent, Delivered, Seen, Clicked], "clicked", true);
        check(&[Sent, Failed], "failed", false);
        check(&[Failed], "failed", false);
        check(&[Expired], "expired", false);
        check(&[Cancelled], "cancelled", false);
        check(&[Failed, Delivered], "delivered", true);
        check(&[Rejected], "seen", true);
        check(&[Accepted], "clicked", true);
        check(&[Ignored], "sent", true);
        check(&[Cancelled, Seen], "seen", true);
    }

    #[test]
    fn a_contact_without_receipts_expires_but_keeps_its_slot() {
        let unconfirmed = contact();
        assert!(unconfirmed.holds_slot());
        assert_eq!(unconfirmed.state(Timestamp::from_ms(999)).as_str(), "reserved");
        assert_eq!(unconfirmed.state(Timestamp::from_ms(1_000)).as_str(), "expired");
    }

    #[test]
    fn send_time_is_clamped_to_the_reservation() {
        let mut contact = contact();
        contact.record(Sent, Timestamp::from_ms(-9_000_000));
        assert_eq!(contact.sent_at, Some(contact.reserved_at));
    }

    #[test]
    fn a_read_receipt_only_bounds_the_send_time() {
        let check = |receipts: &[(ResponseKind, i64)], expected: (i64, i64)| {
            let mut contact = contact();
            for (kind, at) in receipts {
                contact.record(*kind, Timestamp::from_ms(*at));
            }
            assert_eq!((contact.span().0.ms(), contact.span().1.ms()), expected, "{receipts:?}");
        };
        check(&[], (0, 999));
        check(&[(Seen, 500)], (0, 500));
        check(&[(Clicked, 90_000)], (0, 999));
        check(&[(Clicked, 90_000), (Sent, 700)], (700, 700));
        check(&[(Sent, 700), (Delivered, 701), (Clicked, 90_000)], (700, 700));
    }
}
