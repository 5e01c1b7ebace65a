//! Reads a stream of lines in batches, without buffering the whole body.
//!
//! For the meaning of lines, see [`crate::events`] and [`crate::imports`].

use actix_web::web;
use bytes::{Bytes, BytesMut};
use node_runtime::options::NodeOptions;
use node_web::Core;
use node_web::error::Problem;
use node_web::request::{BodyReader, strip_bom};
use node_web::slow_clients::{BufferBudget, BufferReservation, SMALL_BYTES};
use playbook::base::customer_id::CustomerId;
use std::collections::HashMap;
use std::iter::Peekable;
use std::sync::Arc;
use std::time::Duration;
use std::vec;
use tokio::time::timeout;

/// The approximate number of lines per batch; enough to cover many customers.
const BATCH_LINES: usize = 2000;
/// The approximate size limit of a batch, so batches of long lines have fewer lines.
const BATCH_BYTES: usize = 1 << 20;
/// Lines from one chunk share allocations of this size. An incomplete line pins at most one.
const SHARED_BYTES: usize = 8 << 10;
/// How long a partial batch waits for more lines from a slow sender.
const BATCH_WAIT: Duration = Duration::from_millis(20);

/// One line of a stream, or one item of a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// The zero-based line number, counting blank lines.
    pub index: u64,
    /// The text without the line ending.
    pub text: Result<Bytes, LineTooLong>,
}

impl Line {
    pub(crate) fn length(&self) -> usize {
        self.text.as_ref().map_or(0, Bytes::len)
    }
}

/// A line that was skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the line is longer than {line_bytes_max} bytes")]
pub struct LineTooLong {
    pub line_bytes_max: usize,
}

/// The lines of a body.
pub struct LineReader {
    body: BodyReader,
    splitter: LineSplitter,
    /// Memory accounting for the last batch and the start of the next.
    reservation: BufferReservation,
    /// Bytes of the body that were already read.
    prefix: Option<Bytes>,
    is_eof: bool,
}

impl LineReader {
    /// Reads `payload`; lines longer than `line_bytes_max` are skipped and reported.
    pub fn new(payload: web::Payload, options: &NodeOptions, budget: &Arc<BufferBudget>) -> Self {
        LineReader::with_prefix(BodyReader::stream(payload, options), None, options, budget)
    }

    /// Continues reading a body whose `prefix` was already consumed.
    pub fn with_prefix(
        body: BodyReader,
        prefix: Option<Bytes>,
        options: &NodeOptions,
        budget: &Arc<BufferBudget>,
    ) -> Self {
        let splitter = LineSplitter::new(options.line_bytes_max);
        let reservation = BufferReservation::empty(budget);
        LineReader { body, splitter, reservation, prefix, is_eof: false }
    }

    /// Returns the lines received so far, up to about 2,000 and 1 MiB, or `None` at the end of the body. Batches shrink while
    /// slow clients fill the node's memory.
    ///
    /// # Errors
    /// The body stalled or was cut off, so no response will be read. 429 `overloaded` if not even one line fits.
    pub async fn next_batch(&mut self) -> Result<Option<Vec<Line>>, Problem> {
        let mut lines = Vec::new();
        self.reservation.force_resize(self.splitter.pending.len());
        while !self.is_eof
            && (lines.is_empty() || (lines.len() < BATCH_LINES && self.reservation.bytes() < BATCH_BYTES))
        {
            let bytes = if let Some(prefix) = self.prefix.take() {
                Some(prefix)
            } else if lines.is_empty() {
                self.body.next_chunk().await?
            } else {
                match timeout(BATCH_WAIT, self.body.next_chunk()).await {
                    Ok(bytes) => bytes?,
                    Err(_) => break,
                }
            };
            let Some(bytes) = bytes else {
                self.is_eof = true;
                self.splitter.finish(&mut lines);
                break;
            };
            let index = self.splitter.next_index;
            self.splitter.push(&bytes, &mut lines);
            if self.splitter.next_index > index {
                self.body.record_progress();
            }
            let length = if lines.is_empty() {
                self.splitter.pending.len()
            } else {
                self.reservation.bytes() + bytes.len()
            };
            match self.reservation.try_resize(length) {
                Ok(()) => {}
                Err(full) if lines.is_empty() => return Err(Problem::stream_overloaded(full, index)),
                Err(_) => break,
            }
        }
        Ok((!lines.is_empty()).then_some(lines))
    }
}

/// Takes the next batch of in-memory lines, with the same limits as for a stream.
pub fn take_batch(lines: &mut Peekable<vec::IntoIter<Line>>) -> Vec<Line> {
    let mut batch = Vec::new();
    let mut length = 0;
    while batch.len() < BATCH_LINES && length < BATCH_BYTES {
        let Some(line) = lines.next() else { break };
        length += line.length();
        batch.push(line);
    }
    batch
}

