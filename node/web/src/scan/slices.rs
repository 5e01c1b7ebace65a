//! Reads a page of customers in slices. Each holds a slot of the [throttle](super::throttle) from its read until it has been processed.

use super::throttle::Slot;
use super::{lists, throttled};
use crate::Core;
use crate::error::Problem;
use actix_web::web;
use node_api::scan::ScanPage;
use std::sync::Arc;
use storage::{RawCustomerPage, RawCustomers, ScanCursor, StoreError, StoredCustomer};

pub(super) struct SliceReader<'a> {
    core: &'a Core,
    /// What is left of the page.
    rest: ScanPage,
    uses_index: bool,
}

pub(super) struct Slice {
    customers: RawCustomers,
    slot: Slot,
}

impl<'a> SliceReader<'a> {
    pub async fn open(core: &'a Core, page: ScanPage) -> Result<Self, StoreError> {
        Ok(SliceReader { core, uses_index: lists::is_usable(core, &page.filter).await?, rest: page })
    }

    /// `None` at the end of the page.
    pub async fn read(&mut self) -> Result<Option<Slice>, StoreError> {
        let core = self.core;
        let rows = self.rest.rows_max.min(core.read_throttle.slice_rows());
        if rows == 0 {
            return Ok(None);
        }
        let after = self.rest.after.take();
        let Some(tokens) = ScanCursor::remaining(self.rest.tokens.clone(), after.as_ref())? else {
            self.rest.rows_max = 0;
            return Ok(None);
        };

        let slot = core.read_throttle.take_slot().await;
        let RawCustomerPage { customers, next } = if self.uses_index {
            lists::read(core, &self.rest.filter, tokens, rows).await?.into()
        } else {
            core.store.scan_raw(tokens, rows).await?
        };
        self.rest.rows_max = if next.is_some() { self.rest.rows_max - rows } else { 0 };
        self.rest.after = next;
        Ok(Some(Slice { customers, slot }))
    }

    /// The cursor of the next page, once this one has been read.
    pub fn into_cursor(self) -> Option<ScanCursor> {
        self.rest.after
    }
}

impl Slice {
    /// Assembles the states and runs `work`, on a blocking thread.
    pub async fn process<R: Send + 'static>(
        self,
        core: &Core,
        work: impl FnOnce(&[(Arc<str>, StoredCustomer)]) -> R + Send + 'static,
    ) -> Result<R, Problem> {
        let Slice { customers, slot } = self;
        let assemble_and_work = move || customers().map(|customers| work(&customers));
        let result = throttled(core, async { web::block(assemble_and_work).await }).await;
        core.read_throttle.release(slot, core.router.live_call_total());
        Ok(result.map_err(|error| Problem::internal("internal", error.to_string()))??)
    }
}
