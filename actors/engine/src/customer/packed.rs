//! Varints and a reader for sections with a custom encoding.

use crate::customer::section::SectionBytes;
use playbook::base::unreadable::Unreadable;

/// Reads a section from its start.
pub(super) struct SectionReader<'a> {
    section: &'a SectionBytes,
    at: usize,
    what: &'static str,
}

impl<'a> SectionReader<'a> {
    pub fn new(section: &'a SectionBytes, what: &'static str) -> Self {
        SectionReader { section, at: 0, what }
    }

    pub fn wrong(&self, detail: &str) -> Unreadable {
        Unreadable::new(self.what, detail)
    }

    pub fn take(&mut self, count: usize) -> Result<&'a [u8], Unreadable> {
        let taken = self.section[self.at..].get(..count).ok_or_else(|| self.wrong("it is cut off"))?;
        self.at += count;
        Ok(taken)
    }

    /// The next bytes, to be decoded later.
    pub fn part(&mut self, length: usize) -> Result<SectionBytes, Unreadable> {
        let start = self.at;
        self.take(length)?;
        Ok(self.section.part(start..self.at))
    }

    /// Everything that is left, to be decoded later.
    pub fn rest(&self) -> SectionBytes {
        self.section.part(self.at..self.section.len())
    }

    pub fn unsigned(&mut self) -> Result<u64, Unreadable> {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let byte = *self.section.get(self.at).ok_or_else(|| self.wrong("it is cut off"))?;
            self.at += 1;
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(value);
            }
        }
        Err(self.wrong("a number does not end"))
    }

    /// Reads a count of items of at least `bytes_each`. Rejects one that exceeds the remaining input, before any allocation.
    pub fn count(&mut self, bytes_each: usize) -> Result<usize, Unreadable> {
        let count = usize::try_from(self.unsigned()?).unwrap_or(usize::MAX);
        if count > (self.section.len() - self.at) / bytes_each {
            return Err(self.wrong("a count is too large"));
        }
        Ok(count)
    }

    pub fn text(&mut self) -> Result<&'a str, Unreadable> {
        let length = self.count(1)?;
        std::str::from_utf8(self.take(length)?).map_err(|_| self.wrong("text is not UTF-8"))
    }

    /// Fails if there are trailing bytes.
    pub fn end(&self) -> Result<(), Unreadable> {
        match self.at == self.section.len() {
            true => Ok(()),
            false => Err(self.wrong("bytes are left over")),
        }
    }
}
