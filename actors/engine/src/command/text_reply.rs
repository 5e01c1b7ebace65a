//! Text replies: STOP withdraws consent, START restores it, YES and NO answer the last offer. Every reply is also an event.
//!
//! The playbook defines the keywords ([`playbook::replies`]).

mod opt_out;

use crate::command::event::{Event, EventOutcome};
use crate::command::outcome::{Outcome, Turn};
use crate::command::respond::Response;
use crate::command::response_window::REPEATED;
use crate::command::tags::plausible_time;
use crate::command::{Reply, repeats};
use crate::customer::Customer;
use crate::customer::contact_history::Contact;
use crate::customer::dedupe::{IdHash, UsedFor};
use playbook::base::decision_request::Direction;
use playbook::base::limits::FUTURE_MAX_MS;
use playbook::base::response::ResponseKind;
use playbook::base::spelling::is_same_word;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::base::value::{Name, Value};
use playbook::base::word::Word;
use playbook::replies::Meaning;
use playbook::{Playbook, TagValue};

/// The event type of replies, if the playbook declares it.
pub const REPLY_EVENT: &str = "rapport.reply";
/// Who sends these events, as far as their identity goes.
const EVENT_SOURCE: &str = "reply";
/// STOP is about the last message of its channel that is not older than this: two weeks. A later YES or NO still answers the
/// last offer: whether it counts is the offer's to say.
const ANSWERS_FOR_MS: i64 = 14 * DAY_MS;

impl Customer {
    /// Processes a reply, once per id.
    pub(super) fn on_text(&mut self, text: &TextReply, turn: Turn<'_>) -> Outcome {
        let playbook = &turn.active.playbook;
        let text = &TextReply { channel: playbook.vocabulary.channels.spelt(&text.channel), ..text.clone() };
        let language = text.language.clone().or_else(|| self.language(playbook));
        let means = playbook.replies.meaning(&text.text, language.as_deref());
        let (at, matched) = (text.at.unwrap_or(turn.now), self.is_known());
        let at = match plausible_time("at", at, turn.now) {
            Ok(()) => at,
            Err(_) if means == Meaning::Stop => turn.now,
            Err(refusal) => return Outcome::unchanged(Reply::Refused(refusal)),
        };
        let (hash, written) =
            (IdHash::response(&format!("text\n{}", text.reply_id)), repeats::text_fingerprint(text));
        let is_known = self.recent.knows_response(hash);
        let used_for = self.recent.used_for(hash, written);
        let is_repeated = match (used_for, means) {
            (UsedFor::Same, _) => true,
            (UsedFor::Unknown, Meaning::Stop) => self.stopped_at(text).is_some(),
            (UsedFor::Unknown, _) => true,
            (UsedFor::Other, _) => false,
        };
        let named = text.contact_id.as_ref().and_then(|id| self.contacts.get(id)).cloned();
        let contact = named.clone().or_else(|| self.answered(text, means, at));
        let address = self.sender_address(text, contact.as_ref(), turn);
        if is_known && is_repeated {
            // The first call may have failed after its turn, before it listed the address.
            let stands = self.stopped_at(text).is_some_and(|at| !self.consents.has_start_after(at));
            let heard = TextOutcome {
                address: address.filter(|_| means == Meaning::Stop && stands),
                code: Some(REPEATED),
                detail: Some("received before".to_owned()),
                ..TextOutcome::nothing(means, matched)
            };
            return Outcome::unchanged(Reply::TextReceived(heard));
        }
        // A STOP counts whatever its id was used for.
        if is_known && means != Meaning::Stop {
            return repeats::id_taken("reply_id", &text.reply_id);
        }
        if let Some(id) = text.contact_id.as_ref().filter(|_| named.is_none() && means != Meaning::Stop) {
            return Outcome::refused("unknown_contact", format!("this customer has no contact {id}"));
        }
        // A refusal counts for everything that it may have meant.
        let others = match (&named, &contact) {
            (None, Some(contact)) => self.others_meant(text, means, at, contact),
            _ => Vec::new(),
        };
        self.recent.record_response(hash, turn.now);
        self.recent.record_contents(hash, written, turn.now);
        let mut outcome = Outcome::changed(Reply::TimerFired { next_at: None });
        let contact_id = contact.as_ref().map(|contact| contact.id.clone());
        let detail =
            is_known.then(|| format!("reply_id {} was used before; a STOP still counts", text.reply_id));
        let mut heard = TextOutcome { contact_id, detail, ..TextOutcome::nothing(means, matched) };
        match means {
            Meaning::Stop => {
                let channels = self.other_channels_to(address.as_deref(), &text.channel, turn);
                // A reply to a short code can answer a text that another channel sent under a name.
                heard.contact_id =
                    heard.contact_id.take().or_else(|| self.last_contact_on(&channels, text, at));
                let purpose = contact.as_ref().map(|contact| &contact.purpose);
                let others = others.iter().filter(|other| Some(&other.purpose) != purpose).map(Some);
                let own = others.chain([contact.as_ref()]).map(|contact| (&text.channel, contact));
                for scope in channels.iter().map(|channel| (channel, None)).chain(own) {
                    self.stop(text, scope, at, turn, &mut heard, &mut outcome);
                }
                heard.address = address.filter(|_| !self.consents.has_start_after(at));
            }
            Meaning::Start => {
                let channels = self.other_channels_to(address.as_deref(), &text.channel, turn);
                self.start(text, &channels, at, turn, &mut heard, &mut outcome);
                heard.address = address.filter(|_| !self.consents.has_stop_after(at));
            }
            Meaning::Yes => self.answer_offer(
                ResponseKind::Accepted,
                contact.as_ref(),
                at,
                turn,
                &mut heard,
                &mut outcome,
            ),
            Meaning::No => {
                let kind = ResponseKind::Rejected;
                self.answer_offer(kind, contact.as_ref(), at, turn, &mut heard, &mut outcome);
                for other in &others {
                    let mut also = heard.clone();
                    self.answer_offer(kind, Some(other), at, turn, &mut also, &mut outcome);
                    heard = if also.applied { also } else { heard };
                }
            }
            Meaning::Unknown => {
                heard.detail = Some("it contains no known keyword; no response was recorded".into());
            }
        }
        heard.kept = self.keep(text, means, contact.as_ref(), at, turn, &mut outcome);
        outcome.reply = Reply::TextReceived(heard);
        outcome
    }

