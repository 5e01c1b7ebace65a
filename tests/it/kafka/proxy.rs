//! A proxy in front of a broker, which delays, counts and damages requests, and denies idempotent writes.
//!
//! Like the broker, it handles one request per connection at a time.

use super::broker::Broker;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

/// API keys of Kafka's protocol.
const PRODUCE: [u8; 2] = 0_u16.to_be_bytes();
const INIT_PRODUCER_ID: [u8; 2] = 22_u16.to_be_bytes();

/// Stops listening when dropped.
pub struct Proxy {
    pub address: String,
    shared: Arc<Shared>,
}

struct Shared {
    own: SocketAddr,
    broker: SocketAddr,
    latency: Duration,
    produce_requests: AtomicUsize,
    has_faults: AtomicBool,
    is_stopped: AtomicBool,
}

impl Proxy {
    /// Adds `latency` to each request.
    pub fn start(broker: &Broker, latency: Duration) -> Proxy {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let shared = Arc::new(Shared {
            own: listener.local_addr().unwrap(),
            broker: broker.address.parse().unwrap(),
            latency,
            produce_requests: AtomicUsize::new(0),
            has_faults: AtomicBool::new(false),
            is_stopped: AtomicBool::new(false),
        });
        let proxy = Proxy { address: shared.own.to_string(), shared: Arc::clone(&shared) };
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                if shared.is_stopped.load(Ordering::Acquire) {
                    return;
                }
                let shared = Arc::clone(&shared);
                std::thread::spawn(move || shared.forward(client));
            }
        });
        proxy
    }

    pub fn produce_requests(&self) -> usize {
        self.shared.produce_requests.load(Ordering::Acquire)
    }

    /// From now on, every 11th produce request fails the broker's checksum, and every 23rd loses its response.
    pub fn inject_faults(&self) {
        self.shared.has_faults.store(true, Ordering::Release);
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.shared.is_stopped.store(true, Ordering::Release);
        // Wakes the listener.
        let _ = TcpStream::connect(self.shared.own);
    }
}

impl Shared {
    /// Returning closes both connections.
    fn forward(&self, mut client: TcpStream) -> io::Result<()> {
        let mut broker = TcpStream::connect(self.broker)?;
        client.set_nodelay(true)?;
        broker.set_nodelay(true)?;
        loop {
            let mut request = read_frame(&mut client)?;
            if request[4..6] == INIT_PRODUCER_ID {
                return Ok(());
            }
            let is_produce = request[4..6] == PRODUCE;
            let number = self.produce_requests.fetch_add(usize::from(is_produce), Ordering::AcqRel) + 1;
            let may_fail = is_produce && self.has_faults.load(Ordering::Acquire);
            if may_fail && number.is_multiple_of(11) {
                let in_last_record = request.len() - 10;
                request[in_last_record] ^= 1;
            }

            std::thread::sleep(self.latency);
            broker.write_all(&request)?;
            let mut response = read_frame(&mut broker)?;
            if may_fail && number.is_multiple_of(23) {
                return Ok(());
            }
            self.advertise_proxy(&mut response);
            client.write_all(&response)?;
        }
    }

    /// Replaces the broker's address in a response, so that the client does not bypass the proxy.
    fn advertise_proxy(&self, response: &mut [u8]) {
        let [broker, own] = [self.broker, self.own].map(|address| {
            [address.ip().to_string().as_bytes(), &u32::from(address.port()).to_be_bytes()].concat()
        });
        if let Some(at) = response.windows(broker.len()).position(|bytes| bytes == broker) {
            response[at..at + own.len()].copy_from_slice(&own);
        }
    }
}

/// A request or response, with the four bytes of its length.
fn read_frame(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut frame = vec![0; 4 + u32::from_be_bytes(length) as usize];
    frame[..4].copy_from_slice(&length);
    stream.read_exact(&mut frame[4..])?;
    Ok(frame)
}
