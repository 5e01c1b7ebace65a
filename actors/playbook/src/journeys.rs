//! Compiled journeys: multi-step flows for one customer. For their execution, see `engine::state::journey`.

use super::{Formula, Rule, TagNumber, TagValue, UseCase};
use crate::base::day::{Day, TimeZone};
use crate::base::timestamp::{DAY_MS, Timestamp};
use crate::base::value::{Name, Value};
use crate::conditions::Conditions;
use crate::contact_rules::CalendarUnit;
use crate::extras::Variant;
use crate::lawful::is_service;
use crate::replies::question::Question;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// The placeholder for the code from the journey's last order, such as a voucher or an activation key.
pub const ORDER_CODE: &str = "order.code";

/// The journeys, indexed by entry trigger so that an irrelevant event costs one look-up.
#[derive(Debug, Default)]
pub struct JourneyCatalogue {
    /// Sorted by id.
    list: Vec<Arc<Journey>>,
    by_event: HashMap<Name, Vec<usize>>,
    by_exit_event: HashMap<Name, Vec<usize>>,
    by_tag: HashMap<TagNumber, Vec<usize>>,
    by_products: Vec<usize>,
}

impl JourneyCatalogue {
    pub fn new(list: Vec<Journey>) -> Self {
        let mut journeys = JourneyCatalogue {
            list: list.into_iter().map(Arc::new).collect(),
            ..JourneyCatalogue::default()
        };
        for (ix, journey) in journeys.list.iter().enumerate() {
            let entry = &journey.entry;
            if let Some(event) = &entry.on {
                journeys.by_event.entry(Name::clone(event)).or_default().push(ix);
                for exit_event in journey.exits.iter().filter_map(|exit| exit.on.as_ref()) {
                    let listeners = journeys.by_exit_event.entry(Name::clone(exit_event)).or_default();
                    if listeners.last() != Some(&ix) {
                        listeners.push(ix);
                    }
                }
                continue;
            }
            let (Some(when), None) = (&entry.when, entry.daily_minute) else { continue };
            for tag in when.reads_tags() {
                let listeners = journeys.by_tag.entry(tag).or_default();
                if listeners.last() != Some(&ix) {
                    listeners.push(ix);
                }
            }
            if when.reads_products() {
                journeys.by_products.push(ix);
            }
        }
        journeys
    }

    /// All journeys, sorted by id.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Journey>> {
        self.list.iter()
    }

    pub fn get(&self, id: &str) -> Option<&Arc<Journey>> {
        let ix = self.list.binary_search_by(|journey| (*journey.id).cmp(id)).ok()?;
        self.list.get(ix)
    }

    /// The distinct times of `entry.daily`, in ascending order.
    pub fn daily_minutes(&self) -> Vec<u16> {
        let open = self.iter().filter(|journey| !journey.is_archived);
        let mut minutes = Vec::from_iter(open.filter_map(|journey| journey.entry.daily_minute));
        minutes.sort_unstable();
        minutes.dedup();
        minutes
    }

    /// Lets a change of a formula's inputs trigger the entries that read the formula.
    pub fn listen_to_inputs(&mut self, computed: &crate::computed::ComputedTags) {
        for tag in computed.all() {
            let Some(listeners) = self.by_tag.get(&tag.number).cloned() else { continue };
            for input in computed.formula_inputs(tag.number) {
                let all = self.by_tag.entry(*input).or_default();
                all.extend(&listeners);
                all.sort_unstable();
                all.dedup();
            }
        }
    }

    /// Whether a change of this tag can trigger entry into a journey.
    pub fn listens_to(&self, tag: TagNumber) -> bool {
        self.by_tag.contains_key(&tag)
    }

    /// The journeys whose entry an event of this type can trigger.
    pub fn on_event(&self, kind: &str) -> impl Iterator<Item = &Arc<Journey>> {
        self.by_event.get(kind).into_iter().flatten().map(|ix| &self.list[*ix])
    }

    /// The journeys that are entered by an event, and that an event of this type can end.
    pub fn on_exit_event(&self, kind: &str) -> impl Iterator<Item = &Arc<Journey>> {
        self.by_exit_event.get(kind).into_iter().flatten().map(|ix| &self.list[*ix])
    }

    /// The journeys whose entry a change of these tags or of owned products can trigger, deduplicated and sorted by id.
    pub fn on_change(&self, tags: &[TagNumber], products_changed: bool) -> Vec<&Arc<Journey>> {
        let mut found: Vec<usize> =
            tags.iter().filter_map(|tag| self.by_tag.get(tag)).flatten().copied().collect();
        if products_changed {
            found.extend(&self.by_products);
        }
        found.sort_unstable();
        found.dedup();
        found.into_iter().map(|ix| &self.list[ix]).collect()
    }

    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }
}

