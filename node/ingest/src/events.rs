//! Events come in: one, a batch, or a stream of lines. How a CloudEvent lies in a request is in [`super::content_modes`].
//!
//! A single event goes straight to its customer. Many events are grouped by customer: a customer's events
//! stay in their order and share turns, customers go side by side. The answer is given only when everything
//! is durable.

use crate::batches;
use crate::batches::CommandQueue;
use crate::content_modes::{ContentMode, read_binary};
use crate::import_relay::{ImportFormat, PartialAnswer};
use crate::imports::RowTally;
use crate::lines;
use crate::lines::{Line, LineFormat, LineReader};
use crate::metrics;
use crate::recent_events::RecentEvents;
use crate::retirements::{RETIRED_EVENT, retire};
use crate::sources::EventFate;
use actix_web::{HttpRequest, web};
use bytes::Bytes;
use engine::command::event::{Event, EventOutcome};
use engine::command::{Command, Reply};
use futures_util::{StreamExt, stream};
use node_api::event::{CloudEvent, EventsAnswer, RejectedEvent};
use node_api::limits::{FieldError, shortened};
use node_api::strict;
use node_runtime::call_error::CallError;
use node_runtime::routing::Priority;
use node_tables::row::Reject;
use node_web::access::caller::Caller;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::{Core, request};
use playbook::base::customer_id::CustomerId;
use playbook::base::limits::EVENTS_PER_TURN_MAX;
use playbook::base::value_map::ShortText;
use serde_json::Value as Json;
use serde_json::value::RawValue;
use std::collections::{HashMap, VecDeque};

/// Ids of one batch that are ended at once, each in several turns.
const RETIRED_IN_PARALLEL: usize = 16;
/// Rejected events that are listed; all are counted.
pub const REJECTED_LISTED_MAX: usize = 1000;

/// An event with its place in the body, or why it can't be used.
pub(super) struct BodyEvent {
    index: u64,
    pub(super) event: Result<(CustomerId, Event), (Option<String>, FieldError)>,
}

/// `POST /v1/events`
///
/// # Errors
/// 400 when the body as a whole can't be read (nothing applied), 413, 415; the reason of the failed calls
/// when not one event could be handed over.
pub async fn post(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    payload: web::Payload,
) -> ApiResult<EventsAnswer> {
    let mut tally = EventTally::of(caller);
    let mode = ContentMode::of(request.headers())?;
    if mode == ContentMode::Stream {
        let mut lines = LineReader::new(payload, &core.options, &core.buffer_budget);
        while let Some(batch) = lines.next_batch().await? {
            // Boxed, as all that a single event does without: it would carry room for them, and be moved with it.
            Box::pin(apply_events(&core, batch, &mut tally, None)).await?;
        }
        return tally.answer();
    }
    let body = request::read_body(&request, &core, payload, core.options.body_bytes_max).await?;
    match mode {
        ContentMode::Batch => Box::pin(apply_batch(&core, body, &mut tally)).await?,
        ContentMode::Binary => {
            let event = read_binary(&core, request.headers(), body).await?;
            apply_event(&core, BodyEvent::from_event(0, event), &mut tally).await;
        }
        ContentMode::Structured | ContentMode::Stream => {
            let event = request::parse_body(&core, body, |body| read_structured(body)).await?;
            apply_event(&core, event, &mut tally).await;
        }
    }
    tally.answer()
}

/// Sends the events of a batch to their customers.
///
/// # Errors
/// When the batch as a whole can't be read; 413 when it has too many events.
pub(super) async fn apply_batch(core: &Core, body: Bytes, tally: &mut EventTally) -> Result<(), Problem> {
    let events_max = core.options.batch_events_max;
    let read = move |body: &Bytes| read_batch(body, events_max);
    let mut events = request::parse_body(core, body, read).await?.into_iter().peekable();
    let mut failures = HashMap::new();
    while events.peek().is_some() {
        let part = lines::next_part(&mut events);
        apply_events(core, part, tally, Some(&mut failures)).await?;
    }
    Ok(())
}

