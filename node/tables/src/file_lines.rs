//! Lines of a file with their numbers, none longer than memory allows.

use crate::row::Reject;
use std::io::{self, BufRead, Read};

/// A longer line is not read; rows of thousands of tags stay below.
const LINE_BYTES_MAX: u64 = 1 << 20;
/// What stands for bytes that are no text.
const DAMAGED: char = '\u{fffd}';

/// One line, without its end.
#[derive(Clone, Debug)]
pub struct FileLine {
    /// Counted from 1.
    pub number: u64,
    /// What is in it, as far as it was read.
    pub bytes: Vec<u8>,
    /// Longer than allowed: the rest was dropped.
    pub cut: bool,
    /// The encoding that it came in, if that was not UTF-8.
    pub translated_from: Option<&'static str>,
}

impl FileLine {
    /// Nothing but spaces.
    pub fn is_blank(&self) -> bool {
        !self.cut && self.bytes.iter().all(u8::is_ascii_whitespace)
    }

    pub fn text(&self) -> Result<&str, Reject> {
        let unreadable = |code, detail| {
            let written = String::from_utf8_lossy(&self.bytes).into_owned();
            Err(Reject { written, ..Reject::new(self.number, code, detail) })
        };
        if self.cut {
            return unreadable("line_too_long", format!("longer than {LINE_BYTES_MAX} bytes"));
        }
        match (std::str::from_utf8(&self.bytes), self.translated_from) {
            (Ok(text), Some(encoding)) if text.contains(DAMAGED) => {
                unreadable("damaged_text", format!("contains bytes that are not valid {encoding}"))
            }
            (Ok(text), _) => Ok(text),
            (Err(error), _) => {
                let place = error.valid_up_to() + 1;
                unreadable(
                    "not_utf8",
                    format!("not UTF-8 from byte {place} of the line on, as the other lines are"),
                )
            }
        }
    }
}

/// Reads line by line.
pub struct FileLines {
    reader: Box<dyn BufRead + Send>,
    number: u64,
    end: u8,
    translated_from: Option<&'static str>,
}

impl FileLines {
    /// Begins with line 1; each ends in `end`.
    pub fn new(reader: Box<dyn BufRead + Send>, end: u8, translated_from: Option<&'static str>) -> Self {
        FileLines { reader, number: 0, end, translated_from }
    }

    /// The next line; `None` after the last. A byte-order mark before the first is dropped.
    pub fn next_line(&mut self) -> io::Result<Option<FileLine>> {
        let mut bytes = Vec::new();
        if self.reader.by_ref().take(LINE_BYTES_MAX + 1).read_until(self.end, &mut bytes)? == 0 {
            return Ok(None);
        }
        self.number += 1;
        let ended = bytes.last() == Some(&self.end);
        let cut = !ended && bytes.len() as u64 > LINE_BYTES_MAX;
        if cut {
            self.reader.skip_until(self.end)?;
        }
        if ended {
            bytes.pop();
        }
        if bytes.last() == Some(&b'\r') {
            bytes.pop();
        }
        if self.number == 1 && bytes.starts_with(b"\xef\xbb\xbf") {
            bytes.drain(..3);
        }
        Ok(Some(FileLine { number: self.number, bytes, cut, translated_from: self.translated_from }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_come_without_their_ends_and_a_too_long_one_is_skipped() {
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
