//! The HTTP service: the subset of Rapport's API that the comparison calls.

use crate::catalogue::{Catalogue, Customer, RankedOffer};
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
    items: Vec<RankedOffer<'a>>,
}

/// The state of one thread.
struct Worker<S> {
    store: Rc<S>,
    queue: mpsc::Sender<QueuedEvents>,
}

struct QueuedEvents {
    events: Vec<Event>,
    /// Receives the number of new events, and is dropped if the commit fails.
    accepted: oneshot::Sender<usize>,
}

/// Serves until the process ends.
pub async fn serve<S: Store>(
    catalogue: Catalogue,
    address: String,
    http: &str,
    threads: usize,
) -> Result<(), Failure> {
    let catalogue = Data::new(catalogue);
    let server = HttpServer::new(move || {
        let address = address.clone();
        App::new()
            .app_data(Data::clone(&catalogue))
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
    Ok(Worker { store, queue })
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

/// Loads the customer and ranks the offers. Writes nothing.
async fn decide<S: Store>(
    worker: Data<Worker<S>>,
    catalogue: Data<Catalogue>,
    id: Path<String>,
    request: Json<DecisionRequest>,
) -> Result<HttpResponse> {
    static DECISIONS: AtomicU64 = AtomicU64::new(0);
    let customer = worker.store.load(&id).await.map_err(ErrorServiceUnavailable)?;
    Ok(HttpResponse::Ok().json(Decision {
        decision_id: DECISIONS.fetch_add(1, Ordering::Relaxed).to_string(),
        channel: &request.channel,
        items: catalogue.rank(&customer),
    }))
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
