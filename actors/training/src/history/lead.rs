//! Compares a new model with the one in use, by their leads over popularity on held-out purchases.

use learning::history::{HistoryReport, HistoryTable};
use playbook::{Playbook, Tag};

/// The share of the former lead that a new model must keep.
const KEPT_SHARE_MIN: f64 = 0.5;
/// A difference of this many standard errors is beyond chance.
const STANDARD_ERRORS: f64 = 2.0;

/// The lead of `previous`, if the model of `report` has clearly lost over half of it.
pub(super) fn lost_lead(previous: &HistoryTable, report: &HistoryReport, playbook: &Playbook) -> Option<f64> {
    let [before, after] = [previous.report().lead()?, report.lead()?];
    let has_lead = before.share > STANDARD_ERRORS * before.error;
    let shortfall = KEPT_SHARE_MIN * before.share - after.share;
    let is_lost = shortfall > STANDARD_ERRORS * after.error.hypot(KEPT_SHARE_MIN * before.error);

    (has_lead && is_lost && is_comparable(previous, report, playbook)).then_some(before.share)
}

/// A model may owe its lead to a tag that its successor leaves out. Leaving out fewer is no excuse: a broken export has that effect.
fn is_comparable(previous: &HistoryTable, report: &HistoryReport, playbook: &Playbook) -> bool {
    let version = |report: &HistoryReport| report.details.as_ref().map(|details| details.version);
    let is_withdrawn = |tag| {
        !playbook.tags.get(&tag).is_some_and(Tag::is_learnable)
            || report.leaves_out(tag) && !previous.report().leaves_out(tag)
    };
    let mut read_tags = previous.body().features.iter().filter_map(|feature| feature.tag());

    version(previous.report()) == version(report) && !read_tags.any(is_withdrawn)
}
