//! The rarely used parts of an offer: relations, volume fit, price plan, location, opening hours, trigger and variants.
//!
//! They are separate from [`Offer`](crate::offer::Offer), so that an offer without them pays for only a pointer.
//! `engine::decision` evaluates them.

use super::price_plans::PricePlan;
use super::{Contents, Formula, Rule, TagNumber, UseCase};
use crate::base::value::Name;
use crate::layers::Layer;
use crate::locale::FormatOverrides;
use crate::orders::OrderTexts;
use crate::plan_families::Period;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The rarely used parts of an offer.
#[derive(Clone, Debug, Default)]
pub struct Extras {
    /// The exclusive calendar entry that the offer belongs to.
    pub campaign: Option<Name>,
    pub relations: Relations,
    pub volume: Option<f64>,
    /// Its own figures, by name.
    pub specs: BTreeMap<Name, f64>,
    /// Each requires one of the offer's volumes to match the customer's usage.
    pub volume_fits: Vec<VolumeFit>,
    /// Computes a personal volume and price for each customer.
    pub price_plan: Option<Arc<PricePlan>>,
    /// The location at which the offer is available.
    pub location: Option<GeoCircle>,
    /// The location's opening hours; empty if it is always open.
    pub hours: Vec<OpenHours>,
    /// The zone of `hours`; `None`: the tenant's.
    pub zone: Option<TimeZone>,
    pub trigger: Option<Trigger>,
    /// The partner's payment, in the tenant's currency.
    pub partner_pays: Option<f64>,
    /// How long after a lead the same customer can be one again; `None`: never.
    pub repeat_after_ms: Option<i64>,
    /// The cost of an acceptance, in the tenant's currency.
    pub cost: Option<f64>,
    /// The minimum audience size that its rules may target; 0: no minimum.
    pub audience_min: u64,
    /// Texts for other languages and tones, in file order.
    pub variants: Vec<Variant>,
    /// Whether the offer is a candidate only while the customer is at a journey step that offers it.
    pub journey_only: bool,
    /// Whether the offer is a candidate only in a campaign run that names it.
    pub campaign_only: bool,
    /// The use case that limits the rollout; `None` if there is none or it is fully rolled out.
    pub use_case: Option<UseCase>,
    pub response_windows: ResponseWindows,
    /// The order to place on acceptance.
    pub order: Option<Name>,
    /// They replace the texts of the order that fulfils an acceptance.
    pub order_texts: OrderTexts,
    /// The events that accept the offer, instead of a reply.
    pub accepted_by: Option<Box<AcceptedBy>>,
    /// The rules that only the compiler wrote.
    pub generated_rules: Vec<Layer>,
    /// Whether the offer has `learn: false`.
    pub is_kept_from_learning: bool,
    /// How long a sale makes an owner: 0 if it makes none, or [`FOREVER_MS`].
    pub lasts_ms: i64,
    /// The time that the price pays for.
    pub period: Option<Period>,
    /// Set by `replaces: family`.
    pub replacement: Option<Replacement>,
    /// Its entry in `catalogues`.
    pub catalogue: Option<Name>,
    /// Whether that is a table. A row's title is literal, and a cut of its price applies to open presentations.
    pub is_table_row: bool,
    /// A row's value before its price was inserted, for a sale at another price.
    pub value_by_price: Option<Formula>,
}

/// An offer takes the place of the product of its family that the customer owns.
#[derive(Clone, Debug, Default)]
pub struct Replacement {
    /// The tags that the values in the family read, and on which the offer's added value may therefore depend.
    pub family_tags: Arc<[TagNumber]>,
}

/// `lasts: forever`
pub const FOREVER_MS: i64 = i64::MAX;

/// Events that accept an offer when their sum reaches a target.
#[derive(Clone, Debug)]
pub struct AcceptedBy {
    /// The event type that counts.
    pub event: Name,
    /// The event type that reverses an amount.
    pub reversed_by: Option<Name>,
    /// Filters the events; `None` counts all.
    pub when: Option<Rule>,
    /// The amount that each event adds. Defaults to 1.
    pub sum: Option<Formula>,
    /// The target; `None`: any positive sum.
    pub at_least: Option<Formula>,
    /// What reaching the target earns.
    pub reward: Option<Formula>,
    /// How long after delivery events count.
    pub within_ms: i64,
    /// The order that is placed when reversals take an accepted sum below its target.
    pub on_reversal: Option<Name>,
}

/// An offer's declared response windows, counted from its presentation or impression.
#[derive(Clone, Debug, Default)]
pub struct ResponseWindows {
    /// Applies to channels that are not in `by_channel`.
    pub default_ms: Option<i64>,
    pub by_channel: Vec<(Name, i64)>,
}

impl ResponseWindows {
    /// The window for a channel; `None` if the global default applies.
    #[inline]
    pub fn in_channel(&self, channel: &str) -> Option<i64> {
        let specific = self.by_channel.iter().find(|(name, _)| **name == *channel);
        specific.map(|(_, ms)| *ms).or(self.default_ms)
    }
}

impl Extras {
    /// Whether any stage before scoring needs these fields.
    pub fn need_screening(&self) -> bool {
        let Extras {
            campaign: _,
            relations: Relations { requires, excludes, follows, components, bundles, conflicting_offers: _ },
            volume: _,
            specs: _,
            volume_fits,
            price_plan,
            location,
            hours,
            zone: _,
            trigger,
            partner_pays: _,
            repeat_after_ms: _,
            cost: _,
            audience_min: _,
            variants: _,
            journey_only,
            campaign_only,
            use_case,
            response_windows: _,
            order: _,
            order_texts: _,
            accepted_by: _,
            generated_rules: _,
            is_kept_from_learning: _,
            lasts_ms: _,
            period: _,
            replacement: _,
            catalogue: _,
            is_table_row: _,
            value_by_price: _,
        } = self;
        [requires, excludes, follows, components, bundles].into_iter().any(|ids| !ids.is_empty())
            || !volume_fits.is_empty()
            || price_plan.is_some()
            || location.is_some()
            || !hours.is_empty()
            || trigger.is_some()
            || *journey_only
            || *campaign_only
            || use_case.is_some()
    }
}

