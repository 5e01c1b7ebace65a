//! Offers and context weights.

use crate::base::timestamp::Timestamp;
use crate::base::value::Name;
use crate::contents::Contents;
use crate::extras::Extras;
use crate::placeholder::placeholders;
use crate::plan_families::Period;
use crate::price_plans::PricePlan;
use crate::rules::{Formula, Rule};
use crate::use_cases::UseCase;
use std::sync::{Arc, LazyLock};

/// The prior of an offer that declares none.
pub const PRIOR_DEFAULT: f64 = 0.01;

/// Send-time optimisation: defers matching messages to the customer's best hour.
#[derive(Debug)]
pub struct BestHour {
    pub matches: Rule,
    /// Minimum observations needed to choose a customer's hour.
    pub observations_min: u32,
    /// A message does not wait longer than this.
    pub within_ms: i64,
    /// The hour for customers with too few observations; `None` sends immediately.
    pub otherwise: Option<u8>,
}

crate::string_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum OfferKind {
        /// Something to buy.
        Offer = "offer",
        Service = "service",
        Retention = "retention",
        Info = "info",
        /// A question to the customer.
        Survey = "survey",
        /// Stay silent: offers that rank below it are not shown.
        Nothing = "nothing",
    }
}

impl OfferKind {
    /// The kind's name as a shared `Name`, allocated once.
    #[inline]
    pub fn name(self) -> Name {
        static NAMES: LazyLock<[Name; 6]> = LazyLock::new(|| OfferKind::ALL.map(|kind| kind.as_str().into()));
        Name::clone(&NAMES[self as usize])
    }
}

/// An action that a decision can select. Its affinities are stored in the [`AffinityIndex`](crate::index::affinity::AffinityIndex).
#[derive(Clone, Debug)]
pub struct Offer {
    /// Unique in the playbook.
    pub id: Name,
    /// A short display name.
    pub title: Name,
    /// `own` or `partner:NAME`.
    pub owner: Name,
    /// Offers of one family replace each other.
    pub family: Name,
    /// Group for context weights.
    pub group: Name,
    pub kind: OfferKind,
    /// The purpose of contacts for this offer, such as marketing, service, regulatory or telesales.
    pub purpose: Name,
    pub valid: Validity,
    /// Price in the tenant's currency.
    pub price: Option<f64>,
    /// The value formula for the active KPI. Without one, the value is 0.
    pub value: Option<Formula>,
    /// Prior probability where a channel has none of its own, within [1e-6, 1 - 1e-6].
    pub prior_default: f64,
    /// Prior probability by channel, within [1e-6, 1 - 1e-6]; few have any.
    pub prior: Box<[(Name, f64)]>,
    /// Lever in percent: L = 1 + lever / 100.
    pub lever: f64,
    /// Whether the customer may have the offer.
    pub eligible: Option<Rule>,
    /// Whether the offer is relevant now.
    pub applicable: Option<Rule>,
    /// Whether the offer is in the customer's interest.
    pub suitable: Option<Rule>,
    /// The permitted channels; empty for all. Offers with equal lists share the allocation.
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

    /// The inclusive start, if bounded.
    #[inline]
    pub fn from(self) -> Option<Timestamp> {
        Some(self.from).filter(|from| *from != Timestamp::MIN)
    }

    /// The exclusive end, if bounded.
    #[inline]
    pub fn to(self) -> Option<Timestamp> {
        Some(self.to).filter(|to| *to != Timestamp::MAX)
    }
}

impl Offer {
    /// Those of its three rules that it has.
    pub fn rules(&self) -> impl Iterator<Item = &Rule> + Clone {
        [&self.eligible, &self.applicable, &self.suitable].into_iter().flatten()
    }

    /// Whether it has no positive value in the active KPI, for any customer.
    pub fn is_worthless(&self) -> bool {
        self.value.as_ref().is_none_or(|value| value.constant().is_some_and(|value| value <= 0.0))
    }

