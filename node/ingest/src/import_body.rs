//! The body of an import: lines of JSON are read as they come; a table is kept first, since all of it has to be seen before its
//! first row.
//!
//! Leaves out what the rows say ([`super::imports`]) and how tables are read ([`node_tables`]).

use crate::lines::LineReader;
use actix_web::http::StatusCode;
use actix_web::web;
use bytes::{Buf, Bytes, BytesMut};
use node_runtime::call_error::CallError;
use node_web::Core;
use node_web::error::Problem;
use node_web::request::BodyReader;
use node_web::slow_clients::BufferReservation;
use ring::digest::{Context, Digest, SHA256, digest};
use std::fs::File;
use std::io::{self, Cursor, Read, Write};
use std::os::unix::fs::FileExt;
use std::pin::Pin;
use tokio::sync::{Semaphore, SemaphorePermit, mpsc};

/// A body up to this size is kept in memory: more than the parts in which `rapport import` sends a file.
const MEMORY_BYTES: usize = 512 << 10;
/// The largest body that is put on disk, and the largest text that one may unpack to: some ten million customers with a few columns.
pub const DISK_BYTES_MAX: u64 = 1 << 30;
/// Maximum leading whitespace before the byte that identifies the format.
const BLANK_BYTES_MAX: usize = 4 << 10;
/// Bodies on disk or under way at once: each takes room from the store, or a thread.
static PLACES: Semaphore = Semaphore::const_new(4);
/// Chunks that wait for a table which is read as it comes.
const CHUNKS_WAITING_MAX: usize = 4;

/// A body whose beginning has been seen.
pub struct BegunBody {
    body: BodyReader,
    begun: Bytes,
    ended: bool,
    held: BufferReservation,
    /// Lines of JSON in UTF-8.
    pub has_lines: bool,
    /// Compressed by gzip.
    pub is_packed: bool,
}

