//! The syntax tree of a playbook, before name resolution.
//!
//! Its MessagePack encoding is the canonical form, which is independent of comments, file layout, source positions and the order
//! of unordered sections. Durations, rules and dates remain strings here.

mod shape;
mod keys;
mod fields;
pub mod extras;
mod channels;
pub mod http_channel;
pub mod journeys;
pub mod catalogues;
mod read;
mod read_policy;
#[cfg(test)]
mod schema_tests;

pub use extras::Extras;
pub use journeys::Journey;
pub use read::{UPDATE_OPERATIONS, read, read_files};
pub(crate) use read_policy::SHARED_TAG_PREFIX;

use crate::text::FilePosition;
use playbook::base::msgpack;
use playbook::base::sort::SharedSort;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;

/// Every key (`offers.kind`) and enumerated value (`offers.kind = survey`), with the version that introduced it.
pub fn declarations() -> Vec<(String, ClusterVersion)> {
    keys::PLAYBOOK.declarations("", ClusterVersion::V1)
}

/// A value with its source position. The position is not part of the canonical form.
#[derive(Clone, Debug, Default)]
pub struct Located<T> {
    /// The value.
    pub value: T,
    /// The position in the source file.
    pub at: FilePosition,
}

/// A string with its source position.
pub type Text = Located<String>;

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
    pub offers: Vec<Offer>,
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
    /// Since `ClusterVersion::V2`. `None` for edition 1, whose ids predate the key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edition: Option<Located<i64>>,
    /// Since `ClusterVersion::V2`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub campaign_approvals: Option<Located<i64>>,
    /// Since `ClusterVersion::V4`. The rows of their tables are among `offers`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub catalogues: Vec<catalogues::Catalogue>,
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
        self.offers.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.catalogues.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.caps.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.calendar.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
        self.pauses.shared_sort_by(|a, b| a.id.value.cmp(&b.id.value));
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
    }
}

