//! A customer's active and past journey instances.
//!
//! A step's effects and the new position are saved in one turn, so no step is repeated or skipped. For transitions, see
//! [`crate::journeys`].

use crate::state::orders::order::JourneyRef;
use crate::state::sending::outbox::Deferral;
use playbook::base::origin::{Origin, RunRound};
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::{Journey, Name, TagNumber, Value};
use serde::ser::SerializeStruct;
use serde::{Deserialize, Serialize, Serializer};

/// Maximum concurrent instances per customer: more than a person can follow.
pub const INSTANCES_MAX: usize = 64;
/// Maximum concurrent instances of one journey, which leaves room for the others.
pub const INSTANCES_PER_JOURNEY_MAX: usize = 16;
/// How long a step waits for a sending pause to end. It covers a long weekend; a later message would be out of date.
pub const SENDING_DELAY_MS_MAX: i64 = 7 * DAY_MS;
/// Maximum past instances, kept to prevent re-entry. Keyed ones are evicted first, oldest first.
pub const PAST_MAX: usize = 256;
/// Maximum recent exits. Those that expire first are evicted first.
const RECENT_EXITS_MAX: usize = 32;
/// Steps kept per instance, for display.
const TRAIL_MAX: usize = 16;
/// Longer event texts are not kept: they would not fit in a message.
const EVENT_TEXT_BYTES_MAX: usize = 1_024;

/// The reasons with which an instance ends for a customer without having finished: it goes on elsewhere, or another in its place.
pub(crate) const MERGED: &str = "merged";
pub(crate) const UNMERGED: &str = "unmerged";

/// All of a customer's journeys.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct Journeys {
    #[serde(rename = "under_way")]
    pub(crate) running: Vec<JourneyInstance>,
    pub(crate) past: Vec<PastJourney>,
    #[serde(rename = "turned_away", default, skip_serializing_if = "Option::is_none")]
    pub(crate) missed: Option<MissedJourney>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    recent_exits: Vec<RecentExit>,
}

/// Rows are positional, so only trailing fields may be omitted.
impl Serialize for Journeys {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let has_exits = !self.recent_exits.is_empty();
        let has_missed = has_exits || self.missed.is_some();
        let count = 2 + usize::from(has_missed) + usize::from(has_exits);
        let mut fields = serializer.serialize_struct("Journeys", count)?;
        fields.serialize_field("under_way", &self.running)?;
        fields.serialize_field("past", &self.past)?;
        if has_missed {
            fields.serialize_field("turned_away", &self.missed)?;
        }
        if has_exits {
            fields.serialize_field("recent_exits", &self.recent_exits)?;
        }
        fields.end()
    }
}

/// An event of a journey's `exit_on`. An earlier event that arrives after it does not enter the journey.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RecentExit {
    pub journey: Name,
    /// `None` concerns all instances.
    pub key: Option<Name>,
    pub at: Timestamp,
    /// From then on, earlier events are too old to enter anyway.
    pub expires_at: Timestamp,
}

/// A journey that the customer qualified for but did not enter, because of a limit on instances.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MissedJourney {
    /// The journey's id.
    pub journey: Name,
    pub at: Timestamp,
}

/// One execution of a journey.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct JourneyInstance {
    /// The journey's id.
    pub journey: Name,
    /// The version of the definition that this instance follows.
    pub version: Name,
    /// Distinguishes instances of the same journey.
    pub key: Option<Name>,
    pub group: Option<Name>,
    pub entered_at: Timestamp,
    /// The current step.
    pub step: Name,
    /// When the step was entered, or when the message left that delayed its timer.
    pub since: Timestamp,
    /// The step's timer.
    pub due_at: Option<Timestamp>,
    /// A cap blocked the step; the branch for that case is taken at `due_at`.
    pub is_capped: bool,
    /// The offer that is a candidate during this step.
    pub offer: Option<Name>,
    /// How often the `ignored` branch was taken, by step.
    pub ignored: Vec<(Name, u32)>,
    /// Goals reached.
    pub goals: Vec<Name>,
    /// Steps taken so far.
    pub step_count: u32,
    /// The last steps, oldest first.
    pub trail: Vec<(Name, Timestamp)>,
    /// When the step next tries to send its offer.
    #[serde(rename = "asks_at", default)]
    pub next_attempt_at: Option<Timestamp>,
    /// Fields of the triggering events that the journey's messages reference.
    #[serde(default)]
    pub event: Vec<(Name, Value)>,
    /// The campaign run that entered the customer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entered_by: Option<RunRound>,
    #[serde(default, skip_serializing_if = "SendingState::is_empty")]
    pub sending: SendingState,
    /// The contact of the step's message, from when it is queued until its answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub question: Option<String>,
}

