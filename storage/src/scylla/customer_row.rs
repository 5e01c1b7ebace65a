//! A customer's row in a response to a load or a scan. It borrows its cells, which are most of the response.

use super::rows::Rows;
use super::statements::SLOTS;
use super::write_timestamp::WriteTimestamp;
use super::{cell, outcome};
use crate::{StoreError, StoredCustomer};
use scylla::deserialize::row::ColumnIterator;

pub(super) struct CustomerRow<'a> {
    pub id: &'a str,
    /// `None` in a row that is left over from an uncommitted write.
    pub state: Option<&'a [u8]>,
    pub deltas: [Option<&'a [u8]>; SLOTS],
}

impl<'a> CustomerRow<'a> {
    pub fn all(rows: &'a Rows) -> Result<Vec<Self>, StoreError> {
        let rows = rows.rows::<ColumnIterator<'a, 'a>>().map_err(|error| outcome::decode_error(&error))?;
        rows.map(|row| Self::parse(row.map_err(|error| outcome::decode_error(&error))?)).collect()
    }

    pub fn last(rows: &'a Rows) -> Result<Option<Self>, StoreError> {
        let rows = rows.rows::<ColumnIterator<'a, 'a>>().map_err(|error| outcome::decode_error(&error))?;
        rows.last().map(|row| Self::parse(row.map_err(|error| outcome::decode_error(&error))?)).transpose()
    }

    pub fn assemble(&self) -> Result<Option<(StoredCustomer, WriteTimestamp)>, StoreError> {
        self.state.map(|state| cell::assemble(state, &self.deltas)).transpose()
    }

    fn parse(columns: ColumnIterator<'a, 'a>) -> Result<Self, StoreError> {
        let mut cells = [None; 2 + SLOTS];
        for (cell, column) in cells.iter_mut().zip(columns) {
            let column = column.map_err(|error| outcome::decode_error(&error))?;
            *cell = column.slice.map(|slice| slice.as_slice());
        }

        let [id, state, deltas @ ..] = cells;
        let id = id.and_then(|id| str::from_utf8(id).ok());
        let id = id.ok_or_else(|| outcome::decode_error(&"a customer without an id"))?;
        Ok(CustomerRow { id, state, deltas })
    }
}
