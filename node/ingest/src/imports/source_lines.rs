//! Applies a source's rows other than events as lines of an import, with a result for each.

use super::aliases::AliasLines;
use super::purchases::PurchaseLines;
use super::tag_lines::TagLines;
use super::{Change, ConsentLines, ImportLines, ImportTally};
use crate::lines::{Line, group_by_customer};
use crate::sources::{EventStatus, refusal, subjects};
use bytes::Bytes;
use engine::profile::undated;
use engine::turn::Command;
use node_runtime::random;
use node_web::Core;
use playbook::base::consent::{ConsentRecord, ConsentState};
use playbook::base::customer_id::CustomerId;
use playbook::sources::{SourceRows, UnknownSubjects};
use std::collections::{HashMap, HashSet};

/// What a source may do with a line.
enum Admission {
    Always,
    /// As its `unknown_subjects` says.
    BySubject,
    Never(&'static str),
}

/// Returns the result of each line, and the number of customers created. A line that changes nothing counts as accepted.
pub(crate) async fn apply(
    core: &Core,
    rows: SourceRows,
    policy: UnknownSubjects,
    lines: Vec<Bytes>,
) -> (Vec<EventStatus>, u64) {
    let active = core.node.playbook();
    match rows {
        SourceRows::Tags => {
            apply_as(core, TagLines::new(active), |_| Admission::BySubject, policy, lines).await
        }
        SourceRows::Aliases => apply_as(core, AliasLines, |_| Admission::BySubject, policy, lines).await,
        SourceRows::Purchases => apply_as(core, PurchaseLines, |_| Admission::BySubject, policy, lines).await,
        SourceRows::Consents => {
            let marker = Some(undated::marker(random::nonce()));
            match ConsentLines::new((core.clock)(), marker, active, None) {
                Ok(format) => apply_as(core, format, admit_consent, policy, lines).await,
                Err(error) => (vec![EventStatus::Retry(error.to_string()); lines.len()], 0),
            }
        }
        SourceRows::Events => unreachable!("events are not lines of an import"),
    }
}

/// An undated grant would count from its arrival. Read late or again, it would then undo the opt-outs that followed it.
fn admit_consent(command: &Command) -> Admission {
    let Command::PutConsents(records) = command else { return Admission::BySubject };
    match records.first() {
        Some(record) if record.state.is_opt_out() => Admission::Always,
        Some(record) if record.state == ConsentState::Granted && record.at == ConsentRecord::undated() => {
            Admission::Never("a source's grant needs the time at which it was given; map a field to `at`")
        }
        _ => Admission::BySubject,
    }
}

async fn apply_as<F: ImportLines>(
    core: &Core,
    format: F,
    admit: fn(&F::Parsed) -> Admission,
    policy: UnknownSubjects,
    lines: Vec<Bytes>,
) -> (Vec<EventStatus>, u64) {
    let mut statuses = vec![EventStatus::Accepted; lines.len()];
    let mut changes = Vec::new();
    for (index, text) in lines.into_iter().enumerate() {
        match format.parse(Line { index: index as u64, text: Ok(text) }) {
            Ok((customer, change)) => changes.push((index, customer, change)),
            Err(rejected) => statuses[index] = EventStatus::Refused(refusal(&rejected.code, rejected.detail)),
        }
    }

    let subjects = changes.iter().map(|(_, customer, _)| customer);
    let failures = subjects::check_subjects(core, policy, subjects).await;
    let mut customers: HashMap<usize, CustomerId> = HashMap::new();
    let mut admitted = Vec::new();
    for (index, customer, change) in changes {
        customers.insert(index, customer.clone());
        match (admit(&change), failures.get(&customer)) {
            (Admission::Never(reason), _) => {
                statuses[index] = EventStatus::Refused(refusal("bad_time", reason.into()));
            }
            (Admission::BySubject, Some(failure)) => statuses[index] = failure.clone(),
            _ => admitted.push((customer, (index as u64, change))),
        }
    }

    let mut tally = ImportTally { listed_max: usize::MAX, ..ImportTally::new(format) };
    Change::apply_all(core, group_by_customer(admitted), &mut tally).await;
    for rejected in tally.response.rejected {
        statuses[rejected.index as usize] = if rejected.retryable {
            EventStatus::Retry(rejected.detail)
        } else {
            EventStatus::Refused(refusal(&rejected.code, rejected.detail))
        };
    }

    // A customer's later lines are repeated too, so that the last one still wins.
    let mut waiting = HashSet::new();
    for (index, status) in statuses.iter_mut().enumerate() {
        let Some(customer) = customers.get(&index) else { continue };
        if matches!(status, EventStatus::Retry(_)) {
            waiting.insert(customer);
        } else if waiting.contains(customer) {
            *status = EventStatus::Retry("an earlier record of the customer is not applied yet".to_owned());
        }
    }
    (statuses, tally.response.created)
}
