//! Holds: sending pauses for everything, or for a channel, campaign, offer or journey. A hold can also stop an experiment, which
//! decisions then ignore.
//!
//! An ordinary hold affects outbound messages only, not inbound decisions or billing events. The node distributes holds. For held
//! messages, see `engine::command::send_and_retry`.

use crate::base::held_customers::HeldCustomers;
use crate::base::msgpack;
use crate::base::timestamp::{MINUTE_MS, Timestamp};
use crate::base::unreadable::Unreadable;
use crate::base::value::Name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum concurrent holds. Beyond that, use a global hold.
pub const HOLDS_MAX: usize = 256;
/// Maximum interval at which a held message is rechecked, before up to 25 % jitter.
const RECHECK_AFTER_MS_MAX: i64 = 5 * MINUTE_MS;
/// Minimum recheck interval.
const RECHECK_AFTER_MS_MIN: i64 = 1_000;

crate::word_enum! {
    /// What a hold stops.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum HoldScope {
        /// Every message.
        All = "all",
        /// What goes by a channel.
        Channel = "channel",
        /// Offers of a campaign.
        Campaign = "campaign",
        Offer = "offer",
        /// Messages and offers of a journey.
        Journey = "journey",
        /// A campaign run, and the messages that it has decided or deferred.
        Run = "run",
    }
}

/// A sending pause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    /// What kind of thing is stopped.
    pub scope: HoldScope,
    /// Which one; empty for [`HoldScope::All`], unless it is `of_marketing`.
    pub subject: Name,
    pub reason: Name,
    /// Who set it.
    pub by: Name,
    pub at: Timestamp,
    /// Limits a global hold to messages that need consent. The subject names the consent import.
    #[serde(default, skip_serializing_if = "is_false")]
    pub of_marketing: bool,
    /// Stops the experiment named by the subject, not any sending.
    #[serde(default, skip_serializing_if = "is_false")]
    pub of_experiment: bool,
    /// Set by a restore or by `start_paused`. Unlike other holds it stops orders, vouchers and billing too.
    #[serde(default, skip_serializing_if = "is_false")]
    pub of_recovery: bool,
}

fn is_false(flag: &bool) -> bool {
    !flag
}

impl Hold {
    /// Identifies the target, which can have only one hold.
    pub fn id(&self) -> String {
        match self.scope {
            HoldScope::All if !self.of_marketing => self.word().to_owned(),
            _ => format!("{}:{}", self.word(), self.subject),
        }
    }

    /// The word of the API for what it stops.
    #[inline]
    pub fn word(&self) -> &'static str {
        match (self.of_marketing, self.of_experiment) {
            (true, _) => "marketing",
            (_, true) => "experiment",
            _ => self.scope.word(),
        }
    }

    /// For people: what was stopped, by whom and why.
    pub fn description(&self) -> String {
        format!("{} is held by {}: {}", self.id(), self.by, self.reason)
    }

    /// When to recheck a held message: after a quarter of the hold's age, so that sending resumes soon after a short hold and a
    /// long one is cheap. `key` seeds the jitter.
    pub fn next_check_at(&self, key: &str, now: Timestamp) -> Timestamp {
        let after_ms = (now.since_ms(self.at) / 4).clamp(RECHECK_AFTER_MS_MIN, RECHECK_AFTER_MS_MAX);
        let draw = xxhash_rust::xxh3::xxh3_64_with_seed(key.as_bytes(), now.ms() as u64);
        now.plus_ms(after_ms + (draw % (after_ms as u64 / 4 + 1)) as i64)
    }

    #[inline]
    fn stops(&self, message: &HoldMarks) -> bool {
        match self.scope {
            _ if self.of_experiment => false,
            HoldScope::All => !self.of_marketing || message.needs_consent,
            HoldScope::Channel => message.channel == self.subject,
            HoldScope::Campaign => message.campaign.as_ref() == Some(&self.subject),
            HoldScope::Offer => message.offer.as_ref() == Some(&self.subject),
            HoldScope::Journey => message.journeys.contains(&self.subject),
            HoldScope::Run => message.run.as_ref() == Some(&self.subject),
        }
    }
}

/// The attributes of a message that holds match on.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct HoldMarks {
    pub channel: Name,
    /// About which offer; `None`: about none.
    pub offer: Option<Name>,
    /// The offer's campaign.
    pub campaign: Option<Name>,
    /// Which journeys send it.
    pub journeys: Vec<Name>,
    /// The campaign run that decided it.
    pub run: Option<Name>,
    /// Its purpose needs a consent.
    pub needs_consent: bool,
    /// The customer's hashes in [`HeldCustomers`]; empty: it may be any customer.
    pub customer: Vec<u64>,
}

