//! The compiled playbook: the tags, events, offers and rules of one version of the configuration.
//!
//! The `compiler` crate builds a [`Playbook`] from files. It is immutable and shared by all shards of a node. This crate also
//! holds what all other crates under `actors/` build on: [`base`] types and [`statistics`].
//!
//! Release builds have no link-time optimisation, so small functions that a turn calls from another crate are `#[inline]`.
//!
//! * A goal selects among the counted figures: `goals.rs`, `node/analytics/src/results/goal.rs`.
//! * An experiment's phases follow from the sequence of activations: `phases.rs`,
//!   `node/playbooks/src/publishing/phases.rs`.

pub mod base;
pub mod statistics;
pub mod diagnostic;
pub mod dictionary;
pub mod fields;
pub mod rules;
mod updates;
pub mod fences;
pub mod life_cycle;
pub mod offer;
pub mod availability;
pub mod layers;
pub mod contact_rules;
pub mod experiments;
pub mod arms;
pub mod phases;
pub mod holdout_phases;
pub mod journeys;
pub mod extras;
pub mod price_plans;
pub mod plan_families;
pub mod orders;
pub mod references;
pub mod removed_offers;
pub mod vouchers;
pub mod use_cases;
pub mod outcomes;
pub mod goals;
pub mod groups;
pub mod alias_kinds;
pub mod addresses;
pub mod address_forms;
pub mod audiences;
pub mod web;
pub mod affinity;
pub mod models;
pub mod predictions;
pub mod computed;
pub mod coverage;
mod governance;
pub mod lawful;
pub mod contents;
pub mod phone;
pub mod placeholder;
pub mod conditions;
pub mod locale;
pub mod mail;
pub mod escaping;
pub mod text_message;
pub mod footer;
pub mod channels;
pub mod http_channel;
pub mod protocols;
pub mod sources;
pub mod feeds;
pub mod replies;
pub mod vocabulary;
pub mod index;

pub use crate::diagnostic::{Diagnostic, Severity};
pub use crate::life_cycle::{LifeCycle, LifeStage, Pause, StageTransition};
pub use affinity::Affinity;
pub use alias_kinds::AliasKind;
pub use base::timestamp::Timestamp;
pub use base::value::{Name, Value};
pub use channels::{Adapter, Channel, Destination, PreferredChannel};
pub use contents::Contents;
pub use dictionary::{Dictionary, TagKind, TagNumber, TagValue};
pub use extras::{Extras, Languages, Partner};
pub use feeds::Feed;
pub use fences::{Fence, Fences};
pub use governance::{TagGovernance, ValueRange};
pub use journeys::{Journey, JourneyCatalogue};
pub use lawful::{LawfulBasis, LawfulBasisKind};
pub use orders::OrderTemplate;
pub use replies::Replies;
pub use rules::{Formula, Rule, RuleInputs, Scalar, Verdict};
pub use sources::EventSource;
pub use updates::{
    DataField, Derived, EventChange, EventType, FoldOp, MonthSelector, Statistic, Update, WindowFold,
};
pub use use_cases::UseCase;
pub use vocabulary::Vocabulary;
pub use vouchers::VoucherPool;

use crate::contact_rules::{CalendarEntry, Cap, OffLimits, QuietHours, SuppressionRule};
use crate::experiments::{Experiment, Explore, Holdout};
use crate::index::OfferIndex;
use crate::offer::{BestHour, ContextWeight, Offer};
use crate::outcomes::ResultRules;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

/// The declared tags by number. Every tag that a rule reads is looked up here, and the numbers are our own, so the hash is a cheap one.
pub type DeclaredTags = HashMap<TagNumber, Tag, foldhash::fast::FixedState>;

