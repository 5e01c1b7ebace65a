//! Writes small workbooks.

use std::io::{Cursor, Write};

/// A workbook with one sheet, whose cells are texts.
pub fn workbook(table: &str) -> Vec<u8> {
    workbook_with(table, "")
}

/// Like [`workbook`], with more `settings`. A cell `=RESULT` is a formula with that stored result.
pub fn workbook_with(table: &str, settings: &str) -> Vec<u8> {
    let mut sheet = "<worksheet><sheetData>".to_owned();
    for (line, number) in table.lines().zip(1..) {
        sheet += &format!("<row r=\"{number}\">");
        for (cell, column) in line.split(',').zip('A'..='Z') {
            sheet += &match cell.strip_prefix('=') {
                Some(result) => format!("<c r=\"{column}{number}\"><f>Z1</f><v>{result}</v></c>"),
                None => format!("<c r=\"{column}{number}\" t=\"inlineStr\"><is><t>{cell}</t></is></c>"),
            };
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
                r#"<workbook xmlns:r="{schema}"><sheets><sheet name="Rows" sheetId="1" r:id="r1"/></sheets>{settings}</workbook>"#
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
