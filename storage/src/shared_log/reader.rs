//! Reads one log, or merges all logs by offset.

use super::directory::CACHE_AGE_MAX;
use super::{HOUR_US, Head, LogStore, Segment, SharedLog, lock};
use crate::{FactOffset, FactPage, StoreError, StoredFacts};
use futures_util::future::try_join_all;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::Instant;

const SEGMENTS_PER_PAGE: usize = 8;
/// The approximate number of read rounds per merged page. At most 1.5 rounds' worth of rows are read but not returned.
const ROUNDS: usize = 12;
/// The rows of one request of a reader that [reads ahead](ReadAhead). It holds up to 1.5 times as many for each log.
const READ_AHEAD_ROWS: usize = 200;
/// Older rows are read again, since their customers may have been erased.
const READ_AHEAD_AGE_MAX: Duration = Duration::from_secs(60);

/// What a reader of all logs has read beyond its position. Without it, requests must be small, or most of their rows would be wasted.
#[derive(Default)]
pub struct ReadAhead(Option<Merge>);

/// A merge of all logs, up to an offset that was readable when it began.
struct Merge {
    began_at: Instant,
    heads: Vec<Head>,
    until_us: i64,
    cursors: Vec<Cursor>,
    /// The unreturned rows up to `through_us`, in order.
    ready: VecDeque<StoredFacts>,
    through_us: i64,
    /// The offset after the last page.
    position: Option<FactOffset>,
}

