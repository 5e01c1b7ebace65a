//! The section `languages`: which tags choose the words, and the fixed words of each language.

use super::context::LookUp;
use crate::source::{Source, Text};
use playbook::base::value::Name;
use playbook::extras::LanguagePhrases;
use playbook::locale::{DAY_DIRECTIVES, FormatOverrides, has_only_directives};
use playbook::{Languages, TagKind, TagNumber};
use std::collections::{BTreeMap, BTreeSet};

/// How words are chosen and written.
pub fn languages(source: &Source, look_up: &mut LookUp<'_>) -> Languages {
    let translated = translated(source);
    let Some(written) = &source.languages else { return Languages { translated, ..Languages::default() } };
    let name = |text: &Option<Text>| text.as_ref().map(|text| Name::from(text.value.as_str()));
    let words = written.words.iter().map(|(language, words)| {
        if let Some(date) =
            words.date.as_ref().filter(|date| !has_only_directives(&date.value, &[DAY_DIRECTIVES]))
        {
            look_up.error(
                date.at,
                format!("languages: the date format of {language} is not valid"),
                "write one such as '%d.%m.%Y'",
            );
        }
        if let Some(money) = words.money.as_ref().filter(|money| !money.value.contains('#')) {
            look_up.error(
                money.at,
                format!("languages: the money format of {language} has no amount"),
                "write one such as '# EUR'",
            );
        }
        let default = LanguagePhrases::default();
        let said =
            |text: &Option<Text>, default: Name| text.as_ref().map_or(default, |it| it.value.as_str().into());
        let words = LanguagePhrases {
            reasons_intro: said(&words.why_this, default.reasons_intro),
            presented_before: said(&words.presented_before, default.presented_before),
            yes: said(&words.yes, default.yes),
            no: said(&words.no, default.no),
            formats: FormatOverrides {
                thousands: name(&words.thousands),
                decimal: name(&words.decimal),
                date: name(&words.date),
                money: name(&words.money),
            },
        };
        (Name::from(language.as_str()), words)
    });
    let mut words: BTreeMap<Name, LanguagePhrases> = words.collect();
    let default_words = words.remove("default").unwrap_or_default();
    Languages {
        default: name(&written.default),
        tag: chooser(written.tag.as_ref(), "tag", look_up),
        tone_tag: chooser(written.tone_tag.as_ref(), "tone_tag", look_up),
        phrases: words,
        default_phrases: default_words,
        translated,
    }
}

/// The languages in which some offer or tag has words beside the playbook's own.
fn translated(source: &Source) -> BTreeSet<Name> {
    let extras = source.offers.iter().filter_map(|offer| offer.extras.as_ref());
    let variants = extras.flat_map(|extras| &extras.variants).filter_map(|variant| variant.language.as_ref());
    let tags = source.tags.iter().filter_map(|tag| tag.translations.as_ref());
    let of_tags = tags.flat_map(|words| words.keys()).map(String::as_str);
    variants.map(|language| language.value.as_str()).chain(of_tags).map(Name::from).collect()
}

fn chooser(id: Option<&Text>, key: &str, look_up: &mut LookUp<'_>) -> Option<TagNumber> {
    let id = id?;
    let tag = look_up.tag(id, "languages")?;
    if !matches!(tag.kind, TagKind::Text | TagKind::Enum) {
        let what = format!("languages: {key} {} is {}", tag.id, tag.kind.as_str());
        look_up.error(id.at, what, "name a tag of type string or enum");
    }
    Some(tag.number)
}
