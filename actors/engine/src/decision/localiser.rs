//! Localisation: a customer's language and tone, the matching variant of an offer, and value formatting.
//!
//! `context.language`, such as an agent's, overrides the customer's language. An offer never mixes languages: without a
//! translation, its text, numbers and reasons all use the playbook's default.

use crate::customer::Customer;
use crate::decision::context::DecisionInputs;
use crate::decision::filters::{Operand, TimeValue};
use jiff::tz::TimeZone;
use playbook::base::value::Name;
use playbook::contents::{ANY_CHANNEL, Content, Contents};
use playbook::experiments::ExperimentArm;
use playbook::extras::{FixedWords, Variant};
use playbook::locale::{FormatOverrides, Locale, look_up_language, matches_language};
use playbook::offer::Offer;
use playbook::{Facts, Playbook, Scalar, Tag, TagNumber, TagValue, Timestamp};

static NO_OVERRIDES: FormatOverrides =
    FormatOverrides { thousands: None, decimal: None, date: None, money: None };

/// A text with the language of its variant; `None`: it is no translation.
pub type Localised<'a, T> = (T, Option<&'a str>);

/// The language and tone of one decision.
#[derive(Clone, Copy, Debug)]
pub struct Voice<'a> {
    pub playbook: &'a Playbook,
    customer: &'a Customer,
    now: Timestamp,
    /// The customer's language.
    spoken: Option<&'a str>,
    /// That of reasons and fixed words; `None`: the playbook's own.
    language: Option<&'a str>,
    tone: Option<&'a str>,
    /// The question's placement, where some offer has a content for it: `web:home_banner`.
    place: Option<&'a str>,
    pub words: &'a FixedWords,
}

