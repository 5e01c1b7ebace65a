//! The HTTP service: the subset of Rapport's API that the comparison calls.

use crate::Duties;
use crate::catalogue::{Catalogue, Customer};
use crate::items::{Item, items};
use actix_web::error::{ErrorBadRequest, ErrorServiceUnavailable};
use actix_web::web::{self, Bytes, Data, Json, Path};
use actix_web::{App, HttpResponse, HttpServer, Result};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::HashMap;
use std::rc::Rc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};
use tokio::sync::{mpsc, oneshot};

/// Requests whose events wait for a commit; further ones wait for room. More than the comparison has callers.
const QUEUE_MAX: usize = 256;
/// A commit takes no further request once it has this many events, because it blocks Redis or locks rows.
const COMMIT_EVENTS_MAX: usize = 2_000;

pub type Failure = Box<dyn std::error::Error>;

/// A thread's connections to a database. Every write is on disk when it returns.
pub trait Store: Sized + 'static {
    async fn open(address: &str) -> Result<Self, Failure>;
    /// Returns for each event whether it is new, and not a duplicate.
    async fn record_events(&self, events: &[Event]) -> Result<Vec<bool>, Failure>;
    /// Replaces all imported tags of each customer.
    async fn import(&self, customers: &[&str], packed: &[Vec<u8>]) -> Result<(), Failure>;
    async fn grant_consent(&self, customer: &str) -> Result<(), Failure>;
    async fn load(&self, customer: &str) -> Result<Customer, Failure>;

    /// Returns for each decision whether the customer's cap allows it.
    async fn record_decisions(&self, _: &[Record]) -> Result<Vec<bool>, Failure> {
        Err("this store records no decisions: use --duties bare".into())
    }
}

/// A decision, encoded for the log.
pub struct Record {
    pub customer: String,
    pub bytes: Vec<u8>,
}

/// The fields of a CloudEvent that the service reads.
#[derive(Deserialize)]
pub struct Event {
    /// The deduplication key, together with the customer.
    pub id: String,
    /// The customer.
    pub subject: String,
    pub data: Usage,
}

/// The payload of a usage event.
#[derive(Deserialize)]
pub struct Usage {
    /// Megabytes.
    pub mb: f64,
    pub cost: f64,
    /// The network cell.
    pub cell: String,
    pub roaming: bool,
}

#[derive(Deserialize)]
struct TagLine<'a> {
    customer: &'a str,
    set: HashMap<&'a str, Value>,
}

#[derive(Deserialize)]
struct DecisionRequest {
    channel: String,
}

#[derive(Serialize)]
struct Decision<'a> {
    decision_id: String,
    channel: &'a str,
    items: Vec<Item<'a>>,
}

/// The state of one thread.
struct Worker<S> {
    store: Rc<S>,
    queue: mpsc::Sender<QueuedEvents>,
    log: mpsc::Sender<QueuedRecord>,
}

/// The sender receives whether the cap allows the decision, and is dropped if the commit fails.
type QueuedRecord = (Record, oneshot::Sender<bool>);

struct QueuedEvents {
    events: Vec<Event>,
    /// Receives the number of new events, and is dropped if the commit fails.
    accepted: oneshot::Sender<usize>,
}

/// Serves until the process ends.
pub async fn serve<S: Store>(
    catalogue: Catalogue,
    duties: Duties,
    address: String,
    http: &str,
    threads: usize,
) -> Result<(), Failure> {
    let catalogue = Data::new(catalogue);
    let server = HttpServer::new(move || {
        let address = address.clone();
        App::new()
            .app_data(Data::clone(&catalogue))
            .app_data(Data::new(duties))
            .app_data(web::PayloadConfig::new(64 << 20))
            .data_factory(move || start_worker::<S>(address.clone()))
            .route("/v1/events", web::post().to(events::<S>))
            .route("/v1/customers/{id}/decisions", web::post().to(decide::<S>))
            .route("/v1/imports/tags", web::post().to(import::<S>))
            .route("/v1/customers/{id}/consents", web::put().to(consents::<S>))
    });
    Ok(server.workers(threads).bind(http)?.run().await?)
}

async fn start_worker<S: Store>(address: String) -> Result<Worker<S>, Failure> {
    let store = Rc::new(S::open(&address).await.inspect_err(|error| eprintln!("can't connect: {error}"))?);
    let (queue, queued) = mpsc::channel(QUEUE_MAX);
    actix_web::rt::spawn(commit_in_groups(Rc::clone(&store), queued));
    let (log, records) = mpsc::channel(QUEUE_MAX);
    actix_web::rt::spawn(log_in_groups(Rc::clone(&store), records));
    Ok(Worker { store, queue, log })
}

/// Like [`commit_in_groups`], for decisions.
async fn log_in_groups(store: Rc<impl Store>, mut queued: mpsc::Receiver<QueuedRecord>) {
    let mut waiting = Vec::new();
    while queued.recv_many(&mut waiting, QUEUE_MAX).await > 0 {
        let (records, senders): (Vec<_>, Vec<_>) = waiting.drain(..).unzip();
        match store.record_decisions(&records).await {
            Ok(are_allowed) => {
                for (sender, is_allowed) in senders.into_iter().zip(are_allowed) {
                    // The caller may have gone.
                    let _ = sender.send(is_allowed);
                }
            }
            Err(error) => eprintln!("a commit failed: {error:?}"),
        }
    }
}

