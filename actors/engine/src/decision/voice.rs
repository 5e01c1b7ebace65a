//! Localisation: a customer's language and tone, the matching variant of an offer, and value formatting.
//!
//! `context.language`, such as an agent's, overrides the customer's language. An offer never mixes languages: without a
//! translation, its text, numbers and reasons all use the playbook's default.

use crate::decision::context::CaseFacts;
use playbook::base::value::Name;
use playbook::contents::{ANY_CHANNEL, Content};
use playbook::experiments::ExperimentArm;
use playbook::extras::{FixedWords, Variant};
use playbook::offer::Offer;
use playbook::price_plans::currency_decimals;
use playbook::{Facts, Playbook, Scalar, Tag, TagNumber, TagValue, affinity};

/// The language and tone of one decision.
#[derive(Clone, Copy, Debug)]
pub struct Voice<'a> {
    playbook: &'a Playbook,
    language: Option<&'a str>,
    tone: Option<&'a str>,
    /// The question's placement, where some offer has a content for it: `web:home_banner`.
    place: Option<&'a str>,
    pub words: &'a FixedWords,
}

impl<'a> Voice<'a> {
    /// The voice for a customer at a moment.
    pub fn of(facts: &'a CaseFacts<'_>) -> Voice<'a> {
        Voice::to(facts, facts.playbook)
    }

    /// The voice for whomever these are the facts of.
    pub fn to(facts: &'a impl Facts, playbook: &'a Playbook) -> Voice<'a> {
        let languages = &playbook.languages;
        let spoken = match facts.context("language") {
            Some(Scalar::Text(text)) => Some(text),
            _ => languages.tag.and_then(|tag| text_of(playbook, tag, facts.tag(tag)?)),
        };
        let tone = languages.tone_tag.and_then(|tag| text_of(playbook, tag, facts.tag(tag)?));
        let words = languages.words.iter().find(|(language, _)| speaks(spoken, language));
        let words = words.map_or(&languages.default_words, |(_, words)| words);
        Voice { playbook, language: spoken, tone, place: place_of(facts, playbook), words }
    }

    /// The voice in which an offer speaks: that of the customer, if the offer has words in their language.
    pub fn about(&self, offer: &Offer) -> Voice<'a> {
        let variants = offer.extras.iter().flat_map(|extras| &extras.variants);
        let mut languages = variants.filter_map(|variant| variant.language.as_ref());
        match self.needs_translation() && !languages.any(|language| speaks(self.language, language)) {
            true => self.own(),
            false => *self,
        }
    }

    /// Whether the language spoken is another than the playbook's own.
    pub fn needs_translation(&self) -> bool {
        self.playbook.languages.translated.iter().any(|language| speaks(self.language, language))
    }

    pub fn title<'b>(&self, offer: &'b Offer) -> &'b Name {
        self.variant(offer, |variant| variant.title.as_ref()).unwrap_or(&offer.title)
    }

    /// The offer's content for the placement that was asked for, else for the channel, else for all that have none of their own.
    pub fn content<'b>(&self, offer: &'b Offer, channel: &str) -> Option<Content<'b>> {
        self.pick(channel, &|key| {
            self.variant(offer, |variant| variant.content.get(key)).or_else(|| offer.content.get(key))
        })
    }

    /// The same of an experiment's arm. Its texts are in the playbook's own language, so a translation of the offer goes first.
    pub fn arm_content<'b>(
        &self,
        arm: &'b ExperimentArm,
        offer: &Offer,
        channel: &str,
    ) -> Option<Content<'b>> {
        let contents = arm.content.get(&offer.id).filter(|_| !self.about(offer).needs_translation())?;
        self.pick(channel, &|key| contents.get(key))
    }

    fn pick<'b>(&self, channel: &str, written: &dyn Fn(&str) -> Option<Content<'b>>) -> Option<Content<'b>> {
        let place = self.place.filter(|place| place.split(':').next() == Some(channel));
        place.and_then(written).or_else(|| written(channel)).or_else(|| written(ANY_CHANNEL))
    }

    /// Formats a tag and its value as a reason. Without a translation, both use the playbook's default language.
    pub fn reason(&self, tag: &Tag, value: Option<&TagValue>) -> String {
        if !self.has_words_for(tag) {
            return self.own().reason(tag, value);
        }
        let translated = tag.translations.iter().find(|(language, _)| speaks(self.language, language));
        let (text, reason) = match translated {
            Some((_, words)) => (words.text.as_ref(), words.reason.as_ref()),
            None => (None, tag.reason.as_ref()),
        };
        let value = self.value(tag.number, value);
        match reason {
            Some(template) => template.replace("{{ value }}", &value),
            None => [&**text.unwrap_or(&tag.text), ": ", &*value].concat(),
        }
    }

    /// Whether a reason for this tag is available in the current language.
    pub fn has_words_for(&self, tag: &Tag) -> bool {
        let translated = tag.translations.iter().find(|(language, _)| speaks(self.language, language));
        translated.is_some_and(|(_, words)| words.reason.is_some() || words.text.is_some())
            || !self.needs_translation()
    }

    /// The voice of the playbook's own words.
    pub fn own(&self) -> Voice<'a> {
        Voice { language: None, words: &self.playbook.languages.default_words, ..*self }
    }

    /// A tag's value for a person to read; nothing when it is not known.
    pub fn value(&self, number: TagNumber, value: Option<&TagValue>) -> String {
        if let Some(amount) = value.and_then(|value| self.amount(number, value)) {
            return amount;
        }
        match value {
            None => String::new(),
            Some(TagValue::Int(int)) => self.whole(*int < 0, int.unsigned_abs()),
            Some(TagValue::Number(number)) => self.number(*number),
            Some(TagValue::Bool(true)) => self.words.yes.to_string(),
            Some(TagValue::Bool(false)) => self.words.no.to_string(),
            Some(value @ (TagValue::Enum(_) | TagValue::Text(_))) => {
                let text = text_of(self.playbook, number, value).unwrap_or_default();
                if matches!(value, TagValue::Enum(_)) { text.replace('_', " ") } else { text.to_owned() }
            }
            Some(TagValue::Time(at)) => at.to_string()[..10].to_owned(),
        }
    }

    /// The value of a tag that is money, in the tenant's currency; `None`: it is none, or beyond what anybody pays.
    fn amount(&self, tag: TagNumber, value: &TagValue) -> Option<String> {
        let amount = affinity::number(value)?;
        self.playbook.tags.get(&tag).filter(|tag| tag.money)?;
        self.price(amount)
    }

    /// An amount with the decimals of the tenant's currency; `None`: it is beyond what anybody pays.
    pub fn price(&self, amount: f64) -> Option<String> {
        let decimals = currency_decimals(&self.playbook.tenant.currency);
        let minor = (amount * 10f64.powi(i32::from(decimals))).round();
        (minor.abs() < 1e15).then(|| self.money(minor as i64, decimals))
    }

    /// `12,400`; `3.5`; never more than two decimals.
    pub fn number(&self, number: f64) -> String {
        let rounded = (number * 100.0).round() / 100.0;
        if rounded.abs() >= 1e15 {
            return format!("{rounded:e}");
        }
        let whole = rounded.abs().trunc();
        let cents = ((rounded.abs() - whole) * 100.0).round() as u8;
        let mut said = self.whole(rounded < 0.0, whole as u64);
        if cents > 0 {
            said.push_str(&self.words.decimal);
            said.push(char::from(b'0' + cents / 10));
            if !cents.is_multiple_of(10) {
                said.push(char::from(b'0' + cents % 10));
            }
        }
        said
    }

    /// An amount of money in its smallest parts, all decimals written.
    pub fn money(&self, minor: i64, decimals: u8) -> String {
        let parts = 10u64.pow(u32::from(decimals));
        let whole = self.whole(minor < 0, minor.unsigned_abs() / parts);
        match usize::from(decimals) {
            0 => whole,
            width => format!("{whole}{}{:0width$}", self.words.decimal, minor.unsigned_abs() % parts),
        }
    }

    /// A whole number, its digits by threes.
    fn whole(&self, is_negative: bool, size: u64) -> String {
        let digits = size.to_string();
        let mut said = String::with_capacity(2 * digits.len() + 4);
        if is_negative {
            said.push('-');
        }
        for (ix, digit) in digits.chars().enumerate() {
            if ix > 0 && (digits.len() - ix).is_multiple_of(3) {
                said.push_str(&self.words.thousands);
            }
            said.push(digit);
        }
        said
    }

    /// What the variant says that suits best: one for language and tone goes before one for either, the first before
    /// the next.
    fn variant<'b, T: 'b>(&self, offer: &'b Offer, says: impl Fn(&'b Variant) -> Option<T>) -> Option<T> {
        let suits = |variant: &Variant| {
            let language = variant.language.as_deref().map(|language| speaks(self.language, language));
            let tone = variant.tone.as_deref().map(|tone| self.tone == Some(tone));
            let parts = [language, tone].into_iter().flatten();
            parts.clone().all(|suits| suits).then(|| parts.count())
        };
        let variants = offer.extras.as_ref().map_or(&[][..], |extras| &extras.variants);
        let suiting = variants.iter().filter_map(|variant| Some((suits(variant)?, says(variant)?)));
        // `max_by_key` would give the last of equals.
        let best = suiting.reduce(|best, next| if next.0 > best.0 { next } else { best });
        best.map(|(_, said)| said)
    }
}

