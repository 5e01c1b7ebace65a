//! Warns of a playbook whose training examples mature after their decisions, inputs or facts have expired.

use crate::{PlaybookFiles, find_line};
use engine::state::measurement::results::LATE_OUTCOME_MS;
use node_runtime::options::NodeOptions;
use playbook::base::decision_request::Direction;
use playbook::base::timestamp::DAY_MS;
use playbook::{Diagnostic, ModelChoice, Playbook, Severity};

/// How far back the central policy reads contact histories.
const HISTORY_WINDOW_MS: i64 = 180 * DAY_MS;

/// A node option that limits how long something is kept that the learner reads.
pub(crate) struct Retention {
    option: &'static str,
    /// What expires, in a sentence about decisions.
    subject: &'static str,
    days: u32,
}

impl Retention {
    pub fn all(options: &NodeOptions) -> Vec<Retention> {
        vec![
            Retention {
                option: "decision_inputs_days",
                subject: "their inputs",
                days: options.decision_inputs_days,
            },
            Retention {
                option: "decision_rows_days",
                subject: "their rows",
                days: options.decision_rows_days,
            },
            Retention { option: "facts_days", subject: "their facts", days: options.facts_days },
        ]
    }
}

/// Returns a warning for each retention that the longest learning window exceeds.
pub(crate) fn check(playbook: &Playbook, retentions: &[Retention], files: &PlaybookFiles) -> Vec<Diagnostic> {
    let Some((days, key)) = longest_window(playbook) else { return Vec::new() };
    let warning = |Retention { option, subject, days: kept }: &Retention| {
        let message =
            format!("`{key}` learns from decisions of {days} days, but {subject} expire after {kept}");
        let fix = format!("raise the node option {option} to {days}, or shorten the window");
        Diagnostic::new(Severity::Warning, "inputs_expire", find_line(files, key), message, fix)
    };
    retentions.iter().filter(|retention| i64::from(retention.days) < days).map(warning).collect()
}

/// Its length in days, and the key that sets it.
fn longest_window(playbook: &Playbook) -> Option<(i64, &'static str)> {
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
    Some((window_ms? / DAY_MS + 1, key))
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::Dictionary;

    #[test]
    fn each_retention_that_is_too_short_gets_a_warning() {
        let text = "tags: [{id: age, type: int}]\noffers: [{id: a, value: {clv: 1}, answer_within: 60d}]";
        let files = vec![("all.yaml".to_owned(), text.to_owned())];
        let playbook = compiler::compile::compile(&files, &Dictionary::default()).unwrap().playbook;
        let warned = |options: NodeOptions| {
            let warnings = check(&playbook, &Retention::all(&options), &files);
            let names = ["decision_inputs_days", "decision_rows_days", "facts_days"].into_iter();
            Vec::from_iter(
                names.filter(|name| crate::list_diagnostics(&warnings).contains(&format!("{name} to 61"))),
            )
        };

        let defaults = NodeOptions::default;
        assert_eq!(warned(NodeOptions { facts_days: 61, ..defaults() }), [""; 0]);
        assert_eq!(warned(NodeOptions { facts_days: 60, ..defaults() }), ["facts_days"]);
        let short = NodeOptions { decision_inputs_days: 35, decision_rows_days: 35, ..defaults() };
        assert_eq!(warned(short), ["decision_inputs_days", "decision_rows_days"]);
    }
}
