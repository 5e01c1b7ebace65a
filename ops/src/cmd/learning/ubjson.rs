//! Converts Universal Binary JSON, XGBoost's default format, to JSON text.
//!
//! Covers what XGBoost writes: containers with or without a count and a common type.

use serde_json::Value;

/// XGBoost nests eight levels.
const DEPTH_MAX: usize = 32;

/// Whether the bytes start like a UBJSON object: `{`, then the type marker of the first key's length.
pub fn is_ubjson(bytes: &[u8]) -> bool {
    matches!(bytes, [b'{', b'i' | b'U' | b'I' | b'l' | b'L' | b'#' | b'$', ..])
}

/// Converts the document; `None` if it is corrupt or truncated.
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
                // Write the shortest text that round-trips as `f32`, or null if it is not finite.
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
        let item_type = if self.skip(b'$') { Some(self.take::<1>()?[0]) } else { None };
        let count = if self.skip(b'#') { Some(self.length()?) } else { None };
        // Zero-size items would let a small file expand without limit.
        if matches!(item_type, Some(b'Z' | b'T' | b'F')) {
            return None;
        }
        self.json.push(char::from(open));
        let mut items_read = 0;
        while count.map_or_else(|| !self.skip(close), |count| items_read < count) {
            self.json += if items_read > 0 { "," } else { "" };
            if open == b'{' {
                let key = self.text()?;
                self.json += &format!("{key}:");
            }
            let marker = item_type.or_else(|| Some(self.take::<1>()?[0]))?;
            self.value(marker, depth + 1)?;
            items_read += 1;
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
