//! A compact encoding of an offer's content by channel. Most content is never shown, so it is decoded lazily.
//!
//! Each entry is: name length, name, content length, content. A content is a type code followed by the value. Lengths and counts
//! are varints.

use crate::base::msgpack;
use crate::base::value::Value;
use crate::base::varint::{put_unsigned, take_unsigned};
use std::fmt;

/// The key of the fallback content for channels without their own.
pub const ANY_CHANNEL: &str = "default";
/// The field with which a rendered content refers to its template. Authors can't use it.
pub const REFERENCE: &str = "$template";
/// The sizes above which HTML content and other content, respectively, are stored by reference.
const LARGE_HTML_BYTES: usize = 512;
const LARGE_BYTES: usize = 4_096;

/// Contents by channel, or by placement in one: `web:home_banner`.
#[derive(Clone, Default, PartialEq)]
pub struct Contents(Box<[u8]>);

/// Type codes. They are never persisted, and may change between releases.
mod kind {
    pub const NULL: u8 = 0;
    pub const FALSE: u8 = 1;
    pub const TRUE: u8 = 2;
    pub const INT: u8 = 3;
    pub const NUMBER: u8 = 4;
    pub const TEXT: u8 = 5;
    pub const LIST: u8 = 6;
    pub const MAP: u8 = 7;
}

impl Contents {
    pub fn new<'a>(contents: impl IntoIterator<Item = (&'a str, &'a Value)>) -> Self {
        let mut bytes = Vec::new();
        for (channel, content) in contents {
            let mut packed = Vec::new();
            put_value(&mut packed, content);
            for part in [channel.as_bytes(), &packed] {
                put_bytes(&mut bytes, part);
            }
        }
        Contents(bytes.into())
    }

    #[inline]
    pub fn get(&self, channel: &str) -> Option<Content<'_>> {
        let mut rest = PackedCursor(&self.0);
        while !rest.0.is_empty() {
            // Bytes, since checking that each name is UTF-8 costs more than comparing it.
            let (name, content) = (rest.bytes(), rest.bytes());
            if name == channel.as_bytes() {
                return Some(Content(PackedCursor(content)));
            }
        }
        None
    }

    /// For a caller that prefetches them.
    #[inline]
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// The channels and placements that have content.
    pub fn keys(&self) -> impl Iterator<Item = &str> {
        self.entries().map(|(key, _)| key)
    }

    /// The encoded bytes of each content. Equal contents have equal bytes.
    pub fn packed(&self) -> impl Iterator<Item = &[u8]> {
        self.entries().map(|(_, content)| content.0.0)
    }

    /// Whether any text may have a placeholder or a condition. False positives are possible.
    #[inline]
    pub fn may_have_placeholders(&self) -> bool {
        has_braces(&self.0)
    }

    /// Visits all texts that may have placeholders or conditions.
    pub fn for_each_template(&self, mut visit: impl FnMut(&str)) {
        for (_, content) in self.entries().filter(|(_, content)| content.may_have_placeholders()) {
            let _ = content.map_strings(&mut |_, text| {
                visit(text);
                String::new()
            });
        }
    }

    /// All contents, each with its channel or placement.
    pub fn values(&self) -> Vec<(&str, Value)> {
        self.entries().map(|(key, content)| (key, content.value())).collect()
    }

    /// The large contents, each with its key.
    pub fn large(&self) -> impl Iterator<Item = (u64, Value)> {
        self.entries().filter_map(|(_, content)| Some((content.large_key()?, content.value())))
    }

    fn entries(&self) -> impl Iterator<Item = (&str, Content<'_>)> {
        let mut rest = PackedCursor(&self.0);
        std::iter::from_fn(move || {
            (!rest.0.is_empty()).then(|| (rest.text(), Content(PackedCursor(rest.bytes()))))
        })
    }
}

impl fmt::Debug for Contents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.entries().map(|(channel, content)| (channel, content.value()))).finish()
    }
}

/// One channel's content, still encoded.
#[derive(Clone, Copy, Debug)]
pub struct Content<'a>(PackedCursor<'a>);

