//! A lazily decoded part of a customer, written back verbatim unless it was modified.
//!
//! The cost of a turn thus depends on what it touches, not on the customer's size. For the layout, see [`super::snapshot`].
//! Every use of a section would get its own copy of the functions that are marked `#[inline(never)]`.

use crate::state::encoding::packed_msgpack::unpack_if_packed;
use crate::state::encoding::records;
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
    /// Whether the section is written as records (`crate::state::encoding::records`), and had another encoding before.
    const HAS_RECORDS: bool = false;

    /// Appends the encoded section to `out`.
    fn encode_section(&self, out: &mut Vec<u8>);

    /// Decodes a complete section, in this or an earlier encoding. The result may keep references into the shared snapshot.
    ///
    /// # Errors
    /// [`Unreadable`] if the section is corrupt or from a newer version. Never panics, and allocations are bounded by the input size.
    fn decode_section(section: &SectionBytes) -> Result<Self, Unreadable>;

    /// Validates what [`SectionFormat::decode_section`] left undecoded.
    fn validate_section(&self) -> Result<(), Unreadable> {
        Ok(())
    }
}

/// Reads a value and the optional extension after it, which takes its default if absent.
///
/// # Errors
/// [`Unreadable`], with the name of the corrupt part.
pub fn read_with_extension<T: DeserializeOwned, A: DeserializeOwned + Default>(
    section: &SectionBytes,
    [base_name, extension_name]: [&'static str; 2],
) -> Result<(T, A), Unreadable> {
    let plain = unpack_if_packed(section)?;
    let mut input = msgpack::Reader::new(&plain);
    let base = input.read().map_err(|error| Unreadable::new(base_name, error))?;
    let extension = if input.is_at_end() {
        A::default()
    } else {
        input.read().map_err(|error| Unreadable::new(extension_name, error))?
    };
    Ok((base, extension))
}

impl<T: Serialize + DeserializeOwned + Default + PartialEq> SectionFormat for T {
    fn encode_section(&self, out: &mut Vec<u8>) {
        msgpack::write(out, self);
    }

    fn decode_section(section: &SectionBytes) -> Result<Self, Unreadable> {
        let plain = unpack_if_packed(section)?;
        msgpack::from_slice(&plain).map_err(|error| Unreadable::new("customer snapshot", error))
    }
}

/// A byte range of a shared snapshot.
#[derive(Clone, Debug)]
pub struct SectionBytes {
    snapshot: Arc<[u8]>,
    range: Range<usize>,
}

impl SectionBytes {
    pub fn new(snapshot: &Arc<[u8]>, range: Range<usize>) -> Self {
        assert!(
            range.start <= range.end && range.end <= snapshot.len(),
            "a section lies inside its snapshot"
        );
        SectionBytes { snapshot: Arc::clone(snapshot), range }
    }

    /// A copy of bytes that are not part of a snapshot.
    pub(crate) fn copied_from(bytes: &[u8]) -> Self {
        SectionBytes::new(&bytes.into(), 0..bytes.len())
    }

    /// A subrange.
    pub(crate) fn slice(&self, range: Range<usize>) -> Self {
        let start = self.range.start;
        SectionBytes::new(&self.snapshot, start + range.start..start + range.end)
    }
}

impl Deref for SectionBytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.snapshot[self.range.clone()]
    }
}

/// A lazily decoded part of a customer.
///
/// [`Deref`] decodes it once. [`DerefMut`] also marks it dirty, which forces re-encoding, so borrow mutably only when something
/// changes. Its functions take no `self`, so that they cannot shadow the inner type's methods.
#[derive(Clone, Default)]
pub struct Section<T> {
    /// The encoded bytes, or `None` if the section is new or dirty.
    stored: Option<SectionBytes>,
    value: OnceLock<T>,
}

impl<T: SectionFormat> Section<T> {
    /// Wraps stored bytes; empty bytes mean the default. This or another copy must be [checked](Section::check) before use.
    pub(crate) fn from_stored(bytes: SectionBytes) -> Self {
        Section { stored: Some(bytes).filter(|bytes| !bytes.is_empty()), value: OnceLock::new() }
    }

    /// Decodes, validates and caches the section.
    ///
    /// # Errors
    /// [`Unreadable`] if it is corrupt or of a newer version.
    #[inline(never)]
    pub(crate) fn check(this: &Self) -> Result<(), Unreadable> {
        let Some(stored) = &this.stored else { return Ok(()) };
        let value = T::decode_section(stored)?;
        value.validate_section()?;
        let _ = this.value.set(value);
        Ok(())
    }

