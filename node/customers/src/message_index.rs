//! Finds the customers with waiting or unsent messages without a scan. An index only yields candidates; the stored customer is
//! authoritative.
//!
//! A customer with a waiting message has a timer, so the timer table serves as that index and costs a message no further write.
//! Unsent messages have an [index of their own](unsent_index). Earlier releases wrote none, so one scan fills it.

use actors::serving::shard::unsent_index;
use engine::state::Customer;
use futures_util::future::try_join_all;
use node_api::cursor::{read_row_cursor, write_row_cursor};
use node_api::job::ScanState;
use node_api::limits::FieldError;
use node_api::scan::{ScanPage, parse_part_page};
use node_runtime::jobs::{Job, JobResult};
use node_web::Core;
use node_web::error::Problem;
use node_web::personal_rows::deletion;
use node_web::scan::{
    self, NewScan, Scan, ScanCounters, ScanKind, ScanPart, ScanStart, decode_customer, scan_page,
};
use playbook::base::customer_id::CustomerId;
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use storage::{BULK_TIMERS_OFFSET, CustomerKey, PARKED_OFFSET, Row, RowRange, StoreError};

pub(crate) const BACKFILL: ScanKind = ScanKind {
    name: "unsent_index",
    // Its writes are idempotent.
    is_read_only: true,
    run: |core, part| Box::pin(backfill(core, part)),
    on_end: Some(|core, scan| Box::pin(end_backfill(core, scan))),
};

/// The record that marks the index of unsent messages as complete.
const BACKFILL_DONE_KEY: &str = "unsent index";
/// Distinguishes index cursors from scan cursors, which are numbers.
const CURSOR_PREFIX: &str = "i";
/// Concurrent store requests per page.
const READ_CONCURRENCY: usize = 32;
/// A page ends after this many buckets, even if they were empty.
const BUCKETS_PER_PAGE: usize = 1_024;
/// Customers in a page of the backfill.
const BACKFILL_ROWS: usize = 200;

/// An index has buckets, which are shards for timers. A bucket is read in the order of its customers' hashes.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Index {
    Timers,
    Unsent,
}

/// A bucket, and the last hash that was read in it.
type Position = (u32, u64);

pub(crate) struct IndexPage {
    index: Index,
    after: Option<Position>,
    /// The equivalent scan page, for a listing that started before the index was complete.
    scan: ScanPage,
}

impl IndexPage {
    pub fn new(index: Index, limit: Option<i64>, cursor: Option<&String>) -> Result<IndexPage, FieldError> {
        let position = |cursor: &str| {
            let (bucket, hash) = read_row_cursor(cursor.strip_prefix(CURSOR_PREFIX)?).ok()?;
            Some((u32::try_from(bucket).ok()?, hash.parse().ok()?))
        };
        let after = cursor.and_then(|cursor| position(cursor));
        Ok(IndexPage {
            index,
            after,
            scan: parse_part_page(limit, cursor.filter(|_| after.is_none()), None, None)?,
        })
    }

    /// Like [`scan_page`], but reads only the customers in the index.
    pub async fn read<T: Send + 'static>(
        self,
        core: &Core,
        map: impl Fn(Customer) -> Option<T> + Send + Sync + 'static,
    ) -> Result<(Vec<T>, usize, Option<String>), Problem> {
        let may_be_incomplete = self.index == Index::Unsent && self.after.is_none();
        if self.scan.after.is_some() || may_be_incomplete && !is_backfilled(core).await? {
            return scan_page(core, self.scan, map).await;
        }
        let (ids, next) = self.index.candidates(core, self.after, self.scan.rows_max).await?;
        let mut stored = Vec::new();
        for ids in ids.chunks(READ_CONCURRENCY) {
            let keys: Vec<_> =
                ids.iter().map(|id| CustomerKey { hash: id.hash64(), id: id.to_arc() }).collect();
            stored.extend(try_join_all(keys.iter().map(|key| core.store.load(key))).await?);
        }
        let scanned = ids.len();
        let matches = core.blocking_pool.run(move || {
            let decode = |(id, stored): (&CustomerId, Option<_>)| decode_customer(id.as_str(), &stored?);
            ids.iter().zip(stored).filter_map(decode).filter_map(map).collect()
        });
        let cursor = |(bucket, hash): Position| write_row_cursor(bucket.into(), &hash.to_string());
        Ok((matches.await?, scanned, next.map(|next| format!("{CURSOR_PREFIX}{}", cursor(next)))))
    }
}

