//! Pages through customers in token order, for scans and transfers only.
//!
//! Two ids with the same token would be seen as one, which is very unlikely with 64 bits.

use super::customer_store::customer_of;
use super::{Scylla, outcome};
use crate::{CustomerPage, ScanCursor, StoreError, TokenRange};
use scylla::response::{PagingState, PagingStateResponse};
use scylla::value::{CqlValue, Row};
use std::sync::Arc;

/// Rows of one response. At the limit of 1 MiB for a customer this stays below the frame size of Cassandra; ScyllaDB also cuts
/// responses by size.
pub(super) const ROWS_PER_RESPONSE: i32 = 200;
/// A page ends early once it holds so many bytes.
const PAGE_BYTES_MAX: usize = 16 << 20;

impl Scylla {
    pub(super) async fn scan_page(
        &self,
        tokens: TokenRange,
        rows_max: usize,
    ) -> Result<CustomerPage, StoreError> {
        let limit = i32::try_from(rows_max.max(1)).unwrap_or(i32::MAX);
        // No row has the smallest token, and servers read it as the wrap-around of the ring.
        let values = ((*tokens.start()).max(i64::MIN + 1), *tokens.end(), limit);
        let (mut customers, mut count, mut bytes, mut last) = (Vec::new(), 0, 0, String::new());
        let mut paging = PagingState::start();
        let has_more = loop {
            let (answer, more) = self.link.read_page(&self.statements.scan, values, paging).await?;
            bytes += answer.rows_bytes_size();
            for row in answer.rows::<Row>().map_err(|error| outcome::of_shape(&error))? {
                let row = row.map_err(|error| outcome::of_shape(&error))?;
                let (Some(Some(CqlValue::Text(id))), cells) = (row.columns.first(), &row.columns[1..]) else {
                    return Err(outcome::of_shape(&"a customer without an id"));
                };
                count += 1;
                last.clone_from(id);
                customers.extend(customer_of(cells)?.map(|(stored, _)| (Arc::from(id.as_str()), stored)));
            }
            match more {
                _ if count == limit => break true,
                PagingStateResponse::NoMorePages => break false,
                PagingStateResponse::HasMorePages { .. } if bytes >= PAGE_BYTES_MAX => break true,
                PagingStateResponse::HasMorePages { state } => paging = state,
            }
        };
        let next = has_more.then(|| self.token(&last)).transpose()?;
        Ok(CustomerPage { customers, next: next.map(|token| ScanCursor(token.to_string())) })
    }

    fn token(&self, id: &str) -> Result<i64, StoreError> {
        let token =
            self.statements.load.calculate_token(&(id,)).map_err(|error| outcome::of_shape(&error))?;
        token.map(|token| token.value()).ok_or_else(|| outcome::of_shape(&"a statement without a token"))
    }
}
