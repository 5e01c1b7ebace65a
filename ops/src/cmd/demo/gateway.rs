//! The simulated gateway: a webhook on loopback that passes the node's messages to the customers.
//!
//! A channel of kind `file` would do the same, but it flushes each message to disk, which takes minutes for a whole history.

use serde::Deserialize;
use serde_json::Value;
use std::collections::{HashMap, HashSet};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

/// Far above any message of the demo.
const REQUEST_BYTES_MAX: u64 = 1 << 20;

/// The message fields that the simulation uses. Orders lack them, and are only acknowledged.
#[derive(Deserialize)]
pub struct Message {
    pub customer: String,
    pub contact_id: String,
    pub channel: String,
    pub offer: String,
    pub content: Value,
}

/// The messages that wait for each customer.
pub type Inboxes = HashMap<String, Vec<Message>>;

/// A gateway that listens until the process ends.
pub struct Gateway {
    pub address: SocketAddr,
    received: Receiver<Message>,
    /// The node repeats a message when the clock jumps while it is in flight. Like a real gateway, this one delivers it once.
    contact_ids: HashSet<String>,
}

impl Gateway {
    /// Listens on a free port.
    pub fn start() -> io::Result<Gateway> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?;
        let (sender, received) = channel();
        thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let sender = sender.clone();
                // After an error the node connects again, and repeats the message.
                thread::spawn(move || serve(&stream, &sender));
            }
        });
        Ok(Gateway { address, received, contact_ids: HashSet::new() })
    }

    /// The messages that have arrived since the last call.
    pub fn take_inboxes(&mut self) -> Inboxes {
        let mut inboxes = Inboxes::new();
        for message in
            self.received.try_iter().filter(|message| self.contact_ids.insert(message.contact_id.clone()))
        {
            inboxes.entry(message.customer.clone()).or_default().push(message);
        }
        inboxes
    }
}

fn serve(mut stream: &TcpStream, received: &Sender<Message>) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    loop {
        let mut request = (&mut reader).take(REQUEST_BYTES_MAX);
        let mut line = String::new();
        let mut length = 0;
        while line != "\r\n" {
            line.clear();
            if request.read_line(&mut line)? == 0 {
                return Ok(());
            }
            if let Some(value) = line.to_ascii_lowercase().strip_prefix("content-length:") {
                length = value.trim().parse().map_err(io::Error::other)?;
            }
        }
        let mut body = Vec::new();
        request.take(length).read_to_end(&mut body)?;
        if let Ok(message) = serde_json::from_slice(&body) {
            // The receiver is dropped when the history ends.
            drop(received.send(message));
        }
        stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n")?;
    }
}
