//! Writes a table in the formats in which people save it. The table is comma-separated, and its cells need no quotes.

use flate2::Compression;
use flate2::write::GzEncoder;
use std::io::Write;
use tests::harness::workbook::workbook;

type Encode = fn(&str) -> Vec<u8>;

/// Each row keeps its line.
pub const TABLE_FORMATS: [(&str, Encode); 5] = [
    ("csv", |table| table.into()),
    ("semicolons", |table| format!("\u{feff}{};;\r\n", table.replace(',', ";").replace('\n', "\r\n")).into()),
    ("utf16", |table| {
        format!("\u{feff}{}", table.replace(',', "\t")).encode_utf16().flat_map(u16::to_le_bytes).collect()
    }),
    ("gzip", gzip),
    ("xlsx", workbook),
];

pub fn gzip(text: &str) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(text.as_bytes()).unwrap();
    encoder.finish().unwrap()
}
