//! Response windows: only the first acceptance within the window counts.
//!
//! A rejection counts towards suppression whenever it arrives. For the effects of a response, see [`super::respond`].

use crate::command::respond::{Response, ResponseTarget};
use crate::customer::Customer;
use crate::customer::standing::StandingOffer;
use crate::decision::log::LoggedDecision;
use playbook::Playbook;
use playbook::base::decision_request::{Delivery, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::base::word::Word;

/// The response arrived after its window closed.
pub const EXPIRED: Word = "expired";
/// The response is a duplicate.
pub const REPEATED: Word = "repeated";

impl Customer {
    /// Why an answer does not count; `None`: it does, or it is a receipt.
    pub(super) fn answer_flaw(
        &self,
        response: &Response,
        target: &ResponseTarget,
        at: Timestamp,
        playbook: &Playbook,
    ) -> Option<Word> {
        if !matches!(response.kind, ResponseKind::Accepted | ResponseKind::Rejected) {
            return None;
        }
        let time = self.time_to_answer(response, target, playbook)?;
        let said = (response.kind, response.by);
        // One acceptance covers all earlier presentations of the offer.
        let is_taken = || self.refusals.received_after(time.from, said, &target.subject.offer);
        if response.kind == ResponseKind::Accepted && is_taken() {
            return Some(REPEATED);
        }
        (at >= time.until).then_some(EXPIRED)
    }

    /// `None`: it was no offer, or nobody knows when it was shown.
    pub(super) fn time_to_answer(
        &self,
        response: &Response,
        target: &ResponseTarget,
        playbook: &Playbook,
    ) -> Option<AnswerTime> {
        let offer = &target.subject.offer;
        let contact = target.contact.as_ref().and_then(|id| self.contacts.get(id));
        let (time, is_written, decision_id) = match contact {
            Some(contact) if contact.decision_id.is_empty() => return None,
            Some(contact) => {
                let time = AnswerTime { from: contact.reserved_at, until: contact.answer_until() };
                (time, contact.answer_within_ms.is_some(), Some(&contact.decision_id))
            }
            None => {
                let presentation = self.presentation(response)?;
                let written_ms =
                    playbook.offer(offer).and_then(|offer| offer.answer_within_ms(&presentation.channel));
                let until =
                    presentation.at.plus_ms(written_ms.unwrap_or(presentation.direction.answer_within_ms()));
                let until = presentation.ends_at.map_or(until, |ends_at| ends_at.min(until));
                (
                    AnswerTime { from: presentation.at, until },
                    written_ms.is_some(),
                    response.decision_id.as_ref(),
                )
            }
        };
        // Where the playbook gives the offer no time, its price plan may.
        let of_plan = decision_id.and_then(|id| self.plans.accept_until(id, offer)).filter(|_| !is_written);
        Some(AnswerTime { until: of_plan.map_or(time.until, |until| until.max(time.until)), ..time })
    }

    /// How an offer without a contact was shown: as the customer remembers it, else as the log does.
    pub(super) fn presentation(&self, response: &Response) -> Option<Presentation> {
        let of_decision = |one: &&StandingOffer| Some(&one.decision_id) == response.decision_id.as_ref();
        let standing = self.standing.iter().find(of_decision);
        let remembered = standing.map(|one| Presentation {
            at: one.at,
            channel: Name::clone(&one.channel),
            direction: Direction::Inbound,
            ends_at: None,
        });
        response.presentation.clone().or(remembered)
    }
}

/// An offer's response window.
pub(super) struct AnswerTime {
    pub(super) from: Timestamp,
    pub(super) until: Timestamp,
}

/// When and where a decision was shown.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Presentation {
    /// When it was taken.
    pub at: Timestamp,
    pub channel: Name,
    pub direction: Direction,
    /// The response deadline of a decision that was made ahead of its display.
    pub ends_at: Option<Timestamp>,
}

impl From<&LoggedDecision> for Presentation {
    fn from(logged: &LoggedDecision) -> Self {
        let decision = &logged.decision;
        Presentation {
            at: decision.at,
            channel: Name::clone(&decision.channel),
            direction: decision.direction,
            ends_at: (logged.request.delivery == Delivery::Later).then_some(decision.expires_at),
        }
    }
}
