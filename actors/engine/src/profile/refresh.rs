//! Recomputes the consents and tags that depend on the time or on the playbook, and passes tag changes on.

use crate::profile::ProfileMut;
use crate::profile::event::{from_amount, to_tag_value};
use crate::state::profile::derived_tags::DerivedValue;
use crate::state::profile::tags::DERIVED_SOURCE;
use crate::state::{Customer, LocalNow, Section};
use playbook::base::timestamp::{MINUTE_MS, Timestamp};
use playbook::{Derived, EventType, Playbook, Scalar, Tag, TagKind, TagNumber, TagValue, Update};
use std::collections::HashSet;

impl ProfileMut<'_> {
    pub(crate) fn refresh_consents_and_tags(&mut self, playbook: &Playbook, now: Timestamp) {
        let implied = self.consents.missing_implied_opt_outs(&playbook.vocabulary);
        if !implied.is_empty() {
            self.consents_mut().absorb(implied.iter());
        }
        self.purge_location_data(playbook, now);
        self.purge_tags_without_basis(playbook, now);
        self.refresh_time_dependent(playbook, now);
        self.compute_all(playbook, now);
    }

    fn refresh_time_dependent(&mut self, playbook: &Playbook, now: Timestamp) {
        let time_dependent = self.derivations.time_dependent_tags();
        if time_dependent.is_empty() {
            return;
        }
        let local_now = self.local_now(playbook, now);
        for number in time_dependent {
            if let Some(tag) = playbook.tags.get(&number) {
                self.refresh_derived(tag, playbook, &local_now);
            }
        }
    }

    /// Deletes all location data unless `location` is permitted.
    pub(crate) fn purge_location_data(&mut self, playbook: &Playbook, now: Timestamp) {
        let location_tags = self.derivations.location_tags();
        if location_tags.is_empty() || self.consents.permits_location(&playbook.default_bases, now) {
            return;
        }
        for tag in location_tags {
            self.derivations_mut().remove(tag);
            self.tags_mut().remove(tag, Timestamp::from_ms(i64::MAX));
        }
    }

    /// Refreshes the time-dependent tags that this event type reads or writes.
    pub(crate) fn refresh_for_event(
        &mut self,
        event_type: &EventType,
        playbook: &Playbook,
        local_now: &LocalNow,
    ) {
        for number in
            event_type.updates.iter().flat_map(Update::tags).chain(event_type.formula_inputs.iter().copied())
        {
            let derived = playbook.tags.get(&number).filter(|tag| tag.derived.is_some());
            if let Some(tag) = derived.filter(|tag| self.derivations.is_time_dependent(tag.number)) {
                self.refresh_derived(tag, playbook, local_now);
            }
        }
    }

    /// Updates or removes a derived tag in the tag vector. Returns whether its value changed.
    pub(crate) fn refresh_derived(&mut self, tag: &Tag, playbook: &Playbook, local_now: &LocalNow) -> bool {
        let Some(derived) = &tag.derived else { return false };
        let Some((value, as_of)) = self.derived_value(tag, playbook, local_now) else {
            let existed = self.tags.get(tag.number).is_some();
            if existed {
                self.tags_mut().remove(tag.number, Timestamp::from_ms(i64::MAX));
            }
            return existed;
        };
        let before = match derived {
            Derived::Ledger => self.tags.get(tag.number),
            _ => self.tags.transient_entry(tag.number),
        };
        let changed = before.is_none_or(|entry| entry.value != value);
        if changed || before.is_none_or(|entry| entry.as_of != as_of) {
            match derived {
                // A ledger's value does not depend on time.
                Derived::Ledger => {
                    self.tags_mut().put(tag.number, value, as_of, &DERIVED_SOURCE);
                    self.tags_mut().isolate(tag.number);
                }
                _ => Section::transient_mut(self.tags_mut()).set_transient(tag.number, value, as_of),
            }
        }
        changed
    }

    pub(crate) fn record_tag_change(&mut self, number: TagNumber, playbook: &Playbook) {
        if self.is_decision_input(number, playbook) {
            self.invalidate_recommendations();
        }
        self.notify_journeys(number, playbook);
    }

    /// Records a tag change for journeys to evaluate later in this turn.
    pub(crate) fn notify_journeys(&mut self, number: TagNumber, playbook: &Playbook) {
        if playbook.journeys.listens_to(number) || !self.journeys.is_idle() {
            self.pending_changes_mut().tags.push(number);
        }
    }
}

impl Customer {
    /// A derived tag's value at that time, and the time of the newest event in it.
    pub(super) fn derived_value(
        &self,
        tag: &Tag,
        playbook: &Playbook,
        local_now: &LocalNow,
    ) -> Option<(TagValue, Timestamp)> {
        if !tag.is_covered(local_now.now, &local_now.calendar.zone) {
            return None;
        }
        let (derived_value, as_of) = self.derivations.value(tag.number, tag.derived.as_ref()?, local_now)?;
        let value = match (derived_value, tag.kind) {
            (DerivedValue::Number(amount), kind) => from_amount(amount, kind),
            (DerivedValue::Text(text), _) => to_tag_value(Scalar::Text(&text), tag, playbook)?,
            (DerivedValue::Stay { fence, .. }, TagKind::Text) => TagValue::Text((*fence).into()),
            (DerivedValue::Stay { since, .. }, TagKind::Time) => TagValue::Time(since),
            (DerivedValue::Stay { .. }, TagKind::Bool) => TagValue::Bool(true),
            (DerivedValue::Stay { duration_ms, .. }, kind) => {
                from_amount((duration_ms / MINUTE_MS) as f64, kind)
            }
        };
        Some((value, as_of))
    }

    /// Whether the playbook or a learned weight reads the tag.
    pub(super) fn is_decision_input(&self, number: TagNumber, playbook: &Playbook) -> bool {
        let is_formula_input = |learned: &HashSet<TagNumber>| {
            let mut readers =
                playbook.computed.all().iter().filter(|tag| tag.inputs.binary_search(&number).is_ok());
            readers.any(|tag| tag.computation.is_on_demand() && learned.contains(&tag.number))
        };
        playbook.read_tags.contains(&number)
            || self.learned_tags.as_ref().is_some_and(|tags| tags.contains(&number) || is_formula_input(tags))
    }

    /// Whether any location-derived tag has state. Looks only at tag numbers.
    pub(crate) fn may_have_location_data(&self, playbook: &Playbook) -> bool {
        let is_location_tag = |tag: &Tag| matches!(tag.derived, Some(Derived::Dwell { .. }));
        self.derivations.tags().any(|number| playbook.tags.get(&number).is_some_and(is_location_tag))
    }
}