impl HoldMarks {
    /// Of everything that goes by a channel.
    pub fn of_channel(channel: &Name) -> Self {
        HoldMarks { channel: Name::clone(channel), ..HoldMarks::default() }
    }
}

/// When a campaign run stops sending.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunDeadline {
    /// From then on its deferred requests are cancelled.
    pub at: Timestamp,
    /// Set if its decided messages are cancelled too. It keeps them from their gateway until their customer's next turn ends them.
    pub cancellation: Option<Hold>,
    /// Of two deadlines of a run, the one with the higher revision applies.
    pub revision: u64,
}

/// By the name of the run.
pub type RunDeadlines = BTreeMap<Name, RunDeadline>;

/// All active holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Holds {
    all: Vec<Hold>,
    /// The customers to whom each hold is limited, by hold id, if this node has received them. Not persisted: without an entry a
    /// hold applies to everybody.
    #[serde(skip)]
    only: BTreeMap<String, Arc<HeldCustomers>>,
    /// Distributed with the holds, and never listed or logged with them.
    #[serde(skip)]
    deadlines: Option<Arc<RunDeadlines>>,
}

impl Holds {
    #[inline]
    pub fn of(holds: Vec<Hold>) -> Self {
        Holds { all: holds, only: BTreeMap::new(), deadlines: None }
    }

    /// The same, with the deadlines of campaign runs.
    #[must_use]
    pub fn with_deadlines(self, deadlines: RunDeadlines) -> Self {
        Holds { deadlines: (!deadlines.is_empty()).then(|| Arc::new(deadlines)), ..self }
    }

    /// When a campaign run stops sending.
    pub fn deadline(&self, run: &str) -> Option<&RunDeadline> {
        self.deadlines.as_ref()?.get(run)
    }

    /// The hold that names a campaign run.
    pub fn on_run(&self, run: &str) -> Option<&Hold> {
        self.all.iter().find(|hold| hold.scope == HoldScope::Run && *hold.subject == *run)
    }

    /// The same, each concerning these customers alone.
    #[must_use]
    pub fn only_for(self, only: BTreeMap<String, Arc<HeldCustomers>>) -> Self {
        Holds { only, ..self }
    }

    /// Those that concern a customer.
    pub fn of_customer(&self, keys: &[u64]) -> Holds {
        let all = self.all.iter().filter(|hold| self.concerns(hold, keys)).cloned().collect();
        Holds { deadlines: self.deadlines.clone(), ..Holds::of(all) }
    }

    /// Whether some concern only some customers.
    #[inline]
    pub fn distinguish_customers(&self) -> bool {
        !self.only.is_empty()
    }

    #[inline]
    fn concerns(&self, hold: &Hold, keys: &[u64]) -> bool {
        self.only.is_empty()
            || keys.is_empty()
            || self.only.get(&hold.id()).is_none_or(|customers| customers.has_any(keys))
    }

    /// The holds, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Hold> {
        self.all.iter()
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub fn is_full(&self) -> bool {
        self.all.len() >= HOLDS_MAX
    }

    /// A hold by its name.
    #[inline]
    pub fn get(&self, id: &str) -> Option<&Hold> {
        self.all.iter().find(|hold| hold.id() == id)
    }

    /// Adds a hold on something that is not held.
    pub fn add(&mut self, hold: Hold) {
        debug_assert!(self.get(&hold.id()).is_none(), "the same thing is held once");
        self.all.push(hold);
    }

    /// Ends a hold.
    pub fn release(&mut self, id: &str) -> Option<Hold> {
        let place = self.all.iter().position(|hold| hold.id() == id)?;
        Some(self.all.remove(place))
    }

    /// The holds that exclude an offer from decisions that the outbox sends. Consent-import holds do not: the offer is selected
    /// and waits in the outbox.
    pub fn blocking_selection(&self) -> Holds {
        Holds::of(self.all.iter().filter(|hold| !hold.of_marketing).cloned().collect())
    }

    /// The first hold that stops a message.
    #[inline]
    pub fn against(&self, message: &HoldMarks) -> Option<&Hold> {
        let held = self.all.iter().find(|hold| hold.stops(message) && self.concerns(hold, &message.customer));
        held.or_else(|| self.deadline(message.run.as_ref()?)?.cancellation.as_ref())
    }

