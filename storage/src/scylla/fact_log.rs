//! The CQL tables of the [shared fact log](crate::shared_log), and its link to customers.
//!
//! A turn writes its facts' offset into the customer's partition. That marker proves that the turn committed, and locates the
//! facts on erasure.

use super::client::CqlClient;
use super::customer_store::RowKind;
use super::rows::Rows;
use super::statements::Statements;
use super::{Scylla, outcome};
use crate::shared_log::{CHANGED_KEY, Head, LogStage, LogStore, PendingFacts, Segment, SharedLog};
use crate::{
    CustomerKey, FactLog, FactOffset, FactPage, FactRow, Fence, LogInfo, Save, StoreError, StoredFacts,
};
use async_trait::async_trait;
use futures_util::future::try_join_all;
use scylla::value::CqlValue;
use std::sync::Arc;

/// The page size for reading a customer's fact markers.
const MARKERS_PER_PAGE: usize = 100;
const CONCURRENT_REQUESTS: usize = 16;

type HeadRow = (i32, i32, i32, i8, String, i64, i64, i64, i64, i64, i32, i64);

impl Scylla {
    fn log(&self) -> SharedLog<'_> {
        SharedLog::new(&self.facts, self)
    }

    /// Writes the facts of a turn that is about to be saved.
    pub(super) async fn append_facts(
        &self,
        save: &Save,
        facts: &FactRow,
    ) -> Result<PendingFacts, StoreError> {
        let is_first_in_epoch = save.before.as_ref().is_none_or(|before| before.fence < save.fence);
        let mut after_us = 0;
        // A former owner's clock may have been ahead.
        if is_first_in_epoch && save.revision > 1 {
            let end = (i64::MAX, String::new());
            let last = self.rows_below(&save.customer, RowKind::Facts, i64::MIN, &end, 1).await?;
            after_us = last.first().map_or(0, |marker| marker.at_ms);
        }
        // An append carries the facts of all waiting turns, so a bulk turn must not give it its own priority.
        let live = self.live.as_deref().unwrap_or(self);
        live.log().append(Arc::clone(&save.customer.id), after_us, facts.clone()).await
    }

    /// Removes the personal data from a customer's facts. Must run before its markers are deleted.
    pub(super) async fn anonymize_facts(&self, customer: &CustomerKey) -> Result<(), StoreError> {
        let mut below = (i64::MAX, String::new());
        loop {
            let markers =
                self.rows_below(customer, RowKind::Facts, i64::MIN, &below, MARKERS_PER_PAGE).await?;
            let Some(last) = markers.last() else { return Ok(()) };
            below = (last.at_ms, last.key.clone());
            for markers in markers.chunks(CONCURRENT_REQUESTS) {
                let writes = markers.iter().filter_map(|marker| {
                    let at_us = marker.at_ms;
                    let log = marker.key.parse::<i32>().ok()?;
                    let segment = segment_of(at_us, &marker.body).0;
                    Some(self.client.write(&self.statements.anonymize_fact, (at_us + 1, log, segment, at_us)))
                });
                try_join_all(writes).await?;
            }
        }
    }

    async fn restore_turns(&self, turns: &[StoredFacts]) -> Result<(), StoreError> {
        let segments = self.log().restore(turns).await?;
        for turns in turns.chunks(CONCURRENT_REQUESTS) {
            try_join_all(turns.iter().map(|turn| self.restore_marker(turn, segments[&turn.offset]))).await?;
        }
        Ok(())
    }

    async fn restore_marker(&self, turn: &StoredFacts, segment: Segment) -> Result<(), StoreError> {
        let Some(id) = &turn.customer else { return Ok(()) };
        self.write_fact_marker(&CustomerKey { hash: 0, id: Arc::clone(id) }, Fence(0), (turn.offset, segment))
            .await
    }
}

#[async_trait]
impl FactLog for Scylla {
    async fn facts(&self, after: Option<FactOffset>, turns_max: usize) -> Result<FactPage, StoreError> {
        self.log().read_all(after, turns_max).await
    }

    async fn facts_of_log(
        &self,
        log: u32,
        after_us: Option<i64>,
        turns_max: usize,
    ) -> Result<FactPage, StoreError> {
        self.log().read_log(log, after_us, turns_max).await
    }

    async fn fact_logs(&self) -> Result<Vec<LogInfo>, StoreError> {
        self.log().logs().await
    }

