//! Streams of lines: read batch by batch, never held as a whole.
//!
//! Knows bytes and lines. Leaves out what a line says ([`super::events`], [`super::imports`]).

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

/// Lines read before they are applied, about: enough to give each of many customers a share.
const BATCH_LINES: usize = 2000;
/// Bytes read before they are applied, about: as many as those lines have. Of long lines a batch has fewer.
const BATCH_BYTES: usize = 1 << 20;
/// Lines that came together share allocations of this size. A line that has begun keeps one, at worst.
const SHARED_BYTES: usize = 8 << 10;
/// How long lines wait for more of their batch from a slow sender.
const BATCH_WAIT: Duration = Duration::from_millis(20);

/// One line of a stream, or one item of a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// Its place in the body, from 0, blank lines counted.
    pub index: u64,
    /// Its text without the line end.
    pub text: Result<Bytes, LineTooLong>,
}

impl Line {
    fn length(&self) -> usize {
        self.text.as_ref().map_or(0, Bytes::len)
    }
}

/// A line that was skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the line is longer than {line_bytes_max} bytes")]
pub struct LineTooLong {
    /// The bound.
    pub line_bytes_max: usize,
}

/// The lines of a body.
pub struct LineReader {
    body: BodyReader,
    splitter: LineSplitter,
    /// The lines of the last batch, and what has come of the next.
    held: BufferReservation,
    /// What was read of the body before.
    begun: Option<Bytes>,
    ended: bool,
}

impl LineReader {
    /// Reads `payload`; lines longer than `line_bytes_max` are skipped and reported.
    pub fn new(payload: web::Payload, options: &NodeOptions, waiting: &Arc<BufferBudget>) -> Self {
        LineReader::continuing(BodyReader::stream(payload, options), None, options, waiting)
    }

    /// Reads on in a body that has `begun`.
    pub fn continuing(
        body: BodyReader,
        begun: Option<Bytes>,
        options: &NodeOptions,
        waiting: &Arc<BufferBudget>,
    ) -> Self {
        let (splitter, held) = (LineSplitter::new(options.line_bytes_max), BufferReservation::empty(waiting));
        LineReader { body, splitter, held, begun, ended: false }
    }

    /// Returns the lines received so far, up to about 2,000 and 1 MiB, or `None` at the end of the body. Batches shrink while
    /// slow clients fill the node's memory.
    ///
    /// # Errors
    /// The body stalled or was cut off, so no response will be read. 429 `overloaded` if not even one line fits.
    pub async fn next_batch(&mut self) -> Result<Option<Vec<Line>>, Problem> {
        let mut lines = Vec::new();
        self.held.force_resize(self.splitter.pending.len());
        while !self.ended
            && (lines.is_empty() || (lines.len() < BATCH_LINES && self.held.bytes() < BATCH_BYTES))
        {
            let bytes = if let Some(begun) = self.begun.take() {
                Some(begun)
            } else if lines.is_empty() {
                self.body.next_chunk().await?
            } else {
                match timeout(BATCH_WAIT, self.body.next_chunk()).await {
                    Ok(bytes) => bytes?,
                    Err(_) => break,
                }
            };
            let Some(bytes) = bytes else {
                self.ended = true;
                self.splitter.finish(&mut lines);
                break;
            };
            let index = self.splitter.next_index;
            self.splitter.push(&bytes, &mut lines);
            if self.splitter.next_index > index {
                self.body.record_progress();
            }
            let length = match lines.is_empty() {
                true => self.splitter.pending.len(),
                false => self.held.bytes() + bytes.len(),
            };
            match self.held.try_resize(length) {
                Ok(()) => {}
                Err(full) if lines.is_empty() => return Err(Problem::stream_overloaded(full, index)),
                Err(_) => break,
            }
        }
        Ok((!lines.is_empty()).then_some(lines))
    }
}

