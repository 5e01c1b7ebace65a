//! Customers in Redis: a hash each, with the packed tags and the packed usage, and keys that expire for deduplication.
//!
//! Start the server with `appendonly yes` and `appendfsync always`: then an acknowledged event is on disk, as with the others.

use crate::catalogue::Customer;
use crate::service::{Event, Failure, Record, Store, now_s};
use redis::aio::MultiplexedConnection;
use redis::{AsyncCommands, AsyncConnectionConfig, Client, Script};

/// Deduplicates each event and makes its five updates. Sums do not slide: a team would add buckets and a job that clears them.
/// Numbers are binary, because converting them to text and back would cost more than the commands.
const RECORD_EVENTS: &str = r"
local are_new = {}
for i = 1, #ARGV do
  local customer, event_id = KEYS[2 * i - 1], KEYS[2 * i]
  are_new[i] = redis.call('SET', event_id, '1', 'NX', 'EX', '172800') and 1 or 0
  if are_new[i] == 1 then
    local mb, cost, roaming_at = struct.unpack('<ddd', ARGV[i])
    local usage = redis.call('HGET', customer, 'usage') or string.rep('\0', 32)
    local mb_sum, count, cost_recent, last_roaming_at = struct.unpack('<dddd', usage)
    usage = struct.pack('<dddd', mb_sum + mb, count + 1, cost_recent * 0.9 + cost, math.max(last_roaming_at, roaming_at))
    local cell = string.sub(ARGV[i], 25)
    redis.call('HSET', customer, 'usage', usage .. cell)
  end
end
return are_new";

/// Counts each decision against a cap that the load never fills, and appends it to a stream of bounded length.
const RECORD_DECISIONS: &str = r"
local are_allowed = {}
for i, record in ipairs(ARGV) do
  local customer = KEYS[i + 1]
  are_allowed[i] = redis.call('HINCRBY', customer, 'contacts', '1') < 1000000000 and 1 or 0
  redis.call('XADD', KEYS[1], 'MAXLEN', '~', '50000', '*', customer, record)
end
return are_allowed";

/// One connection; commands are pipelined.
pub struct RedisStore {
    connection: MultiplexedConnection,
    record_events: Script,
    record_decisions: Script,
}

impl Store for RedisStore {
    async fn open(address: &str) -> Result<Self, Failure> {
        // A slow flush can exceed the client's default timeout of 500 ms.
        let config = AsyncConnectionConfig::new().set_response_timeout(None);
        let connection = Client::open(address)?.get_multiplexed_async_connection_with_config(&config).await?;
        let [record_events, record_decisions] = [RECORD_EVENTS, RECORD_DECISIONS].map(Script::new);
        Ok(RedisStore { connection, record_events, record_decisions })
    }

    async fn record_events(&self, events: &[Event]) -> Result<Vec<bool>, Failure> {
        let now = now_s();
        let mut call = self.record_events.prepare_invoke();
        for Event { id, subject, data } in events {
            let numbers = [data.mb, data.cost, if data.roaming { now } else { 0.0 }].map(f64::to_le_bytes);
            call.key(customer_key(subject)).key(format!("e:{subject}:{id}"));
            call.arg([numbers.as_flattened(), data.cell.as_bytes()].concat());
        }
        Ok(call.invoke_async(&mut self.connection.clone()).await?)
    }

    async fn import(&self, customers: &[&str], packed: &[Vec<u8>]) -> Result<(), Failure> {
        let mut pipeline = redis::pipe();
        for (customer, tags) in customers.iter().zip(packed) {
            pipeline.hset(customer_key(customer), "tags", tags);
        }
        Ok(pipeline.exec_async(&mut self.connection.clone()).await?)
    }

    async fn grant_consent(&self, customer: &str) -> Result<(), Failure> {
        Ok(self.connection.clone().hset(customer_key(customer), "consent", 1).await?)
    }

    async fn record_decisions(&self, records: &[Record]) -> Result<Vec<bool>, Failure> {
        let mut call = self.record_decisions.key("decisions");
        for Record { customer, bytes } in records {
            call.key(customer_key(customer)).arg(bytes);
        }
        Ok(call.invoke_async(&mut self.connection.clone()).await?)
    }

    async fn load(&self, customer: &str) -> Result<Customer, Failure> {
        let (imported, usage, consent): (Option<Vec<u8>>, Option<Vec<u8>>, Option<u8>) =
            self.connection.clone().hmget(customer_key(customer), &["tags", "usage", "consent"]).await?;
        let mut customer = Customer {
            imported: imported.unwrap_or_default(),
            usage: [0.0; 3],
            has_consent: consent.is_some(),
        };
        for (value, bytes) in customer.usage.iter_mut().zip(usage.unwrap_or_default().as_chunks().0) {
            *value = f64::from_le_bytes(*bytes);
        }
        Ok(customer)
    }
}

fn customer_key(customer: &str) -> String {
    format!("c:{customer}")
}
