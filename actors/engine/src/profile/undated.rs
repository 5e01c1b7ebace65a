//! Opt-outs without a time, on their way to the customer's turn, which dates them after every grant that they end.
//!
//! An entry point gives them the time [`ConsentRecord::undated`]. The router replaces that with a *marker*: a time in the first
//! millennium whose value identifies the request. By it, the turn recognises the router's retry.

use crate::state::IdHash;
use playbook::Timestamp;
use playbook::base::consent::{ConsentRecord, ConsentState};
use std::ops::Range;

/// The years 227 to 784, in which no database has its value for "no date".
const MARKERS_MS: Range<i64> = -55_000_000_000_000..-37_400_000_000_000;

/// The marker of one request's undated opt-outs, from a random number.
pub fn marker(random: u64) -> Timestamp {
    let offset = random % MARKERS_MS.end.abs_diff(MARKERS_MS.start);
    Timestamp::from_ms(MARKERS_MS.start.saturating_add_unsigned(offset))
}

/// Whether this is an opt-out that has neither a time nor a marker.
pub fn needs_marker(record: &ConsentRecord) -> bool {
    record.state.is_opt_out() && record.at == ConsentRecord::undated()
}

/// Whether this is a grant without a time. It has no marker, so its retry can't be recognised.
pub(crate) fn is_grant(record: &ConsentRecord) -> bool {
    record.state == ConsentState::Granted && record.at == ConsentRecord::undated()
}

/// The id by which a retry of this opt-out is recognised, or `None` if it has no marker.
pub(crate) fn retry_id(record: &ConsentRecord) -> Option<IdHash> {
    let is_marked = record.state.is_opt_out() && MARKERS_MS.contains(&record.at.ms());
    is_marked.then(|| IdHash::opt_out(record))
}
