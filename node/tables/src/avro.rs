//! Decodes Avro's binary encoding with the writer's schema. There is no reader's schema: a mapping selects the fields.
//!
//! Dates and timestamps become texts, decimals numbers, and other bytes hexadecimal texts.

use playbook::base::timestamp::DAY_MS;
use playbook::{Timestamp, Value};
use serde_json::Value as Json;
use std::collections::HashMap;
use std::fmt::Write;

/// Bounds the stack, since a type may contain itself.
const DEPTH_MAX: usize = 64;
/// Bounds the memory of one record, since a null takes no bytes and an enum's symbol only one.
const DECODED_BYTES_MAX: usize = 16 << 20;
/// The approximate memory of a value without its text.
const VALUE_BYTES: usize = 64;
/// A decimal with more digits is not exact as a float, and becomes a text.
const FLOAT_DIGITS_MAX: usize = 15;
const ENDS_EARLY: &str = "it ends too early";

/// A parsed schema.
#[derive(Debug)]
pub struct AvroSchema {
    /// Types refer to each other by their index.
    types: Vec<AvroType>,
    root: usize,
}

#[derive(Debug)]
enum AvroType {
    Null,
    Boolean,
    Integer,
    /// Days since 1970.
    Date,
    Timestamp {
        units_per_ms: i64,
        is_local: bool,
    },
    Float,
    Double,
    Text,
    /// `size` is set for the type `fixed`, and `scale` for a decimal.
    Bytes {
        size: Option<usize>,
        scale: Option<usize>,
    },
    Enum(Vec<String>),
    Array(usize),
    Map(usize),
    Union(Vec<usize>),
    Record(Vec<(String, usize)>),
}

impl AvroSchema {
    pub fn parse(text: &str) -> Result<AvroSchema, String> {
        let json: Json = serde_json::from_str(text).map_err(|error| error.to_string())?;
        let mut parser = SchemaParser::default();
        let root = parser.parse(&json, "")?;
        Ok(AvroSchema { types: parser.types, root })
    }

    /// Decodes one value, which must fill `bytes`.
    pub fn decode(&self, bytes: &[u8]) -> Result<Value, String> {
        let mut decoder = Decoder { types: &self.types, bytes, budget_bytes: DECODED_BYTES_MAX };
        let value = decoder.value(self.root, 0)?;
        if decoder.bytes.is_empty() { Ok(value) } else { Err("it is longer than its schema says".to_owned()) }
    }
}

#[derive(Default)]
struct SchemaParser {
    types: Vec<AvroType>,
    by_full_name: HashMap<String, usize>,
}

impl SchemaParser {
    /// Returns the type's index. The JSON parser has bounded the depth.
    fn parse(&mut self, json: &Json, namespace: &str) -> Result<usize, String> {
        let mut namespace = namespace.to_owned();
        let index = self.types.len();
        self.types.push(AvroType::Null);

        let kind = json.as_str().or_else(|| json["type"].as_str()).unwrap_or_default();
        if matches!(kind, "record" | "enum" | "fixed") {
            let name = json["name"].as_str().ok_or("a type lacks its name")?;
            let name = full_name(name, json["namespace"].as_str().unwrap_or(&namespace));
            name.rsplit_once('.').map_or("", |(prefix, _)| prefix).clone_into(&mut namespace);
            self.by_full_name.insert(name, index);
        }

        let logical_type = json["logicalType"].as_str().unwrap_or_default();
        let number = |key: &str| json[key].as_u64().and_then(|number| usize::try_from(number).ok());
        let scale = (logical_type == "decimal").then(|| number("scale").unwrap_or(0));
        let list = |key: &str| json[key].as_array().ok_or_else(|| format!("a type lacks its {key}"));
        let parsed = match (json, kind) {
            (Json::Array(branches), _) => {
                let branches = branches.iter().map(|branch| self.parse(branch, &namespace));
                AvroType::Union(branches.collect::<Result<_, _>>()?)
            }
            (_, "null") => AvroType::Null,
            (_, "boolean") => AvroType::Boolean,
            (_, "int" | "long") => integer_type(logical_type),
            (_, "float") => AvroType::Float,
            (_, "double") => AvroType::Double,
            (_, "string") => AvroType::Text,
            (_, "bytes") => AvroType::Bytes { size: None, scale },
            (_, "fixed") => {
                AvroType::Bytes { size: Some(number("size").ok_or("a type lacks its size")?), scale }
            }
            (_, "enum") => {
                let symbols =
                    list("symbols")?.iter().map(|symbol| symbol.as_str().unwrap_or_default().to_owned());
                AvroType::Enum(symbols.collect())
            }
            (_, "array") => AvroType::Array(self.parse(&json["items"], &namespace)?),
            (_, "map") => AvroType::Map(self.parse(&json["values"], &namespace)?),
            (_, "record") => {
                let mut fields = Vec::new();
                for field in list("fields")? {
                    let name = field["name"].as_str().ok_or("a field lacks its name")?;
                    fields.push((name.to_owned(), self.parse(&field["type"], &namespace)?));
                }
                AvroType::Record(fields)
            }
            (_, name) => {
                let named = self
                    .by_full_name
                    .get(&full_name(name, &namespace))
                    .or_else(|| self.by_full_name.get(name));
                return named.copied().ok_or_else(|| format!("the type `{name}` is not defined in it"));
            }
        };
        self.types[index] = parsed;
        Ok(index)
    }
}