impl Index {
    /// The next candidates, and the position to resume from unless this is the last page.
    async fn candidates(
        self,
        core: &Core,
        after: Option<Position>,
        limit: usize,
    ) -> Result<(Vec<CustomerId>, Option<Position>), StoreError> {
        let resumed = after.map(|(bucket, _)| bucket);
        let later_buckets = match self {
            Index::Timers => core.store.due_shards(resumed, BUCKETS_PER_PAGE).await?,
            Index::Unsent => {
                (0..unsent_index::BUCKET_COUNT).filter(|bucket| Some(*bucket) > resumed).collect()
            }
        };
        let last = later_buckets
            .last()
            .filter(|_| later_buckets.len() == BUCKETS_PER_PAGE)
            .map(|bucket| (*bucket, u64::MAX));
        let resumed = after.into_iter().filter_map(|(bucket, hash)| Some((bucket, hash.checked_add(1)?)));
        let mut starts = resumed.chain(later_buckets.into_iter().map(|bucket| (bucket, 0))).peekable();
        // One bucket may fill the page, so concurrency starts at 1 and grows while the page has room.
        let mut ids = Vec::new();
        let mut concurrency = 1;
        while starts.peek().is_some() {
            let group: Vec<Position> = starts.by_ref().take(concurrency).collect();
            let reads = group.iter().map(|start| self.read_bucket(core, *start, limit - ids.len()));
            let buckets = try_join_all(reads).await?;
            for ((bucket, _), customers) in group.into_iter().zip(buckets) {
                for (hash, id) in customers {
                    ids.push(id);
                    if ids.len() == limit {
                        return Ok((ids, Some((bucket, hash))));
                    }
                }
            }
            concurrency = (concurrency * 2).min(READ_CONCURRENCY);
        }
        Ok((ids, last))
    }

    /// The distinct customers of a bucket, starting at a hash. Returns at least `limit` if that many exist.
    async fn read_bucket(
        self,
        core: &Core,
        (bucket, from): Position,
        limit: usize,
    ) -> Result<BTreeMap<u64, CustomerId>, StoreError> {
        let ids: Vec<CustomerId> = match self {
            // A parked message also has a timer.
            Index::Timers if bucket >= PARKED_OFFSET => Vec::new(),
            Index::Timers => {
                let mut rows = core.store.peek_due(bucket).await?;
                // A customer with rows in both classes is listed with the service timers.
                if let Some(shard) = bucket.checked_sub(BULK_TIMERS_OFFSET) {
                    let listed: HashSet<_> =
                        core.store.peek_due(shard).await?.into_iter().map(|row| row.customer).collect();
                    rows.retain(|row| !listed.contains(&row.customer));
                }
                rows.iter().filter_map(|row| CustomerId::new(&row.customer)).collect()
            }
            Index::Unsent => {
                let partition = unsent_index::partition(bucket);
                let from = format!("{from:016x}");
                let range = RowRange { from: &from, limit, ..RowRange::all(&partition) };
                let rows = core.store.rows(range, (core.clock)().ms()).await?;
                rows.iter().filter_map(|row| CustomerId::new(std::str::from_utf8(&row.value).ok()?)).collect()
            }
        };
        Ok(ids.into_iter().map(|id| (id.hash64(), id)).filter(|(hash, _)| *hash >= from).collect())
    }
}

/// Removes these ids from the index of unsent messages.
pub(crate) async fn erase(core: &Core, ids: &[CustomerId]) -> Result<(), Problem> {
    let now_ms = (core.clock)().ms();
    for id in ids {
        let Row { partition, key, .. } = unsent_index::row(id, now_ms);
        // Reading at time 0 also finds a row that has expired but is not purged yet.
        if let Some(row) = core.store.rows(RowRange::single(&partition, &key), 0).await?.pop() {
            core.store.write_rows(vec![deletion(row)], now_ms).await?;
        }
    }
    Ok(())
}

/// Starts the backfill, unless it is done or there are no customers yet.
pub(crate) fn start_job(core: &Arc<Core>) {
    core.singleton(Job::continuous("unsent_index"), async |core, _| {
        if is_backfilled(core).await? {
            return Ok(());
        }
        let first = core.store.scan_all(None, 1).await?;
        if first.customers.is_empty() && first.next.is_none() {
            core.store.compare_and_set(BACKFILL_DONE_KEY, None, "done").await?;
        } else if !scan::running(core).await?.iter().any(|scan| scan.kind == BACKFILL.name) {
            // A new id, since an earlier one may have been cancelled.
            let id = format!("unsent-index-{:x}", (core.clock)().ms());
            let params = serde_json::Value::Null;
            scan::start(core, NewScan { id: &id, kind: BACKFILL.name, params, start: ScanStart::Beginning })
                .await?;
        }
        Ok(())
    });
}

async fn backfill(core: &Core, part: &mut ScanPart) -> JobResult {
    let with_unsent =
        |customer: Customer| CustomerId::new(customer.id()).filter(|_| !customer.outbox.unsent().is_empty());
    while let Some(page) = part.read(BACKFILL_ROWS, with_unsent).await? {
        if !page.items.is_empty() {
            let now_ms = (core.clock)().ms();
            let rows = page.items.iter().map(|id| unsent_index::row(id, now_ms)).collect();
            core.store.write_rows(rows, now_ms).await?;
        }
        part.commit(page.end, &ScanCounters::new()).await?;
    }
    Ok(())
}

async fn end_backfill(core: &Core, scan: &Scan) -> JobResult {
    if scan.state == ScanState::Complete {
        core.store.compare_and_set(BACKFILL_DONE_KEY, None, "done").await?;
    }
    Ok(())
}

async fn is_backfilled(core: &Core) -> Result<bool, StoreError> {
    Ok(core.store.peek_record(BACKFILL_DONE_KEY).await?.is_some())
}
