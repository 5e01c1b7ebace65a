//! Compiles a message step's `answers`. Each reply must select one answer at most, and none may be reserved.

use super::JourneyCompiler;
use crate::compile::context::{CompileContext, optional};
use crate::source::{Located, Text, journeys as raw};
use playbook::base::value::Name;
use playbook::replies::question::{Answer, ParsedReply, Question};
use playbook::replies::{Replies, normalize_keyword};
use playbook::{TagKind, TagNumber};
use std::ops::RangeInclusive;

/// Maximum answers per step, and words per answer and language. Each reply is compared with all of them.
const ANSWERS_MAX: usize = 32;
const WORDS_MAX: usize = 64;

impl JourneyCompiler<'_, '_> {
    pub(super) fn question(
        &self,
        step: &raw::Step,
        label: &str,
        cx: &mut CompileContext<'_>,
    ) -> Option<Question> {
        if let Some(then) = &step.then {
            let fix = "remove then: each answer names its next step, and on_ignore the one without an answer";
            cx.error(then.at, format!("{label} has both answers and then"), fix);
        }
        if step.answers.len() > ANSWERS_MAX {
            let message = format!("{label} has {} answers", step.answers.len());
            return cx.fail(step.id.at, message, format!("use at most {ANSWERS_MAX}"));
        }

        let mut answers: Vec<Answer> = Vec::new();
        for raw in &step.answers {
            let answer = Answer {
                words: words(raw, self.scope.dependencies.replies, label, cx),
                range: optional(&raw.range, |range| whole_range(range, label, cx))?,
                tag: optional(&raw.tag, |id| self.answer_tag(id, raw, label, cx))?,
                then: self.target(&raw.then, cx)?,
            };

            if answers.last().is_some_and(Answer::is_default) {
                let fix = "put the answer without words and range last";
                return cx.fail(raw.then.at, format!("{label}: this answer is unreachable"), fix);
            }
            if let Some(shared) = answers.iter().find_map(|earlier| shared_reply(earlier, &answer)) {
                cx.error(
                    raw.then.at,
                    format!("{label}: two answers take {shared}"),
                    "keep it in one of them",
                );
            }
            answers.push(answer);
        }

        let mut ignore = self.on_ignore(step, step.id.at, label, cx)?;
        ignore.counts_from_sending = true;
        Some(Question { answers, ignore })
    }

    /// The tag must be able to store every reply that the answer takes.
    fn answer_tag(
        &self,
        id: &Text,
        answer: &raw::Answer,
        label: &str,
        cx: &mut CompileContext<'_>,
    ) -> Option<TagNumber> {
        let tag = self.writable_tag(id, label, cx)?;
        let Some(replies) = self.scope.dependencies.replies else { return Some(tag.number) };
        let fits = |word: &str, language: Option<&str>| {
            replies.parse(word, language).to_tag_value(word, tag, cx.dictionary()).is_some()
        };

        let mut bounds = answer.range.iter().flat_map(|range| range.value);
        let takes_any_reply = answer.words.is_empty() && answer.range.is_none();
        if takes_any_reply && tag.kind != TagKind::Text
            || !bounds.all(|bound| fits(&bound.to_string(), None))
            || !answer
                .words
                .iter()
                .all(|(language, words)| words.iter().all(|word| fits(&word.value, Some(language))))
        {
            let message = format!(
                "{label}: tag {} is {}, and can't store every reply to this answer",
                tag.id,
                tag.kind.as_str()
            );
            return cx.fail(
                id.at,
                message,
                "use a string tag, or list only replies that are values of this one",
            );
        }
        Some(tag.number)
    }
}

fn words(
    answer: &raw::Answer,
    replies: Option<&Replies>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Vec<(Name, String)> {
    let mut words = Vec::new();
    for (language, list) in &answer.words {
        if let Some(first_excess) = list.get(WORDS_MAX) {
            let message = format!("{label}: an answer has {} words", list.len());
            cx.error(first_excess.at, message, format!("keep {WORDS_MAX}"));
        }

        for Text { value: word, at } in list.iter().take(WORDS_MAX) {
            let reply = replies.map(|replies| replies.parse(word, Some(language)));
            let keyword = normalize_keyword(word);
            if keyword.is_empty() {
                cx.error(*at, format!("{label}: {word:?} contains no letter or digit"), "write a word");
            } else if let Some(reply) = reply.filter(ParsedReply::is_reserved) {
                let message = format!("{label}: {word} always means {}", reply.intent.as_str());
                cx.error(
                    *at,
                    message,
                    "ask for another word; of the opt-outs, only CANCEL, END and QUIT can be answers",
                );
            }
            words.push((language.as_str().into(), keyword));
        }
    }
    words
}

fn whole_range(
    range: &Located<[f64; 2]>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<RangeInclusive<u32>> {
    let [from, to] = range.value;
    if from < 0.0 || to > f64::from(u32::MAX) || from.fract() != 0.0 || to.fract() != 0.0 {
        let fix = format!("give whole numbers from 0 to {}", u32::MAX);
        return cx.fail(range.at, format!("{label}: range is [{from}, {to}]"), fix);
    }
    Some(from as u32..=to as u32)
}

/// A word of one language, or a number, that both answers take.
fn shared_reply(first: &Answer, second: &Answer) -> Option<String> {
    for (answer, other) in [(first, second), (second, first)] {
        let is_in_range = |number: &u32| other.range.as_ref().is_some_and(|range| range.contains(number));
        let lowest = answer.range.as_ref().map(|range| *range.start());
        let numbers = answer.words.iter().filter_map(|(_, word)| word.parse().ok());
        if let Some(number) = numbers.chain(lowest).find(is_in_range) {
            return Some(number.to_string());
        }

        for (language, word) in &answer.words {
            let is_same = |(other_language, other_word): &(Name, String)| {
                other_word == word && (language.is_empty() || other_language == language)
            };
            if other.words.iter().any(is_same) {
                return Some(word.clone());
            }
        }
    }
    None
}
