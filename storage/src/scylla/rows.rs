//! The rows of a read, over all of its pages.

use super::outcome;
use crate::StoreError;
use scylla::deserialize::result::TypedRowIterator;
use scylla::deserialize::row::DeserializeRow;
use scylla::errors::{FirstRowError, RowsError};
use scylla::response::query_result::QueryRowsResult;
use std::iter::Flatten;
use std::vec::IntoIter;

/// At least one page. The first is empty only if all are.
pub(super) struct Rows(Vec<QueryRowsResult>);

impl Rows {
    pub fn new(first_page: QueryRowsResult) -> Rows {
        Rows(vec![first_page])
    }

    pub fn push(&mut self, page: QueryRowsResult) {
        self.0.pop_if(|last| last.rows_num() == 0);
        self.0.push(page);
    }

    pub fn rows_num(&self) -> usize {
        self.0.iter().map(QueryRowsResult::rows_num).sum()
    }

    pub fn rows<'a, R: DeserializeRow<'a, 'a>>(
        &'a self,
    ) -> Result<Flatten<IntoIter<TypedRowIterator<'a, 'a, R>>>, RowsError> {
        let pages = self.0.iter().map(QueryRowsResult::rows::<R>).collect::<Result<Vec<_>, _>>()?;
        Ok(pages.into_iter().flatten())
    }

    pub fn decode_all<'a, R: DeserializeRow<'a, 'a>>(&'a self) -> Result<Vec<R>, StoreError> {
        self.decode_with(|row: R| row)
    }

    /// Decodes the columns of every row, and builds a value from them.
    pub fn decode_with<'a, R: DeserializeRow<'a, 'a>, T>(
        &'a self,
        build: impl Fn(R) -> T,
    ) -> Result<Vec<T>, StoreError> {
        let rows = self.rows::<R>().map_err(|error| outcome::decode_error(&error))?;
        rows.map(|row| row.map(&build).map_err(|error| outcome::decode_error(&error))).collect()
    }

    pub fn maybe_first_row<'a, R: DeserializeRow<'a, 'a>>(&'a self) -> Result<Option<R>, StoreError> {
        self.0[0].maybe_first_row().map_err(|error| outcome::decode_error(&error))
    }

    pub fn first_row<'a, R: DeserializeRow<'a, 'a>>(&'a self) -> Result<R, FirstRowError> {
        self.0[0].first_row()
    }
}