/// Parsed lines grouped by customer, and the invalid lines.
pub struct ParsedLines<T, R> {
    /// Customers in the order of their first line, each with its lines in their order.
    pub by_customer: Vec<(CustomerId, Vec<(u64, T)>)>,
    /// Invalid lines, up to the listing limit.
    pub rejected: Vec<R>,
    /// The number of further invalid lines.
    pub unlisted_count: u64,
}

/// A parser for one kind of line.
pub trait LineFormat: Send + 'static {
    /// The content of a valid line.
    type Parsed: Send + 'static;
    /// The error for an invalid line.
    type Rejected: Send + 'static;
    /// Parses a line into its customer and content.
    fn parse(&self, line: Line) -> Result<(CustomerId, Self::Parsed), Self::Rejected>;
    /// Parses a line without diagnostics, which cost more than detecting the error.
    fn parse_without_diagnostics(&self, line: &Line) -> Option<(CustomerId, Self::Parsed)>;
}

/// Parses lines, off the request threads unless there are only a few. Describes at most `listed_max` errors.
pub async fn parse_lines<F: LineFormat>(
    core: &Core,
    format: F,
    lines: Vec<Line>,
    listed_max: usize,
) -> Result<ParsedLines<F::Parsed, F::Rejected>, Problem> {
    let length: usize = lines.iter().map(Line::length).sum();
    if lines.len() <= BATCH_LINES && length <= SMALL_BYTES {
        Ok(parse_and_group(&format, lines, listed_max))
    } else {
        core.body_pool.run(move || parse_and_group(&format, lines, listed_max)).await
    }
}

fn parse_and_group<F: LineFormat>(
    format: &F,
    lines: Vec<Line>,
    listed_max: usize,
) -> ParsedLines<F::Parsed, F::Rejected> {
    let mut valid = Vec::with_capacity(lines.len());
    let mut rejected = Vec::new();
    let mut unlisted_count = 0;
    for line in lines {
        let index = line.index;
        if rejected.len() < listed_max {
            match format.parse(line) {
                Ok((customer, parsed)) => valid.push((customer, (index, parsed))),
                Err(error) => rejected.push(error),
            }
        } else {
            match format.parse_without_diagnostics(&line) {
                Some((customer, parsed)) => valid.push((customer, (index, parsed))),
                None => unlisted_count += 1,
            }
        }
    }
    ParsedLines { by_customer: group_by_customer(valid), rejected, unlisted_count }
}

/// Splits a complete buffer into lines.
pub fn split_lines(bytes: &[u8], line_bytes_max: usize) -> Vec<Line> {
    let mut splitter = LineSplitter::new(line_bytes_max);
    let mut lines = Vec::new();
    splitter.push(bytes, &mut lines);
    splitter.finish(&mut lines);
    lines
}

/// Splits bytes into lines incrementally.
struct LineSplitter {
    pending: BytesMut,
    next_index: u64,
    line_bytes_max: usize,
    /// The line being read is too long already; the rest of it is thrown away.
    skipping: bool,
}

impl LineSplitter {
    fn new(line_bytes_max: usize) -> Self {
        LineSplitter { pending: BytesMut::new(), next_index: 0, line_bytes_max, skipping: false }
    }

    fn push(&mut self, bytes: &[u8], lines: &mut Vec<Line>) {
        let mut start = 0;
        for end in memchr::memchr_iter(b'\n', bytes) {
            if self.pending.capacity() < end - start {
                self.pending.reserve((bytes.len() - start).min(SHARED_BYTES));
            }
            self.extend(&bytes[start..end]);
            self.end_line(lines);
            start = end + 1;
        }
        self.extend(&bytes[start..]);
    }

    /// Emits a final line that has no line ending.
    fn finish(&mut self, lines: &mut Vec<Line>) {
        if self.skipping || !self.pending.is_empty() {
            self.end_line(lines);
        }
    }

    fn extend(&mut self, bytes: &[u8]) {
        self.skipping |= self.pending.len() + bytes.len() > self.line_bytes_max;
        if self.skipping {
            self.pending.clear();
        } else {
            self.pending.extend_from_slice(bytes);
        }
    }

    fn end_line(&mut self, lines: &mut Vec<Line>) {
        let index = self.next_index;
        self.next_index += 1;
        let text = self.pending.split().freeze();
        let text = if index == 0 { strip_bom(text) } else { text };
        if std::mem::take(&mut self.skipping) {
            lines.push(Line { index, text: Err(LineTooLong { line_bytes_max: self.line_bytes_max }) });
        } else if !text.trim_ascii().is_empty() {
            lines.push(Line { index, text: Ok(text) });
        }
    }
}

