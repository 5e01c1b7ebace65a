//! Decides whether a queued message is sent, waits or is abandoned. Changes nothing; [`super::send_and_retry`] acts on the verdict.
//!
//! The order of the checks decides which reason is reported. What ends a message comes before what only delays it, or a message that
//! can never leave would be listed as waiting until it expires.

use crate::inputs::Turn;
use crate::policy::blocklists::retry_after_ms;
use crate::policy::clearance::send_objections;
use crate::policy::holds::find_blocking_hold;
use crate::policy::quiet_hours::Delay;
use crate::sending::at_most_once;
use crate::sending::deferral::deferring_quiet_hours;
use crate::state::{Contact, ContactState, Customer, JourneyRef, NotSentCode, WaitReason, WaitingMessage};
use playbook::base::hold::Hold;
use playbook::{Adapter, Timestamp};

pub(super) enum Verdict<'t> {
    /// As soon as its channel admits it.
    Send(&'t Adapter),
    /// It is checked again at this time.
    Wait(WaitReason, Timestamp),
    /// It polls for the release of this hold.
    Pause(&'t Hold),
    /// Quiet hours have begun.
    Defer(Delay),
    Abandon(NotSentCode<'static>, String),
    /// A receipt has arrived before the adapter's result, and has given its contact this state.
    Reported(ContactState),
}

impl Customer {
    /// Whether an exit event has come for a message that has outlived its instance, because it is retried or was resent.
    pub(super) fn is_message_overtaken(&self, contact_id: &str, turn: Turn<'_>) -> bool {
        let sender = self.outbox.draft(contact_id).and_then(|draft| draft.step.as_ref()?.instance.as_ref());
        sender.is_some_and(|sender| {
            let journey = turn.active.playbook.journeys.get(&sender.journey);
            self.journeys.running().all(|instance| JourneyRef::from(instance) != *sender)
                && journey.is_some_and(|journey| {
                    self.journeys.is_overtaken(journey, sender.key.as_ref(), sender.entered_at, turn.now)
                })
        })
    }

    /// `is_cleared` says that this turn's decision has already applied the contact policy.
    pub(super) fn judge_message<'t>(
        &self,
        message: &WaitingMessage,
        contact: &Contact,
        is_cleared: bool,
        turn: Turn<'t>,
    ) -> Verdict<'t> {
        if let Some(ending) = find_ending(message, contact, turn) {
            return ending;
        }
        if self.is_message_overtaken(&contact.id, turn) {
            let detail = "an exit condition of its journey was met".to_owned();
            return Verdict::Abandon(NotSentCode::JourneyExited, detail);
        }
        if !is_cleared && let Some(objection) = self.judge_by_policy(contact, turn) {
            return objection;
        }

        let playbook = &turn.active.playbook;
        if let Some(hold) = find_blocking_hold(contact, self, playbook, &turn.active.holds) {
            return Verdict::Pause(hold);
        }
        let Some(adapter) = playbook.adapter(&contact.channel) else {
            let detail = format!("channel {} has no adapter any more", contact.channel);
            return Verdict::Abandon(NotSentCode::NoAdapter, detail);
        };

        match self.question_gap_end(contact, turn) {
            // A retry of a message that may have arrived asks nothing new.
            Some(until) if !message.is_doubtful() => Verdict::Wait(WaitReason::QuestionGap, until),
            _ => Verdict::Send(adapter),
        }
    }

    /// `None` if the contact policy and the blocklists allow the message now.
    fn judge_by_policy(&self, contact: &Contact, turn: Turn<'_>) -> Option<Verdict<'static>> {
        let mut objections = send_objections(contact, self, &turn.active.playbook, turn.now);
        objections.extend(self.sale_objection(contact, turn));
        if let Some(objection) = self.address_objection(contact, turn) {
            match retry_after_ms(objection.code) {
                None => objections.push(objection),
                Some(after_ms) if objections.is_empty() => {
                    return Some(Verdict::Wait(WaitReason::Blocklist, turn.now.plus_ms(after_ms)));
                }
                Some(_) => {}
            }
        }

        if let Some(delay) = deferring_quiet_hours(&objections, contact, self, turn) {
            return Some(Verdict::Defer(delay));
        }
        let first = objections.into_iter().next()?;
        Some(Verdict::Abandon(first.code.into(), first.detail))
    }
}

/// What ends the message, whatever the contact policy says.
fn find_ending(message: &WaitingMessage, contact: &Contact, turn: Turn<'_>) -> Option<Verdict<'static>> {
    let state = contact.state(turn.now);
    if !matches!(state, ContactState::Reserved | ContactState::Expired) {
        return Some(Verdict::Reported(state));
    }

    if message.is_doubtful() && at_most_once::applies(&turn.active.playbook, &contact.channel) {
        let detail = at_most_once::detail(message.last_error.as_deref());
        return Some(Verdict::Abandon(NotSentCode::Doubtful, detail));
    }

    let deadline = message.run().and_then(|run| turn.active.holds.deadline(run));
    if let Some(cancellation) = deadline.and_then(|deadline| deadline.cancellation.as_ref()) {
        return Some(Verdict::Abandon(NotSentCode::RunEnded, cancellation.reason.to_string()));
    }

    (turn.now >= message.give_up_at).then(|| {
        let last_error = message.description().unwrap_or("no response was received".into());
        Verdict::Abandon(NotSentCode::Expired, format!("it was not sent in time; {last_error}"))
    })
}
