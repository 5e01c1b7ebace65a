//! Takes translated calls to their customers, and counts what became of each.
//!
//! Of one call the ids are linked first, then come its consents, its tags and its event. Events wait for each other and are applied
//! together, until a call links ids or changes something else. The identity rules are in [`actors::serving::identity`].

use super::call::{Call, IdLink, Sender, proof_needed};
use crate::batches::{CommandQueue, run_queues};
use crate::events::apply_each;
use crate::metrics;
use crate::recent_events::RecentEvents;
use crate::sources::EventFate;
use actix_web::http::StatusCode;
use actors::serving::identity::{link_previous_id, sign_in};
use engine::command::event::Event;
use engine::command::tags::TagPatch;
use engine::command::{Command, Reply};
use node_api::limits::{FieldError, shortened};
use node_api::segment::{RejectedCall, SegmentAnswer};
use node_runtime::call_error::CallError;
use node_runtime::routing::Priority;
use node_web::customer::record_consents;
use node_web::error::Problem;
use node_web::{Core, reply};
use playbook::base::consent::ConsentState;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{IdKind, IdentityReply, IdentityStep, SEGMENT_SOURCE};
use playbook::{Name, Timestamp, Value};
use std::collections::{HashMap, HashSet};

/// Rejected calls that are listed.
const LISTED_MAX: usize = 100;

/// What each subject turned out to be, by its id and the kind of id that it was named by.
type SubjectKinds = HashMap<(CustomerId, IdKind), Result<IdKind, FieldError>>;

/// Applies the calls of one body.
pub struct CallApplier<'a> {
    core: &'a Core,
    /// Web pages get no customer-dependent results, which would allow enumerating customers.
    is_page: bool,
    waiting: Vec<(usize, CustomerId, Event)>,
    /// The time of each subject's last tags, as it was sent and as it was applied.
    tagged_at: HashMap<CustomerId, (Timestamp, Timestamp)>,
    call_count: u64,
    rejected: HashSet<usize>,
    /// Calls that were passed over because they are not open to pages. The metrics count them as rejected.
    closed_count: u64,
    answer: SegmentAnswer,
}

impl<'a> CallApplier<'a> {
    pub fn new(core: &'a Core, sender: &Sender) -> Self {
        CallApplier {
            core,
            is_page: matches!(sender, Sender::Page(_)),
            waiting: Vec::new(),
            tagged_at: HashMap::new(),
            call_count: 0,
            rejected: HashSet::new(),
            closed_count: 0,
            answer: SegmentAnswer { success: true, ..SegmentAnswer::default() },
        }
    }

    /// Applies the next calls of the body.
    ///
    /// # Errors
    /// 429 or 503: the body has to come again.
    pub async fn apply(&mut self, calls: Vec<Call>) -> Result<(), Problem> {
        let mut kinds = name_subjects(self.core, &calls).await?;
        for mut call in calls {
            self.call_count += 1;
            if let Some(closed) = call.closed.take() {
                self.record_rejection(&call, &closed);
            }
            if let Some(error) = call.error.take() {
                self.record_rejection(&call, &error);
                self.list(call.index, &error);
            } else if !call.has_effect() {
                self.answer.passed_over += 1;
                self.closed_count += u64::from(self.rejected.contains(&call.index));
            }
            if let Err(problem) = self.apply_call(&mut call, &mut kinds).await {
                self.reject(&call, &permanent(problem)?);
            }
        }
        self.tagged_at.clear();
        self.apply_waiting().await
    }

    /// Counts the calls, and returns the answer.
    pub fn into_answer(mut self) -> SegmentAnswer {
        let (passed_over, rejected) =
            (self.answer.passed_over - self.closed_count, self.rejected.len() as u64);
        metrics::count_segment_calls(self.call_count - passed_over - rejected, passed_over, rejected);
        self.answer.rejected.sort_by_key(|call| call.index);
        self.answer
    }

