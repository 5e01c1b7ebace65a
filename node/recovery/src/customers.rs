//! Compares each customer of a restored keyspace with the other tables, and repairs the differences if asked to.

use crate::keyspace::KeyspaceReport;
use actors::serving::shard::due_rows;
use cluster::ShardCount;
use engine::state::Customer;
use engine::state::snapshot::Snapshot;
use engine::turn::entry::StoredEntry;
use parking_lot::Mutex;
use playbook::base::customer_id::CustomerId;
use playbook::{Dictionary, TagValue, Timestamp};
use std::sync::Arc;
use storage::decision_chain::ChainLink;
use storage::scylla::ScannedCustomer;
use storage::{
    BULK_TIMERS_OFFSET, CustomerKey, Fence, Scylla, StoreError, TimerIndex, TimerRow, token_range,
};
use tokio::task::JoinSet;

/// The number of token ranges read concurrently, each with one or two requests in flight.
const RANGES: usize = 128;
/// The maximum number of unreadable customers that are listed by id.
const IDS_LISTED_MAX: usize = 1_000;

/// One pass over all customers.
pub(crate) struct CustomerPass {
    pub store: Arc<Scylla>,
    pub dictionary: Option<Dictionary>,
    pub shard_count: ShardCount,
    pub recorded_epoch: u64,
    /// The epoch under which repairs are written; `None`: nothing is written.
    pub repair_epoch: Option<u64>,
    pub now: Timestamp,
    /// Called with the number of customers read so far.
    pub progress: fn(u64),
    pub report: Mutex<KeyspaceReport>,
}

impl CustomerPass {
    pub async fn run(self) -> Result<KeyspaceReport, StoreError> {
        let pass = Arc::new(self);
        let tasks: JoinSet<_> =
            (0..RANGES).map(|range_index| Arc::clone(&pass).read_range(range_index)).collect();
        tasks.join_all().await.into_iter().collect::<Result<(), StoreError>>()?;
        Ok(std::mem::take(&mut *pass.report.lock()))
    }

    async fn read_range(self: Arc<Self>, range_index: usize) -> Result<(), StoreError> {
        let (mut start, end) = token_range(range_index, RANGES).into_inner();
        loop {
            let (page, next) = self.store.scan_restored(start..=end).await?;
            for scanned in page {
                match scanned {
                    Ok(scanned) => Box::pin(self.check_customer(&scanned)).await?,
                    Err(id) => self.count_unreadable(&id),
                }
            }
            match next.and_then(|cursor| cursor.token()) {
                Some(last) if last < end => start = last + 1,
                _ => return Ok(()),
            }
        }
    }

    async fn check_customer(&self, scanned: &ScannedCustomer) -> Result<(), StoreError> {
        let snapshot = Snapshot::check_entry(Arc::clone(&scanned.stored.snapshot)).ok();
        let Some((id, snapshot)) = CustomerId::new(&scanned.id).zip(snapshot) else {
            self.count_unreadable(&scanned.id);
            return Ok(());
        };
        let (timers, chain, has_unknown_tags, repaired) = {
            let entry = StoredEntry::open(&id, &snapshot);
            let timers = due_rows(&id, &entry, self.shard_count.shard_of(id.hash64()).0);
            match entry {
                StoredEntry::Alias(_) => (timers, None, false, snapshot.bytes().to_vec()),
                StoredEntry::Customer(mut customer) => {
                    let chain = customer.open_log_chain(self.now.ms()).map(|chain| {
                        let chain_ms = chain.first_ms;
                        let serial = chain.serial;
                        (ChainLink { chain_ms, serial, index: chain.frames - 1 }, chain.last_ms)
                    });
                    customer.end_log_chain();
                    (timers, chain, self.unset_unknown_tags(&mut customer), customer.encode())
                }
            }
        };
        let key = CustomerKey { hash: id.hash64(), id: id.to_arc() };
        let is_chain_broken = match chain.filter(|_| !scanned.is_rolled_back) {
            Some((last, at_ms)) => !last.is_stored(&*self.store, &key, at_ms).await?,
            None => false,
        };
        let as_bulk = |row: &TimerRow| TimerRow { shard: row.shard + BULK_TIMERS_OFFSET, ..row.clone() };
        let mut missing_timers = Vec::new();
        for row in timers {
            if !self.store.has_due(&row).await? && !self.store.has_due(&as_bulk(&row)).await? {
                missing_timers.push(row);
            }
        }
        if let Some(epoch) = self.repair_epoch {
            for row in &missing_timers {
                self.store.put_timers(Fence(epoch), vec![row.clone()]).await?;
            }
            if is_chain_broken || has_unknown_tags || scanned.is_rolled_back {
                self.store.rewrite(scanned, &repaired, epoch).await?;
            }
        }
        let mut report = self.report.lock();
        report.customers += 1;
        report.missing_changes += u64::from(scanned.is_rolled_back);
        report.broken_chains += u64::from(is_chain_broken);
        report.missing_timers += missing_timers.len() as u64;
        report.unknown_tags += u64::from(has_unknown_tags);
        report.epochs_too_high += u64::from(scanned.stored.fence.0 > self.recorded_epoch);
        report.highest_epoch = report.highest_epoch.max(scanned.stored.fence.0);
        (self.progress)(report.customers);
        Ok(())
    }

    /// Unsets values whose numbers the dictionary lacks: the next playbook would give those another meaning. Returns whether it did.
    fn unset_unknown_tags(&self, customer: &mut Customer) -> bool {
        let Some(dictionary) = &self.dictionary else { return false };
        let unknown = customer.tags.iter().filter(|tag| match tag.value {
            TagValue::Enum(value) => dictionary.enum_text(tag.number, value).is_none(),
            _ => dictionary.kind(tag.number).is_none(),
        });
        let derived = customer.derivations.tags().filter(|number| dictionary.kind(*number).is_none());
        let numbers: Vec<_> = unknown.map(|tag| tag.number).chain(derived).collect();
        for number in &numbers {
            customer.tags.remove(*number, Timestamp::MAX);
            customer.derivations.remove(*number);
        }
        !numbers.is_empty()
    }

    fn count_unreadable(&self, id: &str) {
        let mut report = self.report.lock();
        report.unreadable += 1;
        if report.unreadable_ids.len() < IDS_LISTED_MAX {
            report.unreadable_ids.push(id.to_owned());
        }
    }
}
