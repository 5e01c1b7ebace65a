//! SMS length and segmentation.
//!
//! One message holds 160 GSM 03.38 characters, or 70 if any character is outside that alphabet. Longer texts are split into
//! billable parts of 153 or 67, leaving space for the concatenation header.

use crate::Playbook;
use crate::base::value::Value;
use crate::protocols::Alphabet;

/// The GSM basic character set, in code order, without the escape (code 27).
pub const BASIC: &str = "@£$¥èéùìòÇ\nØø\rÅåΔ_ΦΓΛΩΠΨΣΘΞÆæßÉ !\"#¤%&'()*+,-./0123456789:;<=>?¡ABCDEFGHIJKLMNOPQRSTUVWXYZÄÖÑÜ§¿\
                     abcdefghijklmnopqrstuvwxyzäöñüà";
/// The GSM extension table, whose characters count as two.
pub const EXTENDED: &str = "^{}\\[~]|€\u{c}";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TextMessageLength {
    /// Characters, as networks count them.
    pub characters: usize,
    /// The number of billable segments.
    pub parts: usize,
    /// The first non-GSM character, which forces UCS-2.
    pub non_gsm_char: Option<char>,
}

impl TextMessageLength {
    /// The length of a text as it is sent.
    pub fn from_text(text: &str) -> Self {
        let non_gsm_char = text.chars().find(|ch| !BASIC.contains(*ch) && !EXTENDED.contains(*ch));
        let coding = if non_gsm_char.is_some() { Coding::Ucs2 } else { Coding::Gsm };
        let characters = coding.length(text);
        let parts = coding.split(text).count();
        TextMessageLength { characters, parts, non_gsm_char }
    }

    /// The capacity of a single-part message, in characters.
    pub fn single_part_capacity(non_gsm_char: Option<char>) -> usize {
        if non_gsm_char.is_some() { 70 } else { 160 }
    }
}

/// The encoding of a text message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coding {
    /// In the basic alphabet.
    Gsm,
    /// In UTF-16.
    Ucs2,
}

impl Coding {
    /// The encoding that a text needs at an SMSC with this alphabet.
    pub fn for_text(text: &str, alphabet: Alphabet) -> Self {
        let highest = match alphabet {
            Alphabet::Gsm => char::MAX,
            Alphabet::Latin1 => '\u{ff}',
            Alphabet::Ascii => '\u{7f}',
        };
        let is_encodable = |ch| ch <= highest && (BASIC.contains(ch) || EXTENDED.contains(ch));
        if text.chars().all(is_encodable) { Coding::Gsm } else { Coding::Ucs2 }
    }

    /// Cuts a text into its parts, of which there is at least one. No escape sequence or surrogate pair is cut in two.
    pub fn split(self, text: &str) -> impl Iterator<Item = &str> {
        let (single_part_max, part_max) = if self == Coding::Ucs2 { (70, 67) } else { (160, 153) };
        let part_max = if self.length(text) <= single_part_max { single_part_max } else { part_max };
        let mut rest = Some(text);
        std::iter::from_fn(move || {
            let text = rest.take()?;
            let mut filled = 0;
            let overflow = text.char_indices().find(|(_, ch)| {
                filled += self.char_length(*ch);
                filled > part_max
            });
            rest = overflow.map(|(at, _)| &text[at..]);
            Some(overflow.map_or(text, |(at, _)| &text[..at]))
        })
    }

    fn length(self, text: &str) -> usize {
        text.chars().map(|ch| self.char_length(ch)).sum()
    }

    fn char_length(self, ch: char) -> usize {
        match self {
            Coding::Gsm => 1 + usize::from(EXTENDED.contains(ch)),
            Coding::Ucs2 => ch.len_utf16(),
        }
    }
}

impl Playbook {
    /// The channel's SMS alphabet; `None` if it does not send SMS.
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
    Coding::for_text(&text, alphabet).split(&text).count()
}

/// Whether a channel's name contains the word `sms`, as in `sms-premium`. This is the default of the `sms` setting for generic channel
/// kinds.
pub fn is_named_sms(channel: &str) -> bool {
    let mut words = channel.split(|ch: char| !ch.is_alphanumeric());
    words.any(|word| word.eq_ignore_ascii_case("sms"))
}

/// The body of a text message: the content's `text` field, or else all its strings joined by line breaks.
pub fn text_message(content: &Value, mut render: impl FnMut(&str) -> String) -> String {
    if let Some(text) = content.at("text").and_then(Value::as_text) {
        return render(text);
    }
    let mut texts = Vec::new();
    collect_texts(content, &mut texts);
    texts.into_iter().map(render).collect::<Vec<_>>().join("\n")
}

/// Appends all strings in `value` to `texts`.
pub fn collect_texts<'a>(value: &'a Value, texts: &mut Vec<&'a str>) {
    match value {
        Value::Text(text) => texts.push(text),
        Value::List(items) => items.iter().for_each(|item| collect_texts(item, texts)),
        Value::Map(fields) => fields.values().for_each(|field| collect_texts(field, texts)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn text_is_billed_per_part() {
        let check = |text: &str, characters: usize, parts: usize| {
            let found = TextMessageLength::from_text(text);
            assert_eq!((found.characters, found.parts), (characters, parts), "{text}");
        };
        check("", 0, 1);
        check(&"ä".repeat(160), 160, 1);
        check(&"a".repeat(161), 161, 2);
        check(&"a".repeat(306), 306, 2);
        check(&"a".repeat(307), 307, 3);
        check(&"€".repeat(80), 160, 1);
        // 76 two-septet characters use 152 of a part's 153 septets, and the next one is not split.
        check(&"€".repeat(153), 306, 3);
        check(&"ł".repeat(70), 70, 1);
        check(&"ł".repeat(71), 71, 2);
        check(&"🙂".repeat(35), 70, 1);
        check(&"🙂".repeat(67), 134, 3);
        assert_eq!(TextMessageLength::from_text("Zażółć").non_gsm_char, Some('ż'));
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
        fn part_count_is_sufficient_and_minimal(text in "[a€ł🙂]{0,400}|[a€]{0,400}") {
            let TextMessageLength { characters, parts, non_gsm_char } = TextMessageLength::from_text(&text);
            let part_max = if non_gsm_char.is_some() { 67 } else { 153 };
            prop_assert!(characters <= part_max * parts || parts == 1 && characters <= part_max + 7);
            prop_assert!(parts == 1 || characters > (part_max - 1) * (parts - 1));
        }
    }
}