#[derive(Debug)]
pub struct Journey {
    pub id: Name,
    /// A hash of the journey's source, as 16 hexadecimal digits. Independent of the rest of the playbook.
    pub version: Name,
    pub entry: JourneyEntry,
    /// Conditions that end an instance at any step. The first match applies.
    pub exits: Vec<ExitCondition>,
    /// The journey starts at the first step.
    pub steps: Vec<JourneyStep>,
    /// Event fields that its steps use. They are saved from each event that advances the journey.
    pub saved_event_fields: Vec<Name>,
    /// A customer is in at most one journey of a group at a time.
    pub group: Option<Name>,
    /// The journey's expected value per customer, in units of the active KPI. Defaults to 0.
    pub expected_value: Option<Formula>,
    /// Without consent to profiling, only service and regulatory journeys read tags.
    pub purpose: Name,
    /// Maps steps of other versions to steps of this one; `None`: the end.
    pub migrate: BTreeMap<Name, StepTarget>,
    /// The use case that limits the rollout; `None` if there is none or it is fully rolled out.
    pub use_case: Option<UseCase>,
    /// An archived journey admits no new customers.
    pub is_archived: bool,
    /// The items that its steps and exits refer to. A running version looks them up in the active playbook.
    pub references: Vec<crate::references::Item>,
}

impl Journey {
    /// A step by its id.
    pub fn step(&self, id: &str) -> Option<&JourneyStep> {
        self.steps.iter().find(|step| *step.id == *id)
    }

    /// The indices of a step and of all that these transitions lead to from it.
    pub fn reachable_from(
        &self,
        start: usize,
        transitions: fn(&JourneyStep) -> Vec<StepTarget>,
    ) -> BTreeSet<usize> {
        let mut reachable = BTreeSet::from([start]);
        let mut stack = vec![start];
        while let Some(ix) = stack.pop() {
            for next in transitions(&self.steps[ix]).into_iter().flatten() {
                if reachable.insert(next) {
                    stack.push(next);
                }
            }
        }
        reachable
    }

    /// The questions of its message steps.
    pub fn questions(&self) -> impl Iterator<Item = &Question> {
        self.steps.iter().filter_map(|step| match &step.action {
            Action::Message(message) => message.question.as_ref(),
            _ => None,
        })
    }

    /// The orders that accepting a step's offer may place first, without another offer in between.
    pub fn orders_after_acceptance(&self, offer_step: &OfferStep) -> Vec<&Name> {
        let mut orders = Vec::new();
        let mut is_visited = vec![false; self.steps.len()];
        let mut pending = vec![offer_step.accept];
        while let Some(target) = pending.pop() {
            let Some(ix) = target.filter(|ix| is_visited.get(*ix) == Some(&false)) else { continue };
            is_visited[ix] = true;
            match &self.steps[ix].action {
                Action::Order(step) => orders.push(&step.order),
                Action::Wait(wait) => pending.extend([wait.then, wait.otherwise]),
                Action::Branch(branches) => pending.extend(branches.iter().map(|(_, then)| *then)),
                Action::Message(step) => {
                    pending.extend([step.then, step.otherwise, step.capped.and_then(|capped| capped.then)]);
                    pending.extend(step.question.iter().flat_map(Question::targets));
                }
                Action::SetTag { then, .. } | Action::Goal { then, .. } => pending.push(*then),
                Action::Offer(_) | Action::Exit { .. } => {}
            }
        }
        orders
    }

    /// Whether the rollout of the journey's use case includes the customer.
    pub fn is_rolled_out_to(&self, customer: &str) -> bool {
        self.use_case.as_ref().is_none_or(|use_case| use_case.is_rolled_out_to(customer))
    }

    /// The purpose of each message and offer. It is empty for an offer whose purpose is unknown.
    pub fn sent_purposes<'a>(&'a self, offer_purpose: &dyn Fn(&str) -> Option<&'a str>) -> Vec<&'a str> {
        Vec::from_iter(self.steps.iter().filter_map(|step| match &step.action {
            Action::Message(message) => Some(&*message.purpose),
            Action::Offer(step) => Some(offer_purpose(&step.offer).unwrap_or_default()),
            _ => None,
        }))
    }

    /// Whether a customer without consent to profiling may fail to enter, or take another path.
    pub fn needs_profiling(&self) -> bool {
        let is_profiling = |rule: &Option<Rule>| rule.as_ref().is_some_and(Rule::is_profiling);
        let reads_tags = |step: &JourneyStep| match &step.action {
            Action::Branch(branches) => branches.iter().any(|(when, _)| is_profiling(when)),
            Action::Wait(wait) => match &wait.condition {
                WaitCondition::Condition(rule) => rule.is_profiling(),
                WaitCondition::Event { when, .. } => is_profiling(when),
                other => matches!(other, WaitCondition::TimeInTag { .. }),
            },
            _ => false,
        };
        let has_tag_key = self.entry.key.as_ref().is_some_and(|key| key.reads_tags().next().is_some());
        !self.is_service()
            && (has_tag_key
                || is_profiling(&self.entry.when)
                || self.exits.iter().any(|exit| is_profiling(&exit.when))
                || self.steps.iter().any(reads_tags))
    }

