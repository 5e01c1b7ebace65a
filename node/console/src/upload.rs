//! An uploaded table with its first rows. A hidden field carries the file between steps, so the user selects it only once.

use crate::form::Form;
use crate::formatting::capitalize;
use crate::ui;
use actix_web::web;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use bytes::Bytes;
use flate2::Compression;
use flate2::read::{ZlibDecoder, ZlibEncoder};
use maud::{Markup, html};
use node_tables::TableError;
use node_tables::column_plan::TableSchema;
use node_tables::mapping::Mapping;
use node_tables::table::Table;
use node_tables::table_layout::{TableLayout, TableReader, TableRecord};
use node_tables::text_format::{TextFormat, check_decompressed_size, truncate_for_display};
use std::io::{self, Cursor, Read};

/// Columns that are shown, and can be mapped.
pub const COLUMNS_MAX: usize = 100;
const CONTENTS_FIELD: &str = "contents";
const FILE_BYTES_MAX: u64 = 8 << 20;
/// The limit of the compressed file. After Base64 encoding, it leaves room for the form's other fields.
const PACKED_BYTES_MAX: usize = 5 << 20;
/// Bytes that a compressed file may unpack to.
const UNPACKED_BYTES_MAX: u64 = 64 << 20;
const PREVIEW_ROWS: usize = 5;

#[derive(Clone)]
pub struct Upload {
    pub name: String,
    pub bytes: Bytes,
    pub first_rows: Vec<Vec<String>>,
    packed: String,
    text_format: TextFormat,
    layout: TableLayout,
}

impl Upload {
    /// Reads the newly uploaded file, or the one that the form carries. Returns `None` after recording an error on the field `file`.
    pub async fn read(form: &Form, subject: TableSchema) -> Option<Upload> {
        let name = form.text("file").to_owned();
        let packed = form.text(CONTENTS_FIELD).to_owned();
        let uploaded = form.file("file").map(|(_, bytes)| Bytes::copy_from_slice(bytes));
        run_blocking(form, "file", move || match uploaded {
            Some(bytes) => Upload::open(name, pack(&bytes)?, bytes, &subject),
            None if packed.is_empty() => Err(TableError::Format("choose a file".to_owned())),
            None => Upload::open(name, packed.clone(), unpack(&packed)?, &subject),
        })
        .await
    }

    pub fn columns(&self) -> &[String] {
        &self.layout.columns
    }

    /// Checks the whole file against a mapping.
    pub fn table(&self, mapping: &Mapping, subject: &TableSchema) -> Result<Table, TableError> {
        Table::detect(&|| Ok(self.reader()), self.text_format.clone(), mapping, subject)
    }

    pub fn reader(&self) -> Box<dyn Read + Send> {
        Box::new(Cursor::new(self.bytes.clone()))
    }

    pub fn records(&self) -> TableReader {
        self.layout.records(self.text_format.lines(self.reader()))
    }

    /// The first rows, and the hidden fields that carry the file.
    pub fn preview(&self) -> Markup {
        let rows = html! {
            input type="hidden" name="file" value=(self.name);
            input type="hidden" name=(CONTENTS_FIELD) value=(self.packed);
            div.scroll tabindex="0" role="region" aria-label="First rows" {
                table {
                    thead { tr { @for name in self.columns().iter().take(COLUMNS_MAX) {
                        th { @if name.is_empty() { "No name" } @else { bdi { (name) } } }
                    } } }
                    tbody { @for row in &self.first_rows { tr { @for cell in row { td { bdi { (cell) } } } } } }
                }
            }
        };
        ui::card(&format!("First rows of {}", self.name), rows)
    }

    fn open(name: String, packed: String, bytes: Bytes, subject: &TableSchema) -> Result<Upload, TableError> {
        let reopen = || -> io::Result<Box<dyn Read + Send>> { Ok(Box::new(Cursor::new(bytes.clone()))) };
        check_decompressed_size(&reopen, UNPACKED_BYTES_MAX)?;
        let text_format = TextFormat::detect(&reopen, None)?;
        let is_known = |name: &str| subject.field(name).is_some();
        let layout = TableLayout::detect_with_mapping(
            text_format.lines(reopen()?),
            &Mapping::default(),
            subject.kind,
            &is_known,
        )?;
        let mut upload = Upload { name, bytes, first_rows: Vec::new(), packed, text_format, layout };
        let mut records = upload.records();
        while upload.first_rows.len() < PREVIEW_ROWS
            && let Some(record) = records.next_record()?
        {
            if let TableRecord::Cells { cells, .. } = record {
                upload.first_rows.push(cells.iter().take(COLUMNS_MAX).map(truncate_for_display).collect());
            }
        }
        if upload.first_rows.is_empty() {
            Err(TableError::Format("the file has no readable row below its header".to_owned()))
        } else {
            Ok(upload)
        }
    }
}

/// Reads a file without holding up other requests. A failure becomes an error of `field`.
pub async fn run_blocking<T: Send + 'static>(
    form: &Form,
    field: &str,
    read: impl FnOnce() -> Result<T, TableError> + Send + 'static,
) -> Option<T> {
    let result = web::block(read).await.unwrap_or_else(|error| Err(io::Error::other(error).into()));
    result.map_err(|error| form.fail(field, format!("{}.", capitalize(&error.to_string())))).ok()
}

fn pack(bytes: &[u8]) -> Result<String, TableError> {
    let mut packed = Vec::new();
    ZlibEncoder::new(bytes, Compression::new(3)).read_to_end(&mut packed)?;
    if packed.len() > PACKED_BYTES_MAX {
        let message =
            "the file has over 5 MB even when compressed. Split it, or load it with `rapport import`";
        return Err(TableError::Format(message.to_owned()));
    }
    Ok(BASE64_URL_SAFE_NO_PAD.encode(packed))
}

fn unpack(packed: &str) -> Result<Bytes, TableError> {
    let damaged = || TableError::Format("the form's copy of the file is damaged. Choose it again".to_owned());
    let packed = BASE64_URL_SAFE_NO_PAD.decode(packed).map_err(|_| damaged())?;
    let mut bytes = Vec::new();
    match ZlibDecoder::new(&packed[..]).take(FILE_BYTES_MAX).read_to_end(&mut bytes) {
        Ok(count) if (count as u64) < FILE_BYTES_MAX => Ok(bytes.into()),
        _ => Err(damaged()),
    }
}

#[cfg(test)]
impl Upload {
    pub fn from_text(text: &'static str, subject: &TableSchema) -> Result<Upload, TableError> {
        Upload::open(String::new(), String::new(), text.into(), subject)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_carried_file_is_restored_completely_or_rejected() {
        let file = b"customer;name\r\nc-1;J\xfcrgen\r\n";
        let packed = pack(file).unwrap();
        assert_eq!(unpack(&packed).unwrap(), &file[..]);
        assert!(unpack(&packed[..24]).is_err());
        assert!(unpack(&pack(&vec![0; 9 << 20]).unwrap()).is_err());
    }
}
