//! Writes rejected rows to a file that can be fixed and reimported, or the first few to stderr.
//!
//! Each row is written verbatim after its line number, customer and reason, which the import strips again.

use crate::error::{Failure, file_failure};
use crate::output::say;
use node_tables::cells::quoted;
use node_tables::row::Reject;
use node_tables::table_layout::REJECT_COLUMNS;
use serde_json::json;
use serde_json::value::RawValue;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};

/// Maximum rows printed without a file; more would bury the other output.
const PRINTED_MAX: u64 = 10;

/// What the rows are like.
#[derive(Clone, Debug)]
pub enum RejectsForm {
    /// Lines of JSON.
    Lines,
    /// Records of a table.
    Table {
        /// What separates their cells.
        separator: char,
        /// The line that names the columns.
        header: String,
        /// The names in it.
        columns: Vec<String>,
        /// It came from a program that reads UTF-8 only behind a byte-order mark.
        is_marked: bool,
    },
}

/// Takes rejected rows as they come.
pub struct Rejects {
    to: To,
    form: RejectsForm,
    path: PathBuf,
    count: u64,
}

enum To {
    Stderr,
    Lines(BufWriter<File>),
    Table(BufWriter<File>),
}

impl Rejects {
    /// Begins the file at once, so that a place one can't write to is found before the first row is sent.
    pub fn open(path: Option<&Path>, imported: &Path, form: RejectsForm) -> Result<Self, Failure> {
        let Some(path) = path else {
            return Ok(Rejects { to: To::Stderr, form, path: PathBuf::new(), count: 0 });
        };
        let is_same =
            path.canonicalize().is_ok_and(|path| imported.canonicalize().is_ok_and(|other| path == other));
        if is_same {
            return Err(Failure::Usage(format!(
                "--rejects {}: the file that is imported; name another",
                path.display()
            )));
        }
        let file = BufWriter::new(File::create(path).map_err(|error| file_failure("write", path, &error))?);
        let ending = path.extension().map(|ending| ending.to_string_lossy().to_ascii_lowercase());
        let is_table = matches!(ending.as_deref(), Some("csv" | "tsv" | "txt"));
        let to = if is_table { To::Table(file) } else { To::Lines(file) };
        let mut rejects = Rejects { to, form, path: path.to_owned(), count: 0 };
        rejects.write_header()?;
        Ok(rejects)
    }

    pub fn note(&mut self, reject: &Reject) -> Result<(), Failure> {
        self.count += 1;
        let Reject { line, customer, code, detail, raw, tag: _ } = reject;
        let told = match &mut self.to {
            To::Stderr => {
                if self.count <= PRINTED_MAX {
                    say(&format_args!("line {line}: {detail} ({code})"));
                }
                return Ok(());
            }
            To::Lines(file) => {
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
            To::Table(file) => {
                let separator = self.form.separator();
                let mut reasons = vec![
                    line.to_string(),
                    customer.clone().unwrap_or_default(),
                    code.clone(),
                    detail.clone(),
                ];
                if self.form.has_customer() {
                    reasons.remove(1);
                }
                let reasons: Vec<String> = reasons.iter().map(|reason| quoted(reason, separator)).collect();
                // A quote that is open would swallow the rows behind it.
                let is_record = matches!(self.form, RejectsForm::Table { .. }) && code != "unclosed_quote";
                let row = if is_record { raw.clone() } else { quoted(raw, separator) };
                writeln!(file, "{}{separator}{row}", reasons.join(&separator.to_string()))
            }
        };
        told.map_err(|error| file_failure("write", &self.path, &error))
    }

    /// Writes what is left, and says where the rejected rows are.
    pub fn finish(&mut self) -> Result<(), Failure> {
        let written = match &mut self.to {
            To::Stderr => Ok(()),
            To::Lines(file) | To::Table(file) => file.flush(),
        };
        written.map_err(|error| file_failure("write", &self.path, &error))?;
        match self.to {
            To::Stderr if self.count > PRINTED_MAX => {
                say(&format_args!(
                    "... and {} more; --rejects FILE keeps them all",
                    self.count - PRINTED_MAX
                ));
            }
            To::Lines(_) | To::Table(_) if self.count > 0 => {
                let path = self.path.display();
                say(&format_args!("rejected rows are in {path}; fix them there and import that file"));
            }
            _ => {}
        }
        Ok(())
    }

    fn write_header(&mut self) -> Result<(), Failure> {
        let To::Table(file) = &mut self.to else { return Ok(()) };
        let separator = self.form.separator();
        let reasons =
            REJECT_COLUMNS.iter().filter(|reason| **reason != "customer" || !self.form.has_customer());
        let header = match &self.form {
            RejectsForm::Lines => super::opened_file::ROW_COLUMN,
            RejectsForm::Table { header, .. } => header,
        };
        let names: Vec<&str> = reasons.copied().chain([header]).collect();
        let mark =
            if matches!(self.form, RejectsForm::Table { is_marked: true, .. }) { "\u{feff}" } else { "" };
        let written = writeln!(file, "{mark}{}", names.join(&separator.to_string()));
        written.and_then(|()| file.flush()).map_err(|error| file_failure("write", &self.path, &error))
    }
}

impl RejectsForm {
    fn separator(&self) -> char {
        match self {
            RejectsForm::Lines => ',',
            RejectsForm::Table { separator, .. } => *separator,
        }
    }

    /// Whether the rows themselves name the customer under this name.
    fn has_customer(&self) -> bool {
        matches!(self, RejectsForm::Table { columns, .. } if columns.iter().any(|column| column == "customer"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejected_rows_are_kept_as_they_came_behind_the_reason() {
        let dir = tempfile::tempdir().expect("a directory");
        let check = |name: &str, form: &RejectsForm, written: &str, expected: &str| {
            let path = dir.path().join(name);
            let mut rejects = Rejects::open(Some(&path), Path::new("rows"), form.clone()).expect("opened");
            let reject = Reject::new(7, "bad_value", "a \"b\", c");
            rejects
                .note(&Reject { customer: Some("c1".to_owned()), raw: written.to_owned(), ..reject })
                .expect("noted");
            rejects.finish().expect("finished");
            assert_eq!(std::fs::read_to_string(&path).expect("written"), expected);
        };
        let table = |separator, header: &str| RejectsForm::Table {
            is_marked: !header.is_ascii(),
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
            &RejectsForm::Lines,
            "{\"a\":1}",
            &format!("line,customer,code,detail,row\n{reason},\"{{\"\"a\"\":1}}\"\n"),
        );
        let json = r#"{"line":7,"customer":"c1","code":"bad_value","detail":"a \"b\", c","row":"#;
        check("r.ndjson", &RejectsForm::Lines, "{\"a\": 1}", &format!("{json}{{\"a\": 1}}}}\n"));
        check("r.ndjson", &RejectsForm::Lines, "{\"half", &format!("{json}\"{{\\\"half\"}}\n"));
    }

    #[test]
    fn the_file_that_is_imported_is_not_written_over() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let refused =
            Rejects::open(Some(file.path()), file.path(), RejectsForm::Lines).err().expect("refused");
        assert!(refused.to_string().contains("name another"), "{refused}");
    }
}
