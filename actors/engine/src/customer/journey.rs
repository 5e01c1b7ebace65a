//! A customer's active and past journey instances.
//!
//! A step's effects and the new position are saved in one turn, so no step is repeated or skipped. For transitions, see
//! [`crate::command::journey`].

use playbook::base::origin::{Origin, RunRound};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::{Name, Value};
use playbook::{Journey, TagNumber};
use serde::{Deserialize, Serialize};

/// Maximum concurrent instances per customer: more than a person can follow.
pub const INSTANCES_MAX: usize = 16;
/// Maximum past instances, kept to prevent re-entry. Keyed ones are evicted first, oldest first.
pub const PAST_MAX: usize = 256;
/// Steps kept per instance, for display.
const TRAIL_MAX: usize = 16;
/// Longer event texts are not kept: they would not fit in a message.
const EVENT_TEXT_BYTES_MAX: usize = 1_024;

/// All of a customer's journeys.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Journeys {
    #[serde(rename = "under_way")]
    pub(crate) running: Vec<JourneyInstance>,
    pub(crate) past: Vec<PastJourney>,
    #[serde(rename = "turned_away", default, skip_serializing_if = "Option::is_none")]
    pub(crate) missed: Option<MissedJourney>,
}

/// A journey that the customer qualified for but did not enter, being in [`INSTANCES_MAX`] others.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MissedJourney {
    /// The journey's id.
    pub journey: Name,
    pub at: Timestamp,
}

/// One execution of a journey.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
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
    /// When the step was entered.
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
    /// When the step's offer is sent, if arbitration ranks it first then.
    #[serde(rename = "asks_at", default)]
    pub next_attempt_at: Option<Timestamp>,
    /// Fields of the triggering events that the journey's messages reference.
    #[serde(default)]
    pub event: Vec<(Name, Value)>,
    /// The campaign run that entered the customer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entered_by: Option<RunRound>,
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
    /// `end`, an exit step's reason, `ignored`, `offer_gone`, `definition_gone` or `migrated`.
    pub reason: Name,
    /// Goals reached.
    pub goals: Vec<Name>,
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

    pub(crate) fn move_to_step(&mut self, step: &Name, now: Timestamp) {
        (self.step, self.since) = (Name::clone(step), now);
        (self.due_at, self.is_capped, self.offer, self.next_attempt_at) = (None, false, None, None);
        self.step_count += 1;
        if self.trail.len() == TRAIL_MAX {
            self.trail.remove(0);
        }
        self.trail.push((Name::clone(step), now));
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

    fn is_same_instance(&self, other: &JourneyInstance) -> bool {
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
        self.running.iter().flat_map(|instance| [instance.due_at, instance.next_attempt_at]).flatten().min()
    }

    /// Whether any instance's current step makes this offer.
    pub fn offers(&self, offer: &str) -> bool {
        self.offering(offer).is_some()
    }

    /// The instance whose current step makes this offer.
    pub fn offering(&self, offer: &str) -> Option<&JourneyInstance> {
        self.running.iter().find(|instance| instance.offer.as_deref() == Some(offer))
    }

    /// The last entry into a journey, with this key.
    pub(crate) fn last_entry(&self, journey: &str, key: Option<&Name>) -> Option<Timestamp> {
        let past = self.past.iter().filter(|past| *past.journey == *journey && past.key.as_ref() == key);
        past.map(|past| past.entered_at).max()
    }

    pub(crate) fn end(&mut self, instance: JourneyInstance, reason: Name, now: Timestamp) {
        let JourneyInstance { journey, key, entered_at, goals, .. } = instance;
        self.record_past(PastJourney { journey, key, entered_at, ended_at: now, reason, goals });
    }

    /// Keeps only the latest instance per journey and key.
    fn record_past(&mut self, past: PastJourney) {
        if self.last_entry(&past.journey, past.key.as_ref()) > Some(past.entered_at) {
            return;
        }
        self.past.retain(|existing| existing.journey != past.journey || existing.key != past.key);
        self.past.push(past);
        if self.past.len() > PAST_MAX {
            let ix = self.past.iter().position(|existing| existing.key.is_some()).unwrap_or(0);
            self.past.remove(ix);
        }
    }

    /// Adopts a merged customer's instances, except those that are active or past here too.
    pub fn absorb(&mut self, other: &Journeys) {
        for past in &other.past {
            self.record_past(past.clone());
        }
        for instance in &other.running {
            let is_duplicate = self.running.iter().any(|existing| existing.is_same_instance(instance))
                || self.last_entry(&instance.journey, instance.key.as_ref()).is_some();
            let is_full = self.running.len() >= INSTANCES_MAX;
            let in_group = instance.group.is_some()
                && self.running.iter().any(|existing| existing.group == instance.group);
            if is_duplicate || is_full || in_group {
                self.end(instance.clone(), "merged".into(), instance.since);
            } else {
                self.running.push(instance.clone());
            }
        }
    }

    /// On unmerge, the survivor keeps the active instances. This customer records the history of both, so that no step is
    /// repeated.
    pub fn split_from(&mut self, survivor: &Journeys) {
        for instance in std::mem::take(&mut self.running) {
            let since = instance.since;
            self.end(instance, "unmerged".into(), since);
        }
        survivor.past.iter().for_each(|past| self.record_past(past.clone()));
        for instance in &survivor.running {
            self.end(instance.clone(), "unmerged".into(), instance.since);
        }
    }
}
