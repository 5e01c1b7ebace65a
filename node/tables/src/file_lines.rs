//! Reads a file as numbered lines of bounded length.

use crate::row::Reject;
use std::io::{self, BufRead, Read};

/// Longer lines are rejected. Rows with thousands of tags stay below this.
const LINE_BYTES_MAX: u64 = 1 << 20;
/// Decoders substitute this for invalid bytes.
const REPLACEMENT_CHAR: char = '\u{fffd}';

/// One line, without its terminator.
#[derive(Clone, Debug)]
pub struct FileLine {
    /// Counted from 1.
    pub number: u64,
    /// The line's content, up to the length limit.
    pub bytes: Vec<u8>,
    /// Whether the line exceeded the limit, and its rest was dropped.
    pub is_truncated: bool,
    /// The original encoding, if it was not UTF-8.
    pub source_encoding: Option<&'static str>,
}

impl FileLine {
    /// Whether the line has only whitespace.
    pub fn is_blank(&self) -> bool {
        !self.is_truncated && self.bytes.iter().all(u8::is_ascii_whitespace)
    }

    pub fn text(&self) -> Result<&str, Reject> {
        let unreadable = |code, detail| {
            let raw_line = String::from_utf8_lossy(&self.bytes).into_owned();
            Err(Reject { raw: raw_line, ..Reject::new(self.number, code, detail) })
        };
        if self.is_truncated {
            return unreadable("line_too_long", format!("longer than {LINE_BYTES_MAX} bytes"));
        }
        match (std::str::from_utf8(&self.bytes), self.source_encoding) {
            (Ok(text), Some(encoding)) if text.contains(REPLACEMENT_CHAR) => {
                unreadable("damaged_text", format!("contains bytes that are not valid {encoding}"))
            }
            (Ok(text), _) => Ok(text),
            (Err(error), _) => {
                let byte_number = error.valid_up_to() + 1;
                unreadable(
                    "not_utf8",
                    format!("not UTF-8 from byte {byte_number} of the line on, as the other lines are"),
                )
            }
        }
    }
}

/// Reads line by line.
pub struct FileLines {
    reader: Box<dyn BufRead + Send>,
    number: u64,
    terminator: u8,
    source_encoding: Option<&'static str>,
}

impl FileLines {
    /// Lines are numbered from 1, and end with `terminator`.
    pub fn new(
        reader: Box<dyn BufRead + Send>,
        terminator: u8,
        source_encoding: Option<&'static str>,
    ) -> Self {
        FileLines { reader, number: 0, terminator, source_encoding }
    }

    /// The next line; `None` after the last. A byte-order mark before the first is dropped.
    pub fn next_line(&mut self) -> io::Result<Option<FileLine>> {
        let mut bytes = Vec::new();
        if self.reader.by_ref().take(LINE_BYTES_MAX + 1).read_until(self.terminator, &mut bytes)? == 0 {
            return Ok(None);
        }
        self.number += 1;
        let is_terminated = bytes.last() == Some(&self.terminator);
        let is_truncated = !is_terminated && bytes.len() as u64 > LINE_BYTES_MAX;
        if is_truncated {
            self.reader.skip_until(self.terminator)?;
        }
        if is_terminated {
            bytes.pop();
        }
        if bytes.last() == Some(&b'\r') {
            bytes.pop();
        }
        if self.number == 1 && bytes.starts_with(b"\xef\xbb\xbf") {
            bytes.drain(..3);
        }
        Ok(Some(FileLine { number: self.number, bytes, is_truncated, source_encoding: self.source_encoding }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terminators_are_stripped_and_an_overlong_line_is_skipped() {
        let mut file = b"\xef\xbb\xbfa\r\n\n".to_vec();
        file.extend(std::iter::repeat_n(b'x', usize::try_from(LINE_BYTES_MAX).unwrap() + 10));
        file.extend(b"\nlast");
        let mut lines = FileLines::new(Box::new(io::Cursor::new(file)), b'\n', None);
        let mut seen = Vec::new();
        while let Some(line) = lines.next_line().unwrap() {
            seen.push((line.number, line.text().map(str::to_owned).map_err(|reject| reject.code)));
        }
        let expected = [
            (1, Ok("a".to_owned())),
            (2, Ok(String::new())),
            (3, Err("line_too_long".to_owned())),
            (4, Ok("last".to_owned())),
        ];
        assert_eq!(seen, expected);
    }
}
