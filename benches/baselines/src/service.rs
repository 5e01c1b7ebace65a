//! The HTTP service: the subset of Rapport's API that the load generator calls.

use crate::catalogue::{Catalogue, RankedOffer, Tags};
use crate::postgres_store::PostgresStore;
use crate::redis_store::RedisStore;
use actix_web::web::{self, Bytes, Data, Json, Path};
use actix_web::{App, HttpResponse, HttpServer, Result, error};
use clap::ValueEnum;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};

/// The cap on marketing contacts per customer and month. Time zones are ignored.
pub const MONTH_LIMIT: i64 = 4;

/// Where the offers are ranked.
#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub enum Ranking {
    /// In this process.
    Service,
    /// In a script inside Redis.
    Lua,
}

/// Everything a request needs.
pub struct Service {
    /// The offers.
    pub catalogue: Arc<Catalogue>,
    /// The customers.
    pub store: Store,
    /// Where the offers are ranked.
    pub ranking: Ranking,
}

/// One of the databases.
pub enum Store {
    Redis(RedisStore),
    Postgres(PostgresStore),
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
struct TagLine {
    customer: String,
    set: Map<String, Value>,
}

#[derive(Deserialize)]
struct DecisionRequest {
    channel: String,
    direction: String,
}

type Failure = Box<dyn std::error::Error>;

/// Serves until the process ends.
pub async fn serve(service: Service, http: &str, threads: usize) -> std::io::Result<()> {
    let service = Data::new(service);
    HttpServer::new(move || {
        App::new()
            .app_data(Data::clone(&service))
            .app_data(web::PayloadConfig::new(64 << 20))
            .route("/v1/events", web::post().to(events))
            .route("/v1/imports/tags", web::post().to(import))
            .route("/v1/customers/{id}/consents", web::put().to(consents))
            .route("/v1/customers/{id}/decisions", web::post().to(decide))
            .route("/v1/customers/{id}/responses", web::post().to(respond))
            .route("/v1/customers/{id}", web::get().to(view))
    })
    .workers(threads)
    .bind(http)?
    .run()
    .await
}

/// Records one event or an NDJSON batch, with a concurrent database call per event.
async fn events(service: Data<Service>, body: Bytes) -> Result<HttpResponse> {
    let events: Vec<Event> = serde_json::Deserializer::from_slice(&body)
        .into_iter::<Event>()
        .collect::<Result<_, _>>()
        .map_err(error::ErrorBadRequest)?;
    let results =
        futures_util::future::join_all(events.iter().map(|event| service.store.record_event(event))).await;
    let mut accepted = 0;
    let mut duplicate = 0;
    for is_new in results {
        if is_new.map_err(unavailable)? {
            accepted += 1;
        } else {
            duplicate += 1;
        }
    }
    Ok(HttpResponse::Ok()
        .json(json!({ "accepted": accepted, "duplicate": duplicate, "rejected_count": 0, "rejected": [] })))
}

/// Imports tags, with a concurrent database call per customer.
async fn import(service: Data<Service>, body: Bytes) -> Result<HttpResponse> {
    let lines: Vec<TagLine> = serde_json::Deserializer::from_slice(&body)
        .into_iter::<TagLine>()
        .collect::<Result<_, _>>()
        .map_err(error::ErrorBadRequest)?;
    let set = async |line: &TagLine| service.store.set_tags(&line.customer, &numeric_tags(&line.set)).await;
    for written in futures_util::future::join_all(lines.iter().map(set)).await {
        written.map_err(unavailable)?;
    }
    Ok(HttpResponse::Ok()
        .json(json!({ "applied": lines.len(), "unchanged": 0, "rejected_count": 0, "rejected": [] })))
}

async fn consents(service: Data<Service>, id: Path<String>) -> Result<HttpResponse> {
    let granted = Tags::from([("consent".to_owned(), 1.0)]);
    service.store.set_tags(&id, &granted).await.map_err(unavailable)?;
    Ok(HttpResponse::Ok().json(json!({})))
}

/// Loads the customer and ranks the offers. An outbound decision counts against the monthly cap.
async fn decide(
    service: Data<Service>,
    id: Path<String>,
    request: Json<DecisionRequest>,
) -> Result<HttpResponse> {
    static DECISIONS: AtomicU64 = AtomicU64::new(0);
    let ranked = match (&service.store, service.ranking) {
        (Store::Redis(redis), Ranking::Lua) => redis.rank(&id).await.map_err(unavailable)?,
        (store, _) => service.catalogue.rank(&store.tags(&id).await.map_err(unavailable)?),
    };
    let permitted =
        request.direction == "inbound" || service.store.take_slot(&id).await.map_err(unavailable)?;
    let offers: &[RankedOffer] = if permitted { &ranked } else { &[] };
    let number = DECISIONS.fetch_add(1, Ordering::Relaxed);
    let items: Vec<Value> = offers
        .iter()
        .enumerate()
        .map(|(index, item)| json!({ "rank": index + 1, "offer": item.offer, "priority": item.priority }))
        .collect();
    let decision_id = format!("{}-{number}", month());
    Ok(HttpResponse::Ok()
        .json(json!({ "decision_id": decision_id, "channel": request.channel, "items": items })))
}

async fn respond(service: Data<Service>, id: Path<String>) -> Result<HttpResponse> {
    let clicked = Tags::from([("clicked".to_owned(), 1.0)]);
    service.store.set_tags(&id, &clicked).await.map_err(unavailable)?;
    Ok(HttpResponse::Ok().json(json!({ "applied": true })))
}

async fn view(service: Data<Service>, id: Path<String>) -> Result<HttpResponse> {
    let tags = service.store.tags(&id).await.map_err(unavailable)?;
    Ok(HttpResponse::Ok().json(json!({ "customer": *id, "tags": tags })))
}

fn unavailable(failure: Failure) -> actix_web::Error {
    error::ErrorServiceUnavailable(failure.to_string())
}

fn numeric_tags(set: &Map<String, Value>) -> Tags {
    let number =
        |value: &Value| value.as_f64().or_else(|| value.as_bool().map(|flag| f64::from(u8::from(flag))));
    set.iter().filter_map(|(tag, value)| Some((tag.clone(), number(value)?))).collect()
}

/// Seconds since 1970.
#[allow(clippy::disallowed_methods, reason = "a standalone service that is never simulated")]
pub fn now_s() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map(|since| since.as_secs()).unwrap_or_default()
}

