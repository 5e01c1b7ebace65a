//! The section `languages`: which tags choose the words, and the fixed words of each language.

use super::look_up::LookUp;
use crate::source::{Source, Text};
use playbook::base::value::Name;
use playbook::extras::FixedWords;
use playbook::{Languages, TagKind, TagNumber};
use std::collections::{BTreeMap, BTreeSet};

/// How words are chosen and written.
pub fn languages(source: &Source, look_up: &mut LookUp<'_>) -> Languages {
    let translated = translated(source);
    let Some(written) = &source.languages else { return Languages { translated, ..Languages::default() } };
    let words = written.words.iter().map(|(language, words)| {
        let default = FixedWords::default();
        let said =
            |text: &Option<Text>, default: Name| text.as_ref().map_or(default, |it| it.value.as_str().into());
        let words = FixedWords {
            why_this: said(&words.why_this, default.why_this),
            presented_before: said(&words.presented_before, default.presented_before),
            yes: said(&words.yes, default.yes),
            no: said(&words.no, default.no),
            thousands: said(&words.thousands, default.thousands),
            decimal: said(&words.decimal, default.decimal),
        };
        (Name::from(language.as_str()), words)
    });
    let mut words: BTreeMap<Name, FixedWords> = words.collect();
    let default_words = words.remove("default").unwrap_or_default();
    Languages {
        tag: chooser(written.tag.as_ref(), "tag", look_up),
        tone_tag: chooser(written.tone_tag.as_ref(), "tone_tag", look_up),
        words,
        default_words,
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
        let what = format!("languages: {key} {} is {}", tag.id, tag.kind.word());
        look_up.error(id.at, what, "name a tag of type string or enum");
    }
    Some(tag.number)
}