    /// Reads a customer's facts through its markers.
    async fn customer_facts(
        &self,
        customer: &CustomerKey,
        before: Option<FactOffset>,
        turns_max: usize,
    ) -> Result<Vec<StoredFacts>, StoreError> {
        let cutoff_us = self.expired_before_us();
        let markers_max = turns_max.min(CONCURRENT_REQUESTS);
        let mut below = (before.map_or(i64::MAX, |offset| offset.at_us), String::new());
        loop {
            let markers = self.rows_below(customer, RowKind::Facts, cutoff_us, &below, markers_max).await?;
            let Some(last) = markers.last() else { return Ok(Vec::new()) };
            below = (last.at_ms, last.key.clone());
            let reads = markers.iter().filter_map(|marker| {
                let at_us = marker.at_ms;
                let log = marker.key.parse().ok()?;
                Some(self.turns(log, segment_of(at_us, &marker.body), (at_us - 1, at_us), 1))
            });
            let turns = try_join_all(reads).await?.into_iter().flatten();
            let customer_turns: Vec<StoredFacts> =
                turns.filter(|turn| turn.customer.as_ref() == Some(&customer.id)).collect();
            if !customer_turns.is_empty() {
                return Ok(customer_turns);
            }
        }
    }

    async fn restore_facts(&self, turns: Vec<StoredFacts>) -> Result<(), StoreError> {
        self.restore_turns(&turns).await
    }

    fn shared_log(&self) -> Option<SharedLog<'_>> {
        Some(self.log())
    }
}

#[async_trait]
impl LogStore for Scylla {
    fn now_us(&self) -> i64 {
        self.clock.now_us()
    }

    fn expired_before_us(&self) -> i64 {
        self.retention.cutoffs().facts_ms.saturating_mul(1000)
    }

    fn notify_peers(&self) {
        drop(self.listener.notify(CHANGED_KEY, Ok(true)));
    }

    async fn claim(&self, log: u32, term: u32) -> Result<bool, StoreError> {
        self.client.compare_and_set(&self.statements.claim_fact_log, (log as i32, term as i32)).await
    }

    async fn put_head(&self, head: &Head) -> Result<(), StoreError> {
        put_head(&self.client, &self.statements, head).await
    }

    async fn heads(&self, log: Option<u32>) -> Result<(Vec<Head>, i64), StoreError> {
        let span = log.map_or((0, i32::MAX), |log| (log as i32, log as i32));
        let response = self.client.read(&self.statements.fact_heads, span).await?;
        let mut heads = Vec::new();
        let mut highest_us = 0;
        for row in response.rows::<HeadRow>().map_err(|error| outcome::decode_error(&error))? {
            let row = row.map_err(|error| outcome::decode_error(&error))?;
            let stages = [LogStage::Open, LogStage::Idle, LogStage::Recovering, LogStage::Free];
            let stage = stages.into_iter().find(|stage| *stage as i8 == row.3);
            highest_us = row.11;
            heads.push(Head {
                log: row.0 as u32,
                term: row.1 as u32,
                sequence: row.2 as u32,
                stage: stage
                    .ok_or_else(|| StoreError::Corrupt(format!("fact log {} has stage {}", row.0, row.3)))?,
                writer: row.4,
                first_us: row.5,
                last_us: row.6,
                watermark_us: row.7,
                idle_until_us: row.8,
                segment: Segment(row.9),
                segment_count: row.10,
            });
        }
        Ok((heads, highest_us))
    }

    async fn put_segment(&self, log: u32, term: u32, segment: Segment) -> Result<(), StoreError> {
        self.client.write(&self.statements.put_fact_segment, (log as i32, segment.0, i64::from(term))).await
    }

    async fn segments(&self, log: u32, from: Segment, limit: usize) -> Result<Vec<Segment>, StoreError> {
        let values = (log as i32, from.0, saturating_i32(limit));
        parse_segments(&self.client.read(&self.statements.fact_segments, values).await?)
    }

    async fn last_segment(&self, log: u32, up_to: Segment) -> Result<Option<Segment>, StoreError> {
        let values = (log as i32, up_to.0);
        Ok(parse_segments(&self.client.read(&self.statements.last_fact_segment, values).await?)?.pop())
    }

    async fn put_turns(
        &self,
        term: u32,
        segment: Segment,
        turns: Vec<StoredFacts>,
    ) -> Result<(), StoreError> {
        let ttl_s = self.clock.ttl_s(self.options.fact_row_ttl_s);
        let mut rows = Vec::with_capacity(turns.len());
        for StoredFacts { offset, customer, personal, body } in &turns {
            let personal = customer.as_ref().map(|_| &personal[..]);
            let customer = customer.as_deref();
            rows.push((
                offset.log as i32,
                segment.0,
                offset.at_us,
                customer,
                personal,
                &body[..],
                i64::from(term),
                ttl_s,
            ));
        }
        let _permit = self.client.permit().await?;
        self.client.write_all(&vec![&self.statements.put_fact; rows.len()], &rows).await
    }

