//! Writes rejected rows to a file that can be fixed and reimported, or the first few to stderr.
//!
//! Each row is written verbatim after its line number, customer and reason, which the import strips again.

use crate::error::{Failure, file_failure};
use crate::output::print_status;
use node_tables::cells::quoted;
use node_tables::reject_causes::RejectCauses;
use node_tables::row::Reject;
use node_tables::table_layout::REJECT_COLUMNS;
use serde_json::json;
use serde_json::value::RawValue;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};

/// Maximum rows printed without a file; more would bury the other output.
const PRINTED_MAX: u64 = 10;
/// The lines of each further file are numbered from the next multiple of this.
const LINES_PER_FILE: u64 = 1 << 40;

/// The format of the original rows.
#[derive(Clone, Debug, PartialEq)]
pub enum RejectsFormat {
    /// Lines of JSON.
    Lines,
    /// Records of a table.
    Table {
        separator: char,
        /// The original header line.
        header: String,
        /// The column names.
        columns: Vec<String>,
        /// Whether to write a byte-order mark, which the originating program needs to recognise UTF-8.
        needs_bom: bool,
    },
}

/// A streaming writer of rejected rows.
pub struct Rejects {
    sink: Sink,
    format: RejectsFormat,
    path: PathBuf,
    count: u64,
    /// The names of the imported files, if there are several.
    files: Vec<String>,
    pub causes: RejectCauses,
}

enum Sink {
    Stderr,
    Lines(BufWriter<File>),
    Table(BufWriter<File>),
}

impl Rejects {
    /// Creates the file immediately, so that an unwritable path fails before any row is sent.
    pub fn open(path: Option<&Path>, imported: &Path, format: RejectsFormat) -> Result<Self, Failure> {
        let mut rejects = Rejects {
            sink: Sink::Stderr,
            format,
            path: PathBuf::new(),
            count: 0,
            files: Vec::new(),
            causes: RejectCauses::default(),
        };
        let Some(path) = path else { return Ok(rejects) };
        check_is_other_file(path, imported)?;
        let file = BufWriter::new(File::create(path).map_err(|error| file_failure("write", path, &error))?);
        let extension = path.extension().map(|extension| extension.to_string_lossy().to_ascii_lowercase());
        let is_table = matches!(extension.as_deref(), Some("csv" | "tsv" | "txt"));
        rejects.sink = if is_table { Sink::Table(file) } else { Sink::Lines(file) };
        rejects.path = path.to_owned();
        rejects.write_header()?;
        Ok(rejects)
    }

    /// Takes the rows of one of several files. Returns what to add to its line numbers, so that its rows are reported under its name.
    pub fn add_file(&mut self, path: &Path, format: &RejectsFormat) -> Result<u64, Failure> {
        if *format != self.format && !matches!(self.sink, Sink::Stderr) {
            let message = "its columns differ from those of the first file, so --rejects can't hold its rows; import it by itself";
            return Err(Failure::Usage(format!("{}: {message}", path.display())));
        }
        self.files.push(path.display().to_string());
        Ok((self.files.len() as u64 - 1) * LINES_PER_FILE)
    }

    pub fn record(&mut self, reject: &Reject) -> Result<(), Failure> {
        let file = self.files.get((reject.line / LINES_PER_FILE) as usize);
        let reject = &Reject { line: reject.line % LINES_PER_FILE, ..reject.clone() };
        self.count += 1;
        self.causes.add(reject);

        let Reject { line, customer, code, detail, raw, .. } = reject;
        let detail = &file.map_or_else(|| detail.clone(), |file| format!("{file}: {detail}"));
        let result = match &mut self.sink {
            Sink::Stderr => {
                if self.count <= PRINTED_MAX {
                    print_status(&format_args!("line {line}: {detail} ({code})"));
                }
                return Ok(());
            }
            Sink::Lines(file) => {
                let row = match serde_json::from_str::<&RawValue>(raw) {
                    Ok(_) => raw.trim().to_owned(),
                    Err(_) => json!(raw).to_string(),
                };
                let [customer, code, detail] = [json!(customer), json!(code), json!(detail)];
                writeln!(
                    file,
                    "{{\"line\":{line},\"customer\":{customer},\"code\":{code},\"detail\":{detail},\"row\":{row}}}"
                )
            }
            Sink::Table(file) => {
                let separator = self.format.separator();
                let mut reasons = vec![
                    line.to_string(),
                    customer.clone().unwrap_or_default(),
                    code.clone(),
                    detail.clone(),
                ];
                if self.format.has_customer() {
                    reasons.remove(1);
                }
                let reasons: Vec<String> = reasons.iter().map(|reason| quoted(reason, separator)).collect();
                // An unclosed quote would swallow the following rows.
                let is_record =
                    matches!(self.format, RejectsFormat::Table { .. }) && code != "unclosed_quote";
                let row = if is_record { raw.clone() } else { quoted(raw, separator) };
                writeln!(file, "{}{separator}{row}", reasons.join(&separator.to_string()))
            }
        };
        result.map_err(|error| file_failure("write", &self.path, &error))
    }