/// Applies events as for a stream, and returns the result of each and the number of customers created. A failed event blocks its
/// customer's later ones.
pub async fn apply_each(core: &Core, events: Vec<(CustomerId, Event)>) -> (Vec<EventFate>, u64) {
    let unanswered = || EventFate::Later("the event has no answer".to_owned());
    let mut fates: Vec<EventFate> = events.iter().map(|_| unanswered()).collect();
    let numbered = (0_u64..).zip(events).map(|(index, (customer, event))| (customer, (index, event)));
    let mut by_customer = lines::group_by_customer(numbered.collect());
    let retired = take_retired(&mut by_customer);
    let queue = |(customer, events)| EventQueue::new(customer, events, None);
    let queues = by_customer.into_iter().map(queue).collect();
    let finished = |queue: EventQueue| {
        queue.results.remember(core, &queue.customer);
        queue.results.write_fates(&mut fates);
    };
    let created = batches::run_queues(core, queues, finished).await;
    for (customer, index, event) in retired {
        let mut results = EventResults::of_one(index, &event);
        results.add_reply(retire(core, &customer, &event).await);
        results.write_fates(&mut fates);
    }
    let count = |wanted: fn(&EventFate) -> bool| fates.iter().filter(|fate| wanted(fate)).count() as u64;
    let [accepted, duplicate, refused] = [
        count(|fate| matches!(fate, EventFate::Accepted)),
        count(|fate| matches!(fate, EventFate::Duplicate)),
        count(|fate| matches!(fate, EventFate::Refused(_))),
    ];
    metrics::count_events(accepted, duplicate, refused);
    (fates, created)
}

/// The event of a line of a stream, and its customer.
///
/// # Errors
/// When the line is too long, no JSON, or no CloudEvent.
pub fn read_line(line: Line) -> Result<(CustomerId, Event), FieldError> {
    BodyEvent::from_line(line).event.map_err(|(_, error)| error)
}

/// Why customers are sent no more events of a batch.
type FailedCustomers = HashMap<CustomerId, EventFailure>;

/// Sends many events to their customers and counts the outcomes. In a batch, `failed` keeps later events of a customer
/// from overtaking those that failed; a stream goes on.
async fn apply_events(
    core: &Core,
    events: Vec<Line>,
    tally: &mut EventTally,
    mut failed: Option<&mut FailedCustomers>,
) -> Result<(), Problem> {
    let listed_max = REJECTED_LISTED_MAX.saturating_sub(tally.answer.rejected.len());
    let mut read = lines::read_lines(core, EventLines, events, listed_max).await?;
    if let Some(caller) = tally.limited.clone() {
        for (_, events) in &mut read.by_customer {
            events.retain(|(index, event)| {
                let refusal = check_type(&caller, event).err();
                let refusal =
                    refusal.map(|why| rejected(*index, Some(event.id.to_string()), why.code, why.detail));
                refusal.map(|refusal| tally.list(refusal)).is_none()
            });
        }
    }
    let retired = take_retired(&mut read.by_customer);
    tally.answer.rejected_count += read.unlisted_count;
    for rejected in read.rejected {
        remember_unread(core, &rejected);
        tally.list(rejected);
    }
    let queue = |(customer, events)| {
        let failure = failed.as_ref().and_then(|failed| failed.get(&customer).cloned());
        EventQueue::new(customer, events, failure)
    };
    let queues = read.by_customer.into_iter().map(queue).collect();
    let finished = |queue: EventQueue| {
        queue.results.remember(core, &queue.customer);
        if let (Some(failed), Some(failure)) = (&mut failed, &queue.results.failure) {
            failed.insert(queue.customer, failure.clone());
        }
        tally.add(queue.results);
    };
    let created = batches::run_queues(core, queues, finished).await;
    tally.add_created(created);
    // After the events that came with them: those are the former owners'.
    let ended = retired.into_iter().map(|(customer, index, event)| async move {
        let mut results = EventResults::of_one(index, &event);
        results.add_reply(retire(core, &customer, &event).await);
        results
    });
    let mut ended = stream::iter(ended).buffer_unordered(RETIRED_IN_PARALLEL);
    while let Some(results) = ended.next().await {
        tally.add(results);
    }
    Ok(())
}

/// Refuses an event of a type that the caller's token does not list.
pub(super) fn check_type(caller: &Caller, event: &Event) -> Result<(), FieldError> {
    match caller.events() {
        Some(own) if !own.iter().any(|kind| **kind == *event.kind) => {
            let detail = format!("this token may send the events {}, and not {}", own.join(", "), event.kind);
            Err(FieldError::new("forbidden", shortened(detail)))
        }
        _ => Ok(()),
    }
}

