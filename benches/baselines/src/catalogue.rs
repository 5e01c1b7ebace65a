//! The offers of the synthetic playbook, and a scan that scores the eligible ones, the most valuable first.
//!
//! Tags are numbered. A condition or a feature that offers share is evaluated once for each decision, so a score is a short dot
//! product.

use saphyr::{LoadableYamlNode, Yaml};
use std::collections::HashMap;
use std::error::Error;
use std::ops::Range;
use std::path::Path;

/// The maximum number of offers in a response.
const ITEMS_MAX: usize = 13;
const REASONS_MAX: usize = 3;
/// A stored tag is its number (`u16`) and its value (`f32`; true is 1 and false is 0).
const TAG_BYTES: usize = 6;

/// All offers.
#[derive(Default)]
pub struct Catalogue {
    /// The number of each tag: its position in `tags.yaml`.
    tags: HashMap<String, u16>,
    /// In descending order of value.
    offers: Vec<Offer>,
    /// In the order of the offers, so that a scan reads memory forwards.
    weights: Vec<Weight>,
    /// Each distinct condition, with the offers that require it.
    conditions: HashMap<Condition, Vec<u32>>,
    /// By tag: the tag's distinct curves, each with the number of its feature.
    features: Vec<Vec<(Curve, u16)>>,
    feature_count: u16,
    /// By feature: the number and the id of its tag.
    feature_tags: Vec<(u16, String)>,
}

/// What a decision reads from the store.
#[derive(Default)]
pub struct Customer {
    /// As returned by [`Catalogue::pack`].
    pub imported: Vec<u8>,
    /// The first three tags, which events update.
    pub usage: [f64; 3],
    pub has_consent: bool,
}

/// The best offers, with what explaining them needs.
pub struct Ranking<'a> {
    pub best: Vec<RankedOffer<'a>>,
    tags: Vec<f32>,
    features: Vec<f32>,
}

/// An offer with its score.
pub struct RankedOffer<'a> {
    pub offer: &'a Offer,
    /// Probability times value.
    pub priority: f32,
}

/// What a tag adds to an offer's log-odds.
pub struct Cause<'a> {
    pub tag: &'a str,
    pub value: f32,
    pub contribution: f32,
}

pub struct Offer {
    pub id: String,
    pub title: String,
    pub price: f32,
    /// The value of an acceptance.
    value: f32,
    prior_log_odds: f32,
    conditions: Vec<Condition>,
    /// Positions in [`Catalogue::weights`].
    weights: Range<usize>,
}

/// A feature's weight in the log-odds. It has no padding, because a scan mostly waits for memory.
#[derive(Clone, Copy)]
#[repr(C, packed)]
struct Weight {
    feature: u16,
    weight: f32,
}

/// A comparison of one tag.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Condition {
    tag: u16,
    threshold: i16,
    /// Whether the comparison is `<` rather than `>=`.
    is_below: bool,
}

/// Turns a tag's value into a feature.
#[derive(Clone, Copy, PartialEq)]
struct Curve {
    center: f32,
    scale: f32,
}

impl Catalogue {
    /// Reads the files of tags and offers.
    pub fn read(dir: &Path) -> Result<Self, Box<dyn Error>> {
        let mut catalogue = Catalogue::default();
        catalogue.read_list(&dir.join("tags.yaml"), "tags", Self::add_tag)?;
        for entry in std::fs::read_dir(dir)? {
            let entry = entry?;
            if entry.file_name().to_string_lossy().starts_with("offers-") {
                catalogue.read_list(&entry.path(), "offers", Self::add_offer)?;
            }
        }
        catalogue.index_offers();
        Ok(catalogue)
    }

    /// Encodes tags for the store. Returns `None` if a tag is unknown, or neither a number nor a boolean.
    pub fn pack(&self, tags: &HashMap<&str, serde_json::Value>) -> Option<Vec<u8>> {
        let mut packed = Vec::with_capacity(tags.len() * TAG_BYTES);
        for (name, value) in tags {
            let value = value.as_f64().or_else(|| value.as_bool().map(f64::from))?;
            packed.extend(self.tags.get(*name)?.to_le_bytes());
            packed.extend((value as f32).to_le_bytes());
        }
        Some(packed)
    }

