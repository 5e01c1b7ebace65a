//! Converts Parquet to CSV. Requires the `parquet` feature.
//!
//! As with workbooks, typed values are written in a form that parses unambiguously.

use node_tables::cell_values::without_zero_fraction;
use node_tables::cells::quoted;
use node_tables::fields::name_key;
use node_tables::mapping::{Column, Mapping};
use node_tables::workbook::{number_text, plain_decimal};
use parquet::basic::{LogicalType, TimeUnit};
use parquet::errors::ParquetError;
use parquet::file::reader::{FileReader, SerializedFileReader};
use parquet::record::Field;
use parquet::schema::types::{Type, TypePtr};
use playbook::base::timestamp::{DAY_MS, Timestamp};
use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

/// From here on, a 32-bit float cannot hold every whole number.
const FLOAT_EXACT_MAX: f32 = 16_777_216.0;

/// An error while converting a Parquet file.
#[derive(Debug, thiserror::Error)]
pub enum ParquetTableError {
    /// The file is not Parquet, is corrupt, or uses an unsupported compression.
    #[error("it can't be read as Parquet ({0}); save the table as CSV")]
    Unreadable(#[from] ParquetError),
    /// A nested or binary value, which CSV can't represent.
    #[error(
        "row {row}: column {column} holds {value_kind}; write its parts into columns of their own, or skip it in a mapping"
    )]
    Nested {
        /// The row's number, from 1.
        row: usize,
        /// The column's name.
        column: String,
        /// A description of the value's type.
        value_kind: &'static str,
    },
    /// Opening the input or writing the CSV failed.
    #[error("can't convert it to CSV: {0}")]
    Io(#[from] io::Error),
}

/// Writes the file as CSV with a header row. Columns that the mapping skips are not decoded, and stay empty.
pub fn write_parquet_table(
    file: &Path,
    mapping: &Mapping,
    table: &mut impl Write,
) -> Result<(), ParquetTableError> {
    let reader = SerializedFileReader::new(File::open(file)?)?;
    let schema = reader.metadata().file_metadata().schema();
    let columns = schema.get_fields();
    let names: Vec<String> = columns.iter().map(|column| quoted(column.name(), ',')).collect();
    writeln!(table, "{}", names.join(","))?;

    let is_id_field =
        |name: &str| mapping.customer.is_none() && ["customer", "subject"].contains(&&*name_key(name));
    let is_read = |name: &str| {
        mapping.rule(name) != Some(&Column::Skip) || mapping.is_id_column(name) || is_id_field(name)
    };
    let (indexes, fields): (Vec<usize>, Vec<TypePtr>) =
        columns.iter().cloned().enumerate().filter(|(_, column)| is_read(column.name())).unzip();
    if fields.is_empty() {
        return Ok(());
    }
    let projection = Type::group_type_builder(schema.name()).with_fields(fields).build()?;

    let mut cells = vec![String::new(); columns.len()];
    for (row, values) in (1..).zip(reader.get_row_iter(Some(projection))?) {
        for (index, (column, field)) in indexes.iter().zip(values?.into_columns()) {
            let kind = columns[*index].get_basic_info().logical_type_ref();
            let text = format_field(&field, kind).map_err(|value_kind| ParquetTableError::Nested {
                row,
                column,
                value_kind,
            })?;
            cells[*index] = quoted(&text, ',');
        }
        writeln!(table, "{}", cells.join(","))?;
    }
    Ok(())
}

fn format_field(field: &Field, kind: Option<&LogicalType>) -> Result<String, &'static str> {
    if let (
        Field::Long(count) | Field::TimestampMillis(count) | Field::TimestampMicros(count),
        Some(LogicalType::Timestamp(kind)),
    ) = (field, kind)
    {
        let per_ms = match kind.unit {
            TimeUnit::MILLIS => 1,
            TimeUnit::MICROS => 1_000,
            TimeUnit::NANOS => 1_000_000,
        };
        let text = Timestamp::from_ms(count.div_euclid(per_ms)).to_string();
        // pandas writes timestamps without a zone as wall-clock times.
        return Ok(if kind.is_adjusted_to_u_t_c { text } else { text.trim_end_matches('Z').to_owned() });
    }
    Ok(match field {
        Field::Null => String::new(),
        Field::Str(text) => text.clone(),
        Field::Bytes(bytes) if kind == Some(&LogicalType::Uuid) => format_uuid(bytes.data()),
        // Some tools write strings without the UTF-8 annotation.
        Field::Bytes(bytes) => bytes.as_utf8().map_err(|_| "bytes that are not text")?.to_owned(),
        Field::Float(number) if number.is_finite() && number.abs() >= FLOAT_EXACT_MAX => {
            format_inexact(*number)
        }
        Field::Float(number) => number_text(number.to_string().parse().unwrap_or(f64::NAN)),
        Field::Double(number) => number_text(*number),
        Field::Decimal(_) => plain_decimal(without_zero_fraction(&field.to_string()).to_owned()),
        Field::Date(days) => format_date(*days),
        Field::TimestampMillis(ms) => Timestamp::from_ms(*ms).to_string(),
        Field::TimestampMicros(us) => Timestamp::from_ms(us.div_euclid(1_000)).to_string(),
        Field::Group(_) => return Err("a record"),
        Field::ListInternal(_) => return Err("a list"),
        Field::MapInternal(_) => return Err("a map"),
        // Integers, booleans and times of day.
        plain => plain.to_string(),
    })
}

/// `4.917E+11`, which is a valid number, but is rejected as an id.
fn format_inexact(number: f32) -> String {
    let text = format!("{number:E}");
    let (digits, exponent) = text.split_once('E').unwrap_or_default();
    format!("{digits}E+{exponent:0>2}")
}

fn format_uuid(bytes: &[u8]) -> String {
    let mut text = String::new();
    for (index, byte) in bytes.iter().enumerate() {
        if [4, 6, 8, 10].contains(&index) {
            text.push('-');
        }
        text += &format!("{byte:02x}");
    }
    text
}

fn format_date(days: i32) -> String {
    let text = Timestamp::from_ms(i64::from(days) * DAY_MS).to_string();
    text.get(..10).unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nanoseconds_are_times_and_have_an_offset_only_if_they_have_a_zone() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/data/tables/nanoseconds.parquet");
        let mut table = Vec::new();
        write_parquet_table(Path::new(file), &Mapping::default(), &mut table).expect("read");
        let expected =
            "customer,local,zoned,short\nc1,2026-03-02T10:30:00.123,2026-03-02T09:30:00.123Z,39.95\n";
        assert_eq!(String::from_utf8(table).expect("text"), expected);
    }

    #[test]
    fn converts_a_third_party_file() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/tags.parquet");
        let mut table = Vec::new();
        write_parquet_table(Path::new(file), &Mapping::default(), &mut table).expect("read");
        let expected = "customer,age,monthly_charges,total_charges,partner,home_city,contract_end,last_seen\n\
                        491700000001,31,39.95,1234.5000,true,Köln,2027-03-04,2026-11-09T08:30:15.25\n\
                        491700000002,,2.3450,7.0050,false,\"\"\"Ulm\"\", Süd\",,\n\
                        491700000003,58,,,,,1999-12-31,\n";
        assert_eq!(String::from_utf8(table).expect("text"), expected);
    }
}
