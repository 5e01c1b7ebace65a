//! A baseline that a team might build instead of Rapport: a thin HTTP service over Redis or PostgreSQL.
//!
//! Implements the routes that `rapport bench` calls, so that both get the same load. Optimised as far as a team would get in a
//! month: prepared scripts and statements, one round trip per call where possible, the catalogue in memory. `README.md` lists the
//! omissions.

mod catalogue;
mod service;
mod redis_store;
mod postgres_store;

use catalogue::Catalogue;
use clap::{Parser, ValueEnum};
use service::{Ranking, Service, Store};
use std::path::PathBuf;
use std::sync::Arc;

#[derive(Parser)]
struct Args {
    /// The database that stores customers
    #[arg(long, value_enum)]
    store: StoreKind,
    /// Address of the database: redis://127.0.0.1:6390 or "host=/tmp/pg user=bench dbname=bench"
    #[arg(long)]
    at: String,
    /// Where to listen
    #[arg(long, default_value = "127.0.0.1:18090")]
    http: String,
    /// The playbook that `rapport bench world` wrote
    #[arg(long)]
    world: PathBuf,
    /// Where the offers are ranked (Redis only: lua)
    #[arg(long, value_enum, default_value = "service")]
    ranking: Ranking,
    /// Threads of the service
    #[arg(long, default_value_t = 2)]
    threads: usize,
}

#[derive(Clone, Copy, ValueEnum)]
enum StoreKind {
    Redis,
    Postgres,
}

#[actix_web::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let args = Args::parse();
    let catalogue = Arc::new(Catalogue::read(&args.world)?);
    eprintln!("{} offers", catalogue.offers.len());
    let store = match args.store {
        StoreKind::Redis => {
            Store::Redis(redis_store::RedisStore::open(&args.at, &catalogue, args.ranking).await?)
        }
        StoreKind::Postgres => Store::Postgres(postgres_store::PostgresStore::open(&args.at).await?),
    };
    service::serve(Service { catalogue, store, ranking: args.ranking }, &args.http, args.threads).await?;
    Ok(())
}
