//! Applies translated calls to their customers and counts the outcomes.
//!
//! Within a call, ids are linked first, followed by its consents, tags and event. Events are buffered and applied together, until a call
//! links ids or changes tags. The identity rules are in [`actors::serving::identity`].

use super::call::{Call, IdLink, Sender, proof_needed};
use crate::batches::run_commands;
use crate::events::EventStatus;
use crate::events::apply_each;
use crate::events::recent::RecentEvents;
use crate::metrics;
use actix_web::http::StatusCode;
use actors::serving::identity::{link_previous_id, sign_in};
use engine::inputs::event::Event;
use engine::profile::tags::TagPatch;
use engine::turn::{Command, Reply};
use node_api::limits::{FieldError, elide_middle};
use node_api::segment::{RejectedCall, SegmentAnswer};
use node_runtime::call_error::Applied;
use node_runtime::routing::Priority;
use node_web::customer::record_consents;
use node_web::error::Problem;
use node_web::{Core, reply};
use playbook::base::consent::ConsentState;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{IdKind, IdentityReply, IdentityStep, SEGMENT_SOURCE};
use playbook::{Name, Timestamp, Value};
use std::collections::{HashMap, HashSet};
use std::iter;

/// Maximum rejected calls listed in a response.
const LISTED_MAX: usize = 100;

/// The stored kind of each subject, by its id and the kind that the call claimed.
type SubjectKinds = HashMap<(CustomerId, IdKind), Result<IdKind, FieldError>>;

/// Applies the calls of one body.
pub struct CallApplier<'a> {
    core: &'a Core,
    /// Web pages get no customer-dependent results, which would allow enumerating customers.
    is_page: bool,
    pending_events: Vec<(usize, CustomerId, Event)>,
    /// The time of each subject's last tags, as it was sent and as it was applied.
    tagged_at: HashMap<CustomerId, (Timestamp, Timestamp)>,
    call_count: u64,
    rejected: HashSet<usize>,
    /// Calls skipped because web pages may not send them. The metrics count them as rejected.
    forbidden_count: u64,
    response: SegmentAnswer,
}

impl<'a> CallApplier<'a> {
    pub fn new(core: &'a Core, sender: &Sender) -> Self {
        CallApplier {
            core,
            is_page: matches!(sender, Sender::Page(_)),
            pending_events: Vec::new(),
            tagged_at: HashMap::new(),
            call_count: 0,
            rejected: HashSet::new(),
            forbidden_count: 0,
            response: SegmentAnswer { success: true, ..SegmentAnswer::default() },
        }
    }

    /// Applies the next calls of the body.
    ///
    /// # Errors
    /// 429 or 503: the client must resend the body.
    pub async fn apply(&mut self, calls: Vec<Call>) -> Result<(), Problem> {
        let mut kinds = record_subject_kinds(self.core, &calls).await?;
        for mut call in calls {
            self.call_count += 1;
            if let Some(forbidden) = call.forbidden.take() {
                self.record_rejection(&call, &forbidden);
            }
            if let Some(error) = call.error.take() {
                self.record_rejection(&call, &error);
                self.add_rejected(call.index, &error);
            } else if !call.has_effect() {
                self.response.passed_over += 1;
                self.forbidden_count += u64::from(self.rejected.contains(&call.index));
            }
            if let Err(problem) = self.apply_call(&mut call, &mut kinds).await {
                self.reject(&call, &into_rejection(problem)?);
            }
        }
        self.tagged_at.clear();
        self.flush_events().await
    }

    /// Records the metrics and returns the response.
    pub fn into_response(mut self) -> SegmentAnswer {
        let skipped = self.response.passed_over - self.forbidden_count;
        let rejected = self.rejected.len() as u64;
        metrics::count_segment_calls(self.call_count - skipped - rejected, skipped, rejected);
        self.response.rejected.sort_by_key(|call| call.index);
        self.response
    }