    /// Whether this is a service or regulatory journey, which reads tags regardless of consent.
    pub fn is_service(&self) -> bool {
        is_service(&self.purpose)
    }
}

/// The conditions for entering a journey.
#[derive(Debug)]
pub struct JourneyEntry {
    /// The triggering event type. If `None`, entry is triggered by a change of a tag that `when` reads.
    pub on: Option<Name>,
    /// A rule that must be true on entry.
    pub when: Option<Rule>,
    /// If set, `when` is evaluated only once a day, this many minutes after the tenant's midnight.
    pub daily_minute: Option<u16>,
    pub reentry: Reentry,
    /// Each value, such as a trip number, has its own instance and its own re-entry.
    pub key: Option<EntryKey>,
    /// Whether a trigger replaces the running instance. Only a delay or period in `reentry` then limits re-entry.
    pub restarts: bool,
    /// Older events are historical: they trigger no entry, and end no wait that started after them.
    pub within_ms: i64,
}

impl JourneyEntry {
    /// Whether the delay of [`Reentry::After`] has passed. A daily entry counts calendar days, because its scan may reach a customer a
    /// little earlier than the last time.
    pub fn has_waited(&self, delay_ms: i64, entered_at: Timestamp, now: Timestamp, zone: &TimeZone) -> bool {
        if self.daily_minute.is_none() {
            return now.since_ms(entered_at) >= delay_ms;
        }
        let days = Day::from_timestamp(now, zone).since(Day::from_timestamp(entered_at, zone));
        i64::from(days) * DAY_MS >= delay_ms
    }

    /// Whether an event can be about one instance, because the key reads its fields.
    pub fn has_event_key(&self) -> bool {
        self.key.as_ref().is_some_and(EntryKey::reads_event)
    }

    /// Whether this is `reentry: per key` with a key from the event. What such a key names, such as a bill, ends only once.
    pub fn is_per_event_key(&self) -> bool {
        matches!(self.reentry, Reentry::Never) && self.has_event_key()
    }

    /// Whether an event is too old to trigger entry.
    pub fn is_historical(&self, happened_at: Timestamp, now: Timestamp) -> bool {
        now.since_ms(happened_at) > self.within_ms
    }
}

/// One of `exit_on`. It has an event, a rule or both.
#[derive(Debug)]
pub struct ExitCondition {
    pub on: Option<Name>,
    pub when: Option<Rule>,
    /// Recorded before the instance ends.
    pub goal: Option<Name>,
}

/// Whether a customer enters a journey again.
#[derive(Debug)]
pub enum Reentry {
    Never,
    /// This long after the last entry.
    After {
        ms: i64,
    },
    /// Once per calendar period in the customer's zone. Months are billing months.
    Per(CalendarUnit),
}

/// The formulas whose values together identify an instance. There is at least one.
#[derive(Debug)]
pub struct EntryKey(pub Vec<Formula>);

impl EntryKey {
    pub fn reads_tags(&self) -> impl Iterator<Item = TagNumber> {
        self.0.iter().flat_map(Formula::reads_tags)
    }

    /// Whether the key reads a field of the event.
    fn reads_event(&self) -> bool {
        self.0.iter().any(|part| !part.reads_data().is_empty())
    }
}

/// A step's index; `None`: the end.
pub type StepTarget = Option<usize>;

#[derive(Debug)]
pub struct JourneyStep {
    pub id: Name,
    pub action: Action,
}

impl JourneyStep {
    /// All steps that can follow this one.
    pub fn transitions(&self) -> Vec<StepTarget> {
        match &self.action {
            Action::Wait(wait) => vec![wait.then, wait.otherwise],
            Action::Branch(branches) => branches.iter().map(|(_, then)| *then).collect(),
            Action::Offer(offer) => {
                let capped = offer.capped.and_then(|transition| transition.then);
                vec![offer.accept, offer.reject, offer.ignore.then, capped]
            }
            Action::Message(message) => {
                let capped = message.capped.and_then(|transition| transition.then);
                let answered = message.question.iter().flat_map(Question::targets);
                answered.chain([message.then, message.otherwise, capped]).collect()
            }
            Action::Order(order) => vec![order.then, order.otherwise.flatten()],
            Action::SetTag { then, .. } | Action::Goal { then, .. } => vec![*then],
            Action::Exit { .. } => Vec::new(),
        }
    }
}

