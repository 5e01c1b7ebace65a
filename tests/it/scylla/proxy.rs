//! A proxy between a node and its server that can be cut, restored and slowed, and can hold single requests back.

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
    ends: Mutex<Vec<TcpStream>>,
    holds: Mutex<Vec<(FramePredicate, mpsc::Sender<HeldRequest>)>>,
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
                    kept.forward(&client, &upstream);
                }
            }
        });
        CqlProxy { address, state }
    }

    /// Closes every connection, and every new one.
    pub fn cut(&self) {
        self.state.is_cut.store(true, Ordering::Release);
        for end in self.state.ends.lock().unwrap().drain(..) {
            // An error means that it is closed already.
            let _ = end.shutdown(Shutdown::Both);
        }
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
    fn forward(self: &Arc<Self>, client: &TcpStream, upstream: &TcpStream) {
        let mut ends = self.ends.lock().unwrap();
        // A cut since this connection was accepted has not closed it.
        if self.is_cut.load(Ordering::Acquire) {
            return;
        }
        for (from, to, is_request) in [(client, upstream, true), (upstream, client, false)] {
            let mut from = from.try_clone().unwrap();
            let mut to = to.try_clone().unwrap();
            // An error means that it is closed already.
            let _ = to.set_nodelay(true);
            ends.push(from.try_clone().unwrap());
            let state = Arc::clone(self);
            std::thread::spawn(move || {
                let mut bytes = vec![0; 64 << 10];
                let mut unsent = Vec::new();
                while let Ok(count @ 1..) = from.read(&mut bytes) {
                    std::thread::sleep(Duration::from_millis(state.delay_ms.load(Ordering::Acquire)));
                    unsent.extend(&bytes[..count]);
                    let ready = if is_request {
                        state.take_requests(&mut unsent)
                    } else {
                        std::mem::take(&mut unsent)
                    };
                    if to.write_all(&ready).is_err() {
                        break;
                    }
                }
                // Propagate the close to the other end, whatever its cause.
                let _ = to.shutdown(Shutdown::Both);
            });
        }
    }

    /// Removes the complete frames from `received`, and returns what is to be sent for them.
    fn take_requests(&self, received: &mut Vec<u8>) -> Vec<u8> {
        let mut ready = Vec::new();
        while received.len() >= HEADER_BYTES && received.len() >= HEADER_BYTES + body_bytes(received) {
            let frame: Vec<u8> = received.drain(..HEADER_BYTES + body_bytes(received)).collect();
            if [EXECUTE, BATCH].contains(&frame[OPCODE_AT]) {
                self.requests.fetch_add(1, Ordering::AcqRel);
            }

            let mut holds = self.holds.lock().unwrap();
            let Some(ix) = holds.iter().position(|(matches, _)| matches(&frame)) else {
                ready.extend(frame);
                continue;
            };

            let substitute = [frame[0], 0, frame[2], frame[3], OPTIONS, 0, 0, 0, 0];
            match holds.swap_remove(ix).1.send(HeldRequest(frame)) {
                Ok(()) => ready.extend(substitute),
                // The test no longer waits for it.
                Err(mpsc::SendError(HeldRequest(frame))) => ready.extend(frame),
            }
        }
        ready
    }
}
