//! Tag patches: validated as a whole, then written with their timestamp.

pub(super) mod at_event;
mod month_import;
mod widened_tags;

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::inputs::event::check_timestamp;
use crate::profile::ProfileMut;
use crate::profile::event::{AppliedEvent, to_amount};
use crate::state::profile::derived_tags::TagInput;
use crate::state::profile::derived_tags::ledger::LedgerStep;
use crate::state::profile::merges::SetTag;
use crate::state::{Customer, TagWrite};
use playbook::affinity::tag_as_f64;
use playbook::base::command_error::CommandError;
use playbook::base::zones::find_zone;
use playbook::dictionary::tag_value;
use playbook::{Derived, Name, Playbook, Tag, TagNumber, TagValue, Timestamp, Value};

/// One tag of a patch or a row, before validation.
pub(crate) struct TagChange<'a> {
    pub id: &'a str,
    /// `None`: the playbook does not declare it.
    pub tag: Option<&'a Tag>,
    /// `None` removes it.
    pub value: Option<&'a Value>,
}

impl ProfileMut<'_> {
    pub(crate) fn on_patch(
        &mut self,
        patch: &TagPatch,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<PatchOutcome, CommandError> {
        let set = patch.set.iter().map(|(id, value)| (id, Some(value)));
        let changes: Vec<TagChange<'_>> = set
            .chain(patch.unset.iter().map(|id| (id, None)))
            .map(|(id, value)| TagChange { id, tag: turn.active.playbook.tag(id), value })
            .collect();
        self.change_tags(&changes, &patch.source, patch.as_of, turn, effects)
    }

    /// Validates and writes tag changes. Reports the first error by tag id, values before removals, so that column order does not matter.
    pub(crate) fn change_tags(
        &mut self,
        changes: &[TagChange<'_>],
        source: &str,
        as_of: Option<Timestamp>,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<PatchOutcome, CommandError> {
        let playbook = &turn.active.playbook;
        let as_of = as_of.unwrap_or(turn.now);
        check_timestamp("as_of", as_of, turn.now)?;

        let mut plain = Vec::with_capacity(changes.len());
        let mut others = Vec::new();
        let mut failed: Option<(&TagChange<'_>, CommandError)> = None;
        for change in changes {
            if let Some((first, _)) = &failed
                && (first.value.is_none(), first.id) <= (change.value.is_none(), change.id)
            {
                continue;
            }
            match self.check_change(change, turn) {
                Ok((tag, Some(value))) if self.is_plain(tag, playbook) => plain.push((tag.number, value)),
                Ok(other) => others.push(other),
                Err(refusal) => failed = Some((change, refusal)),
            }
        }
        if let Some((change, refusal)) = failed {
            effects.metrics.rejected_tag = change.value.and(change.tag).map(|tag| tag.number);
            return Err(refusal);
        }

        let source: Name = source.into();
        if !self.identity.merges.is_empty() {
            let set_tag = |(number, value): &(TagNumber, TagValue)| SetTag {
                number: *number,
                value: Some(value.clone()),
                as_of,
                source: Name::clone(&source),
            };
            self.set_tags_mut().extend(plain.iter().map(set_tag));
        }
        let held = self.timed_rules_before(playbook, as_of, |inputs| {
            plain.iter().any(|(number, _)| inputs.tags.contains(number)) || !others.is_empty()
        });
        let mut writes = self.tags_mut().merge(plain, as_of, &source, turn.now);

        // The plain tags may include the billing day and the zone.
        let local_now = self.local_now(playbook, turn.now);
        let applied_event = AppliedEvent { playbook, data: &Value::Null, at: as_of, local_now };
        for (tag, value) in others {
            let write = match value {
                None => self.unset(tag, &applied_event),
                Some(value) => {
                    let special_write = if is_stage(playbook, tag) {
                        self.set_stage(&value, &applied_event)
                    } else {
                        self.import_month(tag, &value, &applied_event)
                    };
                    special_write.unwrap_or_else(|| self.write_tag(tag, value, &source, &applied_event))
                }
            };
            writes.push((tag.number, write));
        }

        let mut patched = PatchOutcome::default();
        let mut affects_decisions = false;
        let mut refreshed = false;
        for (number, write) in writes {
            if write == TagWrite::Changed {
                patched.changed += 1;
                affects_decisions = affects_decisions || self.is_decision_input(number, playbook);
                self.notify_journeys(number, playbook);
            } else {
                patched.unchanged += 1;
                refreshed |= write == TagWrite::Refreshed;
                patched.is_older =
                    patched.is_older || write == TagWrite::Ignored && self.has_newer_state(number, as_of);
            }
        }

        if patched.changed > 0 {
            self.advance_lifecycle(None, &applied_event, held);
        }
        if affects_decisions {
            self.invalidate_recommendations();
        }

        effects.changed |= patched.changed > 0 || refreshed;
        Ok(patched)
    }

    /// Writes a tag as of the event, unless a newer value exists. A derived tag restarts from the value.
    pub(crate) fn write_tag(
        &mut self,
        tag: &Tag,
        value: TagValue,
        source: &Name,
        event: &AppliedEvent<'_>,
    ) -> TagWrite {
        self.track_ownership(tag, event, |profile| profile.write_value(tag, value, source, event))
    }

    /// Removes a tag as of the event. A newer value stays, and an older write that arrives late is ignored.
    pub(crate) fn unset(&mut self, tag: &Tag, event: &AppliedEvent<'_>) -> TagWrite {
        self.track_ownership(tag, event, |profile| profile.remove_value(tag, event))
    }

    fn write_value(
        &mut self,
        tag: &Tag,
        value: TagValue,
        source: &Name,
        event: &AppliedEvent<'_>,
    ) -> TagWrite {
        let AppliedEvent { playbook, at: as_of, ref local_now, .. } = *event;
        self.note_for_merges(tag, Some(&value), as_of, source);
        self.backdate_tag(tag, as_of, local_now.now);
        if self.derivations.tombstones.supersedes(tag.number, as_of) {
            return TagWrite::Ignored;
        }
        let Some(derived) = &tag.derived else {
            let write = self.tags_mut().write(tag.number, value, as_of, source);
            match (write, tag.is_accumulated) {
                (TagWrite::Ignored, _) => {}
                (_, true) => {
                    self.derivations_mut().tombstones.record_reset(tag.number, as_of);
                }
                (_, false) if self.derivations.tombstones.reset_at(tag.number).is_some() => {
                    self.derivations_mut().tombstones.remove(tag.number);
                }
                (_, false) => {}
            }
            return write;
        };
        let Some(amount) = to_amount(&value) else { return TagWrite::Ignored };
        if *derived == Derived::Ledger {
            let before = self.derivations.newest(tag.number);
            return if self.update_derived_tag(tag, TagInput::LedgerEntry(LedgerStep::Set(amount)), event) {
                TagWrite::Changed
            } else if self.derivations.newest(tag.number) != before {
                TagWrite::Refreshed
            } else {
                TagWrite::Ignored
            };
        }
        let newest = self.derivations.newest(tag.number);
        // A sum of days replaces only complete days, so it keeps later events.
        let is_older = newest.is_some_and(|newest| newest >= as_of && !newest.is_future_dated(local_now.now));
        if is_older && !matches!(derived, Derived::Days(_)) {
            return TagWrite::Ignored;
        }
        self.derivations_mut().restart(tag.number, derived, amount, as_of, local_now);
        self.refresh_derived(tag, playbook, local_now);
        TagWrite::Changed
    }

    /// Sums are left out, because they stay with the survivor.
    fn note_for_merges(&mut self, tag: &Tag, value: Option<&TagValue>, as_of: Timestamp, source: &Name) {
        if tag.derived.is_none() && !tag.is_accumulated && !self.identity.merges.is_empty() {
            let set_tag =
                SetTag { number: tag.number, value: value.cloned(), as_of, source: Name::clone(source) };
            self.set_tags_mut().push(set_tag);
        }
    }

    /// Lets a change at `at` count as newer than one that a wrong clock has dated in the future. The real time of that one is unknown,
    /// but it is past. Other tags stay as they are, because it may be the present clock that is wrong.
    pub(super) fn backdate_tag(&mut self, tag: &Tag, at: Timestamp, now: Timestamp) {
        let number = tag.number;
        let is_future_dated = |stored_at: Timestamp| stored_at.is_future_dated(now);

        if self.derivations.tombstones.reset_at(number).is_some_and(is_future_dated) {
            self.derivations_mut().tombstones.remove(number);
        }

        if tag.derived.is_some() {
            if self.derivations.newest(number).is_some_and(is_future_dated) {
                self.derivations_mut().backdate(number, at.plus_ms(-1));
            }
        } else if let Some(entry) = self.tags.get(number).filter(|entry| is_future_dated(entry.as_of)) {
            let value = entry.value.clone();
            let source = Name::clone(self.tags.source(entry));
            self.tags_mut().put(number, value, at.plus_ms(-1), &source);
        }
    }

    fn remove_value(&mut self, tag: &Tag, event: &AppliedEvent<'_>) -> TagWrite {
        let AppliedEvent { playbook, at, ref local_now, .. } = *event;
        self.note_for_merges(tag, None, at, &Name::default());
        self.remove_int_value(tag);
        self.backdate_tag(tag, at, local_now.now);
        let is_recorded = match &tag.derived {
            Some(Derived::Ledger) => {
                let before = self.derivations.newest(tag.number);
                if self.update_derived_tag(tag, TagInput::LedgerEntry(LedgerStep::Unset), event) {
                    return TagWrite::Changed;
                }
                self.derivations.newest(tag.number) != before
            }
            _ if self.derivations.tombstones.reset_at(tag.number) >= Some(at) => false,
            Some(derived) => {
                let is_recorded = self.derivations_mut().discard_before(tag.number, derived, at, local_now);
                if self.refresh_derived(tag, playbook, local_now) {
                    return TagWrite::Changed;
                }
                is_recorded
            }
            None if self
                .tags
                .get(tag.number)
                .is_some_and(|entry| entry.as_of > at && !tag.is_accumulated) =>
            {
                false
            }
            None => {
                let is_recorded = self.derivations_mut().tombstones.record_reset(tag.number, at);
                if self.tags_mut().remove(tag.number, at) {
                    return TagWrite::Changed;
                }
                is_recorded
            }
        };
        if is_recorded { TagWrite::Refreshed } else { TagWrite::Ignored }
    }
}

impl Customer {
    fn has_newer_state(&self, tag: TagNumber, as_of: Timestamp) -> bool {
        self.tags
            .get(tag)
            .map_or_else(|| self.derivations.tombstones.supersedes(tag, as_of), |entry| entry.as_of > as_of)
    }

    fn check_change<'a>(
        &self,
        change: &TagChange<'a>,
        turn: Turn<'_>,
    ) -> Result<(&'a Tag, Option<TagValue>), CommandError> {
        let playbook = &turn.active.playbook;
        let tag = change.tag.ok_or_else(|| unknown_tag(change.id))?;
        let Some(value) = change.value else { return check_removable(playbook, tag).map(|()| (tag, None)) };
        let value = parse_tag_value(playbook, tag, value)?;
        self.check_lawful_basis(tag, turn.now)?;
        Ok((tag, Some(value)))
    }

    /// Whether writing the tag changes nothing but the tag vector.
    fn is_plain(&self, tag: &Tag, playbook: &Playbook) -> bool {
        tag.derived.is_none()
            && !tag.is_accumulated
            && !tag.owns
            && !is_stage(playbook, tag)
            && self.derivations.tombstones.reset_at(tag.number).is_none()
    }
}

pub fn declared_tag<'a>(playbook: &'a Playbook, id: &str) -> Result<&'a Tag, CommandError> {
    playbook.tag(id).ok_or_else(|| unknown_tag(id))
}