/// The current month's number. Months of 30 days are accurate enough for a benchmark.
pub fn month() -> u64 {
    now_s() / (30 * 86_400)
}

impl Store {
    /// Records an event. Returns false for a duplicate.
    async fn record_event(&self, event: &Event) -> Result<bool, Failure> {
        match self {
            Store::Redis(redis) => redis.record_event(event).await,
            Store::Postgres(postgres) => postgres.record_event(event).await,
        }
    }

    async fn set_tags(&self, customer: &str, tags: &Tags) -> Result<(), Failure> {
        match self {
            Store::Redis(redis) => redis.set_tags(customer, tags).await,
            Store::Postgres(postgres) => postgres.set_tags(customer, tags).await,
        }
    }

    async fn tags(&self, customer: &str) -> Result<Tags, Failure> {
        match self {
            Store::Redis(redis) => redis.tags(customer).await,
            Store::Postgres(postgres) => postgres.tags(customer).await,
        }
    }

    /// Counts a contact against the monthly cap. Returns false if the cap is reached.
    async fn take_slot(&self, customer: &str) -> Result<bool, Failure> {
        match self {
            Store::Redis(redis) => redis.take_slot(customer).await,
            Store::Postgres(postgres) => postgres.take_slot(customer).await,
        }
    }
}