    /// Flushes the file and prints its location.
    pub fn finish(&mut self) -> Result<(), Failure> {
        let written = match &mut self.sink {
            Sink::Stderr => Ok(()),
            Sink::Lines(file) | Sink::Table(file) => file.flush(),
        };
        written.map_err(|error| file_failure("write", &self.path, &error))?;
        match self.sink {
            Sink::Stderr if self.count > PRINTED_MAX => {
                print_status(&format_args!(
                    "... and {} more; --rejects FILE keeps them all",
                    self.count - PRINTED_MAX
                ));
            }
            Sink::Lines(_) | Sink::Table(_) if self.count > 0 => {
                let path = self.path.display();
                print_status(&format_args!(
                    "rejected rows are in {path}; fix them there and import that file"
                ));
            }
            _ => {}
        }
        Ok(())
    }

    fn write_header(&mut self) -> Result<(), Failure> {
        let Sink::Table(file) = &mut self.sink else { return Ok(()) };
        let separator = self.format.separator();
        let reasons =
            REJECT_COLUMNS.iter().filter(|reason| **reason != "customer" || !self.format.has_customer());
        let header = match &self.format {
            RejectsFormat::Lines => node_tables::input::ROW_COLUMN,
            RejectsFormat::Table { header, .. } => header,
        };
        let names: Vec<&str> = reasons.copied().chain([header]).collect();
        let bom =
            if matches!(self.format, RejectsFormat::Table { needs_bom: true, .. }) { "\u{feff}" } else { "" };
        let written = writeln!(file, "{bom}{}", names.join(&separator.to_string()));
        written.and_then(|()| file.flush()).map_err(|error| file_failure("write", &self.path, &error))
    }
}

/// Creating the file of rejected rows would empty an imported file of the same name.
pub fn check_is_other_file(rejects: &Path, imported: &Path) -> Result<(), Failure> {
    if rejects.canonicalize().is_ok_and(|path| imported.canonicalize().is_ok_and(|other| path == other)) {
        let message = format!("--rejects {}: the file that is imported; name another", rejects.display());
        return Err(Failure::Usage(message));
    }
    Ok(())
}

impl RejectsFormat {
    fn separator(&self) -> char {
        match self {
            RejectsFormat::Lines => ',',
            RejectsFormat::Table { separator, .. } => *separator,
        }
    }

    /// Whether the original rows already have a `customer` column.
    fn has_customer(&self) -> bool {
        matches!(self, RejectsFormat::Table { columns, .. } if columns.iter().any(|column| column == "customer"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejected_rows_are_written_verbatim_after_the_reason() {
        let dir = tempfile::tempdir().expect("a directory");
        let check = |name: &str, format: &RejectsFormat, raw: &str, expected: &str| {
            let path = dir.path().join(name);
            let mut rejects = Rejects::open(Some(&path), Path::new("rows"), format.clone()).expect("opened");
            let reject = Reject::new(7, "bad_value", "a \"b\", c");
            rejects
                .record(&Reject { customer: Some("c1".to_owned()), raw: raw.to_owned(), ..reject })
                .expect("recorded");
            rejects.finish().expect("finished");
            assert_eq!(std::fs::read_to_string(&path).expect("written"), expected);
        };
        let table = |separator, header: &str| RejectsFormat::Table {
            needs_bom: !header.is_ascii(),
            separator,
            header: header.to_owned(),
            columns: header.split(separator).map(str::to_owned).collect(),
        };
        let reason = "7,c1,bad_value,\"a \"\"b\"\", c\"";
        check(
            "r.csv",
            &table(',', "id,n"),
            "c1,\"x, y\"",
            &format!("line,customer,code,detail,id,n\n{reason},c1,\"x, y\"\n"),
        );
        check(
            "r.CSV",
            &table(';', "customer;größe"),
            "c1;x",
            "\u{feff}line;code;detail;customer;größe\n7;bad_value;\"a \"\"b\"\", c\";c1;x\n",
        );
        check(
            "r.csv",
            &RejectsFormat::Lines,
            "{\"a\":1}",
            &format!("line,customer,code,detail,row\n{reason},\"{{\"\"a\"\":1}}\"\n"),
        );
        let json = r#"{"line":7,"customer":"c1","code":"bad_value","detail":"a \"b\", c","row":"#;
        check("r.ndjson", &RejectsFormat::Lines, "{\"a\": 1}", &format!("{json}{{\"a\": 1}}}}\n"));
        check("r.ndjson", &RejectsFormat::Lines, "{\"half", &format!("{json}\"{{\\\"half\"}}\n"));
    }

    #[test]
    fn input_file_is_not_overwritten() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let error =
            Rejects::open(Some(file.path()), file.path(), RejectsFormat::Lines).err().expect("refused");
        assert!(error.to_string().contains("name another"), "{error}");
    }
}