/// One version of all configuration, compiled.
#[derive(Debug)]
pub struct Playbook {
    /// The SHA-256 of the canonical form, in hexadecimal. With catalogue offers, a dot and the catalogue version follow.
    pub id: Name,
    pub tenant: Tenant,
    /// The KPI in whose units values are given.
    pub kpi: Name,
    /// Every KPI in which an offer has a value, and how many offers have one.
    pub kpis: BTreeMap<Name, usize>,
    /// Numbers of tags and of enum values, also those of earlier playbooks.
    pub dictionary: Arc<Dictionary>,
    /// The declared tags.
    pub tags: DeclaredTags,
    /// Numbers of the declared tags by id.
    pub tag_numbers: HashMap<Name, TagNumber>,
    /// Declared events by type.
    pub events: HashMap<Name, EventType>,
    /// All offers, sorted by id.
    pub offers: Vec<Offer>,
    /// The offers supplied by an external catalogue.
    pub catalogue_offers: AddedOffers,
    /// Whether `catalogues` has an entry for those offers.
    pub has_connected_catalogue: bool,
    /// Context weights (C), in the order of the files.
    pub context_weights: Vec<ContextWeight>,
    pub caps: Vec<Cap>,
    /// Rules that suppress offers after responses.
    pub suppress: Vec<SuppressionRule>,
    pub quiet_hours: Vec<QuietHours>,
    pub calendar: Vec<CalendarEntry>,
    /// Control groups.
    pub holdouts: Vec<Holdout>,
    /// In file order: a customer takes part in the first that enrols them.
    pub experiments: Vec<Experiment>,
    /// Outcome definitions and report groupings.
    pub results: ResultRules,
    /// Offers that are rolled out together, sorted by id.
    pub use_cases: Vec<UseCase>,
    /// The distinct kinds of ids that are normalised.
    pub aliases: Vec<AliasKind>,
    /// Lists of addresses that must not be contacted, sorted by id.
    pub blocklists: Vec<addresses::Blocklist>,
    /// Purposes that are permitted until the customer objects.
    pub default_bases: lawful::DefaultBases,
    /// The data that a token with the `web` role may write.
    pub web: web::WebAccess,
    /// Exploration schedule.
    pub explore: Explore,
    /// Whether evidence from responses moves the priors.
    pub learning: Learning,
    /// The ranking objective.
    pub objective: Objective,
    /// Models that were trained elsewhere, sorted by the id of their tag.
    pub models: Vec<models::ImportedModel>,
    /// Models that predict an outcome, sorted by id.
    pub predictions: Vec<predictions::Prediction>,
    /// The tags of models and formulas.
    pub computed: computed::ComputedTags,
    /// At most this many offers of one family in a decision.
    pub family_max: usize,
    /// How many people besides its author have to approve the playbook that follows this one.
    pub approvals: usize,
    /// How many people besides its authors have to approve a campaign.
    pub campaign_approvals: usize,
    /// Channels by name. Empty: any channel named by an offer is taken as inbound and outbound.
    pub channels: BTreeMap<Name, Channel>,
    /// The adapter for billing events; `None`: billing polls.
    pub billing: Option<Adapter>,
    /// Fulfilment orders, by id.
    pub orders: BTreeMap<Name, OrderTemplate>,
    /// Pools of codes, by id.
    pub vouchers: BTreeMap<Name, VoucherPool>,
    /// The event sources, sorted by id.
    pub sources: Vec<EventSource>,
    /// Folders whose files are events, sorted by id.
    pub folders: Vec<sources::FolderSource>,
    /// Named sets of customers.
    pub audiences: audiences::Audiences,
    /// The console label of each audience.
    pub audience_labels: BTreeMap<Name, audiences::AudienceLabel>,
    /// Subscribers to facts, sorted by id.
    pub feeds: Vec<Feed>,
    /// Spacing between our contacts and those of external campaigns.
    pub off_limits: Option<OffLimits>,
    /// Which channel is tried first for a customer, and which next.
    pub preferred_channel: PreferredChannel,
    /// The reasons that an agent can choose for a call.
    pub call_reasons: Vec<CallReason>,
    pub life_cycle: Option<LifeCycle>,
    /// Conditions that suspend offers.
    pub pauses: Vec<Pause>,
    pub journeys: JourneyCatalogue,
    pub fences: Fences,
    /// Whether any tag is derived over months or other periods of the customer's calendar.
    pub has_calendar_tags: bool,
    /// The tags that are [`Derived::PerPeriod`].
    pub period_tags: Vec<TagNumber>,
    /// Groups of monthly tags that count the same amounts, and therefore share imported months.
    pub month_series: Vec<Vec<TagNumber>>,
    /// Tags whose lawful basis is a specific consent, by number.
    pub consent_tags: Vec<TagNumber>,
    /// The tags that have a [`Tag::int_number`], by that number.
    pub widened_tags: BTreeMap<TagNumber, TagNumber>,
    /// Tags read by any rule, value, weight or affinity. Changing one can change a decision.
    pub read_tags: HashSet<TagNumber>,
    /// Indices of the offers that have a location or opening hours.
    pub located_offers: Vec<usize>,
    /// Placements for which some offer has a content of its own: `web:home_banner`.
    pub content_placements: BTreeSet<Name>,
    /// Partners whose offers may read some tags only, sorted by id.
    pub partners: Vec<Partner>,
    pub languages: Languages,
    /// The conditions in the texts of offers and of experiments on them.
    pub conditions: conditions::Conditions,
    /// The contents that customers and decisions refer to instead of storing them, by [`contents::Content::large_key`].
    pub large_contents: HashMap<u64, Value>,
    /// Whether any text has an unsubscribe link.
    pub has_unsubscribe_links: bool,
    /// The ids of the declared e-mail layouts.
    pub layouts: Vec<Name>,
    /// Send-time optimisation.
    pub best_hour: Option<BestHour>,
    /// Reply keywords.
    pub replies: Replies,
    /// The declared channels, purposes and owners, for normalising external input.
    pub vocabulary: Vocabulary,
    /// Rules with unknown names, which may protect nobody. Only playbooks stored before these became errors have any.
    pub unknown_name_warnings: Vec<Diagnostic>,
    /// The inverted index of the offers.
    pub index: OfferIndex,
    pub plan_families: plan_families::PlanFamilies,
    pub references: references::References,
}