macro_rules! sections {
    ($($(#[doc = $doc:literal])* $name:ident { $($(#[$attribute:meta])* $field:ident: $type:ty,)* })*) => {$(
        $(#[doc = $doc])*
        #[derive(Clone, Debug, Default, Serialize, Deserialize)]
        #[allow(missing_docs, reason = "the fields are the keys of the playbook, described in its reference")]
        pub struct $name { $($(#[$attribute])* pub $field: $type,)* }
    )*};
}

use sections;

sections! {
    /// `tenant`
    Tenant {
        zone: Option<Text>, currency: Option<Text>, zone_tag: Option<Text>, bill_day_tag: Option<Text>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        import_zone: Option<Text>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        name: Option<Text>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        country: Option<Text>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        phone_tag: Option<Text>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        email_tag: Option<Text>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        links_url: Option<Text>,
    }
    /// One of `tags`
    Tag {
        id: Text, kind: Text, values: Vec<Text>, max_age: Option<Text>, private: bool, text: Option<Text>,
        reason: Option<Text>, translations: Option<BTreeMap<String, TranslatedTagTexts>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        basis: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        consent: Option<Text>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        purposes: Vec<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        money: Option<Located<bool>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        range: Option<Located<[f64; 2]>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        group: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        owner_team: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        learn: Option<Located<bool>>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        personalises: Option<Located<bool>>,
    }
    /// One of `models`
    Model {
        id: Text, offer: Option<Text>, since: Option<Text>, inputs: Vec<Text>, base: Option<Located<f64>>,
        sigmoid: Option<Located<f64>>, bits: Option<Located<i64>>, trees: Vec<Text>,
    }
    /// A tag's display name and reason in another language
    TranslatedTagTexts { text: Option<Text>, reason: Option<Text>, }
    /// One of `events`
    Event { id: Text, data: BTreeMap<String, Text>, updates: Vec<Update>, }
    /// One of an event's `updates`; `changes` holds operations such as `set` and `sum`, and `terms` their parameters
    Update {
        tag: Option<Text>, changes: BTreeMap<String, Text>, terms: BTreeMap<String, Text>, at: Vec<Text>,
        when: Option<Text>,
        #[serde(rename = "place")] position: Located<()>,
    }
    /// One of `offers`
    Offer {
        id: Text, title: Option<Text>, owner: Option<Text>, family: Option<Text>, group: Option<Text>,
        kind: Option<Text>, purpose: Option<Text>, campaign: Option<Text>, valid_from: Option<Text>,
        valid_to: Option<Text>, price: Option<Located<f64>>, value: BTreeMap<String, Text>,
        prior: BTreeMap<String, Located<f64>>, affinity: Vec<Affinity>, lever: Option<Located<f64>>,
        eligible: Option<Text>, applicable: Option<Text>, suitable: Option<Text>, channels: Vec<Text>,
        content: BTreeMap<String, Located<Value>>, extras: Option<Box<Extras>>,
    }
    /// One of an offer's `affinity`; with `bought`, its `tag` is empty
    Affinity {
        tag: Text, weight: Located<f64>, center: Option<Located<f64>>, scale: Option<Located<f64>>,
        mean: Option<Located<f64>>, equals: Option<Located<Value>>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        bought: Option<Text>,
    }
    /// One of `context_weights`
    ContextWeight {
        when: Text, group: Option<Text>, family: Option<Text>, offer: Option<Text>, weight: Located<f64>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        first: Option<Located<bool>>,
    }
    /// One of `caps`
    Cap {
        id: Text, matches: Text, subject: Option<Text>, limit: Located<i64>, calendar: Option<Text>,
        rolling: Option<Text>, counts: Option<Text>, reserve: Option<Located<f64>>,
    }
    /// One of `suppress`
    Suppress {
        on: Text, by: Option<Text>, count: Option<Located<i64>>, within: Option<Text>, scope: Text, channels: Vec<Text>, then: Text,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")] matches: Option<Text>,
    }
    /// One of `quiet_hours`
    QuietHours {
        matches: Text, local: Vec<Text>, days: Vec<Text>, holidays: Vec<Text>, on_hit: Option<Text>,
        expire: Option<Text>,
    }
    /// One of `calendar`
    CalendarEntry { id: Text, segment: Option<Text>, from: Text, to: Text, exclusive: bool, }
    /// One of `holdouts`
    Holdout { id: Text, share: Located<f64>, salt: Text,
        /// Omitted from the canonical form when unset, to keep playbook ids stable.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        matches: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        use_case: Option<Text>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        adjust_by: Option<Text>,
    }
    /// One of `texts`; its content is keyed by channel, like an offer's
    SharedText { id: Text, content: BTreeMap<String, Located<Value>>, }
    /// One of `layouts`
    Layout {
        id: Text, html: Option<Text>, logo: Option<Text>, footer: Option<Text>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        color: Option<Text>,
    }
    /// One of `use_cases`
    UseCase { id: Text, stage: Text, share: Option<Located<f64>>,
        /// Omitted from the canonical form when empty, to keep playbook ids stable.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        tags: Vec<Text>,
    }
    /// One of `aliases`
    Alias { kind: Text, country: Option<Text>, }
    /// One of `orders`
    Order { id: Text,
        /// Omitted from the canonical form when unset, as in voucher orders.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        to: Option<Text>,
        /// Omitted from the canonical form when unset.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        voucher: Option<Text>,
        data: BTreeMap<String, Text>, done_when: Option<Text>, report_within: Option<Text>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        cost: Option<Text>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        limit: Option<OrderLimit>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        budget: Option<OrderBudget>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        recheck: Option<Located<bool>>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        release_on_failure: Option<Located<bool>>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        on_done: Option<Box<OrderText>>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        on_failed: Option<Box<OrderText>>,
    }
    /// `on_done` or `on_failed` of an order or an offer. Since `ClusterVersion::V3`
    OrderText { channel: Text, content: Located<Value>, variants: Vec<journeys::Translation>, }
    /// An order's `limit`. Since `ClusterVersion::V2`
    OrderLimit { count: Located<i64>, calendar: Option<Text>, rolling: Option<Text>, }
    /// An order's `budget`. Since `ClusterVersion::V2`
    OrderBudget { amount: Located<f64>, calendar: Option<Text>, }
    /// One of `blocklists`
    Blocklist { id: Text, kind: Text, country: Option<Text>, channels: Vec<Text>, purposes: Vec<Text>, max_age: Option<Text>, }
    /// One of `vouchers`
    Voucher { id: Text, warn_below: Option<Located<i64>>, }
    /// One of `experiments`
    Experiment { id: Text, salt: Text, ramp: Option<Located<f64>>, enabled: Option<Located<bool>>, arms: Vec<ExperimentArm>,
        /// This and the following fields are omitted from the canonical form when unset, to keep playbook ids stable.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        share: Option<Located<f64>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        hypothesis: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        kpi: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        until: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        segment: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        contacts_max: Option<Located<i64>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        budget: Option<Located<f64>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        stop: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        measure: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        margin: Option<Located<f64>>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        guardrails: Vec<Text>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        adjust_by: Option<Text>,
    }
    /// One of `segments`
    Segment { id: Text, matches: Text, }
    /// One of `audiences`
    Audience {
        id: Text, matches: Option<Text>, list: bool,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        title: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        archived: Option<Located<bool>>,
    }
    /// One of `outcomes`
    Outcome {
        id: Text, on: Text, when: Option<Text>, amount: Option<Text>, within: Option<Text>, better: Option<Text>,
        score: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        worth: Option<Text>,
    }
    /// One of an experiment's `arms`
    ExperimentArm { id: Text, share: Located<f64>, explore: Option<Located<f64>>, list: Vec<Text>,
        /// Omitted from the canonical form when empty, to keep playbook ids stable.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        levers: Vec<ArmLever>,
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        content: BTreeMap<String, Located<Value>>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        variants: Vec<ArmTranslation>,
    }
    /// One of an arm's `variants`
    ArmTranslation { language: Text, content: BTreeMap<String, Located<Value>>, }
    /// One of an arm's `levers`
    ArmLever { lever: Located<f64>, group: Option<Text>, family: Option<Text>, offer: Option<Text>, }
    /// One of `price_plans`
    PricePlan { id: Text, unit: Text, volume: PlanQuantity, price: PlanQuantity, lasts: Text, accept_within: Option<Text>, }
    /// `volume` or `price` of a price plan
    PlanQuantity {
        formula: Text, step: Option<Located<f64>>, round: Option<Text>, min: Option<Located<f64>>,
        max: Option<Located<f64>>, outside: Option<Text>,
    }
    /// `explore`
    Explore { start: Located<f64>, steady: Located<f64>, ramp: Text, }
    /// `lifecycle`
    LifeCycle { tag: Text, stages: Vec<Text>, moves: Vec<Move>, }
    /// One of the life cycle's `moves`
    Move { from: Vec<Text>, to: Text, on: Option<Text>, when: Option<Text>, }
    /// One of `pauses`
    Pause { id: Text, when: Text, purposes: Vec<Text>, }
    /// One of `fences`
    Fence { id: Text, lat: Located<f64>, lon: Located<f64>, radius_m: Located<f64>, group: Option<Text>, }
    /// One of `channels`
    Channel { kind: Text, url: Option<Text>,
        /// This and the following fields are omitted from the canonical form when unset, to keep playbook ids stable.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        provider: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        to: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        to_alias: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        path: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        brokers: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        topic: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        tls: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        user: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        mechanism: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        timeout: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        in_flight: Option<Located<i64>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        retry_first: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        retry_most: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        give_up_after: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        rate: Option<Located<i64>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        cost: Option<Located<f64>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        sms: Option<Located<bool>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        delivery: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        connections: Option<Located<i64>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        bounces_max: Option<Located<f64>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        http: Option<http_channel::HttpKeys>,
        /// The keys of the kinds `smpp` and `smtp`.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        server: BTreeMap<String, Text>,
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        tlvs: BTreeMap<String, Text>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        columns: Vec<Text>,
        /// By language, and under `default`. Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        footer: BTreeMap<String, Text>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        question_gap: Option<Text>,
        /// The login to Kafka. That of the kind `http` is in `http`. Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        auth: Option<http_channel::TextMap>,
    }
    /// One of `sources`
    EventSource {
        id: Text, kind: Text, brokers: Option<Text>, topic: Option<Text>, group: Option<Text>,
        mapping: Option<RecordMapping>, dead_letter: Option<Text>, user: Option<Text>, mechanism: Option<Text>,
        tls: Option<Located<bool>>,
        /// The keys that only a folder has.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        folder: BTreeMap<String, Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        unknown_subjects: Option<Text>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        rows: Option<Text>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        when: Option<Text>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        schema_registry: Option<Text>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        auth: Option<http_channel::TextMap>,
    }
    /// The `mapping` of a source; `data` is a field, or a map of fields
    RecordMapping {
        kind: Option<Text>, types: BTreeMap<String, Text>, customer: Option<Text>, id: Option<Text>, time: Option<Text>,
        source: Option<Text>, data: Option<Located<Value>>,
        /// The keys that only an import mapping has.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        table: BTreeMap<String, Located<Value>>,
    }
    /// One of `feeds`; `way` holds the transport settings, which it shares with channels
    Feed { id: Text, types: Vec<Text>, way: Channel,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        parallel: Option<Located<bool>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        every: Option<Text>,
    }
    /// `web`
    Web { events: Vec<Text>, tags: Vec<Text>, }
    /// `off_limits`
    OffLimits { matches: Option<Text>, lasts: Text, engaged_for: Option<Text>, }
    /// `best_hour`
    BestHour { matches: Text, looks_min: Option<Located<i64>>, within: Option<Text>, otherwise: Option<Located<i64>>, }
    /// The keywords of one language in `replies`
    Replies { stop: Vec<Text>, yes: Vec<Text>, no: Vec<Text>,
        /// Omitted from the canonical form when empty, to keep playbook ids stable.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        start: Vec<Text>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        refused: Option<Text>,
    }
    /// `preferred_channel`
    PreferredChannel { tag: Option<Text>, order: Vec<Text>, }
}
