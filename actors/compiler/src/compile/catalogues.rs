//! Checks the entries of `catalogues`. Their rows are compiled as offers.

use super::context::CompileContext;
use crate::source::Source;
use crate::table::ID;
use playbook::Diagnostic;
use std::collections::HashMap;

/// A mistake in the defaults would otherwise be reported for every row.
const REPETITIONS_MAX: usize = 3;

pub fn check(source: &Source, cx: &mut CompileContext<'_>) {
    cx.check_unique(source.catalogues.iter().map(|catalogue| &catalogue.id), "catalogue");
    cx.check_unique(source.catalogues.iter().flat_map(|catalogue| &catalogue.from), "a catalogue from");

    for catalogue in &source.catalogues {
        let label = format!("catalogue {}", catalogue.id.value);
        if catalogue.file.is_some() == catalogue.from.is_some() {
            cx.error(catalogue.id.at, format!("{label} needs either file or from"), "give one of them");
        }
        if let Some(from) = &catalogue.from {
            cx.keyword(from, &label, &[("tmf620", ())]);
        }
        if let Some(defaults) = catalogue.defaults.as_ref().filter(|defaults| defaults.value.at(ID).is_some())
        {
            cx.error(defaults.at, format!("{label}: its defaults have an id"), "remove it");
        }
    }
}

/// Keeps the first few of the diagnostics that have the same line and fix.
pub fn drop_repetitions(diagnostics: &mut Vec<Diagnostic>) {
    let mut counts = HashMap::new();
    diagnostics.retain(|Diagnostic { severity, file, line, fix, .. }| {
        let count = counts.entry((*severity as u8, file.clone(), *line, fix.clone())).or_insert(0);
        *count += 1;
        *count <= REPETITIONS_MAX
    });
}
