//! Reply keywords: STOP, START, YES and NO in each language.
//!
//! Declared keywords, and so every acceptance, must match the whole text, ignoring case, accents and surrounding punctuation.
//! Opt-outs are also recognised in free text (`replies/usual_words.rs`). For their effects, see `engine::command::text_reply`.

mod usual_words;

use crate::base::value::Name;
use crate::locale::look_up_language;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

crate::word_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum Meaning {
        /// Opt out.
        Stop = "stop",
        /// Opt back in.
        Start = "start",
        /// Yes to what was offered.
        Yes = "yes",
        /// No to what was offered.
        No = "no",
        /// None of these, or two languages mean different things by it.
        Unknown = "unknown",
    }
}

/// The declared words, as [`folded`] makes them, each with the languages in which it means something.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Replies {
    words: BTreeMap<String, Vec<(Name, Meaning)>>,
}

impl Replies {
    /// Adds a word. Returns what it means already in this language, or that it stops in another one, where that differs.
    pub fn add(&mut self, language: &Name, word: &str, meaning: Meaning) -> Option<Meaning> {
        let meanings = self.words.entry(folded(word)).or_default();
        let differs = |(known, other): &&(Name, Meaning)| {
            *other != meaning && (known == language || *other == Meaning::Stop || meaning == Meaning::Stop)
        };
        if let Some((_, other)) = meanings.iter().find(differs) {
            return Some(*other);
        }
        meanings.push((Name::clone(language), meaning));
        None
    }

    /// Classifies a reply by the declared keywords, then by the built-in opt-out and opt-in phrases.
    pub fn meaning(&self, text: &str, language: Option<&str>) -> Meaning {
        match self.declared(text, language) {
            Meaning::Unknown if usual_words::asks_to_stop(text, |phrase| self.stops(phrase)) => Meaning::Stop,
            Meaning::Unknown if usual_words::asks_to_start(text) => Meaning::Start,
            declared => declared,
        }
    }

    /// A stop keyword applies in every language. Other keywords from a different language apply if all languages that declare
    /// them agree.
    fn declared(&self, text: &str, language: Option<&str>) -> Meaning {
        let Some(meanings) = self.words.get(&folded(text)) else { return Meaning::Unknown };
        if meanings.iter().any(|(_, meaning)| *meaning == Meaning::Stop) {
            return Meaning::Stop;
        }
        let own = look_up_language(language, meanings.iter().map(|entry| (&entry.0, entry)));
        let agree = || meanings.windows(2).all(|pair| pair[0].1 == pair[1].1);
        match own.or_else(|| meanings.first().filter(|_| agree())) {
            Some((_, meaning)) => *meaning,
            None => Meaning::Unknown,
        }
    }

    /// Whether the playbook declares that a phrase stops.
    fn stops(&self, phrase: &str) -> bool {
        let meanings = self.words.get(phrase).into_iter().flatten();
        meanings.into_iter().any(|(_, meaning)| *meaning == Meaning::Stop)
    }
}

