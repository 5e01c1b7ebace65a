//! Decisions that are stored as differences from earlier ones.
//!
//! A chain is a few rows of one customer, close in time. The stored body of each is a [`ChainLink`] and a frame, which is opaque
//! here. Reads return a row with the frames of its chain up to it, so that callers see rows that stand alone. Any other
//! body is returned as it is.
//!
//! A frame ends with the decision's inputs, which may expire before the rest. Reads then return a zero byte in their place.

use crate::delta::{put, take};
use crate::{CustomerKey, DecisionLog, DecisionRow, Page, RowsBefore, StoreError};
use std::collections::BTreeMap;
use std::sync::Arc;

/// How long a store keeps a decision after it has expired, because a later one of its chain may need it: the 14 days that a
/// chain may span, and one for a late purge round.
pub const CHAIN_GRACE_MS: i64 = 15 * 86_400_000;

/// No MessagePack value begins with 0xc1, so no row of the first releases does.
const MARKER: u8 = 0xc1;
/// The byte after it: whether the frame has inputs, whose position then follows the link.
const UNDIVIDED: u8 = 1;
const WITH_INPUTS: u8 = 2;
const EXPIRED_INPUTS: &[u8] = &[0];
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
    /// The body to store for a row at `at_ms`. The inputs are `frame[inputs_at..]`.
    pub fn body(self, at_ms: i64, frame: &[u8], inputs_at: usize) -> Arc<[u8]> {
        let (mut body, has_inputs) = (Vec::with_capacity(frame.len() + 20), inputs_at < frame.len());
        body.extend([MARKER, if has_inputs { WITH_INPUTS } else { UNDIVIDED }]);
        let link = [at_ms.abs_diff(self.chain_ms), self.serial, self.index.into()];
        for number in link.into_iter().chain(has_inputs.then_some(inputs_at as u64)) {
            put(&mut body, number);
        }
        body.extend_from_slice(frame);
        body.into()
    }

    /// Whether the log has the chain up to this link, whose row is at `at_ms`.
    pub async fn is_stored(
        self,
        log: &dyn DecisionLog,
        customer: &CustomerKey,
        at_ms: i64,
    ) -> Result<bool, StoreError> {
        let page = Page { from_ms: self.chain_ms, to_ms: at_ms + 1, after: None, rows_max: usize::MAX };
        let rows = log.stored_decisions(customer, page).await?;
        let links: Vec<ChainLink> = rows.iter().filter_map(|row| Some(ChainLink::of(row)?.0)).collect();
        Ok((0..=self.index).all(|index| links.contains(&ChainLink { index, ..self })))
    }

    /// The link and the frame of a stored row; `None` for one that stands alone.
    pub(crate) fn of(row: &DecisionRow) -> Option<(ChainLink, Frame<'_>)> {
        let (&[MARKER, layout @ (UNDIVIDED | WITH_INPUTS)], mut rest) = row.body.split_first_chunk::<2>()?
        else {
            return None;
        };
        let chain_ms = row.at_ms.checked_sub_unsigned(take(&mut rest)?)?;
        let (serial, index) = (take(&mut rest)?, u8::try_from(take(&mut rest)?).ok()?);
        let inputs_at =
            if layout == WITH_INPUTS { usize::try_from(take(&mut rest)?).ok()? } else { rest.len() };
        let (result, inputs) = rest.split_at_checked(inputs_at)?;
        Some((
            ChainLink { chain_ms, serial, index },
            Frame { result, inputs: (layout == WITH_INPUTS).then_some(inputs) },
        ))
    }
}

pub(crate) struct Frame<'a> {
    result: &'a [u8],
    /// `None`: the frame is undivided.
    inputs: Option<&'a [u8]>,
}

impl Frame<'_> {
    pub fn lacks_inputs(&self) -> bool {
        self.inputs.is_some_and(<[u8]>::is_empty)
    }
}

impl DecisionRow {
    /// False if a decision that this one builds on is missing: a backup lacked it, or it expired under a shorter retention.
    pub fn is_available(&self) -> bool {
        !self.body.is_empty()
    }

    /// A stored body up to its inputs, and those. A store that keeps them apart concatenates the two when it reads.
    pub fn split_inputs(&self) -> (&[u8], &[u8]) {
        let inputs = ChainLink::of(self).and_then(|(_, frame)| frame.inputs);
        self.body.split_at(self.body.len() - inputs.map_or(0, <[u8]>::len))
    }
}

/// A page of decisions that stand alone.
pub(crate) async fn read_page(
    log: &dyn DecisionLog,
    customer: &CustomerKey,
    page: Page,
    expired: RowsBefore,
) -> Result<Vec<DecisionRow>, StoreError> {
    let rows = log.stored_decisions(customer, page.since(expired.decisions_ms)).await?;
    complete(log, customer, rows, expired).await
}

/// Gives each of some stored rows the frames that it builds on.
///
/// A row whose chain has lost an earlier one stays, so that paging goes on, but is not [available](DecisionRow::is_available).
pub(crate) async fn complete(
    log: &dyn DecisionLog,
    customer: &CustomerKey,
    rows: Vec<DecisionRow>,
    expired: RowsBefore,
) -> Result<Vec<DecisionRow>, StoreError> {
    let frame = |row: &DecisionRow| ChainLink::of(row).map(|(link, _)| (link, row.clone()));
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
    Ok(rows.into_iter().map(|row| join(row, &frames, expired)).collect())
}

fn join(row: DecisionRow, frames: &BTreeMap<ChainLink, DecisionRow>, expired: RowsBefore) -> DecisionRow {
    let Some((link, _)) = ChainLink::of(&row) else { return row };
    let frame = |index| Some(ChainLink::of(frames.get(&ChainLink { index, ..link })?)?.1);
    let Some(chain) = (0..=link.index).map(frame).collect::<Option<Vec<_>>>() else {
        return DecisionRow { body: Arc::default(), ..row };
    };
    let is_expired = row.at_ms < expired.inputs_ms || chain.iter().any(Frame::lacks_inputs);
    let mut body = Vec::new();
    for Frame { result, inputs } in chain {
        body.extend_from_slice(result);
        body.extend_from_slice(
            inputs.map(|inputs| if is_expired { EXPIRED_INPUTS } else { inputs }).unwrap_or_default(),
        );
    }
    DecisionRow { body: body.into(), ..row }
}
