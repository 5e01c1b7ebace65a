//! Keeps the top recommendation consistent across channels (I7).
//!
//! An offer is **presented** once it is dispatched to a gateway or read out. It stands until it is answered or its response
//! window closes, whatever else changes; each request rechecks that the customer may have it (`crate::decision::presented`). An offer
//! that was only **shown** first stands until the decision expires or an input changes: a tag that a rule or weight reads, an
//! owned product, a consent, a response, the playbook, or context that weights offers differently (such as entering a shop).

use crate::customer::plans::PlanTerms;
use crate::customer::section::{SectionBytes, SectionFormat, read_with_addition};
use playbook::arms::Arm;
use playbook::base::msgpack;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};
use std::ops::{Deref, DerefMut};

/// Maximum open presented offers per customer.
const PRESENTED_MAX: usize = 8;

/// The top recommendations that were shown, to which it dereferences, and the presented offers.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct StandingOffers {
    shown: Vec<StandingOffer>,
    told: Vec<PresentedOffer>,
}

/// A presented offer that can still be answered.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PresentedOffer {
    /// The original recommendation and its plan. Expires with the response window.
    pub first: StandingOffer,
    /// The latest presentation in each channel.
    #[serde(rename = "tellings")]
    pub presentations: Vec<ChannelPresentation>,
    /// Its price then, where it has no plan.
    pub price: Option<f64>,
    /// Whether a unit of the stock is kept for it.
    pub holds_unit: bool,
}

/// When and where an offer was presented.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChannelPresentation {
    pub channel: Name,
    pub at: Timestamp,
}

/// A top recommendation that stands.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StandingOffer {
    /// The first decision that put it first.
    pub decision_id: String,
    pub offer: Name,
    /// When it was taken.
    pub at: Timestamp,
    pub expires_at: Timestamp,
    /// The channel it was first given in.
    pub channel: Name,
    /// The playbook it was taken with.
    pub playbook: Name,
    /// The requested purpose. Each purpose has its own top recommendation.
    pub asked_purpose: Option<Name>,
    /// The fingerprint of the context, from `moment_mark`.
    pub moment_mark: u64,
    /// How it came to be first.
    pub arm: Arm,
    /// With which probability it was put first.
    pub shown_probability: f64,
    /// The plan offered with it.
    #[serde(default)]
    pub plan: Option<PlanTerms>,
}

/// What a request must match to reuse a standing top recommendation.
#[derive(Clone, Debug, PartialEq)]
pub struct StandingKey<'a> {
    /// The active playbook.
    pub playbook: &'a Name,
    /// The purpose asked for.
    pub purpose: Option<&'a Name>,
    pub moment_mark: u64,
    pub now: Timestamp,
}

impl StandingOffer {
    /// Whether it applies to the request.
    pub fn answers(&self, question: &StandingKey<'_>) -> bool {
        self.playbook == *question.playbook
            && self.asked_purpose.as_ref() == question.purpose
            && self.moment_mark == question.moment_mark
            && self.at <= question.now
            && question.now < self.expires_at
    }
}

impl PresentedOffer {
    /// The latest presentation.
    pub fn last(&self) -> Option<&ChannelPresentation> {
        self.presentations.iter().max_by_key(|one| one.at)
    }

    /// When this channel presented it.
    pub fn presented_by(&self, channel: &str) -> Option<Timestamp> {
        self.presentations.iter().find(|one| *one.channel == *channel).map(|one| one.at)
    }

    /// Adds another presentation of the offer, keeping the original terms.
    fn repeat(&mut self, again: PresentedOffer) {
        self.first.expires_at = self.first.expires_at.max(again.first.expires_at);
        self.holds_unit |= again.holds_unit;
        for telling in again.presentations {
            match self.presentations.iter_mut().find(|one| one.channel == telling.channel) {
                Some(known) => known.at = known.at.max(telling.at),
                None => self.presentations.push(telling),
            }
        }
    }
}

impl StandingOffers {
    /// The open presented offers by precedence: the latest message first, then those read out.
    pub fn presented(&self, now: Timestamp) -> impl Iterator<Item = &PresentedOffer> {
        self.told.iter().filter(move |one| now < one.first.expires_at)
    }

    /// Records a presentation. A sent offer takes precedence; one that was read out displaces none.
    pub fn mark_presented(&mut self, told: PresentedOffer, was_sent: bool, now: Timestamp) {
        self.told.retain(|one| now < one.first.expires_at);
        match self.told.iter_mut().find(|one| one.first.offer == told.first.offer) {
            Some(known) => known.repeat(told),
            None if was_sent => self.told.insert(0, told),
            None => self.told.push(told),
        }
        self.told.truncate(PRESENTED_MAX);
    }

    /// Whether the offer was presented and has not ended.
    pub fn has_presented(&self, offer: &str) -> bool {
        self.told.iter().any(|one| *one.first.offer == *offer)
    }

    /// Removes the answered offers.
    pub fn end(&mut self, is_answered: impl Fn(&PresentedOffer) -> bool) {
        self.told.retain(|one| !is_answered(one));
    }

