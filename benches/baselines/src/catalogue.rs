//! The offers of the synthetic playbook, and a linear scan that evaluates each rule and then scores by hash look-ups.

use saphyr::{LoadableYamlNode, Yaml};
use std::collections::HashMap;
use std::error::Error;
use std::path::Path;

/// The maximum number of offers in a response.
pub const ITEMS_MAX: usize = 13;

/// A customer's tags as numbers: true is 1 and false is 0.
pub type Tags = HashMap<String, f64>;

/// All offers.
pub struct Catalogue {
    /// In the order of the files.
    pub offers: Vec<Offer>,
}

pub struct Offer {
    pub id: String,
    /// The value of an acceptance.
    pub value: f64,
    /// The prior probability of an acceptance.
    pub prior: f64,
    /// All must hold.
    pub conditions: Vec<Condition>,
    /// Shifts of the log-odds.
    pub weights: Vec<Weight>,
}

/// A comparison of one tag.
pub struct Condition {
    pub tag: String,
    pub threshold: f64,
    /// Whether the comparison is `<` rather than `>=`.
    pub is_below: bool,
}

/// A tag's contribution to the log-odds.
pub struct Weight {
    pub tag: String,
    pub weight: f64,
    /// The centre and scale of a numeric tag; `None` for a boolean tag.
    pub curve: Option<(f64, f64)>,
}

/// An offer with its score.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct RankedOffer {
    pub offer: String,
    /// Probability times value.
    pub priority: f64,
}

impl Catalogue {
    /// Reads the offers' files.
    pub fn read(dir: &Path) -> Result<Self, Box<dyn Error>> {
        let mut paths: Vec<_> =
            std::fs::read_dir(dir)?.map(|entry| entry.map(|entry| entry.path())).collect::<Result<_, _>>()?;
        paths.retain(|path| {
            path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("offers-"))
        });
        paths.sort();
        let mut offers = Vec::new();
        for path in paths {
            let text = std::fs::read_to_string(&path)?;
            let documents = Yaml::load_from_str(&text)?;
            let entries =
                documents.first().and_then(|root| root.as_mapping_get("offers")).and_then(Yaml::as_vec);
            for offer in entries.ok_or("no offers in the file")? {
                offers.push(
                    Offer::from_yaml(offer)
                        .ok_or_else(|| format!("{}: an offer has an unexpected format", path.display()))?,
                );
            }
        }
        Ok(Catalogue { offers })
    }

    /// The best offers for a customer.
    pub fn rank(&self, tags: &Tags) -> Vec<RankedOffer> {
        let mut scored: Vec<(f64, &Offer)> = Vec::new();
        for offer in &self.offers {
            if offer.conditions.iter().all(|condition| condition.matches(tags)) {
                scored.push((offer.score(tags), offer));
            }
        }
        scored.sort_by(|(a, _), (b, _)| b.total_cmp(a));
        let ranked =
            |(priority, offer): &(f64, &Offer)| RankedOffer { offer: offer.id.clone(), priority: *priority };
        scored.iter().take(ITEMS_MAX).map(ranked).collect()
    }
}

impl Offer {
    fn from_yaml(yaml: &Yaml<'_>) -> Option<Self> {
        let rule = yaml.as_mapping_get("rules")?.as_mapping_get("eligible")?.as_str()?;
        Some(Offer {
            id: yaml.as_mapping_get("id")?.as_str()?.to_owned(),
            value: yaml.as_mapping_get("value")?.as_mapping_get("clv")?.as_str()?.parse().ok()?,
            prior: number(yaml.as_mapping_get("prior")?.as_mapping_get("default")?)?,
            conditions: rule.split(" && ").map(Condition::parse).collect::<Option<_>>()?,
            weights: yaml
                .as_mapping_get("affinity")?
                .as_vec()?
                .iter()
                .map(Weight::from_yaml)
                .collect::<Option<_>>()?,
        })
    }

    fn score(&self, tags: &Tags) -> f64 {
        let mut log_odds = (self.prior / (1.0 - self.prior)).ln();
        for weight in &self.weights {
            if let Some(value) = tags.get(&weight.tag) {
                log_odds += weight.shift(*value);
            }
        }
        self.value / (1.0 + (-log_odds).exp())
    }
}

impl Condition {
    fn parse(text: &str) -> Option<Self> {
        let mut tokens = text.split(' ');
        let tag = tokens.next()?.strip_prefix("t.")?.to_owned();
        let is_below = tokens.next()? == "<";
        Some(Condition { tag, is_below, threshold: tokens.next()?.parse().ok()? })
    }

    fn matches(&self, tags: &Tags) -> bool {
        tags.get(&self.tag).is_some_and(|value| (*value < self.threshold) == self.is_below)
    }
}

impl Weight {
    fn from_yaml(yaml: &Yaml<'_>) -> Option<Self> {
        let curve = match yaml.as_mapping_get("center") {
            Some(center) => Some((number(center)?, number(yaml.as_mapping_get("scale")?)?)),
            None => None,
        };
        let tag = yaml.as_mapping_get("tag")?.as_str()?.to_owned();
        Some(Weight { tag, weight: number(yaml.as_mapping_get("weight")?)?, curve })
    }

    fn shift(&self, value: f64) -> f64 {
        match self.curve {
            Some((center, scale)) => self.weight * ((value - center) / scale).clamp(-4.0, 4.0),
            None if value == 1.0 => self.weight,
            None => 0.0,
        }
    }
}

fn number(yaml: &Yaml<'_>) -> Option<f64> {
    yaml.as_floating_point().or_else(|| yaml.as_integer().map(|number| number as f64))
}
