//! The second rung, frozen: what customers with which tags think of which offer, named by its content.
//!
//! Learned anew from the latest outcomes each time. Decisions name the table that they were taken with, so they replay. Leaves out where
//! tables are kept, and how a decision uses one ([`crate::offer_model`]).

use crate::Lesson;
use crate::fit::{FitRow, Weights, fit};
use crate::gate::Standing;
use crate::table::content_id;
use crate::traits::{FEATURES_MAX, Trait, held_of, traits_of};
use crate::upper::{Touchpoint, UpperRungs};
use playbook::base::msgpack;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Offers with weights of their own at most; of more, those that were shown most often.
const OFFERS_MAX: usize = 2_048;
/// Weights are kept in thousandths: a table is small, and the same on every machine.
const STEPS: f64 = 1_000.0;
/// Outcomes in a channel before it gets weights of its own.
const TOUCHPOINT_MIN: usize = 500;

/// A table of weights.
#[derive(Clone, Debug, PartialEq)]
pub struct InteractionTable {
    id: Name,
    /// What it holds.
    pub body: InteractionBody,
    /// The rungs above. They stand behind the weights, where programs that don't know of them never look.
    pub upper: UpperRungs,
    bytes: Vec<u8>,
}

/// What a table holds. Weights are log-odds in thousandths.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct InteractionBody {
    /// What it asks of customers.
    pub traits: Vec<Trait>,
    /// Added for every offer.
    pub start: i32,
    /// By question, added for every offer.
    pub shared: Vec<i16>,
    /// By offer: what is added for every customer, and by question.
    pub offers: BTreeMap<Name, (i32, Vec<i16>)>,
    /// Outcomes that were ever ripe.
    pub outcomes: u64,
    /// Outcomes that it was learned from: the latest.
    pub learned_from: u64,
    /// When it was learned.
    pub learned_at: Timestamp,
    /// How it stands against the first rung.
    pub standing: Standing,
}

impl InteractionTable {
    /// Learns from the latest outcomes. `upper` are the rungs above, but for what each touchpoint adds, which is learned here.
    #[must_use]
    pub fn learn(
        lessons: &[&Lesson],
        outcomes: u64,
        now: Timestamp,
        standing: Standing,
        upper: UpperRungs,
    ) -> InteractionTable {
        let known: Vec<_> = lessons.iter().map(|lesson| (Some(&lesson.channel), &lesson.tags[..])).collect();
        let traits = traits_of(&known, FEATURES_MAX);
        let mut counts: BTreeMap<&Name, u32> = BTreeMap::new();
        lessons.iter().for_each(|lesson| *counts.entry(&lesson.offer).or_default() += 1);
        let mut most: Vec<(&Name, u32)> = counts.into_iter().collect();
        most.shared_sort_by(|a, b| b.1.cmp(&a.1).then(a.0.cmp(b.0)));
        most.truncate(OFFERS_MAX);
        let numbers: BTreeMap<&Name, u32> = most.iter().map(|(offer, _)| *offer).zip(0..).collect();
        let row = |lesson: &&Lesson| {
            let traits = held_of(&traits, &lesson.channel, &lesson.tags).into_iter().collect();
            let offer = *numbers.get(&lesson.offer)?;
            Some(FitRow {
                offer,
                foretold: lesson.foretold,
                traits,
                accepted: lesson.accepted,
                weight: lesson.weight,
            })
        };
        let is_told = |lesson: &&&Lesson| numbers.contains_key(&lesson.offer);
        let channels: Vec<&Name> = lessons.iter().filter(is_told).map(|lesson| &lesson.channel).collect();
        let rows: Vec<FitRow> = lessons.iter().filter_map(row).collect();
        let weights = fit(&rows, traits.len(), numbers.len());
        let touchpoints = touchpoints(&rows, &channels, &weights);
        let short = |weight: &f64| (weight * STEPS).round() as i16;
        let offers = numbers.iter().map(|(offer, number)| {
            let own = &weights.offers[*number as usize];
            (Name::clone(offer), ((own.start * STEPS).round() as i32, own.own.iter().map(short).collect()))
        });
        let outcomes_of = numbers.values().map(|number| most[*number as usize].1).collect();
        let body = InteractionBody {
            start: (weights.start * STEPS).round() as i32,
            shared: weights.shared.iter().map(short).collect(),
            offers: offers.collect(),
            outcomes,
            learned_from: rows.len() as u64,
            learned_at: now,
            standing,
            traits,
        };
        InteractionTable::freeze(body, UpperRungs { touchpoints, outcomes_of, ..upper })
    }