/// A text without case, accents, and whatever stands around its words: `« Arrêtez ! »` is `arretez`.
pub fn folded(text: &str) -> String {
    let bare: String = text.chars().flat_map(char::to_lowercase).flat_map(plain).collect();
    let words = bare.split_whitespace().map(|word| word.trim_matches(|c: char| !c.is_alphanumeric()));
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

/// A small letter without its accent: those of the Latin alphabets in use in Europe, and marks that stand alone (U+0300 to
/// U+036F). Letters of other scripts stay as they are.
fn plain(letter: char) -> impl Iterator<Item = char> {
    let plain = match letter {
        '\u{300}'..='\u{36f}' => "",
        'à' | 'á' | 'â' | 'ã' | 'ä' | 'å' | 'ā' | 'ă' | 'ą' => "a",
        'æ' => "ae",
        'ç' | 'ć' | 'č' | 'ċ' => "c",
        'ď' | 'đ' | 'ð' => "d",
        'è' | 'é' | 'ê' | 'ë' | 'ē' | 'ė' | 'ę' | 'ě' => "e",
        'ğ' | 'ģ' | 'ġ' => "g",
        'ħ' => "h",
        'ì' | 'í' | 'î' | 'ï' | 'ī' | 'į' | 'ı' => "i",
        'ķ' => "k",
        'ĺ' | 'ļ' | 'ľ' | 'ł' => "l",
        'ñ' | 'ń' | 'ņ' | 'ň' => "n",
        'ò' | 'ó' | 'ô' | 'õ' | 'ö' | 'ø' | 'ō' | 'ő' => "o",
        'œ' => "oe",
        'ŕ' | 'ř' => "r",
        'ś' | 'š' | 'ş' | 'ș' => "s",
        'ß' => "ss",
        'ť' | 'ţ' | 'ț' => "t",
        'þ' => "th",
        'ù' | 'ú' | 'û' | 'ü' | 'ū' | 'ů' | 'ű' | 'ų' => "u",
        'ý' | 'ÿ' => "y",
        'ź' | 'ż' | 'ž' => "z",
        _ => return LetterPattern::Same(Some(letter)),
    };
    LetterPattern::Other(plain.chars())
}

/// One letter as it is, or those that stand for it.
enum LetterPattern {
    Same(Option<char>),
    Other(std::str::Chars<'static>),
}

impl Iterator for LetterPattern {
    type Item = char;

    fn next(&mut self) -> Option<char> {
        match self {
            LetterPattern::Same(letter) => letter.take(),
            LetterPattern::Other(letters) => letters.next(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn declared() -> Replies {
        let mut replies = Replies::default();
        for (language, word, meaning) in [
            ("de", "Stopp", Meaning::Stop),
            ("de", "ja", Meaning::Yes),
            ("de", "nein", Meaning::No),
            ("en", "stop", Meaning::Stop),
            ("en", "yes", Meaning::Yes),
            ("en", "no", Meaning::No),
            ("fr", "Arrêtez", Meaning::Stop),
            ("tr", "hayır", Meaning::No),
            ("tr", "nein danke", Meaning::Yes),
            ("el", "ναι", Meaning::Yes),
            ("bg", "не", Meaning::No),
            ("xx", "ja", Meaning::No),
        ] {
            assert_eq!(replies.add(&language.into(), word, meaning), None, "{word}");
        }
        replies
    }

    #[test]
    fn case_accents_and_what_stands_around_play_no_part() {
        let replies = declared();
        let check = |text: &str, language: Option<&str>, expected: Meaning| {
            assert_eq!(replies.meaning(text, language), expected, "{text:?} in {language:?}");
        };
        check("STOP", None, Meaning::Stop);
        check("  stop. ", Some("de"), Meaning::Stop);
        check("„Stopp!!!“", Some("de-AT"), Meaning::Stop);
        check("ARRETEZ", Some("fr"), Meaning::Stop);
        check("arre\u{302}tez !", None, Meaning::Stop);
        check("Ja,", Some("de"), Meaning::Yes);
        check("HAYIR", Some("tr"), Meaning::No);
        check("hayır", None, Meaning::No);
        check("Ναι;", Some("el"), Meaning::Yes);
        check("НЕ", None, Meaning::No);
        check("nein   danke", None, Meaning::Yes);
        check("please stop by", None, Meaning::Unknown);
        check("Arrêtez, merci", None, Meaning::Stop);
        check("ja stopp", Some("de"), Meaning::Stop);
        check("start", None, Meaning::Start);
        check("", None, Meaning::Unknown);
        check("?!", None, Meaning::Unknown);
    }

    #[test]
    fn a_word_that_languages_differ_about_needs_its_language() {
        let replies = declared();
        assert_eq!(replies.meaning("ja", None), Meaning::Unknown);
        assert_eq!(replies.meaning("ja", Some("xx")), Meaning::No);
        assert_eq!(replies.meaning("ja", Some("en")), Meaning::Unknown);
    }

    #[test]
    fn a_word_means_one_thing_in_a_language_and_to_stop_one_thing_in_all() {
        let mut replies = declared();
        assert_eq!(replies.add(&"de".into(), "JA!", Meaning::No), Some(Meaning::Yes));
        assert_eq!(replies.add(&"da".into(), "stop", Meaning::Yes), Some(Meaning::Stop));
        assert_eq!(replies.add(&"da".into(), "no", Meaning::Stop), Some(Meaning::No));
        assert_eq!(replies.add(&"de".into(), "ja", Meaning::Yes), None);
    }
}
