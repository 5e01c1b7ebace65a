//! A baseline that a team might build instead of Rapport: a thin HTTP service over Redis or PostgreSQL.
//!
//! Implements the routes that `compare` calls through `rapport bench`, so that both get the same load. `README.md` lists what is tuned
//! and what is left out.

mod catalogue;
mod items;
mod service;
mod redis_store;
mod postgres_store;

use catalogue::Catalogue;
use clap::{Parser, ValueEnum};
use postgres_store::PostgresStore;
use redis_store::RedisStore;
use std::path::PathBuf;

/// The allocator that Rapport uses.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[derive(Parser)]
struct Args {
    /// The database that stores customers
    #[arg(long, value_enum)]
    store: StoreKind,
    /// Address of the database: redis+unix:///tmp/redis.sock or "host=/tmp/pg user=bench dbname=bench"
    #[arg(long)]
    at: String,
    /// Where to listen
    #[arg(long, default_value = "127.0.0.1:18090")]
    http: String,
    /// The playbook that `rapport bench world` wrote
    #[arg(long)]
    world: PathBuf,
    /// Threads of the service
    #[arg(long, default_value_t = 2)]
    threads: usize,
    /// What a decision does beside ranking. PostgreSQL serves only `bare`
    #[arg(long, value_enum, default_value_t = Duties::Bare)]
    duties: Duties,
}

/// Each level includes the one before.
#[derive(Clone, Copy, PartialEq, PartialOrd, ValueEnum)]
enum Duties {
    /// Returns ids and scores, and writes nothing
    Bare,
    /// Checks consent and a cap, returns titles and prices, and records the decision durably
    Recording,
    /// Returns reasons and scripts, and logs the customer's tags with the decision
    Explaining,
}

#[derive(Clone, Copy, ValueEnum)]
enum StoreKind {
    Redis,
    Postgres,
}

#[actix_web::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let Args { store, at, http, world, threads, duties } = Args::parse();
    let catalogue = Catalogue::read(&world)?;
    match store {
        StoreKind::Redis => service::serve::<RedisStore>(catalogue, duties, at, &http, threads).await,
        StoreKind::Postgres => {
            postgres_store::create_tables(&at).await?;
            service::serve::<PostgresStore>(catalogue, duties, at, &http, threads).await
        }
    }
}
