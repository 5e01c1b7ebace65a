//! Compiles the affinities that read a purchase, and keeps them from products that may not be learned from.

use super::context::CompileContext;
use crate::source::{Affinity as RawAffinity, Source, Text};
use playbook::offer::Offer;
use playbook::{Affinity, Partner};

/// Compiles `{bought: PRODUCT, weight: W}`.
pub fn affinity(
    raw: &RawAffinity,
    product: &Text,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<Affinity> {
    let label = format_args!("{label}, affinity to buying {}", product.value);
    let has_curve = raw.center.is_some() || raw.scale.is_some() || raw.mean.is_some();
    if !raw.tag.value.is_empty() || raw.equals.is_some() || has_curve {
        let message = format!("{label} also has the keys of a tag");
        return cx.fail(
            product.at,
            message,
            "keep only bought and weight, and give the tag an entry of its own",
        );
    }

    let weight = cx.check_range(&raw.weight, -1000.0, 1000.0, format_args!("{label}: weight"))?;
    cx.refer("offer", &product.value);
    Some(Affinity::Bought { product: cx.intern(&product.value), weight })
}

/// Reports and removes the affinities to products that their offer may not read. `offers` and `affinities` are parallel to the source's.
pub fn check_affinities(
    source: &Source,
    offers: &[Offer],
    affinities: &mut [Vec<Affinity>],
    partners: &[Partner],
    cx: &mut CompileContext<'_>,
) {
    for ((raw, offer), terms) in source.offers.iter().zip(offers).zip(affinities) {
        for product in raw.affinity.iter().filter_map(|term| term.bought.as_ref()) {
            let ix = offers.binary_search_by(|other| (*other.id).cmp(&product.value)).ok();
            let Some((problem, fix)) = objection(offer, ix.map(|ix| &offers[ix]), partners) else { continue };
            terms.retain(
                |term| !matches!(term, Affinity::Bought { product: name, .. } if **name == *product.value),
            );

            // An error would remove a catalogue's offer, and with it what protects its purchases.
            let is_added_later =
                cx.is_errors_only() && ix.is_some_and(|ix| source.offers[ix].id.at.file > product.at.file);
            if !is_added_later {
                let message =
                    format!("offer {}, affinity to buying '{}': {problem}", offer.id, product.value);
                cx.error(product.at, message, fix);
            }
        }
    }
}

/// The problem and its fix. `bought` is `None` for a product that is no offer.
fn objection(
    offer: &Offer,
    bought: Option<&Offer>,
    partners: &[Partner],
) -> Option<(&'static str, &'static str)> {
    // Purchases include acceptances, and a partner may not read responses.
    let is_restricted = offer.partner().is_some() && !partners.is_empty();
    if is_restricted && bought.is_none_or(|bought| bought.owner != offer.owner) {
        return Some(("a partner may read only the purchases of its own offers", "remove the affinity"));
    }

    let bought = bought?;
    if bought.is_learnable() {
        None
    } else if bought.extras.as_ref().is_some_and(|extras| extras.is_kept_from_learning) {
        Some(("that offer has learn: false", "remove the affinity, or that key"))
    } else {
        Some(("that offer's rules read a private tag", "remove the affinity, or that tag from the rules"))
    }
}
