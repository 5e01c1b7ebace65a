//! Offers and context weights.

use crate::base::timestamp::Timestamp;
use crate::base::value::Name;
use crate::contents::Contents;
use crate::extras::Extras;
use crate::price_plans::PricePlan;
use crate::rules::{Formula, Rule};
use crate::use_cases::UseCase;
use std::sync::{Arc, LazyLock};

/// Which messages wait for a customer's best hour.
#[derive(Debug)]
pub struct BestHour {
    pub matches: Rule,
    /// Minimum observations needed to choose a customer's hour.
    pub looks_min: u32,
    /// A message does not wait longer than this.
    pub within_ms: i64,
    /// The hour for those of whom less is known; `None`: they don't wait.
    pub otherwise: Option<u8>,
}

crate::word_enum! {
    /// What kind of action an offer is.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum OfferKind {
        /// Something to buy.
        Offer = "offer",
        Service = "service",
        /// Keeping a customer.
        Retention = "retention",
        Info = "info",
        /// A question to the customer.
        Survey = "survey",
        /// Stay silent: offers that rank below it are not shown.
        Nothing = "nothing",
    }
}

impl OfferKind {
    /// The same word as a name that is made once.
    #[inline]
    pub fn name(self) -> Name {
        static NAMES: LazyLock<[Name; 6]> = LazyLock::new(|| OfferKind::ALL.map(|kind| kind.as_str().into()));
        Name::clone(&NAMES[self as usize])
    }
}

/// An offer or action that can be chosen. Its affinities stand in the index of all offers
/// ([`AffinityIndex`](crate::index::affinity::AffinityIndex)).
#[derive(Clone, Debug)]
pub struct Offer {
    /// Unique in the playbook.
    pub id: Name,
    /// Short plain name.
    pub title: Name,
    /// `own` or `partner:NAME`.
    pub owner: Name,
    /// Offers of one family replace each other.
    pub family: Name,
    /// Group for context weights.
    pub group: Name,
    pub kind: OfferKind,
    /// Purpose of a contact with it: marketing, service, regulatory, telesales...
    pub purpose: Name,
    pub valid: Validity,
    /// Price in the tenant's currency.
    pub price: Option<f64>,
    /// Value formula for the ACTIVE KPI; `None`: the offer gives none and counts as worth 0.
    pub value: Option<Formula>,
    /// Prior probability where a channel has none of its own, within [1e-6, 1 - 1e-6].
    pub prior_default: f64,
    /// Prior probability by channel, within [1e-6, 1 - 1e-6]; few have any.
    pub prior: Box<[(Name, f64)]>,
    /// Lever in percent: L = 1 + lever / 100.
    pub lever: f64,
    /// May have it.
    pub eligible: Option<Rule>,
    /// Makes sense now.
    pub applicable: Option<Rule>,
    /// Right for them.
    pub suitable: Option<Rule>,
    /// Channels it may be shown in; empty: all. Offers with the same ones share them.
    pub channels: Arc<[Name]>,
    /// Content by channel.
    pub content: Contents,
    pub extras: Option<Box<Extras>>,
}

/// A period that may be open at either end. It takes only two timestamps, since catalogues hold tens of thousands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Validity {
    from: Timestamp,
    to: Timestamp,
}

impl Validity {
    /// `from` is inclusive and `to` exclusive; `None`: unbounded.
    pub fn new(from: Option<Timestamp>, to: Option<Timestamp>) -> Self {
        Validity { from: from.unwrap_or(Timestamp::MIN), to: to.unwrap_or(Timestamp::MAX) }
    }

    /// Its first moment, if it has one.
    #[inline]
    pub fn from(self) -> Option<Timestamp> {
        Some(self.from).filter(|from| *from != Timestamp::MIN)
    }

    /// The first moment after it, if it ends.
    #[inline]
    pub fn to(self) -> Option<Timestamp> {
        Some(self.to).filter(|to| *to != Timestamp::MAX)
    }
}

impl Offer {
    /// Its texts for other languages and tones.
    #[inline]
    pub fn variants(&self) -> &[crate::extras::Variant] {
        self.extras.as_ref().map_or(&[], |extras| &extras.variants)
    }

    /// The exclusive calendar entry it belongs to.
    #[inline]
    pub fn campaign(&self) -> Option<&Name> {
        self.extras.as_ref()?.campaign.as_ref()
    }

    /// The partner that it is of; `None`: it is our own.
    #[inline]
    pub fn partner(&self) -> Option<&str> {
        self.owner.strip_prefix("partner:")
    }

    /// The plan that it makes for each customer.
    #[inline]
    pub fn price_plan(&self) -> Option<&Arc<PricePlan>> {
        self.extras.as_ref()?.price_plan.as_ref()
    }

    /// The use case it is rolled out with.
    #[inline]
    pub fn use_case(&self) -> Option<&UseCase> {
        self.extras.as_ref()?.use_case.as_ref()
    }

    /// The order that leaves when it is accepted.
    #[inline]
    pub fn order(&self) -> Option<&Name> {
        self.extras.as_ref()?.order.as_ref()
    }

    /// The events that accept it; `None`: a reply does.
    pub fn accepted_by(&self) -> Option<&crate::extras::AcceptedBy> {
        self.extras.as_ref()?.accepted_by.as_deref()
    }

    /// Whether both make a customer the same plan.
    pub fn makes_same_plan(&self, other: &Offer) -> bool {
        let plans = self.price_plan().zip(other.price_plan());
        plans.is_some_and(|(one, other)| one.id == other.id)
    }

    /// How long it can be answered in a channel; `None`: the playbook does not say.
    #[inline]
    pub fn answer_within_ms(&self, channel: &str) -> Option<i64> {
        self.extras.as_ref()?.response_windows.in_channel(channel)
    }

    /// The prior as written for a channel, else for any.
    #[inline]
    pub fn prior_in(&self, channel: &str) -> f64 {
        let own = self.prior.iter().find(|(name, _)| **name == *channel);
        own.map_or(self.prior_default, |(_, prior)| *prior)
    }

    /// L = 1 + lever / 100.
    pub fn lever_factor(&self) -> f64 {
        1.0 + self.lever / 100.0
    }
}

/// A weight that a context gives to some offers: C = 1 + sum / 100.
#[derive(Debug)]
pub struct ContextWeight {
    /// When it counts. May read `c.*` and `t.*`.
    pub when: Rule,
    /// Which offers: all that match every given part.
    pub scope: OfferScope,
    /// Percent.
    pub weight: f64,
}

/// Which offers are meant; a part left out means any.
#[derive(Debug, Default)]
pub struct OfferScope {
    /// Only this group.
    pub group: Option<Name>,
    /// Only this family.
    pub family: Option<Name>,
    /// Only this offer.
    pub offer: Option<Name>,
}
