//! Holds: sending pauses for everything, or for a channel, campaign, offer or journey. A hold can also stop an experiment, which
//! decisions then ignore.
//!
//! An ordinary hold affects outbound messages only, not inbound decisions or billing events. The node distributes holds. For held
//! messages, see `engine::sending::send_and_retry`. A *stop* takes an offer out of all decisions; see `engine::offers::stops`.

use crate::base::held_customers::HeldCustomers;
use crate::base::msgpack;
use crate::base::timestamp::{MINUTE_MS, Timestamp};
use crate::base::unreadable::Unreadable;
use crate::base::value::Name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum concurrent stops, and separately the maximum of other holds that operators set on single targets.
pub const HOLDS_MAX: usize = 256;
/// Maximum interval at which a held message is rechecked, before up to 25 % jitter.
const RECHECK_AFTER_MS_MAX: i64 = 5 * MINUTE_MS;
/// Minimum recheck interval.
const RECHECK_AFTER_MS_MIN: i64 = 1_000;

crate::string_enum! {
    /// The kind of target that a hold stops.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum HoldScope {
        /// Every message.
        All = "all",
        /// All messages on a channel.
        Channel = "channel",
        /// Offers of a campaign.
        Campaign = "campaign",
        Offer = "offer",
        /// Messages and offers of a journey.
        Journey = "journey",
        /// A campaign run, its waiting messages, and those of the journey that it has entered customers into.
        Run = "run",
        /// An offer in every channel, with its acceptances and orders. Since `ClusterVersion::V6`.
        Stop = "stop",
    }
}

/// The stored form of [`HoldCause::Refusals`].
const REFUSALS_AUTHOR: &str = "refusals";

/// Why a hold was set, which decides what it stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HoldCause {
    Operator,
    /// Limits a global hold to messages that need consent. The subject names the import.
    ConsentImport,
    /// Stops the experiment that the subject names, and no sending. Its scope is [`HoldScope::Journey`].
    Experiment,
    /// A restore or `start_paused`. Unlike other holds it stops orders, vouchers and billing too.
    Recovery,
    /// The gateway has refused a run's last messages.
    Refusals,
}

/// A sending pause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    pub scope: HoldScope,
    /// The target's id. Empty for [`HoldScope::All`], unless a consent import has set it.
    pub subject: Name,
    pub reason: Name,
    /// The user or system that set the hold.
    pub by: Name,
    pub at: Timestamp,
    // These three are the stored form of the cause.
    #[serde(default, skip_serializing_if = "is_false")]
    of_marketing: bool,
    #[serde(default, skip_serializing_if = "is_false")]
    of_experiment: bool,
    #[serde(default, skip_serializing_if = "is_false")]
    of_recovery: bool,
    /// Also stops the orders in its scope.
    #[serde(default, skip_serializing_if = "is_false")]
    pub stops_orders: bool,
}

fn is_false(flag: &bool) -> bool {
    !flag
}

impl Hold {
    /// An ordinary hold, which stops only messages.
    pub fn new(scope: HoldScope, subject: &str, by: &str, reason: &str, at: Timestamp) -> Hold {
        Hold {
            scope,
            subject: subject.into(),
            reason: reason.into(),
            by: by.into(),
            at,
            of_marketing: false,
            of_experiment: false,
            of_recovery: false,
            stops_orders: false,
        }
    }

    #[must_use]
    pub fn with_cause(self, cause: HoldCause) -> Hold {
        Hold {
            by: if cause == HoldCause::Refusals { REFUSALS_AUTHOR.into() } else { self.by },
            of_marketing: cause == HoldCause::ConsentImport,
            of_experiment: cause == HoldCause::Experiment,
            of_recovery: cause == HoldCause::Recovery,
            ..self
        }
    }

    #[must_use]
    pub fn with_orders(self, stops_orders: bool) -> Hold {
        Hold { stops_orders, ..self }
    }

    #[inline]
    pub fn cause(&self) -> HoldCause {
        match self {
            Hold { of_marketing: true, .. } => HoldCause::ConsentImport,
            Hold { of_experiment: true, .. } => HoldCause::Experiment,
            Hold { of_recovery: true, .. } => HoldCause::Recovery,
            Hold { scope: HoldScope::Run, by, .. } if **by == *REFUSALS_AUTHOR => HoldCause::Refusals,
            _ => HoldCause::Operator,
        }
    }

