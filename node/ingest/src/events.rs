//! Ingests events: a single one, a batch, or an NDJSON stream. For the encoding of CloudEvents in a request, see [`content_modes`].
//!
//! A single event goes straight to its customer. Multiple events are grouped by customer: each customer's events stay in order and share
//! turns, and customers are processed concurrently. The response is sent once everything is durable.

mod content_modes;
pub(crate) mod sink;
pub(crate) mod calls;
pub(crate) mod retirements;
pub(crate) mod recent;
pub(crate) mod last;

use crate::batches;
use crate::batches::CommandQueue;
use crate::events::content_modes::{ContentMode, read_binary};
use crate::events::recent::RecentEvents;
pub use crate::events::retirements::RETIRED_EVENT;
use crate::events::retirements::retire;
use crate::lines;
use crate::lines::{Line, LineFormat, LineReader};
use crate::metrics;
use actix_web::{HttpRequest, web};
use bytes::Bytes;
use engine::inputs::event::EventHistory;
use engine::inputs::event::{Event, EventOutcome};
use engine::turn::{Command, Reply};
use futures_util::{StreamExt, stream};
use node_api::event::{CloudEvent, EventsAnswer, RejectedEvent};
use node_api::limits::{FieldError, elide_middle};
use node_api::strict;
use node_runtime::call_error::{Applied, CallError};
use node_runtime::routing::Priority;
use node_web::access::caller::Caller;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::{Core, request};
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use playbook::base::limits::EVENTS_PER_TURN_MAX;
use playbook::base::value_map::ShortText;
use serde_json::Value as Json;
use serde_json::value::RawValue;
use std::collections::{HashMap, VecDeque};

/// Concurrent id retirements per batch. Each takes several turns.
const RETIRE_CONCURRENCY: usize = 16;
/// Maximum rejected events listed in a response; all are counted.
pub const REJECTED_LISTED_MAX: usize = 1000;

/// The result of applying an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EventStatus {
    /// The event is durable.
    Accepted,
    /// The event was already applied.
    Duplicate,
    /// The event is permanently rejected.
    Refused(FieldError),
    /// The event was not applied, or the outcome is unknown. A retry may succeed.
    Retry(String),
}

/// An event or its parse error, with its index in the body.
pub(crate) struct BodyEvent {
    index: u64,
    pub(crate) event: Result<(CustomerId, Event), (Option<String>, FieldError)>,
}

