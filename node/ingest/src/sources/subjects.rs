//! Applies a source's rows according to its `unknown_subjects`, and counts the customers that they create.

use super::{EventStatus, SourceRow};
use crate::batches::run_commands;
use crate::events::apply_each;
use crate::imports::source_lines;
use crate::metrics;
use crate::recent_events::RecentEvents;
use crate::retirements::RETIRED_EVENT;
use engine::inputs::event::Event;
use engine::turn::Reply;
use node_api::limits::FieldError;
use node_runtime::call_error::Applied;
use node_runtime::routing::id_normalisation::lookup_command;
use node_web::Core;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::IdentityReply;
use playbook::sources::{SourceRows, UnknownSubjects};
use std::collections::{HashMap, HashSet};
use std::iter;
use std::sync::Arc;

/// Returns the result of each row, and the number of customers created.
pub(super) async fn apply(
    core: &Core,
    source: &str,
    kind: SourceRows,
    policy: UnknownSubjects,
    header: Option<Arc<str>>,
    rows: Vec<SourceRow>,
) -> (Vec<EventStatus>, u64) {
    let mut events = Vec::new();
    let mut lines = Vec::new();
    for row in rows {
        match row {
            SourceRow::Event(customer, event) => events.push((customer, event)),
            SourceRow::Line(line) => lines.push(line),
        }
    }

    let (statuses, created) = if kind == SourceRows::Events {
        apply_events(core, policy, events).await
    } else {
        Box::pin(source_lines::apply(core, kind, policy, header, lines)).await
    };
    metrics::count_created_customers(source, created);
    (statuses, created)
}

async fn apply_events(
    core: &Core,
    policy: UnknownSubjects,
    events: Vec<(CustomerId, Event)>,
) -> (Vec<EventStatus>, u64) {
    // A retirement creates no customer, and its subject is unknown when it is repeated.
    let subjects = events.iter().filter(|(_, event)| event.kind != RETIRED_EVENT).map(|(subject, _)| subject);
    let failures = check_subjects(core, policy, subjects).await;

    let mut statuses = Vec::new();
    let mut admitted = Vec::new();
    for (customer, event) in events {
        let failure = failures.get(&customer).cloned();
        match &failure {
            None => admitted.push((customer, event)),
            Some(EventStatus::Refused(reason)) => {
                let id_and_type = (event.id.as_str(), event.kind.as_str());
                core.state::<RecentEvents>().record_rejected(
                    (core.clock)(),
                    &customer,
                    id_and_type,
                    (reason.code, &reason.detail),
                );
                metrics::count_events(0, 0, 1);
            }
            Some(_) => {}
        }
        statuses.push(failure);
    }
    let (applied, created) = apply_each(core, admitted).await;
    let mut applied = applied.into_iter();
    (statuses.into_iter().filter_map(|status| status.or_else(|| applied.next())).collect(), created)
}

/// The subjects that the policy rejects or that could not be checked, each with the result for its rows.
pub(crate) async fn check_subjects<'a>(
    core: &Core,
    policy: UnknownSubjects,
    subjects: impl Iterator<Item = &'a CustomerId>,
) -> HashMap<CustomerId, EventStatus> {
    if policy == UnknownSubjects::Create {
        return HashMap::new();
    }

    let subjects: HashSet<&CustomerId> = subjects.collect();
    let checks = subjects.into_iter().map(|subject| (subject.clone(), iter::once(((), lookup_command()))));
    let mut failures = HashMap::new();
    run_commands(core, checks, Applied::No, |subject, (), reply| {
        let status = match reply {
            Ok(Reply::Identity(IdentityReply::NotFound)) => {
                let detail =
                    "no customer has this id; import the customer or the alias, and send the event again";
                EventStatus::Refused(FieldError::new("unknown_subject", detail))
            }
            Err(error) if !error.needs_operator() => EventStatus::Retry(error.to_string()),
            // An unreadable customer exists, and applying the event reports the error.
            _ => return,
        };
        failures.insert(subject.clone(), status);
    })
    .await;
    failures
}