/// Rows are positional, so only trailing fields may be omitted.
impl Serialize for JourneyInstance {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let has_question = self.question.is_some();
        let has_sending = has_question || !self.sending.is_empty();
        let has_run = has_sending || self.entered_by.is_some();
        let count = 16 + usize::from(has_run) + usize::from(has_sending) + usize::from(has_question);
        let mut fields = serializer.serialize_struct("JourneyInstance", count)?;
        fields.serialize_field("journey", &self.journey)?;
        fields.serialize_field("version", &self.version)?;
        fields.serialize_field("key", &self.key)?;
        fields.serialize_field("group", &self.group)?;
        fields.serialize_field("entered_at", &self.entered_at)?;
        fields.serialize_field("step", &self.step)?;
        fields.serialize_field("since", &self.since)?;
        fields.serialize_field("due_at", &self.due_at)?;
        fields.serialize_field("is_capped", &self.is_capped)?;
        fields.serialize_field("offer", &self.offer)?;
        fields.serialize_field("ignored", &self.ignored)?;
        fields.serialize_field("goals", &self.goals)?;
        fields.serialize_field("step_count", &self.step_count)?;
        fields.serialize_field("trail", &self.trail)?;
        fields.serialize_field("asks_at", &self.next_attempt_at)?;
        fields.serialize_field("event", &self.event)?;
        if has_run {
            fields.serialize_field("entered_by", &self.entered_by)?;
        }
        if has_sending {
            fields.serialize_field("sending", &self.sending)?;
        }
        if has_question {
            fields.serialize_field("question", &self.question)?;
        }
        fields.end()
    }
}

/// How an instance depends on messages that have not left yet.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct SendingState {
    /// Set while the instance waits for its queued message: when that is next due.
    pub blocked_until: Option<Timestamp>,
    /// Set while a sending pause keeps the step from creating its message.
    pub paused: Option<PausedMessage>,
    /// A wait step whose event arrived while the message step before it was blocked or paused.
    pub satisfied_wait: Option<Name>,
    /// The date of `wait.before`, by which the steps after that wait must send.
    pub deadline: Option<Timestamp>,
    /// The deadline under which the latest message was queued.
    pub message_deadline: Option<Timestamp>,
    /// All steps are done. The instance ends with this reason once its message has left.
    pub end_reason: Option<Name>,
    /// Set while an offer step waits to send its offer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deferral: Option<Deferral>,
}

impl SendingState {
    pub fn is_empty(&self) -> bool {
        *self == SendingState::default()
    }

    pub fn is_blocked(&self) -> bool {
        self.blocked_until.is_some()
    }
}

/// Describes a paused step's message for the list of waiting messages.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PausedMessage {
    pub channel: Name,
    pub purpose: Name,
}

/// An instance that has ended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PastJourney {
    /// The journey's id.
    pub journey: Name,
    /// Distinguishes instances of the same journey.
    pub key: Option<Name>,
    pub entered_at: Timestamp,
    pub ended_at: Timestamp,
    /// `end`, an exit step's reason, `exit_on`, `restarted`, `removed`, `ignored`, `offer_gone`, `definition_gone`, `reply_loop`, `merged` or `migrated`.
    pub reason: Name,
    /// Goals reached.
    pub goals: Vec<Name>,
    /// The campaign run that entered the customer. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entered_by: Option<RunRound>,
}

