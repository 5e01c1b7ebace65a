//! What a customer likes. The node never gets this: it sees only attributes that hint at it, purchases and responses.
//!
//! A taste is for a whole family of offers. Within a partner's family, demand follows Zipf's law.

use super::interests::{FAMILIES_PER_INTEREST, INTERESTS};
use super::partners::Position;
use super::subscribers::{Persona, README_CUSTOMER, Subscriber};
use super::world::{Stream, World};
use crate::rng::Rng;
use playbook::offer::Offer;

/// The family that the hidden micro-segment wants: power banks, for frequent travellers with an old phone.
pub const SEGMENT_FAMILY: usize = 0;
/// The exponent of Zipf's law.
pub const TAIL_EXPONENT: f64 = 1.45;
/// The taste for a family in the hidden micro-segment, which is the highest; for one of the customer's interests, on average; and for any other.
pub const TASTE_MAX: f64 = 0.7;
const INTERESTED_TASTE: f64 = 0.35;
const OTHER_TASTE: f64 = 0.012;

#[derive(Clone, Copy, Debug)]
pub struct Tastes {
    /// Indices in [`INTERESTS`]; they may be equal.
    pub interests: [usize; 2],
    pub is_in_segment: bool,
    customer: u32,
    persona: Persona,
}

impl Tastes {
    pub fn new(world: &World, subscriber: &Subscriber) -> Self {
        let Subscriber { number, persona, .. } = *subscriber;
        let mut rng = world.rng(number, 0, Stream::Interests);
        let weights: [(usize, u32); INTERESTS.len()] =
            std::array::from_fn(|ix| (ix, if INTERESTS[ix].personas.contains(&persona) { 5 } else { 1 }));

        Tastes {
            // Camping and cooking.
            interests: if number == README_CUSTOMER {
                [1, 2]
            } else {
                [(); 2].map(|()| rng.pick_weighted(&weights))
            },
            is_in_segment: subscriber.trips_per_year >= 3 && subscriber.phone_age_months >= 25,
            customer: number,
            persona,
        }
    }

    /// The tastes behind one purchase or response. In a shuffled world they are a random customer's each time, so that neither attributes
    /// nor earlier purchases predict them.
    pub fn for_choice(self, world: &World, rng: &mut Rng) -> Tastes {
        if !world.is_shuffled {
            return self;
        }
        Tastes::new(world, &Subscriber::new(world, rng.int_between(0, world.customers - 1)))
    }

    /// The probability of accepting an offer that is for sale, including one that a visitor has published.
    pub fn acceptance(self, world: &World, offer: &Offer) -> f64 {
        if let Some(Position { family, rank }) = world.catalogue.position(offer) {
            let demand = self.for_family(world, family) * popularity(world, family) * rank_weight(rank);
            return 1.0 - (-demand).exp();
        }

        if self.favourite_own_families().contains(&&*offer.family) {
            0.25
        } else if world.playbook.offer(&offer.id).is_none() {
            // A visitor's offer.
            0.1
        } else if offer.price_plan().is_some() {
            0.05
        } else if offer.price.is_some_and(|price| price > 10.0) && !offer.replaces_family() {
            0.005
        } else {
            0.02
        }
    }

    /// The taste for a partner's family, up to [`TASTE_MAX`].
    pub fn for_family(self, world: &World, family: usize) -> f64 {
        if self.is_in_segment && family == SEGMENT_FAMILY {
            TASTE_MAX
        } else if self.interests.contains(&(family / FAMILIES_PER_INTEREST)) {
            INTERESTED_TASTE * world.rng(self.customer, family as u32, Stream::Taste).between(0.3, 1.7)
        } else {
            OTHER_TASTE
        }
    }

    fn favourite_own_families(self) -> &'static [&'static str] {
        match self.persona {
            Persona::Streamer => &["data-plan", "streaming", "gaming"],
            Persona::Family => &["extra-line", "tv", "backup"],
            Persona::Traveller => &["roaming", "voice", "insurance"],
            Persona::Senior => &["security", "voice"],
            Persona::Prepaid => &["prepaid-pack", "postpaid-plan"],
            Persona::Professional => &["data-plan", "watch", "insurance"],
        }
    }
}

/// A factor on everybody's demand for a family.
pub fn popularity(world: &World, family: usize) -> f64 {
    world.rng(0, family as u32, Stream::Popularity).between(0.6, 1.4)
}

/// The demand for an offer, relative to the best seller of its family.
pub fn rank_weight(rank: usize) -> f64 {
    ((rank + 1) as f64).powf(-TAIL_EXPONENT)
}

/// The factor on the demand of a customer who has a product of the family. Few need a second trampoline, but power banks get lost.
pub fn repeat_factor(family: usize) -> f64 {
    if family == SEGMENT_FAMILY { 1.0 } else { 0.05 }
}
