//! Finds the question that owns a reply: the latest one in its channel that understands it.
//!
//! A closed question still owns its replies, so that a repeated YES can't reach an older offer.

use super::{LOOKBACK_MS, TextOutcome, reply_data};
use crate::conversation::ConversationMut;
use crate::effects::Effects;
use crate::inputs::{TextReply, Turn};
use crate::journeys::question::GivenAnswer;
use crate::offers::response_window::{EXPIRED, REPEATED};
use crate::sending::deferral::questions::is_accepted_by_yes;
use crate::state::{Contact, Customer, IdHash};
use playbook::base::response::ResponseKind;
use playbook::base::sort::SharedSort;
use playbook::journeys::StepTarget;
use playbook::replies::ReplyIntent;
use playbook::replies::question::{Answer, ParsedReply, Question};
use playbook::{Name, TagNumber, Timestamp};

/// The question that a reply belongs to.
pub(super) struct Owner {
    pub contact: Contact,
    pub kind: OwnerKind,
}

pub(super) enum OwnerKind {
    Offer,
    /// A message that takes a YES or NO, but has no answer for it.
    Claim,
    /// A step that waits for the reply, with the instance's version and next step.
    OpenStep {
        version: Name,
        then: StepTarget,
        tag: Option<TagNumber>,
    },
    /// A step that would have taken the reply.
    ClosedStep,
}

impl Owner {
    pub fn is_step(&self) -> bool {
        matches!(self.kind, OwnerKind::OpenStep { .. } | OwnerKind::ClosedStep)
    }
}

impl ConversationMut<'_> {
    /// Records a reply to a step's question. Returns it as an answer if the question is open.
    pub(super) fn answer_step(
        &mut self,
        Owner { contact, kind }: Owner,
        (text, reply): (&TextReply, &ParsedReply<'_>),
        at: Timestamp,
        turn: Turn<'_>,
        result: &mut TextOutcome,
        effects: &mut Effects,
    ) -> Option<GivenAnswer> {
        let answered = answered_hash(&contact);
        let OwnerKind::OpenStep { version, then, tag } = kind else {
            let (code, detail) = if self.recent.contains_response(answered) {
                (REPEATED, "its question has been answered")
            } else {
                (EXPIRED, "its question is closed")
            };
            (result.code, result.detail) = (Some(code), Some(detail.to_owned()));
            return None;
        };

        self.recent_mut().record_response(answered, turn.now);
        self.as_sending().record_contact_status(&contact.id, ResponseKind::Seen, at, turn, effects);
        result.applied = true;

        // Later steps read `7!` as 7.
        let written = reply.number.map_or_else(|| text.text.clone(), |number| number.to_string());
        let data = reply_data(&TextReply { text: written, ..text.clone() }, result.meaning, Some(&contact));

        let playbook = &turn.active.playbook;
        let tag = tag.and_then(|number| playbook.tags.get(&playbook.current_number(number)));
        let stored = tag
            .and_then(|tag| Some((tag.number, reply.to_tag_value(&text.text, tag, &playbook.dictionary)?)));
        Some(GivenAnswer { contact_id: contact.id, version, then, at, data, stored })
    }
}

impl Customer {
    /// A reply that names its contact belongs to no other. An opt-out has an owner only if an open step asks for its word.
    pub(super) fn find_owner(
        &self,
        text: &TextReply,
        reply: &ParsedReply<'_>,
        at: Timestamp,
        turn: Turn<'_>,
    ) -> Option<Owner> {
        // Only a step's question takes other words. Testing that first spares unpacking every message.
        let is_question = |contact: &Contact| !self.asking_steps(contact, turn).is_empty();
        if !reply.is_yes_or_no() && self.contacts.filter_by_subject(is_question).next().is_none() {
            return None;
        }

        let named = text.contact_id.as_ref().and_then(|id| self.contacts.get(id)).cloned();
        let repliable = text.contact_id.is_none().then(|| self.repliable_contacts(text, at));
        let mut candidates = named.into_iter().chain(repliable.into_iter().flatten()).peekable();
        let latest = candidates.peek()?.clone();

        let listing = candidates
            .find_map(|contact| Some(Owner { kind: self.claim_reply(&contact, reply, at, turn)?, contact }));
        let owner = listing.or_else(|| {
            let kind = self.open_step(&latest, &|question| question.find_default_answer(reply), turn)?;
            Some(Owner { contact: latest, kind })
        })?;

        let is_open = matches!(owner.kind, OwnerKind::OpenStep { .. });
        (is_open || reply.intent != ReplyIntent::Stop).then_some(owner)
    }

