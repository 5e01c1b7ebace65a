//! The daily entries of the last week that still waited when their next round was due. Daily scans write them, and "needs attention"
//! lists them.

use crate::Core;
use node_runtime::store::kv::Document;
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use storage::StoreError;

const KEY: &str = "missed daily entries";
const RETENTION_MS: i64 = 7 * DAY_MS;

#[derive(PartialEq, Serialize, Deserialize)]
struct MissedRound {
    journey: String,
    since: Timestamp,
    count: u64,
}

/// Safe to repeat. If two scans have counted the same round, the larger count is kept.
pub async fn record(core: &Core, journey: &str, since: Timestamp, count: u64) -> Result<(), StoreError> {
    let add = |rounds: &mut Vec<MissedRound>| {
        rounds.retain(|round| is_recent(core, round));
        match rounds.iter_mut().find(|round| round.journey == journey && round.since == since) {
            Some(round) => round.count = round.count.max(count),
            None => rounds.push(MissedRound { journey: journey.to_owned(), since, count }),
        }
    };
    document(core).update(add).await
}

pub async fn by_journey(core: &Core) -> Result<BTreeMap<String, u64>, StoreError> {
    let mut counts = BTreeMap::new();
    for round in document(core).peek_or_default().await?.into_iter().filter(|round| is_recent(core, round)) {
        *counts.entry(round.journey).or_default() += round.count;
    }
    Ok(counts)
}

fn is_recent(core: &Core, round: &MissedRound) -> bool {
    (core.clock)().since_ms(round.since) < RETENTION_MS
}

fn document(core: &Core) -> Document<'_, Vec<MissedRound>> {
    Document::new(&*core.store, KEY)
}
