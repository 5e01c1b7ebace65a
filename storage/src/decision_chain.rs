//! Decisions that are stored as differences from earlier ones.
//!
//! A chain is a few rows of one customer that are close in time. Each stored body is a [`ChainLink`] followed by an opaque frame. Reads
//! prepend the chain's earlier frames, so callers get self-contained rows. Unchained bodies are returned unchanged.
//!
//! A frame ends with the decision's inputs, which may expire before the rest. Reads then return a zero byte in their place.

use crate::{CustomerKey, DecisionLog, DecisionRow, Page, RetentionCutoffs, StoreError};
use msgpack::varint::{put_unsigned, take_unsigned};
use std::collections::BTreeMap;
use std::sync::Arc;

/// How long a store retains an expired decision, because a later decision in its chain may depend on it: the 14 days that a chain may span,
/// plus one day for a late purge.
pub const CHAIN_GRACE_MS: i64 = 15 * 86_400_000;

/// Marks a chained body. No MessagePack value starts with 0xc1, so rows of the first releases never do.
const MARKER: u8 = 0xc1;
/// The layout byte after the marker. With `WITH_INPUTS`, the offset of the inputs follows the link.
const WITHOUT_INPUTS: u8 = 1;
const WITH_INPUTS: u8 = 2;
const EXPIRED_INPUTS: &[u8] = &[0];
/// The page size for fetching the missing rows of a chain.
const FETCH_PAGE_ROWS: usize = 100;

/// A row's chain and its position in it.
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
    /// Encodes the stored body of a row at `at_ms`. The inputs are `frame[inputs_at..]`.
    pub fn encode_body(self, at_ms: i64, frame: &[u8], inputs_at: usize) -> Arc<[u8]> {
        let mut body = Vec::with_capacity(frame.len() + 20);
        let has_inputs = inputs_at < frame.len();
        body.extend([MARKER, if has_inputs { WITH_INPUTS } else { WITHOUT_INPUTS }]);
        let link = [at_ms.abs_diff(self.chain_ms), self.serial, self.index.into()];
        for number in link.into_iter().chain(has_inputs.then_some(inputs_at as u64)) {
            put_unsigned(&mut body, number);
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
        let links: Vec<ChainLink> = rows.iter().filter_map(|row| Some(ChainLink::parse(row)?.0)).collect();
        Ok((0..=self.index).all(|index| links.contains(&ChainLink { index, ..self })))
    }

    /// Parses a stored row into its link and frame. Returns `None` for an unchained row.
    pub(crate) fn parse(row: &DecisionRow) -> Option<(ChainLink, Frame<'_>)> {
        let (&[MARKER, layout @ (WITHOUT_INPUTS | WITH_INPUTS)], mut rest) =
            row.body.split_first_chunk::<2>()?
        else {
            return None;
        };
        let chain_ms = row.at_ms.checked_sub_unsigned(take_unsigned(&mut rest)?)?;
        let serial = take_unsigned(&mut rest)?;
        let index = u8::try_from(take_unsigned(&mut rest)?).ok()?;
        let inputs_at =
            if layout == WITH_INPUTS { usize::try_from(take_unsigned(&mut rest)?).ok()? } else { rest.len() };
        let (result, inputs) = rest.split_at_checked(inputs_at)?;
        Some((
            ChainLink { chain_ms, serial, index },
            Frame { result, inputs: (layout == WITH_INPUTS).then_some(inputs) },
        ))
    }
}

pub(crate) struct Frame<'a> {
    result: &'a [u8],
    /// `None` if the frame has no separate inputs section.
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

    /// Splits a stored body where its inputs start. A store that keeps the parts separately concatenates them on read.
    pub fn split_inputs(&self) -> (&[u8], &[u8]) {
        let inputs = ChainLink::parse(self).and_then(|(_, frame)| frame.inputs);
        self.body.split_at(self.body.len() - inputs.map_or(0, <[u8]>::len))
    }
}

/// Reads a page of self-contained decisions.
pub(crate) async fn read_page(
    log: &dyn DecisionLog,
    customer: &CustomerKey,
    page: Page,
    cutoffs: RetentionCutoffs,
) -> Result<Vec<DecisionRow>, StoreError> {
    let rows = log.stored_decisions(customer, page.since(cutoffs.decisions_ms)).await?;
    resolve_chains(log, customer, rows, cutoffs).await
}

/// Prepends to each row the frames that it depends on.
///
/// A row with a missing predecessor is kept so that paging can continue, but is not [available](DecisionRow::is_available).
pub(crate) async fn resolve_chains(
    log: &dyn DecisionLog,
    customer: &CustomerKey,
    rows: Vec<DecisionRow>,
    cutoffs: RetentionCutoffs,
) -> Result<Vec<DecisionRow>, StoreError> {
    let frame = |row: &DecisionRow| ChainLink::parse(row).map(|(link, _)| (link, row.clone()));
    let mut frames: BTreeMap<_, _> = rows.iter().filter_map(frame).collect();
    let mut ranges = Vec::new();
    for (link, at_ms) in rows.iter().filter_map(|row| Some((ChainLink::parse(row)?.0, row.at_ms))) {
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
        rows_max: FETCH_PAGE_ROWS,
    });
    while let Some(request) = page {
        let fetched = log.stored_decisions(customer, request.clone()).await?;
        frames.extend(fetched.iter().filter_map(frame));
        let last = fetched.last().filter(|_| fetched.len() >= FETCH_PAGE_ROWS);
        page = last.map(|last| Page { after: Some((last.at_ms, last.decision_id.clone())), ..request });
    }
    Ok(rows.into_iter().map(|row| join(row, &frames, cutoffs)).collect())
}

fn join(
    row: DecisionRow,
    frames: &BTreeMap<ChainLink, DecisionRow>,
    cutoffs: RetentionCutoffs,
) -> DecisionRow {
    let Some((link, _)) = ChainLink::parse(&row) else { return row };
    let frame = |index| Some(ChainLink::parse(frames.get(&ChainLink { index, ..link })?)?.1);
    let Some(chain) = (0..=link.index).map(frame).collect::<Option<Vec<_>>>() else {
        return DecisionRow { body: Arc::default(), ..row };
    };
    let is_expired = row.at_ms < cutoffs.inputs_ms || chain.iter().any(Frame::lacks_inputs);
    let mut body = Vec::new();
    for Frame { result, inputs } in chain {
        body.extend_from_slice(result);
        body.extend_from_slice(
            inputs.map(|inputs| if is_expired { EXPIRED_INPUTS } else { inputs }).unwrap_or_default(),
        );
    }
    DecisionRow { body: body.into(), ..row }
}
