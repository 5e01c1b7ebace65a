//! SMS length and segmentation.
//!
//! One message holds 160 GSM 03.38 characters, or 70 if any character is outside that alphabet. Longer texts are split into
//! billable parts of 153 or 67, leaving space for the concatenation header.

use crate::Playbook;
use crate::base::value::Value;
use crate::protocols::Alphabet;

/// Letters and signs of the basic alphabet, in the order of their codes. The escape, code 27, is left out.
pub const BASIC: &str = "@£$¥èéùìòÇ\nØø\rÅåΔ_ΦΓΛΩΠΨΣΘΞÆæßÉ !\"#¤%&'()*+,-./0123456789:;<=>?¡ABCDEFGHIJKLMNOPQRSTUVWXYZÄÖÑÜ§¿\
                     abcdefghijklmnopqrstuvwxyzäöñüà";
/// Its signs that count as two characters.
pub const DOUBLE: &str = "^{}\\[~]|€\u{c}";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TextMessageLength {
    /// Characters, as networks count them.
    pub characters: usize,
    /// Messages that are paid for.
    pub parts: usize,
    /// The first non-GSM character, which forces UCS-2.
    pub rare_letter: Option<char>,
}

impl TextMessageLength {
    /// The length of a text as it is sent.
    pub fn of(text: &str) -> Self {
        let rare_letter = text.chars().find(|letter| !BASIC.contains(*letter) && !DOUBLE.contains(*letter));
        let coding = if rare_letter.is_some() { Coding::Ucs2 } else { Coding::Gsm };
        let (characters, parts) = (coding.length(text), coding.split(text).count());
        TextMessageLength { characters, parts, rare_letter }
    }

    /// The capacity of a single-part message, in characters.
    pub fn alone_max(rare_letter: Option<char>) -> usize {
        if rare_letter.is_some() { 70 } else { 160 }
    }
}

/// How the network carries a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coding {
    /// In the basic alphabet.
    Gsm,
    /// In UTF-16.
    Ucs2,
}

impl Coding {
    /// How a text travels through an SMSC with this alphabet.
    pub fn of(text: &str, alphabet: Alphabet) -> Self {
        let highest = match alphabet {
            Alphabet::Gsm => char::MAX,
            Alphabet::Latin1 => '\u{ff}',
            Alphabet::Ascii => '\u{7f}',
        };
        let fits = |letter| letter <= highest && (BASIC.contains(letter) || DOUBLE.contains(letter));
        if text.chars().all(fits) { Coding::Gsm } else { Coding::Ucs2 }
    }

    /// Cuts a text into its parts, of which there is at least one. No escape sequence or surrogate pair is cut in two.
    pub fn split(self, text: &str) -> impl Iterator<Item = &str> {
        let (alone_max, part_max) = if self == Coding::Ucs2 { (70, 67) } else { (160, 153) };
        let part_max = if self.length(text) <= alone_max { alone_max } else { part_max };
        let mut rest = Some(text);
        std::iter::from_fn(move || {
            let (text, mut filled) = (rest.take()?, 0);
            let overflow = text.char_indices().find(|(_, letter)| {
                filled += self.length_of_letter(*letter);
                filled > part_max
            });
            rest = overflow.map(|(at, _)| &text[at..]);
            Some(overflow.map_or(text, |(at, _)| &text[..at]))
        })
    }

    fn length(self, text: &str) -> usize {
        text.chars().map(|letter| self.length_of_letter(letter)).sum()
    }

    fn length_of_letter(self, letter: char) -> usize {
        match self {
            Coding::Gsm => 1 + usize::from(DOUBLE.contains(letter)),
            Coding::Ucs2 => letter.len_utf16(),
        }
    }
}

impl Playbook {
    /// The alphabet of a channel's text messages; `None`: it sends something else.
    pub fn sms_alphabet(&self, channel: &str) -> Option<Alphabet> {
        match self.channels.get(channel) {
            Some(declared) => declared.sms,
            None => is_named_sms(channel).then_some(Alphabet::Gsm),
        }
    }

    /// Whether the channel's messages are split into parts, each of which is billed.
    pub fn is_sms(&self, channel: &str) -> bool {
        self.sms_alphabet(channel).is_some()
    }
}

/// The number of parts in which a content is sent as a text message.
pub fn count_parts(content: &Value, alphabet: Alphabet) -> usize {
    let text = text_message(content, str::to_owned);
    Coding::of(&text, alphabet).split(&text).count()
}

/// Whether a name has the word `sms`, as in `sms-premium`. It is the default for kinds of channels that can carry anything.
pub fn is_named_sms(channel: &str) -> bool {
    let mut words = channel.split(|letter: char| !letter.is_alphanumeric());
    words.any(|word| word.eq_ignore_ascii_case("sms"))
}

/// What a text message says: what stands under `text`; where nothing does, all there is.
pub fn text_message(content: &Value, mut render: impl FnMut(&str) -> String) -> String {
    if let Some(text) = content.at("text").and_then(Value::as_text) {
        return render(text);
    }
    let mut texts = Vec::new();
    texts_of(content, &mut texts);
    texts.into_iter().map(render).collect::<Vec<_>>().join("\n")
}

/// All texts of a content.
pub fn texts_of<'a>(value: &'a Value, texts: &mut Vec<&'a str>) {
    match value {
        Value::Text(text) => texts.push(text),
        Value::List(items) => items.iter().for_each(|item| texts_of(item, texts)),
        Value::Map(fields) => fields.values().for_each(|field| texts_of(field, texts)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_text_is_paid_for_by_its_parts() {
        let check = |text: &str, characters: usize, parts: usize| {
            let found = TextMessageLength::of(text);
            assert_eq!((found.characters, found.parts), (characters, parts), "{text}");
        };
        check("", 0, 1);
        check(&"ä".repeat(160), 160, 1);
        check(&"a".repeat(161), 161, 2);
        check(&"a".repeat(306), 306, 2);
        check(&"a".repeat(307), 307, 3);
        check(&"€".repeat(80), 160, 1);
        // 76 of them fill a part up to its last character, which takes no half of the next.
        check(&"€".repeat(153), 306, 3);
        check(&"ł".repeat(70), 70, 1);
        check(&"ł".repeat(71), 71, 2);
        check(&"🙂".repeat(35), 70, 1);
        check(&"🙂".repeat(67), 134, 3);
        assert_eq!(TextMessageLength::of("Zażółć").rare_letter, Some('ż'));
    }

    #[test]
    fn parts_depend_on_the_alphabet_of_the_smsc() {
        let map = |key: &str| Value::Map([(key.to_owned(), Value::Text("ä".repeat(161)))].into());
        assert_eq!(count_parts(&map("text"), Alphabet::Gsm), 2);
        assert_eq!(count_parts(&map("title"), Alphabet::Latin1), 2);
        assert_eq!(count_parts(&map("text"), Alphabet::Ascii), 3);
    }

    proptest! {
        #[test]
        fn parts_hold_the_whole_text_and_none_is_needless(text in "[a€ł🙂]{0,400}|[a€]{0,400}") {
            let TextMessageLength { characters, parts, rare_letter } = TextMessageLength::of(&text);
            let part_max = if rare_letter.is_some() { 67 } else { 153 };
            prop_assert!(characters <= part_max * parts || parts == 1 && characters <= part_max + 7);
            prop_assert!(parts == 1 || characters > (part_max - 1) * (parts - 1));
        }
    }
}
