//! The partners' offers. The playbook gets their names, prices and commissions, but nothing about who buys them.

use super::interests::{FAMILIES_PER_INTEREST, INTERESTS};
use crate::rng::Rng;
use playbook::offer::Offer;
use std::collections::HashMap;
use std::fmt::Write;

pub const FAMILY_COUNT: usize = INTERESTS.len() * FAMILIES_PER_INTEREST;
/// Below the number of distinct names.
pub const OFFERS_MAX: u32 = 30_000;

const BRANDS: [&str; 16] = [
    "Aldmoor",
    "Brackwell",
    "Corvane",
    "Dunmere",
    "Elmsby",
    "Fennick",
    "Glenvar",
    "Halden",
    "Ivarro",
    "Juniva",
    "Kestwick",
    "Larkfield",
    "Merrow",
    "Norvale",
    "Ostrel",
    "Pellam",
];
const LINES: [&str; 16] = [
    "Classic",
    "Essential",
    "Everyday",
    "Select",
    "Signature",
    "Plus",
    "Prime",
    "Original",
    "Comfort",
    "Nova",
    "Horizon",
    "Summit",
    "Urban",
    "Nordic",
    "Studio",
    "Vista",
];
/// Coprime to the number of names in a family, so that an offer's name does not reveal how well it sells.
const NAME_STRIDE: usize = 101;
/// The rank of an offer that a visitor adds to a partner's family.
const ADDED_RANK: usize = 1;

/// The same offers for any seed. A smaller catalogue has the best sellers of a larger one.
pub struct Catalogue {
    pub families: Vec<Family>,
    positions: HashMap<String, Position>,
}

pub struct Family {
    id: String,
    /// The best seller first.
    pub offers: Vec<PartnerOffer>,
}

pub struct PartnerOffer {
    pub id: String,
    title: String,
    price: f64,
}

/// An offer's indices in [`Catalogue::families`] and [`Family::offers`].
#[derive(Clone, Copy)]
pub struct Position {
    pub family: usize,
    pub rank: usize,
}

impl Catalogue {
    pub fn new(offer_count: u32) -> Self {
        let families =
            Vec::from_iter((0..FAMILY_COUNT).map(|family| Family::new(family, offer_count as usize)));

        let mut positions = HashMap::new();
        for (family, Family { offers, .. }) in families.iter().enumerate() {
            let position =
                |(rank, offer): (usize, &PartnerOffer)| (offer.id.clone(), Position { family, rank });
            positions.extend(offers.iter().enumerate().map(position));
        }
        Catalogue { families, positions }
    }

    /// `None` for an offer outside the partners' families.
    pub fn position(&self, offer: &Offer) -> Option<Position> {
        self.positions.get(&*offer.id).copied().or_else(|| {
            let family = self.families.iter().position(|family| *family.id == *offer.family)?;
            Some(Position { family, rank: ADDED_RANK })
        })
    }

    /// One playbook file for each partner that has offers.
    pub fn files(&self) -> impl Iterator<Item = (String, String)> {
        let partners = INTERESTS.iter().zip(self.families.chunks(FAMILIES_PER_INTEREST));
        partners.filter(|(_, families)| !families[0].offers.is_empty()).map(|(interest, families)| {
            let partner = slug(interest.partner);
            let mut text = format!("partners:\n  - {{id: {partner}}}\n\noffers:\n");

            for family in families {
                let mut offers = Vec::from_iter(&family.offers);
                offers.sort_unstable_by_key(|offer| &offer.id);

                for PartnerOffer { id, title, price } in offers {
                    let commission = (5.0 + 0.12 * price).round();
                    let _ = writeln!(
                        text,
                        "  - id: {id}
    title: {title}
    owner: \"partner:{partner}\"
    family: {family}
    group: {topic}
    price: {price:.2}
    partner_pays: {commission}
    order: refer-to-partner
    value: {{clv: {commission}, revenue_30d: {commission}}}
    prior: {{default: 0.05}}
    rules: {{applicable: \"!owns('{id}')\"}}
    channels: [app, web, desk]
    content:
      default: {{title: {title}, body: From our partner {name}.}}",
                        family = family.id,
                        topic = interest.topic,
                        name = interest.partner,
                    );
                }
            }
            (format!("partners/{partner}.yaml"), text)
        })
    }
}

impl Family {
    fn new(family: usize, offer_count: usize) -> Self {
        let (product, typical_price) =
            INTERESTS[family / FAMILIES_PER_INTEREST].products[family % FAMILIES_PER_INTEREST];
        let mut rng = Rng::new(0, family as u64);
        let first_name = rng.int_between(0, 255) as usize;

        let offer = |rank: usize| {
            let name = first_name + rank * NAME_STRIDE;
            let brand = BRANDS[name % BRANDS.len()];
            let line = LINES[name / BRANDS.len() % LINES.len()];
            let title = format!("{brand} {line} {product}");
            let price = (f64::from(typical_price) * rng.between(0.8, 1.25)).round() - 0.01;
            PartnerOffer { id: slug(&title), title, price }
        };
        let size = offer_count.saturating_sub(family).div_ceil(FAMILY_COUNT);
        Family { id: slug(product), offers: (0..size).map(offer).collect() }
    }
}

fn slug(name: &str) -> String {
    name.to_lowercase().replace('\'', "").replace(' ', "-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_catalogue_has_as_many_distinct_offers_as_requested() {
        for count in [0, 1, 121, OFFERS_MAX] {
            assert_eq!(Catalogue::new(count).positions.len(), count as usize);
        }
    }
}
