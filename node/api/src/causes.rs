//! Groups warnings by their cause, for terminals and pages. The API's lists have an entry for each item.

use crate::playbook::MistakeAnswer;
use crate::preflight::FindingAnswer;
use crate::uses::Breakage;
use compiler::text::DIAGNOSTICS_MAX;
use std::collections::BTreeMap;

/// So many warnings of one cause are shown in full. Of more, so many items are named.
pub const EXAMPLES_MAX: usize = 3;

/// An entry of a list that may have thousands with one cause.
pub trait Warning {
    /// What equal warnings share; `None` if this one is always shown in full.
    fn cause(&self) -> Option<[&str; 2]>;

    /// The item that it concerns.
    fn subject(&self) -> Option<&str>;

    /// How many have this cause, if the list is known to omit some.
    fn total(&self) -> Option<usize> {
        None
    }
}

/// The warnings to show, each with a remark on those that it stands for. The remark is empty, or starts with a space.
pub fn by_cause<'a, T: Warning>(warnings: impl IntoIterator<Item = &'a T>) -> Vec<(&'a T, String)> {
    let warnings = Vec::from_iter(warnings);
    let mut groups = BTreeMap::<_, Vec<&T>>::new();
    for warning in &warnings {
        groups.entry(warning.cause()).or_default().push(warning);
    }

    let mut shown = Vec::new();
    for warning in warnings.iter().copied() {
        let group = &groups[&warning.cause()];
        let count = warning.total().unwrap_or(group.len());
        if warning.cause().is_none() || count <= EXAMPLES_MAX {
            shown.push((warning, String::new()));
        } else if std::ptr::eq(warning, group[0]) {
            let mut examples = Vec::from_iter(group.iter().filter_map(|warning| warning.subject()));
            examples.dedup();
            examples.truncate(EXAMPLES_MAX);

            let may_be_cut = warning.total().is_none() && warnings.len() >= DIAGNOSTICS_MAX;
            let bound = if may_be_cut { "at least " } else { "" };
            let such_as = if examples.is_empty() { "" } else { ", such as for " };
            shown.push((warning, format!(" ({bound}{count} like this{such_as}{})", examples.join(", "))));
        }
    }
    shown
}

impl Warning for MistakeAnswer {
    fn cause(&self) -> Option<[&str; 2]> {
        (self.severity == "warning" && !self.code.is_empty()).then_some([&self.severity, &self.code])
    }

    fn subject(&self) -> Option<&str> {
        Some(self.item.as_ref()?.split_once('/')?.1)
    }
}

impl Warning for FindingAnswer {
    fn cause(&self) -> Option<[&str; 2]> {
        Some([&self.severity, &self.code])
    }

    fn subject(&self) -> Option<&str> {
        self.offer.as_deref()
    }

    fn total(&self) -> Option<usize> {
        self.total
    }
}

/// Only offers come in thousands. Each journey and each lost protection is named.
impl Warning for Breakage {
    fn cause(&self) -> Option<[&str; 2]> {
        (self.kind == "offer" && !self.loses_protection).then_some([&self.kind, &self.code])
    }

    fn subject(&self) -> Option<&str> {
        Some(&self.id)
    }

    fn total(&self) -> Option<usize> {
        self.total
    }
}