    async fn apply_call(&mut self, call: &mut Call, kinds: &mut SubjectKinds) -> Result<(), Problem> {
        let Some((customer, claimed_kind, at)) = call.subject.clone().filter(|_| call.has_effect()) else {
            return Ok(());
        };
        let kind = match kinds.get(&(customer.clone(), claimed_kind)).ok_or_else(reply::unexpected_reply)? {
            Ok(kind) => *kind,
            Err(error) => {
                self.reject(call, error);
                return Ok(());
            }
        };
        if claimed_kind == IdKind::Anonymous && kind == IdKind::Known {
            if self.is_page {
                self.reject(call, &proof_needed());
                return Ok(());
            }
            // The browser's current user may not be the customer.
            call.consents.retain(|record| record.state != ConsentState::Granted);
        }
        if call.link.is_some() || !call.tags.is_empty() {
            self.flush_events().await?;
        }
        if let Some(link) = &call.link
            && self.link(call, &customer, link).await?
            && !self.is_page
        {
            let (IdLink::Anonymous(other) | IdLink::Previous(other)) = link;
            kinds.insert((other.clone(), IdKind::Anonymous), Ok(IdKind::Known));
        }
        // A rejected grant does not block the rest of its call.
        if !call.consents.is_empty() {
            let has_opt_out = call.consents.iter().any(|record| record.state.is_opt_out());
            match record_consents(self.core, &customer, call.consents.clone(), Priority::Event).await {
                Ok(recorded) => {
                    self.response.superseded |= recorded.is_superseded && has_opt_out && !self.is_page;
                }
                Err(problem) => self.reject(call, &into_rejection(problem)?),
            }
        }
        if !call.tags.is_empty() {
            self.patch_tags(call, &customer, at).await?;
        }
        self.pending_events.extend(call.event.take().map(|event| (call.index, customer, event)));
        Ok(())
    }

    /// Links two ids. Returns whether they now belong to one customer.
    async fn link(&mut self, call: &Call, customer: &CustomerId, link: &IdLink) -> Result<bool, Problem> {
        let admitted = self.core.router.admit(Priority::Event)?;
        let (IdLink::Anonymous(other) | IdLink::Previous(other)) = link;
        let customer = admitted.resolve_id(customer).await?;
        let other = admitted.resolve_id(other).await?;
        let merge_id = Name::from(call.id.as_str());
        let linked = match link {
            IdLink::Anonymous(_) => sign_in(&admitted, &customer, &other, merge_id).await?,
            IdLink::Previous(_) => link_previous_id(&admitted, &customer, &other, merge_id).await?,
        };
        let Err(refusal) = linked else { return Ok(true) };
        match refusal.code {
            // Shared browsers and repeated calls are expected.
            "alias_taken" | "alias_is_merged" | "same_customer" => {}
            "merge_interrupted" => return Err(retry_problem(&refusal.detail)),
            code => self.reject(call, &FieldError { code, detail: refusal.detail }),
        }
        Ok(false)
    }

    /// Sets and unsets tags. An invalid value does not prevent the other tags from being set.
    async fn patch_tags(&mut self, call: &Call, customer: &CustomerId, at: Timestamp) -> Result<(), Problem> {
        // Preserve the order of calls within one millisecond.
        let last = self.tagged_at.get(customer).filter(|(sent, _)| *sent == at);
        let as_of = last.map_or(at, |(_, applied)| applied.plus_ms(1));
        self.tagged_at.insert(customer.clone(), (at, as_of));
        if self.patch(customer, &call.tags, as_of).await?.is_none() {
            return Ok(());
        }
        for single_tag in call.tags.chunks(1) {
            if let Some(error) = self.patch(customer, single_tag, as_of).await? {
                self.reject(call, &error);
            }
        }
        Ok(())
    }

    /// Applies a tag patch. Returns the reason if it was rejected.
    async fn patch(
        &self,
        customer: &CustomerId,
        tags: &[(String, Value)],
        as_of: Timestamp,
    ) -> Result<Option<FieldError>, Problem> {
        let (unset, set): (Vec<_>, _) = tags.iter().cloned().partition(|(_, value)| *value == Value::Null);
        let unset = unset.into_iter().map(|(tag, _)| tag).collect();
        let patch = TagPatch { source: SEGMENT_SOURCE.to_owned(), as_of: Some(as_of), set, unset };
        match self.core.router.call(customer, Command::PatchTags(patch), Priority::Event).await?.reply {
            Reply::Tags(_) => Ok(None),
            Reply::Refused(refusal) => Ok(Some(FieldError { code: refusal.code, detail: refusal.detail })),
            _ => Err(reply::unexpected_reply()),
        }
    }

