//! The rarely used parts of an offer: relations, volume fit, price plan, location, opening hours, trigger and variants.
//!
//! They are separate from [`Offer`](crate::offer::Offer), so that an offer without them pays for only a pointer.
//! `engine::decision` evaluates them.

use super::price_plans::PricePlan;
use super::{Contents, Formula, Rule, TagNumber, UseCase};
use crate::base::value::Name;
use crate::locale::FormatOverrides;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The rarely used parts of an offer.
#[derive(Clone, Debug, Default)]
pub struct Extras {
    /// The exclusive calendar entry it belongs to.
    pub campaign: Option<Name>,
    pub relations: Relations,
    /// What it holds, against what the customer uses.
    pub fit: Option<Fit>,
    /// The plan that says what it holds and costs for each customer.
    pub price_plan: Option<Arc<PricePlan>>,
    /// Where it can be had.
    pub place: Option<OfferPlace>,
    /// When its place is open; empty: always.
    pub hours: Vec<OpenHours>,
    /// The zone of `hours`; `None`: the tenant's.
    pub zone: Option<TimeZone>,
    pub trigger: Option<Trigger>,
    /// What the partner pays for it, in the tenant's currency.
    pub partner_pays: Option<f64>,
    /// What it costs us when it is accepted, in the tenant's currency.
    pub cost: Option<f64>,
    /// The minimum audience size that its rules may target; 0: no minimum.
    pub audience_min: u64,
    /// Other words for some customers, in the order of the file.
    pub variants: Vec<Variant>,
    /// A candidate only while a journey of the customer stands at a step that offers it.
    pub journey_only: bool,
    /// The use case that it is rolled out with; `None`: it is in none, or everybody gets it.
    pub use_case: Option<UseCase>,
    /// How long it can be answered.
    pub answer_within: AnswerTimes,
    /// The order that leaves when it is accepted.
    pub order: Option<Name>,
    /// The events that accept it, in place of a reply.
    pub accepted_by: Option<Box<AcceptedBy>>,
}

/// Events that accept an offer when their sum reaches a target.
#[derive(Clone, Debug)]
pub struct AcceptedBy {
    /// The event type that counts.
    pub event: Name,
    /// The event type that takes an amount back.
    pub reversed_by: Option<Name>,
    /// Which of these events count; `None`: all.
    pub when: Option<Rule>,
    /// What an event adds; `None`: one.
    pub sum: Option<Formula>,
    /// The target; `None`: any positive sum.
    pub at_least: Option<Formula>,
    /// How long after delivery events count.
    pub within_ms: i64,
    /// The order that is placed when reversals take an accepted sum below its target.
    pub on_reversal: Option<Name>,
}

/// An offer's declared response windows, counted from its presentation or impression.
#[derive(Clone, Debug, Default)]
pub struct AnswerTimes {
    /// In channels that have no time of their own.
    pub default_ms: Option<i64>,
    pub by_channel: Vec<(Name, i64)>,
}

impl AnswerTimes {
    /// The time in a channel; `None`: as long as any offer.
    #[inline]
    pub fn in_channel(&self, channel: &str) -> Option<i64> {
        let own = self.by_channel.iter().find(|(name, _)| **name == *channel);
        own.map(|(_, ms)| *ms).or(self.default_ms)
    }
}

impl Extras {
    /// Whether any stage before scoring needs these fields.
    pub fn need_screening(&self) -> bool {
        let Extras {
            campaign: _,
            relations: Relations { requires, excludes, follows, components, bundles, rivals: _ },
            fit,
            price_plan,
            place,
            hours,
            zone: _,
            trigger,
            partner_pays: _,
            cost: _,
            audience_min: _,
            variants: _,
            journey_only,
            use_case,
            answer_within: _,
            order: _,
            accepted_by: _,
        } = self;
        [requires, excludes, follows, components, bundles].into_iter().any(|ids| !ids.is_empty())
            || fit.is_some()
            || price_plan.is_some()
            || place.is_some()
            || !hours.is_empty()
            || trigger.is_some()
            || *journey_only
            || use_case.is_some()
    }
}

/// How an offer stands to other offers and to products. All names are ids of offers or of products.
#[derive(Clone, Debug, Default)]
pub struct Relations {
    /// The customer must own all of these.
    pub requires: Vec<Name>,
    /// The customer must own none of these.
    pub excludes: Vec<Name>,
    /// One of these was taken before: it is owned, or a contact with it was accepted.
    pub follows: Vec<Name>,
    /// What a bundle holds, the components of its components included.
    pub components: Vec<Name>,
    /// Bundles that hold this offer.
    pub bundles: Vec<Name>,
    /// Sorted indices of the offers that never appear in the same decision as this one.
    pub rivals: Vec<usize>,
}

