//! Weights from a customer base's history: its purchases, and its responses to another tool's offers.
//!
//! They are an immutable table, which `model` lays out for a playbook.

mod pools;
mod weights;
mod model;

pub use model::{HistoryFeatures, HistoryModel, LatestPurchase};
pub use pools::{Pool, family_means};

use crate::binary_features::TagTest;
use crate::{InteractionTable, content_id};
use parking_lot::Mutex;
use playbook::base::msgpack;
use playbook::base::unreadable::Unreadable;
use playbook::{Name, Playbook, TagNumber, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// The maximum number of an offer's own weights.
pub const WEIGHTS_MAX: usize = 30;
const FORMAT_NAME: &str = "table of history";

/// A content-addressed table of weights.
pub struct HistoryTable {
    id: Name,
    bytes: Vec<u8>,
    body: HistoryBody,
    responses: Option<Arc<InteractionTable>>,
    /// By playbook: the latest layout, and those that were in use then. Every new table of live weights needs one again.
    layouts: Mutex<BTreeMap<Name, Arc<HistoryModel>>>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct HistoryBody {
    pub learned_at: Timestamp,
    pub report: HistoryReport,
    pub strengths: PurchaseStrengths,
    pub features: Vec<HistoryFeature>,
    /// The offers that somebody bought.
    pub offers: BTreeMap<Name, OfferHistory>,
    /// The other offers of that time, which tells them from those that were added since.
    pub unbought: BTreeSet<Name>,
    /// The encoded table of the regression on responses, or nothing.
    pub responses: Vec<u8>,
    /// Since `ClusterVersion::V4`: each feature's strength for the average customer. In a table that has them, an offer without history
    /// follows only its own [`Pool`], and the log-odds of a repeat replace those of a first purchase.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub feature_means: Option<Vec<f32>>,
    /// Since `ClusterVersion::V5`: more about the offers in `unbought`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unsold: BTreeMap<Name, UnsoldOffer>,
}

/// Since `ClusterVersion::V5`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct UnsoldOffer {
    /// When a training first saw it; `None` if that was the first training.
    pub first_seen_at: Option<Timestamp>,
    /// From its family's mean, in thousandths of log-odds. Never positive.
    pub shift: i16,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum HistoryFeature {
    Bought(Name),
    Tag(TagNumber, TagTest),
    /// Since `ClusterVersion::V4`: a number, in standard deviations from its mean.
    Number {
        tag: TagNumber,
        center: f64,
        scale: f64,
    },
    /// Since `ClusterVersion::V4`: a purchase within this many days. It neither fades nor is diluted by others.
    BoughtWithin(Name, u16),
}

/// Since `ClusterVersion::V3`: an offer's log-odds, in thousandths.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct OfferHistory {
    /// For customers without consent to profiling, and for the others, whose tags' weights make up the difference on average.
    pub popularity: [i16; 2],
    /// By feature index, the most important first.
    pub weights: Vec<(u32, i16)>,
    /// Since `ClusterVersion::V4`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<OfferDetails>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct OfferDetails {
    /// A bit for each weight whose evidence suffices for a reason.
    pub causes: u32,
    /// The popularity for a customer who has bought the offer before.
    pub repeat_popularity: i16,
    pub is_best_seller: bool,
}

/// Since `ClusterVersion::V3`: how much a purchase counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PurchaseStrengths {
    pub half_life_days: f32,
    /// The part of a purchase's strength that fades.
    pub fading_share: f32,
    /// The log-odds of buying a product again: at all, by the logarithm of its count, and by its recency.
    pub repeats: [f32; 3],
}

/// Since `ClusterVersion::V3`: what a table was learned from, and how well it predicts.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct HistoryReport {
    /// Those with a purchase or a response.
    pub customers: u64,
    /// Pairs of customer and product.
    pub purchases: u64,
    pub responses: u64,
    /// The offers with a purchase or a response.
    pub offers: u64,
    /// The offers with weights of their own for purchases or tags.
    pub offers_with_weights: u64,
    /// `None` if too few customers bought something in a later period.
    pub held_out: Option<HeldOutReport>,
    /// Whether only recent popularity is used, because it did better.
    pub is_fallback: bool,
    /// The AUC on the responses of customers who were held out; `None`: too few.
    pub response_auc: Option<f64>,
    /// The tags that predict responses too well to have been known before them, with their AUC.
    pub left_out: Vec<(TagNumber, f64)>,
    /// Since `ClusterVersion::V4`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub findings: Option<HistoryFindings>,
    /// Since `ClusterVersion::V5`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<ReportDetails>,
    /// Since `ClusterVersion::V6`. `None` if nothing was held out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub served: Option<ServedReport>,
}

