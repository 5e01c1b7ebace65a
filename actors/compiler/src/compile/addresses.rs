//! Who may be contacted where: `to` of a channel, `blocklists`, and the default bases of `purposes`.

use super::look_up::LookUp;
use crate::source::{Blocklist as Written, Channel, Source, Text};
use playbook::addresses::{AddressKind, AddressSource, Blocklist, SUPPRESSION};
use playbook::alias_kinds::is_country;
use playbook::base::case_folding::is_same_name;
use playbook::base::value::Name;
use playbook::lawful::{DefaultBases, needs_consent};
use playbook::{LawfulBasisKind, TagKind};

/// Blocklists at most: a lookup reads the entries of all of them.
const BLOCKLISTS_MAX: usize = 32;

/// A channel's `to`.
pub fn address_source(channel: &Channel, about: &str, look_up: &mut LookUp<'_>) -> Option<AddressSource> {
    if let Some(kind) = &channel.to_alias {
        return look_up.word(kind, about, &AddressKind::NAMES).map(AddressSource::Alias);
    }
    let to = channel.to.as_ref()?;
    let Some(id) = to.value.strip_prefix("t.") else {
        let fix = "write t.TAG, {alias: phone} or {alias: email}";
        return look_up.fail(to.at, format!("{about}: to is {:?}", to.value), fix);
    };
    let tag = look_up.tag(&Text { value: id.to_owned(), at: to.at }, about)?;
    if !matches!(tag.kind, TagKind::Text | TagKind::Int) {
        return look_up.fail(
            to.at,
            format!("{about}: tag {id} can't hold an address"),
            "name a tag of type string",
        );
    }
    Some(AddressSource::Tag(tag.number))
}

pub fn blocklists(source: &Source, look_up: &mut LookUp<'_>) -> Vec<Blocklist> {
    look_up.unique(source.blocklists.iter().map(|list| &list.id), "blocklist");
    if let Some(list) = source.blocklists.get(BLOCKLISTS_MAX) {
        let what = format!("the playbook has {} blocklists", source.blocklists.len());
        look_up.error(list.id.at, what, format!("use at most {BLOCKLISTS_MAX}"));
    }
    source.blocklists.iter().filter_map(|list| blocklist(list, source, look_up)).collect()
}

fn blocklist(written: &Written, source: &Source, look_up: &mut LookUp<'_>) -> Option<Blocklist> {
    let about = format!("blocklist {}", written.id.value);
    if is_same_name(&written.id.value, SUPPRESSION) {
        look_up.error(
            written.id.at,
            format!("{about} has the name of the built-in list"),
            "give it another name",
        );
    }
    let kind = look_up.word(&written.kind, &about, &AddressKind::NAMES)?;
    match &written.country {
        Some(country) if kind == AddressKind::Email => {
            look_up.error(country.at, format!("{about}: e-mail addresses have no country"), "remove country");
        }
        Some(country) if !is_country(&country.value) => {
            let fix = "give its two capital letters (ISO 3166), such as DE";
            look_up.error(country.at, format!("{about}: country {} is not known", country.value), fix);
        }
        _ => {}
    }
    if written.channels.is_empty() {
        look_up.error(
            written.id.at,
            format!("{about} lacks channels"),
            "add the channels that it applies to",
        );
    }
    let mut channels = Vec::new();
    for name in &written.channels {
        let Some(channel) = look_up.channel(&name.value, name.at, &about) else { continue };
        if source.channels.get(&*channel).is_none_or(|known| known.to.is_none() && known.to_alias.is_none()) {
            let fix = format!("add to: t.TAG or to: {{alias: {}}} to the channel", written.kind.value);
            look_up.error(name.at, format!("{about}: channel {channel} has no address source"), fix);
        }
        channels.push(channel);
    }
    Some(Blocklist {
        id: written.id.value.as_str().into(),
        kind,
        country: written.country.as_ref().map(|country| country.value.as_str().into()),
        channels,
        purposes: written.purposes.iter().filter_map(|text| purpose(text, &about, look_up)).collect(),
        age_max_ms: written.max_age.as_ref().and_then(|text| look_up.duration(text, &about)),
    })
}

/// The section `purposes`.
pub fn default_bases(source: &Source, look_up: &mut LookUp<'_>) -> DefaultBases {
    let basis = |(name, ground): (&String, &Text)| {
        let purpose = purpose(&Text { value: name.clone(), at: ground.at }, "purposes", look_up)?;
        let about = format!("purpose {purpose}");
        if !needs_consent(&purpose) {
            look_up.error(ground.at, format!("{about} needs no consent"), "remove it from purposes");
        }
        let without_consent = &LawfulBasisKind::NAMES[1..];
        Some((purpose, look_up.word(ground, &about, without_consent)?))
    };
    DefaultBases(source.default_bases.iter().filter_map(basis).collect())
}

/// A misspelt purpose would protect nobody.
fn purpose(text: &Text, about: &str, look_up: &mut LookUp<'_>) -> Option<Name> {
    let vocabulary = look_up.vocabulary;
    let found = vocabulary.purposes.find(&text.value).cloned();
    if found.is_none() {
        let what = format!("{about}: {} is not a purpose of this playbook", text.value);
        look_up.error(text.at, what, vocabulary.purposes.suggestion(&text.value));
    }
    found
}