/// A volume that has to fit what the customer uses.
#[derive(Clone, Debug)]
pub struct Fit {
    /// What the offer holds, in the unit of `usage`; `None`: its plan says it.
    pub volume: Option<f64>,
    /// What the customer uses.
    pub usage: Formula,
    /// The volume is at least this many times the usage.
    pub times_min: f64,
    /// The volume is at most this many times the usage.
    pub times_max: f64,
}

/// A place on the earth and how near one has to be.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct OfferPlace {
    /// Degrees north.
    pub lat: f64,
    /// Degrees east.
    pub lon: f64,
    pub within_m: f64,
}

/// Mean radius of the earth (IUGG), in metres.
const EARTH_RADIUS_M: f64 = 6_371_008.8;

impl OfferPlace {
    /// Great-circle distance in metres (haversine formula).
    #[inline]
    pub fn distance_m(&self, lat: f64, lon: f64) -> f64 {
        let (from, to) = (lat.to_radians(), self.lat.to_radians());
        let (north, east) = (to - from, (self.lon - lon).to_radians());
        let half = (north / 2.0).sin().powi(2) + from.cos() * to.cos() * (east / 2.0).sin().powi(2);
        2.0 * EARTH_RADIUS_M * half.sqrt().min(1.0).asin()
    }
}

/// When a place is open.
#[derive(Clone, Debug)]
pub struct OpenHours {
    /// Local times of day as in [`QuietHours`](crate::contact_rules::QuietHours).
    pub local: Vec<(u16, u16)>,
    /// On which weekdays they begin, Monday = 0; empty: every day.
    pub days: Vec<u8>,
    /// Local dates on which they do not begin.
    pub holidays: Vec<Date>,
}

/// Limits an offer to a period after a triggering event.
#[derive(Clone, Debug)]
pub struct Trigger {
    /// Where the time of the trigger stands.
    pub at: TriggerTime,
    /// From its time on, this long.
    pub lives_ms: i64,
}

/// Where the time of a trigger stands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TriggerTime {
    /// In a tag of type time.
    Tag(TagNumber),
    /// In the context of the request, as text, by its dotted path.
    Context(Name),
}

/// The words of an offer or a message for some customers; a part left out means any.
#[derive(Clone, Debug)]
pub struct Variant {
    /// For customers of this language.
    pub language: Option<Name>,
    /// For customers who like this tone.
    pub tone: Option<Name>,
    /// Short plain name.
    pub title: Option<Name>,
    /// Content by channel; a channel it does not name has the offer's own.
    pub content: Contents,
}

/// A partner whose offers may read some tags only.
#[derive(Debug)]
pub struct Partner {
    /// Its name, as after `partner:`.
    pub id: Name,
    /// Tags its rules, formulas, affinities and texts may read.
    pub tags: Vec<TagNumber>,
    /// Fewer customers than this must not be singled out by one of its offers.
    pub audience_min: u64,
}

/// Localisation settings.
#[derive(Debug, Default)]
pub struct Languages {
    /// The language of the texts that are no translations.
    pub default: Option<Name>,
    /// The tag that holds a customer's language.
    pub tag: Option<TagNumber>,
    /// The tag that holds the tone a customer likes.
    pub tone_tag: Option<TagNumber>,
    /// Fixed words by language.
    pub words: BTreeMap<Name, FixedWords>,
    /// Those of a language without an entry: the entry `default`, else English ones.
    pub default_words: FixedWords,
    /// Languages of offers' variants and tags' translations: the playbook's own is none of them.
    pub translated: BTreeSet<Name>,
}

/// The fixed words of one language.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FixedWords {
    /// Before the reasons in a script.
    pub why_this: Name,
    /// Precedes the channel and time of an earlier presentation.
    pub presented_before: Name,
    /// True.
    pub yes: Name,
    /// False.
    pub no: Name,
    pub formats: FormatOverrides,
}

impl Default for FixedWords {
    fn default() -> Self {
        FixedWords {
            why_this: "Why this:".into(),
            presented_before: "Already told:".into(),
            yes: "yes".into(),
            no: "no".into(),
            formats: FormatOverrides::default(),
        }
    }
}
