//! When an offer counts as presented, and how long it stays current.
//!
//! An offer is presented when it is passed to a gateway, or read out by an agent or a voice menu. Appearing in a list does not
//! count. For the effect on later decisions, see `crate::decision::presented`.

use crate::command::outcome::Turn;
use crate::command::respond::{Response, ResponseTarget};
use crate::customer::Customer;
use crate::customer::standing::{ChannelPresentation, PresentedOffer, StandingOffer};
use crate::customer::suppression::Subject;
use playbook::arms::Arm;
use playbook::base::decision_request::Direction;
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;

/// The presentation that a response refers to.
struct PresentationSource {
    decision_id: String,
    telling: ChannelPresentation,
    was_sent: bool,
    holds_unit: bool,
}

impl Customer {
    /// Records that a response confirms, retracts or answers a presentation.
    pub(super) fn record_presentation(
        &mut self,
        response: &Response,
        target: &ResponseTarget,
        turn: Turn<'_>,
    ) {
        use ResponseKind::{
            Accepted, Cancelled, Clicked, Delivered, Expired, Failed, Ignored, Rejected, Seen, Sent,
        };
        self.present_target(response, target, turn.now);
        let offer = &target.subject.offer;
        match response.kind {
            Accepted | Rejected | Ignored => {
                let answered = self.decision_answered(response, target);
                let plan = answered.and_then(|decision| self.plans.presented_by(decision, offer));
                let plan = plan.map(|plan| Name::clone(&plan.instance));
                let is_same_plan = |one: &PresentedOffer| {
                    one.first.plan.as_ref().is_some_and(|told| Some(&told.instance) == plan.as_ref())
                };
                let is_answered = |one: &PresentedOffer| one.first.offer == *offer || is_same_plan(one);
                if self.standing.presented(turn.now).any(is_answered) {
                    self.standing.end(is_answered);
                }
            }
            Failed | Expired | Cancelled => {
                let contact = target.contact.as_ref().and_then(|id| self.contacts.get(id));
                let gone =
                    contact.filter(|contact| !contact.holds_slot()).map(|one| Name::clone(&one.channel));
                if let Some(channel) = gone.filter(|_| self.standing.has_presented(offer)) {
                    self.standing.take_back(offer, &channel);
                }
            }
            Sent | Delivered | Seen | Clicked => {
                if let Some((told, was_sent)) = self.presented_by(response, target, turn) {
                    self.standing.mark_presented(told, was_sent, turn.now);
                }
            }
        }
    }

    /// A message may have reached its gateway, though nobody knows: the customer may have it.
    pub(super) fn record_maybe_presented(&mut self, contact_id: &str, at: Timestamp, turn: Turn<'_>) {
        let Some(contact) = self.contacts.get(contact_id) else { return };
        let subject = Subject::from(contact);
        let target = ResponseTarget { contact: Some(contact_id.to_owned()), subject };
        self.record_presentation(&Response::to_contact(contact_id, ResponseKind::Sent, at), &target, turn);
    }

    /// The offer as presented; `None`: not presented, already recorded, answered or expired.
    fn presented_by(
        &self,
        response: &Response,
        target: &ResponseTarget,
        turn: Turn<'_>,
    ) -> Option<(PresentedOffer, bool)> {
        let (offer, playbook) = (&target.subject.offer, &turn.active.playbook);
        let by = self.channel_presentation(response, target, turn)?;
        let mut known = self.standing.presented(turn.now).filter(|one| one.first.offer == *offer);
        if known.any(|one| one.presented_by(&by.telling.channel).is_some_and(|at| at >= by.telling.at)) {
            return None;
        }
        let time = self.response_window(response, target, playbook)?;
        let plan = self.plans.presented_by(&by.decision_id, offer).cloned();
        let until = plan.as_ref().map_or(time.until, |plan| time.until.min(plan.accept_until));
        if turn.now >= until || self.has_answered(offer, time.from) {
            return None;
        }
        let instance = |one: &StandingOffer| one.plan.as_ref().map(|plan| Name::clone(&plan.instance));
        let told_instance = plan.as_ref().map(|plan| Name::clone(&plan.instance));
        let is_repeated = |one: &&StandingOffer| {
            one.offer == *offer && one.at <= time.from && instance(one) == told_instance
        };
        let first = match self.standing.iter().find(is_repeated) {
            Some(first) => StandingOffer { expires_at: until, ..first.clone() },
            None => StandingOffer {
                decision_id: by.decision_id,
                offer: Name::clone(offer),
                at: time.from,
                expires_at: until,
                channel: Name::clone(&by.telling.channel),
                playbook: Name::clone(&playbook.id),
                asked_purpose: None,
                moment_mark: 0,
                arm: Arm::Optimised,
                shown_probability: 1.0,
                plan,
            },
        };
        let price = playbook.offer(offer).and_then(|offer| offer.price).filter(|_| first.plan.is_none());
        let told =
            PresentedOffer { first, presentations: vec![by.telling], price, holds_unit: by.holds_unit };
        Some((told, by.was_sent))
    }

    /// Who presented it, when and where.
    fn channel_presentation(
        &self,
        response: &Response,
        target: &ResponseTarget,
        turn: Turn<'_>,
    ) -> Option<PresentationSource> {
        let read_out =
            |channel: &Name| response.kind == ResponseKind::Seen && matches!(&**channel, "desk" | "ivr");
        let at = response.at.unwrap_or(turn.now).min(turn.now);
        let Some(contact) = target.contact.as_ref().and_then(|id| self.contacts.get(id)) else {
            let channel = self.presentation(response)?.channel;
            let decision_id = response.decision_id.clone()?;
            return read_out(&channel).then_some(PresentationSource {
                decision_id,
                telling: ChannelPresentation { channel, at },
                was_sent: false,
                holds_unit: false,
            });
        };
        let was_sent = contact.direction == Direction::Outbound;
        let is_presented = !contact.decision_id.is_empty()
            && contact.holds_slot()
            && contact.answer().is_none()
            && (was_sent || read_out(&contact.channel));
        is_presented.then(|| PresentationSource {
            decision_id: contact.decision_id.clone(),
            telling: ChannelPresentation {
                channel: Name::clone(&contact.channel),
                at: contact.sent_at.filter(|_| was_sent).unwrap_or(at),
            },
            was_sent,
            holds_unit: contact.units_held().next().is_some(),
        })
    }

    /// Whether the customer, or an agent for them, answered the offer after this moment, wherever that was.
    fn has_answered(&self, offer: &str, after: Timestamp) -> bool {
        let answers = [ResponseKind::Accepted, ResponseKind::Rejected, ResponseKind::Ignored];
        let by = [ResponseBy::Customer, ResponseBy::Agent];
        answers
            .iter()
            .any(|kind| by.iter().any(|by| self.refusals.received_after(after, (*kind, *by), offer)))
    }
}
