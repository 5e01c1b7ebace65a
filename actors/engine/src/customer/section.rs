//! A lazily decoded part of a customer, written back verbatim unless it was modified.
//!
//! The cost of a turn thus depends on what it touches, not on the customer's size. For the layout, see [`super::snapshot`].

use playbook::base::msgpack;
use playbook::base::unreadable::Unreadable;
use serde::de::DeserializeOwned;
use serde::{Serialize, Serializer};
use std::fmt;
use std::ops::{Deref, DerefMut, Range};
use std::sync::{Arc, OnceLock};

/// The encoding of a section. Types with `Serialize`, `Deserialize`, `Default` and `PartialEq` get MessagePack; frequently read
/// sections have a custom encoding.
pub trait SectionFormat: Default + PartialEq {
    /// Writes the part at the end of `out`.
    fn write_form(&self, out: &mut Vec<u8>);

    /// Reads what [`SectionFormat::write_form`] wrote, all of it. The bytes may be kept: they are a part of `section.snapshot`.
    ///
    /// # Errors
    /// [`Unreadable`] when it is damaged or of a newer version. Never panics, never allocates more than the bytes can
    /// hold.
    fn read_form(section: &SectionBytes) -> Result<Self, Unreadable>;

    /// Validates what [`SectionFormat::read_form`] left undecoded.
    fn check_form(&self) -> Result<(), Unreadable> {
        Ok(())
    }
}

/// Reads a value and the optional extension after it, which takes its default if absent.
///
/// # Errors
/// [`Unreadable`], with the name of the corrupt part.
pub fn read_with_addition<T: DeserializeOwned, A: DeserializeOwned + Default>(
    section: &SectionBytes,
    [known_name, addition_name]: [&'static str; 2],
) -> Result<(T, A), Unreadable> {
    let mut input = msgpack::Reader::new(section);
    let known = input.read().map_err(|error| Unreadable::new(known_name, error))?;
    let addition = match input.is_at_end() {
        true => A::default(),
        false => input.read().map_err(|error| Unreadable::new(addition_name, error))?,
    };
    Ok((known, addition))
}

impl<T: Serialize + DeserializeOwned + Default + PartialEq> SectionFormat for T {
    fn write_form(&self, out: &mut Vec<u8>) {
        msgpack::write(out, self);
    }

    fn read_form(section: &SectionBytes) -> Result<Self, Unreadable> {
        msgpack::from_slice(section).map_err(|error| Unreadable::new("customer snapshot", error))
    }
}

/// A byte range of a shared snapshot.
#[derive(Clone, Debug)]
pub struct SectionBytes {
    snapshot: Arc<[u8]>,
    place: Range<usize>,
}

impl SectionBytes {
    pub fn new(snapshot: &Arc<[u8]>, place: Range<usize>) -> Self {
        assert!(
            place.start <= place.end && place.end <= snapshot.len(),
            "a section lies inside its snapshot"
        );
        SectionBytes { snapshot: Arc::clone(snapshot), place }
    }

    /// A subrange.
    pub(super) fn part(&self, place: Range<usize>) -> Self {
        let start = self.place.start;
        SectionBytes::new(&self.snapshot, start + place.start..start + place.end)
    }
}

impl Deref for SectionBytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.snapshot[self.place.clone()]
    }
}

/// A lazily decoded part of a customer.
///
/// [`Deref`] decodes it once. [`DerefMut`] also marks it dirty, which forces re-encoding, so borrow mutably only when something
/// changes. Its functions take no `self`, so that they cannot shadow the inner type's methods.
#[derive(Clone, Default)]
pub struct Section<T> {
    /// As it was read; `None` when it is new or may have been changed.
    stored: Option<SectionBytes>,
    value: OnceLock<T>,
}

impl<T: SectionFormat> Section<T> {
    /// Wraps stored bytes; empty bytes mean the default. This or another copy must be [checked](Section::check) before use.
    pub(super) fn stored(bytes: SectionBytes) -> Self {
        Section { stored: Some(bytes).filter(|bytes| !bytes.is_empty()), value: OnceLock::new() }
    }