    /// The last contact of the channel that a text may answer. YES and NO answer an offer. What a gateway has not answered for yet
    /// may have arrived all the same.
    fn answered(&self, text: &TextReply, means: Meaning, at: Timestamp) -> Option<Contact> {
        let found = self.contacts.iter().filter(|contact| self.may_be_meant(contact, text, means, at));
        // STOP is about what was sent for certain, where there is any.
        let is_sure = |contact: &Contact| means != Meaning::Stop || contact.sent_at.is_some();
        found.max_by_key(|contact| (is_sure(contact), self.presented_at(contact), &contact.id)).cloned()
    }

    /// Beside the contact that a text is taken to answer: the last one that was certainly sent, and those that may have come
    /// after it.
    fn others_meant(
        &self,
        text: &TextReply,
        means: Meaning,
        at: Timestamp,
        answered: &Contact,
    ) -> Vec<Contact> {
        let meant = |contact: &&Contact| self.may_be_meant(contact, text, means, at);
        let all: Vec<&Contact> = self.contacts.iter().filter(meant).collect();
        let last = all.iter().filter_map(|contact| contact.sent_at).max();
        let may_be_last = |contact: &&Contact| match contact.sent_at {
            Some(sent_at) => Some(sent_at) == last,
            None => last.is_none_or(|last| contact.span().1 >= last),
        };
        all.into_iter().filter(may_be_last).filter(|one| one.id != answered.id).cloned().collect()
    }

    fn may_be_meant(&self, contact: &Contact, text: &TextReply, means: Meaning, at: Timestamp) -> bool {
        let answers = matches!(means, Meaning::Yes | Meaning::No);
        let is_said = !answers || !contact.decision_id.is_empty();
        let same_line = contact.line.is_none() || text.line.is_none() || contact.line == text.line;
        // Allow for gateway clock skew.
        let presented_at =
            self.presented_at(contact).filter(|presented_at| presented_at.since_ms(at) <= FUTURE_MAX_MS);
        let is_fresh =
            presented_at.is_some_and(|presented_at| answers || at.since_ms(presented_at) <= ANSWERS_FOR_MS);
        is_same_word(&contact.channel, &text.channel)
            && contact.direction == Direction::Outbound
            && contact.holds_slot()
            && same_line
            && is_fresh
            && is_said
    }

    /// Since when the customer may have it; `None`: certainly not yet.
    fn presented_at(&self, contact: &Contact) -> Option<Timestamp> {
        let handed_at = || (!self.outbox.holds_back(&contact.id)).then_some(contact.reserved_at);
        contact.sent_at.or_else(handed_at)
    }