    /// Identifies the target, which can have only one hold.
    pub fn id(&self) -> String {
        match self.scope {
            HoldScope::All if self.cause() != HoldCause::ConsentImport => self.scope_name().to_owned(),
            _ => format!("{}:{}", self.scope_name(), self.subject),
        }
    }

    /// The hold's scope as named in the API.
    #[inline]
    pub fn scope_name(&self) -> &'static str {
        match self.cause() {
            HoldCause::ConsentImport => "marketing",
            HoldCause::Experiment => "experiment",
            _ => self.scope.as_str(),
        }
    }

    /// A readable summary of the target, author and reason.
    pub fn description(&self) -> String {
        format!("{} is held by {}: {}", self.id(), self.by, self.reason)
    }

    /// When to recheck a held message: after a quarter of the hold's age, so that sending resumes soon after a short hold and a
    /// long one is cheap. `key` seeds the jitter.
    pub fn next_check_at(&self, key: &str, now: Timestamp) -> Timestamp {
        let after_ms = (now.since_ms(self.at) / 4).clamp(RECHECK_AFTER_MS_MIN, RECHECK_AFTER_MS_MAX);
        let hash = xxhash_rust::xxh3::xxh3_64_with_seed(key.as_bytes(), now.ms() as u64);
        now.plus_ms(after_ms + (hash % (after_ms as u64 / 4 + 1)) as i64)
    }

    #[inline]
    fn stops(&self, message: &HoldAttributes) -> bool {
        match self.scope {
            _ if self.cause() == HoldCause::Experiment => false,
            HoldScope::All => self.cause() != HoldCause::ConsentImport || message.needs_consent,
            HoldScope::Channel => message.channel == self.subject,
            HoldScope::Campaign => message.campaign.as_ref() == Some(&self.subject),
            HoldScope::Offer | HoldScope::Stop => message.offer.as_ref() == Some(&self.subject),
            HoldScope::Journey => message.journeys.contains(&self.subject),
            HoldScope::Run => message.run.as_ref().or(message.entered_by.as_ref()) == Some(&self.subject),
        }
    }

    /// Whether it counts against a limit. The others protect customers when nobody is watching, or are the last resort.
    fn is_limited(&self) -> bool {
        self.cause() == HoldCause::Operator && self.scope != HoldScope::All
    }
}

/// The attributes of a message that holds match on.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct HoldAttributes {
    pub channel: Name,
    /// The message's offer, if any.
    pub offer: Option<Name>,
    /// The offer's campaign.
    pub campaign: Option<Name>,
    /// The journeys that send the message.
    pub journeys: Vec<Name>,
    /// The campaign run that produced the message.
    pub run: Option<Name>,
    /// Whether the message's purpose needs consent.
    pub needs_consent: bool,
    /// The customer's hashes in [`HeldCustomers`]. If empty, matches any customer.
    pub customer: Vec<u64>,
    /// The campaign run that entered the customer into the sending journey. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entered_by: Option<Name>,
}

impl HoldAttributes {
    /// The attributes shared by all messages on a channel.
    pub fn for_channel(channel: &Name) -> Self {
        HoldAttributes { channel: Name::clone(channel), ..HoldAttributes::default() }
    }
}

/// When a campaign run stops sending.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunDeadline {
    /// The time from which the run's deferred requests are cancelled.
    pub at: Timestamp,
    /// Set if already decided messages are cancelled too. The hold blocks their dispatch until the customer's next turn cancels them.
    pub cancellation: Option<Hold>,
    /// If a run has two deadlines, the higher revision wins.
    pub revision: u64,
}

/// Deadlines by run name.
pub type RunDeadlines = BTreeMap<Name, RunDeadline>;

/// When each offer's last stop was released.
pub type ReleasedStops = BTreeMap<Name, Timestamp>;

/// What an offer said when it was last stopped. Since `ClusterVersion::V7`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoppedTerms {
    /// See `Offer::terms_digest`.
    pub digest: u64,
    /// Until when the offer may have been presented with other terms.
    pub void_until: Option<Timestamp>,
}