impl SharedLog<'_> {
    /// See [`FactLog::facts_of_log`](crate::FactLog::facts_of_log). The local log is read without waiting for its watermark to be
    /// published.
    pub async fn read_log(
        self,
        log: u32,
        after_us: Option<i64>,
        turns_max: usize,
    ) -> Result<FactPage, StoreError> {
        let head = match self.local_head(log) {
            Some(head) => head,
            None => {
                let cached = self.cached_head(log);
                let is_at_watermark = cached.is_active() && after_us >= Some(cached.readable_us());
                self.refresh_if_older(if is_at_watermark { Duration::ZERO } else { CACHE_AGE_MAX }).await?;
                self.cached_head(log)
            }
        };
        let mut cursor = self.cursor(&head, after_us, i64::MAX);
        cursor.read(self.store, turns_max).await?;
        let next_us = cursor.through_us.min(head.readable_us()).max(after_us.unwrap_or(0));
        Ok(FactPage {
            turns: cursor.rows.into_iter().map(|(_, turn)| turn).collect(),
            next: FactOffset { at_us: next_us, log },
            has_gap: self.has_gap(&head, after_us).await?,
            watermark_us: head.delayed_from_us(),
        })
    }

    /// See [`FactLog::facts`](crate::FactLog::facts).
    pub async fn read_all(self, after: Option<FactOffset>, turns_max: usize) -> Result<FactPage, StoreError> {
        self.next_page(&mut self.begin_merge(after).await?, turns_max, 1).await
    }

    /// Like [`SharedLog::read_all`], for a reader that goes on after each page.
    pub async fn read_all_ahead(
        self,
        after: Option<FactOffset>,
        turns_max: usize,
        ahead: &mut ReadAhead,
    ) -> Result<FactPage, StoreError> {
        let is_usable =
            |merge: &Merge| merge.position == after && merge.began_at.elapsed() < READ_AHEAD_AGE_MAX;
        let mut merge = match ahead.0.take().filter(is_usable) {
            Some(merge) => merge,
            None => self.begin_merge(after).await?,
        };

        let page = self.next_page(&mut merge, turns_max, READ_AHEAD_ROWS).await?;
        let has_more = !merge.ready.is_empty() || merge.cursors.iter().any(|cursor| !cursor.rows.is_empty());
        ahead.0 = has_more.then_some(merge);
        Ok(page)
    }

    async fn begin_merge(self, after: Option<FactOffset>) -> Result<Merge, StoreError> {
        let began_at = Instant::now();
        let (heads, until_us) = self.readable_heads().await?;
        let cursor =
            |head: &Head| self.cursor(head, after.map(|after| after.position_in(head.log)), until_us);
        let cursors = heads.iter().map(cursor).filter(|cursor| !cursor.is_at_end()).collect();
        Ok(Merge {
            began_at,
            heads,
            until_us,
            cursors,
            ready: VecDeque::new(),
            through_us: 0,
            position: after,
        })
    }

    async fn next_page(
        self,
        merge: &mut Merge,
        turns_max: usize,
        step_min: usize,
    ) -> Result<FactPage, StoreError> {
        if merge.ready.is_empty() {
            let reached_us = self.fill_cursors(&mut merge.cursors, turns_max, step_min).await?;
            merge.through_us = reached_us.unwrap_or(merge.until_us);
            for cursor in &mut merge.cursors {
                let count = cursor.count_up_to(merge.through_us);
                merge.ready.extend(cursor.rows.drain(..count).map(|(_, turn)| turn));
            }
            merge.ready.make_contiguous().sort_by_key(|turn| turn.offset);
        }

        let turns = Vec::from_iter(merge.ready.drain(..turns_max.min(merge.ready.len())));
        let next = match turns.last() {
            Some(last) if !merge.ready.is_empty() => last.offset,
            _ if merge.through_us > 0 => FactOffset { at_us: merge.through_us, log: u32::MAX },
            _ => FactOffset::default(),
        };

        let after = merge.position;
        let mut has_gap = false;
        for head in &merge.heads {
            has_gap = has_gap || self.has_gap(head, after.map(|after| after.position_in(head.log))).await?;
        }

        let next = next.max(after.unwrap_or_default());
        merge.position = Some(next);
        let watermark_us = merge.heads.iter().filter_map(Head::delayed_from_us).min();
        Ok(FactPage { turns, next, has_gap, watermark_us })
    }

    /// Returns all heads, and the offset up to which no log will get another row.
    async fn readable_heads(self) -> Result<(Vec<Head>, i64), StoreError> {
        // Publish first, so that callers read their own writes on this node. A failure only delays that.
        if self.with_local_log(|local| local.has_unpublished()) == Some(true) {
            let _best_effort = self.publish(true).await;
        }
        let directory = || lock(&self.state.directory);
        let is_active = directory().lowest_active_us().is_some();
        self.refresh_if_older(if is_active { Duration::ZERO } else { CACHE_AGE_MAX }).await?;
        let is_unordered = {
            let directory = directory();
            directory.ordered_us < directory.lowest_active_us().unwrap_or(directory.highest_us)
        };
        if is_unordered {
            self.refresh().await?;
        }
        let directory = directory();
        let until_us = directory.lowest_active_us().unwrap_or(i64::MAX).min(directory.ordered_us);
        Ok((directory.heads.values().map(|(head, _)| head.clone()).collect(), until_us))
    }

    /// Reads in steps of at least `step_min` until nearly a page is known to be in order. Returns the offset reached, or `None` if all
    /// cursors are exhausted.
    async fn fill_cursors(
        self,
        cursors: &mut [Cursor],
        turns_max: usize,
        step_min: usize,
    ) -> Result<Option<i64>, StoreError> {
        loop {
            let unfinished = || cursors.iter().filter(|cursor| !cursor.is_at_end());
            let Some(through_us) = unfinished().map(|cursor| cursor.through_us).min() else {
                return Ok(None);
            };
            let ready: usize = cursors.iter().map(|cursor| cursor.count_up_to(through_us)).sum();
            // A log that starts later is not read until the others reach its start.
            let is_reached = |cursor: &Cursor| cursor.through_us <= through_us + 1 || !cursor.rows.is_empty();
            let step = match unfinished().filter(|cursor| is_reached(cursor)).count() {
                1 if unfinished().count() == 1 => turns_max.saturating_sub(ready),
                count => turns_max / ROUNDS / count,
            };
            let step = step.max(step_min);
            if ready >= turns_max - turns_max / ROUNDS {
                return Ok(Some(through_us));
            }
            let needs_refill = |cursor: &&mut Cursor| {
                is_reached(cursor) && cursor.rows.len() - cursor.count_up_to(through_us) <= step / 2
            };
            let reads: Vec<_> =
                cursors.iter_mut().filter(needs_refill).map(|cursor| cursor.read(self.store, step)).collect();
            try_join_all(reads).await?;
        }
    }

    fn cursor(self, head: &Head, after_us: Option<i64>, until_us: i64) -> Cursor {
        let first_us = head.first_us.max(self.store.expired_before_us());
        let mut cursor =
            Cursor::new(head.log, after_us.unwrap_or(0).max(first_us - 1), until_us.min(head.readable_us()));
        if head.segment.start_us() <= cursor.through_us.saturating_add(1) {
            (cursor.segments, cursor.listing) = ([head.segment].into(), Listing::Complete);
        }
        cursor
    }

    /// Whether facts after a position have expired. Misses those that share a segment with the position, unless the log ends there.
    async fn has_gap(self, head: &Head, after_us: Option<i64>) -> Result<bool, StoreError> {
        let expired_before_us = self.store.expired_before_us();
        let Some(after_us) = after_us.filter(|after_us| *after_us < expired_before_us.min(head.last_us))
        else {
            return Ok(false);
        };
        if head.last_us < expired_before_us {
            return Ok(true);
        }
        let first = async |from| {
            self.store.segments(head.log, from, 1).await.map(|segments| segments.first().copied())
        };
        Ok(match first(Segment::hour_of(after_us + HOUR_US)).await? {
            Some(hour) if hour.is_hourly() => hour.start_us() + HOUR_US <= expired_before_us,
            _ => first(Segment::starting_at(after_us + 1))
                .await?
                .is_some_and(|next| next.start_us() < expired_before_us),
        })
    }
}

