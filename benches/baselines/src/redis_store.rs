//! Customers in Redis: a hash of tags, keys that expire for dedupe, a counter per month.
//!
//! Start the server with `appendonly yes` and `appendfsync always`: then an acknowledged event is on disk, as with the others.

use crate::catalogue::{Catalogue, ITEMS_MAX, RankedOffer, Tags};
use crate::service::{Event, MONTH_LIMIT, Ranking, month};
use redis::aio::MultiplexedConnection;
use redis::{AsyncCommands, AsyncConnectionConfig, Client, Script};
use serde_json::json;
use std::error::Error;
use std::fmt::Write;

/// Dedupe and five updates in one round trip. Sums do not slide: a team would add buckets and a job that clears them.
const RECORD_EVENT: &str = r"
if not redis.call('SET', KEYS[2], '1', 'NX', 'EX', 172800) then return 0 end
redis.call('HINCRBYFLOAT', KEYS[1], 'used_mb_30d', ARGV[1])
redis.call('HINCRBY', KEYS[1], 'used_count_7d', 1)
local before = redis.call('HGET', KEYS[1], 'cost_recent')
redis.call('HSET', KEYS[1], 'cost_recent', tostring((tonumber(before) or 0) * 0.9 + tonumber(ARGV[2])), 'last_cell', ARGV[3])
if ARGV[4] == '1' then redis.call('HSET', KEYS[1], 'last_roaming_at', ARGV[5]) end
return 1";

const TAKE_SLOT: &str = r"
local used = redis.call('INCR', KEYS[1])
if used == 1 then redis.call('EXPIRE', KEYS[1], 2678400) end
if used > tonumber(ARGV[1]) then redis.call('DECR', KEYS[1]) return 0 end
return 1";

/// Ranks offers in the server. The catalogue is stored in packed blocks, because a script keeps no state between calls.
const RANK: &str = r"
local tags, flat = {}, redis.call('HGETALL', KEYS[1])
for i = 1, #flat, 2 do tags[flat[i]] = tonumber(flat[i + 1]) end
local found = {}
for _, block in ipairs(redis.call('LRANGE', KEYS[2], 0, -1)) do
  for _, offer in ipairs(cjson.decode(block)) do
    local passes = true
    for _, condition in ipairs(offer.conditions) do
      local value = tags[condition[1]]
      if value == nil or (value < condition[2]) ~= condition[3] then passes = false break end
    end
    if passes then
      local sum = offer.prior
      for _, weight in ipairs(offer.weights) do
        local value = tags[weight[1]]
        if value ~= nil then
          if weight[4] then
            sum = sum + weight[2] * math.max(-4, math.min(4, (value - weight[3]) / weight[4]))
          elseif value == 1 then
            sum = sum + weight[2]
          end
        end
      end
      found[#found + 1] = {offer.id, offer.value / (1 + math.exp(-sum))}
    end
  end
end
table.sort(found, function(a, b) return a[2] > b[2] end)
local best = {}
for i = 1, math.min(tonumber(ARGV[1]), #found) do best[i] = {offer = found[i][1], priority = found[i][2]} end
return cjson.encode(best)";

/// Offers in a packed block.
const OFFERS_PER_BLOCK: usize = 500;
const CATALOGUE_KEY: &str = "catalogue";

/// One connection that all requests share; commands are pipelined.
pub struct RedisStore {
    connection: MultiplexedConnection,
    record_event: Script,
    take_slot: Script,
    rank: Script,
}

impl RedisStore {
    /// Connects, and uploads the catalogue if ranking runs in the server.
    pub async fn open(
        address: &str,
        catalogue: &Catalogue,
        ranking: Ranking,
    ) -> Result<Self, Box<dyn Error>> {
        // Server-side ranking exceeds the client's default timeout of 500 ms, and blocks the commands queued behind it.
        let config = AsyncConnectionConfig::new().set_response_timeout(None);
        let mut connection =
            Client::open(address)?.get_multiplexed_async_connection_with_config(&config).await?;
        if ranking == Ranking::Lua {
            let _: () = connection.del(CATALOGUE_KEY).await?;
            for block in catalogue.offers.chunks(OFFERS_PER_BLOCK) {
                let packed: Vec<_> = block
                    .iter()
                    .map(|offer| {
                        let conditions: Vec<_> =
                            offer.conditions.iter().map(|term| json!([term.tag, term.threshold, term.is_below])).collect();
                        let weights: Vec<_> = offer
                            .weights
                            .iter()
                            .map(|term| match term.curve {
                                Some((center, scale)) => json!([term.tag, term.weight, center, scale]),
                                None => json!([term.tag, term.weight]),
                            })
                            .collect();
                        let prior = (offer.prior / (1.0 - offer.prior)).ln();
                        json!({ "id": offer.id, "value": offer.value, "prior": prior, "conditions": conditions, "weights": weights })
                    })
                    .collect();
                let _: () = connection.rpush(CATALOGUE_KEY, serde_json::to_string(&packed)?).await?;
            }
        }
        let record_event = Script::new(RECORD_EVENT);
        let take_slot = Script::new(TAKE_SLOT);
        let rank = Script::new(RANK);
        Ok(RedisStore { connection, record_event, take_slot, rank })
    }

    /// Records an event. Returns false for a duplicate.
    pub async fn record_event(&self, event: &Event) -> Result<bool, Box<dyn Error>> {
        let data = &event.data;
        let inserted: i64 = self
            .record_event
            .key(customer_key(&event.subject))
            .key(format!("e:{}:{}", event.subject, event.id))
            .arg(data.mb)
            .arg(data.cost)
            .arg(&data.cell)
            .arg(u8::from(data.roaming))
            .arg(crate::service::now_s())
            .invoke_async(&mut self.connection.clone())
            .await?;
        Ok(inserted == 1)
    }

    pub async fn set_tags(&self, customer: &str, tags: &Tags) -> Result<(), Box<dyn Error>> {
        let fields: Vec<(&String, String)> =
            tags.iter().map(|(tag, value)| (tag, format_number(*value))).collect();
        let _: () = self.connection.clone().hset_multiple(customer_key(customer), &fields).await?;
        Ok(())
    }

    /// All tags that are numbers.
    pub async fn tags(&self, customer: &str) -> Result<Tags, Box<dyn Error>> {
        let fields: Vec<(String, String)> = self.connection.clone().hgetall(customer_key(customer)).await?;
        Ok(fields.into_iter().filter_map(|(tag, value)| Some((tag, value.parse().ok()?))).collect())
    }

    /// Counts a contact against the monthly cap. Returns false if the cap is reached.
    pub async fn take_slot(&self, customer: &str) -> Result<bool, Box<dyn Error>> {
        let key = format!("m:{customer}:{}", month());
        let taken: i64 =
            self.take_slot.key(key).arg(MONTH_LIMIT).invoke_async(&mut self.connection.clone()).await?;
        Ok(taken == 1)
    }

    /// Ranks offers in the server.
    pub async fn rank(&self, customer: &str) -> Result<Vec<RankedOffer>, Box<dyn Error>> {
        let mut call = self.rank.key(customer_key(customer));
        let text: String =
            call.key(CATALOGUE_KEY).arg(ITEMS_MAX).invoke_async(&mut self.connection.clone()).await?;
        // An empty Lua table is written as an object.
        Ok(if text == "{}" { Vec::new() } else { serde_json::from_str(&text)? })
    }
}

fn customer_key(customer: &str) -> String {
    format!("c:{customer}")
}

fn format_number(value: f64) -> String {
    let mut text = String::new();
    let _ = write!(text, "{value}");
    text
}
