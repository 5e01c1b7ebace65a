//! Lists the effects of moving a playbook to a later edition.

use super::{ReadFiles, lower, read};
use crate::edition::{self, Edition};
use crate::source::Located;
use crate::text::{DiagnosticSink, FilePosition};
use playbook::{Diagnostic, Dictionary, Severity};

/// For the files of a valid playbook: a warning for each default or rule that `target` would change, then the errors that it would report.
pub fn edition_changes(files: &[(String, String)], target: Edition) -> Vec<Diagnostic> {
    let ReadFiles { mut source, sink, .. } = read(files, DiagnosticSink::default());
    let mut findings = sink.fork();
    let current = Edition::from_source(&source);
    if target <= current {
        return Vec::new();
    }
    source.edition = Some(Located { value: target.0, at: FilePosition::default() });
    let mut changes = findings.fork();
    for default in edition::resolve_defaults(&mut source) {
        changes.warning(
            "new_default",
            default.at,
            default.description,
            "set the key to keep the current behaviour",
        );
    }

    let cap_texts = source.caps.iter().map(|cap| cap.matches.clone());
    let texts = Vec::from_iter(cap_texts.chain(source.quiet_hours.iter().map(|hours| hours.matches.clone())));
    if let Some((playbook, _)) = lower(&mut source, &Dictionary::default(), &mut findings)
        && current < Edition::THIRD
    {
        let cap_rules = playbook.caps.iter().map(|cap| &cap.matches);
        let rules = cap_rules.chain(playbook.quiet_hours.iter().map(|hours| &hours.matches));
        for text in texts {
            if rules.clone().any(|rule| rule.reads_origin() && rule.text() == text.value) {
                let message = "c.journey and c.campaign are the contact's journey and campaign run";
                changes.warning(
                    "new_default",
                    text.at,
                    message,
                    "to keep reading the request's context, rename its field",
                );
            }
        }
    }

    findings.reported.retain(|diagnostic| diagnostic.severity == Severity::Error);
    changes.merge(findings.reported);
    changes.reported
}