/// An offer's relations to other offers and products, by id.
#[derive(Clone, Debug, Default)]
pub struct Relations {
    /// The customer must own all of these.
    pub requires: Vec<Name>,
    /// The customer must own none of these.
    pub excludes: Vec<Name>,
    /// The customer must own, or have accepted, at least one of these.
    pub follows: Vec<Name>,
    /// A bundle's components, including nested ones.
    pub components: Vec<Name>,
    /// The bundles that contain this offer.
    pub bundles: Vec<Name>,
    /// Sorted indices of the offers that never appear in the same decision as this one.
    pub conflicting_offers: Vec<usize>,
}

/// Requires an offer's volume to be within a range of the customer's usage.
#[derive(Clone, Debug)]
pub struct VolumeFit {
    /// The offer's volume, in the unit of `usage`; `None` if its price plan supplies it.
    pub volume: Option<f64>,
    pub usage: Formula,
    /// The volume is at least this many times the usage.
    pub times_min: f64,
    /// The volume is at most this many times the usage.
    pub times_max: f64,
}

/// A geographic point with a radius.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct GeoCircle {
    /// Degrees north.
    pub lat: f64,
    /// Degrees east.
    pub lon: f64,
    pub within_m: f64,
}

/// Mean radius of the earth (IUGG), in metres.
const EARTH_RADIUS_M: f64 = 6_371_008.8;

impl GeoCircle {
    /// Great-circle distance in metres (haversine formula).
    #[inline]
    pub fn distance_m(&self, lat: f64, lon: f64) -> f64 {
        let from = lat.to_radians();
        let to = self.lat.to_radians();
        let delta_lat = to - from;
        let delta_lon = (self.lon - lon).to_radians();
        let haversine =
            (delta_lat / 2.0).sin().powi(2) + from.cos() * to.cos() * (delta_lon / 2.0).sin().powi(2);
        2.0 * EARTH_RADIUS_M * haversine.sqrt().min(1.0).asin()
    }
}

/// When a place is open.
#[derive(Clone, Debug)]
pub struct OpenHours {
    /// Local times of day as in [`QuietHours`](crate::contact_rules::QuietHours).
    pub local: Vec<(u16, u16)>,
    /// The weekdays on which the ranges start, with Monday as 0; empty for every day.
    pub days: Vec<u8>,
    /// Local dates on which no range starts.
    pub holidays: Vec<Date>,
}

/// Limits an offer to a period after a triggering event.
#[derive(Clone, Debug)]
pub struct Trigger {
    pub at: TriggerTime,
    /// How long after the trigger the offer is valid.
    pub ttl_ms: i64,
}

/// The source of a trigger's time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TriggerTime {
    /// In a tag of type time.
    Tag(TagNumber),
    /// In the context of the request, as text, by its dotted path.
    Context(Name),
}

/// The texts of an offer or message for a language, a tone or both. An unset selector matches all customers.
#[derive(Clone, Debug)]
pub struct Variant {
    pub language: Option<Name>,
    pub tone: Option<Name>,
    pub title: Option<Name>,
    /// Content by channel. Other channels fall back to the offer's content.
    pub content: Contents,
}

/// A partner whose offers may read some tags only.
#[derive(Debug)]
pub struct Partner {
    /// The name that follows `partner:` in an offer's owner.
    pub id: Name,
    /// Tags its rules, formulas, affinities and texts may read.
    pub tags: Vec<TagNumber>,
    /// The smallest audience that one of the partner's offers may target.
    pub audience_min: u64,
}

/// Localisation settings.
#[derive(Debug, Default)]
pub struct Languages {
    /// The language of untranslated texts.
    pub default: Option<Name>,
    /// Whether numbers without a filter have the separators of their text's language, rather than English ones.
    pub has_local_separators: bool,
    /// The tag that holds a customer's language.
    pub tag: Option<TagNumber>,
    /// The tag that holds a customer's preferred tone.
    pub tone_tag: Option<TagNumber>,
    /// The phrases of `languages.words`, by language.
    pub phrases: BTreeMap<Name, LanguagePhrases>,
    /// The phrases for a language without an entry: the `default` entry, or else English.
    pub default_phrases: LanguagePhrases,
    /// The languages of offer variants and tag translations, excluding the default language.
    pub translated: BTreeSet<Name>,
}

/// Stands for the product's title in [`LanguagePhrases::because_bought`].
pub const PRODUCT_PLACEHOLDER: &str = "{{ product }}";

/// The standard phrases and formats of one language.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LanguagePhrases {
    /// Introduces the reasons in a script.
    pub reasons_intro: Name,
    /// Precedes the channel and time of an earlier presentation.
    pub presented_before: Name,
    /// Cites a purchase as a reason.
    pub because_bought: Name,
    /// Joins the last two reasons of a script.
    pub and: Option<Name>,
    /// The rendering of `true`.
    pub yes: Name,
    /// The rendering of `false`.
    pub no: Name,
    pub formats: FormatOverrides,
}

impl Default for LanguagePhrases {
    fn default() -> Self {
        LanguagePhrases {
            reasons_intro: "Why this:".into(),
            presented_before: "Already told:".into(),
            because_bought: "Because you bought {{ product }}".into(),
            and: None,
            yes: "yes".into(),
            no: "no".into(),
            formats: FormatOverrides::default(),
        }
    }
}