impl StoppedTerms {
    /// `earlier` are the terms at the offer's previous stop, which ended at `released_at`.
    pub fn new(digest: u64, earlier: Option<&StoppedTerms>, released_at: Option<Timestamp>) -> Self {
        let void_until = earlier
            .and_then(|earlier| if earlier.digest == digest { earlier.void_until } else { released_at });
        StoppedTerms { digest, void_until }
    }
}

/// By offer.
pub type TermsAtStops = BTreeMap<Name, StoppedTerms>;

/// All active holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Holds {
    all: Vec<Hold>,
    /// The customers to whom each hold is limited, by hold id, if this node has received them. Not persisted: without an entry a
    /// hold applies to everybody.
    #[serde(skip)]
    customer_filters: BTreeMap<String, Arc<HeldCustomers>>,
    /// Distributed with the holds, and never listed or logged with them.
    #[serde(skip)]
    deadlines: Option<Arc<RunDeadlines>>,
    /// Distributed like the deadlines.
    #[serde(skip)]
    released_stops: Option<Arc<ReleasedStops>>,
    #[serde(skip)]
    stopped_terms: Option<Arc<TermsAtStops>>,
}

impl Holds {
    #[inline]
    pub fn new(holds: Vec<Hold>) -> Self {
        Holds { all: holds, ..Holds::default() }
    }

    #[must_use]
    pub fn with_deadlines(self, deadlines: RunDeadlines) -> Self {
        Holds { deadlines: (!deadlines.is_empty()).then(|| Arc::new(deadlines)), ..self }
    }

    #[must_use]
    pub fn with_released_stops(self, stops: ReleasedStops, terms: TermsAtStops) -> Self {
        let stopped_terms = (!terms.is_empty()).then(|| Arc::new(terms));
        Holds { released_stops: (!stops.is_empty()).then(|| Arc::new(stops)), stopped_terms, ..self }
    }

    #[inline]
    pub fn stops(&self) -> impl Iterator<Item = &Hold> {
        self.all.iter().filter(|hold| hold.scope == HoldScope::Stop)
    }

    pub fn stop_of(&self, offer: &str) -> Option<&Hold> {
        self.stops().find(|hold| *hold.subject == *offer)
    }

    /// When the offer's last stop was released.
    pub fn stop_released_at(&self, offer: &str) -> Option<Timestamp> {
        self.released_stops.as_ref()?.get(offer).copied()
    }

    /// `None` if an earlier release has set the stop.
    pub fn stopped_terms(&self, offer: &str) -> Option<StoppedTerms> {
        self.stopped_terms.as_ref()?.get(offer).copied()
    }

    /// Whether any offer is stopped, or was.
    #[inline]
    pub fn knows_stops(&self) -> bool {
        self.released_stops.is_some() || self.stops().next().is_some()
    }

    /// When a campaign run stops sending.
    pub fn deadline(&self, run: &str) -> Option<&RunDeadline> {
        self.deadlines.as_ref()?.get(run)
    }

    /// The hold on a campaign run, if any.
    pub fn on_run(&self, run: &str) -> Option<&Hold> {
        self.all.iter().find(|hold| hold.scope == HoldScope::Run && *hold.subject == *run)
    }

    /// Limits holds, by id, to the given customers.
    #[must_use]
    pub fn with_customer_filters(self, customer_filters: BTreeMap<String, Arc<HeldCustomers>>) -> Self {
        Holds { customer_filters, ..self }
    }

    /// The holds that apply to the customer with these hashes.
    pub fn for_customer(&self, keys: &[u64]) -> Holds {
        let all = self.all.iter().filter(|hold| self.applies_to(hold, keys)).cloned().collect();
        Holds {
            deadlines: self.deadlines.clone(),
            released_stops: self.released_stops.clone(),
            stopped_terms: self.stopped_terms.clone(),
            ..Holds::new(all)
        }
    }

    /// Whether any hold is limited to specific customers.
    #[inline]
    pub fn has_customer_filters(&self) -> bool {
        !self.customer_filters.is_empty()
    }

    #[inline]
    fn applies_to(&self, hold: &Hold, keys: &[u64]) -> bool {
        self.customer_filters.is_empty()
            || keys.is_empty()
            || self.customer_filters.get(&hold.id()).is_none_or(|customers| customers.has_any(keys))
    }

