//! The partners' offers. The playbook gets their names, prices and commissions, but nothing about who buys them.

use super::interests::{FAMILIES_PER_INTEREST, INTERESTS, Interest};
use crate::rng::Rng;
use playbook::offer::Offer;
use std::collections::HashMap;
use std::fmt::Write;

pub const FAMILY_COUNT: usize = INTERESTS.len() * FAMILIES_PER_INTEREST;
/// Below the number of distinct names.
pub const OFFERS_MAX: u32 = 30_000;

const DECLARATION: &str = r#"catalogues:
  - id: partners
    file: partners.csv
    defaults:
      order: refer-to-partner
      lasts: forever
      prior: {default: 0.05}
      channels: [app, web, desk]
      content: {default: {title: "{{ title }}"}}
"#;
const HEADER: &str =
    "id,title,owner,family,group,price,partner_pays,value.clv,value.revenue_30d,content.default.body\n";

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

    /// The playbook's files: the product table, and the declarations of it and of its partners.
    pub fn files(&self) -> Vec<(String, String)> {
        let mut declarations = format!("{DECLARATION}\npartners:\n");
        let mut rows = Vec::new();

        for (interest, families) in INTERESTS.iter().zip(self.families.chunks(FAMILIES_PER_INTEREST)) {
            let Interest { topic, partner: name, .. } = interest;
            let partner = slug(name);
            let _ = writeln!(declarations, "  - {{id: {partner}}}");

            for Family { id: family, offers } in families {
                rows.extend(offers.iter().map(|PartnerOffer { id, title, price }| {
                    let fee = (12.0 + 0.06 * price).round();
                    format!("{id},{title},partner:{partner},{family},{topic},{price:.2},{fee},{fee},{fee},From our partner {name}.\n")
                }));
            }
        }
        if rows.is_empty() {
            return Vec::new();
        }

        // The order must not reveal how well an offer sells.
        rows.sort_unstable();
        vec![
            ("partners.yaml".to_owned(), declarations),
            ("partners.csv".to_owned(), HEADER.to_owned() + &rows.concat()),
        ]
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
