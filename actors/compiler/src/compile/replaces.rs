//! Compiles an offer's `replaces`.

use super::context::CompileContext;
use crate::source::{Extras as RawExtras, Offer as RawOffer};
use playbook::extras::Replacement;
use playbook::offer::Offer;
use playbook::{Name, TagNumber};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

/// Its tags are left to [`link`].
pub fn replacement(
    offer: &RawOffer,
    raw: &RawExtras,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<Replacement> {
    let text = raw.replaces.as_ref()?;
    let replaces_family = cx.keyword(text, label, &[("family", true), ("nothing", false)])?;

    // A catalogue's defaults also cover products that stand alone.
    if replaces_family && offer.family.is_none() && offer.catalogue().is_none() {
        let fix = "give it and the products that it replaces the same `family`";
        cx.error(text.at, format!("{label} replaces its family, and has none"), fix);
    }
    replaces_family.then(Replacement::default)
}

/// Gives each replacing offer the tags that the values in its family read.
pub fn link(offers: &mut [Offer]) {
    if !offers.iter().any(Offer::replaces_family) {
        return;
    }

    let mut by_family = HashMap::<Name, BTreeSet<TagNumber>>::new();
    for offer in offers.iter() {
        by_family.entry(Name::clone(&offer.family)).or_default().extend(offer.value_tags());
    }
    let by_family: HashMap<Name, Arc<[TagNumber]>> =
        by_family.into_iter().map(|(family, tags)| (family, tags.into_iter().collect())).collect();

    for offer in offers {
        if let Some(replacement) = offer.extras.as_mut().and_then(|extras| extras.replacement.as_mut()) {
            replacement.family_tags = Arc::clone(&by_family[&offer.family]);
        }
    }
}
