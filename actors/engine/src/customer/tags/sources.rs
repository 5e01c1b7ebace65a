//! The interned source names of a customer's tags.
//!
//! Names are reference-counted, and the slot of an unused one is freed immediately.

use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;

/// A source's place in the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SourceNumber(pub u32);

impl SourceNumber {
    /// The pseudo-source of derived values.
    pub const DERIVED: SourceNumber = SourceNumber(u32::MAX);
}

#[derive(Clone, Debug, Default)]
pub struct Sources {
    /// Name and reference count. A free slot has an empty name and a count of 0.
    places: Vec<(Name, u32)>,
}

impl Sources {
    pub(super) fn name(&self, source: SourceNumber) -> &Name {
        &self.places[source.0 as usize].0
    }

    /// Interns the name and increments its reference count.
    pub(super) fn acquire(&mut self, name: &Name) -> SourceNumber {
        let known = self.places.iter().position(|(known, count)| *count > 0 && known == name);
        let free = || self.places.iter().position(|(_, count)| *count == 0);
        let ix = known.or_else(free).unwrap_or(self.places.len());
        if ix == self.places.len() {
            self.places.push(("".into(), 0));
        }
        let place = &mut self.places[ix];
        if place.1 == 0 {
            place.0 = Name::clone(name);
        }
        place.1 += 1;
        SourceNumber(ix as u32)
    }

    /// Decrements the reference count.
    pub(super) fn release(&mut self, source: SourceNumber) {
        let Some(place) = self.places.get_mut(source.0 as usize) else { return };
        place.1 = place.1.saturating_sub(1);
        if place.1 == 0 {
            place.0 = "".into();
        }
        while self.places.last().is_some_and(|(_, count)| *count == 0) {
            self.places.pop();
        }
    }

    pub(super) fn places(&self) -> &[(Name, u32)] {
        &self.places
    }

    /// The table as it was written.
    pub(super) fn of(places: Vec<(Name, u32)>) -> Self {
        Sources { places }
    }

    /// Compares the counts with a recount.
    pub(super) fn check(&self, recount: &[u32]) -> Result<(), Unreadable> {
        let counts = self.places.iter().map(|(_, count)| count);
        match counts.eq(recount) {
            true => Ok(()),
            false => Err(Unreadable::new(super::form::WHAT, "its sources are miscounted")),
        }
    }
}
