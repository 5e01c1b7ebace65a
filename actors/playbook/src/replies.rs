//! Reply keywords: STOP, START, YES and NO in each language.
//!
//! Declared keywords, and so every acceptance, must match the whole text, ignoring case, accents and surrounding punctuation.
//! Opt-outs are also recognised in free text (`replies/builtin_phrases.rs`). For their effects, see `engine::conversation::text_reply`.

mod builtin_phrases;
pub mod question;

use crate::base::value::Name;
use crate::locale::look_up_language;
use icu_normalizer::DecomposingNormalizerBorrowed;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::iter::once;

/// The event type of replies, if the playbook declares it.
pub const REPLY_EVENT: &str = "rapport.reply";
/// Recorded in place of a journey on the contact of a refusal text.
pub const REFUSAL_SUBJECT: &str = "refused-reply";

crate::string_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum ReplyIntent {
        /// Opt out.
        Stop = "stop",
        /// Opt back in.
        Start = "start",
        /// Accept the offer.
        Yes = "yes",
        /// Reject the offer.
        No = "no",
        /// Unrecognised, or ambiguous between languages.
        Unknown = "unknown",
        /// One of a journey step's answers, with no other meaning.
        Answer = "answer",
    }
}

/// The declared keywords, normalised by [`normalize_keyword`], each with its meaning per language.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Replies {
    keywords: BTreeMap<String, Vec<(Name, ReplyIntent)>>,
    /// The text for a refused YES, by language.
    pub refusal_texts: BTreeMap<Name, String>,
}

impl Replies {
    /// Adds a keyword, or returns the conflicting meaning. Meanings conflict within a language, and across languages if one of them is
    /// `Stop`.
    pub fn add(&mut self, language: &Name, keyword: &str, meaning: ReplyIntent) -> Option<ReplyIntent> {
        let meanings = self.keywords.entry(normalize_keyword(keyword)).or_default();
        let conflicts = |(other_language, other): &&(Name, ReplyIntent)| {
            *other != meaning
                && (other_language == language || *other == ReplyIntent::Stop || meaning == ReplyIntent::Stop)
        };
        if let Some((_, other)) = meanings.iter().find(conflicts) {
            return Some(*other);
        }
        meanings.push((Name::clone(language), meaning));
        None
    }

    /// Classifies a reply by the declared keywords, then by the built-in opt-out and opt-in phrases.
    pub fn classify(&self, text: &str, language: Option<&str>) -> ReplyIntent {
        match self.declared_intent(text, language) {
            ReplyIntent::Unknown
                if builtin_phrases::is_opt_out(text, |phrase| self.is_stop_keyword(phrase)) =>
            {
                ReplyIntent::Stop
            }
            ReplyIntent::Unknown if builtin_phrases::is_opt_in(text) => ReplyIntent::Start,
            declared => declared,
        }
    }

    /// The text for a refused YES: in the customer's language, else in that of the keyword, else in any.
    pub fn refusal_text(&self, keyword: &str, language: Option<&str>) -> Option<&String> {
        let mut meanings = self.keywords.get(&normalize_keyword(keyword)).into_iter().flatten();
        look_up_language(language, &self.refusal_texts)
            .or_else(|| meanings.find_map(|(language, _)| self.refusal_texts.get(language)))
            .or_else(|| self.refusal_texts.values().next())
    }

    /// Whether a text can accept an offer.
    pub fn has_yes_keyword(&self) -> bool {
        self.keywords.values().flatten().any(|(_, meaning)| *meaning == ReplyIntent::Yes)
    }

    /// A stop keyword applies in every language.
    fn declared_intent(&self, text: &str, language: Option<&str>) -> ReplyIntent {
        let Some(meanings) = self.keywords.get(&normalize_keyword(text)) else { return ReplyIntent::Unknown };
        if meanings.iter().any(|(_, meaning)| *meaning == ReplyIntent::Stop) {
            return ReplyIntent::Stop;
        }
        meaning_in_language(meanings, language).unwrap_or(ReplyIntent::Unknown)
    }

    /// Whether the playbook declares the phrase as an opt-out keyword.
    fn is_stop_keyword(&self, phrase: &str) -> bool {
        let meanings = self.keywords.get(phrase).into_iter().flatten();
        meanings.into_iter().any(|(_, meaning)| *meaning == ReplyIntent::Stop)
    }
}

/// A keyword's meaning in the customer's language, or else the one on which all languages that declare it agree.
fn meaning_in_language<T: Copy + PartialEq>(meanings: &[(Name, T)], language: Option<&str>) -> Option<T> {
    if let Some(meaning) = look_up_language(language, meanings.iter().map(|entry| (&entry.0, entry.1))) {
        return Some(meaning);
    }
    let (_, first) = meanings.first()?;
    meanings.iter().all(|(_, meaning)| meaning == first).then_some(*first)
}

