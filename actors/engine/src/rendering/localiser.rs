//! Localisation: a customer's language and tone, the matching variant of an offer, and value formatting.
//!
//! `context.language`, such as an agent's, overrides the customer's language. An offer never mixes languages: without a
//! translation, its text, numbers and reasons all use the playbook's default.

use crate::profile::context::DecisionInputs;
use crate::rendering::filters::{Operand, TimeValue};
use crate::rendering::template::NumberStyle;
use crate::state::{Customer, Revision};
use jiff::tz::TimeZone;
use playbook::conditions::Syntax;
use playbook::contents::{ANY_CHANNEL, Content, Contents};
use playbook::experiments::ExperimentArm;
use playbook::extras::{LanguagePhrases, PRODUCT_PLACEHOLDER, Variant};
use playbook::locale::{
    FormatOverrides, LOCALES, LOCALES_0_2, Locale, LocaleTable, look_up_language, matches_language,
};
use playbook::offer::Offer;
use playbook::{Name, Playbook, RuleInputs, Scalar, Tag, TagNumber, TagValue, Timestamp};

static NO_OVERRIDES: FormatOverrides =
    FormatOverrides { thousands: None, decimal: None, date: None, money: None };

/// A text with the language of its variant; `None` if it is not a translation.
pub type Localised<'a, T> = (T, Option<&'a str>);

/// The language and tone of one decision.
#[derive(Clone, Copy, Debug)]
pub struct Localiser<'a> {
    pub playbook: &'a Playbook,
    customer: &'a Customer,
    now: Timestamp,
    customer_language: Option<&'a str>,
    /// The language of reasons and built-in phrases; `None` for the playbook's default.
    language: Option<&'a str>,
    tone: Option<&'a str>,
    /// The content key for the request's placement, such as `web:home_banner`, if any offer has content for it.
    placement_key: Option<&'a str>,
    pub phrases: &'a LanguagePhrases,
    revision: Revision,
    /// The language of the text being rendered, if it is a translation.
    translation: Option<&'a str>,
    number_style: NumberStyle,
}

