//! A baseline that a team might build instead of Rapport: a thin HTTP service over Redis or PostgreSQL.
//!
//! Implements the routes that `compare` calls through `rapport bench`, so that both get the same load. `README.md` lists what is tuned
//! and what is left out.

mod catalogue;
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
}

#[derive(Clone, Copy, ValueEnum)]
enum StoreKind {
    Redis,
    Postgres,
}

#[actix_web::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let Args { store, at, http, world, threads } = Args::parse();
    let catalogue = Catalogue::read(&world)?;
    match store {
        StoreKind::Redis => service::serve::<RedisStore>(catalogue, at, &http, threads).await,
        StoreKind::Postgres => {
            postgres_store::create_tables(&at).await?;
            service::serve::<PostgresStore>(catalogue, at, &http, threads).await
        }
    }
}