fn remember_unread(core: &Core, rejected: &RejectedEvent) {
    let now = (core.clock)();
    core.state::<RecentEvents>().note_unread(now, rejected.id.as_deref(), &rejected.code, &rejected.detail);
}

/// Takes out the events that end an id.
fn take_retired(by_customer: &mut [(CustomerId, Vec<(u64, Event)>)]) -> Vec<(CustomerId, u64, Event)> {
    let mut retired = Vec::new();
    for (customer, events) in by_customer {
        let ended = events.extract_if(.., |(_, event)| event.kind == RETIRED_EVENT);
        retired.extend(ended.map(|(index, event)| (customer.clone(), index, event)));
    }
    retired
}

/// Events as lines of a stream, or as items of a batch.
struct EventLines;

impl LineFormat for EventLines {
    type Said = Event;
    type Rejected = RejectedEvent;

    fn read(&self, line: Line) -> Result<(CustomerId, Event), RejectedEvent> {
        let BodyEvent { index, event } = BodyEvent::from_line(line);
        event.map_err(|(id, error)| rejected(index, id, error.code, error.detail))
    }

    fn read_if_right(&self, line: &Line) -> Option<(CustomerId, Event)> {
        let text = line.text.as_ref().ok()?;
        strict::check_values(text).ok()?;
        serde_json::from_slice::<CloudEvent>(text).ok()?.into_event().ok()
    }
}

/// Describes an invalid event.
fn rejected(index: u64, id: Option<String>, code: &str, detail: String) -> RejectedEvent {
    let (id, detail) = (id.map(shortened), shortened(detail));
    RejectedEvent { index, id, code: code.to_owned(), detail, retryable: false }
}

/// The events of a batch, each as it was sent.
fn read_batch(body: &Bytes, events_max: usize) -> Result<Vec<Line>, Problem> {
    let Some(events) = strict::items(body, events_max)? else {
        let detail =
            format!("the batch has more than {events_max} events; send it in parts or as a stream of lines");
        return Err(Problem::too_large("body_too_large", detail));
    };
    let text = |event: &RawValue| Ok(body.slice_ref(event.get().as_bytes()));
    Ok((0..).zip(events).map(|(index, event)| Line { index, text: text(event) }).collect())
}

/// Sends one event to its customer: there is nothing to group, and no other customer to go beside.
async fn apply_event(core: &Core, BodyEvent { index, event }: BodyEvent, tally: &mut EventTally) {
    let refusal = tally.limited.as_ref().zip(event.as_ref().ok()).and_then(|(caller, (_, event))| {
        Some((Some(event.id.to_string()), check_type(caller, event).err()?))
    });
    match refusal.map_or(event, Err) {
        Ok((customer, event)) => {
            let mut results = EventResults::of_one(index, &event);
            if event.kind == RETIRED_EVENT {
                results.add_reply(Box::pin(retire(core, &customer, &event)).await);
                return tally.add(results);
            }
            let command = Command::Events(vec![event]);
            let answer = core.router.call(&customer, command, Priority::Event).await;
            results.add_reply(answer.map(|answer| answer.reply));
            results.remember(core, &customer);
            tally.add(results);
        }
        Err((id, error)) => {
            let rejected = rejected(index, id, error.code, error.detail);
            remember_unread(core, &rejected);
            tally.list(rejected);
        }
    }
}

/// The outcomes of one customer's events, in their order.
struct EventResults {
    events: Vec<SentEvent>,
    outcomes: Vec<EventOutcome>,
    /// Why the events without an outcome have none.
    failure: Option<EventFailure>,
}

/// What is kept of an event while it is in flight.
struct SentEvent {
    /// Its place in the body.
    index: u64,
    id: ShortText,
    kind: ShortText,
}

impl SentEvent {
    fn of(index: u64, event: &Event) -> Self {
        SentEvent { index, id: event.id.clone(), kind: event.kind.clone() }
    }
}

#[derive(Clone)]
enum EventFailure {
    Call(CallError),
    Refused { code: &'static str, detail: String },
}

impl EventResults {
    fn of_one(index: u64, event: &Event) -> Self {
        EventResults { events: vec![SentEvent::of(index, event)], outcomes: Vec::new(), failure: None }
    }