impl BegunBody {
    /// Reads enough to detect the format. `is_named_lines`: the content type is NDJSON.
    pub async fn read(payload: web::Payload, core: &Core, is_named_lines: bool) -> Result<Self, Problem> {
        let mut body = BodyReader::stream(payload, &core.options);
        let (mut begun, mut ended) = (BytesMut::new(), false);
        while !reveals_format(&begun) && !ended {
            match body.next_chunk().await? {
                Some(bytes) => begun.extend_from_slice(&bytes),
                None => ended = true,
            }
        }
        if begun.starts_with(b"\xef\xbb\xbf") {
            begun.advance(3);
        }
        let is_text = !matches!(
            begun[..],
            [0x1f, 0x8b, ..] | [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [_, 0, ..] | [0, ..]
        );
        let begins = begun.trim_ascii_start().first();
        let has_lines = is_text && (is_named_lines || matches!(begins, None | Some(b'{')));
        let is_packed = begun.starts_with(&[0x1f, 0x8b]);
        let held = BufferReservation::empty(&core.buffer_budget);
        Ok(BegunBody { body, begun: begun.freeze(), ended, held, has_lines, is_packed })
    }

    /// Its lines, as they come.
    pub fn lines(self, core: &Core) -> LineReader {
        LineReader::continuing(self.body, Some(self.begun), &core.options, &core.buffer_budget)
    }

    /// All of it.
    ///
    /// # Errors
    /// 413 `body_too_large` beyond what is put on disk, 429 `overloaded` while others are there, and those of the disk and the sender.
    pub async fn keep(mut self, core: &Core) -> Result<KeptBody, Problem> {
        let mut part = self.next_part().await?;
        if self.ended {
            let name = name_of(&digest(&SHA256, &part));
            return Ok(KeptBody { place: BodyPlace::Memory(part, self.held), name });
        }
        let place = take_place(core)?;
        let folder = core.options.data_dir.clone();
        let disk_problem = |error: io::Error| {
            let detail = format!("the body can't be buffered on disk: {error}");
            Problem::new(StatusCode::INSUFFICIENT_STORAGE, "no_room_on_disk", detail)
        };
        let file = core.blocking_pool.run(move || tempfile::tempfile_in(folder)).await?;
        let (mut file, mut hash, mut length) = (file.map_err(disk_problem)?, Context::new(&SHA256), 0);
        while !part.is_empty() {
            hash.update(&part);
            length += part.len() as u64;
            if length > DISK_BYTES_MAX {
                return Err(too_large());
            }
            let write = move || file.write_all(&part).map(|()| file);
            file = core.blocking_pool.run(write).await?.map_err(disk_problem)?;
            part = self.next_part().await?;
        }
        Ok(KeptBody { place: BodyPlace::Disk(file, place), name: name_of(&hash.finish()) })
    }

    /// A table that needs not be seen as a whole: its beginning, the rest as it comes, and the work that brings it.
    pub async fn pass(mut self, core: &Core) -> Result<PassingBody, Problem> {
        let place = take_place(core)?;
        let begun = self.next_part().await?;
        let (sender, chunks) = mpsc::channel(CHUNKS_WAITING_MAX);
        let mut body = self.body;
        let ended = self.ended;
        let bring = async move {
            let _place = place;
            if ended {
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
        Ok(PassingBody { begun, rest: PassingBytes { chunks, chunk: Bytes::new() }, bring: Box::pin(bring) })
    }

    /// What comes next, about as much as is kept in memory; nothing after the end.
    async fn next_part(&mut self) -> Result<Bytes, Problem> {
        let mut part = BytesMut::from(std::mem::take(&mut self.begun));
        while !self.ended && part.len() <= MEMORY_BYTES {
            match self.body.next_chunk().await? {
                Some(bytes) => part.extend_from_slice(&bytes),
                None => self.ended = true,
            }
            self.held.try_resize(part.len()).map_err(CallError::from)?;
        }
        Ok(part.freeze())
    }
}

/// Whether the first bytes say what a body is.
fn reveals_format(begun: &[u8]) -> bool {
    match begun.trim_ascii_start() {
        [] => begun.len() > BLANK_BYTES_MAX,
        [0xef, ..] => begun.len() > 2,
        _ => begun.len() > 1,
    }
}

fn take_place(core: &Core) -> Result<SemaphorePermit<'static>, Problem> {
    PLACES.try_acquire().map_err(|_| CallError::from(core.buffer_budget.overloaded()).into())
}

fn too_large() -> Problem {
    let detail = format!(
        "detecting a table's format requires buffering it, and this one has more than {DISK_BYTES_MAX} \
         bytes; send it in parts, or specify its format in the mapping: encoding, separator, decimal and \
         dates"
    );
    Problem::too_large("body_too_large", detail)
}

/// Names what a body holds: the same again has the same name.
fn name_of(hash: &Digest) -> String {
    hex::encode(&hash.as_ref()[..6])
}

/// A body that is there as a whole.
pub struct KeptBody {
    place: BodyPlace,
    /// Names what it holds.
    pub name: String,
}

enum BodyPlace {
    Memory(Bytes, #[allow(dead_code, reason = "counts the bytes until it is dropped")] BufferReservation),
    /// The file has no name, and is gone when the node ends.
    Disk(File, #[allow(dead_code, reason = "keeps the place until it is dropped")] SemaphorePermit<'static>),
    /// The first so many bytes of a file that somebody else may append to.
    Dropped(File, u64),
}

impl KeptBody {
    /// The first `length` bytes of a file, named by their hash. Blocks.
    pub fn of_file(file: File, length: u64) -> io::Result<KeptBody> {
        let mut body = KeptBody { place: BodyPlace::Dropped(file, length), name: String::new() };
        body.name = hash_of(&mut body.open()?)?;
        Ok(body)
    }

    /// Whether it is so long that its rows take a while.
    pub fn is_long(&self) -> bool {
        matches!(self.place, BodyPlace::Disk(..))
    }

    /// Its bytes from the beginning.
    pub fn open(&self) -> io::Result<Box<dyn Read + Send>> {
        let rewound = |file: &File| file.try_clone().map(|file| FileReader { file, offset: 0 });
        match &self.place {
            BodyPlace::Memory(bytes, _) => Ok(Box::new(Cursor::new(bytes.clone()))),
            BodyPlace::Disk(file, _) => Ok(Box::new(rewound(file)?)),
            BodyPlace::Dropped(file, length) => Ok(Box::new(rewound(file)?.take(*length))),
        }
    }
}

/// Reads a file at an offset of its own: cloned handles share theirs.
struct FileReader {
    file: File,
    offset: u64,
}

impl Read for FileReader {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read_at(bytes, self.offset)?;
        self.offset += count as u64;
        Ok(count)
    }
}

/// The hash that identifies a dropped file in the store. Blocks.
pub fn hash_of(bytes: &mut dyn Read) -> io::Result<String> {
    let (mut hash, mut buffer) = (Context::new(&SHA256), vec![0; MEMORY_BYTES]);
    loop {
        match bytes.read(&mut buffer)? {
            0 => return Ok(hex::encode(&hash.finish().as_ref()[..16])),
            read => hash.update(&buffer[..read]),
        }
    }
}

/// A body that is read as it comes.
pub struct PassingBody {
    /// Its beginning.
    pub begun: Bytes,
    /// What follows; waits for it.
    pub rest: PassingBytes,
    /// Brings what follows, as long as it is polled.
    pub bring: Pin<Box<dyn Future<Output = ()>>>,
}

/// Bytes that are read on one thread while another brings them.
pub struct PassingBytes {
    chunks: mpsc::Receiver<io::Result<Bytes>>,
    chunk: Bytes,
}

impl Read for PassingBytes {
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
