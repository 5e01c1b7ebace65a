//! Keeps the top recommendation consistent across channels.
//!
//! An offer is **presented** once it is dispatched to a gateway or read out. It stays current until it is answered or its response window
//! closes, whatever else changes; each request rechecks that the customer may have it (`crate::decision::ranking::presented`). An offer that was
//! only **shown** first stays current until the decision expires or an input changes: a tag that a rule or weight reads, an owned product,
//! a consent, a response, the playbook, or context that weights offers differently (such as entering a shop).

use crate::state::offers::plans::PlanTerms;
use crate::state::section::{SectionBytes, SectionFormat, read_with_extension};
use playbook::arms::Arm;
use playbook::base::msgpack;
use playbook::base::sort::SharedSort;
use playbook::base::unreadable::Unreadable;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use std::ops::{Deref, DerefMut};

/// Maximum open presented offers per customer.
const PRESENTED_MAX: usize = 8;

/// The shown top recommendations and the presented offers. Dereferences to the former.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopRecommendations {
    shown: Vec<TopRecommendation>,
    presented: Vec<PresentedOffer>,
}

/// A presented offer that can still be answered.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PresentedOffer {
    /// The original recommendation and its plan. Expires with the response window.
    #[serde(rename = "first")]
    pub original: TopRecommendation,
    /// The latest presentation in each channel.
    #[serde(rename = "tellings")]
    pub presentations: Vec<ChannelPresentation>,
    /// The price when presented, if the offer has no plan.
    pub price: Option<f64>,
    /// Whether a unit of stock is reserved for the offer.
    pub holds_unit: bool,
}

/// An offer's price in one decision.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PresentedPrice {
    /// `None` if the offer was presented without a price.
    pub amount: Option<f64>,
    /// Since `ClusterVersion::V6`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub added_value: Option<AddedValue>,
}

/// What an offer that replaces a product was worth when it was presented. By its acceptance, the customer may own it and not the other.
/// Since `ClusterVersion::V6`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AddedValue {
    pub amount: f64,
    /// `None` if it comes from the decision log, which does not name the KPI.
    pub kpi: Option<Name>,
}

/// When and where an offer was presented.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChannelPresentation {
    pub channel: Name,
    pub at: Timestamp,
}

/// A top recommendation that is still current.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TopRecommendation {
    /// The original decision that ranked the offer first.
    pub decision_id: String,
    pub offer: Name,
    /// The time of that decision.
    pub at: Timestamp,
    pub expires_at: Timestamp,
    /// The channel of that decision.
    pub channel: Name,
    /// The id of that decision's playbook.
    pub playbook: Name,
    /// The requested purpose. Each purpose has its own top recommendation.
    #[serde(rename = "asked_purpose")]
    pub requested_purpose: Option<Name>,
    /// A fingerprint of the request context that affects the offers' weights.
    #[serde(rename = "moment_mark")]
    pub context_fingerprint: u64,
    /// The arm that ranked the offer first.
    pub arm: Arm,
    /// The probability with which the offer was ranked first.
    pub shown_probability: f64,
    /// The plan offered with it.
    #[serde(default)]
    pub plan: Option<PlanTerms>,
    /// The price that the decision presented.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub price: Option<PresentedPrice>,
}

/// The values that a request must match to reuse a top recommendation.
#[derive(Clone, Debug, PartialEq)]
pub struct RecommendationKey<'a> {
    /// The active playbook.
    pub playbook: &'a Name,
    /// The requested purpose.
    pub purpose: Option<&'a Name>,
    pub context_fingerprint: u64,
    pub now: Timestamp,
}

impl TopRecommendation {
    /// Whether it applies to the request.
    pub fn matches(&self, key: &RecommendationKey<'_>) -> bool {
        self.playbook == *key.playbook
            && self.requested_purpose.as_ref() == key.purpose
            && self.context_fingerprint == key.context_fingerprint
            && self.at <= key.now
            && key.now < self.expires_at
    }
}

impl PresentedOffer {
    /// The latest presentation.
    pub fn last(&self) -> Option<&ChannelPresentation> {
        self.presentations.iter().max_by_key(|presentation| presentation.at)
    }

    /// When this channel presented it.
    pub fn presented_at(&self, channel: &str) -> Option<Timestamp> {
        self.presentations
            .iter()
            .find(|presentation| *presentation.channel == *channel)
            .map(|presentation| presentation.at)
    }

    /// Adds another presentation of the offer, keeping the original terms.
    fn add_presentations(&mut self, repeated: PresentedOffer) {
        self.original.expires_at = self.original.expires_at.max(repeated.original.expires_at);
        self.holds_unit |= repeated.holds_unit;
        for presentation in repeated.presentations {
            match self.presentations.iter_mut().find(|other| other.channel == presentation.channel) {
                Some(existing) => existing.at = existing.at.max(presentation.at),
                None => self.presentations.push(presentation),
            }
        }
    }
}

impl TopRecommendations {
    /// The open presented offers by precedence: the latest message first, then those read out.
    pub fn presented(&self, now: Timestamp) -> impl Iterator<Item = &PresentedOffer> {
        self.presented.iter().filter(move |presented| now < presented.original.expires_at)
    }

    /// Records a presentation. A sent offer takes precedence; one that was read out displaces none.
    pub fn mark_presented(&mut self, offer: PresentedOffer, was_sent: bool, now: Timestamp) {
        self.presented.retain(|presented| now < presented.original.expires_at);
        match self.presented.iter_mut().find(|presented| presented.original.offer == offer.original.offer) {
            Some(existing) => existing.add_presentations(offer),
            None if was_sent => self.presented.insert(0, offer),
            None => self.presented.push(offer),
        }
        self.presented.truncate(PRESENTED_MAX);
    }

