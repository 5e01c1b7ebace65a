//! Compiles a channel's `to`, the `blocklists` section, and the default lawful bases under `purposes`.

use super::context::CompileContext;
use crate::source::{Blocklist as Raw, Channel, Source, Text};
use crate::text::DiagnosticSink;
use playbook::addresses::{AddressKind, AddressSource, Blocklist, SUPPRESSION};
use playbook::alias_kinds::is_country;
use playbook::base::case_folding::is_same_name;
use playbook::base::value::Name;
use playbook::lawful::{DefaultBases, needs_consent};
use playbook::{LawfulBasisKind, Playbook, TagKind};

/// Limited because each lookup reads the entries of all blocklists.
const BLOCKLISTS_MAX: usize = 32;

/// Refuses a gateway that sends to the address of an SMS or e-mail channel, although that one's opt-outs do not cover it. A file, which is
/// usually a list for another medium, gets a warning.
pub fn check_shared_opt_outs(source: &Source, playbook: &Playbook, diagnostics: &mut DiagnosticSink) {
    let is_mail = |name: &str| name.to_ascii_lowercase().contains("mail");
    // A call list has the number too, but is plainly another medium.
    for (name, raw) in source.channels.iter().filter(|(_, raw)| raw.columns.is_empty()) {
        let channel = playbook
            .channels
            .get(name.as_str())
            .filter(|channel| !channel.orders_only && !channel.inbound_only);
        let Some(address) = channel.and_then(|channel| channel.to).filter(|_| !playbook.is_sms(name)) else {
            continue;
        };

        let others =
            playbook.channels.iter().filter(|(id, other)| ***id != **name && other.to == Some(address));
        let mut unshared =
            others.map(|(id, _)| id).filter(|other| !playbook.are_sibling_channels(name, other));
        let Some(other) =
            unshared.find(|other| raw.sms.is_none() && (playbook.is_sms(other) || is_mail(other)))
        else {
            continue;
        };

        let fix = if playbook.is_sms(other) {
            "add sms: true if it sends text messages, or else sms: false"
        } else {
            "give both to: {alias: email} or a tag with mail in its id, or add sms: false if it is another medium"
        };
        let message = format!(
            "channel {name} sends to the address of {other}, but opt-outs from {other} do not cover it"
        );
        if raw.kind.value == "file" {
            diagnostics.warning("unshared_opt_outs", raw.kind.at, message, fix);
        } else {
            diagnostics.error_unless_stored("unshared_opt_outs", raw.kind.at, message, fix.to_owned());
        }
    }
}

/// A channel's `to`.
pub fn address_source(channel: &Channel, label: &str, cx: &mut CompileContext<'_>) -> Option<AddressSource> {
    if let Some(kind) = &channel.to_alias {
        return cx.keyword(kind, label, &AddressKind::NAMES).map(AddressSource::Alias);
    }
    let to = channel.to.as_ref()?;
    let Some(id) = to.value.strip_prefix("t.") else {
        let fix = "write t.TAG, {alias: phone} or {alias: email}";
        return cx.fail(to.at, format!("{label}: to is {:?}", to.value), fix);
    };
    let tag = cx.tag(&Text { value: id.to_owned(), at: to.at }, label)?;
    if !matches!(tag.kind, TagKind::Text | TagKind::Int) {
        return cx.fail(
            to.at,
            format!("{label}: tag {id} can't hold an address"),
            "name a tag of type string",
        );
    }
    Some(AddressSource::Tag(tag.number))
}

pub fn blocklists(source: &Source, cx: &mut CompileContext<'_>) -> Vec<Blocklist> {
    cx.check_unique(source.blocklists.iter().map(|list| &list.id), "blocklist");
    if let Some(list) = source.blocklists.get(BLOCKLISTS_MAX) {
        let message = format!("the playbook has {} blocklists", source.blocklists.len());
        cx.error(list.id.at, message, format!("use at most {BLOCKLISTS_MAX}"));
    }
    source.blocklists.iter().filter_map(|list| blocklist(list, source, cx)).collect()
}

fn blocklist(raw: &Raw, source: &Source, cx: &mut CompileContext<'_>) -> Option<Blocklist> {
    let label = cx.enter("blocklists", &raw.id.value);
    if is_same_name(&raw.id.value, SUPPRESSION) {
        cx.error(raw.id.at, format!("{label} has the name of the built-in list"), "give it another name");
    }
    let kind = cx.keyword(&raw.kind, &label, &AddressKind::NAMES)?;
    match &raw.country {
        Some(country) if kind == AddressKind::Email => {
            cx.error(country.at, format!("{label}: e-mail addresses have no country"), "remove country");
        }
        Some(country) if !is_country(&country.value) => {
            let fix = "give its two capital letters (ISO 3166), such as DE";
            cx.error(country.at, format!("{label}: country {} is not known", country.value), fix);
        }
        _ => {}
    }
    if raw.channels.is_empty() {
        cx.error(raw.id.at, format!("{label} lacks channels"), "add the channels that it applies to");
    }
    let mut channels = Vec::new();
    for name in &raw.channels {
        let Some(channel) = cx.channel(&name.value, name.at, &label) else { continue };
        if source
            .channels
            .get(&*channel)
            .is_none_or(|declared| declared.to.is_none() && declared.to_alias.is_none())
        {
            let fix = format!("add to: t.TAG or to: {{alias: {}}} to the channel", raw.kind.value);
            cx.error(name.at, format!("{label}: channel {channel} has no address source"), fix);
        }
        channels.push(channel);
    }
    Some(Blocklist {
        id: raw.id.value.as_str().into(),
        kind,
        country: raw.country.as_ref().map(|country| country.value.as_str().into()),
        channels,
        purposes: raw.purposes.iter().filter_map(|text| purpose(text, &label, cx)).collect(),
        age_max_ms: raw.max_age.as_ref().and_then(|text| cx.duration(text, &label)),
    })
}

/// The section `purposes`.
pub fn default_bases(source: &Source, cx: &mut CompileContext<'_>) -> DefaultBases {
    let basis = |(name, kind): (&String, &Text)| {
        let purpose = purpose(&Text { value: name.clone(), at: kind.at }, "purposes", cx)?;
        let label = format!("purpose {purpose}");
        if !needs_consent(&purpose) {
            cx.error(kind.at, format!("{label} needs no consent"), "remove it from purposes");
        }
        let without_consent = &LawfulBasisKind::NAMES[1..];
        Some((purpose, cx.keyword(kind, &label, without_consent)?))
    };
    DefaultBases(source.default_bases.iter().filter_map(basis).collect())
}

/// Rejects an unknown purpose, since a misspelt one would protect nobody.
fn purpose(text: &Text, label: &str, cx: &mut CompileContext<'_>) -> Option<Name> {
    let vocabulary = cx.vocabulary;
    let found = vocabulary.purposes.find(&text.value).cloned();
    if found.is_none() {
        let message = format!("{label}: {} is not a purpose of this playbook", text.value);
        cx.error(text.at, message, vocabulary.purposes.suggestion(&text.value));
    }
    found
}
