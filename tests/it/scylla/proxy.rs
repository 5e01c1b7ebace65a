//! A proxy between a node and its server that can be cut, restored and slowed.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// The proxy. Its threads end with the test process.
pub struct CqlProxy {
    pub address: String,
    state: Arc<ProxyState>,
}

#[derive(Default)]
struct ProxyState {
    is_cut: AtomicBool,
    delay_ms: AtomicU64,
    ends: Mutex<Vec<TcpStream>>,
}

impl CqlProxy {
    pub fn start(server: &str) -> CqlProxy {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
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
        for (from, to) in [(client, upstream), (upstream, client)] {
            let mut from = from.try_clone().unwrap();
            let mut to = to.try_clone().unwrap();
            ends.push(from.try_clone().unwrap());
            let state = Arc::clone(self);
            std::thread::spawn(move || {
                let mut bytes = vec![0; 64 << 10];
                while let Ok(count @ 1..) = from.read(&mut bytes) {
                    std::thread::sleep(Duration::from_millis(state.delay_ms.load(Ordering::Acquire)));
                    if to.write_all(&bytes[..count]).is_err() {
                        break;
                    }
                }
                // Propagate the close to the other end, whatever its cause.
                let _ = to.shutdown(Shutdown::Both);
            });
        }
    }
}