    /// Adds the reply to the turn of the next events.
    fn add_reply(&mut self, reply: Result<Reply, CallError>) {
        match reply {
            Ok(Reply::Events(outcomes)) if self.outcomes.is_empty() => self.outcomes = outcomes,
            Ok(Reply::Events(outcomes)) => self.outcomes.extend(outcomes),
            Ok(Reply::Refused(refusal)) => {
                self.failure = Some(EventFailure::Refused { code: refusal.code, detail: refusal.detail });
            }
            Ok(_) => {
                let detail = reply::unexpected_reply().to_string();
                self.failure = Some(EventFailure::Refused { code: "internal", detail });
            }
            Err(error) => self.failure = Some(EventFailure::Call(error)),
        }
    }
}

impl EventResults {
    /// Has the node remember what became of some of these events.
    fn remember(&self, core: &Core, customer: &CustomerId) {
        let (recent, now) = (core.state::<RecentEvents>(), (core.clock)());
        let failure = match &self.failure {
            Some(EventFailure::Refused { code, detail }) => Some((*code, detail.clone())),
            Some(EventFailure::Call(error)) => Some((error.code(), error.to_string())),
            None => None,
        };
        for (place, event) in self.events.iter().enumerate() {
            let sent = (event.id.as_str(), event.kind.as_str());
            match (self.outcomes.get(place), &failure) {
                (Some(EventOutcome::Rejected(why)), _) => {
                    recent.note_refused(now, customer, sent, (why.code, &why.detail));
                }
                (Some(_), _) => recent.note_accepted(now, customer, sent.0, sent.1),
                (None, Some((code, detail))) => recent.note_refused(now, customer, sent, (code, detail)),
                (None, None) => {}
            }
        }
    }

    /// Puts the fate of each event at its place.
    fn write_fates(self, fates: &mut [EventFate]) {
        let failed = match self.failure {
            Some(EventFailure::Call(error)) if !error.needs_operator() => EventFate::Later(error.to_string()),
            Some(EventFailure::Call(error)) => {
                EventFate::Refused(FieldError::new(error.code(), error.to_string()))
            }
            Some(EventFailure::Refused { code, detail }) => EventFate::Refused(FieldError { code, detail }),
            None => EventFate::Later("the event has no outcome".to_owned()),
        };
        let outcomes = self.outcomes.into_iter().map(|outcome| match outcome {
            EventOutcome::Accepted => EventFate::Accepted,
            EventOutcome::Duplicate => EventFate::Duplicate,
            EventOutcome::Rejected(refusal) => {
                EventFate::Refused(FieldError::new(refusal.code, refusal.detail))
            }
        });
        let all = outcomes.chain(std::iter::repeat(failed));
        for (event, fate) in self.events.into_iter().zip(all) {
            if let Some(known) = usize::try_from(event.index).ok().and_then(|index| fates.get_mut(index)) {
                *known = fate;
            }
        }
    }
}

/// A customer's events, turn after turn. The first turn that fails ends the queue: later events must not
/// overtake.
struct EventQueue {
    customer: CustomerId,
    waiting: VecDeque<Event>,
    results: EventResults,
}

impl EventQueue {
    /// None of the events is sent if there is a `failure` before them.
    fn new(customer: CustomerId, events: Vec<(u64, Event)>, failure: Option<EventFailure>) -> Self {
        let sent = events.iter().map(|(index, event)| SentEvent::of(*index, event)).collect();
        let waiting: Vec<Event> = events.into_iter().map(|(_, event)| event).collect();
        let results = EventResults { events: sent, outcomes: Vec::new(), failure };
        EventQueue { customer, waiting: waiting.into(), results }
    }
}

impl CommandQueue for EventQueue {
    fn customer(&self) -> &CustomerId {
        &self.customer
    }

    fn next(&mut self) -> Option<Command> {
        if self.results.failure.is_some() || self.waiting.is_empty() {
            return None;
        }
        Some(Command::Events(match self.waiting.len() <= EVENTS_PER_TURN_MAX {
            true => std::mem::take(&mut self.waiting).into(),
            false => self.waiting.drain(..EVENTS_PER_TURN_MAX).collect(),
        }))
    }

