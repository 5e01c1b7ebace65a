//! Customers in PostgreSQL: a row with the packed tags, a narrow row that events update, and a table of event ids for deduplication.
//!
//! `synchronous_commit` stays on: an acknowledged event is on disk, as with the others.

use crate::catalogue::Customer;
use crate::service::{Event, Failure, Store, now_s};
use tokio_postgres::types::ToSql;
use tokio_postgres::{Client, NoTls, Statement};

/// No foreign keys or triggers, for speed. The tags stay uncompressed in their row, and an update of `usage` finds room in its page.
const SCHEMA: &str = "
create table if not exists tags (customer text primary key, packed bytea not null) with (toast_tuple_target = 8160);
create table if not exists usage (customer text primary key, mb float8 not null default 0, events float8 not null default 0,
  cost float8 not null default 0, cell text, roaming_at float8, has_consent bool) with (fillfactor = 50);
create table if not exists event_ids (customer text, event text, primary key (customer, event));";

/// Statements are planned once. The planner then expects few events, and would join them in quadratic time.
const WRITER_SETTINGS: &str =
    "set plan_cache_mode = force_generic_plan; set enable_nestloop = off; set jit = off";

/// Updates each customer once, and returns the positions of the new events. Rows are locked in order, which prevents deadlocks.
/// `age` is 0 for a customer's last event. The exponents are limited because an underflow is an error.
const RECORD_EVENTS: &str = "
with batch as (
  select distinct on (customer, event) *
  from unnest($1::text[], $2::text[], $3::float8[], $4::float8[], $5::text[], $6::float8[])
    with ordinality as sent (customer, event, mb, cost, cell, roaming_at, position)
  order by customer, event, position
), inserted as (
  insert into event_ids select customer, event from batch on conflict do nothing returning *
), fresh as (
  select *, row_number() over (partition by customer order by position desc) - 1 as age
  from batch join inserted using (customer, event)
), updated as (
  insert into usage as old
  select customer, sum(mb), count(*), sum(cost * 0.9::float8 ^ least(age, 1000)), min(cell) filter (where age = 0), max(roaming_at)
  from fresh group by customer order by customer
  on conflict (customer) do update set mb = old.mb + excluded.mb, events = old.events + excluded.events,
    cost = old.cost * 0.9::float8 ^ least(excluded.events, 1000) + excluded.cost, cell = excluded.cell,
    roaming_at = coalesce(excluded.roaming_at, old.roaming_at)
)
select array(select position from fresh)";
const IMPORT: &str = "insert into tags select * from unnest($1::text[], $2::bytea[]) \
    on conflict (customer) do update set packed = excluded.packed";
const GRANT_CONSENT: &str = "insert into usage (customer, has_consent) values ($1, true) \
    on conflict (customer) do update set has_consent = true";
const LOAD: &str =
    "select packed, mb, events, cost from tags left join usage using (customer) where customer = $1";

/// Two connections, so that reads don't wait for commits. Statements are pipelined.
pub struct PostgresStore {
    writer: Client,
    reader: Client,
    record_events: Statement,
    load: Statement,
}

pub async fn create_tables(address: &str) -> Result<(), Failure> {
    Ok(connect(address).await?.batch_execute(SCHEMA).await?)
}

impl Store for PostgresStore {
    async fn open(address: &str) -> Result<Self, Failure> {
        let writer = connect(address).await?;
        writer.batch_execute(WRITER_SETTINGS).await?;
        let reader = connect(address).await?;
        let record_events = writer.prepare(RECORD_EVENTS).await?;
        let load = reader.prepare(LOAD).await?;
        Ok(PostgresStore { writer, reader, record_events, load })
    }

    async fn record_events(&self, events: &[Event]) -> Result<Vec<bool>, Failure> {
        let now = now_s();
        let columns: [&(dyn ToSql + Sync); 6] = [
            &Vec::from_iter(events.iter().map(|event| &event.subject)),
            &Vec::from_iter(events.iter().map(|event| &event.id)),
            &Vec::from_iter(events.iter().map(|event| event.data.mb)),
            &Vec::from_iter(events.iter().map(|event| event.data.cost)),
            &Vec::from_iter(events.iter().map(|event| &event.data.cell)),
            &Vec::from_iter(events.iter().map(|event| event.data.roaming.then_some(now))),
        ];
        let positions: Vec<i64> = self.writer.query_one(&self.record_events, &columns).await?.get(0);
        let mut are_new = vec![false; events.len()];
        for position in positions {
            are_new[usize::try_from(position - 1)?] = true;
        }
        Ok(are_new)
    }

    async fn import(&self, customers: &[&str], packed: &[Vec<u8>]) -> Result<(), Failure> {
        self.writer.execute(IMPORT, &[&customers, &packed]).await?;
        Ok(())
    }

    async fn grant_consent(&self, customer: &str) -> Result<(), Failure> {
        self.writer.execute(GRANT_CONSENT, &[&customer]).await?;
        Ok(())
    }

    async fn load(&self, customer: &str) -> Result<Customer, Failure> {
        let Some(row) = self.reader.query_opt(&self.load, &[&customer]).await? else {
            return Ok(Customer::default());
        };
        let usage = [1, 2, 3].map(|column| row.get::<_, Option<f64>>(column).unwrap_or_default());
        Ok(Customer { imported: row.get(0), usage, ..Customer::default() })
    }
}

async fn connect(address: &str) -> Result<Client, Failure> {
    let (client, connection) = tokio_postgres::connect(address, NoTls).await?;
    actix_web::rt::spawn(async move {
        if let Err(error) = connection.await {
            eprintln!("a connection to the database ended: {error}");
        }
    });
    Ok(client)
}
