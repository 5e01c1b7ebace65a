//! Text replies: STOP withdraws consent, START restores it, and other words answer a question. Every reply is also an event.
//!
//! The playbook defines the keywords ([`playbook::replies`]).

mod opt_out;
mod owner;
mod sales;

use crate::conversation::ConversationMut;
use crate::conversation::respond::ResponseError;
use crate::effects::Effects;
use crate::inputs::event::check_timestamp;
use crate::inputs::{Event, Response, TextReply, Turn, idempotency};
use crate::journeys::question::GivenAnswer;
use crate::offers::response_window::REPEATED;
use crate::rendering::localiser::text_of;
use crate::state::{Contact, ContactEntry, Customer, FingerprintMatch, IdHash};
use owner::{Owner, OwnerKind};
use playbook::base::case_folding::is_same_name;
use playbook::base::command_error::CommandError;
use playbook::base::decision_request::Direction;
use playbook::base::limits::FUTURE_MAX_MS;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::base::word::InternedStr;
use playbook::lawful::is_service;
use playbook::replies::{REPLY_EVENT, ReplyIntent};
use playbook::{Name, Playbook, Value};

/// The event source of replies, which is part of their deduplication key.
const EVENT_SOURCE: &str = "reply";
/// A STOP refers to the channel's last message within this time, and `claims_replies` lasts as long. Offers and answers have no such
/// limit; their own deadlines decide whether a reply counts.
const LOOKBACK_MS: i64 = 14 * DAY_MS;

/// A processed reply, with the work that it leaves to the caller.
pub(crate) struct ReceivedText {
    pub outcome: TextOutcome,
    pub event: Option<Event>,
    /// To be followed after the event, which would otherwise also end a wait that the answer leads to.
    pub answer: Option<GivenAnswer>,
}