fn full_name(name: &str, namespace: &str) -> String {
    if name.contains('.') || namespace.is_empty() { name.to_owned() } else { format!("{namespace}.{name}") }
}

fn integer_type(logical_type: &str) -> AvroType {
    let is_local = logical_type.starts_with("local-");
    match logical_type.trim_start_matches("local-") {
        "date" => AvroType::Date,
        "timestamp-millis" => AvroType::Timestamp { units_per_ms: 1, is_local },
        "timestamp-micros" => AvroType::Timestamp { units_per_ms: 1_000, is_local },
        "timestamp-nanos" => AvroType::Timestamp { units_per_ms: 1_000_000, is_local },
        _ => AvroType::Integer,
    }
}

struct Decoder<'a> {
    types: &'a [AvroType],
    bytes: &'a [u8],
    budget_bytes: usize,
}

impl<'a> Decoder<'a> {
    fn value(&mut self, index: usize, depth: usize) -> Result<Value, &'static str> {
        if depth > DEPTH_MAX {
            return Err("it is nested too deeply");
        }
        self.spend(VALUE_BYTES)?;

        let types = self.types;
        Ok(match &types[index] {
            AvroType::Null => Value::Null,
            AvroType::Boolean => Value::Bool(self.array::<1>()? != [0]),
            AvroType::Integer => Value::Int(self.integer()?),
            AvroType::Date => time_text(self.integer()?.saturating_mul(DAY_MS), "T00:00:00Z"),
            AvroType::Timestamp { units_per_ms, is_local } => {
                time_text(self.integer()?.div_euclid(*units_per_ms), if *is_local { "Z" } else { "" })
            }
            // Widening the bits would turn 39.95 into 39.950000762939453.
            AvroType::Float => {
                finite(f32::from_le_bytes(self.array()?).to_string().parse().unwrap_or(f64::NAN))
            }
            AvroType::Double => finite(f64::from_le_bytes(self.array()?)),
            AvroType::Text => Value::Text(self.text()?),
            AvroType::Bytes { size, scale } => {
                let length = size.map_or_else(|| self.length(), Ok)?;
                let bytes = self.take(length)?;
                scale.and_then(|scale| decimal(bytes, scale)).unwrap_or_else(|| hexadecimal(bytes))
            }
            AvroType::Enum(symbols) => {
                let symbol = symbols.get(self.length()?).ok_or("an enum has an unknown symbol")?;
                self.spend(symbol.len())?;
                Value::Text(symbol.clone())
            }
            AvroType::Union(branches) => {
                let branch = branches.get(self.length()?).ok_or("a union has an unknown branch")?;
                self.value(*branch, depth + 1)?
            }
            AvroType::Array(item) => Value::List(self.blocks(|decoder| decoder.value(*item, depth + 1))?),
            AvroType::Map(item) => {
                let entries =
                    self.blocks(|decoder| Ok((decoder.text()?, decoder.value(*item, depth + 1)?)))?;
                Value::Map(entries.into_iter().collect())
            }
            AvroType::Record(fields) => {
                let mut entries = Vec::with_capacity(fields.len());
                for (name, field) in fields {
                    self.spend(name.len())?;
                    entries.push((name.as_str(), self.value(*field, depth + 1)?));
                }
                Value::Map(entries.into_iter().collect())
            }
        })
    }

    /// Reads the items of an array or a map. A block with a negative count also states its size.
    fn blocks<T>(
        &mut self,
        mut item: impl FnMut(&mut Self) -> Result<T, &'static str>,
    ) -> Result<Vec<T>, &'static str> {
        let mut items = Vec::new();
        loop {
            let count = self.integer()?;
            if count == 0 {
                return Ok(items);
            }
            if count < 0 {
                self.integer()?;
            }
            for _ in 0..count.unsigned_abs() {
                items.push(item(self)?);
            }
        }
    }

    /// Reads a zigzag varint.
    fn integer(&mut self) -> Result<i64, &'static str> {
        let mut zigzag = 0_u64;
        for shift in (0..64).step_by(7) {
            let [byte] = self.array::<1>()?;
            zigzag |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed());
            }
        }
        Err("a number is too long")
    }

    fn length(&mut self) -> Result<usize, &'static str> {
        usize::try_from(self.integer()?).or(Err("a length is negative"))
    }

    fn text(&mut self) -> Result<String, &'static str> {
        let length = self.length()?;
        std::str::from_utf8(self.take(length)?).map(str::to_owned).or(Err("a text is not valid UTF-8"))
    }

    fn array<const LENGTH: usize>(&mut self) -> Result<[u8; LENGTH], &'static str> {
        self.take(LENGTH)?.try_into().or(Err(ENDS_EARLY))
    }

    fn take(&mut self, length: usize) -> Result<&'a [u8], &'static str> {
        let (taken, rest) = self.bytes.split_at_checked(length).ok_or(ENDS_EARLY)?;
        self.bytes = rest;
        Ok(taken)
    }

    fn spend(&mut self, bytes: usize) -> Result<(), &'static str> {
        self.budget_bytes = self.budget_bytes.checked_sub(bytes).ok_or("it has too many values")?;
        Ok(())
    }
}

