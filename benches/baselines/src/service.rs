//! HTTP to the store: as much of Rapport's API as the load generator sends.

use crate::catalogue::{Catalogue, Ranked, Tags};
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

/// Contacts of marketing that a customer may get in a calendar month (UTC: no zones here).
pub const MONTH_LIMIT: i64 = 4;

/// Where the offers are walked.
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
    /// PostgreSQL.
    Postgres(PostgresStore),
}

/// A CloudEvent, as far as it is read.
#[derive(Deserialize)]
pub struct Event {
    /// With the customer what dedupe goes by.
    pub id: String,
    /// The customer.
    pub subject: String,
    /// What was used.
    pub data: Used,
}

/// What was used.
#[derive(Deserialize)]
pub struct Used {
    /// Megabytes.
    pub mb: f64,
    /// Money.
    pub cost: f64,
    /// Where.
    pub cell: String,
    /// Abroad.
    pub roaming: bool,
}

#[derive(Deserialize)]
struct TagLine {
    customer: String,
    set: Map<String, Value>,
}

#[derive(Deserialize)]
struct Question {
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

/// One event, or lines of them: each in a call of its own to the database, all at once.
async fn events(service: Data<Service>, body: Bytes) -> Result<HttpResponse> {
    let events: Vec<Event> = serde_json::Deserializer::from_slice(&body)
        .into_iter::<Event>()
        .collect::<Result<_, _>>()
        .map_err(error::ErrorBadRequest)?;
    let noted = futures_util::future::join_all(events.iter().map(|event| service.store.note(event))).await;
    let mut accepted = 0;
    let mut duplicate = 0;
    for is_new in noted {
        if is_new.map_err(unavailable)? {
            accepted += 1;
        } else {
            duplicate += 1;
        }
    }
    Ok(HttpResponse::Ok()
        .json(json!({ "accepted": accepted, "duplicate": duplicate, "rejected_count": 0, "rejected": [] })))
}

/// Tags of many customers: each in a call of its own to the database, all at once.
async fn import(service: Data<Service>, body: Bytes) -> Result<HttpResponse> {
    let lines: Vec<TagLine> = serde_json::Deserializer::from_slice(&body)
        .into_iter::<TagLine>()
        .collect::<Result<_, _>>()
        .map_err(error::ErrorBadRequest)?;
    let set = async |line: &TagLine| service.store.set_tags(&line.customer, &numbers(&line.set)).await;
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
async fn decide(service: Data<Service>, id: Path<String>, question: Json<Question>) -> Result<HttpResponse> {
    static DECISIONS: AtomicU64 = AtomicU64::new(0);
    let ranked = match (&service.store, service.ranking) {
        (Store::Redis(redis), Ranking::Lua) => redis.rank(&id).await.map_err(unavailable)?,
        (store, _) => service.catalogue.walk(&store.tags(&id).await.map_err(unavailable)?),
    };
    let permitted =
        question.direction == "inbound" || service.store.take_slot(&id).await.map_err(unavailable)?;
    let shown: &[Ranked] = if permitted { &ranked } else { &[] };
    let number = DECISIONS.fetch_add(1, Ordering::Relaxed);
    let items: Vec<Value> = shown
        .iter()
        .enumerate()
        .map(|(at, item)| json!({ "rank": at + 1, "offer": item.offer, "priority": item.priority }))
        .collect();
    let decision_id = format!("{}-{number}", month());
    Ok(HttpResponse::Ok()
        .json(json!({ "decision_id": decision_id, "channel": question.channel, "items": items })))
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

fn numbers(set: &Map<String, Value>) -> Tags {
    let number =
        |value: &Value| value.as_f64().or_else(|| value.as_bool().map(|yes| f64::from(u8::from(yes))));
    set.iter().filter_map(|(tag, value)| Some((tag.clone(), number(value)?))).collect()
}

/// Seconds since 1970.
#[allow(clippy::disallowed_methods, reason = "a service of its own, which nobody simulates")]
pub fn now_s() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map(|since| since.as_secs()).unwrap_or_default()
}

/// A month as a number: thirty days are near enough for a comparison.
pub fn month() -> u64 {
    now_s() / (30 * 86_400)
}

impl Store {
    /// Records an event. Returns false for a duplicate.
    async fn note(&self, event: &Event) -> Result<bool, Failure> {
        match self {
            Store::Redis(redis) => redis.note(event).await,
            Store::Postgres(postgres) => postgres.note(event).await,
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

    /// Takes one of the month's contacts; false when there are none left.
    async fn take_slot(&self, customer: &str) -> Result<bool, Failure> {
        match self {
            Store::Redis(redis) => redis.take_slot(customer).await,
            Store::Postgres(postgres) => postgres.take_slot(customer).await,
        }
    }
}
