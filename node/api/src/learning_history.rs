//! Learning from past purchases and imported responses: request, progress and report.

use crate::time::Time;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The options of a run, which its weekly repetitions keep.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HistoryRunRequest {
    /// Only report; change neither the model nor the weekly repetition.
    pub dry_run: Option<bool>,
    /// Tags to learn from even if they seem to follow from a response or a purchase.
    pub keep_tags: Option<Vec<String>>,
}

/// The progress and result of a run.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct HistoryRunAnswer {
    /// Its id.
    pub run: String,
    /// Its state.
    pub state: HistoryRunState,
    /// Whether it only reports.
    pub dry_run: bool,
    /// The tags that it was asked to keep.
    pub keep_tags: Vec<Name>,
    /// Customers read so far.
    pub scanned: u64,
    /// Why it failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    /// What it has learned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub report: Option<HistoryModelAnswer>,
    /// When the next weekly run is due.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_at: Option<Time>,
}

/// The state of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum HistoryRunState {
    /// Reading customers, or training.
    Running,
    /// The model is stored, but the node that responds does not use it yet.
    Publishing,
    /// The node that responds uses the model, unless this is a dry run.
    Done,
    /// Failed, or a weekly run was held back; the previous model stays in use.
    Failed,
}

/// A model that was learned from history.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct HistoryModelAnswer {
    /// The time of training.
    pub learned_at: Time,
    /// The sampled customers, who have a history and consent to profiling.
    pub customers: u64,
    /// Their purchases, counting a product once per customer.
    pub purchases: u64,
    /// Their imported responses.
    pub responses: u64,
    /// The offers with a purchase or a response.
    pub offers: u64,
    /// The offers with weights of their own for purchases or tags.
    pub offers_with_weights: u64,
    /// The test on the latest purchases; null if there are too few.
    pub held_out: Option<HeldOutAnswer>,
    /// Whether purchases are predicted by recent popularity alone, because it did better than the model.
    pub uses_popularity: bool,
    /// The AUC on imported responses that were not trained on; null if there are too few.
    pub response_auc: Option<f64>,
    /// The tags that were left out, because each alone predicts the responses suspiciously well.
    pub left_out: Vec<LeakingTagAnswer>,
    /// The tags that were left out of the weights from purchases, because they follow from owning a product.
    #[serde(default)]
    pub ownership_tags: Vec<OwnershipTagAnswer>,
    /// In a dry run: the offers that would gain or lose the most first places.
    #[serde(default)]
    pub first_places: Vec<FirstPlaceShiftAnswer>,
    /// The tags that were left out for some offers, because they follow the age of their purchase.
    #[serde(default)]
    pub purchase_age_tags: Vec<PurchaseAgeTagAnswer>,
    /// The day of the newest sampled purchase that a file or an event had reported, as midnight UTC; null if there was none.
    pub newest_purchase_at: Option<Time>,
    /// Of a weekly run: the previous model's lead over popularity in first place, if this one has lost over half of it.
    pub lost_lead: Option<f64>,
}

/// A tag that a purchase resets, such as the age of a device.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PurchaseAgeTagAnswer {
    /// The tag's id.
    pub tag: Name,
    /// One of the offers that leave it out.
    pub product: Name,
    /// Their number.
    pub offers: u64,
}

/// A tag that follows from owning a product, such as the spend on it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OwnershipTagAnswer {
    /// The tag's id.
    pub tag: Name,
    /// One such product.
    pub product: Name,
}

/// An offer's share of first places, among up to 1,000 customers who consent to profiling, rounded to a hundredth.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FirstPlaceShiftAnswer {
    /// The offer's id.
    pub offer: Name,
    /// With the models in use.
    pub before: f64,
    /// With the new model.
    pub after: f64,
}

/// How well the latest purchases were predicted from earlier ones.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct HeldOutAnswer {
    /// The start of the held-out period.
    pub from: Time,
    /// Its length.
    pub days: u32,
    /// The customers who were evaluated.
    pub customers: u64,
    /// The model's hits.
    pub model: HitRatesAnswer,
    /// The hits of recent popularity.
    pub popularity: HitRatesAnswer,
    /// The same test of the lists that would be served; null for a model of an earlier release.
    pub served: Option<ServedAnswer>,
}

/// The hits of lists that follow the playbook's values, `replaces` and `family_max`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ServedAnswer {
    /// With the model's propensities.
    pub model: ServedHitsAnswer,
    /// With the products that had the most revenue recently.
    pub best_sellers: ServedHitsAnswer,
    /// Whether the model hits more revenue than best sellers, beyond chance.
    pub beats_best_sellers: bool,
    /// The share of the model's revenue over all places that `family_max` costs.
    pub family_max_cost: f64,
}

/// The listed products that were then bought.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ServedHitsAnswer {
    /// Their shares.
    pub hits: HitRatesAnswer,
    /// Their revenue per customer in first place: the price, or else the value. An upgrade counts with the difference.
    pub first_revenue: f64,
    /// The same over all 13 places.
    pub all_revenue: f64,
}

impl ServedAnswer {
    /// The share of revenue above which `family_max` is worth a remark.
    const FAMILY_MAX_COST_MAX: f64 = 0.2;

    /// What a marketer should conclude, in sentences.
    pub fn remarks(&self) -> Vec<String> {
        let mut remarks = Vec::new();
        if !self.beats_best_sellers {
            remarks.push("As served, the model is no better than offering the best sellers.".to_owned());
        }
        if self.family_max_cost > Self::FAMILY_MAX_COST_MAX {
            remarks.push(format!(
                "`family_max` costs {:.0} % of the revenue that the list would hit. Raise it, or split large families.",
                self.family_max_cost * 100.0
            ));
        }
        remarks
    }
}

/// The shares of recommended products that were then bought.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
pub struct HitRatesAnswer {
    /// In first place.
    pub first: f64,
    /// Over all 13 places.
    pub all: f64,
}

/// A tag that probably records the response itself.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LeakingTagAnswer {
    /// The tag's id.
    pub tag: Name,
    /// The AUC that it reaches alone.
    pub auc: f64,
}

/// The result of removing the model.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ClearedHistoryAnswer {
    /// Whether this node still decides with it. Repeat the request to see that change.
    pub in_use: bool,
}