impl<'a> Localiser<'a> {
    pub fn new(inputs: &'a DecisionInputs<'_>, revision: Revision) -> Localiser<'a> {
        Localiser::for_purpose(inputs, inputs.request.purpose.as_deref(), revision)
    }

    /// Like `new`, for a text whose purpose is not that of the request.
    pub(crate) fn for_purpose(
        inputs: &'a DecisionInputs<'_>,
        purpose: Option<&str>,
        revision: Revision,
    ) -> Localiser<'a> {
        let DecisionInputs { customer, playbook, now, .. } = *inputs;
        let languages = &playbook.languages;
        let tag_text = |tag: TagNumber| {
            let value = if inputs.request.is_notice() {
                customer.fresh_tag(tag, playbook, now)
            } else {
                inputs.tag(tag)
            };
            text_of(playbook, tag, value?)
        };
        let customer_language = match inputs.context("language") {
            Some(Scalar::Text(text)) => Some(text),
            _ => languages.tag.and_then(|tag| {
                tag_text(tag).or_else(|| text_of(playbook, tag, inputs.text_tag(tag, purpose)?))
            }),
        };
        let tone = languages.tone_tag.and_then(tag_text);
        let phrases =
            look_up_language(customer_language, &languages.phrases).unwrap_or(&languages.default_phrases);
        let placement_key = find_placement_key(inputs, playbook);
        Localiser {
            playbook,
            customer,
            now,
            customer_language,
            language: customer_language,
            tone,
            placement_key,
            phrases,
            revision,
            translation: None,
            number_style: NumberStyle::Grouped,
        }
    }

    /// Formats the value of a placeholder in a text of this language.
    pub(crate) fn for_placeholder<'b>(
        &'b self,
        translation: Option<&'b str>,
        number_style: NumberStyle,
    ) -> Localiser<'b> {
        Localiser { translation, number_style, ..*self }
    }

    pub(crate) fn syntax(&self) -> Syntax {
        if self.revision >= Revision::R2 { Syntax::Liquid } else { Syntax::Basic }
    }

    /// Uses the customer's language if the offer is translated into it, and otherwise the default language.
    pub fn for_offer(&self, offer: &Offer) -> Localiser<'a> {
        if self.needs_translation() && !self.is_translated(offer.variants()) {
            self.in_default_language()
        } else {
            *self
        }
    }

    /// Whether the current language is one of the playbook's translations.
    pub fn needs_translation(&self) -> bool {
        self.playbook.languages.translated.iter().any(|language| is_language(self.language, language))
    }

    fn is_translated(&self, variants: &[Variant]) -> bool {
        variants
            .iter()
            .filter_map(|variant| variant.language.as_deref())
            .any(|language| is_language(self.customer_language, language))
    }

    pub fn title<'b>(&self, offer: &'b Offer) -> Localised<'b, &'b Name> {
        self.variant(offer.variants(), |variant| variant.title.as_ref()).unwrap_or((&offer.title, None))
    }

    /// The content for the requested placement, or else for the channel, or else the default for all channels.
    pub fn content<'b>(
        &self,
        base: &'b Contents,
        variants: &'b [Variant],
        channel: &str,
    ) -> Option<Localised<'b, Content<'b>>> {
        self.find_most_specific(channel, &|key| {
            self.variant(variants, |variant| variant.content.get(key))
                .or_else(|| Some((base.get(key)?, None)))
        })
    }

    /// Like `content`, for an experiment arm's version of an offer or step with these variants. An untranslated text never replaces a
    /// translation.
    pub fn arm_content<'b>(
        &self,
        arm: &'b ExperimentArm,
        subject: &str,
        variants: &[Variant],
        channel: &str,
    ) -> Option<Localised<'b, Content<'b>>> {
        let base = arm.content.get(subject)?;
        let translated = arm.variants.get(subject).map_or(&[][..], Vec::as_slice);
        if self.is_translated(variants) {
            self.find_most_specific(channel, &|key| {
                self.variant(translated, |variant| variant.content.get(key))
            })
        } else {
            self.content(base, translated, channel)
        }
    }

    fn find_most_specific<T>(&self, channel: &str, lookup: &dyn Fn(&str) -> Option<T>) -> Option<T> {
        let placement_key =
            self.placement_key.filter(|placement_key| placement_key.split(':').next() == Some(channel));
        placement_key.and_then(lookup).or_else(|| lookup(channel)).or_else(|| lookup(ANY_CHANNEL))
    }

    /// Formats a tag and its value as a reason. Without a translation, both use the playbook's default language.
    pub fn reason(&self, tag: &Tag, value: Option<&TagValue>) -> String {
        if !self.can_describe(tag) {
            return self.in_default_language().reason(tag, value);
        }
        let translated = look_up_language(self.language, &tag.translations);
        let (text, reason) = match translated {
            Some(translation) => (translation.text.as_ref(), translation.reason.as_ref()),
            None => (None, tag.reason.as_ref()),
        };
        let localiser = self.for_placeholder(translated.and(self.language), NumberStyle::Grouped);
        let value = value.map_or_else(String::new, |value| localiser.operand(tag.number, value).text);
        match reason {
            Some(template) => template.replace("{{ value }}", &value),
            None => [&**text.unwrap_or(&tag.text), ": ", &*value].concat(),
        }
    }

    /// Formats a purchase as a reason: with the offer's title, or the id of a product that is no offer.
    pub fn purchase_reason(&self, product: &str) -> String {
        let title = match self.playbook.offer(product) {
            Some(offer) if self.language.is_some() => self.title(offer).0,
            Some(offer) => &offer.title,
            None => product,
        };
        self.phrases.because_bought.replace(PRODUCT_PLACEHOLDER, title)
    }

    /// Whether a reason for this tag is available in the current language.
    pub fn can_describe(&self, tag: &Tag) -> bool {
        let translated = look_up_language(self.language, &tag.translations);
        translated.is_some_and(|translation| translation.reason.is_some() || translation.text.is_some())
            || !self.needs_translation()
    }

    /// Switches to the playbook's default language.
    pub fn in_default_language(&self) -> Localiser<'a> {
        Localiser { language: None, phrases: &self.playbook.languages.default_phrases, ..*self }
    }

    /// Formats a tag's value for display.
    pub(crate) fn operand(&self, tag: TagNumber, value: &TagValue) -> Operand {
        let as_money = |amount: f64| {
            self.playbook.tags.get(&tag).filter(|tag| tag.money).and_then(|_| self.price(amount))
        };
        match value {
            TagValue::Int(int) => as_money(*int as f64)
                .unwrap_or_else(|| Operand::number(*int as f64, self.default_locale().fixed_point(*int, 0))),
            TagValue::Number(number) => {
                as_money(*number).unwrap_or_else(|| Operand::number(*number, self.number(*number)))
            }
            TagValue::Bool(true) => Operand::text(&*self.phrases.yes),
            TagValue::Bool(false) => Operand::text(&*self.phrases.no),
            TagValue::Enum(_) => {
                Operand::text(text_of(self.playbook, tag, value).unwrap_or_default().replace('_', " "))
            }
            TagValue::Text(text) => Operand::text(&**text),
            TagValue::Time(at) => Operand::time(self.date_or_instant(*at)),
        }
    }

    /// Formats an amount in the tenant's currency, without a symbol; `None` if it is out of range.
    pub(crate) fn price(&self, amount: f64) -> Option<Operand> {
        Some(Operand::number(amount, self.default_locale().amount(amount, &self.playbook.tenant.currency)?))
    }

    /// `12,400`; `3.5`; `0.002`. Only a small number has more than two decimals.
    pub fn number(&self, number: f64) -> String {
        let locale = self.default_locale();
        locale.number(number, locale.decimals_for(number, 2))
    }

    /// The locale of numbers without a filter.
    pub fn default_locale(&self) -> Locale<'a> {
        if self.playbook.languages.has_local_separators {
            self.locale()
        } else {
            self.load_locale(None, &self.phrases.formats)
        }
    }

    /// The locale for filters, which is that of the text's language.
    pub fn locale(&self) -> Locale<'a> {
        let languages = &self.playbook.languages;
        let language = self.text_language(self.translation);
        let phrases = look_up_language(language, &languages.phrases)
            .or(self.translation.is_none().then_some(&languages.default_phrases));
        self.load_locale(language, phrases.map_or(&NO_OVERRIDES, |phrases| &phrases.formats))
    }

    /// The translation's language, or else the playbook's default. The customer's region refines either.
    pub(crate) fn text_language<'b>(&'b self, translation: Option<&'b str>) -> Option<&'b str> {
        let languages = &self.playbook.languages;
        // A language with built-in phrases but no translations is the playbook's default.
        let implied = self.language.filter(|_| {
            !self.needs_translation() && look_up_language(self.language, &languages.phrases).is_some()
        });
        let language = translation.or(languages.default.as_deref()).or(implied).unwrap_or("en");
        if is_language(self.customer_language, language) { self.customer_language } else { Some(language) }
    }

    fn load_locale(&self, language: Option<&str>, overrides: &'a FormatOverrides) -> Locale<'a> {
        let table: &'static LocaleTable = if self.revision >= Revision::R2 { &LOCALES } else { &LOCALES_0_2 };
        let mut locale = Locale::new(table, language, overrides);
        locale.keeps_small_amounts = self.revision >= Revision::R3;
        if self.number_style == NumberStyle::Plain { locale.with_plain_digits() } else { locale }
    }

    pub fn zone(&self) -> TimeZone {
        self.customer.zone(self.playbook, self.now)
    }

    pub(crate) fn instant(&self, at: Timestamp) -> TimeValue {
        TimeValue { at, day: self.zone().to_datetime(at.to_jiff()).date() }
    }

    pub(crate) fn date_or_instant(&self, at: Timestamp) -> TimeValue {
        if at == Timestamp::MAX {
            return TimeValue { at, day: jiff::civil::Date::MAX };
        }
        at.as_date(&self.playbook.tenant.zone).map_or_else(|| self.instant(at), |day| TimeValue { at, day })
    }

    /// The text of the best variant: one for language and tone precedes one for either, `de-AT` precedes `de`, and the first
    /// precedes the next.
    fn variant<'b, T>(
        &self,
        variants: &'b [Variant],
        get_text: impl Fn(&'b Variant) -> Option<T>,
    ) -> Option<Localised<'b, T>> {
        let specificity = |variant: &Variant| {
            let language =
                variant.language.as_deref().map(|language| is_language(self.customer_language, language));
            let tone = variant.tone.as_deref().map(|tone| self.tone == Some(tone));
            let criteria = [language, tone].into_iter().flatten();
            criteria.clone().all(|is_match| is_match).then(|| criteria.count())
        };
        let matching = variants.iter().filter_map(|variant| {
            Some((specificity(variant)?, variant.language.as_deref(), get_text(variant)?))
        });
        let best = matching.reduce(|best, next| {
            let is_narrower = best.1.zip(next.1).is_some_and(|(best, next)| next.len() > best.len());
            if (next.0, is_narrower) > (best.0, false) { next } else { best }
        });
        best.map(|(_, language, text)| (text, language))
    }
}

/// The content key for the request's placement, if any offer has content for it.
fn find_placement_key<'a>(inputs: &impl RuleInputs, playbook: &'a Playbook) -> Option<&'a str> {
    if playbook.content_placements.is_empty() {
        return None;
    }
    let (Some(Scalar::Name(channel)), Some(Scalar::Text(placement))) =
        (inputs.context("channel"), inputs.context("placement"))
    else {
        return None;
    };
    let is_requested = |key: &&Name| key.split_once(':') == Some((channel, placement));
    playbook.content_placements.iter().find(is_requested).map(|key| &**key)
}

/// `de` matches both `de` and `de-AT`.
fn is_language(customer_language: Option<&str>, language: &str) -> bool {
    customer_language.is_some_and(|customer_language| matches_language(customer_language, language))
}

pub(crate) fn text_of<'a>(playbook: &'a Playbook, tag: TagNumber, value: &'a TagValue) -> Option<&'a str> {
    match value {
        TagValue::Text(text) => Some(text),
        TagValue::Enum(value) => playbook.dictionary.enum_text(tag, *value).map(|text| &**text),
        _ => None,
    }
}
