//! Pages through customers in token order, for scans and transfers only.
//!
//! Two ids with the same token would be seen as one, which is very unlikely with 64 bits.

use super::customer_row::CustomerRow;
use super::rows::Rows;
use super::write_timestamp::WriteTimestamp;
use super::{Scylla, cell, outcome};
use crate::{RawCustomerPage, ScanCursor, StoreError, StoredCustomer, TokenRange};
use scylla::response::{PagingState, PagingStateResponse};
use std::sync::Arc;

/// Rows of one response. At the limit of 1 MiB for a customer this stays below the frame size of Cassandra; ScyllaDB also cuts
/// responses by size.
pub(super) const ROWS_PER_RESPONSE: i32 = 200;
/// A page ends early once it reaches this size.
const PAGE_BYTES_MAX: usize = 16 << 20;

/// A customer of a restored keyspace.
pub struct ScannedCustomer {
    pub id: Arc<str>,
    pub stored: StoredCustomer,
    /// Set if a delta is missing and `stored` is the state before it. Nodes cannot load the customer until it is rewritten.
    pub is_rolled_back: bool,
    pub(super) timestamp: WriteTimestamp,
}

impl Scylla {
    /// Scans one page, tolerating corrupt customers, which are returned as `Err(id)`.
    pub async fn scan_restored(
        &self,
        tokens: TokenRange,
    ) -> Result<(Vec<Result<ScannedCustomer, Arc<str>>>, Option<ScanCursor>), StoreError> {
        let (rows, next) = self.read_customer_rows(tokens, ROWS_PER_RESPONSE as usize).await?;
        let scanned = |row: CustomerRow<'_>| {
            let state = row.state?;
            let assembled = cell::assemble(state, &row.deltas).ok();
            let id = Arc::<str>::from(row.id);
            let is_rolled_back = assembled.is_none();
            Some(match assembled.or_else(|| cell::roll_back(state, &row.deltas)) {
                Some((stored, timestamp)) => Ok(ScannedCustomer { id, stored, is_rolled_back, timestamp }),
                None => Err(id),
            })
        };
        Ok((CustomerRow::all(&rows)?.into_iter().filter_map(scanned).collect(), next))
    }

    pub(super) async fn scan_page(
        &self,
        tokens: TokenRange,
        rows_max: usize,
    ) -> Result<RawCustomerPage, StoreError> {
        // All scans of a node call from one thread, and finding a page's last row takes a pass over it.
        let store = self.clone();
        let read = async move { store.read_customer_rows(tokens, rows_max).await };
        let (rows, next) = self.client.threads.run(read).await??;

        let assemble = move || {
            let mut customers = Vec::new();
            for row in CustomerRow::all(&rows)? {
                customers.extend(row.assemble()?.map(|(stored, _)| (row.id.into(), stored)));
            }
            Ok(customers)
        };
        Ok(RawCustomerPage { customers: Box::new(assemble), next })
    }

    async fn read_customer_rows(
        &self,
        tokens: TokenRange,
        rows_max: usize,
    ) -> Result<(Rows, Option<ScanCursor>), StoreError> {
        let client = self.client.for_bulk();
        let limit = i32::try_from(rows_max.max(1)).unwrap_or(i32::MAX);
        // No row has the smallest token, and servers read it as the wrap-around of the ring.
        let values = ((*tokens.start()).max(i64::MIN + 1), *tokens.end(), limit);

        let (page, mut paging) =
            client.read_page(&self.statements.scan, &values, PagingState::start()).await?;
        let mut bytes = page.rows_bytes_size();
        let mut rows = Rows::new(page);
        let has_more = loop {
            let state = match paging {
                _ if rows.rows_num() == limit as usize => break true,
                PagingStateResponse::NoMorePages => break false,
                PagingStateResponse::HasMorePages { .. } if bytes >= PAGE_BYTES_MAX => break true,
                PagingStateResponse::HasMorePages { state } => state,
            };
            let (page, next) = client.read_page(&self.statements.scan, &values, state).await?;
            bytes += page.rows_bytes_size();
            rows.push(page);
            paging = next;
        };

        let last = CustomerRow::last(&rows)?.filter(|_| has_more);
        let next = last.map(|last| self.token(last.id)).transpose()?;
        Ok((rows, next.map(|token| ScanCursor(token.to_string()))))
    }

    pub(super) fn token(&self, id: &str) -> Result<i64, StoreError> {
        let token =
            self.statements.load.calculate_token(&(id,)).map_err(|error| outcome::decode_error(&error))?;
        token.map(|token| token.value()).ok_or_else(|| outcome::decode_error(&"a statement without a token"))
    }
}
