//! Reads only the members of list audiences, through their [index](list_index).
//!
//! The index has the store's order and cursors, so a scan can switch between the two at any page. It is used once it is known to be
//! complete, which it is not after an upgrade, a restore, or a copy from another kind of store.

use crate::Core;
use actors::serving::shard::list_index::{self, FORMER_MEMBER_MS};
use futures_util::future::try_join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use node_api::scan::ListFilter;
use node_runtime::store::kv::{Document, unreadable};
use playbook::base::customer_id::CustomerId;
use playbook::rules::expr::Expr;
use playbook::{Rule, TagNumber};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use storage::{CustomerKey, CustomerPage, RowRange, ScanCursor, Store, StoreError, TokenRange};

/// Beyond this many lists, their indexes take more requests than reading all customers of a small base.
const LISTS_MAX: usize = 64;
/// Concurrent store requests per page.
const READ_CONCURRENCY: usize = 32;

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct IndexState {
    /// The [`store_fingerprint`] under which the rows were written.
    pub store: i64,
    /// Identifies the backfill that may complete the index.
    pub backfill: u32,
    pub is_complete: bool,
}

/// The record of the index. Without one, the index is incomplete.
pub fn state(store: &dyn Store) -> Document<'_, IndexState> {
    Document::new(store, "list index")
}

/// The number of a list's last committed load. A list that only had members added has none.
pub fn committed_load<'a>(core: &'a Core, audience: &str) -> Document<'a, i64> {
    Document::new(&*core.store, &format!("committed audience {audience}"))
}

/// Differs between stores that scan in different orders.
pub fn store_fingerprint(store: &dyn Store) -> Result<i64, StoreError> {
    store.scan_token(&CustomerKey { hash: 0, id: "fingerprint".into() })
}

/// Lists that together contain every customer for whom the rule can be true. Empty if there are none.
pub fn required_by(rule: Option<&Rule>) -> Vec<TagNumber> {
    rule.and_then(Rule::rest).and_then(covering_lists).unwrap_or_default()
}

fn covering_lists(condition: &Expr) -> Option<Vec<TagNumber>> {
    match condition {
        Expr::InListAudience(list) => Some(vec![*list]),
        Expr::All(parts) => parts.iter().filter_map(covering_lists).min_by_key(Vec::len),
        Expr::Any(parts) => Some(parts.iter().map(covering_lists).collect::<Option<Vec<_>>>()?.concat()),
        _ => None,
    }
}

/// A filter for today's members of these lists. It is empty if the index can't be used.
pub async fn members_filter(core: &Core, lists: Vec<TagNumber>) -> Result<ListFilter, StoreError> {
    let filter = ListFilter { lists, since_ms: (core.clock)().ms() };
    Ok(if is_usable(core, &filter).await? { filter } else { ListFilter::default() })
}

/// Whether a page can be read through the index.
pub(super) async fn is_usable(core: &Core, filter: &ListFilter) -> Result<bool, StoreError> {
    if !(1..=LISTS_MAX).contains(&filter.lists.len()) {
        return Ok(false);
    }
    let fingerprint = store_fingerprint(&*core.store)?;
    Ok(state(&*core.store).peek().await?.is_some_and(|state| state.is_complete && state.store == fingerprint))
}

/// Like [`scan`](storage::CustomerStore::scan), but skips most customers who are on none of the filter's lists.
pub(super) async fn read(
    core: &Core,
    filter: &ListFilter,
    tokens: TokenRange,
    rows_max: usize,
) -> Result<CustomerPage, StoreError> {
    let bulk_store = core.store.for_bulk();
    let store = bulk_store.as_deref().unwrap_or(&*core.store);
    let entries = read_entries(store, filter, tokens, rows_max).await?;
    let last = entries.last().filter(|_| entries.len() == rows_max);
    let next = last.map(|(token, _)| ScanCursor::from(token.to_string()));
    let loads = entries.into_iter().map(|(token, id)| async move {
        let key = CustomerKey { hash: id.hash64(), id: id.to_arc() };
        // The customer has another row at its token in this store.
        if store.scan_token(&key)? != token {
            return Ok::<_, StoreError>(None);
        }
        Ok(store.load(&key).await?.map(|stored| (key.id, stored)))
    });
    let loaded: Vec<_> = stream::iter(loads).buffered(READ_CONCURRENCY).try_collect().await?;
    Ok(CustomerPage { customers: loaded.into_iter().flatten().collect(), next })
}

/// The first `limit` tokens and ids in the union of the lists.
async fn read_entries(
    store: &dyn Store,
    filter: &ListFilter,
    tokens: TokenRange,
    limit: usize,
) -> Result<Vec<(i64, CustomerId)>, StoreError> {
    let from = list_index::key_prefix(*tokens.start());
    let to = format!("{}~", list_index::key_prefix(*tokens.end()));
    // The rows of those who had left by `since_ms` count as expired at this time.
    let read_at_ms = filter.since_ms + FORMER_MEMBER_MS;
    let mut buckets = list_index::bucket(*tokens.start())..=list_index::bucket(*tokens.end());
    let mut rows = BTreeMap::new();
    // One bucket may fill the page, so concurrency starts at 1 and grows while the page has room.
    let mut concurrency = 1;
    while rows.len() < limit && !buckets.is_empty() {
        let mut partitions = Vec::new();
        for bucket in buckets.by_ref().take(concurrency) {
            partitions.extend(filter.lists.iter().map(|list| list_index::partition(*list, bucket)));
        }
        let reads = partitions.iter().map(|partition| {
            store.rows(RowRange { from: &from, to: Some(&to), limit, ..RowRange::all(partition) }, read_at_ms)
        });
        rows.extend(try_join_all(reads).await?.into_iter().flatten().map(|row| (row.key, row.value)));
        concurrency = (concurrency * 2).min(READ_CONCURRENCY.div_ceil(filter.lists.len()));
    }
    let parse = |(key, value): (String, Vec<u8>)| {
        let id = std::str::from_utf8(&value).ok().and_then(CustomerId::new);
        list_index::parse_token(&key)
            .zip(id)
            .ok_or_else(|| unreadable(&key, "it is no entry of a list's index"))
    };
    rows.into_iter().take(limit).map(parse).collect()
}