impl ConversationMut<'_> {
    /// Processes a reply, once per id.
    pub(crate) fn on_text(
        &mut self,
        text: &TextReply,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<ReceivedText, CommandError> {
        let playbook = &turn.active.playbook;
        let text =
            &TextReply { channel: playbook.vocabulary.channels.canonical(&text.channel), ..text.clone() };
        let language = text.language.clone().or_else(|| self.language(playbook));
        let reply = playbook.replies.parse(&text.text, language.as_deref());
        let matched = self.is_known();

        // A STOP counts whatever its time.
        let at = text.at.unwrap_or(turn.now);
        let at = match check_timestamp("at", at, turn.now) {
            Ok(()) => at,
            Err(_) if reply.intent == ReplyIntent::Stop => turn.now,
            Err(refusal) => return Err(refusal),
        };

        self.as_journeys().migrate_open_questions(turn, effects);
        let owner = self.find_owner(text, &reply, at, turn);
        let step_contact = owner.as_ref().filter(|owner| owner.is_step()).map(|owner| &owner.contact);
        let meaning = match (reply.intent, step_contact) {
            (ReplyIntent::Unknown, Some(_)) => ReplyIntent::Answer,
            // After a later message, CANCEL may as well mean that one, so it also opts out.
            (ReplyIntent::Stop, Some(contact)) if self.is_latest_in_channel(contact, text, at) => {
                ReplyIntent::Answer
            }
            (intent, _) => intent,
        };

        let hash = IdHash::response(&format!("text\n{}", text.reply_id));
        let fingerprint = idempotency::text_fingerprint(text);
        let is_seen = self.recent.contains_response(hash);
        let fingerprint_match = self.recent.compare_fingerprint(hash, fingerprint);
        let is_repeated = match (fingerprint_match, meaning) {
            (FingerprintMatch::Same, _) => true,
            (FingerprintMatch::Unknown, ReplyIntent::Stop) => self.stopped_at(text).is_some(),
            (FingerprintMatch::Unknown, _) => true,
            (FingerprintMatch::Different, _) => false,
        };

        let explicit_contact = text.contact_id.as_ref().and_then(|id| self.contacts.get(id)).cloned();
        let question = owner.as_ref().filter(|_| meaning != ReplyIntent::Stop);
        let is_claimed = question.is_some_and(|owner| !matches!(owner.kind, OwnerKind::Offer));
        let contact = explicit_contact
            .clone()
            .or_else(|| question.map(|owner| owner.contact.clone()))
            .or_else(|| self.find_replied_contact(text, meaning, at));
        let address = self.sender_address(text, contact.as_ref(), turn);

        if is_seen && is_repeated {
            // The first call may have failed after its turn, before it added the address to the suppression list.
            let is_still_stopped =
                self.stopped_at(text).is_some_and(|at| !self.consents.starts().any(|start| start > at));
            let result = TextOutcome {
                address: if meaning == ReplyIntent::Stop && is_still_stopped { address } else { None },
                code: Some(REPEATED),
                detail: Some("received before".to_owned()),
                ..TextOutcome::new(meaning, matched)
            };
            return Ok(ReceivedText { outcome: result, event: None, answer: None });
        }

        // A STOP applies even if its id was already used.
        if is_seen && meaning != ReplyIntent::Stop {
            return Err(idempotency::id_taken("reply_id", &text.reply_id));
        }
        if let Some(id) = &text.contact_id
            && explicit_contact.is_none()
            && meaning != ReplyIntent::Stop
        {
            return Err(CommandError::new("unknown_contact", format!("this customer has no contact {id}")));
        }

        // A STOP or NO applies to every contact that it could refer to.
        let others = match (&explicit_contact, &contact) {
            (None, Some(contact))
                if !is_claimed && matches!(meaning, ReplyIntent::Stop | ReplyIntent::No) =>
            {
                self.other_reply_candidates(text, meaning, at, contact)
            }
            _ => Vec::new(),
        };

        self.recent_mut().record_response(hash, turn.now);
        self.recent_mut().record_fingerprint(hash, fingerprint, turn.now);
        effects.changed = true;

        let contact_id = contact.as_ref().map(|contact| contact.id.clone());
        let detail =
            is_seen.then(|| format!("reply_id {} was used before; a STOP still counts", text.reply_id));
        let mut result = TextOutcome { contact_id, detail, ..TextOutcome::new(meaning, matched) };
        let step_owner = owner.filter(Owner::is_step);
        match meaning {
            ReplyIntent::Stop => {
                let channels = self.other_channels_to(address.as_deref(), &text.channel, turn);
                // A reply to a short code may answer a message that another channel sent with an alphanumeric sender id.
                result.contact_id =
                    result.contact_id.take().or_else(|| self.last_contact_on(&channels, text, at));
                let purpose = contact.as_ref().map(|contact| &contact.purpose);
                let others = others.iter().filter(|other| Some(&other.purpose) != purpose).map(Some);
                let same_channel = others.chain([contact.as_ref()]).map(|contact| (&text.channel, contact));
                for scope in channels.iter().map(|channel| (channel, None)).chain(same_channel) {
                    self.apply_stop(text, scope, at, turn, &mut result, effects);
                }
                if !self.is_followed_by_start(at, turn.now) {
                    result.address = address;
                }
            }
            ReplyIntent::Start => {
                let channels = self.other_channels_to(address.as_deref(), &text.channel, turn);
                self.apply_start(text, &channels, at, turn, &mut result, effects);
                if !self.consents.has_stop_after(at) {
                    result.address = address;
                }
            }
            _ if step_owner.is_some() => {}
            ReplyIntent::Yes => {
                let kind = ResponseKind::Accepted;
                self.respond_to_offer(kind, contact.as_ref(), at, turn, &mut result, effects);
            }
            ReplyIntent::No => {
                let kind = ResponseKind::Rejected;
                self.respond_to_offer(kind, contact.as_ref(), at, turn, &mut result, effects);
                for other in &others {
                    let mut other_result = result.clone();
                    self.respond_to_offer(kind, Some(other), at, turn, &mut other_result, effects);
                    if other_result.applied {
                        result = other_result;
                    }
                }
            }
            ReplyIntent::Unknown | ReplyIntent::Answer => {
                result.detail = Some("it contains no known keyword; no response was recorded".into());
            }
        }

        let is_service_question = step_owner.as_ref().is_some_and(|owner| is_service(&owner.contact.purpose));
        let answer = step_owner
            .and_then(|owner| self.answer_step(owner, (text, &reply), at, turn, &mut result, effects));

        if meaning == ReplyIntent::Yes
            && !is_service_question
            && let Some(contact) = &contact
            && let Some(code) = result.code
            && let Some(refusal_text) = playbook.replies.refusal_text(&text.text, language.as_deref())
        {
            self.send_refusal_text(refusal_text, code, contact, turn, effects);
        }
        let event = self.reply_event(text, meaning, contact.as_ref(), at, turn);
        Ok(ReceivedText { outcome: result, event, answer })
    }

    fn respond_to_offer(
        &mut self,
        kind: ResponseKind,
        contact: Option<&Contact>,
        at: Timestamp,
        turn: Turn<'_>,
        result: &mut TextOutcome,
        effects: &mut Effects,
    ) {
        let Some(contact) = contact.filter(|contact| !contact.decision_id.is_empty()) else {
            result.code = Some("no_offer");
            result.detail = Some("it answers no offer that this channel has sent".into());
            return;
        };
        match self.respond(&Response::to_contact(&contact.id, kind, at), None, turn, effects) {
            Ok(response) => {
                (result.applied, result.code, result.detail) =
                    (response.applied, response.code, response.detail);
            }
            Err(ResponseError::Refused(refusal)) => {
                (result.code, result.detail) = (Some(refusal.code), Some(refusal.detail));
            }
            Err(ResponseError::DecisionNotRemembered(_)) => unreachable!("the response names a contact"),
        }
    }
}

