//! Encodes row groups with the `parquet` crate.

use super::{Column, ColumnKind, RowGroup, Values};
use parquet::basic::{Compression, LogicalType, Repetition, TimeUnit, Type as Physical, ZstdLevel};
use parquet::column::writer::ColumnWriter;
use parquet::data_type::ByteArray;
use parquet::errors::Result;
use parquet::file::properties::WriterProperties;
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::types::{Type, TypePtr};
use std::fs::File;
use std::io;
use std::sync::Arc;

/// Writes a whole file, compressed with Zstandard, and flushes it to the disk.
pub fn write(file: &File, columns: &[Column], groups: &mut dyn Iterator<Item = RowGroup>) -> io::Result<()> {
    encode(file, columns, groups).map_err(io::Error::other)?;
    file.sync_data()
}

fn encode(file: &File, columns: &[Column], groups: &mut dyn Iterator<Item = RowGroup>) -> Result<()> {
    let properties =
        WriterProperties::builder().set_compression(Compression::ZSTD(ZstdLevel::default())).build();
    let mut writer = SerializedFileWriter::new(file, schema(columns)?, Arc::new(properties))?;
    for group in groups {
        let mut rows = writer.next_row_group()?;
        for values in group.columns {
            let Some(mut column) = rows.next_column()? else { break };
            write_column(column.untyped(), values)?;
            column.close()?;
        }
        rows.close()?;
    }
    writer.close().map(drop)
}

fn write_column(writer: &mut ColumnWriter<'_>, values: Values) -> Result<usize> {
    let Values { texts, numbers, definitions, repetitions } = values;
    let definitions = Some(&definitions[..]);
    let repetitions = (!repetitions.is_empty()).then_some(&repetitions[..]);
    let raw_values = numbers.iter();
    match writer {
        ColumnWriter::ByteArrayColumnWriter(writer) => writer.write_batch(
            &Vec::from_iter(texts.into_iter().map(ByteArray::from)),
            definitions,
            repetitions,
        ),
        ColumnWriter::Int64ColumnWriter(writer) => writer.write_batch(&numbers, definitions, None),
        ColumnWriter::Int32ColumnWriter(writer) => {
            writer.write_batch(&Vec::from_iter(raw_values.map(|days| *days as i32)), definitions, None)
        }
        ColumnWriter::BoolColumnWriter(writer) => {
            writer.write_batch(&Vec::from_iter(raw_values.map(|bit| *bit != 0)), definitions, None)
        }
        ColumnWriter::DoubleColumnWriter(writer) => writer.write_batch(
            &Vec::from_iter(raw_values.map(|bits| f64::from_bits(bits.cast_unsigned()))),
            definitions,
            None,
        ),
        _ => unreachable!("the schema has no other type"),
    }
}

fn schema(columns: &[Column]) -> Result<TypePtr> {
    let mut fields = Vec::new();
    for siblings in columns.chunk_by(|a, b| a.parent == b.parent) {
        let children = siblings.iter().map(field).collect::<Result<Vec<_>>>()?;
        match siblings[0].parent {
            Some(parent) => fields.push(group(parent, Repetition::REQUIRED, None, children)?),
            None => fields.extend(children),
        }
    }
    Type::group_type_builder("schema").with_fields(fields).build().map(Arc::new)
}

fn field(column: &Column) -> Result<TypePtr> {
    let (physical, logical) = match column.kind {
        ColumnKind::Text | ColumnKind::TextList => (Physical::BYTE_ARRAY, Some(LogicalType::String)),
        ColumnKind::Int => (Physical::INT64, None),
        ColumnKind::Float => (Physical::DOUBLE, None),
        ColumnKind::Bool => (Physical::BOOLEAN, None),
        ColumnKind::Time => (Physical::INT64, Some(LogicalType::timestamp(true, TimeUnit::MILLIS))),
        ColumnKind::Date => (Physical::INT32, Some(LogicalType::Date)),
    };
    let is_list = column.kind == ColumnKind::TextList;
    let (name, repetition) = if is_list {
        ("element", Repetition::REQUIRED)
    } else {
        (column.name.as_str(), Repetition::OPTIONAL)
    };
    let leaf =
        Type::primitive_type_builder(name, physical).with_logical_type(logical).with_repetition(repetition);
    let leaf = Arc::new(leaf.build()?);
    if !is_list {
        return Ok(leaf);
    }
    let list = group("list", Repetition::REPEATED, None, vec![leaf])?;
    group(&column.name, Repetition::OPTIONAL, Some(LogicalType::List), vec![list])
}

fn group(
    name: &str,
    repetition: Repetition,
    logical: Option<LogicalType>,
    fields: Vec<TypePtr>,
) -> Result<TypePtr> {
    let group = Type::group_type_builder(name).with_repetition(repetition).with_logical_type(logical);
    group.with_fields(fields).build().map(Arc::new)
}