    fn answer_offer(
        &mut self,
        kind: ResponseKind,
        contact: Option<&Contact>,
        at: Timestamp,
        turn: Turn<'_>,
        heard: &mut TextOutcome,
        outcome: &mut Outcome,
    ) {
        let Some(contact) = contact.filter(|contact| !contact.decision_id.is_empty()) else {
            heard.code = Some("no_offer");
            heard.detail = Some("no offer was sent by this channel that this could answer".into());
            return;
        };
        let mut answered = self.on_response(&Response::to_contact(&contact.id, kind, at), turn);
        match std::mem::replace(&mut answered.reply, Reply::TimerFired { next_at: None }) {
            Reply::Response(told) => {
                (heard.applied, heard.code, heard.detail) = (told.applied, told.code, told.detail);
            }
            Reply::Refused(refusal) => {
                (heard.code, heard.detail) = (Some(refusal.code), Some(refusal.detail));
            }
            _ => {}
        }
        outcome.absorb(answered);
    }

    /// Applies the reply as an event, for journeys and tags. False if the playbook does not declare the type.
    fn keep(
        &mut self,
        text: &TextReply,
        means: Meaning,
        contact: Option<&Contact>,
        at: Timestamp,
        turn: Turn<'_>,
        outcome: &mut Outcome,
    ) -> bool {
        if !turn.active.playbook.events.contains_key(REPLY_EVENT) {
            return false;
        }
        let said = |text: &str| Value::Text(text.to_owned());
        let offer = contact.map_or("", |contact| &contact.offer);
        let fields =
            [("channel", &*text.channel), ("text", &text.text), ("means", means.word()), ("offer", offer)];
        // A STOP under a used id is news.
        let is_used = self.recent.knows_event(IdHash::event(EVENT_SOURCE, &text.reply_id));
        let id = if is_used { format!("{} {}", text.reply_id, means.word()) } else { text.reply_id.clone() };
        let event = Event {
            id: id.into(),
            source: EVENT_SOURCE.into(),
            kind: REPLY_EVENT.into(),
            at: Some(at),
            data: Value::Map(fields.into_iter().map(|(name, text)| (name.to_owned(), said(text))).collect()),
        };
        self.on_event(&event, turn, outcome) == EventOutcome::Accepted
    }

    /// The customer's language as the playbook's tag says.
    fn language(&self, playbook: &Playbook) -> Option<Name> {
        let tag = playbook.languages.tag?;
        match self.tags.get(tag).map(|entry| &entry.value)? {
            TagValue::Text(text) => Some(Name::from(&**text)),
            TagValue::Enum(value) => {
                playbook.dictionary.enum_text(tag, *value).map(|text| Name::from(&**text))
            }
            _ => None,
        }
    }
}

/// What a customer wrote back to a message.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct TextReply {
    /// Its id with the gateway: the same one has one effect.
    pub reply_id: String,
    /// By which channel it came.
    pub channel: Name,
    /// The normalised address that it came from; `None`: the customer's on that channel.
    pub address: Option<String>,
    /// As it was written.
    pub text: String,
    /// When; the time of arrival when the gateway gave none.
    pub at: Option<Timestamp>,
    /// The contact that it answers; `None`: the last of the channel.
    pub contact_id: Option<String>,
    /// In which language; `None`: the customer's.
    pub language: Option<Name>,
    /// From which line; `None`: whichever.
    pub line: Option<Name>,
}

/// What became of a customer's text.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct TextOutcome {
    pub means: Meaning,
    /// Whether it changed what is known: a consent withdrawn, an offer answered.
    pub applied: bool,
    /// The contact that it answers.
    pub contact_id: Option<String>,
    /// The purpose and channel for which consent was withdrawn.
    pub withdrawn: Option<(Name, Name)>,
    /// Whether it was also applied as an event.
    pub kept: bool,
    /// Why nothing was applied: `repeated`, `expired` or `no_offer`.
    #[serde(default, deserialize_with = "playbook::base::word::known_if_any")]
    pub code: Option<Word>,
    /// The same, for people.
    pub detail: Option<String>,
    /// The purposes and channels for which START gave consent back; `None`: it was none.
    #[serde(default)]
    pub given_back: Option<Vec<(Name, Name)>>,
    /// Whether the customer was known before ([`Customer::is_known`]).
    pub matched: bool,
    /// The address that this STOP suppresses or this START releases; `None`: it is unknown, or a later text has superseded this one.
    pub address: Option<String>,
}

impl TextOutcome {
    /// A text that has changed nothing yet.
    pub fn nothing(means: Meaning, matched: bool) -> Self {
        TextOutcome {
            means,
            matched,
            address: None,
            applied: false,
            contact_id: None,
            withdrawn: None,
            kept: false,
            code: None,
            detail: None,
            given_back: (means == Meaning::Start).then(Vec::new),
        }
    }
}