    fn take_answer(&mut self, answer: Result<Reply, CallError>) {
        self.results.add_reply(answer);
    }
}

/// Counts the outcomes of a body's events.
#[derive(Default)]
pub(super) struct EventTally {
    pub(super) answer: EventsAnswer,
    /// Events without an outcome because a call failed, and why the first call did.
    pub(super) failed_count: u64,
    pub(super) first_failure: Option<CallError>,
    /// The caller, if it may send some types only.
    limited: Option<Caller>,
}

impl EventTally {
    pub(super) fn of(caller: Caller) -> EventTally {
        EventTally { limited: caller.events().is_some().then_some(caller), ..EventTally::default() }
    }

    /// Also counts the customers that are created.
    pub(super) fn of_import() -> EventTally {
        EventTally {
            answer: EventsAnswer { created: Some(0), ..EventsAnswer::default() },
            ..EventTally::default()
        }
    }

    fn add_created(&mut self, count: u64) {
        self.answer.created = self.answer.created.map(|created| created + count);
    }

    fn add(&mut self, results: EventResults) {
        let without_outcome = results.events.len() - results.outcomes.len();
        let mut events = results.events.into_iter();
        for (outcome, SentEvent { index, id, .. }) in results.outcomes.into_iter().zip(events.by_ref()) {
            match outcome {
                EventOutcome::Accepted => self.answer.accepted += 1,
                EventOutcome::Duplicate => self.answer.duplicate += 1,
                EventOutcome::Rejected(refusal) => {
                    self.list(rejected(index, Some(id.into()), refusal.code, refusal.detail));
                }
            }
        }
        match results.failure {
            None => debug_assert_eq!(without_outcome, 0, "a turn has an outcome for every event"),
            Some(EventFailure::Refused { code, detail }) => {
                events.for_each(|event| {
                    self.list(rejected(event.index, Some(event.id.into()), code, detail.clone()));
                });
            }
            Some(EventFailure::Call(error)) => {
                self.failed_count += without_outcome as u64;
                for SentEvent { index, id, .. } in events {
                    let rejected = rejected(index, Some(id.into()), error.code(), error.to_string());
                    self.list(RejectedEvent { retryable: !error.needs_operator(), ..rejected });
                }
                self.first_failure.get_or_insert(error);
            }
        }
    }

    fn list(&mut self, rejected: RejectedEvent) {
        self.answer.rejected_count += 1;
        if self.answer.rejected.len() < REJECTED_LISTED_MAX {
            self.answer.rejected.push(rejected);
        }
    }

    /// Records the results in the metrics.
    pub(super) fn count(&self) {
        metrics::count_events(self.answer.accepted, self.answer.duplicate, self.answer.rejected_count);
    }

    /// When not one event could be handed over, the body as a whole is refused with the reason.
    pub(super) fn answer(mut self) -> ApiResult<EventsAnswer> {
        let total = self.answer.accepted + self.answer.duplicate + self.answer.rejected_count;
        self.count();
        match self.first_failure {
            Some(error) if self.failed_count == total => Err(error.into()),
            _ => {
                self.answer.rejected.sort_by_key(|rejected| rejected.index);
                Ok(reply::json(&self.answer))
            }
        }
    }
}

impl RowTally for EventTally {
    async fn apply(&mut self, core: &Core, lines: Vec<Line>) -> Result<(), Problem> {
        apply_events(core, lines, self, None).await
    }

    fn reject(&mut self, _: &Core, reject: Reject) {
        self.list(rejected(reject.line - 1, None, &reject.code, reject.detail));
    }

    fn note_found(&mut self, found: Option<String>) {
        self.answer.found = found;
    }

    fn format(&self) -> ImportFormat {
        ImportFormat::Events
    }

    fn merge(&mut self, partial: &[u8]) -> Option<()> {
        let more: EventsAnswer =
            PartialAnswer::decode(partial, &mut self.failed_count, &mut self.first_failure)?;
        self.answer.accepted += more.accepted;
        self.answer.duplicate += more.duplicate;
        self.add_created(more.created.unwrap_or(0));
        self.answer.rejected_count += more.rejected_count.saturating_sub(more.rejected.len() as u64);
        more.rejected.into_iter().for_each(|rejected| self.list(rejected));
        Some(())
    }
}

impl BodyEvent {
    fn from_line(line: Line) -> Self {
        match line.text {
            Ok(text) => BodyEvent::from_json(line.index, &text),
            Err(too_long) => {
                let error = FieldError::new("line_too_long", too_long.to_string());
                BodyEvent { index: line.index, event: Err((None, error)) }
            }
        }
    }

