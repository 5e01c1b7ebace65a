//! Collects the channels, purposes and owners that a playbook names.

use crate::source::{Source, Text};
use playbook::base::case_folding::is_same_name;
use playbook::base::value::Name;
use playbook::lawful::needs_consent;
use playbook::vocabulary::{NameSet, OWN, PURPOSES, Vocabulary};
use std::collections::BTreeSet;

/// Of those, what messages are for, and need consent for.
const OF_MESSAGES: [&str; 2] = ["marketing", "telesales"];
/// How the owner of an offer begins that is a partner's; its name follows.
const PARTNER: &str = "partner";

pub(super) fn vocabulary<'a>(source: &'a Source) -> Vocabulary {
    let value = |text: &'a Text| text.value.as_str();
    let offers = &source.offers;
    let mut channels = match source.channels.is_empty() {
        false => NameSet::from_declared(source.channels.keys().map(String::as_str)),
        true => NameSet::from_names(offers.iter().flat_map(|offer| &offer.channels).map(value)),
    };
    // Offers may be shown in channels that none of them names.
    channels.is_closed = !source.channels.is_empty();
    let of_offers = offers.iter().filter_map(|offer| offer.purpose.as_ref());
    let steps = source.journeys.iter().flat_map(|journey| &journey.path);
    let of_journeys = source.journeys.iter().filter_map(|journey| journey.purpose.as_ref());
    let of_steps = steps.filter_map(|step| Some(&step.message.as_ref()?.purpose));
    let sent: BTreeSet<&str> = of_offers.chain(of_journeys).chain(of_steps).map(value).collect();
    let of_tags = source.tags.iter().filter_map(|tag| tag.consent.as_ref()).map(value);
    let purposes = NameSet::from_names(PURPOSES.into_iter().chain(sent.iter().copied()).chain(of_tags));
    let for_messages = OF_MESSAGES.into_iter().chain(sent.iter().copied());
    let for_messages = for_messages.filter_map(|word| purposes.find(word).cloned());
    let of_messages: BTreeSet<Name> = for_messages.filter(|purpose| needs_consent(purpose)).collect();
    let owners: BTreeSet<&str> = offers.iter().filter_map(|offer| offer.owner.as_ref()).map(value).collect();
    // `Partner: cafe` is `partner:cafe`.
    let of_offers = owners.into_iter().map(|owner| match owner.split_once(':') {
        Some((kind, name)) if is_same_name(kind, PARTNER) => format!("{PARTNER}:{}", name.trim()),
        _ => owner.to_owned(),
    });
    let partners = source.partners.iter().map(|partner| format!("{PARTNER}:{}", partner.id.value));
    let partners: Vec<String> = partners.chain(of_offers).collect();
    let owners = NameSet::from_names([OWN].into_iter().chain(partners.iter().map(String::as_str)));
    let is_bound_to_channels = !offers.is_empty() && offers.iter().all(|offer| !offer.channels.is_empty());
    Vocabulary { channels, purposes, owners, is_bound_to_channels, messaging_purposes: of_messages }
}