    /// The holds, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Hold> {
        self.all.iter()
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Stops are counted apart from pauses, so that a catalogue full of them does not prevent a pause.
    pub fn has_room_for(&self, new: &Hold) -> bool {
        let is_stop = |hold: &Hold| hold.scope == HoldScope::Stop;
        let rivals = self.all.iter().filter(|hold| hold.is_limited() && is_stop(hold) == is_stop(new));
        !new.is_limited() || rivals.count() < HOLDS_MAX
    }

    #[inline]
    pub fn get(&self, id: &str) -> Option<&Hold> {
        self.all.iter().find(|hold| hold.id() == id)
    }

    /// Adds a hold. Its target must not be held already.
    pub fn add(&mut self, hold: Hold) {
        debug_assert!(self.get(&hold.id()).is_none(), "the target is already held");
        self.all.push(hold);
    }

    /// Ends a hold.
    pub fn release(&mut self, id: &str) -> Option<Hold> {
        let position = self.all.iter().position(|hold| hold.id() == id)?;
        Some(self.all.remove(position))
    }

    /// The holds that exclude an offer from decisions that the outbox sends. Consent-import holds do not: the offer is selected
    /// and waits in the outbox.
    pub fn blocking_selection(&self) -> Holds {
        Holds::new(self.all.iter().filter(|hold| hold.cause() != HoldCause::ConsentImport).cloned().collect())
    }

    /// The first hold that stops a message.
    #[inline]
    pub fn find_blocking(&self, message: &HoldAttributes) -> Option<&Hold> {
        let blocking =
            self.all.iter().find(|hold| hold.stops(message) && self.applies_to(hold, &message.customer));
        blocking.or_else(|| self.deadline(message.run.as_ref()?)?.cancellation.as_ref())
    }

    /// The first hold that stops an order.
    pub fn find_blocking_order(&self, order: &HoldAttributes) -> Option<&Hold> {
        self.all.iter().find(|hold| hold.stops_orders && hold.stops(order))
    }

    /// Encodes with field names, so that fields can be added.
    pub fn encode(&self) -> Vec<u8> {
        msgpack::to_vec_named(self)
    }