    /// Retracts this channel's presentation because the message did not arrive.
    pub fn take_back(&mut self, offer: &str, channel: &str) {
        for one in self.told.iter_mut().filter(|one| *one.first.offer == *offer) {
            one.presentations.retain(|telling| *telling.channel != *channel);
        }
        self.told.retain(|one| !one.presentations.is_empty());
    }

    /// Merges another customer's presented offers.
    pub fn absorb_presented(&mut self, other: &StandingOffers, now: Timestamp) {
        for one in other.presented(now) {
            self.mark_presented(one.clone(), false, now);
        }
        self.told.shared_sort_by_key(|one| std::cmp::Reverse(one.last().map(|telling| telling.at)));
    }

    /// Drops what can't be answered any more.
    pub fn forget_old(&mut self, now: Timestamp) {
        self.shown.retain(|one| now < one.expires_at);
        self.told.retain(|one| now < one.first.expires_at);
    }
}

impl From<Vec<StandingOffer>> for StandingOffers {
    fn from(shown: Vec<StandingOffer>) -> Self {
        StandingOffers { shown, told: Vec::new() }
    }
}

impl Deref for StandingOffers {
    type Target = Vec<StandingOffer>;

    fn deref(&self) -> &Vec<StandingOffer> {
        &self.shown
    }
}

impl DerefMut for StandingOffers {
    fn deref_mut(&mut self) -> &mut Vec<StandingOffer> {
        &mut self.shown
    }
}

/// The shown offers, followed by the presented ones if there are any.
impl SectionFormat for StandingOffers {
    fn write_form(&self, out: &mut Vec<u8>) {
        msgpack::write(out, &self.shown);
        if !self.told.is_empty() {
            msgpack::write(out, &self.told);
        }
    }

    fn read_form(section: &SectionBytes) -> Result<Self, Unreadable> {
        let (shown, told) = read_with_addition(section, ["standing offers"; 2])?;
        Ok(StandingOffers { shown, told })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    fn standing(offer: &str, expires_at: i64) -> StandingOffer {
        StandingOffer {
            decision_id: format!("d-{offer}"),
            offer: offer.into(),
            at: Timestamp::from_ms(1),
            expires_at: Timestamp::from_ms(expires_at),
            channel: "app".into(),
            playbook: "p".into(),
            asked_purpose: None,
            moment_mark: 7,
            arm: Arm::Optimised,
            shown_probability: 1.0,
            plan: None,
        }
    }

    fn presented(offer: &str, channel: &str, at: i64) -> PresentedOffer {
        let presentations = vec![ChannelPresentation { channel: channel.into(), at: Timestamp::from_ms(at) }];
        PresentedOffer { first: standing(offer, 100), presentations, price: Some(9.5), holds_unit: false }
    }

    fn leading(offers: &StandingOffers, now: i64) -> Vec<&str> {
        offers.presented(Timestamp::from_ms(now)).map(|one| &*one.first.offer).collect()
    }

    #[test]
    fn presented_offers_are_stored_after_the_shown_list() {
        let mut offers = StandingOffers::from(vec![standing("phone", 50)]);
        let mut earlier = Vec::new();
        offers.to_vec().write_form(&mut earlier);
        let read = |bytes: &[u8]| {
            let all: Arc<[u8]> = bytes.into();
            StandingOffers::read_form(&SectionBytes::new(&all, 0..all.len())).expect("readable")
        };
        assert_eq!(read(&earlier), offers, "as an earlier release wrote it");
        offers.mark_presented(presented("data", "sms", 5), true, Timestamp::from_ms(5));
        let mut bytes = Vec::new();
        offers.write_form(&mut bytes);
        assert_eq!(read(&bytes), offers);
        let as_earlier: Vec<StandingOffer> =
            rmp_serde::from_slice(&bytes).expect("an earlier release reads it");
        assert_eq!(as_earlier, [standing("phone", 50)]);
        assert!(bytes.starts_with(&earlier));
    }

    #[test]
    fn the_last_message_leads_and_what_was_read_out_follows() {
        let mut offers = StandingOffers::default();
        let now = Timestamp::from_ms(9);
        offers.mark_presented(presented("data", "sms", 5), true, now);
        offers.mark_presented(presented("phone", "desk", 6), false, now);
        assert_eq!(leading(&offers, 9), ["data", "phone"]);
        offers.mark_presented(presented("coupon", "email", 7), true, now);
        offers.mark_presented(presented("data", "desk", 8), false, now);
        assert_eq!(leading(&offers, 9), ["coupon", "data", "phone"]);
        offers.take_back("data", "sms");
        assert_eq!(leading(&offers, 9), ["coupon", "data", "phone"], "the desk told it as well");
        offers.take_back("coupon", "email");
        offers.end(|one| *one.first.offer == *"phone");
        assert_eq!(leading(&offers, 9), ["data"]);
        assert!(leading(&offers, 100).is_empty(), "it can't be answered any more");
    }
}