/// Since `ClusterVersion::V6`: the test on the latest purchases, of lists that follow the playbook's values, `replaces` and `family_max`.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct ServedReport {
    pub model: ServedHits,
    /// By recent revenue.
    pub best_sellers: ServedHits,
    /// The model's `listed_revenue` without `family_max`.
    pub uncapped_revenue: f64,
    /// Whether the model hits more revenue than best sellers, beyond chance.
    pub is_better: bool,
}

/// Since `ClusterVersion::V6`. Revenue is per customer, and that of an upgrade is the difference.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ServedHits {
    pub rates: HitRates,
    pub first_revenue: f64,
    pub listed_revenue: f64,
}

/// Since `ClusterVersion::V5`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ReportDetails {
    /// The cluster version at the training, which stands for the revision of its method.
    pub version: u16,
    /// The start of the latest day on which a sampled customer bought something, not counting acceptances.
    pub newest_purchase_at: Option<Timestamp>,
    pub purchase_age_tags: Vec<PurchaseAgeTag>,
    /// Of a scheduled training: the previous model's [`Lead`], if this one has lost over half of it.
    pub lost_lead: Option<f64>,
}

/// Since `ClusterVersion::V5`: a tag that follows the age of a purchase among the buyers of some offers, which therefore don't use it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PurchaseAgeTag {
    pub tag: TagNumber,
    /// The first of these offers.
    pub offer: Name,
    pub offer_count: u64,
}

/// The share of held-out customers by which a model's first places beat those of popularity.
#[derive(Clone, Copy, Debug)]
pub struct Lead {
    pub share: f64,
    /// Its standard error, as if the two rates were independent.
    pub error: f64,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct HistoryFindings {
    /// The tags that follow from owning a product, each with one such product.
    pub ownership_tags: Vec<(TagNumber, Name)>,
    /// Of a dry run: the offers whose share of first places changes most, with the shares before and after.
    pub first_places: Vec<(Name, [f64; 2])>,
}

/// Since `ClusterVersion::V3`: the test on the latest purchases.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HeldOutReport {
    /// The start of the period's first day.
    pub from: Timestamp,
    pub days: u32,
    /// The customers who bought in it, and were judged.
    pub customers: u64,
    pub model: HitRates,
    /// Of recent popularity.
    pub popularity: HitRates,
}

/// Since `ClusterVersion::V3`: the share of recommended offers that the customer bought.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct HitRates {
    pub first: f64,
    /// Over all places of the list.
    pub listed: f64,
}

impl HistoryFeature {
    pub fn tag(&self) -> Option<TagNumber> {
        match self {
            HistoryFeature::Tag(tag, _) | HistoryFeature::Number { tag, .. } => Some(*tag),
            HistoryFeature::Bought(_) | HistoryFeature::BoughtWithin(..) => None,
        }
    }
}

impl ServedReport {
    /// The share of the revenue over all places that `family_max` costs.
    pub fn family_max_cost(&self) -> f64 {
        if self.uncapped_revenue > 0.0 {
            (1.0 - self.model.listed_revenue / self.uncapped_revenue).max(0.0)
        } else {
            0.0
        }
    }
}

impl HistoryReport {
    /// `None` if nothing was held out.
    pub fn lead(&self) -> Option<Lead> {
        let test = self.held_out.as_ref()?;
        let variance = |rates: HitRates| (rates.first * (1.0 - rates.first)).max(0.0) / test.customers as f64;
        Some(Lead {
            share: if self.is_fallback { 0.0 } else { test.model.first - test.popularity.first },
            error: (variance(test.model) + variance(test.popularity)).sqrt(),
        })
    }

    /// See [`ReportDetails::lost_lead`].
    pub fn lost_lead(&self) -> Option<f64> {
        self.details.as_ref()?.lost_lead
    }

