//! Customers in PostgreSQL: a row each, tags as one jsonb, a table of event ids for dedupe, a table of months for the cap.
//!
//! `synchronous_commit` stays on: an acknowledged event is on disk, as with the others.

use crate::catalogue::Tags;
use crate::service::{Event, MONTH_LIMIT, month, now_s};
use std::error::Error;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio_postgres::{Client, NoTls, Statement};

/// The pool size. Commits on one connection are serial; the server groups the commits of several connections.
const CONNECTIONS: usize = 32;

/// The schema has no foreign keys or triggers, for speed.
const SCHEMA: &str = "
create table if not exists customers (id text primary key, tags jsonb not null default '{}') with (fillfactor = 60);
create table if not exists event_ids (customer text, event text, primary key (customer, event));
create table if not exists months (customer text, month bigint, used int not null, primary key (customer, month));
create or replace function record_event(customer_id text, event_id text, mb float8, cost float8, cell text, roaming bool, at bigint)
returns bool language plpgsql as $$
begin
  insert into event_ids values (customer_id, event_id) on conflict do nothing;
  if not found then return false; end if;
  insert into customers as c (id, tags) values (customer_id, jsonb_build_object('used_mb_30d', mb, 'used_count_7d', 1,
      'cost_recent', cost, 'last_cell', cell))
    on conflict (id) do update set tags = c.tags || jsonb_build_object(
      'used_mb_30d', coalesce((c.tags->>'used_mb_30d')::float8, 0) + mb,
      'used_count_7d', coalesce((c.tags->>'used_count_7d')::int, 0) + 1,
      'cost_recent', coalesce((c.tags->>'cost_recent')::float8, 0) * 0.9 + cost,
      'last_cell', cell) || case when roaming then jsonb_build_object('last_roaming_at', at) else '{}' end;
  return true;
end $$;";

const RECORD_EVENT: &str = "select record_event($1, $2, $3, $4, $5, $6, $7)";
const SET_TAGS: &str = "insert into customers as c (id, tags) values ($1, $2::text::jsonb) \
    on conflict (id) do update set tags = c.tags || excluded.tags";
const TAGS: &str = "select tags::text from customers where id = $1";
const TAKE_SLOT: &str = "insert into months as m values ($1, $2, 1) \
    on conflict (customer, month) do update set used = m.used + 1 where m.used < $3 returning used";

/// A round-robin connection pool.
pub struct PostgresStore {
    connections: Vec<Connection>,
    next: AtomicUsize,
}

struct Connection {
    client: Client,
    record_event: Statement,
    set_tags: Statement,
    tags: Statement,
    take_slot: Statement,
}

impl PostgresStore {
    /// Connects and creates the tables.
    pub async fn open(address: &str) -> Result<Self, Box<dyn Error>> {
        let mut connections = Vec::new();
        for _ in 0..CONNECTIONS {
            let (client, connection) = tokio_postgres::connect(address, NoTls).await?;
            actix_web::rt::spawn(async move {
                if let Err(error) = connection.await {
                    eprintln!("a connection to the database ended: {error}");
                }
            });
            if connections.is_empty() {
                client.batch_execute(SCHEMA).await?;
            }
            let record_event = client.prepare(RECORD_EVENT).await?;
            let set_tags = client.prepare(SET_TAGS).await?;
            let tags = client.prepare(TAGS).await?;
            let take_slot = client.prepare(TAKE_SLOT).await?;
            connections.push(Connection { client, record_event, set_tags, tags, take_slot });
        }
        Ok(PostgresStore { connections, next: AtomicUsize::new(0) })
    }

    /// Records an event. Returns false for a duplicate.
    pub async fn record_event(&self, event: &Event) -> Result<bool, Box<dyn Error>> {
        let connection = self.connection();
        let data = &event.data;
        let at = i64::try_from(now_s())?;
        let values: [&(dyn tokio_postgres::types::ToSql + Sync); 7] =
            [&event.subject, &event.id, &data.mb, &data.cost, &data.cell, &data.roaming, &at];
        Ok(connection.client.query_one(&connection.record_event, &values).await?.get(0))
    }

    pub async fn set_tags(&self, customer: &str, tags: &Tags) -> Result<(), Box<dyn Error>> {
        let connection = self.connection();
        connection.client.execute(&connection.set_tags, &[&customer, &serde_json::to_string(tags)?]).await?;
        Ok(())
    }

    /// All tags that are numbers.
    pub async fn tags(&self, customer: &str) -> Result<Tags, Box<dyn Error>> {
        let connection = self.connection();
        let Some(row) = connection.client.query_opt(&connection.tags, &[&customer]).await? else {
            return Ok(Tags::new());
        };
        let tags: serde_json::Map<String, serde_json::Value> = serde_json::from_str(row.get(0))?;
        Ok(tags.into_iter().filter_map(|(tag, value)| Some((tag, value.as_f64()?))).collect())
    }

    /// Counts a contact against the monthly cap. Returns false if the cap is reached.
    pub async fn take_slot(&self, customer: &str) -> Result<bool, Box<dyn Error>> {
        let connection = self.connection();
        let month = i64::try_from(month())?;
        let limit = i32::try_from(MONTH_LIMIT)?;
        Ok(connection.client.query_opt(&connection.take_slot, &[&customer, &month, &limit]).await?.is_some())
    }

    fn connection(&self) -> &Connection {
        &self.connections[self.next.fetch_add(1, Ordering::Relaxed) % self.connections.len()]
    }
}