/// The result of adding an external catalogue's offers (`compiler::compile::added_offers`).
#[derive(Debug, Default)]
pub struct AddedOffers {
    /// The ids of the offers that were added.
    pub accepted: HashSet<Name>,
    /// The ids of the offers that were not added, with the reasons.
    pub rejected: BTreeMap<Name, String>,
    /// The ids, among either, of those that are no longer on sale. They are added as ended offers, for their titles and protections.
    pub retired: HashSet<Name>,
    /// When the next price starts or ends, if the validity of prices counts.
    pub prices_change_at: Option<Timestamp>,
}

/// Tenant-wide settings.
#[derive(Debug)]
pub struct Tenant {
    /// The zone of calendars and quiet hours for customers without one of their own.
    pub zone: jiff::tz::TimeZone,
    /// The zone of imported times without an offset. `None`: UTC is assumed.
    pub import_zone: Option<jiff::tz::TimeZone>,
    /// ISO 4217 code.
    pub currency: Name,
    /// The tag that holds a customer's own zone (an IANA name).
    pub zone_tag: Option<TagNumber>,
    /// The tag that holds the day of the month on which a customer's billing month begins.
    pub bill_day_tag: Option<TagNumber>,
    /// The company's name.
    pub name: Option<Name>,
    /// An ISO 3166 code; see [`Playbook::phone_country`].
    pub country: Option<Name>,
    /// The id of the tag with the phone number, which prefills forms.
    pub phone_tag: Option<Name>,
    /// The id of the tag with the e-mail address, which prefills forms.
    pub email_tag: Option<Name>,
    /// See [`Playbook::links_url`].
    pub links_url: Option<Name>,
}

#[derive(Debug)]
pub struct Tag {
    pub id: Name,
    /// The tag's number in the dictionary.
    pub number: TagNumber,
    pub kind: TagKind,
    /// For a `number` that an earlier playbook declared as an `int`: the number under which those values are stored.
    pub int_number: Option<TagNumber>,
    /// The values that an enum declares. The dictionary also has those of other playbooks.
    pub values: Box<[u16]>,
    /// Never named in a text, and hidden from most users.
    pub private: bool,
    /// Whether a reason or a script may name it.
    pub is_explained: bool,
    /// Whether placeholders and the choice of language read it without consent to profiling.
    pub personalises: bool,
    /// Whether its value is a product that the customer holds.
    pub owns: bool,
    /// Whether models may use the tag.
    pub learn: bool,
    /// An amount in the tenant's currency, formatted with that currency's decimals.
    pub money: bool,
    /// Older values count as missing. It is below zero for a total that awaits its fill, so that every value does.
    pub age_max_ms: Option<i64>,
    /// The basis for storing and using the tag; `None` if consent to profiling covers it.
    pub basis: Option<Box<LawfulBasis>>,
    /// The valid range, group and owner, if any is declared.
    pub governance: Option<Box<TagGovernance>>,
    /// A human-readable label.
    pub text: Name,
    /// The template for citing the tag as a reason, with `{{ value }}`. Defaults to the label and the value.
    pub reason: Option<Name>,
    /// Text and reason in other languages.
    pub translations: BTreeMap<Name, TagTranslation>,
    /// How events derive the tag, if its value depends on more than the last change.
    pub derived: Option<Derived>,
    /// Events accumulate into it (`add`, `max`, `min`), and nothing in the playbook sets it.
    pub is_accumulated: bool,
    /// A formula or a prediction computes it, so nothing can write it.
    pub has_formula: bool,
    /// Set for an indicator that was added while its events already flowed.
    pub coverage: Option<coverage::Coverage>,
}

