//! Writes rows of JSON as Parquet, in builds with the feature `parquet`. Other builds fail with [`NOT_BUILT_MESSAGE`].

#[cfg(feature = "parquet")]
mod encoder;

#[cfg(feature = "parquet")]
pub use encoder::write;

use bytes::Bytes;
use playbook::Timestamp;
use playbook::base::day::Day;
use serde_json::Value as Json;

/// Whether this build can write Parquet.
pub const BUILT: bool = cfg!(feature = "parquet");
/// The error message of a build without Parquet support.
pub const NOT_BUILT_MESSAGE: &str =
    "this rapport was built without Parquet: build it with `--features parquet`";
/// The in-memory size at which a row group is full: large enough for query engines, small enough to buffer.
const ROW_GROUP_BYTES: usize = 32 << 20;

/// A column. Any of its values may be null.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    /// The struct that the column is a field of. The fields of a struct must be adjacent.
    pub parent: Option<&'static str>,
    /// The column's name, which is also its key in the JSON rows.
    pub name: String,
    pub kind: ColumnKind,
}

/// The type of a column. A value of another type becomes null.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ColumnKind {
    /// Text. Other values are written as JSON.
    Text,
    TextList,
    /// 64 bits.
    Int,
    /// 64 bits.
    Float,
    Bool,
    /// RFC 3339, written as milliseconds in UTC.
    Time,
    /// `2026-01-31`.
    Date,
}

/// Buffered rows in columnar form.
#[derive(Debug)]
pub struct RowGroup {
    columns: Vec<Values>,
    size_bytes: usize,
}

/// A column's non-null values, in the vector for their type, plus Parquet's definition and repetition levels for every row.
#[derive(Debug, Default)]
struct Values {
    texts: Vec<Bytes>,
    /// Also holds times, dates, booleans, and the bits of floats.
    numbers: Vec<i64>,
    definitions: Vec<i16>,
    repetitions: Vec<i16>,
}

impl Column {
    /// A column outside any struct.
    pub fn new(name: &str, kind: ColumnKind) -> Column {
        Column { parent: None, name: name.to_owned(), kind }
    }

    /// This column's value in a row.
    pub fn value_in<'a>(&self, row: &'a Json) -> &'a Json {
        &self.parent.map_or(row, |parent| &row[parent])[&self.name]
    }
}

impl RowGroup {
    pub fn new(columns: &[Column]) -> RowGroup {
        RowGroup { columns: columns.iter().map(|_| Values::default()).collect(), size_bytes: 0 }
    }

    /// Adds a row. `columns` are those given to [`RowGroup::new`].
    pub fn push(&mut self, columns: &[Column], row: &Json) {
        for (column, values) in columns.iter().zip(&mut self.columns) {
            self.size_bytes += values.push(column.kind, column.value_in(row));
        }
    }

    /// Whether it should be written now.
    pub fn is_full(&self) -> bool {
        self.size_bytes >= ROW_GROUP_BYTES
    }
}

impl Values {
    /// Appends a value, and returns its approximate size in memory.
    fn push(&mut self, kind: ColumnKind, value: &Json) -> usize {
        let number = match (kind, value) {
            (_, Json::Null) => None,
            (ColumnKind::Text, _) => {
                self.definitions.push(1);
                return self.push_text(value);
            }
            (ColumnKind::TextList, Json::Array(items)) => {
                // An empty list is defined to level 1, an element to level 2.
                self.definitions.extend(if items.is_empty() { vec![1] } else { vec![2; items.len()] });
                self.repetitions.extend((0..items.len().max(1)).map(|index| i16::from(index > 0)));
                return items.iter().map(|item| self.push_text(item)).sum();
            }
            (ColumnKind::TextList, _) => None,
            (ColumnKind::Int, _) => value.as_i64(),
            (ColumnKind::Float, _) => value.as_f64().map(|float| float.to_bits().cast_signed()),
            (ColumnKind::Bool, _) => value.as_bool().map(i64::from),
            (ColumnKind::Time, _) => value.as_str().and_then(Timestamp::parse).map(Timestamp::ms),
            (ColumnKind::Date, _) => {
                let days = value.as_str().and_then(Day::parse).zip(Day::parse("1970-01-01"));
                days.map(|(day, epoch)| day.since(epoch).into())
            }
        };
        self.numbers.extend(number);
        self.definitions.push(number.is_some().into());
        self.repetitions.extend((kind == ColumnKind::TextList).then_some(0));
        size_of::<i64>()
    }

    fn push_text(&mut self, value: &Json) -> usize {
        let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let size_bytes = text.len() + size_of::<Bytes>();
        self.texts.push(text.into());
        size_bytes
    }
}

/// A stub for builds without the feature `parquet`.
///
/// # Errors
/// Always.
#[cfg(not(feature = "parquet"))]
pub fn write(_: &std::fs::File, _: &[Column], _: &mut dyn Iterator<Item = RowGroup>) -> std::io::Result<()> {
    Err(std::io::Error::other(NOT_BUILT_MESSAGE))
}
