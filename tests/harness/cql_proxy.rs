//! A proxy before a CQL server. It counts requests, and injects cuts, delays, one-way loss, late requests and empty pages.

mod paging;

use paging::{Streams, empty_page, track_paging};
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

/// A frame's header in version 4 of the protocol: version, flags, stream (2 bytes), opcode, length (4 bytes).
const HEADER_BYTES: usize = 9;
const OPCODE_AT: usize = 4;
const STARTUP: u8 = 0x01;
const READY: u8 = 0x02;
const OPTIONS: u8 = 0x05;
const RESULT: u8 = 0x08;
const EXECUTE: u8 = 0x0a;
const BATCH: u8 = 0x0d;

type FramePredicate = Box<dyn Fn(&[u8]) -> bool + Send>;

/// The proxy. Its threads end with the test process.
pub struct CqlProxy {
    pub address: String,
    state: Arc<ProxyState>,
}

#[derive(Default)]
struct ProxyState {
    is_cut: AtomicBool,
    delay_ms: AtomicU64,
    requests: AtomicU64,
    drops_responses: AtomicBool,
    inserts_empty_pages: AtomicBool,
    pipes: Mutex<Vec<Arc<Pipe>>>,
    holds: Mutex<Vec<(FramePredicate, mpsc::Sender<HeldRequest>)>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    Requests,
    Responses,
}

/// One direction of a connection.
struct Pipe {
    direction: Direction,
    from: Arc<TcpStream>,
    to: Arc<TcpStream>,
    is_half_closed: AtomicBool,
}

/// A request that has not reached the server yet.
pub struct HeldRequest(Vec<u8>);

impl HeldRequest {
    /// Sends it, and waits until the server has applied it.
    pub fn deliver(self, server: &str) {
        let mut connection = TcpStream::connect(server).unwrap();
        connection.set_read_timeout(Some(Duration::from_secs(60))).unwrap();

        let options = b"\0\x01\0\x0bCQL_VERSION\0\x053.0.0";
        let startup = [&[4, 0, 0, 0, STARTUP, 0, 0, 0, options.len() as u8], &options[..]].concat();
        for (request, expected) in [(startup, READY), (self.0, RESULT)] {
            connection.write_all(&request).unwrap();
            let mut header = [0; HEADER_BYTES];
            connection.read_exact(&mut header).unwrap();
            let mut body = vec![0; body_bytes(&header)];
            connection.read_exact(&mut body).unwrap();
            assert_eq!(header[OPCODE_AT], expected, "{}", String::from_utf8_lossy(&body));
        }
    }
}

fn body_bytes(header: &[u8]) -> usize {
    u32::from_be_bytes(header[OPCODE_AT + 1..HEADER_BYTES].try_into().unwrap()) as usize
}

impl CqlProxy {
    pub fn start(server: &str) -> CqlProxy {
        CqlProxy::start_at("127.0.0.1:0", server)
    }

    pub fn start_at(address: &str, server: &str) -> CqlProxy {
        let listener = TcpListener::bind(address).unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let state = Arc::new(ProxyState::default());
        let server = server.to_owned();
        let kept = Arc::clone(&state);
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                if !kept.is_cut.load(Ordering::Acquire)
                    && let Ok(upstream) = TcpStream::connect(&server)
                {
                    kept.connect(&Arc::new(client), &Arc::new(upstream));
                }
            }
        });
        CqlProxy { address, state }
    }

    /// Closes every connection, and every new one.
    pub fn cut(&self) {
        self.state.is_cut.store(true, Ordering::Release);
        self.close_connections();
    }

    /// Closes every connection, but accepts new ones.
    pub fn close_connections(&self) {
        for pipe in self.state.pipes.lock().unwrap().drain(..) {
            // An error means that it is closed already.
            let _ = pipe.to.shutdown(Shutdown::Both);
        }
    }

    /// Half-closes every connection: one end receives EOF, and the other direction stays open.
    pub fn half_close(&self, direction: Direction) {
        for pipe in self.state.pipes.lock().unwrap().iter().filter(|pipe| pipe.direction == direction) {
            pipe.is_half_closed.store(true, Ordering::Release);
            let _ = pipe.to.shutdown(Shutdown::Write);
        }
    }

    /// Whether responses are lost, while requests still arrive.
    pub fn drop_responses(&self, is_dropping: bool) {
        self.state.drops_responses.store(is_dropping, Ordering::Release);
    }

    /// Every paged result begins with an empty page, as ScyllaDB's does after many tombstones.
    pub fn insert_empty_pages(&self) {
        self.state.inserts_empty_pages.store(true, Ordering::Release);
    }

    /// Lets new connections through again.
    pub fn heal(&self) {
        self.state.is_cut.store(false, Ordering::Release);
    }

    /// Holds back the next request whose frame matches. Its sender gets a meaningless response at once, which leaves the outcome as
    /// unknown as a timeout does.
    pub fn hold_next(&self, matches: impl Fn(&[u8]) -> bool + Send + 'static) -> mpsc::Receiver<HeldRequest> {
        let (sender, receiver) = mpsc::channel();
        self.state.holds.lock().unwrap().push((Box::new(matches), sender));
        receiver
    }

    /// How many prepared statements and batches were sent.
    pub fn requests(&self) -> u64 {
        self.state.requests.load(Ordering::Acquire)
    }

    /// Everything takes this much longer, each way.
    pub fn slow(&self, delay_ms: u64) {
        self.state.delay_ms.store(delay_ms, Ordering::Release);
    }
}