    /// Borrows mutably without marking the section dirty, for transient state.
    pub(crate) fn transient_mut(this: &mut Self) -> &mut T {
        let _ = &**this;
        this.value.get_mut().expect("just decoded")
    }

    /// Applies `change`, and marks the section dirty only if its value differs afterwards.
    pub(crate) fn update<R>(this: &mut Self, change: impl FnOnce(&mut T) -> R) -> R
    where
        T: Clone,
    {
        let mut value = T::clone(this);
        let result = change(&mut value);
        if **this != value {
            *this = value.into();
        }
        result
    }

    /// Whether the section was read from stored bytes and not changed since. An empty section has no stored bytes.
    pub fn is_untouched(this: &Self) -> bool {
        this.stored.is_some()
    }

    /// Whether the section is known to equal an earlier clone of itself. Decodes nothing.
    pub(crate) fn is_unchanged_since(this: &Self, earlier: &Self) -> bool {
        Self::is_untouched(this) || earlier.stored.is_none() && this == earlier
    }

    /// The encoded bytes; `None` if the section is new or dirty.
    pub(crate) fn stored(this: &Self) -> Option<&[u8]> {
        this.stored.as_deref()
    }

    /// The encoded size, without decoding; 0 if the section is new or dirty.
    pub(crate) fn stored_bytes(this: &Self) -> usize {
        this.stored.as_ref().map_or(0, |stored| stored.len())
    }

    /// Appends the section to `out`. A default value takes no bytes. An earlier encoding is converted if it has been decoded.
    #[inline(never)]
    pub(crate) fn write(this: &Self, out: &mut Vec<u8>) {
        let is_current = Self::stored(this)
            .is_some_and(|stored| !T::HAS_RECORDS || stored.starts_with(&[records::MARKER]));

        match (&this.stored, this.value.get()) {
            (_, Some(value)) if !is_current && *value != T::default() => value.encode_section(out),
            (Some(stored), _) => out.extend_from_slice(stored),
            (None, _) => {}
        }
    }
}

impl<T: SectionFormat> Deref for Section<T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.value.get_or_init(|| match &self.stored {
            Some(stored) => T::decode_section(stored).expect("sections are checked before they are used"),
            None => T::default(),
        })
    }
}

impl<T: SectionFormat> DerefMut for Section<T> {
    #[inline(never)]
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
        value.encode_section(&mut bytes);
        let snapshot: Arc<[u8]> = bytes.into();
        let end = snapshot.len();
        Section::from_stored(SectionBytes::new(&snapshot, 3..end))
    }

    fn encode(section: &Section<Vec<u64>>) -> Vec<u8> {
        let mut out = Vec::new();
        Section::write(section, &mut out);
        out
    }

    #[test]
    fn unmodified_sections_are_written_back_verbatim() {
        let section = stored(&vec![7, 8]);
        assert_eq!(section.iter().sum::<u64>(), 15);
        assert!(Section::is_untouched(&section));
        assert_eq!(encode(&section), encode(&vec![7, 8].into()));
    }

    #[test]
    fn modified_sections_are_reencoded_and_empty_ones_take_no_bytes() {
        let mut section = stored(&vec![7, 8]);
        section.push(9);
        assert!(!Section::is_untouched(&section));
        assert_eq!(encode(&section), encode(&vec![7, 8, 9].into()));
        section.clear();
        assert!(encode(&section).is_empty());
        assert!(encode(&Section::default()).is_empty());
    }

    #[test]
    fn an_empty_section_is_unchanged_until_it_gains_a_value() {
        let empty = Section::<Vec<u64>>::default();
        let mut section = empty.clone();
        assert!(Section::is_unchanged_since(&section, &empty));
        section.push(1);
        assert!(!Section::is_unchanged_since(&section, &empty));

        let filled = stored(&vec![7]);
        let mut section = filled.clone();
        assert!(Section::is_unchanged_since(&section, &filled));
        section.clear();
        assert!(!Section::is_unchanged_since(&section, &filled));
    }

    #[test]
    fn a_damaged_section_is_found_by_its_check() {
        let snapshot: Arc<[u8]> = vec![0xc1].into();
        let damaged = Section::<Vec<u64>>::from_stored(SectionBytes::new(&snapshot, 0..1));
        assert!(Section::check(&damaged).is_err());
        assert!(Section::check(&stored(&vec![1])).is_ok());
    }
}