    /// Decodes the output of [`Holds::encode`].
    ///
    /// # Errors
    /// [`Unreadable`] when it is damaged or of a newer version.
    pub fn decode(bytes: &[u8]) -> Result<Self, Unreadable> {
        msgpack::from_slice(bytes).map_err(|error| Unreadable::new("holds", error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::timestamp::{DAY_MS, HOUR_MS};

    fn hold(scope: HoldScope, subject: &str) -> Hold {
        Hold::new(scope, subject, "ops", "wrong price", Timestamp::from_ms(0))
    }

    #[test]
    fn stops_and_pauses_have_their_own_limits_and_protective_holds_have_none() {
        let fill =
            |holds: &mut Holds, scope| (0..HOLDS_MAX).for_each(|n| holds.add(hold(scope, &n.to_string())));
        let mut holds = Holds::default();
        fill(&mut holds, HoldScope::Stop);
        assert!(!holds.has_room_for(&hold(HoldScope::Stop, "next")));
        assert!(holds.has_room_for(&hold(HoldScope::Run, "next")));

        fill(&mut holds, HoldScope::Offer);
        assert!(!holds.has_room_for(&hold(HoldScope::Run, "next")));
        assert!(holds.has_room_for(&hold(HoldScope::All, "")));
        assert!(holds.has_room_for(&hold(HoldScope::All, "import-1").with_cause(HoldCause::ConsentImport)));
        assert!(holds.has_room_for(&hold(HoldScope::Run, "next").with_cause(HoldCause::Refusals)));
    }

    #[test]
    fn hold_stops_only_its_target() {
        let message = HoldAttributes {
            channel: "sms".into(),
            offer: Some("data-xl".into()),
            campaign: Some("xmas".into()),
            journeys: vec!["welcome".into()],
            run: Some("spring".into()),
            needs_consent: true,
            ..HoldAttributes::default()
        };
        let check = |scope, subject: &str, expected: bool| {
            let holds = Holds::new(vec![hold(scope, subject)]);
            assert_eq!(holds.find_blocking(&message).is_some(), expected, "{scope:?} {subject}");
        };
        check(HoldScope::All, "", true);
        for (scope, subject) in [
            (HoldScope::Channel, "sms"),
            (HoldScope::Offer, "data-xl"),
            (HoldScope::Campaign, "xmas"),
            (HoldScope::Journey, "welcome"),
            (HoldScope::Run, "spring"),
        ] {
            check(scope, subject, true);
            check(scope, "other", false);
        }
        check(HoldScope::Journey, "xmas", false);
    }

    #[test]
    fn consent_import_holds_messages_that_need_consent() {
        let import = hold(HoldScope::All, "import-1").with_cause(HoldCause::ConsentImport);
        assert_eq!(import.id(), "marketing:import-1");
        let holds = Holds::decode(&Holds::new(vec![import]).encode()).expect("decodable");
        let attributes =
            |needs_consent| HoldAttributes { needs_consent, ..HoldAttributes::for_channel(&"sms".into()) };
        assert!(
            holds.find_blocking(&attributes(true)).is_some()
                && holds.find_blocking(&attributes(false)).is_none()
        );
        assert!(holds.blocking_selection().is_empty());
    }

    #[test]
    fn a_stopped_experiment_holds_no_message() {
        let stopped = hold(HoldScope::Journey, "welcome").with_cause(HoldCause::Experiment);
        let holds = Holds::decode(&Holds::new(vec![stopped]).encode()).expect("decodable");
        let message =
            HoldAttributes { journeys: vec!["welcome".into()], ..HoldAttributes::for_channel(&"sms".into()) };
        assert!(holds.find_blocking(&message).is_none() && holds.get("experiment:welcome").is_some());
    }

    #[test]
    fn customer_limited_hold_does_not_affect_others() {
        let import = hold(HoldScope::All, "import-1").with_cause(HoldCause::ConsentImport);
        let customers = Arc::new([7, 3, 5].into_iter().collect::<HeldCustomers>());
        let holds = Holds::new(vec![import, hold(HoldScope::Channel, "sms")]);
        let holds = holds.with_customer_filters([("marketing:import-1".to_owned(), customers)].into());
        let check = |customer: &[u64], channel: &str, expected: bool| {
            let attributes = HoldAttributes {
                needs_consent: true,
                customer: customer.to_vec(),
                ..HoldAttributes::for_channel(&channel.into())
            };
            assert_eq!(holds.find_blocking(&attributes).is_some(), expected, "{customer:?} by {channel}");
            assert_eq!(
                holds.for_customer(customer).find_blocking(&attributes).is_some(),
                expected,
                "{customer:?}"
            );
        };
        check(&[1, 5], "push", true);
        check(&[1, 2], "push", false);
        check(&[1, 2], "sms", true);
        check(&[], "push", true);
        let stored = Holds::decode(&holds.encode()).expect("decodable");
        assert!(!stored.has_customer_filters(), "after a restart the hold applies to all customers");
    }

    #[test]
    fn the_recheck_interval_grows_with_the_age_of_a_hold() {
        let check = |held_ms: i64, min_ms: i64| {
            let now = Timestamp::from_ms(held_ms);
            let after_ms = hold(HoldScope::All, "").next_check_at("m-1", now).since_ms(now);
            assert!((min_ms..=min_ms * 5 / 4).contains(&after_ms), "{held_ms}: {after_ms}");
        };
        check(-HOUR_MS, 1_000);
        check(0, 1_000);
        check(60_000, 15_000);
        check(30 * DAY_MS, 300_000);
    }

    #[test]
    fn holds_are_read_back_as_they_were_stored() {
        let mut holds = Holds::new(vec![hold(HoldScope::Channel, "sms")]);
        holds.add(hold(HoldScope::All, ""));
        assert_eq!(Holds::decode(&holds.encode()).expect("decodable"), holds);
        assert!(Holds::decode(b"rubbish").is_err());
        let released = holds.release("channel:sms").expect("it was held");
        assert_eq!((&*released.subject, holds.iter().count()), ("sms", 1));
        assert!(holds.release("channel:sms").is_none() && holds.get("all").is_some());
    }
}