impl<'a> Content<'a> {
    /// Decodes the content.
    pub fn value(self) -> Value {
        self.map_strings(&mut |_, text| text.to_owned())
    }

    /// Decodes the content, mapping each string through `transform`, which takes the field name and the string.
    pub fn map_strings(self, transform: &mut impl FnMut(&str, &str) -> String) -> Value {
        let Content(mut packed) = self;
        packed.value("", transform)
    }

    /// Whether any text may have a placeholder or a condition. False positives are possible.
    #[inline]
    pub fn may_have_placeholders(self) -> bool {
        has_braces(self.0.0)
    }

    /// The hash by which stored data refers to a large content; `None` for a small one. Neither the hash nor the limits may
    /// change, except that the limits may fall.
    #[inline]
    pub fn large_key(self) -> Option<u64> {
        let bytes = self.0.0.len();
        let is_large = bytes > LARGE_BYTES || bytes > LARGE_HTML_BYTES && self.text_at("html").is_some();
        is_large.then(|| xxhash_rust::xxh3::xxh3_64(&msgpack::to_vec(&self.value())))
    }

    /// Whether a top-level field has a text that is not blank, and the same for every customer.
    pub fn has_literal_text(self) -> bool {
        let is_literal = |text: &str| !text.trim().is_empty() && !has_braces(text.as_bytes());
        self.fields().any(|(_, value)| value.text().is_some_and(is_literal))
    }

    /// The text of a top-level field, if the content is a map.
    pub fn text_at(self, field: &str) -> Option<&'a str> {
        self.fields().find(|(name, _)| *name == field.as_bytes())?.1.text()
    }

    fn text(self) -> Option<&'a str> {
        let Content(mut packed) = self;
        (packed.byte() == kind::TEXT).then(|| packed.text())
    }

    /// The name and value of each top-level field.
    fn fields(self) -> impl Iterator<Item = (&'a [u8], Content<'a>)> {
        let Content(mut packed) = self;
        let count = if packed.byte() == kind::MAP { packed.length() } else { 0 };

        (0..count).map(move |_| {
            let name = packed.bytes();
            let start = packed.0;
            packed.skip();
            (name, Content(PackedCursor(&start[..start.len() - packed.0.len()])))
        })
    }
}

/// A cursor over bytes that this module encoded, and that are therefore well-formed.
#[derive(Clone, Copy, Debug)]
struct PackedCursor<'a>(&'a [u8]);

impl<'a> PackedCursor<'a> {
    #[inline]
    fn byte(&mut self) -> u8 {
        let (byte, rest) = self.0.split_first().expect("packed content is well-formed");
        self.0 = rest;
        *byte
    }

    #[inline]
    fn length(&mut self) -> usize {
        take_unsigned(&mut self.0).expect("packed content is well-formed") as usize
    }

    fn bytes(&mut self) -> &'a [u8] {
        let length = self.length();
        let (taken, rest) = self.0.split_at(length);
        self.0 = rest;
        taken
    }

    #[inline]
    fn text(&mut self) -> &'a str {
        std::str::from_utf8(self.bytes()).expect("packed text is UTF-8")
    }

    fn fixed64(&mut self) -> [u8; 8] {
        let (bytes, rest) = self.0.split_first_chunk().expect("packed content is well-formed");
        self.0 = rest;
        *bytes
    }

    fn value(&mut self, field: &str, transform: &mut impl FnMut(&str, &str) -> String) -> Value {
        match self.byte() {
            kind::FALSE => Value::Bool(false),
            kind::TRUE => Value::Bool(true),
            kind::INT => Value::Int(i64::from_le_bytes(self.fixed64())),
            kind::NUMBER => Value::Number(f64::from_le_bytes(self.fixed64())),
            kind::TEXT => Value::Text(transform(field, self.text())),
            kind::LIST => Value::List((0..self.length()).map(|_| self.value(field, transform)).collect()),
            kind::MAP => {
                let count = self.length();
                let entry = |_| {
                    let name = self.text();
                    (name.to_owned(), self.value(name, transform))
                };
                Value::Map((0..count).map(entry).collect())
            }
            _ => Value::Null,
        }
    }

    fn skip(&mut self) {
        match self.byte() {
            kind::INT | kind::NUMBER => {
                self.fixed64();
            }
            kind::TEXT => {
                self.bytes();
            }
            kind::LIST => (0..self.length()).for_each(|_| self.skip()),
            kind::MAP => {
                for _ in 0..self.length() {
                    self.bytes();
                    self.skip();
                }
            }
            _ => {}
        }
    }
}