/// A message that a reply may refer to.
struct Repliable<'a> {
    contact: ContactEntry<'a>,
    presented_at: Timestamp,
}

impl Customer {
    /// The channel's latest contact that a reply may refer to. YES and NO need an offer. A message without a gateway result qualifies,
    /// since it may have arrived.
    fn find_replied_contact(&self, text: &TextReply, meaning: ReplyIntent, at: Timestamp) -> Option<Contact> {
        let candidates = self.reply_candidates(text, meaning, at);
        // For STOP, prefer a message that was definitely sent.
        let rank = |candidate: &Repliable<'_>| {
            (
                meaning != ReplyIntent::Stop || candidate.contact.progress.sent_at.is_some(),
                candidate.presented_at,
            )
        };
        let highest = candidates.iter().map(rank).max()?;
        let tied = candidates.iter().filter(|candidate| rank(candidate) == highest);
        tied.map(|candidate| candidate.contact.to_contact()).max_by(|a, b| a.id.cmp(&b.id))
    }

    /// The other contacts that a reply could refer to: the last one definitely sent, and any that may have been sent after it.
    fn other_reply_candidates(
        &self,
        text: &TextReply,
        meaning: ReplyIntent,
        at: Timestamp,
        replied_contact: &Contact,
    ) -> Vec<Contact> {
        let candidates = self.reply_candidates(text, meaning, at);
        let last = candidates.iter().filter_map(|candidate| candidate.contact.progress.sent_at).max();
        let may_be_last = |contact: &ContactEntry<'_>| match contact.progress.sent_at {
            Some(sent_at) => Some(sent_at) == last,
            None => last.is_none_or(|last| contact.progress.span().1 >= last),
        };
        candidates
            .into_iter()
            .map(|candidate| candidate.contact)
            .filter(|contact| may_be_last(contact) && !contact.has_id(&replied_contact.id))
            .map(ContactEntry::to_contact)
            .collect()
    }

    fn reply_candidates(&self, text: &TextReply, meaning: ReplyIntent, at: Timestamp) -> Vec<Repliable<'_>> {
        let mut candidates = self.repliable_messages(text, at);
        if matches!(meaning, ReplyIntent::Yes | ReplyIntent::No) {
            candidates.retain(|candidate| !candidate.contact.subject.decision_id.is_empty());
        } else {
            candidates.retain(|candidate| at.since_ms(candidate.presented_at) <= LOOKBACK_MS);
        }
        candidates
    }

    /// The messages that the customer may have had, in the reply's channel, at this time. There may be thousands, so they stay packed.
    fn repliable_messages(&self, text: &TextReply, at: Timestamp) -> Vec<Repliable<'_>> {
        let (channel, line) = (Name::clone(&text.channel), text.line.clone());
        let in_channel = self.contacts.filter_by_subject(move |contact| {
            let same_line = contact.line.is_none() || line.is_none() || contact.line == line;
            is_same_name(&contact.channel, &channel) && contact.direction == Direction::Outbound && same_line
        });

        let messages = in_channel.filter(|contact| contact.progress.holds_slot()).filter_map(|contact| {
            let presented_at =
                contact.progress.sent_at.or_else(|| self.presented_at(&contact.to_contact()))?;
            Some(Repliable { contact, presented_at })
        });
        // Allow for gateway clock skew.
        messages.filter(|message| message.presented_at.since_ms(at) <= FUTURE_MAX_MS).collect()
    }

    /// The reply as an event, for journeys and tags. `None` if the playbook does not declare the type.
    fn reply_event(
        &self,
        text: &TextReply,
        meaning: ReplyIntent,
        contact: Option<&Contact>,
        at: Timestamp,
        turn: Turn<'_>,
    ) -> Option<Event> {
        if !turn.active.playbook.events.contains_key(REPLY_EVENT) {
            return None;
        }
        // A STOP that reuses an id must not be dropped as a duplicate.
        let is_used = self.recent.contains_event(IdHash::event(EVENT_SOURCE, &text.reply_id));
        let id =
            if is_used { format!("{} {}", text.reply_id, meaning.as_str()) } else { text.reply_id.clone() };
        Some(Event {
            id: id.into(),
            source: EVENT_SOURCE.into(),
            kind: REPLY_EVENT.into(),
            at: Some(at),
            data: reply_data(text, meaning, contact),
        })
    }

    /// The customer's language, from the playbook's language tag.
    fn language(&self, playbook: &Playbook) -> Option<Name> {
        let tag = playbook.languages.tag?;
        text_of(playbook, tag, &self.tags.get(tag)?.value).map(Name::from)
    }
}

