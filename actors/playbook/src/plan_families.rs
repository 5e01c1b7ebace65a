//! Plans, of which a customer has one: the period of their price, their families, and the tags that name a customer's own.
//!
//! For the personal prices of an offer, see [`crate::price_plans`].

use crate::base::timestamp::DAY_MS;
use crate::offer::{Offer, OfferKind};
use crate::{DeclaredTags, Name, TagNumber};
use std::collections::HashMap;

/// The time that an offer's price pays for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Period {
    Month,
    Year,
    Days(u32),
}

impl Period {
    pub const NAMES: [(&str, Period); 4] = [
        ("day", Period::Days(1)),
        ("week", Period::Days(7)),
        ("month", Period::Month),
        ("year", Period::Year),
    ];

    /// How many of these periods make a month. A month counts as 30 days, so that `30d` and `month` compare as equal.
    pub fn per_month(self) -> f64 {
        match self {
            Period::Month => 1.0,
            Period::Year => 1.0 / 12.0,
            Period::Days(days) => 30.0 / f64::from(days),
        }
    }

    /// Rounded to six decimals, so that 119.88 a year equals 9.99 a month.
    pub fn monthly_price(self, price: f64) -> f64 {
        if self == Period::Month { price } else { (price * self.per_month() * 1e6).round() / 1e6 }
    }

    /// The usual time between two payments.
    pub fn length_ms(self) -> i64 {
        match self {
            Period::Month => 30 * DAY_MS,
            Period::Year => 365 * DAY_MS,
            Period::Days(days) => i64::from(days) * DAY_MS,
        }
    }
}

/// A family in which some offer has `replaces: family`.
#[derive(Debug, Default)]
pub struct PlanFamily {
    /// The indices of its offers, apart from discounts of the kind `retention`.
    pub plans: Vec<usize>,
    /// Whether its prices have a period, so that rows of purchases may be payments.
    pub is_recurring: bool,
}

/// The families of plans, and what is needed to read the tags with `owns`.
#[derive(Debug, Default)]
pub struct PlanFamilies {
    families: HashMap<Name, PlanFamily>,
    /// The tags with `owns`, sorted.
    pub owning_tags: Vec<TagNumber>,
    /// The offers with `replaces: family` by their id or title in lower case. `None` if several share it.
    by_name: HashMap<String, Option<usize>>,
    pub has_recurring: bool,
}

impl PlanFamilies {
    pub fn new(offers: &[Offer], tags: &DeclaredTags) -> Self {
        let mut owning_tags = Vec::from_iter(tags.values().filter(|tag| tag.owns).map(|tag| tag.number));
        owning_tags.sort_unstable();

        let replacing = || offers.iter().enumerate().filter(|(_, offer)| offer.replaces_family());
        let mut families = HashMap::<Name, PlanFamily>::new();
        for (_, offer) in replacing() {
            families.entry(Name::clone(&offer.family)).or_default().is_recurring |= offer.period().is_some();
        }
        for (ix, offer) in offers.iter().enumerate().filter(|(_, offer)| can_be_plan(offer)) {
            if let Some(family) = families.get_mut(&offer.family) {
                family.plans.push(ix);
            }
        }

        let by_key = |key: fn(&Offer) -> &Name| {
            let mut found = HashMap::new();
            for (ix, offer) in replacing().filter(|_| !owning_tags.is_empty()) {
                found.entry(normalise(key(offer))).and_modify(|shared| *shared = None).or_insert(Some(ix));
            }
            found
        };
        let mut by_name = by_key(|offer| &offer.title);
        by_name.extend(by_key(|offer| &offer.id));

        let has_recurring = families.values().any(|family| family.is_recurring);
        PlanFamilies { families, owning_tags, by_name, has_recurring }
    }

    /// `None` unless the offer is a plan.
    pub fn family_of(&self, offer: &Offer) -> Option<&PlanFamily> {
        self.families.get(&offer.family).filter(|_| can_be_plan(offer))
    }

    /// Whether some offer of the family has `replaces: family`.
    pub fn contains(&self, family: &str) -> bool {
        self.families.contains_key(family)
    }

    /// In no particular order.
    pub fn names(&self) -> impl Iterator<Item = &Name> {
        self.families.keys()
    }
}

impl crate::Playbook {
    /// The index of the offer that the value of a tag with `owns` names: by its exact id, or else by the id or the unique title of an offer
    /// with `replaces: family`, whatever the case and the surrounding space.
    pub fn find_named_offer(&self, value: &str) -> Option<usize> {
        self.offer_ix(value)
            .or_else(|| self.offer_ix(value.trim()))
            .or_else(|| *self.plan_families.by_name.get(&normalise(value))?)
    }
}

fn can_be_plan(offer: &Offer) -> bool {
    offer.kind != OfferKind::Retention || offer.replaces_family()
}

fn normalise(name: &str) -> String {
    name.trim().to_lowercase()
}