    /// Whether a rule reads tags, or a text has a tag with neither a default nor `personalises`.
    pub fn needs_profiling<'a>(&self, find_tag: &dyn Fn(&str) -> Option<&'a crate::Tag>) -> bool {
        let mut rules = self.rules();
        let mut is_needed = rules.any(Rule::is_profiling);
        self.content.for_each_template(|text| {
            let required = placeholders(text).filter(|placeholder| placeholder.default.is_none());
            let mut tags = required.filter_map(|placeholder| find_tag(placeholder.name.strip_prefix("t.")?));
            is_needed |= tags.any(|tag| !tag.personalises);
        });
        is_needed
    }

    /// Whether buying it may be a feature, a reason or a condition. A purchase would reveal the private tags that its rules read.
    pub fn is_learnable(&self) -> bool {
        let mut rules = self.rules();
        !self.extras.as_ref().is_some_and(|extras| extras.is_kept_from_learning)
            && !rules.any(Rule::reads_private_tag)
    }

    /// How long a sale makes an owner; 0 if it makes none.
    pub fn lasts_ms(&self) -> i64 {
        self.extras.as_ref().map_or(0, |extras| extras.lasts_ms)
    }

    /// Whether it is worth only what it adds to the product of its family that the customer owns.
    #[inline]
    pub fn replaces_family(&self) -> bool {
        self.extras.as_ref().is_some_and(|extras| extras.replacement.is_some())
    }

    /// The time that its price pays for.
    pub fn period(&self) -> Option<Period> {
        self.extras.as_ref()?.period
    }

    /// The price for a month, or the price itself if it has no period.
    pub fn monthly_price(&self) -> Option<f64> {
        Some(self.period().unwrap_or(Period::Month).monthly_price(self.price?))
    }

    /// The tags that its value may reveal.
    pub fn value_tags(&self) -> impl Iterator<Item = crate::TagNumber> {
        let replacement = self.extras.as_ref().and_then(|extras| extras.replacement.as_ref());
        let replaced =
            replacement.into_iter().flat_map(|replacement| replacement.family_tags.iter().copied());
        self.value.iter().flat_map(Formula::reads_tags).chain(replaced)
    }

    /// Its entry in `catalogues`.
    pub fn catalogue(&self) -> Option<&Name> {
        self.extras.as_ref()?.catalogue.as_ref()
    }

    #[inline]
    pub fn is_table_row(&self) -> bool {
        self.extras.as_ref().is_some_and(|extras| extras.is_table_row)
    }

    /// The price for a customer to whom it was presented at this one.
    pub fn price_after_presenting(&self, presented: f64) -> f64 {
        self.price.filter(|_| self.is_table_row()).map_or(presented, |current| current.min(presented))
    }

    /// A hash of its price and all its texts. It is stored with a stop, so it must be the same in every release.
    pub fn terms_digest(&self) -> u64 {
        let variants = self.extras.iter().flat_map(|extras| &extras.variants);
        let variants = Vec::from_iter(variants.map(|variant| (&variant.title, variant.content.values())));
        let terms = (self.price, &self.title, self.content.values(), variants);
        xxhash_rust::xxh3::xxh3_64(&crate::base::msgpack::to_vec_named(&terms))
    }

    /// Whether accepting it is a purchase.
    pub fn is_product(&self) -> bool {
        matches!(self.kind, OfferKind::Offer | OfferKind::Retention) || self.lasts_ms() > 0
    }

    /// Whether a rule fails for everybody who owns the offer's product.
    pub fn excludes_owners(&self) -> bool {
        let mut rules = self.rules();
        rules.any(|rule| rule.rest().is_some_and(|rest| rest.rules_out_owning(&self.id, true)))
    }

    /// The offer's texts for other languages and tones.
    #[inline]
    pub fn variants(&self) -> &[crate::extras::Variant] {
        self.extras.as_ref().map_or(&[], |extras| &extras.variants)
    }

    /// The exclusive calendar entry that the offer belongs to.
    #[inline]
    pub fn campaign(&self) -> Option<&Name> {
        self.extras.as_ref()?.campaign.as_ref()
    }

    /// Whether the rollout of the offer's use case, if it has one, includes the customer.
    #[inline]
    pub fn is_rolled_out_to(&self, customer: &str) -> bool {
        self.use_case().is_none_or(|use_case| use_case.is_rolled_out_to(customer))
    }

    /// The owning partner; `None` for the tenant's own offers.
    #[inline]
    pub fn partner(&self) -> Option<&str> {
        self.owner.strip_prefix("partner:")
    }

    #[inline]
    pub fn price_plan(&self) -> Option<&Arc<PricePlan>> {
        self.extras.as_ref()?.price_plan.as_ref()
    }

    /// The use case that limits the offer's rollout.
    #[inline]
    pub fn use_case(&self) -> Option<&UseCase> {
        self.extras.as_ref()?.use_case.as_ref()
    }

    /// Whether only a campaign run that names the offer sends it.
    #[inline]
    pub fn is_campaign_only(&self) -> bool {
        self.extras.as_ref().is_some_and(|extras| extras.campaign_only)
    }

    /// The order to place on acceptance.
    #[inline]
    pub fn order(&self) -> Option<&Name> {
        self.extras.as_ref()?.order.as_ref()
    }

    /// The offer's own confirmation and apology, if it has either.
    pub fn order_texts(&self) -> Option<&crate::orders::OrderTexts> {
        Some(&self.extras.as_ref()?.order_texts).filter(|texts| !texts.is_empty())
    }

    /// The events that accept the offer; `None` if a reply accepts it.
    pub fn accepted_by(&self) -> Option<&crate::extras::AcceptedBy> {
        self.extras.as_ref()?.accepted_by.as_deref()
    }

    /// Whether both offers use the same price plan.
    pub fn shares_price_plan(&self, other: &Offer) -> bool {
        let plans = self.price_plan().zip(other.price_plan());
        plans.is_some_and(|(plan, other_plan)| plan.id == other_plan.id)
    }

    /// The response window in a channel, if the playbook sets one.
    #[inline]
    pub fn response_window_ms(&self, channel: &str) -> Option<i64> {
        self.extras.as_ref()?.response_windows.in_channel(channel)
    }

    /// The declared prior for a channel, or else the default prior.
    #[inline]
    pub fn prior_in(&self, channel: &str) -> f64 {
        let specific = self.prior.iter().find(|(name, _)| **name == *channel);
        specific.map_or(self.prior_default, |(_, prior)| *prior)
    }

    /// L = 1 + lever / 100.
    pub fn lever_factor(&self) -> f64 {
        1.0 + self.lever / 100.0
    }
}

/// A weight that a context gives to some offers: C = 1 + sum / 100.
#[derive(Debug)]
pub struct ContextWeight {
    /// The condition under which the weight applies. May read `c.*` and `t.*`.
    pub when: Rule,
    pub scope: OfferScope,
    /// Percent.
    pub weight: f64,
    /// Whether its offers rank ahead of all others but a pinned one.
    pub is_first: bool,
}

/// Selects the offers that match all fields that are set.
#[derive(Debug, Default)]
pub struct OfferScope {
    pub group: Option<Name>,
    pub family: Option<Name>,
    pub offer: Option<Name>,
}

impl OfferScope {
    #[inline]
    pub fn includes(&self, offer: &Offer) -> bool {
        self.group.as_ref().is_none_or(|group| *group == offer.group)
            && self.family.as_ref().is_none_or(|family| *family == offer.family)
            && self.offer.as_ref().is_none_or(|id| *id == offer.id)
    }
}