/// The content that some offer has for the question's placement.
fn place_of<'a>(facts: &impl Facts, playbook: &'a Playbook) -> Option<&'a str> {
    if playbook.content_places.is_empty() {
        return None;
    }
    let (Some(Scalar::Word(channel)), Some(Scalar::Text(placement))) =
        (facts.context("channel"), facts.context("placement"))
    else {
        return None;
    };
    let is_asked = |place: &&Name| place.split_once(':') == Some((channel, placement));
    playbook.content_places.iter().find(is_asked).map(|place| &**place)
}

/// `de` matches both `de` and `de-AT`.
fn speaks(spoken: Option<&str>, language: &str) -> bool {
    spoken.is_some_and(|spoken| spoken == language || spoken.split('-').next() == Some(language))
}

fn text_of<'a>(playbook: &'a Playbook, tag: TagNumber, value: &'a TagValue) -> Option<&'a str> {
    match value {
        TagValue::Text(text) => Some(text),
        TagValue::Enum(value) => playbook.dictionary.enum_text(tag, *value).map(|text| &**text),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use compiler::compile::compile;
    use playbook::Dictionary;

    #[test]
    fn numbers_read_as_people_write_them() {
        let files =
            [("p.yaml".to_owned(), "tags: [{id: a, type: int}]\noffers: [{id: a, value: {clv: 1}}]".into())];
        let playbook = compile(&files, &Dictionary::default()).expect("sound").playbook;
        let german = FixedWords { thousands: ".".into(), decimal: ",".into(), ..FixedWords::default() };
        let english = FixedWords::default();
        let check = |number: f64, expected: [&str; 2]| {
            let said = [&english, &german].map(|words| {
                Voice { playbook: &playbook, language: None, tone: None, place: None, words }.number(number)
            });
            assert_eq!(said, expected);
        };
        check(12_400.0, ["12,400", "12.400"]);
        check(-1_234_567.5, ["-1,234,567.5", "-1.234.567,5"]);
        check(0.05, ["0.05", "0,05"]);
        check(-0.25, ["-0.25", "-0,25"]);
        check(-0.004, ["0", "0"]);
        check(29.999, ["30", "30"]);
        check(1e300, ["1e300", "1e300"]);
    }

    #[test]
    fn money_is_formatted_with_all_decimals_of_its_currency() {
        let check = |currency: &str, value: TagValue, expected: &str| {
            let text = format!(
                "tenant: {{currency: {currency}}}\ntags: [{{id: fee, type: number, money: true}}, {{id: gb, type: number}}]\n\
                 offers: [{{id: a, value: {{clv: 1}}}}]"
            );
            let playbook =
                compile(&[("p.yaml".to_owned(), text)], &Dictionary::default()).expect("sound").playbook;
            let words = FixedWords::default();
            let voice = Voice { playbook: &playbook, language: None, tone: None, place: None, words: &words };
            let told = |id: &str| voice.value(playbook.tag(id).unwrap().number, Some(&value));
            assert_eq!([told("fee"), told("gb")], [expected, &voice.number(58.7)]);
        };
        check("EUR", TagValue::Number(58.7), "58.70");
        check("KWD", TagValue::Number(58.7), "58.700");
        check("JPY", TagValue::Number(58.7), "59");
    }

    #[test]
    fn a_language_is_spoken_in_its_countries_too() {
        let check = |spoken: Option<&str>, language: &str, expected: bool| {
            assert_eq!(speaks(spoken, language), expected, "{spoken:?} {language}");
        };
        check(Some("de"), "de", true);
        check(Some("de-AT"), "de", true);
        check(Some("de"), "de-AT", false);
        check(Some("den"), "de", false);
        check(None, "de", false);
    }
}