    /// Whether the offer was presented and has not ended.
    pub fn has_presented(&self, offer: &str) -> bool {
        self.presented.iter().any(|presented| *presented.original.offer == *offer)
    }

    /// Removes the answered offers.
    pub fn end(&mut self, is_answered: impl Fn(&PresentedOffer) -> bool) {
        self.presented.retain(|presented| !is_answered(presented));
    }

    /// Retracts this channel's presentation because the message did not arrive.
    pub fn retract(&mut self, offer: &str, channel: &str) {
        for presented in self.presented.iter_mut().filter(|presented| *presented.original.offer == *offer) {
            presented.presentations.retain(|presentation| *presentation.channel != *channel);
        }
        self.presented.retain(|presented| !presented.presentations.is_empty());
    }

    /// Merges another customer's presented offers.
    pub fn absorb_presented(&mut self, other: &TopRecommendations, now: Timestamp) {
        for presented in other.presented(now) {
            self.mark_presented(presented.clone(), false, now);
        }
        self.presented.shared_sort_by_key(|presented| {
            std::cmp::Reverse(presented.last().map(|presentation| presentation.at))
        });
    }

    /// Drops expired recommendations and presented offers.
    pub fn remove_expired(&mut self, now: Timestamp) {
        self.shown.retain(|recommendation| now < recommendation.expires_at);
        self.presented.retain(|presented| now < presented.original.expires_at);
    }
}

impl From<Vec<TopRecommendation>> for TopRecommendations {
    fn from(shown: Vec<TopRecommendation>) -> Self {
        TopRecommendations { shown, presented: Vec::new() }
    }
}

impl Deref for TopRecommendations {
    type Target = Vec<TopRecommendation>;

    fn deref(&self) -> &Vec<TopRecommendation> {
        &self.shown
    }
}

impl DerefMut for TopRecommendations {
    fn deref_mut(&mut self) -> &mut Vec<TopRecommendation> {
        &mut self.shown
    }
}

/// The shown offers, followed by the presented ones if there are any.
impl SectionFormat for TopRecommendations {
    fn encode_section(&self, out: &mut Vec<u8>) {
        msgpack::write(out, &self.shown);
        if !self.presented.is_empty() {
            msgpack::write(out, &self.presented);
        }
    }

    fn decode_section(section: &SectionBytes) -> Result<Self, Unreadable> {
        let (shown, presented) = read_with_extension(section, ["standing offers"; 2])?;
        Ok(TopRecommendations { shown, presented })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    fn recommendation(offer: &str, expires_at: i64) -> TopRecommendation {
        TopRecommendation {
            decision_id: format!("d-{offer}"),
            offer: offer.into(),
            at: Timestamp::from_ms(1),
            expires_at: Timestamp::from_ms(expires_at),
            channel: "app".into(),
            playbook: "p".into(),
            requested_purpose: None,
            context_fingerprint: 7,
            arm: Arm::Optimised,
            shown_probability: 1.0,
            plan: None,
            price: None,
        }
    }

    fn presented(offer: &str, channel: &str, at: i64) -> PresentedOffer {
        let presentations = vec![ChannelPresentation { channel: channel.into(), at: Timestamp::from_ms(at) }];
        PresentedOffer {
            original: recommendation(offer, 100),
            presentations,
            price: Some(9.5),
            holds_unit: false,
        }
    }

    fn presented_ids(offers: &TopRecommendations, now: i64) -> Vec<&str> {
        offers.presented(Timestamp::from_ms(now)).map(|presented| &*presented.original.offer).collect()
    }

    #[test]
    fn presented_offers_are_stored_after_the_shown_list() {
        let mut offers = TopRecommendations::from(vec![recommendation("phone", 50)]);
        let mut legacy_bytes = Vec::new();
        offers.to_vec().encode_section(&mut legacy_bytes);
        let read = |bytes: &[u8]| {
            let all: Arc<[u8]> = bytes.into();
            TopRecommendations::decode_section(&SectionBytes::new(&all, 0..all.len())).expect("readable")
        };
        assert_eq!(read(&legacy_bytes), offers, "as an earlier release wrote it");
        offers.mark_presented(presented("data", "sms", 5), true, Timestamp::from_ms(5));
        let mut bytes = Vec::new();
        offers.encode_section(&mut bytes);
        assert_eq!(read(&bytes), offers);
        let legacy: Vec<TopRecommendation> =
            rmp_serde::from_slice(&bytes).expect("an earlier release reads it");
        assert_eq!(legacy, [recommendation("phone", 50)]);
        assert!(bytes.starts_with(&legacy_bytes));
    }

    #[test]
    fn the_latest_sent_offer_precedes_those_read_out() {
        let mut offers = TopRecommendations::default();
        let now = Timestamp::from_ms(9);
        offers.mark_presented(presented("data", "sms", 5), true, now);
        offers.mark_presented(presented("phone", "desk", 6), false, now);
        assert_eq!(presented_ids(&offers, 9), ["data", "phone"]);
        offers.mark_presented(presented("coupon", "email", 7), true, now);
        offers.mark_presented(presented("data", "desk", 8), false, now);
        assert_eq!(presented_ids(&offers, 9), ["coupon", "data", "phone"]);
        offers.retract("data", "sms");
        assert_eq!(presented_ids(&offers, 9), ["coupon", "data", "phone"], "the desk also presented it");
        offers.retract("coupon", "email");
        offers.end(|presented| *presented.original.offer == *"phone");
        assert_eq!(presented_ids(&offers, 9), ["data"]);
        assert!(presented_ids(&offers, 100).is_empty(), "the response window has closed");
    }
}
