//! Warns of a playbook whose training examples mature after the inputs of their decisions have expired.

use crate::{PlaybookFiles, find_line};
use engine::state::measurement::results::LATE_OUTCOME_MS;
use playbook::base::decision_request::Direction;
use playbook::base::timestamp::DAY_MS;
use playbook::{Diagnostic, ModelChoice, Playbook, Severity};

/// How far back the central policy reads contact histories.
const HISTORY_WINDOW_MS: i64 = 180 * DAY_MS;

/// Returns a warning if the longest learning window exceeds `inputs_days`.
pub(crate) fn check(playbook: &Playbook, inputs_days: u32, files: &PlaybookFiles) -> Option<Diagnostic> {
    playbook.learning.strength()?;
    let configured =
        playbook.offers.iter().filter_map(|offer| Some(&offer.extras.as_ref()?.response_windows));
    let response_windows_ms =
        configured.flat_map(|times| times.by_channel.iter().map(|(_, ms)| *ms).chain(times.default_ms));
    let windows = [
        (
            response_windows_ms.chain([Direction::Outbound.default_response_window_ms()]).max(),
            "answer_within",
        ),
        (playbook.objective.window_ms().map(|ms| ms + LATE_OUTCOME_MS), "objective: incremental"),
        ((playbook.learning.model() == ModelChoice::Central).then_some(HISTORY_WINDOW_MS), "model: central"),
    ];
    let (window_ms, key) = windows.into_iter().max()?;
    let days = Some(window_ms? / DAY_MS + 1).filter(|days| *days > i64::from(inputs_days))?;
    let message =
        format!("`{key}` learns from decisions of {days} days, but their inputs expire after {inputs_days}");
    let fix = format!("raise the node option decision_inputs_days to {days}, or shorten the window");
    Some(Diagnostic::new(Severity::Warning, "inputs_expire", find_line(files, key), message, fix))
}