    /// As they are stored: with names, so that fields can be added.
    pub fn encode(&self) -> Vec<u8> {
        msgpack::to_vec_named(self)
    }

    /// Reads what [`Holds::encode`] made.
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
        let at = Timestamp::from_ms(0);
        let (reason, by) = ("wrong price".into(), "ops".into());
        Hold {
            scope,
            subject: subject.into(),
            reason,
            by,
            at,
            of_marketing: false,
            of_experiment: false,
            of_recovery: false,
        }
    }

    #[test]
    fn a_hold_stops_what_it_names_and_nothing_else() {
        let message = HoldMarks {
            channel: "sms".into(),
            offer: Some("data-xl".into()),
            campaign: Some("xmas".into()),
            journeys: vec!["welcome".into()],
            run: Some("spring".into()),
            needs_consent: true,
            customer: Vec::new(),
        };
        let check = |scope, subject: &str, expected: bool| {
            let holds = Holds::of(vec![hold(scope, subject)]);
            assert_eq!(holds.against(&message).is_some(), expected, "{scope:?} {subject}");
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
    fn an_import_of_consents_stops_what_needs_one() {
        let import = Hold { of_marketing: true, ..hold(HoldScope::All, "import-1") };
        assert_eq!(import.id(), "marketing:import-1");
        let holds = Holds::decode(&Holds::of(vec![import]).encode()).expect("whole");
        let marks = |needs_consent| HoldMarks { needs_consent, ..HoldMarks::of_channel(&"sms".into()) };
        assert!(holds.against(&marks(true)).is_some() && holds.against(&marks(false)).is_none());
        assert!(holds.blocking_selection().is_empty());
    }

    #[test]
    fn a_stopped_experiment_holds_no_message() {
        let stopped = Hold { of_experiment: true, ..hold(HoldScope::Journey, "welcome") };
        let holds = Holds::decode(&Holds::of(vec![stopped]).encode()).expect("whole");
        let message = HoldMarks { journeys: vec!["welcome".into()], ..HoldMarks::of_channel(&"sms".into()) };
        assert!(holds.against(&message).is_none() && holds.get("experiment:welcome").is_some());
    }

    #[test]
    fn a_hold_of_some_customers_stops_nothing_for_others() {
        let import = Hold { of_marketing: true, ..hold(HoldScope::All, "import-1") };
        let customers = Arc::new([7, 3, 5].into_iter().collect::<HeldCustomers>());
        let holds = Holds::of(vec![import, hold(HoldScope::Channel, "sms")]);
        let holds = holds.only_for([("marketing:import-1".to_owned(), customers)].into());
        let check = |customer: &[u64], channel: &str, expected: bool| {
            let marks = HoldMarks {
                needs_consent: true,
                customer: customer.to_vec(),
                ..HoldMarks::of_channel(&channel.into())
            };
            assert_eq!(holds.against(&marks).is_some(), expected, "{customer:?} by {channel}");
            assert_eq!(holds.of_customer(customer).against(&marks).is_some(), expected, "{customer:?}");
        };
        check(&[1, 5], "push", true);
        check(&[1, 2], "push", false);
        check(&[1, 2], "sms", true);
        check(&[], "push", true);
        let stored = Holds::decode(&holds.encode()).expect("whole");
        assert!(!stored.distinguish_customers(), "after a restart it concerns everybody");
    }

    #[test]
    fn the_recheck_interval_grows_with_the_age_of_a_hold() {
        let check = |held_ms: i64, least_ms: i64| {
            let now = Timestamp::from_ms(held_ms);
            let after_ms = hold(HoldScope::All, "").next_check_at("m-1", now).since_ms(now);
            assert!((least_ms..=least_ms * 5 / 4).contains(&after_ms), "{held_ms}: {after_ms}");
        };
        check(-HOUR_MS, 1_000);
        check(0, 1_000);
        check(60_000, 15_000);
        check(30 * DAY_MS, 300_000);
    }

    #[test]
    fn holds_are_read_back_as_they_were_stored() {
        let mut holds = Holds::of(vec![hold(HoldScope::Channel, "sms")]);
        holds.add(hold(HoldScope::All, ""));
        assert_eq!(Holds::decode(&holds.encode()).expect("whole"), holds);
        assert!(Holds::decode(b"rubbish").is_err());
        let released = holds.release("channel:sms").expect("it was held");
        assert_eq!((&*released.subject, holds.iter().count()), ("sms", 1));
        assert!(holds.release("channel:sms").is_none() && holds.get("all").is_some());
    }
}