fn unknown_tag(id: &str) -> CommandError {
    CommandError::new(
        "unknown_tag",
        format!("tag {id} is not declared in the active playbook; declare it under tags"),
    )
}

/// Whether the tag holds the lifecycle stage, which can be changed but not removed.
fn is_stage(playbook: &Playbook, tag: &Tag) -> bool {
    playbook.life_cycle.as_ref().is_some_and(|lifecycle| lifecycle.tag == tag.number)
}

fn check_removable(playbook: &Playbook, tag: &Tag) -> Result<(), CommandError> {
    let id = &tag.id;
    if is_stage(playbook, tag) {
        let detail = format!("tag {id} is the lifecycle stage and can't be removed; set another stage");
        return Err(CommandError { code: "derived_tag", detail });
    }
    check_not_computed(tag)
}

fn check_not_computed(tag: &Tag) -> Result<(), CommandError> {
    if tag.has_formula {
        let detail =
            format!("tag {} is computed by its formula or model; change the tags that it reads", tag.id);
        return Err(CommandError { code: "derived_tag", detail });
    }
    Ok(())
}

/// Converts a value to the tag's type, and checks it against the tag's declaration.
pub fn parse_tag_value(playbook: &Playbook, tag: &Tag, value: &Value) -> Result<TagValue, CommandError> {
    let id = &tag.id;
    check_not_computed(tag)?;
    if let Some(
        Derived::Distinct { .. }
        | Derived::Crosses { .. }
        | Derived::Near { .. }
        | Derived::Dwell { .. }
        | Derived::Usual { .. },
    ) = tag.derived
    {
        let detail =
            format!("tag {id} is derived from events and can't be set; unset it, or send the events");
        return Err(CommandError { code: "derived_tag", detail });
    }
    let value = tag_value(&playbook.dictionary, tag, value).map_err(|expected| {
        CommandError::new("bad_tag_value", format!("tag {id} takes {expected}, not {}", describe(value)))
    })?;
    if let Some(range) = tag.range().filter(|range| !range.contains(&value)) {
        let value = tag_as_f64(&value).unwrap_or_default();
        let detail = format!("tag {id} takes {range}, not {value}");
        return Err(CommandError { code: "bad_tag_value", detail });
    }
    if let TagValue::Text(zone) = &value
        && playbook.tenant.zone_tag == Some(tag.number)
        && find_zone(zone).is_none()
    {
        // Quiet hours depend on it.
        let detail = format!("tag {id} takes a time zone such as Europe/Berlin or +01:00, not {zone:?}");
        return Err(CommandError { code: "bad_tag_value", detail });
    }
    Ok(value)
}

/// Describes a value for an error message. Short strings are quoted.
fn describe(value: &Value) -> String {
    match value {
        Value::Text(text) if text.chars().count() <= 40 => format!("{text:?}"),
        Value::Text(text) => format!("{} bytes of text", text.len()),
        other => other.kind().to_owned(),
    }
}

/// A timestamped set of tag changes from an external source.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct TagPatch {
    /// At most 64 bytes.
    pub source: String,
    /// The time at which the values were valid. Defaults to the time of arrival.
    pub as_of: Option<Timestamp>,
    /// Tags to set by id. An older `as_of` than the tag's own changes nothing.
    pub set: Vec<(String, Value)>,
    /// Tags to remove by id.
    pub unset: Vec<String>,
}

/// The numbers of tags that a patch changed and left unchanged.
#[derive(Clone, Debug, PartialEq, Eq, Default, serde::Serialize, serde::Deserialize)]
pub struct PatchOutcome {
    pub changed: usize,
    /// Tags left alone because a newer (or the same) value was there.
    #[serde(rename = "kept")]
    pub unchanged: usize,
    /// Whether any tag was left alone because the stored state is newer.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_older: bool,
}
