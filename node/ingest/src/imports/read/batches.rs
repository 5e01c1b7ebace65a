//! The rows of an upload in batches, of which the first can be held back until they are judged.

use super::rows::{BATCH_BYTES, ImportRows};
use crate::lines::{Line, LineReader};
use node_tables::json_lines::JsonLines;
use node_tables::row::Reject;
use node_web::Core;
use node_web::error::Problem;
use node_web::slow_clients::BufferReservation;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::Instant;

/// A stream is judged by this many of its first rows.
const HELD_ROWS: usize = 10_000;
/// By fewer, if they are wide or arrive slowly.
const HELD_BYTES_MAX: usize = 16 << 20;
const HELD_MAX: Duration = Duration::from_secs(30);

pub(crate) type Batch = Vec<Result<Line, Reject>>;

pub(crate) struct Batches {
    /// `None` at the end.
    reader: Option<Reader>,
    held: VecDeque<Batch>,
    reservation: Option<BufferReservation>,
    pub is_table: bool,
}

enum Reader {
    Lines(Box<LineReader>, Box<JsonLines>),
    Rows(ImportRows),
}

impl Batches {
    pub fn from_lines(lines: LineReader, json: JsonLines) -> Batches {
        let reader = Some(Reader::Lines(Box::new(lines), Box::new(json)));
        Batches { reader, held: VecDeque::new(), reservation: None, is_table: false }
    }

    pub fn from_rows(mut rows: ImportRows) -> Batches {
        let header = rows.header.take().map(|header| vec![Ok(Line { index: 0, text: Ok(header.into()) })]);
        Batches {
            reader: Some(Reader::Rows(rows)),
            held: VecDeque::from_iter(header),
            reservation: None,
            is_table: true,
        }
    }

    /// Reads the first rows, which [`Self::next`] then returns again.
    pub async fn hold_back(
        &mut self,
        core: &Core,
    ) -> Result<impl Iterator<Item = &Result<Line, Reject>>, Problem> {
        let mut reservation = BufferReservation::empty(&core.buffer_budget);
        let started = Instant::now();
        let (mut row_count, mut size_bytes) = (0, 0);

        while row_count < HELD_ROWS && size_bytes < HELD_BYTES_MAX && started.elapsed() < HELD_MAX {
            let Some(batch) = self.read(core).await? else { break };
            row_count += batch.len();
            size_bytes += batch
                .iter()
                .map(|row| row.as_ref().map_or_else(|reject| reject.raw.len(), Line::length))
                .sum::<usize>();
            self.held.push_back(batch);
            if reservation.try_resize(size_bytes).is_err() {
                break;
            }
        }
        self.reservation = Some(reservation);
        Ok(self.held.iter().flatten())
    }

    /// `None` at the end.
    pub async fn next(&mut self, core: &Core) -> Result<Option<Batch>, Problem> {
        if let Some(batch) = self.held.pop_front() {
            return Ok(Some(batch));
        }
        self.reservation = None;
        self.read(core).await
    }

    async fn read(&mut self, core: &Core) -> Result<Option<Batch>, Problem> {
        match self.reader.take() {
            None => Ok(None),
            Some(Reader::Rows(rows)) => {
                let (batch, rest) = rows.next_batch(BATCH_BYTES).await?;
                self.reader = (!batch.is_last).then_some(Reader::Rows(rest));
                Ok(Some(batch.rows.into_iter().map(|row| row.map(Line::from)).collect()))
            }
            Some(Reader::Lines(mut reader, mut json)) => {
                let Some(lines) = reader.next_batch().await? else { return Ok(None) };
                let (batch, json) = if json.is_verbatim() {
                    (lines.into_iter().map(Ok).collect(), json)
                } else {
                    core.body_pool.run(move || (convert_lines(&mut json, lines), json)).await?
                };
                self.reader = Some(Reader::Lines(reader, json));
                Ok(Some(batch))
            }
        }
    }
}

/// A line that is too long or no text stays as it is, and is rejected when it is parsed.
fn convert_lines(json: &mut JsonLines, lines: Vec<Line>) -> Vec<Result<Line, Reject>> {
    let convert = |line: Line| match line.text.as_deref().map(std::str::from_utf8) {
        Ok(Ok(text)) => Some(json.convert(line.index + 1, text)?.map(Line::from)),
        _ => Some(Ok(line)),
    };
    lines.into_iter().filter_map(convert).collect()
}