impl PastJourney {
    /// False if a merge or an unmerge has ended it.
    pub(crate) fn has_finished(&self) -> bool {
        ![MERGED, UNMERGED].contains(&&*self.reason)
    }
}

/// A turn's changes that may trigger journeys.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ChangedTags {
    /// Tags, in the order of their change.
    pub tags: Vec<TagNumber>,
    /// Whether the owned products changed.
    pub products: bool,
}

impl ChangedTags {
    pub fn is_empty(&self) -> bool {
        self.tags.is_empty() && !self.products
    }
}

impl JourneyInstance {
    pub(crate) fn new(journey: &Journey, key: Option<Name>, now: Timestamp) -> Self {
        JourneyInstance {
            journey: Name::clone(&journey.id),
            version: Name::clone(&journey.version),
            key,
            group: journey.group.clone(),
            entered_at: now,
            step: Name::clone(&journey.steps[0].id),
            since: now,
            due_at: None,
            is_capped: false,
            offer: None,
            ignored: Vec::new(),
            goals: Vec::new(),
            step_count: 0,
            trail: Vec::new(),
            next_attempt_at: None,
            event: Vec::new(),
            entered_by: None,
            sending: SendingState::default(),
            question: None,
        }
    }

    /// The origin of the current step's message or offer.
    pub fn origin(&self) -> Origin {
        Origin::Journey {
            journey: Name::clone(&self.journey),
            step: Name::clone(&self.step),
            entered_by: self.entered_by.clone(),
        }
    }

    /// Stores the event fields that the journey's messages reference. Absent fields keep their earlier values.
    pub(crate) fn save_event_fields(&mut self, journey: &Journey, data: &Value) {
        for field in &journey.saved_event_fields {
            let Some(value) = data.at(field).filter(|value| is_short(value)) else { continue };
            self.save_field(field, value.clone());
        }
    }

    /// Stores a field that the journey's messages may reference.
    pub(crate) fn save_field(&mut self, field: &str, value: Value) {
        self.event.retain(|(key, _)| **key != *field);
        self.event.push((field.into(), value));
    }

    /// The time in a saved event field.
    pub(crate) fn saved_time(&self, field: &str) -> Option<Timestamp> {
        let (_, value) = self.event.iter().find(|(key, _)| **key == *field)?;
        Timestamp::parse(value.as_text()?)
    }

    pub(crate) fn move_to_step(&mut self, step: &Name, now: Timestamp) {
        (self.step, self.since) = (Name::clone(step), now);
        self.clear_step_state();
        self.step_count += 1;
        if self.trail.len() == TRAIL_MAX {
            self.trail.remove(0);
        }
        self.trail.push((Name::clone(step), now));
    }

    pub(crate) fn clear_step_state(&mut self) {
        self.due_at = None;
        self.is_capped = false;
        self.offer = None;
        self.next_attempt_at = None;
        self.question = None;
        self.sending.blocked_until = None;
        self.sending.paused = None;
        self.sending.deferral = None;
    }

    /// The earliest timer. A blocked step makes no attempt to send.
    pub fn next_at(&self) -> Option<Timestamp> {
        self.due_at.into_iter().chain(self.sending.blocked_until.or(self.next_attempt_at)).min()
    }

    /// Increments and returns the current step's ignored count.
    pub(crate) fn count_ignored(&mut self) -> u32 {
        match self.ignored.iter_mut().find(|(step, _)| *step == self.step) {
            Some((_, count)) => {
                *count += 1;
                *count
            }
            None => {
                self.ignored.push((Name::clone(&self.step), 1));
                1
            }
        }
    }

    pub(crate) fn is_same_instance(&self, other: &JourneyInstance) -> bool {
        self.journey == other.journey && self.key == other.key
    }
}

fn is_short(value: &Value) -> bool {
    value.as_text().is_none_or(|text| text.len() <= EVENT_TEXT_BYTES_MAX)
}