    /// Decodes, validates and caches the section.
    ///
    /// # Errors
    /// [`Unreadable`] if it is corrupt or of a newer version.
    pub(super) fn check(this: &Self) -> Result<(), Unreadable> {
        let Some(stored) = &this.stored else { return Ok(()) };
        let value = T::read_form(stored)?;
        value.check_form()?;
        let _ = this.value.set(value);
        Ok(())
    }

    /// Borrows mutably without marking the section dirty, for transient state.
    pub(super) fn unwritten(this: &mut Self) -> &mut T {
        let _ = &**this;
        this.value.get_mut().expect("just decoded")
    }

    /// Whether nothing was changed since it was read.
    pub fn is_untouched(this: &Self) -> bool {
        this.stored.is_some()
    }

    /// Its size as it was read, without decoding it; 0 when it is new or may have been changed.
    pub(crate) fn stored_bytes(this: &Self) -> usize {
        this.stored.as_ref().map_or(0, |stored| stored.len())
    }

    /// Appends the section to `out`. A default value takes no bytes.
    pub(super) fn write(this: &Self, out: &mut Vec<u8>) {
        match (&this.stored, this.value.get()) {
            (Some(stored), _) => out.extend_from_slice(stored),
            (None, Some(value)) if *value != T::default() => value.write_form(out),
            (None, _) => {}
        }
    }
}

impl<T: SectionFormat> Deref for Section<T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.value.get_or_init(|| match &self.stored {
            Some(stored) => T::read_form(stored).expect("sections are checked before they are used"),
            None => T::default(),
        })
    }
}

impl<T: SectionFormat> DerefMut for Section<T> {
    fn deref_mut(&mut self) -> &mut T {
        let _ = &**self;
        self.stored = None;
        self.value.get_mut().expect("just decoded")
    }
}

impl<T: SectionFormat> From<T> for Section<T> {
    fn from(value: T) -> Self {
        Section { stored: None, value: OnceLock::from(value) }
    }
}

/// Serialises as the inner value.
impl<T: SectionFormat + Serialize> Serialize for Section<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (**self).serialize(serializer)
    }
}

impl<T: SectionFormat> PartialEq for Section<T> {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl<T: SectionFormat> PartialEq<T> for Section<T> {
    fn eq(&self, other: &T) -> bool {
        **self == *other
    }
}

impl<T: SectionFormat + fmt::Debug> fmt::Debug for Section<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored(value: &Vec<u64>) -> Section<Vec<u64>> {
        let mut bytes = vec![0xff; 3];
        value.write_form(&mut bytes);
        let snapshot: Arc<[u8]> = bytes.into();
        let end = snapshot.len();
        Section::stored(SectionBytes::new(&snapshot, 3..end))
    }

    fn written(section: &Section<Vec<u64>>) -> Vec<u8> {
        let mut out = Vec::new();
        Section::write(section, &mut out);
        out
    }

    #[test]
    fn what_is_only_read_is_written_back_as_it_was() {
        let section = stored(&vec![7, 8]);
        assert_eq!(section.iter().sum::<u64>(), 15);
        assert!(Section::is_untouched(&section));
        assert_eq!(written(&section), written(&vec![7, 8].into()));
    }

    #[test]
    fn modified_sections_are_reencoded_and_empty_ones_take_no_bytes() {
        let mut section = stored(&vec![7, 8]);
        section.push(9);
        assert!(!Section::is_untouched(&section));
        assert_eq!(written(&section), written(&vec![7, 8, 9].into()));
        section.clear();
        assert!(written(&section).is_empty());
        assert!(written(&Section::default()).is_empty());
    }

    #[test]
    fn a_damaged_section_is_found_by_its_check() {
        let snapshot: Arc<[u8]> = vec![0xc1].into();
        let damaged = Section::<Vec<u64>>::stored(SectionBytes::new(&snapshot, 0..1));
        assert!(Section::check(&damaged).is_err());
        assert!(Section::check(&stored(&vec![1])).is_ok());
    }
}