    /// The best offers for a customer.
    pub fn rank(&self, customer: &Customer) -> Ranking<'_> {
        // A missing tag fails every comparison, and adds nothing to a score.
        let mut tags = vec![f32::NAN; self.tags.len()];
        let mut features = vec![0.0; self.feature_count.into()];
        for (tag, value) in customer.tags() {
            tags[tag] = value;
            for (curve, feature) in &self.features[tag] {
                features[usize::from(*feature)] = ((value - curve.center) / curve.scale).clamp(-4.0, 4.0);
            }
        }

        let mut is_eligible = vec![true; self.offers.len()];
        for (_, offers) in self.conditions.iter().filter(|(condition, _)| !condition.matches(&tags)) {
            for offer in offers {
                is_eligible[*offer as usize] = false;
            }
        }

        let mut best: Vec<RankedOffer<'_>> = Vec::with_capacity(ITEMS_MAX + 1);
        for (offer, _) in self.offers.iter().zip(is_eligible).filter(|(_, is_eligible)| *is_eligible) {
            let priority_min = best.get(ITEMS_MAX - 1).map_or(0.0, |last| last.priority);
            // A priority never exceeds the offer's value.
            if offer.value <= priority_min {
                break;
            }
            let log_odds =
                offer.prior_log_odds + dot_product(&self.weights[offer.weights.clone()], &features);
            let priority = offer.value / (1.0 + (-log_odds).exp());
            if priority > priority_min {
                let position = best.partition_point(|other| other.priority >= priority);
                best.insert(position, RankedOffer { offer, priority });
                best.truncate(ITEMS_MAX);
            }
        }
        Ranking { best, tags, features }
    }

    /// The tags that favour an offer most, strongest first.
    pub fn causes(&self, offer: &Offer, ranking: &Ranking<'_>) -> impl Iterator<Item = Cause<'_>> {
        let mut largest = [(0.0, 0); REASONS_MAX];
        for &Weight { feature, weight } in &self.weights[offer.weights.clone()] {
            let contribution = weight * ranking.features[usize::from(feature)];
            if contribution > largest[REASONS_MAX - 1].0 {
                largest[REASONS_MAX - 1] = (contribution, feature);
                largest.sort_unstable_by(|a, b| b.0.total_cmp(&a.0));
            }
        }

        largest.into_iter().filter(|(contribution, _)| *contribution > 0.0).map(|(contribution, feature)| {
            let (number, tag) = &self.feature_tags[usize::from(feature)];
            Cause { tag, value: ranking.tags[usize::from(*number)], contribution }
        })
    }

    fn read_list(
        &mut self,
        path: &Path,
        key: &str,
        add: fn(&mut Self, &Yaml<'_>) -> Option<()>,
    ) -> Result<(), Box<dyn Error>> {
        let text = std::fs::read_to_string(path)?;
        let documents = Yaml::load_from_str(&text)?;
        let entries = documents.first().and_then(|root| root.as_mapping_get(key)?.as_vec());
        let added = entries.and_then(|entries| entries.iter().try_for_each(|entry| add(self, entry)));
        Ok(added.ok_or_else(|| format!("{}: the {key} have an unexpected format", path.display()))?)
    }

    fn add_tag(&mut self, yaml: &Yaml<'_>) -> Option<()> {
        let tag = self.tags.len().try_into().ok()?;
        self.tags.insert(yaml.as_mapping_get("id")?.as_str()?.to_owned(), tag);
        self.features.push(Vec::new());
        Some(())
    }

    fn add_offer(&mut self, yaml: &Yaml<'_>) -> Option<()> {
        let rule = yaml.as_mapping_get("rules")?.as_mapping_get("eligible")?.as_str()?;
        let start = self.weights.len();
        for affinity in yaml.as_mapping_get("affinity")?.as_vec()? {
            let feature = self.add_feature(affinity)?;
            self.weights.push(Weight { feature, weight: number(affinity, "weight")? });
        }
        let prior = number(yaml.as_mapping_get("prior")?, "default")?;
        let app = yaml.as_mapping_get("content")?.as_mapping_get("app")?;
        self.offers.push(Offer {
            id: yaml.as_mapping_get("id")?.as_str()?.to_owned(),
            title: app.as_mapping_get("title")?.as_str()?.to_owned(),
            price: number(yaml, "price")?,
            value: yaml.as_mapping_get("value")?.as_mapping_get("clv")?.as_str()?.parse().ok()?,
            prior_log_odds: (prior / (1.0 - prior)).ln(),
            conditions: rule
                .split(" && ")
                .map(|text| Condition::parse(text, &self.tags))
                .collect::<Option<_>>()?,
            weights: start..self.weights.len(),
        });
        Some(())
    }

    /// Returns the number of the affinity's feature. That of a boolean tag is the tag's value.
    fn add_feature(&mut self, affinity: &Yaml<'_>) -> Option<u16> {
        let id = affinity.as_mapping_get("tag")?.as_str()?;
        let tag = self.tags.get(id)?;
        let curve = Curve {
            center: number(affinity, "center").unwrap_or(0.0),
            scale: number(affinity, "scale").unwrap_or(1.0),
        };
        let known = &mut self.features[usize::from(*tag)];
        if let Some((_, feature)) = known.iter().find(|(other, _)| *other == curve) {
            return Some(*feature);
        }
        let feature = self.feature_count;
        self.feature_count = feature.checked_add(1)?;
        known.push((curve, feature));
        self.feature_tags.push((*tag, id.to_owned()));
        Some(feature)
    }

    fn index_offers(&mut self) {
        self.offers.sort_by(|a, b| b.value.total_cmp(&a.value).then_with(|| a.id.cmp(&b.id)));
        let unsorted = std::mem::take(&mut self.weights);
        for (position, offer) in (0..).zip(&mut self.offers) {
            let start = self.weights.len();
            self.weights.extend(&unsorted[offer.weights.clone()]);
            offer.weights = start..self.weights.len();
            for condition in &offer.conditions {
                self.conditions.entry(*condition).or_default().push(position);
            }
        }
    }
}

impl Customer {
    fn tags(&self) -> impl Iterator<Item = (usize, f32)> {
        let imported = self.imported.as_chunks::<TAG_BYTES>().0.iter().map(|&[low, high, value @ ..]| {
            (u16::from_le_bytes([low, high]).into(), f32::from_le_bytes(value))
        });
        self.usage.iter().map(|value| *value as f32).enumerate().chain(imported)
    }
}

impl Condition {
    fn parse(text: &str, tags: &HashMap<String, u16>) -> Option<Self> {
        let mut tokens = text.split(' ');
        let tag = *tags.get(tokens.next()?.strip_prefix("t.")?)?;
        let is_below = tokens.next()? == "<";
        Some(Condition { tag, is_below, threshold: tokens.next()?.parse().ok()? })
    }

    fn matches(&self, tags: &[f32]) -> bool {
        let value = tags[usize::from(self.tag)];
        if self.is_below { value < self.threshold.into() } else { value >= self.threshold.into() }
    }
}

/// Keeps four sums, so that an addition need not wait for the one before.
fn dot_product(weights: &[Weight], features: &[f32]) -> f32 {
    let shift = |term: &Weight| features[usize::from(term.feature)] * term.weight;
    let (chunks, rest) = weights.as_chunks::<4>();
    let mut sums = [0.0; 4];
    for chunk in chunks {
        for (sum, term) in sums.iter_mut().zip(chunk) {
            *sum += shift(term);
        }
    }
    sums.iter().sum::<f32>() + rest.iter().map(shift).sum::<f32>()
}

fn number(yaml: &Yaml<'_>, key: &str) -> Option<f32> {
    let value = yaml.as_mapping_get(key)?;
    Some(value.as_floating_point().or_else(|| Some(value.as_integer()? as f64))? as f32)
}