/// Removes case, accents and the punctuation around words: `« Arrêtez ! »` becomes `arretez`.
pub fn normalize_keyword(text: &str) -> String {
    let bare: String = text.chars().flat_map(char::to_lowercase).flat_map(strip_accent).collect();
    let words = bare.split_whitespace().map(|word| word.trim_matches(|c: char| !c.is_alphanumeric()));
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

/// Strips the accent from a lower-case letter of a European Latin alphabet, and drops combining marks (U+0300 to U+036F). Other scripts are
/// unchanged.
fn strip_accent(ch: char) -> impl Iterator<Item = char> {
    let mut decomposed = DecomposingNormalizerBorrowed::new_nfd().normalize_iter(once(ch));
    let replacement = match ch {
        '\u{300}'..='\u{36f}' => "",
        'æ' => "ae",
        'đ' | 'ð' => "d",
        'ħ' => "h",
        'ı' => "i",
        'ł' => "l",
        'ø' => "o",
        'œ' => "oe",
        'ß' => "ss",
        'þ' => "th",
        // Not further: without its tones, Vietnamese "đúng" (right) would be "dừng" (stop).
        'à'..='ž' | 'ș' | 'ț' => return decomposed.next().into_iter().chain("".chars()),
        _ => return Some(ch).into_iter().chain("".chars()),
    };
    None.into_iter().chain(replacement.chars())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn test_replies() -> Replies {
        let mut replies = Replies::default();
        for (language, word, meaning) in [
            ("de", "Stopp", ReplyIntent::Stop),
            ("de", "ja", ReplyIntent::Yes),
            ("de", "nein", ReplyIntent::No),
            ("en", "stop", ReplyIntent::Stop),
            ("en", "yes", ReplyIntent::Yes),
            ("en", "no", ReplyIntent::No),
            ("fr", "Arrêtez", ReplyIntent::Stop),
            ("tr", "hayır", ReplyIntent::No),
            ("tr", "nein danke", ReplyIntent::Yes),
            ("el", "ναι", ReplyIntent::Yes),
            ("bg", "не", ReplyIntent::No),
            ("xx", "ja", ReplyIntent::No),
        ] {
            assert_eq!(replies.add(&language.into(), word, meaning), None, "{word}");
        }
        replies
    }

    #[test]
    fn case_accents_and_punctuation_are_ignored() {
        let replies = test_replies();
        let check = |text: &str, language: Option<&str>, expected: ReplyIntent| {
            assert_eq!(replies.classify(text, language), expected, "{text:?} in {language:?}");
        };
        check("STOP", None, ReplyIntent::Stop);
        check("  stop. ", Some("de"), ReplyIntent::Stop);
        check("„Stopp!!!“", Some("de-AT"), ReplyIntent::Stop);
        check("ARRETEZ", Some("fr"), ReplyIntent::Stop);
        check("arre\u{302}tez !", None, ReplyIntent::Stop);
        check("Ja,", Some("de"), ReplyIntent::Yes);
        check("HAYIR", Some("tr"), ReplyIntent::No);
        check("hayır", None, ReplyIntent::No);
        check("Ναι;", Some("el"), ReplyIntent::Yes);
        check("НЕ", None, ReplyIntent::No);
        assert_eq!(normalize_keyword("Ŕěčí Łódź Ștop dừng да́й"), "reci lodz stop dừng дай");
        check("nein   danke", None, ReplyIntent::Yes);
        check("please stop by", None, ReplyIntent::Unknown);
        check("Arrêtez, merci", None, ReplyIntent::Stop);
        check("ja stopp", Some("de"), ReplyIntent::Stop);
        check("start", None, ReplyIntent::Start);
        check("", None, ReplyIntent::Unknown);
        check("?!", None, ReplyIntent::Unknown);
    }

    #[test]
    fn ambiguous_keyword_needs_a_language() {
        let replies = test_replies();
        assert_eq!(replies.classify("ja", None), ReplyIntent::Unknown);
        assert_eq!(replies.classify("ja", Some("xx")), ReplyIntent::No);
        assert_eq!(replies.classify("ja", Some("en")), ReplyIntent::Unknown);
    }

    #[test]
    fn keywords_conflict_within_a_language_and_stop_across_languages() {
        let mut replies = test_replies();
        assert_eq!(replies.add(&"de".into(), "JA!", ReplyIntent::No), Some(ReplyIntent::Yes));
        assert_eq!(replies.add(&"da".into(), "stop", ReplyIntent::Yes), Some(ReplyIntent::Stop));
        assert_eq!(replies.add(&"da".into(), "no", ReplyIntent::Stop), Some(ReplyIntent::No));
        assert_eq!(replies.add(&"de".into(), "ja", ReplyIntent::Yes), None);
    }
}