/// `POST /v1/events`
///
/// # Errors
/// 400 if the whole body is unreadable (nothing is applied), 413, 415, or the call error if no event reached its customer.
pub async fn post(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    payload: web::Payload,
) -> ApiResult<EventsAnswer> {
    let mut tally = EventTally::new(caller);
    let mode = ContentMode::from_headers(request.headers())?;
    if mode == ContentMode::Stream {
        let mut lines = LineReader::new(payload, &core.options, &core.buffer_budget);
        while let Some(batch) = lines.next_batch().await? {
            // Boxed, like the other rare paths, to keep the single-event future small.
            Box::pin(apply_events(&core, batch, &mut tally, None)).await?;
        }
        return tally.into_response();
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
    tally.into_response()
}

/// Sends the events of a batch to their customers.
///
/// # Errors
/// The whole batch is unreadable, or has too many events (413).
pub(crate) async fn apply_batch(core: &Core, body: Bytes, tally: &mut EventTally) -> Result<(), Problem> {
    let events_max = core.options.batch_events_max;
    let parse = move |body: &Bytes| read_batch(body, events_max);
    let mut events = request::parse_body(core, body, parse).await?.into_iter().peekable();

    let mut failures = HashMap::new();
    while events.peek().is_some() {
        let batch = lines::take_batch(&mut events);
        apply_events(core, batch, tally, Some(&mut failures)).await?;
    }
    Ok(())
}

/// Applies events as for a stream, and returns the result of each and the number of customers created. A failed event blocks its
/// customer's later ones.
pub async fn apply_each(
    core: &Core,
    events: Vec<(CustomerId, Event)>,
    history: Option<&EventHistory>,
) -> (Vec<EventStatus>, u64) {
    let pending = || EventStatus::Retry("the event has no answer".to_owned());
    let mut statuses: Vec<EventStatus> = events.iter().map(|_| pending()).collect();
    let numbered = (0_u64..).zip(events).map(|(index, (customer, event))| (customer, (index, event)));
    let mut by_customer = lines::group_by_customer(numbered.collect());
    let retired = take_retirements(&mut by_customer);

    let queues = by_customer
        .into_iter()
        .map(|(customer, events)| EventQueue::new(customer, events, history, None))
        .collect();
    let on_finished = |queue: EventQueue| {
        queue.results.record_recent(core, &queue.customer);
        queue.results.write_statuses(&mut statuses);
    };
    let created = batches::run_queues(core, queues, Applied::No, on_finished).await;

    for (customer, index, event) in retired {
        let mut results = EventResults::single(index, &event);
        results.add_reply(retire(core, &customer, &event).await);
        results.write_statuses(&mut statuses);
    }

    let count = |predicate: fn(&EventStatus) -> bool| {
        statuses.iter().filter(|status| predicate(status)).count() as u64
    };
    let accepted = count(|status| matches!(status, EventStatus::Accepted));
    let duplicate = count(|status| matches!(status, EventStatus::Duplicate));
    let refused = count(|status| matches!(status, EventStatus::Refused(_)));
    metrics::count_events(accepted, duplicate, refused);
    (statuses, created)
}

/// Parses one line of a stream into an event and its customer.
///
/// # Errors
/// The line is too long, or is not valid JSON or not a CloudEvent.
pub fn read_line(line: Line) -> Result<(CustomerId, Event), FieldError> {
    BodyEvent::from_line(line).event.map_err(|(_, error)| error)
}

/// Customers whose remaining events in a batch are skipped, with the failure that caused it.
type FailedCustomers = HashMap<CustomerId, EventFailure>;

/// Sends events to their customers and counts the outcomes. In a batch, `failed` keeps a customer's later events from overtaking failed
/// ones; a stream continues regardless.
pub(crate) async fn apply_events(
    core: &Core,
    events: Vec<Line>,
    tally: &mut EventTally,
    mut failed: Option<&mut FailedCustomers>,
) -> Result<(), Problem> {
    let listed_max = REJECTED_LISTED_MAX.saturating_sub(tally.response.rejected.len());
    let mut parsed = lines::parse_lines(core, EventLines, events, listed_max).await?;

    if let Some(caller) = tally.restricted_caller.clone() {
        for (_, events) in &mut parsed.by_customer {
            events.retain(|(index, event)| {
                let Err(error) = check_type(&caller, event) else { return true };
                tally.add_rejected(rejected_event(
                    *index,
                    Some(event.id.to_string()),
                    error.code,
                    error.detail,
                ));
                false
            });
        }
    }

    // A fill touches only its tags, so it retires no id.
    let is_fill = tally.history.as_ref().is_some_and(|history| !history.only.is_empty());
    let retired = if is_fill { Vec::new() } else { take_retirements(&mut parsed.by_customer) };
    tally.response.rejected_count += parsed.unlisted_count;
    for rejected in parsed.rejected {
        record_unreadable(core, &rejected);
        tally.add_rejected(rejected);
    }

    let queue = |(customer, events)| {
        let failure = failed.as_ref().and_then(|failed| failed.get(&customer).cloned());
        EventQueue::new(customer, events, tally.history.as_ref(), failure)
    };
    let queues = parsed.by_customer.into_iter().map(queue).collect();
    let earlier = tally.earlier_attempt;
    let on_finished = |queue: EventQueue| {
        queue.results.record_recent(core, &queue.customer);
        if let (Some(failed), Some(failure)) = (&mut failed, &queue.results.failure) {
            failed.insert(queue.customer, failure.clone());
        }
        tally.add(queue.results);
    };
    let created = batches::run_queues(core, queues, earlier, on_finished).await;
    tally.add_created(created);

    // Retire ids last: the other events in the batch belong to their former owners.
    let retirements = retired.into_iter().map(|(customer, index, event)| async move {
        let mut results = EventResults::single(index, &event);
        results.add_reply(retire(core, &customer, &event).await);
        results
    });
    let mut retirements = stream::iter(retirements).buffer_unordered(RETIRE_CONCURRENCY);
    while let Some(results) = retirements.next().await {
        tally.add(results);
    }
    Ok(())
}

/// Refuses an event of a type that the caller's token does not list.
pub(crate) fn check_type(caller: &Caller, event: &Event) -> Result<(), FieldError> {
    let Some(allowed) = caller.events() else { return Ok(()) };
    if allowed.iter().any(|kind| **kind == *event.kind) {
        return Ok(());
    }

    let detail = format!("this token may send the events {}, and not {}", allowed.join(", "), event.kind);
    Err(FieldError::new("forbidden", elide_middle(detail)))
}

fn record_unreadable(core: &Core, rejected: &RejectedEvent) {
    let now = (core.clock)();
    core.state::<RecentEvents>().record_unreadable(
        now,
        rejected.id.as_deref(),
        &rejected.code,
        &rejected.detail,
    );
}

/// Extracts the events that retire an id.
fn take_retirements(by_customer: &mut [(CustomerId, Vec<(u64, Event)>)]) -> Vec<(CustomerId, u64, Event)> {
    let mut retired = Vec::new();
    for (customer, events) in by_customer {
        let retirements = events.extract_if(.., |(_, event)| event.kind == RETIRED_EVENT);
        retired.extend(retirements.map(|(index, event)| (customer.clone(), index, event)));
    }
    retired
}

/// Events as lines of a stream, or as items of a batch.
struct EventLines;

impl LineFormat for EventLines {
    type Parsed = Event;
    type Rejected = RejectedEvent;

    fn parse(&self, line: Line) -> Result<(CustomerId, Event), RejectedEvent> {
        let BodyEvent { index, event } = BodyEvent::from_line(line);
        event.map_err(|(id, error)| rejected_event(index, id, error.code, error.detail))
    }

    fn parse_without_diagnostics(&self, line: &Line) -> Option<(CustomerId, Event)> {
        let text = line.text.as_ref().ok()?;
        strict::check_values(text).ok()?;
        serde_json::from_slice::<CloudEvent>(text).ok()?.into_event().ok()
    }
}

/// Describes an invalid event.
pub(crate) fn rejected_event(index: u64, id: Option<String>, code: &str, detail: String) -> RejectedEvent {
    let id = id.map(elide_middle);
    let detail = elide_middle(detail);
    RejectedEvent { index, id, code: code.to_owned(), detail, retryable: false }
}

/// Splits a batch into its unparsed events.
fn read_batch(body: &Bytes, events_max: usize) -> Result<Vec<Line>, Problem> {
    let Some(events) = strict::items(body, events_max)? else {
        let detail =
            format!("the batch has more than {events_max} events; send it in parts or as a stream of lines");
        return Err(Problem::too_large("body_too_large", detail));
    };

    let text = |event: &RawValue| Ok(body.slice_ref(event.get().as_bytes()));
    Ok((0..).zip(events).map(|(index, event)| Line { index, text: text(event) }).collect())
}

/// The fast path for a single event, which needs no grouping.
async fn apply_event(core: &Core, BodyEvent { index, mut event }: BodyEvent, tally: &mut EventTally) {
    if let Some(caller) = &tally.restricted_caller
        && let Ok((_, parsed)) = &event
        && let Err(error) = check_type(caller, parsed)
    {
        event = Err((Some(parsed.id.to_string()), error));
    }
    let (customer, event) = match event {
        Ok(parsed) => parsed,
        Err((id, error)) => {
            let rejected = rejected_event(index, id, error.code, error.detail);
            record_unreadable(core, &rejected);
            return tally.add_rejected(rejected);
        }
    };

    let mut results = EventResults::single(index, &event);
    if event.kind == RETIRED_EVENT {
        results.add_reply(Box::pin(retire(core, &customer, &event)).await);
        return tally.add(results);
    }

    let response = core.router.call(&customer, Command::Events(vec![event]), Priority::Event).await;
    results.add_reply(response.map(|response| response.reply));
    results.record_recent(core, &customer);
    tally.add(results);
}

/// The outcomes of one customer's events, in their order.
struct EventResults {
    events: Vec<SentEvent>,
    outcomes: Vec<EventOutcome>,
    /// The failure that left the remaining events without an outcome.
    failure: Option<EventFailure>,
}

/// Identifies an event while it is in flight.
struct SentEvent {
    /// The event's index in the body.
    index: u64,
    id: ShortText,
    kind: ShortText,
    at: Option<Timestamp>,
}

impl SentEvent {
    fn new(index: u64, event: &Event) -> Self {
        SentEvent { index, id: event.id.clone(), kind: event.kind.clone(), at: event.at }
    }
}

#[derive(Clone)]
pub(crate) enum EventFailure {
    Call(CallError),
    Refused { code: &'static str, detail: String },
}

impl EventResults {
    fn single(index: u64, event: &Event) -> Self {
        EventResults { events: vec![SentEvent::new(index, event)], outcomes: Vec::new(), failure: None }
    }

    /// Records the reply of the next turn.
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

    /// Reports the outcomes to the node's sample of recent events, and to its counts by day.
    fn record_recent(&self, core: &Core, customer: &CustomerId) {
        let recent = core.state::<RecentEvents>();
        let now = (core.clock)();
        let failure = match &self.failure {
            Some(EventFailure::Refused { code, detail }) => Some((*code, detail.clone())),
            Some(EventFailure::Call(error)) => Some((error.code(), error.to_string())),
            None => None,
        };

        for (ix, event) in self.events.iter().enumerate() {
            let id_and_type = (event.id.as_str(), event.kind.as_str());
            if self.outcomes.get(ix) == Some(&EventOutcome::Accepted) {
                core.event_counts.record(&event.kind, event.at, now);
            }
            match (self.outcomes.get(ix), &failure) {
                (Some(EventOutcome::Rejected(error)), _) => {
                    recent.record_rejected(now, customer, id_and_type, (error.code, &error.detail));
                }
                (Some(_), _) => recent.record_accepted(now, customer, id_and_type.0, id_and_type.1),
                (None, Some((code, detail))) => {
                    recent.record_rejected(now, customer, id_and_type, (code, detail));
                }
                (None, None) => {}
            }
        }
    }

    /// Writes each event's status at its index.
    fn write_statuses(self, statuses: &mut [EventStatus]) {
        let failure_status = match self.failure {
            Some(EventFailure::Call(error)) if !error.needs_operator() => {
                EventStatus::Retry(error.to_string())
            }
            Some(EventFailure::Call(error)) => {
                EventStatus::Refused(FieldError::new(error.code(), error.to_string()))
            }
            Some(EventFailure::Refused { code, detail }) => EventStatus::Refused(FieldError { code, detail }),
            None => EventStatus::Retry("the event has no outcome".to_owned()),
        };

        let outcomes = self.outcomes.into_iter().map(|outcome| match outcome {
            EventOutcome::Accepted | EventOutcome::Unmatched { .. } => EventStatus::Accepted,
            EventOutcome::Duplicate => EventStatus::Duplicate,
            EventOutcome::Rejected(refusal) => {
                EventStatus::Refused(FieldError::new(refusal.code, refusal.detail))
            }
        });
        let padded_outcomes = outcomes.chain(std::iter::repeat(failure_status));
        for (event, status) in self.events.into_iter().zip(padded_outcomes) {
            if let Some(slot) = usize::try_from(event.index).ok().and_then(|index| statuses.get_mut(index)) {
                *slot = status;
            }
        }
    }
}

/// One customer's events, sent in consecutive turns. The first failed turn ends the queue, so that later events can't overtake.
struct EventQueue {
    customer: CustomerId,
    waiting: VecDeque<Event>,
    history: Option<EventHistory>,
    results: EventResults,
}

impl EventQueue {
    /// With an earlier `failure`, none of the events is sent.
    fn new(
        customer: CustomerId,
        events: Vec<(u64, Event)>,
        history: Option<&EventHistory>,
        failure: Option<EventFailure>,
    ) -> Self {
        let sent = events.iter().map(|(index, event)| SentEvent::new(*index, event)).collect();
        let waiting: Vec<Event> = events.into_iter().map(|(_, event)| event).collect();
        let results = EventResults { events: sent, outcomes: Vec::new(), failure };
        EventQueue { customer, waiting: waiting.into(), history: history.cloned(), results }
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

        let events = if self.waiting.len() <= EVENTS_PER_TURN_MAX {
            std::mem::take(&mut self.waiting).into()
        } else {
            self.waiting.drain(..EVENTS_PER_TURN_MAX).collect()
        };
        Some(match &self.history {
            Some(history) => Command::ImportHistory(events, history.clone()),
            None => Command::Events(events),
        })
    }

    fn record_reply(&mut self, response: Result<Reply, CallError>) {
        self.results.add_reply(response);
    }
}

/// Counts the outcomes of a body's events.
#[derive(Default)]
pub(crate) struct EventTally {
    pub(crate) response: EventsAnswer,
    /// The number of events without an outcome because a call failed.
    pub(crate) failed_count: u64,
    pub(crate) first_failure: Option<CallError>,
    pub(crate) earlier_attempt: Applied,
    pub(crate) history: Option<EventHistory>,
    /// The caller, if its token is restricted to certain event types.
    restricted_caller: Option<Caller>,
}

impl EventTally {
    pub(crate) fn new(caller: Caller) -> EventTally {
        EventTally { restricted_caller: caller.events().is_some().then_some(caller), ..EventTally::default() }
    }

    /// Creates a tally that also counts new customers.
    pub(crate) fn for_import(history: Option<EventHistory>) -> EventTally {
        EventTally {
            history,
            response: EventsAnswer { created: Some(0), ..EventsAnswer::default() },
            ..EventTally::default()
        }
    }

    pub(crate) fn add_created(&mut self, count: u64) {
        self.response.created = self.response.created.map(|created| created + count);
    }

    fn add(&mut self, results: EventResults) {
        let without_outcome = results.events.len() - results.outcomes.len();
        let mut events = results.events.into_iter();
        for (outcome, SentEvent { index, id, .. }) in results.outcomes.into_iter().zip(events.by_ref()) {
            match outcome {
                EventOutcome::Accepted | EventOutcome::Unmatched { .. } => self.response.accepted += 1,
                EventOutcome::Duplicate => self.response.duplicate += 1,
                EventOutcome::Rejected(refusal) => {
                    self.add_rejected(rejected_event(index, Some(id.into()), refusal.code, refusal.detail));
                }
            }
        }

        match results.failure {
            None => debug_assert_eq!(without_outcome, 0, "a turn has an outcome for every event"),
            Some(EventFailure::Refused { code, detail }) => {
                for SentEvent { index, id, .. } in events {
                    self.add_rejected(rejected_event(index, Some(id.into()), code, detail.clone()));
                }
            }
            Some(EventFailure::Call(error)) => {
                let error = error.after(self.earlier_attempt);
                self.failed_count += without_outcome as u64;
                for SentEvent { index, id, .. } in events {
                    let rejected = rejected_event(index, Some(id.into()), error.code(), error.to_string());
                    self.add_rejected(RejectedEvent { retryable: !error.needs_operator(), ..rejected });
                }
                self.first_failure.get_or_insert(error);
            }
        }
    }

    pub(crate) fn add_rejected(&mut self, rejected: RejectedEvent) {
        self.response.rejected_count += 1;
        if self.response.rejected.len() < REJECTED_LISTED_MAX {
            self.response.rejected.push(rejected);
        }
    }

    /// Records the results in the metrics.
    pub(crate) fn record_metrics(&self) {
        metrics::count_events(self.response.accepted, self.response.duplicate, self.response.rejected_count);
    }

    /// Builds the response. If every event failed with a call error, the whole request fails with the first one.
    pub(crate) fn into_response(mut self) -> ApiResult<EventsAnswer> {
        let total = self.response.accepted + self.response.duplicate + self.response.rejected_count;
        self.record_metrics();

        if let Some(error) = self.first_failure
            && self.failed_count == total
        {
            return Err(error.into());
        }
        self.response.rejected.sort_by_key(|rejected| rejected.index);
        Ok(reply::json(&self.response))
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

    pub(crate) fn from_event(index: u64, event: CloudEvent) -> Self {
        BodyEvent { index, event: event.into_event() }
    }
}

/// Parses a structured-mode event.
///
/// # Errors
/// The body is not a JSON object.
pub(crate) fn read_structured(body: &[u8]) -> Result<BodyEvent, Problem> {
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
            let actual = match read_structured(body.as_bytes()) {
                Ok(BodyEvent { event: Ok((_, event)), .. }) => Ok(Some(event.id.into())),
                Ok(BodyEvent { event: Err((id, _)), .. }) => Ok(id),
                Err(problem) => Err(problem.to_string()),
            };
            match expected {
                Ok(id) => assert_eq!(actual, Ok(id.map(str::to_owned)), "{body}"),
                Err(code) => {
                    let error = actual.expect_err(body);
                    assert!(error.starts_with(code), "{body}: {error}");
                }
            }
        };
        let valid = "{\"specversion\": \"1.0\", \"id\": \"e\", \"source\": \"s\", \"type\": \"t\", \"subject\": \"c\"}";
        check(&format!(" {valid}\n"), Ok(Some("e")));
        check("{\"id\": \"e\"}", Ok(Some("e")));
        check("{\"id\": \"e\", \"id\": \"f\"}", Ok(Some("f")));
        check("{}", Ok(None));
        check(&format!("[{valid}]"), Err("bad_request"));
        check("7", Err("bad_request"));
        check(&format!("{valid} {valid}"), Err("bad_json"));
        check("{", Err("bad_json"));
        check("", Err("bad_json"));
    }

    #[test]
    fn every_event_is_counted_once_and_retryable_ones_are_marked() {
        let results = |outcomes: Vec<EventOutcome>, error: TurnError| EventResults {
            events: (0..4)
                .map(|index| SentEvent { index, id: format!("e{index}").into(), kind: "t".into(), at: None })
                .collect(),
            outcomes,
            failure: Some(EventFailure::Call(error.into())),
        };
        let overloaded = TurnError::Overloaded { queue: "x", retry_after_ms: 1 };
        let mut tally = EventTally::default();
        let partial_outcomes = vec![EventOutcome::Accepted, EventOutcome::Duplicate];
        tally.add(results(partial_outcomes, overloaded.clone()));
        assert_eq!(
            (tally.response.accepted, tally.response.duplicate, tally.response.rejected_count),
            (1, 1, 2)
        );
        assert!(
            tally
                .response
                .rejected
                .iter()
                .all(|rejected| rejected.retryable && rejected.code == "overloaded")
        );
        assert!(tally.into_response().is_ok());

        let mut tally = EventTally::default();
        tally.add(results(Vec::new(), overloaded));
        assert!(tally.into_response().is_err(), "no event was applied, so the whole request fails with 429");
    }

    #[test]
    fn the_list_of_rejected_events_is_bounded_and_their_count_is_not() {
        let mut tally = EventTally::default();
        (0..1500)
            .for_each(|index| tally.add_rejected(rejected_event(index, None, "bad_json", String::new())));
        assert_eq!((tally.response.rejected.len(), tally.response.rejected_count), (1000, 1500));
    }
}