/// The fields of a reply's event.
fn reply_data(text: &TextReply, meaning: ReplyIntent, contact: Option<&Contact>) -> Value {
    let offer = contact.map_or("", |contact| &contact.offer);
    let fields =
        [("channel", &*text.channel), ("text", &text.text), ("means", meaning.as_str()), ("offer", offer)];
    Value::Map(
        fields.into_iter().map(|(name, text)| (name.to_owned(), Value::Text(text.to_owned()))).collect(),
    )
}

/// The result of processing a text reply.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct TextOutcome {
    #[serde(rename = "means")]
    pub meaning: ReplyIntent,
    /// Whether the reply changed a consent, recorded a response or answered a step.
    pub applied: bool,
    /// The contact that it answers.
    pub contact_id: Option<String>,
    /// The purpose and channel for which consent was withdrawn.
    pub withdrawn: Option<(Name, Name)>,
    /// Whether it was also applied as an event.
    #[serde(rename = "kept")]
    pub is_event_applied: bool,
    /// Why nothing was applied: `repeated`, `expired` or `no_offer`.
    #[serde(default, deserialize_with = "playbook::base::word::deserialize_interned_option")]
    pub code: Option<InternedStr>,
    /// A human-readable form of `code`.
    pub detail: Option<String>,
    /// The purposes and channels for which START restored consent. `None` for other replies.
    #[serde(rename = "given_back", default)]
    pub restored: Option<Vec<(Name, Name)>>,
    /// Whether the customer was known before ([`Customer::is_known`]).
    pub matched: bool,
    /// The address that this STOP suppresses or this START releases; `None`: it is unknown, or a later text has superseded this one.
    pub address: Option<String>,
}

impl TextOutcome {
    /// An outcome without any effect yet.
    pub fn new(meaning: ReplyIntent, matched: bool) -> Self {
        TextOutcome {
            meaning,
            matched,
            address: None,
            applied: false,
            contact_id: None,
            withdrawn: None,
            is_event_applied: false,
            code: None,
            detail: None,
            restored: (meaning == ReplyIntent::Start).then(Vec::new),
        }
    }
}
