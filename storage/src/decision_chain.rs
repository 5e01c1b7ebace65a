//! Decisions that are stored as differences from earlier ones.
//!
//! A chain is a few rows of one customer, close in time. The stored body of each is a [`ChainLink`] and a frame, which is opaque
//! here. Reads return a row with the frames of its chain up to it, so that callers see rows that stand alone. Any other
//! body is returned as it is.

use crate::delta::{put, take};
use crate::{CustomerKey, DecisionLog, DecisionRow, Page, StoreError};
use std::collections::BTreeMap;
use std::sync::Arc;

/// How long a store keeps a decision after it has expired, because a later one of its chain may need it: the 14 days that a
/// chain may span, and one for a late purge round.
pub const CHAIN_GRACE_MS: i64 = 15 * 86_400_000;

/// No MessagePack value begins with 0xc1, so no row of the first releases does.
const MARKER: [u8; 2] = [0xc1, 1];
/// Rows asked for at once when a chain is completed.
const ROWS_AT_ONCE: usize = 100;

/// Where a row stands in its chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ChainLink {
    /// The time of the chain's first row. No row of the chain is earlier than the one before it.
    pub chain_ms: i64,
    /// Distinguishes chains that begin at the same time.
    pub serial: u64,
    /// The row's position, from 0.
    pub index: u8,
}

impl ChainLink {
    /// The body to store for a row at `at_ms`.
    pub fn body(self, at_ms: i64, frame: &[u8]) -> Arc<[u8]> {
        let mut body = Vec::with_capacity(frame.len() + 16);
        body.extend(MARKER);
        for number in [at_ms.abs_diff(self.chain_ms), self.serial, self.index.into()] {
            put(&mut body, number);
        }
        body.extend_from_slice(frame);
        body.into()
    }

    /// The link and the frame of a stored row; `None` for one that stands alone.
    pub(crate) fn of(row: &DecisionRow) -> Option<(ChainLink, &[u8])> {
        let mut rest = row.body.strip_prefix(&MARKER)?;
        let chain_ms = row.at_ms.checked_sub_unsigned(take(&mut rest)?)?;
        let (serial, index) = (take(&mut rest)?, u8::try_from(take(&mut rest)?).ok()?);
        Some((ChainLink { chain_ms, serial, index }, rest))
    }
}

/// A page of decisions that stand alone. `page` must begin no earlier than the store's retention allows.
pub(crate) async fn read_page(
    log: &dyn DecisionLog,
    customer: &CustomerKey,
    page: Page,
) -> Result<Vec<DecisionRow>, StoreError> {
    let rows = log.stored_decisions(customer, page).await?;
    complete(log, customer, rows).await
}

/// Gives each of some stored rows the frames that it builds on.
///
/// A row whose chain has lost its first row is left out: it expired under a shorter retention than today's.
pub(crate) async fn complete(
    log: &dyn DecisionLog,
    customer: &CustomerKey,
    rows: Vec<DecisionRow>,
) -> Result<Vec<DecisionRow>, StoreError> {
    let frame = |row: &DecisionRow| ChainLink::of(row).map(|(link, frame)| (link, frame.to_vec()));
    let mut frames: BTreeMap<_, _> = rows.iter().filter_map(frame).collect();
    let mut ranges = Vec::new();
    for (link, at_ms) in rows.iter().filter_map(|row| Some((ChainLink::of(row)?.0, row.at_ms))) {
        if (0..link.index).any(|index| !frames.contains_key(&ChainLink { index, ..link })) {
            ranges.push((link.chain_ms, at_ms));
        }
    }
    let from_ms = ranges.iter().map(|(from_ms, _)| *from_ms).min();
    let to_ms = ranges.iter().map(|(_, at_ms)| at_ms.saturating_add(1)).max();
    let mut page = from_ms.zip(to_ms).map(|(from_ms, to_ms)| Page {
        from_ms,
        to_ms,
        after: None,
        rows_max: ROWS_AT_ONCE,
    });
    while let Some(asked) = page {
        let found = log.stored_decisions(customer, asked.clone()).await?;
        frames.extend(found.iter().filter_map(frame));
        let last = found.last().filter(|_| found.len() >= ROWS_AT_ONCE);
        page = last.map(|last| Page { after: Some((last.at_ms, last.decision_id.clone())), ..asked });
    }
    rows.into_iter().filter_map(|row| join(row, &frames).transpose()).collect()
}

fn join(row: DecisionRow, frames: &BTreeMap<ChainLink, Vec<u8>>) -> Result<Option<DecisionRow>, StoreError> {
    let Some((link, _)) = ChainLink::of(&row) else { return Ok(Some(row)) };
    let mut body = Vec::new();
    for index in 0..=link.index {
        match frames.get(&ChainLink { index, ..link }) {
            Some(frame) => body.extend_from_slice(frame),
            None if index == 0 => return Ok(None),
            None => {
                let id = &row.decision_id;
                return Err(StoreError::Corrupt(format!(
                    "decision {id} builds on an earlier one that is missing"
                )));
            }
        }
    }
    Ok(Some(DecisionRow { body: body.into(), ..row }))
}
