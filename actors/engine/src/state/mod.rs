//! The state of one customer: its encoding, time-dependent updates and merging.
//!
//! For commands, see [`crate::turn`]; for the scheduling of turns, see `actors::serving`.
//!
//! * Sections that grow with age are binary records; a new field goes last (ADR 1): `encoding/records.rs`.
//! * Memberships and contact kinds are decoded one by one (ADR 1): `encoding/records/lazy_list.rs`.

pub mod journey;
pub mod fact;
pub mod schedule;
pub mod dedupe;
pub mod section;
pub mod snapshot;
pub(crate) mod revision;
pub(crate) mod area;

/// The sections that [`crate::profile`] changes.
pub mod profile {
    pub mod tags;
    pub(crate) mod derived_tags;
    pub(crate) mod lifecycle;
    pub(crate) mod round_moves;
    pub mod consent;
    pub mod retirements;
    pub(crate) mod identity;
    pub mod alias;
    pub(crate) mod merges;
    pub mod holdings;
    pub mod order_lines;
    pub mod purchases;
    pub mod ownership_times;
}

/// The sections that [`crate::policy`] changes.
pub mod policy {
    pub mod contact_history;
    pub mod contact_state;
    pub mod suppression;
    pub mod overrides;
    pub mod past_responses;
    pub mod first_places;
    pub mod future_contacts;
}

/// The sections that [`crate::offers`] changes.
pub mod offers {
    pub mod recommendations;
    pub mod plans;
    pub mod targets;
    pub mod promises;
}

/// The sections that [`crate::measurement`] changes.
pub mod measurement {
    pub(crate) mod exposure;
    pub(crate) mod hours;
    pub mod experiments;
    pub mod frozen_rows;
    pub mod results;
}

/// The sections that [`crate::sending`] changes.
pub mod sending {
    pub mod outbox;
    pub(crate) mod attempts;
    pub mod not_sent_code;
    pub mod wait;
    pub mod wait_text;
    pub mod parking;
    pub mod addresses;
    pub mod trace;
    pub mod feedback;
}

/// The sections that [`crate::orders`] changes.
pub mod orders {
    pub mod order;
    pub mod billing;
    pub mod sales;
}

/// Encodings that several sections share.
pub(crate) mod encoding {
    pub(crate) mod packed;
    pub(crate) mod packed_msgpack;
    pub(crate) mod log_chain;
    pub(crate) mod compact;
    pub(crate) mod records;
}

// The types that most areas use.
pub(crate) use dedupe::{FingerprintMatch, IdHash};
pub(crate) use encoding::compact::Input;
pub(crate) use encoding::records::Records;
pub(crate) use fact::{Fact, FactFields, FactKind};
pub(crate) use journey::{JourneyInstance, Journeys};
pub(crate) use measurement::results::ReportOutcome;
pub(crate) use offers::plans::{LedgerEntry, PlanTerms, Plans};
pub(crate) use offers::recommendations::{AddedValue, PresentedOffer, PresentedPrice, TopRecommendation};
pub(crate) use offers::targets::Target;
pub(crate) use orders::order::{JourneyRef, Order, OrderState};
pub(crate) use orders::sales::{AcceptedTerms, OrderBound, Sale};
pub(crate) use policy::contact_history::{
    Charge, Contact, ContactEntry, ContactHistory, ReceiptEffect, Reservation, Unit,
};
pub(crate) use policy::contact_state::ContactState;
pub(crate) use policy::overrides::Override;
pub(crate) use policy::suppression::{Refusals, ResponseSubject, SuppressionInput};
pub(crate) use profile::derived_tags::LocalNow;
pub(crate) use profile::merges::MergeStage;
pub(crate) use profile::tags::TagWrite;
pub(crate) use revision::Revision;
pub(crate) use section::Section;
pub(crate) use sending::addresses::UsedAddresses;
pub(crate) use sending::attempts::{Attempts, Retried};
pub(crate) use sending::not_sent_code::NotSentCode;
pub(crate) use sending::outbox::drafts::MessageStepRef;
pub(crate) use sending::outbox::{
    Deferral, DeferredRequest, DeliveryState, OpenResponseWindow, OutboundContent, Outbox, UnsentMessage,
    WaitingMessage,
};
pub(crate) use sending::trace::TraceEvent;
pub(crate) use sending::wait::{AttemptStatus, Wait, WaitReason};

