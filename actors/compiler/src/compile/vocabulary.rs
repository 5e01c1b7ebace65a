//! Collects the channels, purposes and owners that a playbook names.

use crate::source::{Source, Text};
use playbook::base::case_folding::is_same_name;
use playbook::base::value::Name;
use playbook::lawful::needs_consent;
use playbook::vocabulary::{NameSet, OWN, PURPOSES, Vocabulary};
use std::collections::BTreeSet;

/// The built-in message purposes that need consent.
const MESSAGE_PURPOSES: [&str; 2] = ["marketing", "telesales"];
/// The prefix of an owner that is a partner, as in `partner:NAME`.
const PARTNER: &str = "partner";

pub(super) fn vocabulary<'a>(source: &'a Source) -> Vocabulary {
    let value = |text: &'a Text| text.value.as_str();
    let offers = &source.offers;
    let mut channels = if source.channels.is_empty() {
        NameSet::from_names(offers.iter().flat_map(|offer| &offer.channels).map(value))
    } else {
        NameSet::from_declared(source.channels.keys().map(String::as_str))
    };
    // Offers may be shown in channels that none of them names.
    channels.is_closed = !source.channels.is_empty();
    let offer_purposes = offers.iter().filter_map(|offer| offer.purpose.as_ref());
    let steps = source.journeys.iter().flat_map(|journey| &journey.path);
    let journey_purposes = source.journeys.iter().filter_map(|journey| journey.purpose.as_ref());
    let step_purposes = steps.filter_map(|step| Some(&step.message.as_ref()?.purpose));
    let used_purposes: BTreeSet<&str> =
        offer_purposes.chain(journey_purposes).chain(step_purposes).map(value).collect();
    let consent_purposes = source.tags.iter().filter_map(|tag| tag.consent.as_ref()).map(value);
    let purposes = NameSet::from_names(
        PURPOSES.into_iter().chain(used_purposes.iter().copied()).chain(consent_purposes),
    );
    let candidates = MESSAGE_PURPOSES.into_iter().chain(used_purposes.iter().copied());
    let candidates = candidates.filter_map(|purpose| purposes.find(purpose).cloned());
    let message_purposes: BTreeSet<Name> = candidates.filter(|purpose| needs_consent(purpose)).collect();
    let owners: BTreeSet<&str> = offers.iter().filter_map(|offer| offer.owner.as_ref()).map(value).collect();
    // Normalises `Partner: cafe` to `partner:cafe`.
    let offer_owners = owners.into_iter().map(|owner| match owner.split_once(':') {
        Some((kind, name)) if is_same_name(kind, PARTNER) => format!("{PARTNER}:{}", name.trim()),
        _ => owner.to_owned(),
    });
    let partners = source.partners.iter().map(|partner| format!("{PARTNER}:{}", partner.id.value));
    let partners: Vec<String> = partners.chain(offer_owners).collect();
    let owners = NameSet::from_names([OWN].into_iter().chain(partners.iter().map(String::as_str)));
    let is_bound_to_channels = !offers.is_empty() && offers.iter().all(|offer| !offer.channels.is_empty());
    Vocabulary { channels, purposes, owners, is_bound_to_channels, messaging_purposes: message_purposes }
}
