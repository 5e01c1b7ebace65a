//! A TCP proxy between store and server that counts requests and injects delays, cuts, closes, one-way loss and empty pages.

use parking_lot::Mutex;
use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// Opcode of a request that executes a prepared statement, and of a batch: native protocol, version 4.
const EXECUTE: u8 = 0x0a;
const BATCH: u8 = 0x0d;
/// A frame's head: version, flags, stream, opcode, length.
const HEAD_BYTES: usize = 9;
/// The flags of a request with a page size, and with a paging state.
const HAS_PAGE_SIZE: u8 = 0x04;
const HAS_PAGING_STATE: u8 = 0x08;
/// The paging state of an inserted page, with its length.
const INSERTED_STATE: &[u8] = b"\0\0\0\x08inserted";

/// The streams of a connection whose next response is replaced by an empty page.
type Streams = Mutex<HashSet<[u8; 2]>>;

/// A direction of the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    Requests,
    Answers,
}

/// What the wire does.
#[derive(Default)]
struct State {
    delay_ms: AtomicU64,
    /// Answers of the server go nowhere; connections stay open.
    deaf: AtomicBool,
    /// New connections are closed at once.
    refusing: AtomicBool,
    inserts_empty_pages: AtomicBool,
    requests: AtomicU64,
}

/// A wire to the server.
pub struct Proxy {
    pub address: String,
    state: Arc<State>,
    cuts: watch::Sender<u64>,
    halves: watch::Sender<Option<Direction>>,
    accepting: JoinHandle<()>,
}