    /// Freezes weights, and the rungs above.
    #[must_use]
    pub fn freeze(body: InteractionBody, upper: UpperRungs) -> InteractionTable {
        let mut bytes = msgpack::to_vec(&body);
        if upper != UpperRungs::default() {
            msgpack::write(&mut bytes, &upper);
        }
        InteractionTable { id: content_id(&bytes), body, upper, bytes }
    }

    /// Reads a table and checks that it is the one its id says.
    ///
    /// # Errors
    /// [`Unreadable`] when it is damaged, another one, or of a newer version.
    pub fn read(wanted: &str, bytes: &[u8]) -> Result<InteractionTable, Unreadable> {
        let id = content_id(bytes);
        if *id != *wanted {
            let detail = format!("{wanted} was asked for, this is {id}");
            return Err(Unreadable::new("table of interactions", detail));
        }
        let mut input = msgpack::Reader::new(bytes);
        let body = InteractionBody::deserialize(&mut input)
            .map_err(|error| Unreadable::new("table of interactions", error))?;
        let of_all = |weights: &Vec<i16>| weights.len() == body.traits.len();
        if !of_all(&body.shared) || !body.offers.values().all(|(_, own)| of_all(own)) {
            return Err(Unreadable::new("table of interactions", "it lacks weights"));
        }
        // Upper rungs of a newer release are none: the weights below them are enough to decide.
        let upper = UpperRungs::deserialize(&mut input).unwrap_or_default();
        if !upper.is_sound(body.traits.len()) {
            return Err(Unreadable::new("table of interactions", "its upper rungs are damaged"));
        }
        Ok(InteractionTable { id, body, upper, bytes: bytes.to_vec() })
    }

    /// SHA-256 of the bytes, hexadecimal.
    #[must_use]
    pub fn id(&self) -> &Name {
        &self.id
    }

    /// The table's bytes.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }
}

/// What each channel with enough outcomes adds to the weights that all share.
fn touchpoints(rows: &[FitRow], channels: &[&Name], shared: &Weights) -> BTreeMap<Name, Touchpoint> {
    let mut by_channel: BTreeMap<&Name, Vec<FitRow>> = BTreeMap::new();
    for (row, channel) in rows.iter().zip(channels) {
        let foretold = shared.logit(row);
        by_channel.entry(channel).or_default().push(FitRow { offer: 0, foretold, ..row.clone() });
    }
    by_channel.retain(|_, rows| rows.len() >= TOUCHPOINT_MIN);
    let own = |(channel, rows): (&Name, Vec<FitRow>)| {
        let weights = fit(&rows, shared.shared.len(), 1);
        let weight = |(shared, own): (&f64, &f64)| ((shared + own) * STEPS).round() as i16;
        let touchpoint = Touchpoint {
            start: ((weights.start + weights.offers[0].start) * STEPS).round() as i32,
            weights: weights.shared.iter().zip(&weights.offers[0].own).map(weight).collect(),
            outcomes: rows.len() as u64,
        };
        (Name::clone(channel), touchpoint)
    };
    by_channel.into_iter().map(own).collect()
}

/// A kept weight as log-odds.
#[must_use]
pub fn log_odds(weight: impl Into<f64>) -> f64 {
    weight.into() / STEPS
}
