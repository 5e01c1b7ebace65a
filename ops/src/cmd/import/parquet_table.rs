//! Converts Parquet to CSV. Requires the `parquet` feature.
//!
//! As with workbooks, typed values are written in a form that parses unambiguously.

use super::workbook::{number_text, plain_decimal};
use node_tables::cells::quoted;
use parquet::basic::{LogicalType, TimeUnit};
use parquet::errors::ParquetError;
use parquet::file::reader::{FileReader, SerializedFileReader};
use parquet::record::Field;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

/// An error while converting a Parquet file.
#[derive(Debug, thiserror::Error)]
pub enum ParquetTableError {
    /// The file is not Parquet, is corrupt, or uses an unsupported compression.
    #[error("it can't be read as Parquet ({0}); save the table as CSV")]
    Unreadable(#[from] ParquetError),
    /// A nested or binary value, which CSV can't represent.
    #[error("row {row}: column {column} holds {value_kind}; write its parts into columns of their own")]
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

/// Writes the file as CSV with a header row.
pub fn write_parquet_table(file: &Path, table: &mut impl Write) -> Result<(), ParquetTableError> {
    let reader = SerializedFileReader::new(File::open(file)?)?;
    let schema = reader.metadata().file_metadata().schema().get_fields().to_vec();
    let names: Vec<String> = schema.iter().map(|column| quoted(column.name(), ',')).collect();
    writeln!(table, "{}", names.join(","))?;
    for (row, fields) in (1..).zip(reader.get_row_iter(None)?) {
        for (column_ix, (column, field)) in fields?.into_columns().into_iter().enumerate() {
            if column_ix > 0 {
                table.write_all(b",")?;
            }
            let kind = schema.get(column_ix).and_then(|column| column.get_basic_info().logical_type_ref());
            let text = format_field(&field, kind).map_err(|value_kind| ParquetTableError::Nested {
                row,
                column,
                value_kind,
            })?;
            table.write_all(quoted(&text, ',').as_bytes())?;
        }
        writeln!(table)?;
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
        // Some tools write strings without the UTF-8 annotation.
        Field::Bytes(bytes) => bytes.as_utf8().map_err(|_| "bytes that are not text")?.to_owned(),
        Field::Float(number) => number_text(number.to_string().parse().unwrap_or(f64::NAN)),
        Field::Double(number) => number_text(*number),
        Field::Decimal(_) => plain_decimal(field.to_string()),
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
        write_parquet_table(Path::new(file), &mut table).expect("read");
        let expected =
            "customer,local,zoned,short\nc1,2026-03-02T10:30:00.123,2026-03-02T09:30:00.123Z,39.95\n";
        assert_eq!(String::from_utf8(table).expect("text"), expected);
    }

    #[test]
    fn converts_a_third_party_file() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/tags.parquet");
        let mut table = Vec::new();
        write_parquet_table(Path::new(file), &mut table).expect("read");
        let expected = "customer,age,monthly_charges,total_charges,partner,home_city,contract_end,last_seen\n\
                        491700000001,31,39.95,1234.5000,true,Köln,2027-03-04,2026-11-09T08:30:15.25\n\
                        491700000002,,2.3450,7.0050,false,\"\"\"Ulm\"\", Süd\",,\n\
                        491700000003,58,,,,,1999-12-31,\n";
        assert_eq!(String::from_utf8(table).expect("text"), expected);
    }
}