impl Proxy {
    pub async fn start(server: &str) -> Proxy {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let state = Arc::new(State::default());
        let (cuts, cut) = watch::channel(0);
        let (halves, half) = watch::channel(None);
        let server = server.to_owned();
        let kept = Arc::clone(&state);
        let accepting = tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                if kept.refusing.load(Ordering::Acquire) {
                    continue;
                }
                let Ok(upstream) = TcpStream::connect(&server).await else { continue };
                tokio::spawn(forward(client, upstream, Arc::clone(&kept), cut.clone(), half.clone()));
            }
        });
        Proxy { address, state, cuts, halves, accepting }
    }

    /// Every message takes this much longer, each way.
    pub fn delay(&self, delay_ms: u64) {
        self.state.delay_ms.store(delay_ms, Ordering::Release);
    }

    /// What the server answers does not arrive; what is asked does.
    pub fn drop_responses(&self, deaf: bool) {
        self.state.deaf.store(deaf, Ordering::Release);
    }

    /// Every paged result begins with an empty page, as ScyllaDB's does after many tombstones.
    pub fn insert_empty_pages(&self) {
        self.state.inserts_empty_pages.store(true, Ordering::Release);
    }

    /// Closes every connection at once.
    pub fn cut(&self) {
        self.cuts.send_modify(|count| *count += 1);
    }

    /// Half-closes every connection: one end receives EOF, and the other direction stays open.
    pub fn half_close(&self, direction: Direction) {
        self.halves.send_replace(Some(direction));
    }

    /// Closes every connection, and every new one.
    pub fn set_down(&self, gone: bool) {
        self.state.refusing.store(gone, Ordering::Release);
        if gone {
            self.cut();
        }
    }

    /// How many prepared statements and batches were asked for.
    pub fn requests(&self) -> u64 {
        self.state.requests.load(Ordering::Acquire)
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

async fn forward(
    client: TcpStream,
    server: TcpStream,
    state: Arc<State>,
    mut cut: watch::Receiver<u64>,
    half: watch::Receiver<Option<Direction>>,
) {
    let (from_client, mut to_client) = client.into_split();
    let (from_server, mut to_server) = server.into_split();
    let streams = Streams::default();
    cut.mark_unchanged();
    let requests = async {
        tokio::select! {
            () = forward_requests(from_client, &mut to_server, &state, &streams) => return,
            () = closed(half.clone(), Direction::Requests) => {}
        }
        close(&mut to_server).await;
    };
    let answers = async {
        tokio::select! {
            () = forward_responses(from_server, &mut to_client, &state, &streams) => return,
            () = closed(half.clone(), Direction::Answers) => {}
        }
        close(&mut to_client).await;
    };
    tokio::select! {
        _ = cut.changed() => {}
        () = requests => {}
        () = answers => {}
    }
}

/// Returns when this direction is to be closed.
async fn closed(mut half: watch::Receiver<Option<Direction>>, direction: Direction) {
    half.mark_unchanged();
    while half.changed().await.is_ok() {
        if *half.borrow_and_update() == Some(direction) {
            return;
        }
    }
    std::future::pending::<()>().await;
}

/// Says that no more will come, and leaves it to the other direction to end the connection.
async fn close(to: &mut OwnedWriteHalf) {
    // An error means that it is closed already.
    let _ = to.shutdown().await;
    std::future::pending::<()>().await;
}

async fn forward_requests(
    mut from: OwnedReadHalf,
    to: &mut OwnedWriteHalf,
    state: &State,
    streams: &Streams,
) {
    while let Some(mut frame) = read_frame(&mut from).await {
        if frame[4] == EXECUTE || frame[4] == BATCH {
            state.requests.fetch_add(1, Ordering::AcqRel);
        }
        if frame[4] == EXECUTE && state.inserts_empty_pages.load(Ordering::Acquire) {
            track_paging(&mut frame, streams);
        }
        wait(state).await;
        if to.write_all(&frame).await.is_err() {
            return;
        }
    }
}

async fn forward_responses(
    mut from: OwnedReadHalf,
    to: &mut OwnedWriteHalf,
    state: &State,
    streams: &Streams,
) {
    while let Some(mut frame) = read_frame(&mut from).await {
        let stream = [frame[2], frame[3]];
        if streams.lock().remove(&stream) {
            frame = empty_page(stream);
        }
        wait(state).await;
        if !state.deaf.load(Ordering::Acquire) && to.write_all(&frame).await.is_err() {
            return;
        }
    }
}

async fn read_frame(from: &mut OwnedReadHalf) -> Option<Vec<u8>> {
    let mut frame = vec![0; HEAD_BYTES];
    from.read_exact(&mut frame).await.ok()?;
    let length = u32::from_be_bytes(frame[5..HEAD_BYTES].try_into().unwrap()) as usize;
    frame.resize(HEAD_BYTES + length, 0);
    from.read_exact(&mut frame[HEAD_BYTES..]).await.ok()?;
    Some(frame)
}

/// Marks a request for a first page, and turns the request that follows the inserted page into one for the server's first.
fn track_paging(frame: &mut Vec<u8>, streams: &Streams) {
    // After the statement's id, with its length, and the consistency level.
    let flags_at = HEAD_BYTES + 2 + usize::from(frame[HEAD_BYTES + 1]) + 2;
    if let Some(at) = frame.windows(INSERTED_STATE.len()).position(|bytes| bytes == INSERTED_STATE) {
        frame.drain(at..at + INSERTED_STATE.len());
        frame[flags_at] &= !HAS_PAGING_STATE;
        set_length(frame);
    } else if frame[flags_at] & (HAS_PAGE_SIZE | HAS_PAGING_STATE) == HAS_PAGE_SIZE {
        streams.lock().insert([frame[2], frame[3]]);
    }
}

fn empty_page(stream: [u8; 2]) -> Vec<u8> {
    let result_head = [0x84, 0, stream[0], stream[1], 0x08, 0, 0, 0, 0];
    // The kind "rows", the flag "has more pages", and no columns.
    let metadata = [0, 0, 0, 2, 0, 0, 0, 2, 0, 0, 0, 0];
    let row_count = [0; 4];
    let mut frame = [&result_head[..], &metadata[..], INSERTED_STATE, &row_count[..]].concat();
    set_length(&mut frame);
    frame
}

fn set_length(frame: &mut [u8]) {
    let length = (frame.len() - HEAD_BYTES) as u32;
    frame[5..HEAD_BYTES].copy_from_slice(&length.to_be_bytes());
}

async fn wait(state: &State) {
    let delay_ms = state.delay_ms.load(Ordering::Acquire);
    if delay_ms > 0 {
        tokio::time::sleep(Duration::from_millis(delay_ms)).await;
    }
}
