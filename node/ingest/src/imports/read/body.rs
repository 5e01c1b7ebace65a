//! The body of an import. JSON Lines are streamed; a table is buffered first, because detecting its format needs all of it.
//!
//! For table parsing, see [`node_tables`].

use super::sample::hash_of;
use crate::lines::LineReader;
use actix_web::http::StatusCode;
use actix_web::web;
use aws_lc_rs::digest::{Context, Digest, SHA256, digest};
use bytes::{Buf, Bytes, BytesMut};
use node_runtime::call_error::CallError;
use node_tables::input::{NODE_BYTES_MAX, Opener, file_opener, opener};
use node_tables::text_format::GZIP_MAGIC;
use node_tables::workbook::ZIP_MAGIC;
use node_web::Core;
use node_web::error::Problem;
use node_web::request::BodyReader;
use node_web::slow_clients::BufferReservation;
use std::fs::File;
use std::io::{self, Read, Write};
use std::pin::Pin;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

/// Bodies up to this size are buffered in memory. Larger than the parts in which `rapport import` sends a file.
const MEMORY_BYTES: usize = 512 << 10;
/// Maximum leading whitespace before the byte that identifies the format.
const BLANK_BYTES_MAX: usize = 4 << 10;
/// Limits concurrent disk-buffered and streamed tables: each takes disk space from the store, or a thread.
const BODIES_MAX: usize = 4;
/// Capacity of the chunk queue of a streamed table.
const CHUNKS_WAITING_MAX: usize = 4;

/// One permit for each disk-buffered or streamed table on this node.
pub(crate) struct BodyPermits(Arc<Semaphore>);

impl Default for BodyPermits {
    fn default() -> Self {
        BodyPermits(Arc::new(Semaphore::new(BODIES_MAX)))
    }
}

/// A body whose first bytes have been read to detect its format.
pub struct SniffedBody {
    body: BodyReader,
    prefix: Bytes,
    is_eof: bool,
    reservation: BufferReservation,
    /// Whether the body is JSON Lines in UTF-8.
    pub is_ndjson: bool,
    /// Whether it is compressed, or a workbook.
    pub is_packed: bool,
}

