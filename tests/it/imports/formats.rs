//! Writes a table in the formats in which people save it. The table is comma-separated, and its cells need no quotes.

use flate2::Compression;
use flate2::write::GzEncoder;
use std::io::{Cursor, Write};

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

/// A workbook with one sheet, whose cells are texts.
pub fn workbook(table: &str) -> Vec<u8> {
    let mut sheet = "<worksheet><sheetData>".to_owned();
    for (line, number) in table.lines().zip(1..) {
        sheet += &format!("<row r=\"{number}\">");
        for (cell, column) in line.split(',').zip('A'..='Z') {
            sheet += &format!("<c r=\"{column}{number}\" t=\"inlineStr\"><is><t>{cell}</t></is></c>");
        }
        sheet += "</row>";
    }
    sheet += "</sheetData></worksheet>";

    let schema = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
    let relationship = |kind: &str, target: &str| {
        format!(
            r#"<Relationships><Relationship Id="r1" Type="{schema}/{kind}" Target="{target}"/></Relationships>"#
        )
    };
    archive(&[
        ("_rels/.rels", relationship("officeDocument", "xl/workbook.xml")),
        ("xl/_rels/workbook.xml.rels", relationship("worksheet", "worksheets/sheet1.xml")),
        (
            "xl/workbook.xml",
            format!(
                r#"<workbook xmlns:r="{schema}"><sheets><sheet name="Rows" sheetId="1" r:id="r1"/></sheets></workbook>"#
            ),
        ),
        ("xl/worksheets/sheet1.xml", sheet),
    ])
}

pub fn archive(parts: &[(&str, String)]) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, text) in parts {
        archive
            .start_file(*name, zip::write::SimpleFileOptions::default().compression_level(Some(1)))
            .unwrap();
        archive.write_all(text.as_bytes()).unwrap();
    }
    archive.finish().unwrap().into_inner()
}
