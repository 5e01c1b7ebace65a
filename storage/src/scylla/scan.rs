//! Pages through customers in token order, for scans and transfers only.
//!
//! Two ids with the same token would be seen as one, which is very unlikely with 64 bits.

use super::customer_store::{blobs, customer_from_cells};
use super::write_timestamp::WriteTimestamp;
use super::{Scylla, cell, outcome};
use crate::{CustomerPage, ScanCursor, StoreError, StoredCustomer, TokenRange};
use scylla::response::{PagingState, PagingStateResponse};
use scylla::value::{CqlValue, Row};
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

/// Called with each customer's id and cells.
type Visitor<'a> = &'a mut (dyn FnMut(&str, &[Option<CqlValue>]) -> Result<(), StoreError> + Send);

impl Scylla {
    /// Scans one page, tolerating corrupt customers, which are returned as `Err(id)`.
    pub async fn scan_restored(
        &self,
        tokens: TokenRange,
    ) -> Result<(Vec<Result<ScannedCustomer, Arc<str>>>, Option<ScanCursor>), StoreError> {
        let mut customers = Vec::new();
        let visit: Visitor<'_> = &mut |id, cells| {
            if let [Some(state), changes @ ..] = &blobs(cells)[..] {
                let assembled = cell::assemble(state, changes).ok();
                let id = Arc::<str>::from(id);
                let is_rolled_back = assembled.is_none();
                customers.push(match assembled.or_else(|| cell::roll_back(state, changes)) {
                    Some((stored, timestamp)) => {
                        Ok(ScannedCustomer { id, stored, is_rolled_back, timestamp })
                    }
                    None => Err(id),
                });
            }
            Ok(())
        };
        let next = self.visit_page(tokens, ROWS_PER_RESPONSE as usize, visit).await?;
        Ok((customers, next))
    }

    pub(super) async fn scan_page(
        &self,
        tokens: TokenRange,
        rows_max: usize,
    ) -> Result<CustomerPage, StoreError> {
        let mut customers = Vec::new();
        let visit: Visitor<'_> = &mut |id, cells| {
            customers.extend(customer_from_cells(cells)?.map(|(stored, _)| (Arc::<str>::from(id), stored)));
            Ok(())
        };
        let next = self.visit_page(tokens, rows_max, visit).await?;
        Ok(CustomerPage { customers, next })
    }

    async fn visit_page(
        &self,
        tokens: TokenRange,
        rows_max: usize,
        visit: Visitor<'_>,
    ) -> Result<Option<ScanCursor>, StoreError> {
        let limit = i32::try_from(rows_max.max(1)).unwrap_or(i32::MAX);
        // No row has the smallest token, and servers read it as the wrap-around of the ring.
        let values = ((*tokens.start()).max(i64::MIN + 1), *tokens.end(), limit);
        let mut count = 0;
        let mut bytes = 0;
        let mut last = String::new();
        let mut paging = PagingState::start();
        let has_more = loop {
            let (response, paging_response) =
                self.client.read_page(&self.statements.scan, &values, paging).await?;
            bytes += response.rows_bytes_size();
            for row in response.rows::<Row>().map_err(|error| outcome::decode_error(&error))? {
                let row = row.map_err(|error| outcome::decode_error(&error))?;
                let (Some(Some(CqlValue::Text(id))), cells) = (row.columns.first(), &row.columns[1..]) else {
                    return Err(outcome::decode_error(&"a customer without an id"));
                };
                count += 1;
                last.clone_from(id);
                visit(id, cells)?;
            }
            match paging_response {
                _ if count == limit => break true,
                PagingStateResponse::NoMorePages => break false,
                PagingStateResponse::HasMorePages { .. } if bytes >= PAGE_BYTES_MAX => break true,
                PagingStateResponse::HasMorePages { state } => paging = state,
            }
        };
        let next = has_more.then(|| self.token(&last)).transpose()?;
        Ok(next.map(|token| ScanCursor(token.to_string())))
    }

    pub(super) fn token(&self, id: &str) -> Result<i64, StoreError> {
        let token =
            self.statements.load.calculate_token(&(id,)).map_err(|error| outcome::decode_error(&error))?;
        token.map(|token| token.value()).ok_or_else(|| outcome::decode_error(&"a statement without a token"))
    }
}