impl ProxyState {
    fn connect(self: &Arc<Self>, client: &Arc<TcpStream>, server: &Arc<TcpStream>) {
        let mut pipes = self.pipes.lock().unwrap();
        // A cut since this connection was accepted has not closed it.
        if self.is_cut.load(Ordering::Acquire) {
            return;
        }

        let streams = Arc::<Streams>::default();
        for (from, to, direction) in
            [(client, server, Direction::Requests), (server, client, Direction::Responses)]
        {
            // An error means that it is closed already.
            let _ = to.set_nodelay(true);
            let is_half_closed = AtomicBool::new(false);
            let pipe =
                Arc::new(Pipe { direction, from: Arc::clone(from), to: Arc::clone(to), is_half_closed });
            pipes.push(Arc::clone(&pipe));

            let state = Arc::clone(self);
            let streams = Arc::clone(&streams);
            std::thread::spawn(move || state.forward(&pipe, &streams));
        }
    }

    fn forward(&self, pipe: &Pipe, streams: &Streams) {
        let mut buffer = vec![0; 64 << 10];
        let mut received = Vec::new();
        while let Ok(count @ 1..) = (&*pipe.from).read(&mut buffer) {
            std::thread::sleep(Duration::from_millis(self.delay_ms.load(Ordering::Acquire)));
            received.extend(&buffer[..count]);

            let mut ready = Vec::new();
            while received.len() >= HEADER_BYTES && received.len() >= HEADER_BYTES + body_bytes(&received) {
                let frame = received.drain(..HEADER_BYTES + body_bytes(&received)).collect();
                ready.extend(match pipe.direction {
                    Direction::Requests => self.on_request(frame, streams),
                    Direction::Responses => self.on_response(frame, streams),
                });
            }

            if (&*pipe.to).write_all(&ready).is_err() && !pipe.is_half_closed.load(Ordering::Acquire) {
                break;
            }
        }

        // Propagate the close to the other end, whatever its cause.
        let _ = pipe.to.shutdown(Shutdown::Both);
    }

    /// Returns what the server gets.
    fn on_request(&self, mut frame: Vec<u8>, streams: &Streams) -> Vec<u8> {
        if [EXECUTE, BATCH].contains(&frame[OPCODE_AT]) {
            self.requests.fetch_add(1, Ordering::AcqRel);
        }
        if frame[OPCODE_AT] == EXECUTE && self.inserts_empty_pages.load(Ordering::Acquire) {
            track_paging(&mut frame, streams);
        }

        let mut holds = self.holds.lock().unwrap();
        let Some(ix) = holds.iter().position(|(matches, _)| matches(&frame)) else { return frame };

        let substitute = vec![frame[0], 0, frame[2], frame[3], OPTIONS, 0, 0, 0, 0];
        match holds.swap_remove(ix).1.send(HeldRequest(frame)) {
            Ok(()) => substitute,
            // The test no longer waits for it.
            Err(mpsc::SendError(HeldRequest(frame))) => frame,
        }
    }

    /// Returns what the client gets.
    fn on_response(&self, frame: Vec<u8>, streams: &Streams) -> Vec<u8> {
        let stream = [frame[2], frame[3]];
        let frame = if streams.lock().remove(&stream) { empty_page(stream) } else { frame };
        if self.drops_responses.load(Ordering::Acquire) { Vec::new() } else { frame }
    }
}