pub use crate::state::profile::identity::ANONYMOUS_IDS_MAX;

use crate::state::encoding::log_chain;
use crate::state::measurement::exposure::InboundImpressions;
use crate::state::measurement::frozen_rows::FrozenRows;
use crate::state::measurement::hours::EngagementHours;
use crate::state::measurement::results::ExperimentsWithResults;
use crate::state::offers::promises::Promises;
use crate::state::offers::recommendations::TopRecommendations;
use crate::state::offers::targets;
use crate::state::orders::order::{BillingWithOrders, Orders};
use crate::state::policy::first_places::FirstPlaces;
use crate::state::policy::future_contacts::FutureContacts;
use crate::state::policy::overrides::Overrides;
use crate::state::policy::past_responses::PastResponses;
use crate::state::profile::consent::Consents;
use crate::state::profile::derived_tags::Derivations;
use crate::state::profile::derived_tags::calendar::Calendar;
use crate::state::profile::holdings::Holdings;
use crate::state::profile::identity::Identity;
use crate::state::profile::lifecycle::{StageHistory, StageUpdate};
use crate::state::profile::order_lines::OrderLines;
use crate::state::profile::ownership_times::OwnershipTimes;
use crate::state::profile::purchases::Purchases;
use crate::state::profile::retirements;
use crate::state::profile::round_moves::RoundMoves;
use crate::state::profile::tags::TagVector;
use crate::state::sending::addresses;
use crate::state::sending::feedback::Feedback;
use crate::state::sending::outbox::drafts::OutboxWithDrafts;
use dedupe::RecentIds;
use journey::ChangedTags;
use playbook::audiences::NOT_A_MEMBER;
use playbook::base::arithmetic::Arithmetic;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::LinkState;
use playbook::base::limits::{CLOCK_STEP_MS_MAX, CONTACT_RETENTION_MS_MIN, CONTACT_TTL_MS};
use playbook::base::zones::find_zone;
use playbook::contact_rules::CapWindow;
use playbook::{Derived, Name, Playbook, Tag, TagNumber, TagValue, Timestamp};
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

/// The complete state of one customer.
#[derive(Clone, Debug, PartialEq)]
pub struct Customer {
    pub(crate) id: CustomerId,
    pub tags: Section<TagVector>,
    /// The aggregation state behind derived tags.
    pub derivations: Section<Derivations>,
    pub consents: Section<Consents>,
    pub contacts: Section<ContactHistory>,
    pub refusals: Section<Records<Refusals>>,
    /// Products owned, until they are converted to `holdings`.
    pub products: Section<BTreeSet<Name>>,
    /// Recently received ids, for deduplication.
    pub recent: Section<RecentIds>,
    /// Current top recommendations and presented offers.
    pub recommendations: Section<TopRecommendations>,
    /// Number of decisions so far; makes decision ids unique.
    pub decision_count: Section<u64>,
    /// Agents' feedback on offers.
    pub feedback: Section<Feedback>,
    /// Life-cycle stage transitions.
    pub lifecycle: Section<StageHistory>,
    /// The day (since 1970, UTC) on which expired data was last removed.
    pub swept_on: Section<i64>,
    /// Other ids of the same customer.
    pub identity: Section<Identity>,
    /// Inbound impressions of top recommendations.
    pub impressions: Section<InboundImpressions>,
    /// Price plans presented and issued.
    pub plans: Section<Records<Plans>>,
    pub outbox: Section<OutboxWithDrafts>,
    /// Unacknowledged billing events, and orders to other systems.
    pub billing: Section<BillingWithOrders>,
    /// Experiment outcomes and report memberships.
    pub experiments: Section<ExperimentsWithResults>,
    pub overrides: Section<Overrides>,
    /// Running and past journeys.
    pub journeys: Section<Journeys>,
    /// Engagement counts by hour of the day.
    pub hours: Section<EngagementHours>,
    /// The addresses that messages went to.
    pub addresses: Section<addresses::UsedAddresses>,
    /// Progress towards offers that are accepted through events.
    pub targets: Section<targets::Targets>,
    /// The base against which the next logged decision is delta-encoded.
    pub(crate) log_chain: Section<log_chain::LogChain>,
    pub retirements: Section<retirements::Retirements>,
    /// The latest products bought, until they are converted to `holdings`.
    pub purchases: Section<Purchases>,
    /// Imported responses, for training.
    pub past_responses: Section<PastResponses>,
    pub ownership_times: Section<OwnershipTimes>,
    pub first_places: Section<FirstPlaces>,
    pub future_contacts: Section<FutureContacts>,
    pub holdings: Section<Holdings>,
    /// The imported rows behind the holdings.
    pub order_lines: Section<Records<OrderLines>>,
    /// The recent moves of daily rounds. Since `ClusterVersion::V7`.
    pub round_moves: Section<RoundMoves>,
    /// The rewards of the targets. Since `ClusterVersion::V7`.
    pub promises: Section<Promises>,
    /// The training rows of predictions, if the customer is in their sample. Since `ClusterVersion::V7`.
    pub frozen_rows: Section<FrozenRows>,
    /// This turn's moves between stages, until they are reported. Not stored.
    pub(crate) stage_updates: Vec<StageUpdate>,
    /// Changes in this turn that may trigger journeys. Not stored.
    pub(crate) pending_changes: ChangedTags,
    /// What this turn has set, if the customer has merges. Not stored.
    pub(crate) set_tags: Vec<profile::merges::SetTag>,
    /// For rules and for tags that are summed when read. Not stored; a replay sets that of its revision.
    pub(crate) arithmetic: Arithmetic,
    /// The tags that learned weights read. Not stored; set only during a turn.
    pub(crate) learned_tags: Option<Arc<HashSet<playbook::TagNumber>>>,
}