/// The next lines of many that are all there, as many as a batch of a stream has.
pub fn next_part(lines: &mut Peekable<vec::IntoIter<Line>>) -> Vec<Line> {
    let (mut part, mut length) = (Vec::new(), 0);
    while part.len() < BATCH_LINES && length < BATCH_BYTES {
        let Some(line) = lines.next() else { break };
        length += line.length();
        part.push(line);
    }
    part
}

/// What lines say of customers, and what is wrong with those that say nothing.
pub struct LinesRead<T, R> {
    /// Customers in the order of their first line, each with its lines in their order.
    pub by_customer: Vec<(CustomerId, Vec<(u64, T)>)>,
    /// Lines that can't be used, as far as they are listed.
    pub rejected: Vec<R>,
    /// Lines that can't be used and are only counted.
    pub unlisted_count: u64,
}

/// How the lines of one kind are read.
pub trait LineFormat: Send + 'static {
    /// What a line says.
    type Said: Send + 'static;
    /// What is wrong with a line.
    type Rejected: Send + 'static;
    /// What a line says, of whom, or what is wrong with it.
    fn read(&self, line: Line) -> Result<(CustomerId, Self::Said), Self::Rejected>;
    /// Parses a line without diagnostics, which cost more than detecting the error.
    fn read_if_right(&self, line: &Line) -> Option<(CustomerId, Self::Said)>;
}

/// Reads lines: beside the threads that answer, unless there are few. Says what is wrong with `listed_max` of them at
/// most.
pub async fn read_lines<F: LineFormat>(
    core: &Core,
    format: F,
    lines: Vec<Line>,
    listed_max: usize,
) -> Result<LinesRead<F::Said, F::Rejected>, Problem> {
    let length: usize = lines.iter().map(Line::length).sum();
    match lines.len() <= BATCH_LINES && length <= SMALL_BYTES {
        true => Ok(sort_lines(&format, lines, listed_max)),
        false => core.body_pool.run(move || sort_lines(&format, lines, listed_max)).await,
    }
}

fn sort_lines<F: LineFormat>(
    format: &F,
    lines: Vec<Line>,
    listed_max: usize,
) -> LinesRead<F::Said, F::Rejected> {
    let (mut said, mut rejected, mut unlisted_count) = (Vec::with_capacity(lines.len()), Vec::new(), 0);
    for line in lines {
        let index = line.index;
        if rejected.len() < listed_max {
            match format.read(line) {
                Ok((customer, words)) => said.push((customer, (index, words))),
                Err(fault) => rejected.push(fault),
            }
        } else {
            match format.read_if_right(&line) {
                Some((customer, words)) => said.push((customer, (index, words))),
                None => unlisted_count += 1,
            }
        }
    }
    LinesRead { by_customer: group_by_customer(said), rejected, unlisted_count }
}

/// The lines of bytes that are all there.
pub fn split_lines(bytes: &[u8], line_bytes_max: usize) -> Vec<Line> {
    let (mut splitter, mut lines) = (LineSplitter::new(line_bytes_max), Vec::new());
    splitter.push(bytes, &mut lines);
    splitter.finish(&mut lines);
    lines
}