impl<'a> Voice<'a> {
    /// The voice for a customer at a moment.
    pub fn of(facts: &'a DecisionInputs<'_>) -> Voice<'a> {
        let DecisionInputs { customer, playbook, now, .. } = *facts;
        let languages = &playbook.languages;
        let spoken = match facts.context("language") {
            Some(Scalar::Text(text)) => Some(text),
            _ => languages.tag.and_then(|tag| text_of(playbook, tag, facts.tag(tag)?)),
        };
        let tone = languages.tone_tag.and_then(|tag| text_of(playbook, tag, facts.tag(tag)?));
        let words = look_up_language(spoken, &languages.words).unwrap_or(&languages.default_words);
        let place = place_of(facts, playbook);
        Voice { playbook, customer, now, spoken, language: spoken, tone, place, words }
    }

    /// The voice in which an offer speaks: that of the customer, if the offer has words in their language.
    pub fn about(&self, offer: &Offer) -> Voice<'a> {
        match self.needs_translation() && !self.is_translated(offer.variants()) {
            true => self.own(),
            false => *self,
        }
    }

    /// Whether the language spoken is another than the playbook's own.
    pub fn needs_translation(&self) -> bool {
        self.playbook.languages.translated.iter().any(|language| speaks(self.language, language))
    }

    fn is_translated(&self, variants: &[Variant]) -> bool {
        variants
            .iter()
            .filter_map(|variant| variant.language.as_deref())
            .any(|language| speaks(self.spoken, language))
    }

    pub fn title<'b>(&self, offer: &'b Offer) -> Localised<'b, &'b Name> {
        self.variant(offer.variants(), |variant| variant.title.as_ref()).unwrap_or((&offer.title, None))
    }

    /// The content for the placement that was asked for, else for the channel, else for all that have none of their own.
    pub fn content<'b>(
        &self,
        own: &'b Contents,
        variants: &'b [Variant],
        channel: &str,
    ) -> Option<Localised<'b, Content<'b>>> {
        self.pick(channel, &|key| {
            self.variant(variants, |variant| variant.content.get(key)).or_else(|| Some((own.get(key)?, None)))
        })
    }

    /// The same of an experiment's arm, for an offer or a step with these variants. An untranslated text never replaces a
    /// translation.
    pub fn arm_content<'b>(
        &self,
        arm: &'b ExperimentArm,
        subject: &str,
        variants: &[Variant],
        channel: &str,
    ) -> Option<Localised<'b, Content<'b>>> {
        let (own, translated) =
            (arm.content.get(subject)?, arm.variants.get(subject).map_or(&[][..], Vec::as_slice));
        match self.is_translated(variants) {
            true => self.pick(channel, &|key| self.variant(translated, |variant| variant.content.get(key))),
            false => self.content(own, translated, channel),
        }
    }

    fn pick<T>(&self, channel: &str, written: &dyn Fn(&str) -> Option<T>) -> Option<T> {
        let place = self.place.filter(|place| place.split(':').next() == Some(channel));
        place.and_then(written).or_else(|| written(channel)).or_else(|| written(ANY_CHANNEL))
    }

    /// Formats a tag and its value as a reason. Without a translation, both use the playbook's default language.
    pub fn reason(&self, tag: &Tag, value: Option<&TagValue>) -> String {
        if !self.has_words_for(tag) {
            return self.own().reason(tag, value);
        }
        let translated = look_up_language(self.language, &tag.translations);
        let (text, reason) = match translated {
            Some(words) => (words.text.as_ref(), words.reason.as_ref()),
            None => (None, tag.reason.as_ref()),
        };
        let value = value.map_or_else(String::new, |value| self.operand(tag.number, value).text);
        match reason {
            Some(template) => template.replace("{{ value }}", &value),
            None => [&**text.unwrap_or(&tag.text), ": ", &*value].concat(),
        }
    }

    /// Whether a reason for this tag is available in the current language.
    pub fn has_words_for(&self, tag: &Tag) -> bool {
        let translated = look_up_language(self.language, &tag.translations);
        translated.is_some_and(|words| words.reason.is_some() || words.text.is_some())
            || !self.needs_translation()
    }

    /// The voice of the playbook's own words.
    pub fn own(&self) -> Voice<'a> {
        Voice { language: None, words: &self.playbook.languages.default_words, ..*self }
    }

    /// A tag's value for a person to read.
    pub(crate) fn operand(&self, tag: TagNumber, value: &TagValue) -> Operand {
        let as_money = |amount: f64| {
            self.playbook.tags.get(&tag).filter(|tag| tag.money).and_then(|_| self.price(amount))
        };
        match value {
            TagValue::Int(int) => as_money(*int as f64)
                .unwrap_or_else(|| Operand::number(*int as f64, self.unfiltered().fixed_point(*int, 0))),
            TagValue::Number(number) => {
                as_money(*number).unwrap_or_else(|| Operand::number(*number, self.number(*number)))
            }
            TagValue::Bool(true) => Operand::text(&*self.words.yes),
            TagValue::Bool(false) => Operand::text(&*self.words.no),
            TagValue::Enum(_) => {
                Operand::text(text_of(self.playbook, tag, value).unwrap_or_default().replace('_', " "))
            }
            TagValue::Text(text) => Operand::text(&**text),
            TagValue::Time(at) => Operand::time(self.date_or_instant(*at)),
        }
    }

    /// An amount with the decimals of the tenant's currency; `None`: it is beyond what anybody pays.
    pub(crate) fn price(&self, amount: f64) -> Option<Operand> {
        Some(Operand::number(amount, self.unfiltered().amount(amount, &self.playbook.tenant.currency)?))
    }

    /// `12,400`; `3.5`; never more than two decimals.
    pub fn number(&self, number: f64) -> String {
        self.unfiltered().number(number, 2)
    }

    /// Without a filter, only `languages.words` changes how numbers are written.
    pub fn unfiltered(&self) -> Locale<'a> {
        Locale::of(None, &self.words.formats)
    }

    /// The formats of filters in a translation, or else in the playbook's own language. The customer's region refines either.
    pub fn locale(&self, translation: Option<&str>) -> Locale<'a> {
        let languages = &self.playbook.languages;
        // A language that has fixed words and no translations is the playbook's own.
        let implied = self.language.filter(|_| {
            !self.needs_translation() && look_up_language(self.language, &languages.words).is_some()
        });
        let language = translation.or(languages.default.as_deref()).or(implied).unwrap_or("en");
        let language = if speaks(self.spoken, language) { self.spoken } else { Some(language) };
        let words = look_up_language(language, &languages.words)
            .or(translation.is_none().then_some(&languages.default_words));
        Locale::of(language, words.map_or(&NO_OVERRIDES, |words| &words.formats))
    }

    pub fn zone(&self) -> TimeZone {
        self.customer.zone(self.playbook, self.now)
    }

    pub(crate) fn instant(&self, at: Timestamp) -> TimeValue {
        TimeValue { at, day: self.zone().to_datetime(at.to_jiff()).date() }
    }

    /// A date without a time is stored as midnight in UTC or in the tenant's zone. It names that day in every zone.
    pub(crate) fn date_or_instant(&self, at: Timestamp) -> TimeValue {
        let day_beginning = |zone: &TimeZone| {
            let [before, day] = [at.plus_ms(-1), at].map(|at| zone.to_datetime(at.to_jiff()).date());
            (before != day).then_some(TimeValue { at, day })
        };
        day_beginning(&self.playbook.tenant.zone)
            .or_else(|| day_beginning(&TimeZone::UTC))
            .unwrap_or_else(|| self.instant(at))
    }

    /// The text of the best variant: one for language and tone precedes one for either, `de-AT` precedes `de`, and the first
    /// precedes the next.
    fn variant<'b, T>(
        &self,
        variants: &'b [Variant],
        says: impl Fn(&'b Variant) -> Option<T>,
    ) -> Option<Localised<'b, T>> {
        let suits = |variant: &Variant| {
            let language = variant.language.as_deref().map(|language| speaks(self.spoken, language));
            let tone = variant.tone.as_deref().map(|tone| self.tone == Some(tone));
            let parts = [language, tone].into_iter().flatten();
            parts.clone().all(|suits| suits).then(|| parts.count())
        };
        let suiting = variants
            .iter()
            .filter_map(|variant| Some((suits(variant)?, variant.language.as_deref(), says(variant)?)));
        let best = suiting.reduce(|best, next| {
            let is_narrower = best.1.zip(next.1).is_some_and(|(best, next)| next.len() > best.len());
            if (next.0, is_narrower) > (best.0, false) { next } else { best }
        });
        best.map(|(_, language, text)| (text, language))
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
    spoken.is_some_and(|spoken| matches_language(spoken, language))
}

fn text_of<'a>(playbook: &'a Playbook, tag: TagNumber, value: &'a TagValue) -> Option<&'a str> {
    match value {
        TagValue::Text(text) => Some(text),
        TagValue::Enum(value) => playbook.dictionary.enum_text(tag, *value).map(|text| &**text),
        _ => None,
    }
}
