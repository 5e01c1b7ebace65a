//! Varints and a reader for sections with a custom encoding.

use crate::state::section::SectionBytes;
use playbook::base::unreadable::Unreadable;

/// Reads a section from its start.
pub(crate) struct SectionReader<'a> {
    section: &'a SectionBytes,
    offset: usize,
    format_name: &'static str,
}

impl<'a> SectionReader<'a> {
    pub fn new(section: &'a SectionBytes, format_name: &'static str) -> Self {
        SectionReader { section, offset: 0, format_name }
    }

    pub fn error(&self, detail: &str) -> Unreadable {
        Unreadable::new(self.format_name, detail)
    }

    pub fn take(&mut self, count: usize) -> Result<&'a [u8], Unreadable> {
        let taken = self.section[self.offset..].get(..count).ok_or_else(|| self.error("it is cut off"))?;
        self.offset += count;
        Ok(taken)
    }

    /// The next bytes, to be decoded later.
    pub fn take_slice(&mut self, length: usize) -> Result<SectionBytes, Unreadable> {
        let start = self.offset;
        self.take(length)?;
        Ok(self.section.slice(start..self.offset))
    }

    /// Everything that is left, to be decoded later.
    pub fn rest(&self) -> SectionBytes {
        self.section.slice(self.offset..self.section.len())
    }

    pub fn unsigned(&mut self) -> Result<u64, Unreadable> {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let byte = *self.section.get(self.offset).ok_or_else(|| self.error("it is cut off"))?;
            self.offset += 1;
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(value);
            }
        }
        Err(self.error("a varint is too long"))
    }

    /// Reads a count of items of at least `bytes_each`. Rejects one that exceeds the remaining input, before any allocation.
    pub fn count(&mut self, bytes_each: usize) -> Result<usize, Unreadable> {
        let count = usize::try_from(self.unsigned()?).unwrap_or(usize::MAX);
        if count > (self.section.len() - self.offset) / bytes_each {
            return Err(self.error("a count is too large"));
        }
        Ok(count)
    }

    pub fn text(&mut self) -> Result<&'a str, Unreadable> {
        let length = self.count(1)?;
        std::str::from_utf8(self.take(length)?).map_err(|_| self.error("text is not UTF-8"))
    }

    /// Fails if there are trailing bytes.
    pub fn end(&self) -> Result<(), Unreadable> {
        if self.offset == self.section.len() { Ok(()) } else { Err(self.error("bytes are left over")) }
    }
}