    /// Whether the weights from purchases leave a tag out, for any offer.
    pub fn leaves_out(&self, tag: TagNumber) -> bool {
        let of_owners = self.findings.iter().flat_map(|findings| &findings.ownership_tags);
        let of_ages = self.details.iter().flat_map(|details| &details.purchase_age_tags);
        of_owners.map(|(tag, _)| *tag).chain(of_ages.map(|found| found.tag)).any(|other| other == tag)
    }
}

impl HistoryTable {
    pub fn freeze(body: &HistoryBody) -> HistoryTable {
        let bytes = msgpack::to_vec(body);
        HistoryTable::read(&content_id(&bytes), &bytes).expect("a new table is valid")
    }

    /// Decodes a table and verifies its content hash.
    ///
    /// # Errors
    /// [`Unreadable`] if it is corrupt, has another id, or is of a newer version.
    pub fn read(expected_id: &str, bytes: &[u8]) -> Result<HistoryTable, Unreadable> {
        let id = content_id(bytes);
        if *id != *expected_id {
            return Err(Unreadable::new(FORMAT_NAME, format!("expected {expected_id}, found {id}")));
        }

        let mut body: HistoryBody =
            msgpack::from_slice(bytes).map_err(|error| Unreadable::new(FORMAT_NAME, error))?;
        let mut weights = body.offers.values().flat_map(|offer| &offer.weights);
        let lacks_means = body.feature_means.as_ref().is_some_and(|means| means.len() != body.features.len());
        if lacks_means || weights.any(|(feature, _)| *feature as usize >= body.features.len()) {
            return Err(Unreadable::new(FORMAT_NAME, "it lacks features"));
        }

        let responses = match &std::mem::take(&mut body.responses)[..] {
            [] => None,
            table => Some(Arc::new(InteractionTable::read(&content_id(table), table)?)),
        };
        Ok(HistoryTable { id, bytes: bytes.to_vec(), body, responses, layouts: Mutex::default() })
    }

    /// SHA-256 of the bytes, hexadecimal.
    pub fn id(&self) -> &Name {
        &self.id
    }

    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Without its `responses`.
    pub fn body(&self) -> &HistoryBody {
        &self.body
    }

    pub fn learned_at(&self) -> Timestamp {
        self.body.learned_at
    }

    pub fn report(&self) -> &HistoryReport {
        &self.body.report
    }

    /// The weights, laid out for a playbook.
    pub fn model(&self, playbook: &Playbook) -> Arc<HistoryModel> {
        if let Some(model) = self.layouts.lock().get(&playbook.id) {
            return Arc::clone(model);
        }

        let model = Arc::new(HistoryModel::new(playbook, &self.body, self.responses.as_ref()));
        let mut layouts = self.layouts.lock();
        layouts.retain(|_, layout| Arc::strong_count(layout) > 1);
        layouts.insert(Name::clone(&playbook.id), Arc::clone(&model));
        model
    }
}

impl PartialEq for HistoryTable {
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id
    }
}

impl fmt::Debug for HistoryTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("HistoryTable").field(&self.id).finish()
    }
}

/// 1 for today, and half of that for each half-life ago.
pub fn recency(age_days: i32, half_life_days: f32) -> f32 {
    (-age_days.max(0) as f32 / half_life_days).exp2()
}

/// The strength of each of a customer's purchases. One of many says less than one of few.
pub fn dilution(purchase_count: usize) -> f32 {
    (purchase_count as f32).sqrt().sqrt().recip()
}

/// The inputs that [`PurchaseStrengths::repeats`] weighs.
pub fn repeat_inputs(count: usize, recency: f32) -> [f32; 3] {
    [1.0, (count as f32).ln(), recency]
}

/// Whether an offer can be shown to a customer who has bought it.
pub fn is_repeatable(playbook: &Playbook, offer_ix: usize) -> bool {
    let lasts_ms = playbook.offers[offer_ix].lasts_ms();
    if lasts_ms > 0 {
        return lasts_ms != playbook::extras::FOREVER_MS;
    }

    let failing = playbook.index.rules.failed_by_owning(&playbook.offers[offer_ix].id);
    !failing.into_iter().flatten().any(|offers| offers.contains(offer_ix as u32))
}