    async fn flush_events(&mut self) -> Result<(), Problem> {
        let (indexes, events): (Vec<usize>, _) =
            self.pending_events.drain(..).map(|(index, customer, event)| (index, (customer, event))).unzip();
        for (index, status) in indexes.into_iter().zip(apply_each(self.core, events, None).await.0) {
            match status {
                EventStatus::Accepted | EventStatus::Duplicate => {}
                EventStatus::Retry(reason) => return Err(retry_problem(&reason)),
                // `apply_each` has already added it to the recent events.
                EventStatus::Refused(error) => {
                    self.rejected.insert(index);
                    if !self.is_page {
                        self.add_rejected(index, &error);
                    }
                }
            }
        }
        Ok(())
    }

    /// Rejects all or part of a call for a reason that depends on its customer.
    fn reject(&mut self, call: &Call, error: &FieldError) {
        self.record_rejection(call, error);
        if !self.is_page {
            self.add_rejected(call.index, error);
        }
    }

    /// Records a rejection for the metrics and the recent events.
    fn record_rejection(&mut self, call: &Call, error: &FieldError) {
        self.rejected.insert(call.index);
        let recent = self.core.state::<RecentEvents>();
        let now = (self.core.clock)();
        let detail = elide_middle(error.detail.clone());
        match &call.subject {
            Some((customer, ..)) => {
                recent.record_rejected(now, customer, (&call.id, &call.label), (error.code, &detail));
            }
            None => recent.record_unreadable(now, Some(&call.id), error.code, &detail),
        }
    }

    fn add_rejected(&mut self, index: usize, error: &FieldError) {
        if self.response.rejected.len() < LISTED_MAX {
            let code = error.code.to_owned();
            let detail = elide_middle(error.detail.clone());
            self.response.rejected.push(RejectedCall { index, code, detail });
        }
    }
}

impl Call {
    fn has_effect(&self) -> bool {
        self.link.is_some() || self.event.is_some() || !self.consents.is_empty() || !self.tags.is_empty()
    }
}

/// Converts a permanent problem into one call's rejection. A transient one is propagated, so that the client resends the body.
fn into_rejection(problem: Problem) -> Result<FieldError, Problem> {
    if problem.is_transient() {
        Err(problem)
    } else {
        Ok(FieldError { code: problem.code(), detail: problem.to_document().detail })
    }
}

fn retry_problem(reason: &str) -> Problem {
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", format!("retry the call: {reason}"))
}

/// Records the kind of id that names each call's subject, before anything is written to it.
async fn record_subject_kinds(core: &Core, calls: &[Call]) -> Result<SubjectKinds, Problem> {
    let mut kinds = SubjectKinds::new();
    // An id that is a `userId` anywhere in these calls is known in all of them.
    for claimed_kind in [IdKind::Known, IdKind::Anonymous] {
        let subjects = calls
            .iter()
            .filter(|call| call.identifies || call.has_effect())
            .filter_map(|call| call.subject.as_ref());
        let ids: HashSet<&CustomerId> =
            subjects.filter(|(_, kind, _)| *kind == claimed_kind).map(|(id, ..)| id).collect();
        let command = || Command::Identity(Box::new(IdentityStep::RecordIdKind(claimed_kind)));
        let commands = ids.into_iter().map(|id| (id.clone(), iter::once(((), command()))));
        let mut results = Vec::new();
        run_commands(core, commands, Applied::No, |id, (), result| {
            let kind = match result {
                Ok(Reply::Identity(IdentityReply::Kind(kind))) => Ok(kind),
                Ok(_) => Err(reply::unexpected_reply()),
                Err(error) => Err(Problem::from(error)),
            };
            results.push((id.clone(), kind));
        })
        .await;
        for (id, kind) in results {
            let kind = match kind {
                Ok(kind) => Ok(kind),
                Err(problem) => Err(into_rejection(problem)?),
            };
            kinds.insert((id, claimed_kind), kind);
        }
    }
    Ok(kinds)
}
