//! Decodes Avro with the writer's schema. There is no reader's schema: a mapping selects the fields.
//!
//! Dates and timestamps become texts, decimals numbers, and other bytes hexadecimal texts.

use apache_avro::error::Details;
use apache_avro::reader::datum::GenericDatumReader;
use apache_avro::schema::{NamesRef, ResolvedSchema};
use apache_avro::types::Value as Datum;
use apache_avro::{AvroResult, Schema, util, validator};
use playbook::base::timestamp::DAY_MS;
use playbook::{Timestamp, Value};
use serde_json::Value as Json;
use std::sync::Once;

/// The stack of a thread that decodes. In an unoptimised build, the library needs almost 3 MiB at the greatest depth.
pub const STACK_BYTES: usize = 8 << 20;
/// Bounds the stack, since a type may contain itself.
const DEPTH_MAX: usize = 64;
/// Bounds the memory of one record, since a null takes no bytes and an enum's symbol only one.
const DECODED_BYTES_MAX: usize = 16 << 20;
/// A decimal with more digits is not exact as a float, and becomes a text.
const FLOAT_DIGITS_MAX: usize = 15;

/// A parsed schema.
#[derive(Debug)]
pub struct AvroSchema(Schema);

impl AvroSchema {
    pub fn parse(text: &str) -> Result<AvroSchema, String> {
        static CONFIGURED: Once = Once::new();
        CONFIGURED.call_once(configure_library);

        let mut json: Json = serde_json::from_str(text).map_err(|error| error.to_string())?;
        remove_unused_attributes(&mut json);
        Schema::parse(json).map(AvroSchema).map_err(|error| error.to_string())
    }

    /// Decodes one value, which must fill `bytes`. The timestamps at `local_paths` are wall clocks, and get no offset.
    pub fn decode(&self, mut bytes: &[u8], local_paths: &[&str]) -> Result<Value, String> {
        let describe = |error: apache_avro::Error| match error.details() {
            Details::MemoryAllocation { .. } => "it has too many values".to_owned(),
            Details::DecodeRecursionLimit { .. } => "it is nested too deeply".to_owned(),
            _ => error.to_string(),
        };
        let resolved = ResolvedSchema::new(&self.0).map_err(describe)?;
        let reader = GenericDatumReader::builder(&self.0).resolved_writer_schemata(resolved.clone()).build();
        let datum = reader.and_then(|reader| reader.read_value(&mut bytes)).map_err(describe)?;
        if !bytes.is_empty() {
            return Err("it is longer than its schema says".to_owned());
        }

        convert(datum, &self.0, resolved.get_names(), None, local_paths)
            .ok_or_else(|| "it has an unsupported type".to_owned())
    }
}

/// The library keeps these settings for the whole process, from their first use.
fn configure_library() {
    util::max_allocation_bytes(DECODED_BYTES_MAX);
    util::max_decode_recursion_depth(DEPTH_MAX);

    let _ = validator::set_schema_name_validator(Box::new(AnyName));
    let _ = validator::set_schema_namespace_validator(Box::new(AnyName));
    let _ = validator::set_record_field_name_validator(Box::new(AnyName));
    let _ = validator::set_enum_symbol_name_validator(Box::new(AnyName));
}

/// Accepts names that the specification forbids and other libraries write, such as a namespace with a hyphen.
struct AnyName;

impl validator::SchemaNameValidator for AnyName {
    /// Returns where the name begins after its namespace.
    fn validate(&self, full_name: &str) -> AvroResult<usize> {
        Ok(full_name.rfind('.').map_or(0, |dot| dot + 1))
    }
}

impl validator::SchemaNamespaceValidator for AnyName {
    fn validate(&self, _: &str) -> AvroResult<()> {
        Ok(())
    }
}

impl validator::RecordFieldNameValidator for AnyName {
    fn validate(&self, _: &str) -> AvroResult<()> {
        Ok(())
    }
}

impl validator::EnumSymbolNameValidator for AnyName {
    fn validate(&self, _: &str) -> AvroResult<()> {
        Ok(())
    }
}

/// The library would reject a whole schema for a wrong default, and a record for a malformed UUID. The JSON parser has bounded the depth.
fn remove_unused_attributes(json: &mut Json) {
    match json {
        Json::Array(items) => items.iter_mut().for_each(remove_unused_attributes),
        Json::Object(attributes) => {
            attributes.retain(|key, value| match key.as_str() {
                "default" | "aliases" | "doc" => false,
                "logicalType" => value
                    .as_str()
                    .is_some_and(|name| matches!(name, "date" | "decimal") || name.contains("timestamp-")),
                _ => true,
            });
            attributes.values_mut().for_each(remove_unused_attributes);
        }
        _ => {}
    }
}

