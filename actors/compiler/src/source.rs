//! The syntax tree of a playbook, before name resolution.
//!
//! Its MessagePack encoding is the canonical form, which is independent of comments, file layout, source positions and the order
//! of unordered sections. Durations, rules and dates remain strings here.

mod shape;
mod declare;
mod fields;
mod small_map;
mod keys;
mod profile;
mod event_sources;
mod offers;
pub mod extras;
pub mod catalogues;
mod policy;
mod measurement;
pub mod journeys;
mod orders;
mod channels;
pub mod http_channel;
mod read;
pub(crate) mod reuse;
#[cfg(test)]
mod schema_tests;

pub use extras::Extras;
pub use journeys::Journey;
pub use read::{read, read_files};
pub use shape::KeyPath;
pub use small_map::SmallMap;
pub use {channels::*, event_sources::*, measurement::*, offers::*, orders::*, policy::*, profile::*};

use crate::text::FilePosition;
use playbook::base::msgpack;
use playbook::base::sort::SharedSort;
use playbook::base::unreadable::Unreadable;
use playbook::base::version::ClusterVersion;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Every key (`offers.kind`) and enumerated value (`offers.kind = survey`), with the version that introduced it.
pub fn declarations() -> Vec<(String, ClusterVersion)> {
    keys::PLAYBOOK.declarations("", ClusterVersion::V1)
}

/// A value with its source position. The position is neither compared nor part of the canonical form.
#[derive(Clone, Debug, Default)]
pub struct Located<T> {
    /// The value.
    pub value: T,
    /// The position in the source file.
    pub at: FilePosition,
}

/// A string with its source position.
pub type Text = Located<String>;

impl<T> Located<T> {
    /// Whether the reader has set it, so that it is no default.
    fn is_written(&self) -> bool {
        self.at != FilePosition::default()
    }
}

impl<T: PartialEq> PartialEq for Located<T> {
    fn eq(&self, other: &Self) -> bool {
        self.value == other.value
    }
}

impl<T: Serialize> Serialize for Located<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.value.serialize(serializer)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Located<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Located { value: T::deserialize(deserializer)?, at: FilePosition::default() })
    }
}

/// A whole playbook as written.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the fields are the keys of the playbook, described in its reference")]
pub struct Source {
    pub tenant: Option<Tenant>,
    pub kpi: Option<Text>,
    pub tags: Vec<Tag>,
    pub events: Vec<Event>,
    /// Versions share those that an edit leaves alone.
    pub offers: Vec<Arc<Offer>>,
    pub context_weights: Vec<ContextWeight>,
    pub caps: Vec<Cap>,
    pub suppress: Vec<Suppress>,
    pub quiet_hours: Vec<QuietHours>,
    pub calendar: Vec<CalendarEntry>,
    pub holdouts: Vec<Holdout>,
    pub explore: Option<Explore>,
    pub family_max: Option<Located<i64>>,
    pub learning: Option<Located<bool>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub learning_strength: Option<Located<f64>>,
    /// The model tier that scores offers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub learning_model: Option<Text>,
    /// The objective by which offers are ranked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub learning_objective: Option<Text>,
    pub fences: Vec<Fence>,
    pub lifecycle: Option<LifeCycle>,
    pub pauses: Vec<Pause>,
    pub journeys: Vec<Journey>,
    pub channels: BTreeMap<String, Channel>,
    #[serde(default)]
    pub fit: Vec<extras::Fit>,
    #[serde(default)]
    pub partners: Vec<extras::Partner>,
    #[serde(default)]
    pub languages: Option<extras::Languages>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub experiments: Vec<Experiment>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub price_plans: Vec<PricePlan>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub off_limits: Option<OffLimits>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preferred_channel: Option<PreferredChannel>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub best_hour: Option<BestHour>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub replies: BTreeMap<String, Replies>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub billing: Option<Channel>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub feeds: Vec<Feed>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub use_cases: Vec<UseCase>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub texts: Vec<SharedText>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<Alias>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub web: Option<Web>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub orders: Vec<Order>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub vouchers: Vec<Voucher>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<EventSource>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outcomes: Vec<Outcome>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub segments: Vec<Segment>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approvals: Option<Located<i64>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub models: Vec<Model>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub blocklists: Vec<Blocklist>,
    /// The default lawful basis of each purpose that has one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub default_bases: BTreeMap<String, Text>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub audiences: Vec<Audience>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub layouts: Vec<Layout>,
    /// `None` in a stored playbook of edition 1, whose id predates the key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edition: Option<Located<i64>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub campaign_approvals: Option<Located<i64>>,
    /// Since `ClusterVersion::V4`. The rows of their tables are among `offers`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub catalogues: Vec<catalogues::Catalogue>,
    /// Since `ClusterVersion::V6`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub call_reasons: Vec<profile::CallReason>,
    /// Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub trained_models: Vec<TrainedModel>,
    /// Since `ClusterVersion::TEST`.
    #[cfg(feature = "test-util")]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test_release: Option<Located<i64>>,
}