    /// Whether the channel has sent nothing since this contact.
    pub(super) fn is_latest_in_channel(&self, contact: &Contact, text: &TextReply, at: Timestamp) -> bool {
        self.repliable_contacts(text, at).next().is_some_and(|latest| latest.id == contact.id)
    }

    /// The messages that the customer may have had when replying, latest first. Of simultaneous ones, an open question comes first, and an
    /// offer last. Each is unpacked when it is reached.
    fn repliable_contacts(&self, text: &TextReply, at: Timestamp) -> impl Iterator<Item = Contact> + use<'_> {
        let mut messages = self.repliable_messages(text, at);
        messages.shared_sort_by_key(|message| message.presented_at);

        let take_latest = move || {
            let latest = messages.last()?.presented_at;
            let simultaneous =
                messages.drain(messages.partition_point(|message| message.presented_at < latest)..);
            let mut contacts = Vec::from_iter(simultaneous.map(|message| message.contact.to_contact()));
            contacts.shared_sort_by_key(|contact| {
                let is_open = self.journeys.awaiting_answer_to(&contact.id).is_some();
                std::cmp::Reverse((is_open, contact.decision_id.is_empty(), contact.id.clone()))
            });
            Some(contacts)
        };
        std::iter::from_fn(take_latest).flatten()
    }

    /// How the contact takes the reply; `None` if it does not understand it.
    fn claim_reply(
        &self,
        contact: &Contact,
        reply: &ParsedReply<'_>,
        at: Timestamp,
        turn: Turn<'_>,
    ) -> Option<OwnerKind> {
        if !contact.decision_id.is_empty() {
            let understands = match reply.intent {
                ReplyIntent::Yes => is_accepted_by_yes(contact, turn),
                intent => intent == ReplyIntent::No,
            };
            return understands.then_some(OwnerKind::Offer);
        }

        if let Some(open) = self.open_step(contact, &|question| question.find_answer(reply), turn) {
            return Some(open);
        }
        let steps = self.asking_steps(contact, turn);
        let questions = || steps.iter().flat_map(|(_, step)| &step.question);
        // The step may have left the playbook since its answer.
        let was_answered = steps.is_empty() && self.recent.contains_response(answered_hash(contact));
        if was_answered && reply.is_yes_or_no()
            || questions().any(|question| question.find_answer(reply).is_some())
        {
            return Some(OwnerKind::ClosedStep);
        }

        // A NO to a question that lists only YES must not reject an older offer.
        let is_claiming = steps.iter().any(|(_, step)| step.claims_replies)
            || questions().any(|question| question.lists_yes(&turn.active.playbook.replies));
        let is_recent = self.presented_at(contact).is_some_and(|sent_at| at.since_ms(sent_at) <= LOOKBACK_MS);
        if !(reply.is_yes_or_no() && is_claiming && is_recent) {
            return None;
        }
        let default = self.open_step(contact, &|question| question.find_default_answer(reply), turn);
        Some(default.unwrap_or(OwnerKind::Claim))
    }

    /// Where the selected answer leads the instance that waits for it. The active playbook supplies the text, so its answers also count if
    /// the instance's version has their step.
    fn open_step(
        &self,
        contact: &Contact,
        select: &dyn Fn(&Question) -> Option<&Answer>,
        turn: Turn<'_>,
    ) -> Option<OwnerKind> {
        let instance = self.journeys.awaiting_answer_to(&contact.id)?;
        let followed = turn.active.journey(&instance.journey, &instance.version)?;
        let mut steps = self.asking_steps(contact, turn);
        steps.shared_sort_by_key(|(journey, _)| journey.version != followed.version);

        steps.into_iter().find_map(|(journey, step)| {
            let answer = select(step.question.as_ref()?)?;
            let then = match answer.then {
                Some(ix) => Some(followed.steps.iter().position(|step| step.id == journey.steps[ix].id)?),
                None => None,
            };
            Some(OwnerKind::OpenStep { version: Name::clone(&instance.version), then, tag: answer.tag })
        })
    }
}

/// Marks a question as answered, for as long as the ids of calls are remembered.
fn answered_hash(question: &Contact) -> IdHash {
    IdHash::response(&format!("answered\n{}", question.id))
}
