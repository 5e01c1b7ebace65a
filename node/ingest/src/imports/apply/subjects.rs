//! Applies a source's rows according to its `unknown_subjects`, and counts the customers that they create.

use crate::batches::run_commands;
use crate::events::EventStatus;
use crate::events::apply_each;
use crate::events::recent::RecentEvents;
use crate::events::retirements::RETIRED_EVENT;
use crate::imports::apply::source_lines;
use crate::metrics;
use bytes::Bytes;
use engine::inputs::event::Event;
use engine::inputs::event::EventHistory;
use engine::turn::Reply;
use node_api::limits::FieldError;
use node_runtime::call_error::Applied;
use node_runtime::routing::id_normalisation::lookup_command;
use node_web::Core;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::IdentityReply;
use playbook::base::word::intern;
use playbook::sources::{SourceRows, UnknownSubjects};
use std::collections::{HashMap, HashSet};
use std::iter;
use std::sync::Arc;

/// What a source makes of a record. Its `rows` determines the variant.
#[derive(Clone, Debug)]
pub enum SourceRow {
    Event(CustomerId, Event),
    /// A line of an import.
    Line(Bytes),
}

/// What the rows of one call have in common.
pub(crate) struct RowContext<'a> {
    pub source: &'a str,
    pub kind: SourceRows,
    pub policy: UnknownSubjects,
    /// Names the columns of tags by position.
    pub header: Option<Arc<str>>,
    /// The number of the file that the rows are part of.
    pub file: u64,
    /// Set for a file of events that are mostly old.
    pub history: Option<EventHistory>,
}

/// The error of a row that a table or an import has rejected with this code.
pub(crate) fn refusal(code: &str, detail: String) -> FieldError {
    FieldError { code: intern(code).unwrap_or("bad_value"), detail }
}

/// Returns the result of each row, and the number of customers created.
pub(crate) async fn apply(
    core: &Core,
    context: &RowContext<'_>,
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

    let (statuses, created) = if context.kind == SourceRows::Events {
        apply_events(core, context, events).await
    } else {
        Box::pin(source_lines::apply(core, context, lines)).await
    };
    metrics::count_created_customers(context.source, created);
    (statuses, created)
}

async fn apply_events(
    core: &Core,
    context: &RowContext<'_>,
    events: Vec<(CustomerId, Event)>,
) -> (Vec<EventStatus>, u64) {
    // A retirement creates no customer, and its subject is unknown when it is repeated.
    let subjects = events.iter().filter(|(_, event)| event.kind != RETIRED_EVENT).map(|(subject, _)| subject);
    let failures = check_subjects(core, context.policy, subjects).await;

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
    let (applied, created) = apply_each(core, admitted, context.history.as_ref()).await;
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