/// Reads a span of one log, segment by segment.
pub(super) struct Cursor {
    log: u32,
    /// All rows up to here have been read.
    through_us: i64,
    until_us: i64,
    pub rows: Vec<(Segment, StoredFacts)>,
    /// The segment being read, and some that follow.
    segments: VecDeque<Segment>,
    listing: Listing,
    /// The segments that were read to their end.
    pub finished: Vec<Segment>,
}

enum Listing {
    NotStarted,
    From(Segment),
    Complete,
}

impl Cursor {
    pub fn new(log: u32, through_us: i64, until_us: i64) -> Cursor {
        let (rows, segments, finished) = Default::default();
        Cursor { log, through_us, until_us, rows, segments, listing: Listing::NotStarted, finished }
    }

    /// Buffers up to `count` more rows.
    pub async fn read(&mut self, store: &dyn LogStore, mut count: usize) -> Result<(), StoreError> {
        while count > 0 && !self.is_at_end() {
            let Some(segment) = self.segment(store).await?.filter(|next| next.start_us() <= self.until_us)
            else {
                self.through_us = self.until_us;
                break;
            };
            let turns = store.turns(self.log, segment, (self.through_us, self.until_us), count).await?;
            self.through_us = turns.last().map_or(self.through_us, |last| last.offset.at_us);
            count -= turns.len();
            self.rows.extend(turns.into_iter().map(|turn| (segment, turn)));
            if count > 0 {
                self.finished.extend(self.segments.pop_front());
            }
        }
        Ok(())
    }

    async fn segment(&mut self, store: &dyn LogStore) -> Result<Option<Segment>, StoreError> {
        while self.segments.is_empty() {
            self.listing = match self.listing {
                Listing::Complete => break,
                Listing::NotStarted => match segment_containing(store, self.log, self.through_us).await? {
                    hour if hour.is_hourly() => Listing::From(hour),
                    segment => {
                        self.segments.push_back(segment);
                        Listing::From(Segment(segment.0 + 1))
                    }
                },
                Listing::From(from) => {
                    self.segments = store.segments(self.log, from, SEGMENTS_PER_PAGE).await?.into();
                    let last = self.segments.get(SEGMENTS_PER_PAGE - 1);
                    last.map_or(Listing::Complete, |last| Listing::From(Segment(last.0 + 1)))
                }
            };
        }
        Ok(self.segments.front().copied())
    }

    fn is_at_end(&self) -> bool {
        self.through_us >= self.until_us
    }

    fn count_up_to(&self, at_us: i64) -> usize {
        self.rows.partition_point(|(_, turn)| turn.offset.at_us <= at_us)
    }
}

/// Returns the segment that covers an offset. An hourly segment may not exist.
pub(super) async fn segment_containing(
    store: &dyn LogStore,
    log: u32,
    at_us: i64,
) -> Result<Segment, StoreError> {
    let last = store.last_segment(log, Segment::starting_at(at_us)).await?;
    Ok(last.filter(|segment| !segment.is_hourly()).unwrap_or(Segment::hour_of(at_us)))
}