impl Tag {
    /// Whether it may be a model feature. Models serve all purposes, and timestamps do not generalise.
    pub fn is_learnable(&self) -> bool {
        self.learn && !self.private && self.kind != TagKind::Time && self.purposes().is_empty()
    }

    /// Whether `adjust_by` may name it. Its frozen copy outlives a withdrawal, so it must not be one that a withdrawal deletes.
    pub fn can_be_covariate(&self) -> bool {
        self.is_learnable()
            && matches!(self.kind, TagKind::Int | TagKind::Number | TagKind::Bool)
            && self.basis.as_ref().is_none_or(|basis| basis.consent.is_none())
            && !matches!(self.derived, Some(Derived::Dwell { .. }))
    }

    /// The purposes that may read the tag; empty for all.
    pub fn purposes(&self) -> &[Name] {
        self.basis.as_ref().map_or(&[], |basis| &basis.purposes)
    }

    /// The range of valid values, if restricted.
    #[inline]
    pub fn range(&self) -> Option<ValueRange> {
        self.governance.as_ref()?.range
    }
}

/// A tag's texts in one language.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TagTranslation {
    /// A human-readable label.
    pub text: Option<Name>,
    /// The template for citing it as a reason, with `{{ value }}`.
    pub reason: Option<Name>,
}

/// Whether and how evidence from responses moves the priors.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Learning {
    /// Priors keep their declared values.
    Frozen,
    /// Priors are updated from observed responses.
    Smoothed {
        /// The prior's weight in pseudo-impressions, at least 1. Larger values adapt more slowly.
        strength: f64,
        model: ModelChoice,
    },
}

/// The quantity that offers are ranked by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Objective {
    /// The probability of an acceptance, times its value.
    Acceptance,
    /// The effect on the net worth of the outcomes, less the cost.
    Incremental {
        /// The longest `within` of the outcomes that have a worth.
        window_ms: i64,
    },
}

impl Objective {
    /// How long the outcomes of a contact are observed; `None` unless the objective is incremental.
    #[inline]
    pub fn window_ms(self) -> Option<i64> {
        match self {
            Objective::Acceptance => None,
            Objective::Incremental { window_ms } => Some(window_ms),
        }
    }
}

crate::string_enum! {
    /// The model tier that scores offers.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub enum ModelChoice {
        /// The highest healthy tier.
        #[default]
        Auto = "auto",
        /// Priors and affinities alone.
        Bayes = "bayes",
        /// The customer-offer interaction model, regardless of its health.
        Interactions = "interactions",
        /// The interaction model with per-channel weights and sampling.
        Touchpoint = "touchpoint",
        /// The highest healthy tier, plus a policy that accounts for a message's long-term effect.
        Central = "central",
        /// Boosted trees.
        Trees = "trees",
    }
}

impl Learning {
    /// The prior's weight; `None` if priors are frozen.
    pub fn strength(self) -> Option<f64> {
        match self {
            Learning::Frozen => None,
            Learning::Smoothed { strength, .. } => Some(strength),
        }
    }

    pub fn model(self) -> ModelChoice {
        match self {
            Learning::Frozen => ModelChoice::Bayes,
            Learning::Smoothed { model, .. } => model,
        }
    }
}

/// A reason for a call.
#[derive(Debug)]
pub struct CallReason {
    /// The value of the context field `reason`.
    pub id: Name,
    pub title: Name,
    /// The type of the event that choosing it sends.
    pub event: Option<Name>,
}

impl Playbook {
    /// Whether the tag is a name or an address, by which customers form no groups.
    pub fn identifies(&self, tag: &Tag) -> bool {
        tag.personalises && tag.kind == TagKind::Text
            || [&self.tenant.phone_tag, &self.tenant.email_tag].into_iter().flatten().any(|id| *id == tag.id)
            || self
                .channels
                .values()
                .any(|channel| channel.to == Some(addresses::AddressSource::Tag(tag.number)))
    }

    #[inline]
    pub fn offer(&self, id: &str) -> Option<&Offer> {
        self.offer_ix(id).map(|ix| &self.offers[ix])
    }