fn time_text(ms: i64, omitted_suffix: &str) -> Value {
    let text = Timestamp::from_ms(ms).to_string();
    Value::Text(text.strip_suffix(omitted_suffix).unwrap_or(&text).to_owned())
}

fn finite(number: f64) -> Value {
    if number.is_finite() { Value::Number(number) } else { Value::Null }
}

/// Converts a big-endian two's complement. Returns `None` beyond 38 digits.
fn decimal(bytes: &[u8], scale: usize) -> Option<Value> {
    let sign = if *bytes.first()? < 0x80 { 0 } else { -1 };
    let unscaled =
        bytes.iter().try_fold(sign, |sum: i128, byte| sum.checked_mul(256)?.checked_add((*byte).into()))?;
    let unit = 10_u128.checked_pow(u32::try_from(scale).ok()?)?;
    let magnitude = unscaled.unsigned_abs();
    let minus = if unscaled < 0 { "-" } else { "" };

    let text = format!("{minus}{}.{:0scale$}", magnitude / unit, magnitude % unit);
    let text = text.trim_end_matches('0').trim_end_matches('.');
    Some(match (text.parse::<i64>(), text.parse::<f64>()) {
        (Ok(integer), _) => Value::Int(integer),
        (_, Ok(number)) if text.len() <= FLOAT_DIGITS_MAX => Value::Number(number),
        _ => Value::Text(text.to_owned()),
    })
}

fn hexadecimal(bytes: &[u8]) -> Value {
    let mut text = String::with_capacity(2 * bytes.len());
    for byte in bytes {
        write!(text, "{byte:02x}").expect("writing to a String cannot fail");
    }
    Value::Text(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// A schema and a record with every type, written by Apache Avro's Python library.
    fn sample() -> (AvroSchema, Vec<u8>) {
        let schema = AvroSchema::parse(include_str!("../../../tests/data/avro/types.avsc")).unwrap();
        (schema, include_bytes!("../../../tests/data/avro/types.bin").to_vec())
    }

    #[test]
    fn every_type_is_decoded() {
        let (schema, bytes) = sample();
        let expected = json!({
            "flag": true, "small": -3, "large": i64::MIN, "single": 39.95, "double": 0.1, "text": "Köln", "raw": "00ff",
            "tier": "GOLD", "list": [1, 2], "counts": {"a": 1}, "day": "2026-03-01", "at": "2026-03-01T09:00:00Z",
            "price": -19.99, "id": 70010, "before": {"next": {"next": null}}, "after": null,
        });
        assert_eq!(json!(schema.decode(&bytes).unwrap()), expected);
    }

    #[test]
    fn a_damaged_record_is_an_error() {
        let (schema, mut bytes) = sample();
        assert!((0..bytes.len()).all(|length| schema.decode(&bytes[..length]).is_err()));
        bytes.push(0);
        assert!(schema.decode(&bytes).is_err());

        let error =
            |schema: &str, bytes: &[u8]| AvroSchema::parse(schema).unwrap().decode(bytes).unwrap_err();
        assert_eq!(
            error(r#"{"type": "array", "items": "null"}"#, b"\xfe\xff\xff\xff\x7f"),
            "it has too many values"
        );
        let endless = r#"{"type": "record", "name": "A", "fields": [{"name": "a", "type": "A"}]}"#;
        assert_eq!(error(endless, b""), "it is nested too deeply");
        assert!(AvroSchema::parse("\"Other\"").is_err());
    }
}