    async fn turns(
        &self,
        log: u32,
        segment: Segment,
        span_us: (i64, i64),
        limit: usize,
    ) -> Result<Vec<StoredFacts>, StoreError> {
        let values = (log as i32, segment.0, span_us.0, span_us.1, saturating_i32(limit));
        let response = self.client.read(&self.statements.facts, values).await?;
        let rows = response.rows::<(i64, Option<&str>, Option<&[u8]>, &[u8])>();
        let turns = rows.map_err(|error| outcome::decode_error(&error))?.map(|row| {
            let (at_us, customer, personal, body) = row.map_err(|error| outcome::decode_error(&error))?;
            Ok(StoredFacts {
                offset: FactOffset { at_us, log },
                personal: personal.filter(|_| customer.is_some()).unwrap_or_default().into(),
                customer: customer.map(Arc::from),
                body: body.into(),
            })
        });
        turns.collect()
    }

    async fn remove_turns(&self, log: u32, segment: Segment, offsets_us: Vec<i64>) -> Result<(), StoreError> {
        let rows: Vec<_> =
            offsets_us.into_iter().map(|at_us| (at_us + 1, log as i32, segment.0, at_us)).collect();
        let _permit = self.client.permit().await?;
        self.client.write_all(&vec![&self.statements.remove_fact; rows.len()], &rows).await
    }

    async fn truncate_segment(
        &self,
        log: u32,
        term: u32,
        segment: Segment,
        after_us: i64,
    ) -> Result<(), StoreError> {
        self.client
            .write(&self.statements.truncate_facts, (i64::from(term), log as i32, segment.0, after_us))
            .await
    }

    async fn truncate_log(&self, log: u32, term: u32, after: Segment) -> Result<(), StoreError> {
        self.client
            .write(&self.statements.truncate_fact_segments, (i64::from(term), log as i32, after.0))
            .await
    }

    async fn is_committed(&self, customer: &Arc<str>, offset: FactOffset) -> Result<bool, StoreError> {
        let key = CustomerKey { hash: 0, id: Arc::clone(customer) };
        match self
            .row(&self.statements.customers, &key, RowKind::Facts, offset.at_us, &offset.log.to_string())
            .await?
        {
            Some((_, write_time)) => Ok(!self.dead_spans(&key).await?.covers(write_time.0)),
            None => Ok(false),
        }
    }
}

/// The data migration of schema 11: creates a head for each log of the first releases. Repeating it undoes no later write.
pub(super) async fn migrate_logs(client: &CqlClient, statements: &Statements) -> Result<(), StoreError> {
    const ENDED: i32 = 2;
    let logs = client.prepare_read("SELECT log, readable, state FROM ks.fact_logs").await?;
    let last =
        "SELECT place FROM ks.facts WHERE log = ? AND hour = ? AND place <= ? ORDER BY place DESC LIMIT 1";
    let response = client.read(&logs, ()).await?;
    let last = client.prepare_read(last).await?;
    for (log, watermark_us, state) in response.decode_all::<(i32, i64, i32)>()? {
        let hours = parse_segments(&client.read(&statements.fact_segments, (log, 0_i64, i32::MAX)).await?)?;
        let segment = hours.last().copied().unwrap_or_default();
        let last_row = client.read(&last, (log, segment.0, watermark_us)).await?;
        let last_row = last_row.maybe_first_row::<(i64,)>()?;
        let head = Head {
            log: log as u32,
            stage: if state == ENDED { LogStage::Free } else { LogStage::Recovering },
            first_us: hours.first().map_or(0, |hour| hour.start_us()),
            last_us: last_row.map_or(segment.start_us().min(watermark_us), |(at_us,)| at_us),
            watermark_us,
            segment,
            segment_count: saturating_i32(hours.len()),
            ..Head::default()
        };
        put_head(client, statements, &head).await?;
    }
    Ok(())
}

async fn put_head(client: &CqlClient, statements: &Statements, head: &Head) -> Result<(), StoreError> {
    let mut row = [head.log, head.term, head.sequence].map(|number| CqlValue::Int(number as i32)).to_vec();
    row.extend([CqlValue::TinyInt(head.stage as i8), CqlValue::Text(head.writer.clone())]);
    row.extend(
        [head.first_us, head.last_us, head.watermark_us, head.idle_until_us, head.segment.0]
            .map(CqlValue::BigInt),
    );
    row.extend([CqlValue::Int(head.segment_count), CqlValue::BigInt(head.version())]);
    let highest = vec![CqlValue::BigInt(head.watermark_us); 2];
    let _permit = client.permit().await?;
    client.write_all(&[&statements.put_fact_head, &statements.raise_fact_watermark], &[row, highest]).await
}

fn parse_segments(response: &Rows) -> Result<Vec<Segment>, StoreError> {
    response.decode_with(|(number,): (i64,)| Segment(number))
}

/// Decodes a marker's segment. Markers of the first releases are empty and imply an hourly segment.
fn segment_of(at_us: i64, marker: &[u8]) -> Segment {
    Segment(<[u8; 8]>::try_from(marker).map_or(Segment::hour_of(at_us).0, i64::from_le_bytes))
}

fn saturating_i32(limit: usize) -> i32 {
    i32::try_from(limit).unwrap_or(i32::MAX)
}