/// Follows the schema, because a decoded decimal lacks its scale.
fn convert(
    datum: Datum,
    schema: &Schema,
    names: &NamesRef<'_>,
    namespace: Option<&str>,
    local_paths: &[&str],
) -> Option<Value> {
    let child = |datum: Datum, schema: &Schema, key: &str| {
        convert(datum, schema, names, namespace, &paths_below(local_paths, key))
    };
    Some(match (datum, schema) {
        (datum, Schema::Ref { name }) => {
            let name = name.fully_qualified_name(namespace);
            convert(datum, names.get(&*name)?, names, name.namespace(), local_paths)?
        }
        (Datum::Record(values), Schema::Record(record)) => {
            let name = record.name.fully_qualified_name(namespace);
            let mut entries = Vec::with_capacity(values.len());
            for ((key, datum), field) in values.into_iter().zip(&record.fields) {
                let paths = paths_below(local_paths, &key);
                entries.push((key, convert(datum, &field.schema, names, name.namespace(), &paths)?));
            }
            Value::Map(entries.into_iter().collect())
        }
        (Datum::Union(index, datum), Schema::Union(branches)) => {
            let branch = branches.variants().get(usize::try_from(index).ok()?)?;
            convert(*datum, branch, names, namespace, local_paths)?
        }
        (Datum::Array(items), Schema::Array(array)) => {
            let items = items
                .into_iter()
                .enumerate()
                .map(|(index, item)| child(item, &array.items, &index.to_string()));
            Value::List(items.collect::<Option<_>>()?)
        }
        (Datum::Map(entries), Schema::Map(map)) => {
            let entries = entries
                .into_iter()
                .map(|(key, datum)| child(datum, &map.types, &key).map(|value| (key, value)));
            Value::Map(entries.collect::<Option<_>>()?)
        }
        (Datum::Decimal(unscaled), Schema::Decimal(format)) => {
            let bytes = Vec::<u8>::try_from(unscaled).ok()?;
            decimal(&bytes, format.scale).unwrap_or_else(|| Value::Text(hex::encode(&bytes)))
        }
        (datum, _) => convert_scalar(datum, if local_paths.contains(&"") { "Z" } else { "" })?,
    })
}

/// What remains of the paths that lead through a field. That of the field itself is empty.
fn paths_below<'a>(paths: &[&'a str], field: &str) -> Vec<&'a str> {
    let rests = paths.iter().filter_map(|path| path.strip_prefix(field));
    rests.filter_map(|rest| if rest.is_empty() { Some(rest) } else { rest.strip_prefix('.') }).collect()
}

