//! A peer network without sockets, for several nodes in one process. Nodes can be cut off from it.

use super::tls::Socket;
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use tokio::io::{copy_bidirectional, duplex};
use tokio::sync::{mpsc, watch};

/// Bytes in transit in each direction of a connection.
const BUFFER_BYTES: usize = 64 << 10;
/// Connections that wait for a node to accept them.
const BACKLOG: usize = 64;

/// Connects the nodes that share clones of this value. Any string is a valid address.
#[derive(Clone, Default)]
pub struct InProcessNetwork {
    listeners: Arc<Mutex<HashMap<String, mpsc::Sender<Socket>>>>,
    isolated: watch::Sender<HashSet<String>>,
}

impl InProcessNetwork {
    /// Breaks all connections of the node at this address, and refuses new ones.
    pub fn isolate(&self, address: &str) {
        self.isolated.send_if_modified(|isolated| isolated.insert(address.to_owned()));
    }

    /// Undoes [`InProcessNetwork::isolate`].
    pub fn reconnect(&self, address: &str) {
        self.isolated.send_if_modified(|isolated| isolated.remove(address));
    }

    pub(super) fn listen(&self, address: &str) -> mpsc::Receiver<Socket> {
        let (listener, connections) = mpsc::channel(BACKLOG);
        self.listeners.lock().insert(address.to_owned(), listener);
        connections
    }

    pub(super) fn connect(&self, from: &str, to: &str) -> Result<Socket, String> {
        let ends = [from.to_owned(), to.to_owned()];
        let is_partitioned = move |isolated: &HashSet<String>| ends.iter().any(|end| isolated.contains(end));
        let mut isolated = self.isolated.subscribe();
        if is_partitioned(&isolated.borrow()) {
            return Err("the network is partitioned".to_owned());
        }
        let (client, mut near) = duplex(BUFFER_BYTES);
        let (mut far, server) = duplex(BUFFER_BYTES);
        let listener = self.listeners.lock().get(to).cloned();
        listener.and_then(|listener| listener.try_send(Box::new(server)).ok()).ok_or("connection refused")?;
        tokio::spawn(async move {
            tokio::select! {
                _ = copy_bidirectional(&mut near, &mut far) => {}
                _ = isolated.wait_for(is_partitioned) => {}
            }
        });
        Ok(Box::new(client))
    }
}
