//! The rows of a read, over all of its pages.

use scylla::deserialize::result::TypedRowIterator;
use scylla::deserialize::row::DeserializeRow;
use scylla::errors::{FirstRowError, MaybeFirstRowError, RowsError};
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

    pub fn maybe_first_row<'a, R: DeserializeRow<'a, 'a>>(&'a self) -> Result<Option<R>, MaybeFirstRowError> {
        self.0[0].maybe_first_row()
    }

    pub fn first_row<'a, R: DeserializeRow<'a, 'a>>(&'a self) -> Result<R, FirstRowError> {
        self.0[0].first_row()
    }
}
