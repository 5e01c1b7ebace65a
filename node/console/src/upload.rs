//! An uploaded table with its first rows. A hidden field carries the file between steps, so the user selects it only once.

use crate::form::Form;
use crate::formatting::capitalize;
use crate::ui::{self, Tone};
use actix_web::web;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use bytes::Bytes;
use flate2::Compression;
use flate2::read::{ZlibDecoder, ZlibEncoder};
use maud::{Html, html};
use node_tables::TableError;
use node_tables::column_plan::TableSchema;
use node_tables::export::{Export, Role};
use node_tables::fields::RowKind;
use node_tables::input::{FileFormat, Input, Resources, opener};
use node_tables::mapping::Mapping;
use node_tables::text_format::truncate_for_display;
use node_web::Core;
use std::io::{self, Read};

/// Columns that are shown, and can be mapped.
pub const COLUMNS_MAX: usize = 100;
const FILE_FIELD: &str = "file";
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
    pub export: Export,
    pub format: FileFormat,
    /// The form's field with the file's name.
    field: &'static str,
    packed: String,
}

/// What a file is read as.
struct Subject {
    schema: TableSchema,
    role: Option<Role>,
    sheet: Option<String>,
}

impl Subject {
    fn new(schema: TableSchema) -> Subject {
        Subject { role: Role::of_kind(schema.kind), schema, sheet: None }
    }
}

impl Upload {
    /// Reads the newly uploaded file, or the one that the form carries. Returns `None` after recording an error on the field `file`.
    pub async fn read(core: &Core, form: &Form, subject: TableSchema) -> Option<Upload> {
        let mapping = Mapping { sheet: form.optional("sheet"), ..Mapping::default() };
        Upload::read_field(core, form, FILE_FIELD, mapping, Subject::new(subject)).await
    }

    /// Like [`Upload::read`], for one of the setup's files. All its sheets are read, so that the user can choose another.
    pub async fn read_export(core: &Core, form: &Form, role: Role, sheet: Option<String>) -> Option<Upload> {
        let subject = Subject { schema: TableSchema::plain(role.kind()), role: Some(role), sheet };
        Upload::read_field(core, form, role.as_str(), Mapping::default(), subject).await
    }

    async fn read_field(
        core: &Core,
        form: &Form,
        field: &'static str,
        mapping: Mapping,
        subject: Subject,
    ) -> Option<Upload> {
        let name = form.text(field).to_owned();
        let packed = form.text(&contents_field(field)).to_owned();
        let uploaded = form.file(field).map(|(_, bytes)| Bytes::copy_from_slice(bytes));
        let resources =
            Resources { bytes_max: Some(UNPACKED_BYTES_MAX), ..Resources::on_node(&core.options.data_dir) };

        // The pool bounds how many workbooks are in memory.
        let upload = core.blocking_pool.run(move || {
            let (packed, bytes) = match uploaded {
                Some(bytes) => (pack(&bytes)?, bytes),
                None if packed.is_empty() => return Err(TableError::Format("choose a file".to_owned())),
                None => (packed.clone(), unpack(&packed)?),
            };
            let input = Input::detect(opener(bytes.clone()), &mapping, &resources)?;
            Ok(Upload { name, packed, field, ..Upload::open(&input, bytes, &subject)? })
        });
        let result = upload.await.unwrap_or_else(|error| Err(TableError::Format(error.to_string())));
        report_failure(form, field, result)
    }

    pub fn columns(&self) -> &[String] {
        self.export.columns()
    }

    /// The first rows, and the hidden fields that carry the file.
    pub fn preview(&self) -> Html {
        let rows = html! {
            input type="hidden" name=(self.field) value=(self.name);
            input type="hidden" name=(contents_field(self.field)) value=(self.packed);
            @if let Some(sheet) = &self.export.text.sheet { p { "Sheet " bdi { (sheet) } "." } }
            @for warning in &self.export.text.warnings { (ui::notice(Tone::Warn, format!("{}.", capitalize(warning)))) }
            div.scroll tabindex="0" role="region" aria-label={ "First rows of " (self.name) } {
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

    fn open(input: &Input, bytes: Bytes, subject: &Subject) -> Result<Upload, TableError> {
        if input.is_json() && subject.schema.kind != RowKind::Products {
            return Err(TableError::Format(
                "the file has lines of JSON. Load it with `rapport import`".to_owned(),
            ));
        }

        let mapping = Mapping { sheet: subject.sheet.clone(), ..Mapping::default() };
        let export = Export::open_as(input, &mapping, &subject.schema, subject.role)?;
        let rows = export.cells().take(PREVIEW_ROWS);
        let first_rows = Vec::from_iter(
            rows.map(|cells| cells.iter().take(COLUMNS_MAX).map(truncate_for_display).collect()),
        );
        if first_rows.is_empty() {
            return Err(TableError::Format("the file has no readable row below its header".to_owned()));
        }
        Ok(Upload {
            name: String::new(),
            bytes,
            first_rows,
            export,
            format: input.format,
            field: FILE_FIELD,
            packed: String::new(),
        })
    }
}

/// Reads a file without holding up other requests. A failure becomes an error of `field`.
pub async fn run_blocking<T: Send + 'static>(
    form: &Form,
    field: &str,
    read: impl FnOnce() -> Result<T, TableError> + Send + 'static,
) -> Option<T> {
    let result = web::block(read).await.unwrap_or_else(|error| Err(io::Error::other(error).into()));
    report_failure(form, field, result)
}

fn report_failure<T>(form: &Form, field: &str, result: Result<T, TableError>) -> Option<T> {
    result.map_err(|error| form.fail(field, format!("{}.", capitalize(&error.to_string())))).ok()
}

/// The hidden field that carries a file.
fn contents_field(field: &str) -> String {
    if field == FILE_FIELD { "contents".to_owned() } else { format!("{field}-contents") }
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
        let input =
            Input::detect(opener(text), &Mapping::default(), &Resources::on_node(&std::env::temp_dir()))?;
        Upload::open(&input, text.into(), &Subject::new(subject.clone()))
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