impl Source {
    /// Decodes a playbook's canonical form.
    ///
    /// # Errors
    /// [`Unreadable`] if the bytes are not a playbook that this version can decode.
    pub fn from_canonical(canonical: &[u8]) -> Result<Source, Unreadable> {
        msgpack::from_slice(canonical).map_err(|error| Unreadable::new("canonical playbook", error))
    }

    /// Holds the offers that a sorted source has too only once in memory. They take its positions.
    pub fn share_offers_with(&mut self, other: &Source) {
        for offer in &mut self.offers {
            if let Ok(index) = other.offers.binary_search_by(|other| other.id.value.cmp(&offer.id.value))
                && other.offers[index] == *offer
            {
                *offer = Arc::clone(&other.offers[index]);
            }
        }
    }

    /// Copies of sorted sources, without the offers that are the same in all of them.
    pub fn without_common_offers<const N: usize>(sources: [&Source; N]) -> [Source; N] {
        sources.map(|source| {
            let mut others = sources.map(|other| other.offers.iter().peekable());
            let mut copy = source.clone();
            copy.offers.retain(|offer| {
                !others.iter_mut().all(|offers| {
                    while offers
                        .next_if(|other| !Arc::ptr_eq(other, offer) && other.id.value < offer.id.value)
                        .is_some()
                    {}
                    offers.next_if(|other| Arc::ptr_eq(other, offer) || *other == offer).is_some()
                })
            });
            copy
        })
    }

    /// The entry of `catalogues` for the offers that come over TMF620.
    pub fn connected_catalogue(&self) -> Option<&catalogues::Catalogue> {
        self.catalogues.iter().find(|catalogue| catalogue.from.is_some())
    }

    /// The families that rules and scopes may name, with repetitions.
    pub(crate) fn families(&self) -> impl Iterator<Item = &Text> {
        let declared = self.catalogues.iter().flat_map(|catalogue| &catalogue.families);
        self.offers.iter().map(|offer| offer.family.as_ref().unwrap_or(&offer.id)).chain(declared)
    }

    /// The same for groups.
    pub(crate) fn groups(&self) -> impl Iterator<Item = &Text> {
        let declared = self.catalogues.iter().flat_map(|catalogue| &catalogue.groups);
        self.offers.iter().filter_map(|offer| offer.group.as_ref()).chain(declared)
    }

    /// Sorts the unordered sections. Updates, weights, suppressions, quiet hours, fit rules, holdouts and experiments keep their order.
    pub fn sort(&mut self) {
        self.tags.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.events.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.offers.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value).then(a.id.at.cmp(&b.id.at)));
        self.catalogues.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.caps.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.calendar.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.pauses.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.call_reasons.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.fences.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.journeys.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.price_plans.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.use_cases.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.feeds.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.partners.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.layouts.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.texts.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.aliases.shared_sort_by(|a, b| a.kind.value.cmp(&b.kind.value));
        self.orders.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.blocklists.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.vouchers.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.sources.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.outcomes.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.segments.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.audiences.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.models.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.trained_models.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
    }
}
