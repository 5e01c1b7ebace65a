//! Lists the effects of moving a playbook to a later edition.

use super::lower;
use crate::edition::{self, Edition};
use crate::source::{self, Located};
use crate::text::{self, DiagnosticSink, FilePosition};
use playbook::{Diagnostic, Dictionary, Severity};
use std::cell::RefCell;

/// For the files of a valid playbook: a warning for each default that `target` would change, then the errors that it would report.
pub fn edition_changes(files: &[(String, String)], target: Edition) -> Vec<Diagnostic> {
    let mut findings = DiagnosticSink::default();
    let nodes = text::read_all(files, &mut findings);
    let mut source = source::read(&nodes, &RefCell::new(findings.fork()));
    if target <= Edition::from_source(&source) {
        return Vec::new();
    }
    source.edition = Some(Located { value: target.0, at: FilePosition::default() });
    let mut changes = findings.fork();
    for default in edition::resolve_defaults(&mut source) {
        changes.warning(default.at, default.description, "set the key to keep the current behaviour");
    }
    lower(source, &Dictionary::default(), &mut findings);
    findings.reported.retain(|diagnostic| diagnostic.severity == Severity::Error);
    changes.merge(findings.reported);
    changes.reported
}
