//! Applies a source's events according to its `unknown_subjects`, and counts the customers that they create.

use super::EventStatus;
use crate::batches::{CommandQueue, run_queues};
use crate::events::apply_each;
use crate::metrics;
use crate::recent_events::RecentEvents;
use crate::retirements::RETIRED_EVENT;
use engine::inputs::event::Event;
use engine::turn::{Command, Reply};
use node_api::limits::FieldError;
use node_runtime::call_error::CallError;
use node_runtime::routing::id_normalisation::lookup_command;
use node_web::Core;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::IdentityReply;
use playbook::sources::UnknownSubjects;
use std::collections::{HashMap, HashSet};

/// Returns the result of each event, and the number of customers created.
pub(super) async fn apply(
    core: &Core,
    source: &str,
    policy: UnknownSubjects,
    events: Vec<(CustomerId, Event)>,
) -> (Vec<EventStatus>, u64) {
    let failures = match policy {
        UnknownSubjects::Create => HashMap::new(),
        UnknownSubjects::Reject => check_subjects(core, &events).await,
    };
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
    metrics::count_created_customers(source, created);
    let mut applied = applied.into_iter();
    (statuses.into_iter().filter_map(|status| status.or_else(|| applied.next())).collect(), created)
}

/// The subjects that are unknown or could not be checked, each with the result for its events.
async fn check_subjects(core: &Core, events: &[(CustomerId, Event)]) -> HashMap<CustomerId, EventStatus> {
    // A retirement creates no customer, and its subject is unknown when it is repeated.
    let events = events.iter().filter(|(_, event)| event.kind != RETIRED_EVENT);
    let subjects: HashSet<&CustomerId> = events.map(|(subject, _)| subject).collect();
    let checks =
        subjects.into_iter().map(|subject| SubjectCheck { subject: subject.clone(), reply: None }).collect();
    let mut failures = HashMap::new();
    let on_finished = |check: SubjectCheck| {
        let status = match check.reply {
            Some(Ok(Reply::Identity(IdentityReply::NotFound))) => {
                let detail =
                    "no customer has this id; import the customer or the alias, and send the event again";
                EventStatus::Refused(FieldError::new("unknown_subject", detail))
            }
            Some(Err(error)) if !error.needs_operator() => EventStatus::Retry(error.to_string()),
            // An unreadable customer exists, and applying the event reports the error.
            _ => return,
        };
        failures.insert(check.subject, status);
    };
    run_queues(core, checks, on_finished).await;
    failures
}

struct SubjectCheck {
    subject: CustomerId,
    reply: Option<Result<Reply, CallError>>,
}

impl CommandQueue for SubjectCheck {
    fn customer(&self) -> &CustomerId {
        &self.subject
    }

    fn next(&mut self) -> Option<Command> {
        self.reply.is_none().then(lookup_command)
    }

    fn record_reply(&mut self, reply: Result<Reply, CallError>) {
        self.reply = Some(reply);
    }
}
