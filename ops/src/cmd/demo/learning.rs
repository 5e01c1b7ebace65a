//! Judges what the node has learned by the customers' hidden tastes. It uses previews, which change nothing.

use super::behaviour::Customer;
use super::purchases::EarlierPurchases;
use super::tastes::SEGMENT_FAMILY;
use super::world::{Stream, World};
use crate::client::{Client, pages};
use crate::error::Failure;
use node_api::decision::{DecisionAnswer, DecisionQuestion};
use node_api::discovery::DiscoveryAnswer;
use node_api::learning::LearningAnswer;
use node_api::scan::{SegmentPage, SegmentQuery};
use node_api::url::customer_path;
use playbook::Name;
use playbook::offer::Offer;
use serde_json::json;
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};

const CHANNEL: &str = "app";
/// The customers whose purchases are counted, and those whose decisions are judged.
const COUNTED_MAX: usize = 10_000;
const JUDGED_MAX: usize = 800;
/// A customer who may get none of this many best sellers, as during a complaint, is not judged.
const BEST_SELLERS: usize = 30;

/// The first places in the app, for a sample of the customers who get an offer there.
#[derive(Debug, Default)]
pub struct Learning {
    /// The model tier that decides.
    pub tier: String,
    /// The offers with weights of their own, learned from purchases.
    pub offers_with_weights: u64,
    pub customers: u64,
    /// The acceptances that are truly to be expected: of the node's first places, and of the best seller that each customer may get.
    pub acceptances: f64,
    pub popular_acceptances: f64,
}

/// The group with the highest lift among the buyers of an offer.
pub struct Segment {
    pub offer: Name,
    pub description: String,
    pub lift: f64,
    /// The customers who match the rule, and those of them who are in the world's hidden segment.
    pub members: usize,
    pub true_members: usize,
}

impl Learning {
    pub fn evaluate(client: &Client, world: &World, customers: &[Customer]) -> Result<Learning, Failure> {
        let state = client.get::<LearningAnswer>("/v1/learning?limit=1")?;
        let mut learning = Learning {
            tier: state.model.decides.to_string(),
            offers_with_weights: state.history.as_ref().map_or(0, |history| history.offers_with_weights),
            ..Learning::default()
        };

        let best_sellers = best_sellers(world, customers);
        for customer in customers.iter().take(JUDGED_MAX) {
            let decision = preview(client, customer, None)?;
            let Some(item) = decision.items.first() else { continue };
            let Some(first) = world.playbook.offer(&item.offer) else { continue };
            let Some(popular) = first_eligible(client, customer, &best_sellers)? else { continue };

            let rng = &mut world.rng(customer.subscriber.number, 0, Stream::Evaluation);
            learning.customers += 1;
            learning.acceptances += customer.acceptance(world, first, rng);
            learning.popular_acceptances += customer.acceptance(world, popular, rng);
        }
        Ok(learning)
    }
}

impl Segment {
    /// Runs a discovery for the offer that the hidden segment buys most. Returns `None` if it finds no group.
    pub fn discover(
        client: &Client,
        world: &World,
        customers: &[Customer],
    ) -> Result<Option<Segment>, Failure> {
        let Some(offer) = world.catalogue.families[SEGMENT_FAMILY].offers.first() else { return Ok(None) };
        let discovery =
            client.post::<DiscoveryAnswer>("/v1/audiences/discoveries", &json!({"offer": offer.id}))?;
        let Some(group) = discovery.into_inner().groups.into_iter().next() else { return Ok(None) };

        let query = |cursor| SegmentQuery {
            segment: Some(group.rule.clone()),
            limit: Some(1_000),
            cursor,
            ..SegmentQuery::default()
        };
        let mut members = HashSet::new();
        for page in pages(|cursor| client.query::<SegmentPage>("/v1/customers", &query(cursor))) {
            members.extend(page?.into_inner().customers);
        }

        let in_segment = customers.iter().filter(|customer| customer.tastes.is_in_segment);
        Ok(Some(Segment {
            offer: offer.id.as_str().into(),
            description: group.description,
            lift: group.lift,
            members: members.len(),
            true_members: in_segment.filter(|customer| members.contains(&customer.subscriber.id)).count(),
        }))
    }
}

/// The channel's offers with the most buyers, before the history and during it.
fn best_sellers<'a>(world: &'a World, customers: &'a [Customer]) -> Vec<&'a Offer> {
    let earlier = EarlierPurchases::new(world);
    let mut buyers = BTreeMap::<&str, u32>::new();
    for customer in customers.iter().take(COUNTED_MAX) {
        let sales = customer.sales.iter().map(|sale| &*sale.offer);
        for product in earlier.of(&customer.subscriber).into_keys().chain(sales) {
            *buyers.entry(product).or_default() += 1;
        }
    }

    let is_shown = |offer: &&Offer| offer.channels.iter().any(|channel| &**channel == CHANNEL);
    let mut offers = Vec::from_iter(buyers.keys().filter_map(|id| world.playbook.offer(id)).filter(is_shown));
    offers.sort_by_key(|offer| Reverse(buyers[&*offer.id]));
    offers.truncate(BEST_SELLERS);
    offers
}

/// The first of these offers that the node would show to the customer.
fn first_eligible<'a>(
    client: &Client,
    customer: &Customer,
    offers: &[&'a Offer],
) -> Result<Option<&'a Offer>, Failure> {
    for offer in offers {
        if !preview(client, customer, Some(offer))?.items.is_empty() {
            return Ok(Some(offer));
        }
    }
    Ok(None)
}

fn preview(client: &Client, customer: &Customer, only: Option<&Offer>) -> Result<DecisionAnswer, Failure> {
    let request = DecisionQuestion {
        channel: CHANNEL.into(),
        offers: only.map(|offer| vec![offer.id.clone()]),
        limit: Some(1),
        look: Some(true),
        ..DecisionQuestion::default()
    };
    let path = customer_path(&customer.subscriber.id, "/decisions");
    Ok(client.post::<DecisionAnswer>(&path, &request)?.into_inner())
}