impl Journeys {
    /// Active instances, in order of entry.
    pub fn running(&self) -> impl Iterator<Item = &JourneyInstance> {
        self.running.iter()
    }

    /// Past instances, in the order in which they ended.
    pub fn past(&self) -> impl Iterator<Item = &PastJourney> {
        self.past.iter()
    }

    /// The last journey missed because of the instance limit.
    pub fn missed(&self) -> Option<&MissedJourney> {
        self.missed.as_ref()
    }

    /// Whether no instance is running.
    pub fn is_idle(&self) -> bool {
        self.running.is_empty()
    }

    /// The earliest timer.
    pub fn next_at(&self) -> Option<Timestamp> {
        self.running.iter().filter_map(JourneyInstance::next_at).min()
    }

    /// Whether any instance's current step makes this offer.
    pub fn offers(&self, offer: &str) -> bool {
        self.offering(offer).is_some()
    }

    /// The instance whose current step makes this offer.
    pub fn offering(&self, offer: &str) -> Option<&JourneyInstance> {
        self.running.iter().find(|instance| instance.offer.as_deref() == Some(offer))
    }

    /// The instance that waits for an answer to this message.
    pub(crate) fn awaiting_answer_to(&self, contact_id: &str) -> Option<&JourneyInstance> {
        self.running.iter().find(|instance| instance.question.as_deref() == Some(contact_id))
    }

    /// Whether another instance of this journey is within the limits.
    pub(crate) fn has_room_for(&self, journey: &Name) -> bool {
        let siblings = self.running.iter().filter(|instance| instance.journey == *journey);
        self.running.len() < INSTANCES_MAX && siblings.count() < INSTANCES_PER_JOURNEY_MAX
    }

    /// Whether an instance of a merge or an unmerge can run beside the others.
    pub(crate) fn admits(&self, instance: &JourneyInstance) -> bool {
        let excludes = |other: &JourneyInstance| {
            other.is_same_instance(instance) || instance.group.is_some() && other.group == instance.group
        };
        self.has_room_for(&instance.journey) && !self.running.iter().any(excludes)
    }

    pub(crate) fn find(&self, instance: &JourneyRef) -> Option<&JourneyInstance> {
        self.running.iter().find(|running| JourneyRef::from(*running) == *instance)
    }

    /// The running and the past instances.
    pub(crate) fn entries(&self) -> impl Iterator<Item = JourneyRef> {
        let past = self.past.iter().map(|past| JourneyRef {
            journey: Name::clone(&past.journey),
            key: past.key.clone(),
            entered_at: past.entered_at,
        });
        self.running.iter().map(JourneyRef::from).chain(past)
    }

    /// The last past instance with this one's journey and key.
    pub(crate) fn last_like(&self, instance: &JourneyInstance) -> Option<&PastJourney> {
        self.past.iter().find(|past| past.journey == instance.journey && past.key == instance.key)
    }

    /// The last entry into a journey, with this key.
    pub(crate) fn last_entry(&self, journey: &str, key: Option<&Name>) -> Option<Timestamp> {
        let past = self.past.iter().filter(|past| *past.journey == *journey && past.key.as_ref() == key);
        past.map(|past| past.entered_at).max()
    }

    pub(crate) fn end(&mut self, instance: JourneyInstance, reason: Name, now: Timestamp) {
        let JourneyInstance { journey, key, entered_at, goals, entered_by, .. } = instance;
        self.record_past(PastJourney { journey, key, entered_at, ended_at: now, reason, goals, entered_by });
    }

    /// Keeps only the latest entry per journey and key. The end of an instance that has finished is preferred to that by a merge.
    fn record_past(&mut self, mut past: PastJourney) {
        if let Some(existing) =
            self.past.iter().find(|other| other.journey == past.journey && other.key == past.key)
        {
            if past.has_finished() && !existing.has_finished() {
                past.entered_at = past.entered_at.max(existing.entered_at);
            } else if (existing.entered_at, existing.has_finished()) > (past.entered_at, past.has_finished())
            {
                return;
            }
        }

        self.past.retain(|existing| existing.journey != past.journey || existing.key != past.key);
        self.past.push(past);
        if self.past.len() > PAST_MAX {
            let ix = self.past.iter().position(|existing| existing.key.is_some()).unwrap_or(0);
            self.past.remove(ix);
        }
    }