    async fn apply_call(&mut self, call: &mut Call, kinds: &mut SubjectKinds) -> Result<(), Problem> {
        let Some((customer, named_as, at)) = call.subject.clone().filter(|_| call.has_effect()) else {
            return Ok(());
        };
        let kind = match kinds.get(&(customer.clone(), named_as)).ok_or_else(reply::unexpected_reply)? {
            Ok(kind) => *kind,
            Err(error) => {
                self.reject(call, error);
                return Ok(());
            }
        };
        if named_as == IdKind::Anonymous && kind == IdKind::Known {
            if self.is_page {
                self.reject(call, &proof_needed());
                return Ok(());
            }
            // The browser's current user may not be the customer.
            call.consents.retain(|record| record.state != ConsentState::Granted);
        }
        if call.link.is_some() || !call.tags.is_empty() {
            self.apply_waiting().await?;
        }
        if let Some(link) = &call.link
            && self.link(call, &customer, link).await?
            && !self.is_page
        {
            let (IdLink::Anonymous(other) | IdLink::Previous(other)) = link;
            kinds.insert((other.clone(), IdKind::Anonymous), Ok(IdKind::Known));
        }
        // A refused grant does not hold up the rest of its call.
        if !call.consents.is_empty()
            && let Err(problem) =
                record_consents(self.core, &customer, call.consents.clone(), Priority::Event).await
        {
            self.reject(call, &permanent(problem)?);
        }
        if !call.tags.is_empty() {
            self.patch_tags(call, &customer, at).await?;
        }
        self.waiting.extend(call.event.take().map(|event| (call.index, customer, event)));
        Ok(())
    }

    /// Whether the two ids are one customer's afterwards.
    async fn link(&mut self, call: &Call, customer: &CustomerId, link: &IdLink) -> Result<bool, Problem> {
        let admitted = self.core.router.admit(Priority::Event)?;
        let (IdLink::Anonymous(other) | IdLink::Previous(other)) = link;
        let (customer, other) = (admitted.resolve_id(customer).await?, admitted.resolve_id(other).await?);
        let merge_id = Name::from(call.id.as_str());
        let linked = match link {
            IdLink::Anonymous(_) => sign_in(&admitted, &customer, &other, merge_id).await?,
            IdLink::Previous(_) => link_previous_id(&admitted, &customer, &other, merge_id).await?,
        };
        let Err(refusal) = linked else { return Ok(true) };
        match refusal.code {
            // A shared browser is ordinary, and so is a repeat.
            "alias_taken" | "alias_is_merged" | "same_customer" => {}
            "merge_interrupted" => return Err(send_again(&refusal.detail)),
            code => self.reject(call, &FieldError { code, detail: refusal.detail }),
        }
        Ok(false)
    }

    /// Sets and unsets tags. One that does not take its value keeps no other from being set.
    async fn patch_tags(&mut self, call: &Call, customer: &CustomerId, at: Timestamp) -> Result<(), Problem> {
        // Calls of one millisecond count in their order.
        let last = self.tagged_at.get(customer).filter(|(sent, _)| *sent == at);
        let as_of = last.map_or(at, |(_, applied)| applied.plus_ms(1));
        self.tagged_at.insert(customer.clone(), (at, as_of));
        if self.patch(customer, &call.tags, as_of).await?.is_none() {
            return Ok(());
        }
        for one in call.tags.chunks(1) {
            if let Some(error) = self.patch(customer, one, as_of).await? {
                self.reject(call, &error);
            }
        }
        Ok(())
    }

    /// Why tags were refused; `None`: they were not.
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

    async fn apply_waiting(&mut self) -> Result<(), Problem> {
        let (indexes, events): (Vec<usize>, _) =
            self.waiting.drain(..).map(|(index, customer, event)| (index, (customer, event))).unzip();
        for (index, fate) in indexes.into_iter().zip(apply_each(self.core, events).await.0) {
            match fate {
                EventFate::Accepted | EventFate::Duplicate => {}
                EventFate::Later(why) => return Err(send_again(&why)),
                // It is among the recent events already.
                EventFate::Refused(error) => {
                    self.rejected.insert(index);
                    if !self.is_page {
                        self.list(index, &error);
                    }
                }
            }
        }
        Ok(())
    }

