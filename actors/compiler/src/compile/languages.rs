//! Compiles `languages`: the tags that select language and tone, and each language's built-in phrases.

use super::context::CompileContext;
use crate::source::{Source, Text};
use playbook::base::value::Name;
use playbook::extras::{LanguagePhrases, PRODUCT_PLACEHOLDER};
use playbook::locale::{DAY_DIRECTIVES, FormatOverrides, has_only_directives, is_known_language};
use playbook::{Languages, TagKind, TagNumber};
use std::collections::{BTreeMap, BTreeSet};

/// Compiles the localisation settings.
pub fn languages(source: &Source, cx: &mut CompileContext<'_>) -> Languages {
    let translated = translated_languages(source);
    warn_of_unused_translations(source, cx);
    let Some(raw) = &source.languages else { return Languages { translated, ..Languages::default() } };
    let name = |text: &Option<Text>| text.as_ref().map(|text| Name::from(text.value.as_str()));
    let phrases = raw.words.iter().map(|(language, phrases)| {
        if let Some(date) =
            phrases.date.as_ref().filter(|date| !has_only_directives(&date.value, &[DAY_DIRECTIVES]))
        {
            cx.error(
                date.at,
                format!("languages: the date format of {language} is not valid"),
                "write one such as '%d.%m.%Y'",
            );
        }
        if let Some(money) = phrases.money.as_ref().filter(|money| !money.value.contains('#')) {
            cx.error(
                money.at,
                format!("languages: the money format of {language} has no amount"),
                "write one such as '# EUR'",
            );
        }
        if let Some(reason) =
            phrases.because_bought.as_ref().filter(|reason| !reason.value.contains(PRODUCT_PLACEHOLDER))
        {
            cx.error(
                reason.at,
                format!("languages: because_bought of {language} names no product"),
                format!("write {PRODUCT_PLACEHOLDER} where its title belongs"),
            );
        }
        let default = LanguagePhrases::default();
        let text_or = |text: &Option<Text>, default: Name| {
            text.as_ref().map_or(default, |text| text.value.as_str().into())
        };
        let phrases = LanguagePhrases {
            reasons_intro: text_or(&phrases.why_this, default.reasons_intro),
            presented_before: text_or(&phrases.presented_before, default.presented_before),
            because_bought: text_or(&phrases.because_bought, default.because_bought),
            and: phrases.and.as_ref().map(|word| Name::from(&*word.value)),
            yes: text_or(&phrases.yes, default.yes),
            no: text_or(&phrases.no, default.no),
            formats: FormatOverrides {
                thousands: name(&phrases.thousands),
                decimal: name(&phrases.decimal),
                date: name(&phrases.date),
                money: name(&phrases.money),
            },
        };
        (Name::from(language.as_str()), phrases)
    });
    let mut phrases: BTreeMap<Name, LanguagePhrases> = phrases.collect();
    let default_phrases = phrases.remove("default").unwrap_or_default();
    raw.default.iter().for_each(|language| check_language(language, cx));
    let choices = [("english", false), ("locale", true)];
    let separators =
        raw.separators.as_ref().and_then(|text| cx.keyword(text, "languages, separators", &choices));
    Languages {
        default: name(&raw.default),
        has_local_separators: separators.unwrap_or(false),
        tag: selector_tag(raw.tag.as_ref(), "tag", cx),
        tone_tag: selector_tag(raw.tone_tag.as_ref(), "tone_tag", cx),
        phrases,
        default_phrases,
        translated,
    }
}

/// Warns of a language whose formats are neither built in nor declared.
pub fn check_language(language: &Text, cx: &mut CompileContext<'_>) {
    let is_declared =
        cx.source.languages.as_ref().is_some_and(|languages| languages.words.contains_key(&language.value));
    if !is_declared && !is_known_language(&language.value) {
        let message =
            format!("the language {} is not known, so it gets English numbers and months", language.value);
        cx.advise(
            "unknown_language",
            language.at,
            message,
            "write a code such as de or pt-BR, or set its formats in languages.words",
        );
    }
}

/// Without `languages.tag` only a request's context selects a translation, and campaigns and journeys have none.
fn warn_of_unused_translations(source: &Source, cx: &mut CompileContext<'_>) {
    let has_tag = source.languages.as_ref().is_some_and(|languages| languages.tag.is_some());
    if has_tag || source.channels.values().all(|channel| channel.kind.value == "inbound") {
        return;
    }
    let offers = source.offers.iter().filter_map(|offer| {
        let language =
            offer.extras.as_ref()?.variants.iter().find_map(|variant| variant.language.as_ref())?;
        Some(("offer", &offer.id, language))
    });
    let journeys = source.journeys.iter().filter_map(|journey| {
        let translation = journey.path.iter().find_map(|step| step.message.as_ref()?.variants.first())?;
        Some(("journey", &journey.id, &translation.language))
    });
    let orders = source.orders.iter().filter_map(|order| {
        let translation =
            order.on_done.iter().chain(&order.on_failed).find_map(|text| text.variants.first())?;
        Some(("order", &order.id, &translation.language))
    });
    for (noun, id, language) in offers.chain(journeys).chain(orders) {
        let message = format!("{noun} {} has translations, but no tag holds a customer's language", id.value);
        cx.advise(
            "no_language_tag",
            language.at,
            message,
            "set languages.tag, in the console under Settings, General",
        );
    }
}

/// The languages into which at least one offer or tag is translated.
fn translated_languages(source: &Source) -> BTreeSet<Name> {
    let extras = source.offers.iter().filter_map(|offer| offer.extras.as_ref());
    let variants = extras.flat_map(|extras| &extras.variants).filter_map(|variant| variant.language.as_ref());
    let tags = source.tags.iter().filter_map(|tag| tag.translations.as_ref());
    let tag_languages = tags.flat_map(|translations| translations.keys()).map(String::as_str);
    variants.map(|language| language.value.as_str()).chain(tag_languages).map(Name::from).collect()
}

fn selector_tag(id: Option<&Text>, key: &str, cx: &mut CompileContext<'_>) -> Option<TagNumber> {
    let id = id?;
    let tag = cx.tag(id, "languages")?;
    if !matches!(tag.kind, TagKind::Text | TagKind::Enum) {
        let message = format!("languages: {key} {} is {}", tag.id, tag.kind.as_str());
        cx.error(id.at, message, "name a tag of type string or enum");
    }
    Some(tag.number)
}