    /// Keeps only the latest exit per journey and key.
    pub(crate) fn record_exit(&mut self, exit: RecentExit) {
        let is_same =
            |existing: &&mut RecentExit| existing.journey == exit.journey && existing.key == exit.key;
        match self.recent_exits.iter_mut().find(is_same) {
            Some(existing) => {
                existing.at = existing.at.max(exit.at);
                existing.expires_at = existing.expires_at.max(exit.expires_at);
            }
            None => self.recent_exits.push(exit),
        }
        self.recent_exits.sort_by_key(|exit| std::cmp::Reverse(exit.expires_at));
        self.recent_exits.truncate(RECENT_EXITS_MAX);
    }

    /// Whether an exit event for the instance with this key happened after `at`, and is not future-dated.
    pub(crate) fn has_exit_after(
        &self,
        journey: &Name,
        key: Option<&Name>,
        at: Timestamp,
        now: Timestamp,
    ) -> bool {
        let mut later = self.recent_exits.iter().filter(|exit| exit.journey == *journey && exit.at > at);
        later.any(|exit| !exit.at.is_future_dated(now) && (exit.key.is_none() || exit.key.as_ref() == key))
    }

    fn has_exit_with_key(&self, journey: &Name, key: &Name, now: Timestamp) -> bool {
        let mut remembered = self.recent_exits.iter().filter(|exit| now <= exit.expires_at);
        remembered.any(|exit| exit.journey == *journey && exit.key.as_ref() == Some(key))
    }

    /// Whether an exit event has overtaken an entry at this time. Under `reentry: per key`, one with the key has, whichever is dated first:
    /// billing may stamp a reminder a second after the payment.
    pub(crate) fn is_overtaken(
        &self,
        journey: &playbook::Journey,
        key: Option<&Name>,
        at: Timestamp,
        now: Timestamp,
    ) -> bool {
        self.has_exit_after(&journey.id, key, at, now)
            || journey.entry.is_per_event_key()
                && key.is_some_and(|key| self.has_exit_with_key(&journey.id, key, now))
    }

    pub(crate) fn has_expired_exits(&self, now: Timestamp) -> bool {
        self.recent_exits.iter().any(|exit| exit.expires_at < now)
    }

    pub(crate) fn remove_expired_exits(&mut self, now: Timestamp) {
        self.recent_exits.retain(|exit| exit.expires_at >= now);
    }

    /// Adopts a merged customer's past instances and exits.
    pub(crate) fn absorb_history(&mut self, other: &Journeys) {
        other.recent_exits.iter().for_each(|exit| self.record_exit(exit.clone()));
        other.past.iter().for_each(|past| self.record_past(past.clone()));
    }

    /// On unmerge, records what the survivor has been through, so that no step is repeated for this customer.
    ///
    /// A running instance counts if it has taken a step since `merged_at`. Otherwise it has only ever concerned the survivor, and must
    /// not keep this customer from entering.
    pub(crate) fn copy_history(&mut self, survivor: &Journeys, merged_at: Timestamp) {
        survivor.past.iter().for_each(|past| self.record_past(past.clone()));
        for instance in survivor.running.iter().filter(|instance| instance.since >= merged_at) {
            self.end_unfinished(instance.clone(), UNMERGED);
        }
    }

    /// Continues an instance that a merge or an unmerge has ended.
    pub(crate) fn resume(&mut self, instance: JourneyInstance) {
        self.past.retain(|past| {
            past.has_finished() || past.journey != instance.journey || past.key != instance.key
        });
        self.running.push(instance);
    }

    /// `reason` is [`MERGED`] or [`UNMERGED`].
    pub(crate) fn end_unfinished(&mut self, instance: JourneyInstance, reason: &str) {
        let since = instance.since;
        self.end(instance, reason.into(), since);
    }
}