    /// Drops a call, or a part of it, for a reason that lies with its customer.
    fn reject(&mut self, call: &Call, error: &FieldError) {
        self.record_rejection(call, error);
        if !self.is_page {
            self.list(call.index, error);
        }
    }

    /// For the metrics and the recent events.
    fn record_rejection(&mut self, call: &Call, error: &FieldError) {
        self.rejected.insert(call.index);
        let (recent, now) = (self.core.state::<RecentEvents>(), (self.core.clock)());
        let detail = shortened(error.detail.clone());
        match &call.subject {
            Some((customer, ..)) => {
                recent.note_refused(now, customer, (&call.id, &call.label), (error.code, &detail));
            }
            None => recent.note_unread(now, Some(&call.id), error.code, &detail),
        }
    }

    fn list(&mut self, index: usize, error: &FieldError) {
        if self.answer.rejected.len() < LISTED_MAX {
            let (code, detail) = (error.code.to_owned(), shortened(error.detail.clone()));
            self.answer.rejected.push(RejectedCall { index, code, detail });
        }
    }
}

impl Call {
    fn has_effect(&self) -> bool {
        self.link.is_some() || self.event.is_some() || !self.consents.is_empty() || !self.tags.is_empty()
    }
}

/// A problem as the reason why one call is dropped, unless it passes: then the body has to come again.
fn permanent(problem: Problem) -> Result<FieldError, Problem> {
    match problem.is_transient() {
        true => Err(problem),
        false => Ok(FieldError { code: problem.code(), detail: problem.to_document().detail }),
    }
}

fn send_again(why: &str) -> Problem {
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", format!("retry the call: {why}"))
}

/// Records the kind of id that names each call's subject, before anything is written to it.
async fn name_subjects(core: &Core, calls: &[Call]) -> Result<SubjectKinds, Problem> {
    let mut kinds = SubjectKinds::new();
    // An id that is a `userId` anywhere in these calls is known in all of them.
    for named_as in [IdKind::Known, IdKind::Anonymous] {
        let subjects = calls
            .iter()
            .filter(|call| call.identifies || call.has_effect())
            .filter_map(|call| call.subject.as_ref());
        let ids: HashSet<&CustomerId> =
            subjects.filter(|(_, kind, _)| *kind == named_as).map(|(id, ..)| id).collect();
        let queues = ids.into_iter().map(|id| Naming { id: id.clone(), named_as, kind: None }).collect();
        let mut named = Vec::new();
        run_queues(core, queues, |Naming { id, kind, .. }| named.extend(kind.map(|kind| (id, kind)))).await;
        for (id, kind) in named {
            let kind = match kind {
                Ok(kind) => Ok(kind),
                Err(problem) => Err(permanent(problem)?),
            };
            kinds.insert((id, named_as), kind);
        }
    }
    Ok(kinds)
}

/// One subject that is being named.
struct Naming {
    id: CustomerId,
    named_as: IdKind,
    kind: Option<Result<IdKind, Problem>>,
}

impl CommandQueue for Naming {
    fn customer(&self) -> &CustomerId {
        &self.id
    }

    fn next(&mut self) -> Option<Command> {
        self.kind.is_none().then(|| Command::Identity(Box::new(IdentityStep::RecordIdKind(self.named_as))))
    }

    fn record_reply(&mut self, answer: Result<Reply, CallError>) {
        self.kind = Some(match answer {
            Ok(Reply::Identity(IdentityReply::Kind(kind))) => Ok(kind),
            Ok(_) => Err(reply::unexpected_reply()),
            Err(error) => Err(error.into()),
        });
    }
}
