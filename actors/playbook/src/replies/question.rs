//! The answers of a message step, and how a reply is matched against them.
//!
//! For the choice among several questions, see `engine::conversation::text_reply`.

use super::{Replies, ReplyIntent, builtin_phrases, meaning_in_language, normalize_keyword};
use crate::base::value::Name;
use crate::dictionary::{TEXT_BYTES_MAX, tag_value};
use crate::journeys::{NoResponseTransition, StepTarget};
use crate::{Dictionary, Tag, TagKind, TagNumber, TagValue, Value};
use std::ops::RangeInclusive;

/// What a message step waits for once its message is sent.
#[derive(Debug)]
pub struct Question {
    /// No two have a word of one language, or a number, in common.
    pub answers: Vec<Answer>,
    /// It counts from sending.
    pub ignore: NoResponseTransition,
}

/// One of a step's `answers`.
#[derive(Debug)]
pub struct Answer {
    /// Pairs of a language and a normalised word. An empty language stands for all.
    pub words: Vec<(Name, String)>,
    pub range: Option<RangeInclusive<u32>>,
    /// The tag that stores the reply.
    pub tag: Option<TagNumber>,
    pub then: StepTarget,
}

/// A reply, prepared for matching.
#[derive(Debug)]
pub struct ParsedReply<'a> {
    /// Its meaning without any question.
    pub intent: ReplyIntent,
    /// The normalised text. `None` for STOP and START, which answer no question.
    keyword: Option<String>,
    /// Set if the text is a whole number.
    pub number: Option<u32>,
    is_auto_reply: bool,
    language: Option<&'a str>,
    replies: &'a Replies,
}

impl Question {
    /// The answer that lists the reply. An answer with one YES or NO keyword also takes the others.
    pub fn find_answer(&self, reply: &ParsedReply<'_>) -> Option<&Answer> {
        let keyword = reply.keyword.as_ref()?;

        let mut listed = Vec::new();
        for (ix, answer) in self.answers.iter().enumerate() {
            let matches = answer.words.iter().filter(|(_, word)| word == keyword);
            listed.extend(matches.map(|(language, _)| (Name::clone(language), ix)));
        }
        if let Some(ix) = meaning_in_language(&listed, reply.language) {
            return self.answers.get(ix);
        }

        let is_synonym = |(_, word): &(Name, String)| {
            reply.is_yes_or_no() && reply.replies.declared_intent(word, reply.language) == reply.intent
        };
        self.answers.iter().find(|answer| {
            let number_and_range = reply.number.zip(answer.range.as_ref());
            number_and_range.is_some_and(|(number, range)| range.contains(&number))
                || answer.words.iter().any(is_synonym)
        })
    }

    /// The answer for a reply that no question lists. It takes no opt-out, opt-in or out-of-office reply.
    pub fn find_default_answer(&self, reply: &ParsedReply<'_>) -> Option<&Answer> {
        if matches!(reply.intent, ReplyIntent::Stop | ReplyIntent::Start) || reply.is_auto_reply {
            return None;
        }
        self.answers.last().filter(|answer| answer.is_default())
    }

    /// Whether an answer has a YES keyword.
    pub fn lists_yes(&self, replies: &Replies) -> bool {
        let mut words = self.answers.iter().flat_map(|answer| &answer.words);
        words.any(|(language, word)| replies.declared_intent(word, Some(language)) == ReplyIntent::Yes)
    }

    /// The steps that may follow once the message is sent.
    pub fn targets(&self) -> impl Iterator<Item = StepTarget> {
        self.answers.iter().map(|answer| answer.then).chain([self.ignore.then])
    }
}

impl Answer {
    /// Whether it stands for any other reply.
    pub fn is_default(&self) -> bool {
        self.words.is_empty() && self.range.is_none()
    }
}

impl ParsedReply<'_> {
    pub fn is_yes_or_no(&self) -> bool {
        matches!(self.intent, ReplyIntent::Yes | ReplyIntent::No)
    }

    /// The reply as a value of the tag; `None` if it is none. A long `text` is cut off.
    pub fn to_tag_value(&self, text: &str, tag: &Tag, dictionary: &Dictionary) -> Option<TagValue> {
        let value = match tag.kind {
            TagKind::Int | TagKind::Number => Value::Int(self.number?.into()),
            TagKind::Bool => self.is_yes_or_no().then_some(Value::Bool(self.intent == ReplyIntent::Yes))?,
            TagKind::Enum => Value::Text(self.keyword.clone()?),
            _ => {
                let fitting =
                    text.trim().char_indices().take_while(|(ix, ch)| ix + ch.len_utf8() <= TEXT_BYTES_MAX);
                Value::Text(
                    self.number
                        .map_or_else(|| fitting.map(|(_, ch)| ch).collect(), |number| number.to_string()),
                )
            }
        };
        tag_value(dictionary, tag, &value).ok()
    }

    /// Whether it is STOP or START, whatever was asked. CANCEL, END and QUIT are not.
    pub fn is_reserved(&self) -> bool {
        self.keyword.is_none()
    }
}

impl Replies {
    /// Classifies a reply, and extracts what a step's answers are compared with.
    pub fn parse<'a>(&'a self, text: &str, language: Option<&'a str>) -> ParsedReply<'a> {
        let intent = self.classify(text, language);
        let keyword = match intent {
            ReplyIntent::Start => None,
            ReplyIntent::Stop => {
                builtin_phrases::ambiguous_opt_out(text).filter(|word| !self.is_stop_keyword(word))
            }
            _ => Some(normalize_keyword(text)),
        };

        // Normalising also strips the sign of `-3` and the point of `.5`.
        let prefix = text.split(|ch: char| ch.is_ascii_digit()).next().unwrap_or_default();
        let is_whole = !prefix.ends_with(['-', '−', '.', ',']);
        let number = keyword.as_ref().filter(|_| is_whole).and_then(|digits| digits.parse().ok());

        let is_auto_reply = builtin_phrases::is_auto_reply(text);
        ParsedReply { intent, keyword, number, is_auto_reply, language, replies: self }
    }
}
