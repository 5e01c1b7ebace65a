//! Customers with attributes like an operator's: correlated, heavy-tailed, often zero and often missing.
//!
//! Twenty normal factors drive 200 measures, each of which comes three times with a little noise, as for 7, 30 and 90 days. A third are zero
//! for 60 % of customers, and every tenth is an enum. Five blocks of 60 are each missing for 30 %, and a fifth of the customers have none.

use super::{Population, TAGS, TEST_CUSTOMERS};
use playbook::{TagNumber, TagValue};

const FACTORS: usize = 20;
/// Customers share this many sets of attributes, apart from the test customers. Their outcomes are independent.
pub const PROFILES: u64 = 40_000;

/// The attributes that some customers share.
pub struct Profile {
    /// The standard normal score behind each attribute, even if it is missing.
    pub scores: Vec<f32>,
    /// The factors on the rates of purchases and of churn: log-normal, with a mean of about 1.
    pub risks: [f64; 2],
    /// By tenth of the attributes.
    is_missing: [bool; 10],
}

/// The index of a customer's profile in [`profiles`].
pub fn profile_index(customer: u64) -> usize {
    customer.checked_sub(TEST_CUSTOMERS.start).map_or(customer % PROFILES, |number| PROFILES + number)
        as usize
}

/// The shared profiles, and then one for each test customer. Those all consent to profiling.
pub fn profiles(population: &Population) -> Vec<Profile> {
    let mix = |measure: u64| {
        // The first factor is common to all measures.
        let mut weights = [0.0; FACTORS];
        weights[0] = 1.0;
        for draw in 60..63 {
            weights[1 + population.hash(measure, draw) as usize % (FACTORS - 1)] +=
                population.normal(measure, draw);
        }
        let norm = weights.iter().map(|weight| weight * weight).sum::<f64>().sqrt();
        weights.map(|weight| weight / norm)
    };
    let mixes: Vec<[f64; FACTORS]> = (0..TAGS as u64 / 3).map(mix).collect();
    let risk_weights = [0, 1].map(|outcome| population.effect(outcome, 10, 1.0));
    let profile = |number: u64| {
        let blur = |score: f64, correlation: f64, draw| {
            correlation * score + (1.0 - correlation * correlation).sqrt() * population.normal(number, draw)
        };
        let factors: [f64; FACTORS] = std::array::from_fn(|factor| population.normal(number, 100 + factor));
        let mut scores = Vec::new();
        for (measure, mix) in mixes.iter().enumerate() {
            let score = blur(
                mix.iter().zip(factors).map(|(weight, factor)| weight * factor).sum(),
                0.9,
                200 + measure,
            );
            scores.extend((0..3).map(|copy| blur(score, 0.985, 1_000 + 3 * measure + copy) as f32));
        }
        let risks = risk_weights
            .each_ref()
            .map(|weights| weights.iter().map(|(tag, weight)| weight * f64::from(scores[*tag])).sum::<f64>());
        let lacks_consent = number < PROFILES && population.uniform(number, 70) < 0.2;
        let is_missing = std::array::from_fn(|block| {
            lacks_consent || block >= 5 && population.uniform(number, 71 + block) < 0.3
        });
        Profile { scores, risks, is_missing }
    };
    let mut profiles: Vec<Profile> = (0..PROFILES + TEST_CUSTOMERS.count() as u64).map(profile).collect();
    // The attributes are correlated, so the standard deviation of their sum has to be measured.
    for outcome in 0..2 {
        let variance = profiles.iter().map(|profile| profile.risks[outcome].powi(2)).sum::<f64>()
            / profiles.len() as f64;
        for profile in &mut profiles {
            profile.risks[outcome] = (profile.risks[outcome] / variance.sqrt() - 0.5).exp();
        }
    }
    profiles
}

impl Profile {
    pub fn tags(&self) -> Vec<(TagNumber, TagValue)> {
        (0..TAGS).filter_map(|tag| Some((TagNumber(tag as u32), self.value(tag)?))).collect()
    }

    /// The baseline's input: the logarithm of a number, the index of an enum's value, or NaN.
    pub fn baseline_input(&self, tag: usize) -> f64 {
        match self.value(tag) {
            Some(TagValue::Number(number)) if number > 0.0 => number.ln(),
            Some(TagValue::Enum(index)) => index.into(),
            Some(_) => 0.0,
            None => f64::NAN,
        }
    }

    fn value(&self, tag: usize) -> Option<TagValue> {
        let score = f64::from(self.scores[tag]);
        if self.is_missing[tag * 10 / TAGS] {
            None
        } else if tag % 10 == 9 {
            Some(TagValue::Enum((3.0 * score + 6.0).clamp(0.0, 11.0) as u16))
        } else if tag / 3 % 3 == 1 && score < 0.253 {
            Some(TagValue::Number(0.0))
        } else {
            Some(TagValue::Number((1.5 * score).exp()))
        }
    }
}