    /// The journey, the step's id and the step that an [`experiments::step_key`] names.
    pub fn message_step(&self, key: &str) -> Option<(&Journey, &Name, &journeys::MessageStep)> {
        self.journeys.iter().find_map(|journey| {
            let step = journey.step(key.strip_prefix(&*journey.id)?.strip_prefix('/')?)?;
            let journeys::Action::Message(message) = &step.action else { return None };
            Some((&**journey, &step.id, message))
        })
    }

    /// Whether the playbook's files declare this offer, as opposed to an external catalogue.
    pub fn declares_offer(&self, id: &str) -> bool {
        self.offer(id).is_some() && !self.catalogue_offers.accepted.contains(id)
    }

    /// The index of the offer with this id.
    #[inline]
    pub fn offer_ix(&self, id: &str) -> Option<usize> {
        self.index.ids.find(&self.offers, id)
    }

    /// The id of an offer's use case. Unlike [`Offer::use_case`], it includes one that is fully rolled out.
    pub fn use_case_of(&self, offer: &Offer) -> Option<&Name> {
        self.results.use_case_of.get(&offer.id)
    }

    /// The channel's provider, if one is declared.
    #[inline]
    pub fn provider(&self, channel: &str) -> Option<&Name> {
        self.channels.get(channel)?.provider.as_ref()
    }

    /// The adapter of a channel, billing or a voucher pool; `None` if it does not send.
    #[inline]
    pub fn adapter(&self, channel: &str) -> Option<&Adapter> {
        match channel {
            channels::BILLING if self.billing.is_some() => self.billing.as_ref(),
            _ => match vouchers::voucher_pool_name(channel) {
                Some(pool) => self.vouchers.get(pool).map(|pool| &pool.adapter),
                None => self.channels.get(channel)?.adapter.as_ref(),
            },
        }
    }

    /// The adapters of all sending channels and of billing, by name.
    pub fn adapters(&self) -> impl Iterator<Item = (&str, &Adapter)> {
        let names = self.channels.keys().map(|name| &**name).filter(|name| *name != channels::BILLING);
        names.chain([channels::BILLING]).filter_map(|name| Some((name, self.adapter(name)?)))
    }

    /// Whether learning may read a tag.
    pub fn is_learnable(&self, tag: TagNumber) -> bool {
        self.tags.get(&tag).is_some_and(Tag::is_learnable)
    }

    /// Whether learning may read the purchases of a product. It may if the product is no offer, unless it is a retired one
    /// whose rules no longer compile.
    pub fn is_learnable_product(&self, product: &str) -> bool {
        self.offer(product)
            .map_or_else(|| !self.catalogue_offers.retired.contains(product), Offer::is_learnable)
    }

    /// The names available to a rule that is compiled later, such as a run's segment.
    pub fn scope(&self) -> rules::Scope<'_> {
        let mut scope =
            rules::Scope::from_tags(&self.dictionary, self.tags.values()).with_zone(self.tenant.zone.clone());
        self.audiences.iter().for_each(|(id, audience)| scope.add_audience(id, audience));
        scope
    }

    /// Whether a tag is the reserved one of a list audience.
    pub fn is_list_tag(&self, tag: TagNumber) -> bool {
        let list = self.dictionary.id(tag).and_then(|id| id.strip_prefix(audiences::TAG_PREFIX));
        list.and_then(|id| self.audiences.get(id)?.list_tag()).is_some()
    }

    /// The number that holds a tag's current value. It differs for an `int` that has become a `number`.
    pub fn current_number(&self, tag: TagNumber) -> TagNumber {
        self.widened_tags.get(&tag).copied().unwrap_or(tag)
    }

    /// A declared tag by its id.
    #[inline]
    pub fn tag(&self, id: &str) -> Option<&Tag> {
        self.tags.get(self.tag_numbers.get(id)?)
    }

    /// Whether a placeholder, such as `t.age`, has a value only with consent to profiling.
    pub fn is_profiling_placeholder(&self, name: &str) -> bool {
        name.strip_prefix("t.").and_then(|id| self.tag(id)).is_some_and(|tag| !tag.personalises)
    }

    /// The indices of the offers whose propensity comes from an imported model.
    pub fn offers_with_imported_model(&self) -> impl Iterator<Item = usize> {
        self.models.iter().filter_map(|model| self.offer_ix(model.offer.as_ref()?))
    }
}

/// The default weight of a prior: after this many impressions the estimate is halfway to the observed rate.
pub const STRENGTH_DEFAULT: f64 = 200.0;
