//! What customers bought before the history began, by the same tastes as their responses.

use super::subscribers::{README_CUSTOMER, Subscriber};
use super::tastes::{TAIL_EXPONENT, TASTE_MAX, Tastes, popularity, rank_weight, repeat_factor};
use super::world::{Stream, World};
use crate::rng::Rng;
use crate::zipf::Zipf;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::offer::Offer;
use playbook::rules::inputs_map::InputsMap;
use serde_json::{Value, json};
use std::cell::LazyCell;
use std::collections::BTreeMap;

/// How far back the shop's records go.
const RECORDED_DAYS: u32 = 730;

/// The lines of an import of purchases, for customers who are registered at `now`.
pub fn lines<'a>(
    world: &'a World,
    subscribers: impl Iterator<Item = &'a Subscriber>,
    now: Timestamp,
) -> impl Iterator<Item = Value> {
    // On most days nobody joins.
    let purchases = LazyCell::new(|| EarlierPurchases::new(world));
    subscribers.flat_map(move |subscriber| {
        purchases.of(subscriber).into_iter().map(move |(product, days_ago)| {
            let at = now.plus_ms(-i64::from(days_ago) * DAY_MS);
            json!({"customer": subscriber.id, "product": product, "at": at.to_string()})
        })
    })
}

/// Generates the earlier purchases of any customer.
pub struct EarlierPurchases<'a> {
    world: &'a World,
    /// The operator's own subscriptions.
    subscriptions: Vec<&'a Offer>,
    /// By family: the purchases expected at the highest taste.
    demands_max: Vec<f64>,
}

impl<'a> EarlierPurchases<'a> {
    pub fn new(world: &'a World) -> Self {
        let is_subscription = |offer: &&Offer| {
            offer.order().is_some_and(|order| &**order == "add-subscription")
                && offer.channels.iter().any(|channel| &**channel == "app")
        };
        let demands_max = world.catalogue.families.iter().enumerate().map(|(ix, family)| {
            TASTE_MAX * popularity(world, ix) * (0..family.offers.len()).map(rank_weight).sum::<f64>()
        });

        EarlierPurchases {
            world,
            subscriptions: world.playbook.offers.iter().filter(is_subscription).collect(),
            demands_max: demands_max.collect(),
        }
    }

    /// The products, each with its age in days when the customer is registered. A new customer has only a plan.
    pub fn of(&self, subscriber: &Subscriber) -> BTreeMap<&'a str, u32> {
        let tenure_days = subscriber.tenure * 30;
        let mut purchases = BTreeMap::from_iter(subscriber.plan().map(|(plan, _)| (plan, tenure_days)));
        if subscriber.is_new() {
            return purchases;
        }

        let rng = &mut self.world.rng(subscriber.number, 0, Stream::EarlierPurchases);
        let mut products = self.own_products(subscriber, rng);
        products.extend(self.partner_products(subscriber, rng));

        let days_max = tenure_days.min(RECORDED_DAYS);
        purchases.extend(products.into_iter().map(|product| (product, rng.int_between(1, days_max))));
        purchases
    }

    fn own_products(&self, subscriber: &Subscriber, rng: &mut Rng) -> Vec<&'a str> {
        let tastes = Tastes::new(self.world, subscriber);
        let profile = self.rule_inputs(subscriber);
        let is_bought = |offer: &&&Offer| {
            let acceptance = tastes.for_choice(self.world, rng).acceptance(self.world, offer);
            rng.random_bool(acceptance)
                && offer.eligible.as_ref().is_none_or(|rule| rule.holds(&profile) == Some(true))
        };
        self.subscriptions.iter().filter(is_bought).map(|offer| &*offer.id).collect()
    }

    /// A Poisson process for each family, thinned by the customer's taste.
    fn partner_products(&self, subscriber: &Subscriber, rng: &mut Rng) -> Vec<&'a str> {
        let world = self.world;
        let tastes = Tastes::new(world, subscriber);
        // The README's customer has yet to buy the best sellers, which leaves enough to recommend with any seed.
        let rank_min = if subscriber.number == README_CUSTOMER { 3 } else { 0 };
        let mut products = Vec::new();

        for (ix, family) in world.catalogue.families.iter().enumerate() {
            let Some(ranks) = Zipf::new(family.offers.len() as u64, TAIL_EXPONENT) else { continue };
            let earlier_count = products.len();
            for _ in 0..rng.poisson(self.demands_max[ix]) {
                let need = if products.len() > earlier_count { repeat_factor(ix) } else { 1.0 };
                let taste = need * tastes.for_choice(world, rng).for_family(world, ix);
                let rank = rng.random_bool(taste / TASTE_MAX).then(|| ranks.sample(rng) as usize);
                products.extend(rank.filter(|rank| *rank >= rank_min).map(|rank| &*family.offers[rank].id));
            }
        }
        products
    }

    /// The customer's profile, as the offers' rules read it.
    fn rule_inputs(&self, subscriber: &Subscriber) -> InputsMap {
        let playbook = &self.world.playbook;
        let tag_value = |(id, value): (String, Value)| {
            let tag = playbook.tag(&id)?;
            let value = match value {
                Value::Bool(flag) => playbook::Value::Bool(flag),
                Value::String(text) => playbook::Value::Text(text),
                number => playbook::Value::Number(number.as_f64()?),
            };
            Some((tag.number, playbook::dictionary::tag_value(&playbook.dictionary, tag, &value).ok()?))
        };
        let tags = subscriber.profile(self.world).into_iter().filter_map(tag_value).collect();
        InputsMap { tags, ..InputsMap::new(self.world.end) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::demo::tastes::SEGMENT_FAMILY;
    use crate::cmd::demo::world::Settings;

    /// The shares of the hidden segment, and of the other customers, who have bought the segment's best seller.
    fn buyer_shares(world: &World) -> [f64; 2] {
        let purchases = EarlierPurchases::new(world);
        let offer = &*world.catalogue.families[SEGMENT_FAMILY].offers[0].id;
        let customers = Vec::from_iter((0..world.customers).map(|number| Subscriber::new(world, number)));

        [true, false].map(|is_in_segment| {
            let side = customers
                .iter()
                .filter(|customer| Tastes::new(world, customer).is_in_segment == is_in_segment);
            let buyers = side.clone().filter(|customer| purchases.of(customer).contains_key(offer));
            buyers.count() as f64 / side.count() as f64
        })
    }

    #[test]
    fn earlier_purchases_follow_the_tastes_unless_they_are_shuffled() {
        let settings = Settings { offers: 5, ..Settings::example(7) };
        let [inside, outside] = buyer_shares(&World::example_with(settings));
        assert!(inside > 0.25 && outside < 0.06, "{inside} and {outside}");

        let [inside, outside] =
            buyer_shares(&World::example_with(Settings { is_shuffled: true, ..settings }));
        assert!(inside < 0.15 && outside > 0.03, "{inside} and {outside}");
    }

    #[test]
    fn only_eligible_customers_have_bought_a_subscription() {
        let world = World::example(7);
        let purchases = EarlierPurchases::new(&world);
        let customers = (0..500).map(|number| Subscriber::new(&world, number));
        let owners = customers.filter(|customer| purchases.of(customer).contains_key("travel-plus"));

        let trips_min = owners.map(|customer| customer.trips_per_year).min();
        assert!(trips_min >= Some(3), "{trips_min:?}");
    }
}