/// Groups items by customer: customers in the order of their first item, the items of each in the order they
/// came.
pub fn group_by_customer<T>(items: Vec<(CustomerId, T)>) -> Vec<(CustomerId, Vec<T>)> {
    let mut group_ixs = HashMap::with_capacity(items.len());
    let mut groups: Vec<(CustomerId, Vec<T>)> = Vec::with_capacity(items.len());
    for (customer, item) in items {
        let ix = *group_ixs.entry(customer.clone()).or_insert(groups.len());
        match groups.get_mut(ix) {
            Some((_, items)) => items.push(item),
            None => groups.push((customer, vec![item])),
        }
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::test::TestRequest;
    use actix_web::{FromRequest, dev};
    use futures_util::{StreamExt, stream};
    use tokio::time::sleep;

    fn split(chunks: &[&str], line_bytes_max: usize) -> Vec<(u64, Option<String>)> {
        let mut splitter = LineSplitter::new(line_bytes_max);
        let mut lines = Vec::new();
        chunks.iter().for_each(|chunk| splitter.push(chunk.as_bytes(), &mut lines));
        splitter.finish(&mut lines);
        let text = |line: Line| line.text.ok().map(|text| String::from_utf8(text.to_vec()).unwrap());
        lines.into_iter().map(|line| (line.index, text(line))).collect()
    }

    #[test]
    fn lines_are_independent_of_chunk_boundaries() {
        let body = "one\n\ntwo\r\nthree-too-long\nfour";
        let expected = split(&[body], 8);
        let texts: Vec<_> =
            expected.iter().map(|(index, text)| (*index, text.as_deref().map(str::trim_end))).collect();
        assert_eq!(texts, [(0, Some("one")), (2, Some("two")), (3, None), (4, Some("four"))]);
        for first in 0..body.len() {
            for second in first..body.len() {
                let chunks = [&body[..first], &body[first..second], &body[second..]];
                assert_eq!(split(&chunks, 8), expected, "{chunks:?}");
            }
        }
    }

    #[test]
    fn a_line_may_have_exactly_the_bytes_allowed() {
        let check = |chunks: &[&str], expected: &[(u64, Option<&str>)]| {
            let lines = split(chunks, 4);
            let lines: Vec<_> = lines.iter().map(|(index, text)| (*index, text.as_deref())).collect();
            assert_eq!(lines, expected, "{chunks:?}");
        };
        check(&["1234\n"], &[(0, Some("1234"))]);
        check(&["12345"], &[(0, None)]);
        check(&["123", "45", "67\n8"], &[(0, None), (1, Some("8"))]);
        check(&[""], &[]);
        check(&["\n \n"], &[]);
        check(&["\u{feff}1\n\u{feff}"], &[(0, Some("1")), (1, Some("\u{feff}"))]);
    }

    /// Reads a stream whose chunks arrive after the given delays in seconds. Returns each batch's line count, and the final error, if any.
    async fn read_slowly(chunks: Vec<(u64, Bytes)>, options: NodeOptions) -> (Vec<usize>, Option<String>) {
        let chunks = stream::iter(chunks).then(|(after_s, chunk)| async move {
            sleep(Duration::from_secs(after_s)).await;
            Ok(chunk)
        });
        let mut payload: dev::Payload = dev::Payload::Stream { payload: Box::pin(chunks) };
        let request = TestRequest::default().to_http_request();
        let payload = web::Payload::from_request(&request, &mut payload).await.unwrap();
        let budget = Arc::new(BufferBudget::new(&options));
        let mut lines = LineReader::new(payload, &options, &budget);
        let mut batches = Vec::new();
        loop {
            match lines.next_batch().await {
                Ok(Some(batch)) => batches.push(batch.len()),
                Ok(None) => return (batches, None),
                Err(problem) => return (batches, Some(problem.to_string())),
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn long_stream_times_out_only_when_it_stalls() {
        let line = || Bytes::from_static(b"{}\n");
        let (batches, error) = read_slowly(vec![(20, line()); 1_000], NodeOptions::default()).await;
        assert_eq!((batches.len(), error), (1_000, None));
        let trickle = vec![(1, Bytes::from_static(b"{")); 100];
        let (batches, error) = read_slowly(trickle, NodeOptions::default()).await;
        assert!(batches.is_empty() && error.is_some_and(|error| error.starts_with("body_timeout")));
    }

    #[tokio::test(start_paused = true)]
    async fn long_lines_shrink_the_batch_and_an_oversized_line_is_skipped() {
        let chunk = |length: usize| (0, Bytes::from(format!("{}\n", "x".repeat(length - 1))));
        let (batches, error) = read_slowly(vec![chunk(200 << 10); 20], NodeOptions::default()).await;
        assert!(
            batches.iter().all(|lines| *lines <= 6) && batches.iter().sum::<usize>() == 20,
            "{batches:?}"
        );
        assert_eq!(error, None);
        let endless = vec![(0, Bytes::from("x".repeat(1 << 20))); 3];
        let chunks = endless.into_iter().chain([chunk(2), chunk(9)]).collect();
        assert_eq!(read_slowly(chunks, NodeOptions::default()).await, (vec![2], None));
    }

    #[test]
    fn a_customers_items_keep_their_order() {
        let id = |text| CustomerId::new(text).unwrap();
        let items = vec![(id("b"), 1), (id("a"), 2), (id("b"), 3), (id("a"), 4), (id("c"), 5)];
        assert_eq!(
            group_by_customer(items),
            [(id("b"), vec![1, 3]), (id("a"), vec![2, 4]), (id("c"), vec![5])]
        );
    }
}