/// Cuts bytes into lines.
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

    /// The last line needs no end.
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
    let mut places = HashMap::with_capacity(items.len());
    let mut sorted: Vec<(CustomerId, Vec<T>)> = Vec::with_capacity(items.len());
    for (customer, item) in items {
        let place = *places.entry(customer.clone()).or_insert(sorted.len());
        match sorted.get_mut(place) {
            Some((_, items)) => items.push(item),
            None => sorted.push((customer, vec![item])),
        }
    }
    sorted
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::test::TestRequest;
    use actix_web::{FromRequest, dev};
    use futures_util::{StreamExt, stream};
    use tokio::time::sleep;

    fn split(pieces: &[&str], line_bytes_max: usize) -> Vec<(u64, Option<String>)> {
        let (mut splitter, mut lines) = (LineSplitter::new(line_bytes_max), Vec::new());
        pieces.iter().for_each(|piece| splitter.push(piece.as_bytes(), &mut lines));
        splitter.finish(&mut lines);
        let text = |line: Line| line.text.ok().map(|text| String::from_utf8(text.to_vec()).unwrap());
        lines.into_iter().map(|line| (line.index, text(line))).collect()
    }

    #[test]
    fn lines_are_the_same_wherever_the_network_cut_them() {
        let body = "one\n\ntwo\r\nthree-too-long\nfour";
        let expected = split(&[body], 8);
        let texts: Vec<_> =
            expected.iter().map(|(index, text)| (*index, text.as_deref().map(str::trim_end))).collect();
        assert_eq!(texts, [(0, Some("one")), (2, Some("two")), (3, None), (4, Some("four"))]);
        for first in 0..body.len() {
            for second in first..body.len() {
                let pieces = [&body[..first], &body[first..second], &body[second..]];
                assert_eq!(split(&pieces, 8), expected, "{pieces:?}");
            }
        }
    }

    #[test]
    fn a_line_may_have_exactly_the_bytes_allowed() {
        let check = |pieces: &[&str], expected: &[(u64, Option<&str>)]| {
            let lines = split(pieces, 4);
            let lines: Vec<_> = lines.iter().map(|(index, text)| (*index, text.as_deref())).collect();
            assert_eq!(lines, expected, "{pieces:?}");
        };
        check(&["1234\n"], &[(0, Some("1234"))]);
        check(&["12345"], &[(0, None)]);
        check(&["123", "45", "67\n8"], &[(0, None), (1, Some("8"))]);
        check(&[""], &[]);
        check(&["\n \n"], &[]);
        check(&["\u{feff}1\n\u{feff}"], &[(0, Some("1")), (1, Some("\u{feff}"))]);
    }

    /// What is read of a stream whose pieces come at such distances: the lines of each batch, and how it ended.
    async fn read_slowly(pieces: Vec<(u64, Bytes)>, options: NodeOptions) -> (Vec<usize>, Option<String>) {
        let pieces = stream::iter(pieces).then(|(after_s, piece)| async move {
            sleep(Duration::from_secs(after_s)).await;
            Ok(piece)
        });
        let mut payload: dev::Payload = dev::Payload::Stream { payload: Box::pin(pieces) };
        let request = TestRequest::default().to_http_request();
        let payload = web::Payload::from_request(&request, &mut payload).await.unwrap();
        let waiting = Arc::new(BufferBudget::new(&options));
        let (mut lines, mut batches) = (LineReader::new(payload, &options, &waiting), Vec::new());
        loop {
            match lines.next_batch().await {
                Ok(Some(batch)) => batches.push(batch.len()),
                Ok(None) => return (batches, None),
                Err(problem) => return (batches, Some(problem.to_string())),
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_of_hours_goes_on_while_lines_come_and_ends_when_none_does() {
        let line = || Bytes::from_static(b"{}\n");
        let (batches, end) = read_slowly(vec![(20, line()); 1_000], NodeOptions::default()).await;
        assert_eq!((batches.len(), end), (1_000, None));
        let drops = vec![(1, Bytes::from_static(b"{")); 100];
        let (batches, end) = read_slowly(drops, NodeOptions::default()).await;
        assert!(batches.is_empty() && end.is_some_and(|end| end.starts_with("body_timeout")));
    }

    #[tokio::test(start_paused = true)]
    async fn a_batch_of_long_lines_has_fewer_and_a_line_too_long_does_not_end_the_stream() {
        let piece = |length: usize| (0, Bytes::from(format!("{}\n", "x".repeat(length - 1))));
        let (batches, end) = read_slowly(vec![piece(200 << 10); 20], NodeOptions::default()).await;
        assert!(
            batches.iter().all(|lines| *lines <= 6) && batches.iter().sum::<usize>() == 20,
            "{batches:?}"
        );
        assert_eq!(end, None);
        let endless = vec![(0, Bytes::from("x".repeat(1 << 20))); 3];
        let pieces = endless.into_iter().chain([piece(2), piece(9)]).collect();
        assert_eq!(read_slowly(pieces, NodeOptions::default()).await, (vec![2], None));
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