/// The action of a journey step.
#[derive(Debug)]
pub enum Action {
    Wait(Wait),
    /// Takes the first branch whose rule is true. The last branch has no rule.
    Branch(Vec<(Option<Rule>, StepTarget)>),
    /// Makes an offer a candidate until the customer responds.
    Offer(OfferStep),
    /// Sends a message.
    Message(MessageStep),
    /// Places an order and waits for its result.
    Order(OrderStep),
    /// Sets or removes tags.
    SetTag {
        /// The new values; `None` removes the tag.
        tags: Vec<(TagNumber, Option<TagValue>)>,
        then: StepTarget,
    },
    /// Records that a goal was reached.
    Goal {
        name: Name,
        then: StepTarget,
    },
    /// Ends the journey.
    Exit {
        reason: Name,
    },
}

/// A step that waits.
#[derive(Debug)]
pub struct Wait {
    pub condition: WaitCondition,
    /// Ends the wait this long before its date. Once the date has passed, `otherwise` is taken.
    pub before_ms: Option<i64>,
    /// Ends the wait this long after its date. If that is earlier than the start of the wait, `otherwise` is taken.
    pub after_ms: Option<i64>,
    /// The next step once the wait is satisfied.
    pub then: StepTarget,
    /// `None` waits indefinitely.
    pub timeout_ms: Option<i64>,
    /// The next step after a timeout.
    pub otherwise: StepTarget,
}

impl Wait {
    /// Whether its date may be missing or past, so that it takes `otherwise` without a timeout.
    pub fn may_miss_date(&self) -> bool {
        self.before_ms.or(self.after_ms).is_some()
            || matches!(self.condition, WaitCondition::TimeInTag(_) | WaitCondition::TimeInEvent(_))
    }
}

/// The condition that ends a wait.
#[derive(Debug)]
pub enum WaitCondition {
    Duration {
        ms: i64,
    },
    Time(Timestamp),
    /// The time in a tag, following its changes. If the tag is missing, `otherwise` is taken at once.
    TimeInTag(TagNumber),
    /// The time in this saved event field. If it is missing, `otherwise` is taken at once.
    TimeInEvent(Name),
    /// The rule becoming true.
    Condition(Rule),
    /// An event of this type.
    Event {
        kind: Name,
        /// An optional filter on the event.
        when: Option<Rule>,
    },
}

impl WaitCondition {
    pub fn is_date(&self) -> bool {
        matches!(self, WaitCondition::Time(_) | WaitCondition::TimeInTag(_) | WaitCondition::TimeInEvent(_))
    }
}

#[derive(Debug)]
pub struct OfferStep {
    pub offer: Name,
    /// The channel (or `preferred`) on which to send the offer; `None`: it waits for a decision request.
    pub send: Option<Name>,
    /// Whether the offer is sent only if it ranks first among all offers.
    pub arbitrates: bool,
    /// The next step after an acceptance.
    pub accept: StepTarget,
    /// The next step after a rejection.
    pub reject: StepTarget,
    pub ignore: NoResponseTransition,
    /// The transition if caps block the offer in every channel.
    pub capped: Option<DelayedTransition>,
}

/// The transition taken when there is no response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoResponseTransition {
    pub after_ms: i64,
    /// Whether `after_ms` counts from sending the offer, rather than from reaching the step.
    pub counts_from_sending: bool,
    pub then: StepTarget,
    /// The number of times that the transition is taken before the journey ends; `None` for no limit.
    pub times_max: Option<u32>,
}

/// A delayed transition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DelayedTransition {
    pub after_ms: i64,
    pub then: StepTarget,
}

#[derive(Debug)]
pub struct OrderStep {
    /// An id from the playbook's `orders`.
    pub order: Name,
    /// The next step after success.
    pub then: StepTarget,
    /// The next step after failure; `None` ends the journey.
    pub otherwise: Option<StepTarget>,
    /// Whether the step keeps waiting for the result of an order in doubt, instead of counting it as failed.
    pub waits_in_doubt: bool,
}

/// A step that sends a message.
#[derive(Debug)]
pub struct MessageStep {
    /// `None` uses the customer's preferred channel.
    pub channel: Option<Name>,
    pub purpose: Name,
    pub content: Value,
    /// Translations, each with content under the default channel key.
    pub variants: Vec<Variant>,
    /// The conditions in the step's texts, including those of experiment arms.
    pub conditions: Conditions,
    /// The message is skipped unless this rule is true.
    pub only_while: Option<Rule>,
    /// With a `question`, this is the end, and is never taken.
    pub then: StepTarget,
    /// The next step if the message may not be sent.
    pub otherwise: StepTarget,
    /// The transition if a cap blocks the message.
    pub capped: Option<DelayedTransition>,
    /// Whether a YES or NO answers this message instead of an older offer.
    pub claims_replies: bool,
    /// Set if the step has `answers`.
    pub question: Option<Question>,
}