impl SniffedBody {
    /// Reads enough to detect the format. `has_ndjson_type` is true if the content type is NDJSON.
    pub async fn read(payload: web::Payload, core: &Core, has_ndjson_type: bool) -> Result<Self, Problem> {
        let mut body = BodyReader::stream(payload, &core.options);
        let mut prefix = BytesMut::new();
        let mut is_eof = false;
        while !reveals_format(&prefix) && !is_eof {
            match body.next_chunk().await? {
                Some(bytes) => prefix.extend_from_slice(&bytes),
                None => is_eof = true,
            }
        }
        if prefix.starts_with(b"\xef\xbb\xbf") {
            prefix.advance(3);
        }
        let is_packed = prefix.starts_with(GZIP_MAGIC) || prefix.starts_with(ZIP_MAGIC);
        let is_text =
            !is_packed && !matches!(prefix[..], [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [_, 0, ..] | [0, ..]);
        let first_byte = prefix.trim_ascii_start().first();
        let is_ndjson = is_text && (has_ndjson_type || matches!(first_byte, None | Some(b'{')));
        let reservation = BufferReservation::empty(&core.buffer_budget);
        Ok(SniffedBody { body, prefix: prefix.freeze(), is_eof, reservation, is_ndjson, is_packed })
    }

    /// Streams the body's lines.
    pub fn lines(self, core: &Core) -> LineReader {
        LineReader::with_prefix(self.body, Some(self.prefix), &core.options, &core.buffer_budget)
    }

    /// Buffers the whole body, in memory or on disk.
    ///
    /// # Errors
    /// 413 `body_too_large` above the disk limit, 429 `overloaded` if too many bodies are buffered, or disk and transport errors.
    pub async fn buffer(mut self, core: &Core) -> Result<BufferedBody, Problem> {
        let mut block = self.next_block().await?;
        if self.is_eof {
            // A workbook is unpacked to disk.
            let permit = block.starts_with(ZIP_MAGIC).then(|| acquire_permit(core)).transpose()?;
            let content_hash = short_hash(&digest(&SHA256, &block));
            let open = guarded(opener(block), (self.reservation, permit));
            return Ok(BufferedBody { open, content_hash, is_large: false });
        }
        let permit = acquire_permit(core)?;
        let folder = core.options.data_dir.clone();
        let disk_problem = |error: io::Error| {
            let detail = format!("the body can't be buffered on disk: {error}");
            Problem::new(StatusCode::INSUFFICIENT_STORAGE, "no_room_on_disk", detail)
        };
        let file = core.blocking_pool.run(move || tempfile::tempfile_in(folder)).await?;
        let mut file = file.map_err(disk_problem)?;
        let mut hash = Context::new(&SHA256);
        let mut length = 0;
        while !block.is_empty() {
            hash.update(&block);
            length += block.len() as u64;
            if length > NODE_BYTES_MAX {
                return Err(too_large());
            }
            let write = move || file.write_all(&block).map(|()| file);
            file = core.blocking_pool.run(write).await?.map_err(disk_problem)?;
            block = self.next_block().await?;
        }
        Ok(BufferedBody {
            open: guarded(file_opener(file, length), permit),
            is_large: true,
            content_hash: short_hash(&hash.finish()),
        })
    }

    /// Streams a table whose format is known, without buffering it.
    pub async fn into_stream(mut self, core: &Core) -> Result<StreamedBody, Problem> {
        let permit = acquire_permit(core)?;
        let prefix = self.next_block().await?;
        let (sender, chunks) = mpsc::channel(CHUNKS_WAITING_MAX);
        let mut body = self.body;
        let is_eof = self.is_eof;
        let pump = async move {
            let _permit = permit;
            if is_eof {
                return;
            }
            loop {
                let (chunk, is_last) = match body.next_chunk().await {
                    Ok(Some(bytes)) => (Ok(bytes), false),
                    Ok(None) => return,
                    Err(problem) => (Err(io::Error::other(problem.to_string())), true),
                };
                if sender.send(chunk).await.is_err() || is_last {
                    return;
                }
            }
        };
        Ok(StreamedBody { prefix, rest: ChunkReader { chunks, chunk: Bytes::new() }, pump: Box::pin(pump) })
    }

    /// Reads about `MEMORY_BYTES` more. Returns an empty buffer at the end.
    async fn next_block(&mut self) -> Result<Bytes, Problem> {
        let mut block = BytesMut::from(std::mem::take(&mut self.prefix));
        while !self.is_eof && block.len() <= MEMORY_BYTES {
            match self.body.next_chunk().await? {
                Some(bytes) => block.extend_from_slice(&bytes),
                None => self.is_eof = true,
            }
            self.reservation.try_resize(block.len()).map_err(CallError::from)?;
        }
        Ok(block.freeze())
    }
}

/// Whether the prefix is long enough to detect the format.
fn reveals_format(prefix: &[u8]) -> bool {
    match prefix.trim_ascii_start() {
        [] => prefix.len() > BLANK_BYTES_MAX,
        [0xef, ..] => prefix.len() > 2,
        [b'P', ..] => prefix.len() >= ZIP_MAGIC.len(),
        _ => prefix.len() > 1,
    }
}

pub(crate) fn acquire_permit(core: &Core) -> Result<OwnedSemaphorePermit, Problem> {
    let permits = Arc::clone(&core.state::<BodyPermits>().0);
    permits.try_acquire_owned().map_err(|_| CallError::from(core.buffer_budget.overloaded()).into())
}

fn too_large() -> Problem {
    let detail = format!(
        "detecting a table's format requires buffering it, and this one has more than {NODE_BYTES_MAX} \
         bytes; send it in parts, or specify its format in the mapping: encoding, separator, decimal and \
         dates"
    );
    Problem::too_large("body_too_large", detail)
}

/// A short identifier for a body's content.
fn short_hash(hash: &Digest) -> String {
    hex::encode(&hash.as_ref()[..6])
}

/// A complete body that can be read repeatedly.
pub struct BufferedBody {
    /// Keeps the body's share of memory, or its permit.
    pub open: Opener,
    pub content_hash: String,
    /// Whether it has spilled to disk, so that importing it takes a while.
    pub is_large: bool,
}

impl BufferedBody {
    /// Wraps and hashes the first `length` bytes of a file: another process may still append to it. Blocks.
    pub fn from_file(file: File, length: u64) -> io::Result<BufferedBody> {
        let open = file_opener(file, length);
        Ok(BufferedBody { content_hash: hash_of(&mut open()?)?, open, is_large: true })
    }
}

/// Keeps `guard` for as long as the body can be opened.
fn guarded(open: Opener, guard: impl Send + Sync + 'static) -> Opener {
    Arc::new(move || {
        let _guard = &guard;
        open()
    })
}

/// A body that is parsed while it arrives.
pub struct StreamedBody {
    /// The bytes already read.
    pub prefix: Bytes,
    /// A blocking reader for the remainder.
    pub rest: ChunkReader,
    /// Feeds `rest` while it is polled.
    pub pump: Pin<Box<dyn Future<Output = ()>>>,
}

/// A blocking reader over chunks that another thread supplies.
pub struct ChunkReader {
    chunks: mpsc::Receiver<io::Result<Bytes>>,
    chunk: Bytes,
}

impl Read for ChunkReader {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        while self.chunk.is_empty() {
            match self.chunks.blocking_recv() {
                Some(chunk) => self.chunk = chunk?,
                None => return Ok(0),
            }
        }
        let length = self.chunk.len().min(bytes.len());
        self.chunk.copy_to_slice(&mut bytes[..length]);
        Ok(length)
    }
}