impl Customer {
    pub fn id(&self) -> &str {
        self.id.as_str()
    }

    pub fn customer_id(&self) -> &CustomerId {
        &self.id
    }

    /// All ids of the customer, its own first. Excludes aliases that are being removed.
    pub fn ids(&self) -> impl Iterator<Item = CustomerId> + '_ {
        let links = self.identity.links(&self.id).filter(|link| link.state != LinkState::Ending);
        std::iter::once(self.id.clone()).chain(links.map(|link| link.alias))
    }

    /// The tag's value if rules may use it: declared, present, not stale, and with a valid lawful basis.
    pub fn fresh_tag(&self, number: TagNumber, playbook: &Playbook, now: Timestamp) -> Option<&TagValue> {
        let Some(tag) = playbook.tags.get(&number) else { return self.list_tag(number, playbook) };
        self.declared_tag(tag, now)
    }

    /// Like [`Customer::fresh_tag`], for a caller that already has the tag's declaration.
    #[inline]
    pub(crate) fn declared_tag(&self, tag: &playbook::Tag, now: Timestamp) -> Option<&TagValue> {
        let entry = self.tags.get(tag.number)?;
        (!is_stale(tag.age_max_ms, entry.as_of, now) && self.may_use(tag, now)).then_some(&entry.value)
    }

    /// Whether a monthly tag covers a month without events, which may mean either no usage or missing data.
    pub fn has_empty_month(&self, number: TagNumber, playbook: &Playbook, now: Timestamp) -> bool {
        let derived = playbook.tags.get(&number).and_then(|tag| tag.derived.as_ref());
        derived.is_some_and(|derived| {
            matches!(derived, Derived::Months(_))
                && self.derivations.has_empty_month(number, derived, &self.local_now(playbook, now))
        })
    }

    /// Orders to other systems.
    pub fn orders(&self) -> &Orders {
        &self.billing.orders
    }

    /// Whether the reports alone make an owner. Decisions ask [`Customer::owns`], which knows plans and tags.
    pub(crate) fn is_reported_owner(&self, product: &str, now: Timestamp) -> bool {
        self.holdings.owns(product, now) || self.products.contains(product)
    }

    /// Sorted.
    pub(crate) fn reported_products(&self, now: Timestamp) -> impl Iterator<Item = &Name> {
        self.holdings.owned(now).chain(self.products.iter())
    }

    /// The latest products bought, owned or not.
    pub fn latest_purchases(&self) -> &Purchases {
        if self.holdings.is_empty() { &self.purchases } else { self.holdings.purchases() }
    }

    /// The zone of the customer's calendar: the customer's own, else the tenant's.
    pub fn zone(&self, playbook: &Playbook, now: Timestamp) -> jiff::tz::TimeZone {
        let zone_tag = playbook.tenant.zone_tag.and_then(|number| self.fresh_tag(number, playbook, now));
        let zone = match zone_tag {
            Some(TagValue::Text(name)) => find_zone(name),
            _ => None,
        };
        zone.unwrap_or_else(|| playbook.tenant.zone.clone())
    }

    /// `now` with the customer's calendar, which is looked up only if a derived tag needs it.
    pub(crate) fn local_now(&self, playbook: &Playbook, now: Timestamp) -> LocalNow {
        if !playbook.has_calendar_tags {
            return LocalNow { now, calendar: Calendar::default(), arithmetic: self.arithmetic };
        }
        LocalNow { now, calendar: self.calendar(playbook, now), arithmetic: self.arithmetic }
    }

    /// The customer's zone and billing day.
    pub(crate) fn calendar(&self, playbook: &Playbook, now: Timestamp) -> Calendar {
        let bill_day = playbook.tenant.bill_day_tag.and_then(|number| self.fresh_tag(number, playbook, now));
        let bill_day = match bill_day {
            Some(TagValue::Int(day)) => (*day).clamp(1, 31) as i8,
            _ => 1,
        };
        Calendar { zone: self.zone(playbook, now), bill_day }
    }

    /// The number of the list's last load that included the customer, or `None` for a non-member.
    pub fn membership_load(&self, tag: TagNumber) -> Option<i64> {
        self.list_load(tag).filter(|load| *load > 0)
    }

    /// A list's tag as stored: negative while the customer is only staged.
    pub fn list_load(&self, tag: TagNumber) -> Option<i64> {
        match self.tags.get(tag)?.value {
            TagValue::Int(load) => Some(load),
            _ => None,
        }
    }

    /// A list's tag as rules read it. It is never missing, so membership is unknown only where tags may not be read.
    pub(crate) fn list_tag(&self, tag: TagNumber, playbook: &Playbook) -> Option<&TagValue> {
        let entry = self.membership_load(tag).and_then(|_| self.tags.get(tag));
        playbook.is_list_tag(tag).then(|| entry.map_or(&NOT_A_MEMBER, |entry| &entry.value))
    }

    /// Whether the tag currently has its lawful basis.
    pub fn may_use(&self, tag: &Tag, now: Timestamp) -> bool {
        let consent = tag.basis.as_deref().and_then(|basis| basis.consent.as_deref());
        consent.is_none_or(|purpose| self.consents.permits_use(purpose, now))
    }
}

/// Whether a value is too old to be used. A stale tag is a missing tag.
pub fn is_stale(age_max_ms: Option<i64>, as_of: Timestamp, now: Timestamp) -> bool {
    age_max_ms.is_some_and(|age_max_ms| now.since_ms(as_of) > age_max_ms)
}

/// Contact retention: the longest cap window or off-limits period.
pub(crate) fn contact_retention_ms(playbook: &Playbook) -> i64 {
    let windows = playbook.caps.iter().map(|cap| match cap.window {
        CapWindow::Rolling { length_ms } => window_retention_ms(length_ms),
        CapWindow::Calendar(_) | CapWindow::Lifetime => CONTACT_RETENTION_MS_MIN,
    });
    let off_limits =
        playbook.off_limits.iter().map(|rule| window_retention_ms(rule.duration_ms.max(rule.engaged_for_ms)));
    windows.chain(off_limits).max().unwrap_or(0).max(CONTACT_RETENTION_MS_MIN)
}

/// Contact retention for a window of this length, allowing for late sending and clock steps.
pub(crate) fn window_retention_ms(length_ms: i64) -> i64 {
    length_ms.saturating_add(CONTACT_TTL_MS + CLOCK_STEP_MS_MAX)
}
