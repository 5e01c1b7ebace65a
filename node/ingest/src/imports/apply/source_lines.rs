//! Applies a source's rows other than events as lines of an import, with a result for each.
//!
//! The rows are divided into queues by customer. Each queue has one batch in flight, which is relayed and parsed as an import's is.

use super::aliases::ALIAS_LINES;
use super::consents::ConsentLines;
use super::order_owners::add_customers;
use super::purchases::PURCHASE_LINES;
use super::subjects::{self, RowContext, refusal};
use super::tag_lines::TagLines;
use super::tally::ImportTally;
use super::{ByCustomer, ImportLines, rejected_line};
use crate::events::EventStatus;
use crate::imports::apply::relay::{customer_hash, distribute};
use crate::imports::read::rows::BATCH_BYTES;
use crate::lines::{Line, take_batch};
use bytes::Bytes;
use engine::profile::undated;
use engine::turn::Command;
use futures_util::future::join_all;
use node_api::import::{ImportAnswer, RejectedLine};
use node_web::Core;
use node_web::error::Problem;
use playbook::base::consent::{ConsentRecord, ConsentState};
use playbook::sources::{SourceRows, UnknownSubjects};
use std::collections::HashSet;

/// The batches that a source has in flight, if it passes enough rows at once.
pub(crate) const QUEUES_MAX: usize = 4;

/// What a source may do with a line.
pub(crate) enum Admission {
    Always,
    /// As its `unknown_subjects` says.
    BySubject,
    Never(&'static str),
}

/// Returns the result of each line, and the number of customers created. A line that changes nothing counts as accepted.
pub(crate) async fn apply(
    core: &Core,
    context: &RowContext<'_>,
    lines: Vec<Bytes>,
) -> (Vec<EventStatus>, u64) {
    let active = core.node.playbook();
    let policy = context.policy;
    let responses = async {
        match context.kind {
            SourceRows::Tags => {
                apply_as(core, TagLines::for_relay(active, context.header.clone())?, policy, &lines).await
            }
            SourceRows::Aliases => apply_as(core, ALIAS_LINES, policy, &lines).await,
            SourceRows::Purchases => {
                let mut completed =
                    Vec::from_iter(lines.iter().map(|text| Line { index: 0, text: Ok(text.clone()) }));
                Box::pin(add_customers(core, &mut completed)).await?;
                apply_as(
                    core,
                    PURCHASE_LINES,
                    policy,
                    &Vec::from_iter(completed.into_iter().flat_map(|line| line.text)),
                )
                .await
            }
            SourceRows::Consents => {
                let marker = Some(undated::marker(context.file));
                apply_as(core, ConsentLines::new((core.clock)(), marker, active, None)?, policy, &lines).await
            }
            SourceRows::Events => unreachable!("events are not lines of an import"),
        }
    };

    match responses.await {
        Ok(responses) => {
            let created = responses.iter().map(|response| response.created).sum();
            // A source has no other place to name a return that waits.
            let listed = responses
                .into_iter()
                .flat_map(|response| response.rejected.into_iter().chain(response.waiting));
            (statuses(&lines, listed), created)
        }
        Err(problem) => (vec![EventStatus::Retry(problem.to_string()); lines.len()], 0),
    }
}

/// Removes the changes that a source may not make, and returns their rejections.
pub(super) async fn admit<F: ImportLines>(
    core: &Core,
    policy: UnknownSubjects,
    changes: &mut ByCustomer<F::Parsed>,
) -> Vec<RejectedLine> {
    let failures = subjects::check_subjects(core, policy, changes.iter().map(|(customer, _)| customer)).await;
    let mut rejected = Vec::new();
    for (customer, lines) in changes.iter_mut() {
        lines.retain(|(index, change)| {
            let (code, detail, retryable) = match (F::admission(change), failures.get(customer)) {
                (Admission::Never(reason), _) => ("bad_time", reason, false),
                (Admission::BySubject, Some(EventStatus::Refused(error))) => {
                    (error.code, &*error.detail, false)
                }
                (Admission::BySubject, Some(EventStatus::Retry(reason))) => ("unavailable", &**reason, true),
                _ => return true,
            };
            rejected.push(RejectedLine { retryable, ..rejected_line(*index, None, code, detail.to_owned()) });
            false
        });
    }
    changes.retain(|(_, lines)| !lines.is_empty());
    rejected
}

/// An undated grant would count from its arrival. Read late or again, it would then undo the opt-outs that followed it.
pub(super) fn admit_consent(command: &Command) -> Admission {
    let Command::PutConsents(records) = command else { return Admission::BySubject };
    match records.first() {
        Some(record) if record.state.is_opt_out() || record.unreadable_word().is_some() => Admission::Always,
        Some(record) if record.state == ConsentState::Granted && record.at == ConsentRecord::undated() => {
            Admission::Never("a source's grant needs the time at which it was given; map a field to `at`")
        }
        _ => Admission::BySubject,
    }
}

/// Returns the response of each queue, once all have ended.
async fn apply_as<F: ImportLines>(
    core: &Core,
    format: F,
    policy: UnknownSubjects,
    lines: &[Bytes],
) -> Result<Vec<ImportAnswer>, Problem> {
    let size_bytes: usize = lines.iter().map(Bytes::len).sum();
    let mut queues = vec![Vec::new(); size_bytes.div_ceil(BATCH_BYTES).clamp(1, QUEUES_MAX)];
    for (text, index) in lines.iter().zip(0..) {
        let hash = if queues.len() > 1 { customer_hash(text).unwrap_or(0) } else { 0 };
        let queue = (hash % queues.len() as u64) as usize;
        queues[queue].push(Line { index, text: Ok(text.clone()) });
    }

    let apply_queue = async |queue: Vec<Line>| {
        let mut tally = ImportTally::with_source(format.clone(), Some(policy));
        let mut lines = queue.into_iter().peekable();
        while lines.peek().is_some() {
            distribute(core, take_batch(&mut lines), &mut tally).await?;
        }
        Ok(tally.response)
    };
    join_all(queues.into_iter().map(apply_queue)).await.into_iter().collect()
}

fn statuses(lines: &[Bytes], rejected: impl Iterator<Item = RejectedLine>) -> Vec<EventStatus> {
    let mut statuses = vec![EventStatus::Accepted; lines.len()];
    for rejected in rejected {
        statuses[rejected.index as usize] = if rejected.retryable {
            EventStatus::Retry(rejected.detail)
        } else {
            EventStatus::Refused(refusal(&rejected.code, rejected.detail))
        };
    }

    // A customer's later lines are repeated too, so that the last one still wins.
    let mut waiting = HashSet::new();
    for (line, status) in lines.iter().zip(&mut statuses) {
        if matches!(status, EventStatus::Retry(_)) {
            waiting.extend(customer_hash(line));
        } else if !waiting.is_empty() && customer_hash(line).is_some_and(|hash| waiting.contains(&hash)) {
            *status = EventStatus::Retry("an earlier record of the customer is not applied yet".to_owned());
        }
    }
    statuses
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_that_waits_holds_back_only_the_later_lines_of_its_customer() {
        let lines = [r#"["ann",null,1]"#, r#"["ann",null,2]"#, r#"["bob",null,3]"#, r#"{"customer":"ann"}"#]
            .map(Bytes::from);
        let failure = RejectedLine { retryable: true, ..rejected_line(1, None, "overloaded", String::new()) };
        let waits = statuses(&lines, [failure].into_iter())
            .into_iter()
            .map(|status| matches!(status, EventStatus::Retry(_)));
        assert_eq!(Vec::from_iter(waits), [false, true, false, true]);
    }
}
