//! Universal Binary JSON, XGBoost's default format, as JSON text.
//!
//! Covers what XGBoost writes: containers with or without a count and a common type.

use serde_json::Value;

/// XGBoost nests eight levels.
const DEPTH_MAX: usize = 32;

/// Whether a file begins as such an object does: with the type of its first key's length.
pub fn is_ubjson(bytes: &[u8]) -> bool {
    matches!(bytes, [b'{', b'i' | b'U' | b'I' | b'l' | b'L' | b'#' | b'$', ..])
}

/// The same document as JSON; `None` if it is damaged or cut off.
pub fn to_json(bytes: &[u8]) -> Option<String> {
    let mut reader = Reader { rest: bytes, json: String::new() };
    let [marker] = reader.take()?;
    reader.value(marker, 0)?;
    Some(reader.json)
}

struct Reader<'a> {
    rest: &'a [u8],
    json: String,
}

impl Reader<'_> {
    fn value(&mut self, marker: u8, depth: usize) -> Option<()> {
        let scalar: Value = match marker {
            b'[' | b'{' if depth < DEPTH_MAX => return self.container(marker, depth),
            b'Z' => Value::Null,
            b'T' | b'F' => (marker == b'T').into(),
            b'S' => self.text()?,
            b'd' => {
                // As the shortest text that is the same 32 bits; null if it is no number.
                let number = f32::from_be_bytes(self.take()?);
                self.json += &serde_json::to_string(&number).ok()?;
                return Some(());
            }
            b'D' => f64::from_be_bytes(self.take()?).into(),
            _ => self.integer(marker)?.into(),
        };
        self.json += &scalar.to_string();
        Some(())
    }

    fn container(&mut self, open: u8, depth: usize) -> Option<()> {
        let close = if open == b'[' { b']' } else { b'}' };
        let common = if self.skip(b'$') { Some(self.take::<1>()?[0]) } else { None };
        let count = if self.skip(b'#') { Some(self.length()?) } else { None };
        // Items without bytes would make any amount of text from a small file.
        if matches!(common, Some(b'Z' | b'T' | b'F')) {
            return None;
        }
        self.json.push(char::from(open));
        let mut done = 0;
        while count.map_or_else(|| !self.skip(close), |count| done < count) {
            self.json += if done > 0 { "," } else { "" };
            if open == b'{' {
                let key = self.text()?;
                self.json += &format!("{key}:");
            }
            let marker = common.or_else(|| Some(self.take::<1>()?[0]))?;
            self.value(marker, depth + 1)?;
            done += 1;
        }
        self.json.push(char::from(close));
        Some(())
    }

    fn text(&mut self) -> Option<Value> {
        let length = self.length()?;
        Some(std::str::from_utf8(self.rest.split_off(..length)?).ok()?.into())
    }

    fn length(&mut self) -> Option<usize> {
        let [marker] = self.take()?;
        usize::try_from(self.integer(marker)?).ok()
    }

    fn integer(&mut self, marker: u8) -> Option<i64> {
        Some(match marker {
            b'i' => i8::from_be_bytes(self.take()?).into(),
            b'U' => u8::from_be_bytes(self.take()?).into(),
            b'I' => i16::from_be_bytes(self.take()?).into(),
            b'l' => i32::from_be_bytes(self.take()?).into(),
            b'L' => i64::from_be_bytes(self.take()?),
            _ => return None,
        })
    }

    fn skip(&mut self, marker: u8) -> bool {
        self.rest.strip_prefix(&[marker]).map(|rest| self.rest = rest).is_some()
    }

    fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.rest.split_off(..N)?.try_into().ok()
    }
}
