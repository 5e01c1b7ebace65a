//! Customers in PostgreSQL: a row each, tags as one jsonb, a table of event ids for dedupe, a table of months for the cap.
//!
//! `synchronous_commit` stays on: an answered event is on disk, as with the others.

use crate::catalogue::Tags;
use crate::service::{Event, MONTH_LIMIT, month, now_s};
use std::error::Error;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio_postgres::{Client, NoTls, Statement};

/// Connections: commits of one wait for each other, and the server writes those of several at once.
const CONNECTIONS: usize = 32;

/// Without foreign keys or triggers: as fast as it gets.
const SCHEMA: &str = "
create table if not exists customers (id text primary key, tags jsonb not null default '{}') with (fillfactor = 60);
create table if not exists heard (customer text, event text, primary key (customer, event));
create table if not exists months (customer text, month bigint, used int not null, primary key (customer, month));
create or replace function note(customer_id text, event_id text, mb float8, cost float8, cell text, roaming bool, at bigint)
returns bool language plpgsql as $$
begin
  insert into heard values (customer_id, event_id) on conflict do nothing;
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

const NOTE: &str = "select note($1, $2, $3, $4, $5, $6, $7)";
const SET_TAGS: &str = "insert into customers as c (id, tags) values ($1, $2::text::jsonb) \
    on conflict (id) do update set tags = c.tags || excluded.tags";
const TAGS: &str = "select tags::text from customers where id = $1";
const TAKE_SLOT: &str = "insert into months as m values ($1, $2, 1) \
    on conflict (customer, month) do update set used = m.used + 1 where m.used < $3 returning used";

/// Several connections, taken in turn.
pub struct PostgresStore {
    connections: Vec<Connection>,
    next: AtomicUsize,
}

struct Connection {
    client: Client,
    note: Statement,
    set_tags: Statement,
    tags: Statement,
    take_slot: Statement,
}

impl PostgresStore {
    /// Connects and makes the tables.
    pub async fn open(at: &str) -> Result<Self, Box<dyn Error>> {
        let mut connections = Vec::new();
        for _ in 0..CONNECTIONS {
            let (client, connection) = tokio_postgres::connect(at, NoTls).await?;
            actix_web::rt::spawn(async move {
                if let Err(error) = connection.await {
                    eprintln!("a connection to the database ended: {error}");
                }
            });
            if connections.is_empty() {
                client.batch_execute(SCHEMA).await?;
            }
            let note = client.prepare(NOTE).await?;
            let set_tags = client.prepare(SET_TAGS).await?;
            let tags = client.prepare(TAGS).await?;
            let take_slot = client.prepare(TAKE_SLOT).await?;
            connections.push(Connection { client, note, set_tags, tags, take_slot });
        }
        Ok(PostgresStore { connections, next: AtomicUsize::new(0) })
    }

    /// Records an event. Returns false for a duplicate.
    pub async fn note(&self, event: &Event) -> Result<bool, Box<dyn Error>> {
        let it = self.connection();
        let data = &event.data;
        let at = i64::try_from(now_s())?;
        let values: [&(dyn tokio_postgres::types::ToSql + Sync); 7] =
            [&event.subject, &event.id, &data.mb, &data.cost, &data.cell, &data.roaming, &at];
        Ok(it.client.query_one(&it.note, &values).await?.get(0))
    }

    pub async fn set_tags(&self, customer: &str, tags: &Tags) -> Result<(), Box<dyn Error>> {
        let it = self.connection();
        it.client.execute(&it.set_tags, &[&customer, &serde_json::to_string(tags)?]).await?;
        Ok(())
    }

    /// All tags that are numbers.
    pub async fn tags(&self, customer: &str) -> Result<Tags, Box<dyn Error>> {
        let it = self.connection();
        let Some(row) = it.client.query_opt(&it.tags, &[&customer]).await? else { return Ok(Tags::new()) };
        let all: serde_json::Map<String, serde_json::Value> = serde_json::from_str(row.get(0))?;
        Ok(all.into_iter().filter_map(|(tag, value)| Some((tag, value.as_f64()?))).collect())
    }

    /// Takes one of the month's contacts; false when there are none left.
    pub async fn take_slot(&self, customer: &str) -> Result<bool, Box<dyn Error>> {
        let it = self.connection();
        let month = i64::try_from(month())?;
        let limit = i32::try_from(MONTH_LIMIT)?;
        Ok(it.client.query_opt(&it.take_slot, &[&customer, &month, &limit]).await?.is_some())
    }

    fn connection(&self) -> &Connection {
        &self.connections[self.next.fetch_add(1, Ordering::Relaxed) % self.connections.len()]
    }
}
