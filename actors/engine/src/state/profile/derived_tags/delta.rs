//! The difference between two states of the derived tags, for the decision log. Of a window, it holds only the buckets that changed.
//!
//! The writer does not have the older state. It has a summary of the writes since, which the customer keeps. Events change the buckets
//! from their time on, and expiry drops the oldest. After any other change the state is logged whole.

use super::window::SlidingWindow;
use super::{DerivationState, Derivations};
use crate::state::encoding::compact::{Input, put_count};
use crate::state::section::{Section, SectionBytes, SectionFormat};
use playbook::base::unreadable::Unreadable;
use playbook::{TagNumber, Timestamp};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// What may differ from an earlier state with the same tags. False positives are harmless.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DirtyDerivations {
    /// Sorted.
    tags: Vec<u32>,
    /// The time of the earliest event.
    events_from: Timestamp,
    tombstones: bool,
}

impl DirtyDerivations {
    pub(crate) fn none() -> Self {
        DirtyDerivations { tags: Vec::new(), events_from: Timestamp::MAX, tombstones: false }
    }

    /// Whether all writes to `derivations` since it was read are already included.
    pub(crate) fn covers(&self, derivations: &Derivations) -> bool {
        derivations.states.events_from().is_some_and(|from| from >= self.events_from)
            && (self.tombstones || Section::is_untouched(&derivations.tombstones))
            && derivations.states.written_tags().all(|tag| self.tags.binary_search(&tag.0).is_ok())
    }

    /// Adds the writes to `derivations` since it was read. Returns `None` if no delta can express them.
    pub(crate) fn with_writes(mut self, derivations: &Derivations) -> Option<Self> {
        self.events_from = self.events_from.min(derivations.states.events_from()?);
        self.tombstones |= !Section::is_untouched(&derivations.tombstones);
        self.tags.extend(derivations.states.written_tags().map(|tag| tag.0));
        self.tags.sort_unstable();
        self.tags.dedup();
        Some(self)
    }

    /// The delta from the earlier state to the encoded state `current`. `None` if `current` itself is shorter.
    pub(crate) fn delta(&self, current: &[u8]) -> Option<Vec<u8>> {
        let derivations = Derivations::decode_section(&SectionBytes::copied_from(current)).ok()?;
        let mut out = Vec::with_capacity(256);
        put_count(&mut out, self.tags.len() << 1 | usize::from(self.tombstones));
        let mut newest = Timestamp::from_ms(0);
        for &tag in &self.tags {
            put_count(&mut out, tag as usize);
            let state = derivations.states.get(TagNumber(tag))?;
            if state.windows().is_empty() {
                let stored = derivations.states.stored(TagNumber(tag))?;
                put_count(&mut out, stored.len());
                out.extend_from_slice(stored);
            }
            for window in state.windows() {
                window.write_changes(&mut out, self.events_from, newest);
                newest = window.newest();
            }
        }
        if self.tombstones {
            Section::write(&derivations.tombstones, &mut out);
        }
        Some(out).filter(|delta| delta.len() < current.len())
    }
}

/// The encoded state that results from an encoded state and its deltas, oldest first.
pub(crate) fn apply_deltas(base: &[u8], deltas: &[Vec<u8>]) -> Result<Vec<u8>, Unreadable> {
    if deltas.is_empty() {
        return Ok(base.to_vec());
    }
    let mut derivations = Derivations::decode_section(&SectionBytes::copied_from(base))?;
    derivations.validate_section()?;
    for delta in deltas {
        apply_delta(&mut derivations, &mut Input::new(delta, "logged derivations"))?;
    }
    let mut bytes = Vec::with_capacity(base.len());
    derivations.encode_section(&mut bytes);
    Ok(bytes)
}

fn apply_delta(derivations: &mut Derivations, input: &mut Input<'_>) -> Result<(), Unreadable> {
    let head = input.index()?;
    let mut newest = Timestamp::from_ms(0);
    for _ in 0..head >> 1 {
        let tag = TagNumber(u32::try_from(input.index()?).map_err(|_| input.corrupt_error())?);
        let windows = derivations.states.get_mut(tag).ok_or_else(|| input.corrupt_error())?.windows_mut();
        if windows.is_empty() {
            let length = input.count()?;
            derivations.states.insert_stored(tag, input.take(length)?)?;
            continue;
        }
        for window in windows {
            window.apply_changes(input, newest)?;
            newest = window.newest();
        }
    }
    if head & 1 == 1 {
        derivations.tombstones = Section::from_stored(SectionBytes::copied_from(input.rest()));
        Section::check(&derivations.tombstones)?;
    }
    Ok(())
}

impl DerivationState {
    /// The windows that make up the state; none if it has other parts.
    pub(super) fn windows(&self) -> SmallVec<&SlidingWindow, 2> {
        match self {
            DerivationState::Sum(window) | DerivationState::Extreme(window) => SmallVec::from([window]),
            DerivationState::Mean(mean) => mean.windows().into(),
            _ => SmallVec::new(),
        }
    }

    fn windows_mut(&mut self) -> Vec<&mut SlidingWindow> {
        match self {
            DerivationState::Sum(window) | DerivationState::Extreme(window) => vec![window],
            DerivationState::Mean(mean) => mean.windows_mut().into(),
            _ => Vec::new(),
        }
    }
}