#[inline]
fn has_braces(packed: &[u8]) -> bool {
    packed.windows(2).any(|pair| pair == b"{{" || pair == b"{%")
}

fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_unsigned(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

fn put_value(out: &mut Vec<u8>, value: &Value) {
    match value {
        Value::Null => out.push(kind::NULL),
        Value::Bool(false) => out.push(kind::FALSE),
        Value::Bool(true) => out.push(kind::TRUE),
        Value::Int(int) => {
            out.push(kind::INT);
            out.extend(int.to_le_bytes());
        }
        Value::Number(number) => {
            out.push(kind::NUMBER);
            out.extend(number.to_le_bytes());
        }
        Value::Text(text) => {
            out.push(kind::TEXT);
            put_bytes(out, text.as_bytes());
        }
        Value::List(values) => {
            out.push(kind::LIST);
            put_unsigned(out, values.len() as u64);
            values.iter().for_each(|value| put_value(out, value));
        }
        Value::Map(map) => {
            out.push(kind::MAP);
            put_unsigned(out, map.len() as u64);
            for (name, value) in map.iter() {
                put_bytes(out, name.as_bytes());
                put_value(out, value);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn map(name: &str, text: &str) -> Value {
        Value::Map([(name.to_owned(), Value::Text(text.to_owned()))].into())
    }

    #[test]
    fn content_round_trips_per_channel() {
        let app = map("title", "App");
        let desk = map("title", "");
        let contents = Contents::new([("app", &app), ("desk", &desk), ("", &Value::Null)]);
        let found = |channel| contents.get(channel).map(Content::value);
        assert_eq!(found("app"), Some(app));
        assert_eq!(found("desk"), Some(desk));
        assert_eq!((found(""), found("ap"), found("sms")), (Some(Value::Null), None, None));
        assert_eq!(contents.keys().collect::<Vec<_>>(), ["app", "desk", ""]);
        assert!(Contents::default().get("app").is_none());
        let plain = map("title", "App");
        let templated = map("title", "{{ t.a }}");
        let contents = Contents::new([("app", &plain), ("desk", &templated)]);
        let has_placeholders =
            ["app", "desk"].map(|channel| contents.get(channel).map(Content::may_have_placeholders));
        assert_eq!((has_placeholders, contents.may_have_placeholders()), ([Some(false), Some(true)], true));
    }

    fn value() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![
            Just(Value::Null),
            any::<bool>().prop_map(Value::Bool),
            any::<i64>().prop_map(Value::Int),
            (-1e9..1e9f64).prop_map(Value::Number),
            // Include long strings, whose length takes two bytes.
            "[a-cä]{0,3}|x{127,130}".prop_map(Value::Text),
        ];
        leaf.prop_recursive(3, 24, 4, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..4).prop_map(Value::List),
                prop::collection::btree_map("[ab]{0,2}", inner, 0..4).prop_map(|map| Value::Map(map.into())),
            ]
        })
    }

    proptest! {
        #[test]
        fn every_value_reads_back_and_each_of_its_texts_is_found(value in value()) {
            let contents = Contents::new([("app", &value), ("desk", &Value::Int(7))]);
            let content = contents.get("app").expect("packed");
            prop_assert_eq!(&content.value(), &value);
            prop_assert_eq!(contents.get("desk").map(Content::value), Some(Value::Int(7)));
            for field in ["", "a", "b", "ab"] {
                let expected = match &value {
                    Value::Map(map) => map.get(field).and_then(Value::as_text),
                    _ => None,
                };
                prop_assert_eq!(content.text_at(field), expected);
            }
        }
    }
}