/// Writes the events of all waiting requests in one call of the database (group commit).
async fn commit_in_groups(store: Rc<impl Store>, mut queued: mpsc::Receiver<QueuedEvents>) {
    while let Some(first) = queued.recv().await {
        let mut replies = vec![(first.events.len(), first.accepted)];
        let mut events = first.events;
        while events.len() < COMMIT_EVENTS_MAX
            && let Ok(next) = queued.try_recv()
        {
            replies.push((next.events.len(), next.accepted));
            events.extend(next.events);
        }
        match store.record_events(&events).await {
            Ok(are_new) => {
                let mut are_new = are_new.into_iter();
                for (count, accepted) in replies {
                    // The caller may have gone.
                    let _ = accepted.send(are_new.by_ref().take(count).filter(|is_new| *is_new).count());
                }
            }
            Err(error) => eprintln!("a commit failed: {error:?}"),
        }
    }
}

/// Records one event or an NDJSON batch.
async fn events<S: Store>(worker: Data<Worker<S>>, body: Bytes) -> Result<HttpResponse> {
    let events: Vec<Event> = parse_lines(&body)?;
    let count = events.len();
    let (accepted, committed) = oneshot::channel();
    worker.queue.send(QueuedEvents { events, accepted }).await.map_err(ErrorServiceUnavailable)?;
    let accepted = committed.await.map_err(ErrorServiceUnavailable)?;
    let duplicate = count - accepted;
    Ok(HttpResponse::Ok()
        .json(json!({ "accepted": accepted, "duplicate": duplicate, "rejected_count": 0, "rejected": [] })))
}

/// Loads the customer, ranks the offers, and does what the duties add to that.
async fn decide<S: Store>(
    worker: Data<Worker<S>>,
    catalogue: Data<Catalogue>,
    duties: Data<Duties>,
    id: Path<String>,
    request: Json<DecisionRequest>,
) -> Result<HttpResponse> {
    static DECISIONS: AtomicU64 = AtomicU64::new(0);

    let duties = **duties;
    let number = DECISIONS.fetch_add(1, Ordering::Relaxed);
    let customer = worker.store.load(&id).await.map_err(ErrorServiceUnavailable)?;
    let is_permitted = duties == Duties::Bare || customer.has_consent;
    let mut items = if is_permitted { items(&catalogue, &customer, duties) } else { Vec::new() };

    if duties >= Duties::Recording {
        let inputs = (duties == Duties::Explaining).then_some(&customer);
        let record = Record { customer: id.into_inner(), bytes: encode_decision(number, &items, inputs) };

        let (sender, committed) = oneshot::channel();
        worker.log.send((record, sender)).await.map_err(ErrorServiceUnavailable)?;
        if !committed.await.map_err(ErrorServiceUnavailable)? {
            items.clear();
        }
    }

    Ok(HttpResponse::Ok().json(Decision {
        decision_id: number.to_string(),
        channel: &request.channel,
        items,
    }))
}

fn encode_decision(number: u64, items: &[Item<'_>], inputs: Option<&Customer>) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(256 + inputs.map_or(0, |customer| customer.imported.len()));
    bytes.extend(number.to_le_bytes());
    bytes.extend(now_s().to_le_bytes());

    for item in items {
        bytes.extend_from_slice(item.offer.as_bytes());
        bytes.extend(item.priority.to_le_bytes());
    }
    if let Some(customer) = inputs {
        bytes.extend_from_slice(customer.usage.map(f64::to_le_bytes).as_flattened());
        bytes.extend_from_slice(&customer.imported);
    }
    bytes
}

async fn import<S: Store>(
    worker: Data<Worker<S>>,
    catalogue: Data<Catalogue>,
    body: Bytes,
) -> Result<HttpResponse> {
    let lines: Vec<TagLine<'_>> = parse_lines(&body)?;
    let customers = Vec::from_iter(lines.iter().map(|line| line.customer));
    let packed: Option<Vec<_>> = lines.iter().map(|line| catalogue.pack(&line.set)).collect();
    let packed = packed.ok_or_else(|| ErrorBadRequest("a tag is unknown, or not a number or a boolean"))?;
    worker.store.import(&customers, &packed).await.map_err(ErrorServiceUnavailable)?;
    Ok(HttpResponse::Ok()
        .json(json!({ "applied": lines.len(), "unchanged": 0, "rejected_count": 0, "rejected": [] })))
}

async fn consents<S: Store>(worker: Data<Worker<S>>, id: Path<String>, _body: Bytes) -> Result<HttpResponse> {
    worker.store.grant_consent(&id).await.map_err(ErrorServiceUnavailable)?;
    Ok(HttpResponse::Ok().json(json!({})))
}

fn parse_lines<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<Vec<T>> {
    let lines = serde_json::Deserializer::from_str(str::from_utf8(body)?).into_iter();
    lines.collect::<Result<_, _>>().map_err(ErrorBadRequest)
}

/// Seconds since 1970.
#[allow(clippy::disallowed_methods, reason = "a standalone service that is never simulated")]
pub fn now_s() -> f64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs_f64()
}