fn convert_scalar(datum: Datum, omitted_offset: &str) -> Option<Value> {
    Some(match datum {
        Datum::Null => Value::Null,
        Datum::Boolean(flag) => Value::Bool(flag),
        Datum::Int(integer) => Value::Int(integer.into()),
        Datum::Long(integer) => Value::Int(integer),
        // Widening the bits would turn 39.95 into 39.950000762939453.
        Datum::Float(number) => finite(number.to_string().parse().ok()?),
        Datum::Double(number) => finite(number),
        Datum::String(text) | Datum::Enum(_, text) => Value::Text(text),
        Datum::Bytes(bytes) | Datum::Fixed(_, bytes) => Value::Text(hex::encode(bytes)),
        Datum::Date(days) => time_text(i64::from(days) * DAY_MS, "T00:00:00Z"),
        Datum::TimestampMillis(ms) => time_text(ms, omitted_offset),
        Datum::TimestampMicros(micros) => time_text(micros.div_euclid(1_000), omitted_offset),
        Datum::TimestampNanos(nanos) => time_text(nanos.div_euclid(1_000_000), omitted_offset),
        Datum::LocalTimestampMillis(ms) => time_text(ms, "Z"),
        Datum::LocalTimestampMicros(micros) => time_text(micros.div_euclid(1_000), "Z"),
        Datum::LocalTimestampNanos(nanos) => time_text(nanos.div_euclid(1_000_000), "Z"),
        _ => return None,
    })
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

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// A schema and a record with every type, written by Apache Avro's Python library.
    fn sample() -> (AvroSchema, Vec<u8>) {
        let schema = AvroSchema::parse(include_str!("../../../../tests/data/avro/types.avsc")).unwrap();
        (schema, include_bytes!("../../../../tests/data/avro/types.bin").to_vec())
    }

    fn error(schema: &str, bytes: &[u8]) -> String {
        let decode = || AvroSchema::parse(schema).unwrap().decode(bytes, &[]).unwrap_err();
        let thread = std::thread::Builder::new().stack_size(STACK_BYTES);
        std::thread::scope(|scope| thread.spawn_scoped(scope, decode).unwrap().join().unwrap())
    }

    #[test]
    fn every_type_is_decoded() {
        let (schema, bytes) = sample();
        let expected = json!({
            "flag": true, "small": -3, "large": i64::MIN, "single": 39.95, "double": 0.1, "text": "Köln", "raw": "00ff",
            "tier": "GOLD", "list": [1, 2], "counts": {"a": 1}, "day": "2026-03-01", "at": "2026-03-01T09:00:00Z",
            "price": -19.99, "id": 70010, "before": {"next": {"next": null}}, "after": null,
        });
        assert_eq!(json!(schema.decode(&bytes, &[]).unwrap()), expected);
    }

    #[test]
    fn only_the_timestamps_of_local_fields_lose_their_offset() {
        let timestamp = json!({"type": "long", "logicalType": "timestamp-millis"});
        let row = json!({"type": "record", "name": "Row", "fields": [
            {"name": "at", "type": ["null", timestamp]},
            {"name": "at_utc", "type": timestamp},
        ]});
        let schema = json!({"type": "record", "name": "Change", "fields": [{"name": "after", "type": row}]});

        let value = AvroSchema::parse(&schema.to_string()).unwrap().decode(b"\x02\x00\x00", &["after.at"]);
        let expected = json!({"at": "1970-01-01T00:00:00", "at_utc": "1970-01-01T00:00:00Z"});
        assert_eq!(json!(value.unwrap())["after"], expected);
    }

    #[test]
    fn a_damaged_record_is_an_error() {
        let (schema, mut bytes) = sample();
        assert!((0..bytes.len()).all(|length| schema.decode(&bytes[..length], &[]).is_err()));
        bytes.push(0);
        assert!(schema.decode(&bytes, &[]).is_err());

        assert_eq!(
            error(r#"{"type": "array", "items": "null"}"#, b"\xfe\xff\xff\xff\x7f"),
            "it has too many values"
        );
        let endless = r#"{"type": "record", "name": "A", "fields": [{"name": "a", "type": "A"}]}"#;
        assert_eq!(error(endless, b""), "it is nested too deeply");
        assert!(AvroSchema::parse("\"Other\"").is_err());
    }

    #[test]
    fn items_without_bytes_share_one_budget() {
        let empty = json!({"type": "record", "name": "Empty", "fields": []});
        let nothing = json!({"type": "fixed", "name": "Nothing", "size": 0});
        // 100 arrays of 8,191 items, each of which is small enough.
        let bytes = [b"\xc8\x01".as_slice(), &b"\xfe\x7f\x00".repeat(100), b"\x00"].concat();
        for item in [json!("null"), empty, nothing] {
            let schema = json!({"type": "array", "items": {"type": "array", "items": item}});
            let schema = AvroSchema::parse(&schema.to_string()).unwrap();
            assert!(schema.decode(b"\x02\xfe\x7f\x00\x00", &[]).is_ok());
            assert_eq!(schema.decode(&bytes, &[]).unwrap_err(), "it has too many values");
        }
    }

    #[test]
    fn the_deepest_schema_fits_the_stack() {
        let schema = (0..126).fold(json!("null"), |items, _| json!({"type": "array", "items": items}));
        assert_eq!(error(&schema.to_string(), &[2; 126]), "it is nested too deeply");
    }

    #[test]
    fn what_does_not_affect_the_encoding_is_not_validated() {
        let amount = json!({"type": "fixed", "name": "Amount", "size": 1, "logicalType": "decimal", "precision": 2, "scale": 1});
        let schema = json!({"type": "record", "name": "Value", "namespace": "crm-1.customers", "fields": [
            {"name": "größe", "type": "int", "default": null},
            {"name": "id", "type": {"type": "string", "logicalType": "uuid"}},
            {"name": "tier", "type": {"type": "enum", "name": "Tier", "symbols": ["5G"]}},
            {"name": "seen", "type": {"type": "long", "logicalType": "local-timestamp-millis"}},
            {"name": "first", "type": amount},
            {"name": "others", "type": {"type": "map", "values": ["null", "Amount"]}},
        ]});
        let value = AvroSchema::parse(&schema.to_string())
            .unwrap()
            .decode(b"\x02\x02A\x00\x00\x0f\x02\x02a\x02\xfb\x00", &[]);
        let expected = json!({
            "größe": 1, "id": "A", "tier": "5G", "seen": "1970-01-01T00:00:00", "first": 1.5, "others": {"a": -0.5},
        });
        assert_eq!(json!(value.unwrap()), expected);
    }
}
