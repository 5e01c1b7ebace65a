//! Writes the index of list audiences: one plain row for each member, in the order in which the store scans customers.
//!
//! The turn that gives a customer a list's tag writes the row before its save, so no member is missing, whether an import, a merge or a
//! split added it. Readers load the customer, so an extra row is harmless. An erasure finds the rows by their references.

use crate::serving::call::CustomerCall;
use crate::serving::error::TurnError;
use crate::serving::shard::Shard;
use crate::serving::shard::turn::{as_not_applied, to_turn_error, with_store_timeout};
use engine::state::Customer;
use engine::state::snapshot::Snapshot;
use engine::turn::Command;
use engine::turn::entry::StoredEntry;
use playbook::audiences::TAG_PREFIX;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::IdentityStep;
use playbook::base::timestamp::DAY_MS;
use playbook::{Dictionary, TagNumber};
use std::panic::{AssertUnwindSafe, catch_unwind};
use storage::row_store::reference_key;
use storage::{CustomerKey, Row, RowRange, Store, StoreError, customer_partition};

pub const PARTITION_PREFIX: &str = "list/";
/// How long the row of a former member remains. A campaign that has evaluated the customer may read its page again for this long.
pub const FORMER_MEMBER_MS: i64 = 2 * DAY_MS;

/// The high byte of a token. A bucket stays below 100,000 rows for a list of 25 million.
pub fn bucket(token: i64) -> u8 {
    to_unsigned(token).to_be_bytes()[0]
}

pub fn partition(list: TagNumber, bucket: u8) -> String {
    format!("{PARTITION_PREFIX}{}/{bucket}", list.0)
}

/// The start of the keys with this token. Keys sort like their tokens.
pub fn key_prefix(token: i64) -> String {
    format!("{:016x}", to_unsigned(token))
}

/// The inverse of [`key_prefix`].
pub fn parse_token(key: &str) -> Option<i64> {
    Some(u64::from_str_radix(key.get(..16)?, 16).ok()? as i64 ^ i64::MIN)
}

/// The lists whose tags a customer has, including those that it is only staged for, and those that the playbook no longer declares. A tag
/// that is newer than the dictionary may be a list's.
pub fn lists_of(customer: &Customer, dictionary: &Dictionary) -> Vec<TagNumber> {
    let may_be_list = |tag: &TagNumber| dictionary.id(*tag).is_none_or(|id| id.starts_with(TAG_PREFIX));
    customer.tags.iter().map(|entry| entry.number).filter(may_be_list).collect()
}

/// Indexes a customer under these lists.
///
/// # Errors
/// The store failed. Safe to repeat.
pub async fn add(
    store: &dyn Store,
    customer: &CustomerId,
    lists: &[TagNumber],
    now_ms: i64,
) -> Result<(), StoreError> {
    let rows = write_references(store, customer, lists, now_ms).await?;
    if rows.is_empty() { Ok(()) } else { store.write_rows(rows, now_ms).await }
}

/// Whether a command can add or remove a list's tag. The excepted steps make up an import of aliases.
pub(super) fn may_change_lists(command: &Command) -> bool {
    match command {
        Command::SetMembership(_) => true,
        Command::Identity(step) => !matches!(
            **step,
            IdentityStep::ImportAlias { .. } | IdentityStep::BecomeAlias(_) | IdentityStep::ConfirmAlias(_)
        ),
        _ => false,
    }
}

impl Shard {
    /// Indexes the lists that a turn adds. Returns the rows of those that it removes, for [`Shard::expire_list_rows`].
    pub(super) async fn index_lists(
        &self,
        call: &CustomerCall,
        before: Option<&Snapshot>,
        after: &Snapshot,
    ) -> Result<Vec<Row>, TurnError> {
        let active = self.shared.playbook.current();
        let lists = |snapshot: &Snapshot| match StoredEntry::open(&call.customer, snapshot) {
            StoredEntry::Customer(customer) => lists_of(&customer, &active.playbook.dictionary),
            StoredEntry::Alias(_) => Vec::new(),
        };
        let read_lists = |snapshot: &Snapshot| {
            catch_unwind(AssertUnwindSafe(|| lists(snapshot))).map_err(|_| self.explain_panic(call, snapshot))
        };
        let before = before.map(read_lists).transpose()?.unwrap_or_default();
        let after = read_lists(after)?;
        let joined = Vec::from_iter(after.iter().copied().filter(|list| !before.contains(list)));
        let left = Vec::from_iter(before.iter().copied().filter(|list| !after.contains(list)));

        let store = self.shared.store_for(call.priority);
        let now_ms = (self.shared.clock)().ms();
        let write = async {
            add(store, &call.customer, &joined, now_ms).await?;
            write_references(store, &call.customer, &left, now_ms).await
        };
        match with_store_timeout(call.deadline, write).await {
            Some(result) => result.map_err(|error| as_not_applied(to_turn_error(error, self.id.0))),
            None => Err(TurnError::Unavailable("indexing a list's member took too long".to_owned())),
        }
    }

    /// Call it only once the save is known to count. The rows got their versions before it, so a late write cannot undo a later join.
    pub(super) async fn expire_list_rows(&self, call: &CustomerCall, mut rows: Vec<Row>) {
        let now_ms = (self.shared.clock)().ms();
        for row in &mut rows {
            row.expires_at_ms = Some(now_ms + FORMER_MEMBER_MS);
        }
        let write = self.shared.store_for(call.priority).write_rows(rows, now_ms);
        if with_store_timeout(call.deadline, write).await != Some(Ok(())) {
            tracing::debug!(shard = self.id.0, "a former member stays in the index of a list");
        }
    }
}

/// Writes the references to a customer's rows, and returns those rows. A reference outlives its row and holds its highest version, so the
/// next one is higher whatever the clocks say.
async fn write_references(
    store: &dyn Store,
    customer: &CustomerId,
    lists: &[TagNumber],
    now_ms: i64,
) -> Result<Vec<Row>, StoreError> {
    if lists.is_empty() {
        return Ok(Vec::new());
    }
    let hash = customer.hash64();
    let token = store.scan_token(&CustomerKey { hash, id: customer.to_arc() })?;
    // The id is only in the value, since a key outlasts an erasure as a tombstone. The suffix separates equal tokens.
    let key = format!("{}{:04x}", key_prefix(token), hash as u16);
    let own_partition = customer_partition(customer.as_str());
    let mut references = Vec::new();
    let mut rows = Vec::new();
    for list in lists {
        let partition = partition(*list, bucket(token));
        let reference = reference_key(&partition, &key);
        let stored = store.rows(RowRange::single(&own_partition, &reference), now_ms).await?.pop();
        // An erasure deletes at the reference's version plus one.
        let version = now_ms.saturating_mul(1_000).max(stored.map_or(0, |row| row.version) + 2);
        let row = |partition, key, value| Row { partition, key, version, value, expires_at_ms: None };
        references.push(row(own_partition.clone(), reference, vec![1]));
        rows.push(row(partition, key.clone(), customer.as_str().into()));
    }
    store.write_rows(references, now_ms).await?;
    Ok(rows)
}

fn to_unsigned(token: i64) -> u64 {
    (token ^ i64::MIN) as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_and_buckets_sort_like_tokens() {
        let tokens = [i64::MIN, -(1 << 56), -1, 0, 1, 1 << 56, i64::MAX];
        assert!(tokens.map(key_prefix).is_sorted());
        assert_eq!(tokens.map(bucket), [0, 127, 127, 128, 128, 129, 255]);
        assert_eq!(tokens.map(|token| parse_token(&key_prefix(token))), tokens.map(Some));
    }
}