    fn from_json(index: u64, text: &[u8]) -> Self {
        match strict::check_values(text).and_then(|()| strict::read(text)) {
            Ok(event) => BodyEvent::from_event(index, event),
            Err(error) => {
                let code = if error.is_malformed { "bad_json" } else { "bad_event" };
                let id = serde_json::from_slice::<Json>(text)
                    .ok()
                    .and_then(|json| Some(json.get("id")?.as_str()?.into()));
                BodyEvent { index, event: Err((id, FieldError::new(code, error.detail))) }
            }
        }
    }

    pub(super) fn from_event(index: u64, event: CloudEvent) -> Self {
        BodyEvent { index, event: event.into_event() }
    }
}

/// One event as a JSON object.
///
/// # Errors
/// The body is no JSON, or no object.
pub(super) fn read_structured(body: &[u8]) -> Result<BodyEvent, Problem> {
    // Valid input is parsed once. On failure, parse again to distinguish a malformed body from an invalid event.
    strict::check_values(body)?;
    if let Ok(event) = strict::read(body) {
        return Ok(BodyEvent::from_event(0, event));
    }
    let event: &RawValue = strict::read(body)?;
    if !event.get().starts_with('{') {
        let detail = "expected one event; send several as application/cloudevents-batch+json";
        return Err(Problem::bad_request("bad_request", detail));
    }
    Ok(BodyEvent::from_json(0, event.get().as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors::serving::error::TurnError;

    #[test]
    fn a_malformed_body_is_distinguished_from_an_invalid_event() {
        let check = |body: &str, expected: Result<Option<&str>, &str>| {
            let read = match read_structured(body.as_bytes()) {
                Ok(BodyEvent { event: Ok((_, event)), .. }) => Ok(Some(event.id.into())),
                Ok(BodyEvent { event: Err((id, _)), .. }) => Ok(id),
                Err(problem) => Err(problem.to_string()),
            };
            match expected {
                Ok(id) => assert_eq!(read, Ok(id.map(str::to_owned)), "{body}"),
                Err(code) => {
                    let error = read.expect_err(body);
                    assert!(error.starts_with(code), "{body}: {error}");
                }
            }
        };
        let good = "{\"specversion\": \"1.0\", \"id\": \"e\", \"source\": \"s\", \"type\": \"t\", \"subject\": \"c\"}";
        check(&format!(" {good}\n"), Ok(Some("e")));
        check("{\"id\": \"e\"}", Ok(Some("e")));
        check("{\"id\": \"e\", \"id\": \"f\"}", Ok(Some("f")));
        check("{}", Ok(None));
        check(&format!("[{good}]"), Err("bad_request"));
        check("7", Err("bad_request"));
        check(&format!("{good} {good}"), Err("bad_json"));
        check("{", Err("bad_json"));
        check("", Err("bad_json"));
    }

    #[test]
    fn every_event_is_counted_once_and_retryable_ones_are_marked() {
        let results = |outcomes: Vec<EventOutcome>, error: TurnError| EventResults {
            events: (0..4)
                .map(|index| SentEvent { index, id: format!("e{index}").into(), kind: "t".into() })
                .collect(),
            outcomes,
            failure: Some(EventFailure::Call(error.into())),
        };
        let overloaded = TurnError::Overloaded { queue: "x", retry_after_ms: 1 };
        let mut tally = EventTally::default();
        let some = vec![EventOutcome::Accepted, EventOutcome::Duplicate];
        tally.add(results(some, overloaded.clone()));
        assert_eq!((tally.answer.accepted, tally.answer.duplicate, tally.answer.rejected_count), (1, 1, 2));
        assert!(
            tally.answer.rejected.iter().all(|rejected| rejected.retryable && rejected.code == "overloaded")
        );
        assert!(tally.answer().is_ok());

        let mut tally = EventTally::default();
        tally.add(results(Vec::new(), overloaded));
        assert!(tally.answer().is_err(), "nothing was handed over: 429 for the whole body");
    }

    #[test]
    fn the_list_of_rejected_events_is_bounded_and_their_count_is_not() {
        let mut tally = EventTally::default();
        (0..1500).for_each(|index| tally.list(rejected(index, None, "bad_json", String::new())));
        assert_eq!((tally.answer.rejected.len(), tally.answer.rejected_count), (1000, 1500));
    }
}
