//! The interned source names of a customer's tags.
//!
//! Names are reference-counted, and the slot of an unused one is freed immediately.

use playbook::Name;
use playbook::base::unreadable::Unreadable;

/// A source's index in the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SourceNumber(pub u32);

impl SourceNumber {
    /// The pseudo-source of derived values.
    pub const DERIVED: SourceNumber = SourceNumber(u32::MAX);
}

#[derive(Clone, Debug, Default)]
pub struct Sources {
    /// Name and reference count. A free slot has an empty name and a count of 0.
    slots: Vec<(Name, u32)>,
}

impl Sources {
    pub(super) fn name(&self, source: SourceNumber) -> &Name {
        &self.slots[source.0 as usize].0
    }

    /// Interns the name and increments its reference count.
    pub(super) fn acquire(&mut self, name: &Name) -> SourceNumber {
        let existing = self.slots.iter().position(|(interned, count)| *count > 0 && interned == name);
        let free = || self.slots.iter().position(|(_, count)| *count == 0);
        let ix = existing.or_else(free).unwrap_or(self.slots.len());
        if ix == self.slots.len() {
            self.slots.push(("".into(), 0));
        }
        let slot = &mut self.slots[ix];
        if slot.1 == 0 {
            slot.0 = Name::clone(name);
        }
        slot.1 += 1;
        SourceNumber(ix as u32)
    }

    /// Decrements the reference count.
    pub(super) fn release(&mut self, source: SourceNumber) {
        let Some(slot) = self.slots.get_mut(source.0 as usize) else { return };
        slot.1 = slot.1.saturating_sub(1);
        if slot.1 == 0 {
            slot.0 = "".into();
        }
        while self.slots.last().is_some_and(|(_, count)| *count == 0) {
            self.slots.pop();
        }
    }

    pub(super) fn slots(&self) -> &[(Name, u32)] {
        &self.slots
    }

    pub(super) fn from_slots(slots: Vec<(Name, u32)>) -> Self {
        Sources { slots }
    }

    /// Compares the counts with a recount.
    pub(super) fn check(&self, recount: &[u32]) -> Result<(), Unreadable> {
        let counts = self.slots.iter().map(|(_, count)| count);
        if counts.eq(recount) {
            Ok(())
        } else {
            Err(Unreadable::new(super::encoding::FORMAT_NAME, "its sources are miscounted"))
        }
    }
}
