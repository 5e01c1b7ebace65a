//! The simulated gateways and fulfilment systems: a webhook on loopback that passes the node's messages and orders to the customers.
//!
//! A channel of kind `file` flushes each message to disk, which takes minutes for a whole history, and reports no results.

use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use serde::Deserialize;
use serde_json::Value;
use std::collections::{HashMap, HashSet};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

/// Far above any message of the demo.
const REQUEST_BYTES_MAX: u64 = 1 << 20;
/// The CRM declines contract changes for one in this many customers.
const DECLINED_ONE_IN: u64 = 25;

/// The message fields that the simulation uses.
#[derive(Deserialize)]
pub struct Message {
    pub customer: String,
    pub contact_id: String,
    pub channel: String,
    /// The offer, or the journey of a message without one.
    pub offer: String,
    pub content: Value,
}

/// The order fields that the simulation uses.
#[derive(Deserialize)]
pub struct Order {
    customer: String,
    order_id: String,
    ordered_at: String,
    pub order: String,
    pub offer: Option<String>,
    #[serde(default)]
    pub data: Value,
}

/// What a customer has received since the last round.
#[derive(Default)]
pub struct Inbox {
    pub messages: Vec<Message>,
    /// The orders that were fulfilled.
    pub orders: Vec<Order>,
}

/// A gateway that listens until the process ends.
pub struct Gateway {
    pub address: SocketAddr,
    /// The number of orders that were declined.
    pub declined: u64,
    received: Receiver<Received>,
    /// The node repeats an attempt that has timed out. Like a real gateway, this one delivers it once.
    ids: HashSet<String>,
}

enum Received {
    Message(Message),
    Fulfilled(Order),
    Declined(Order),
}

impl Gateway {
    /// Listens on a free port. No order after `declines_until` is declined.
    pub fn start(declines_until: Timestamp) -> io::Result<Gateway> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?;
        let (sender, received) = channel();
        thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let sender = sender.clone();
                // After an error the node connects again, and repeats the message.
                thread::spawn(move || serve(&stream, &sender, declines_until));
            }
        });
        Ok(Gateway { address, declined: 0, received, ids: HashSet::new() })
    }

    /// What has arrived since the last call, by customer.
    pub fn take_inboxes(&mut self) -> HashMap<String, Inbox> {
        let mut inboxes = HashMap::<String, Inbox>::new();
        for received in self.received.try_iter() {
            match received {
                Received::Message(message) if self.ids.insert(message.contact_id.clone()) => {
                    inboxes.entry(message.customer.clone()).or_default().messages.push(message);
                }
                Received::Fulfilled(order) if self.ids.insert(order.order_id.clone()) => {
                    inboxes.entry(order.customer.clone()).or_default().orders.push(order);
                }
                Received::Declined(order) => self.declined += u64::from(self.ids.insert(order.order_id)),
                Received::Message(_) | Received::Fulfilled(_) => {}
            }
        }
        inboxes
    }
}

impl Received {
    fn parse(body: &[u8], declines_until: Timestamp) -> serde_json::Result<Received> {
        let Ok(order) = serde_json::from_slice::<Order>(body) else {
            return serde_json::from_slice(body).map(Received::Message);
        };
        let is_declined = order.order == "change-contract"
            && CustomerId::hash_of(&order.customer).is_multiple_of(DECLINED_ONE_IN)
            && Timestamp::parse(&order.ordered_at).is_some_and(|at| at < declines_until);
        Ok(if is_declined { Received::Declined(order) } else { Received::Fulfilled(order) })
    }

    fn response(&self) -> &'static str {
        match self {
            Received::Message(_) => "{}",
            Received::Fulfilled(_) => r#"{"state": "done"}"#,
            Received::Declined(_) => r#"{"state": "failed", "reason": "the credit check failed"}"#,
        }
    }
}

fn serve(mut stream: &TcpStream, sender: &Sender<Received>, declines_until: Timestamp) -> io::Result<()> {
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
        let received = Received::parse(&body, declines_until)?;
        let result = received.response();
        // The receiver is dropped when the history ends.
        drop(sender.send(received));
        let head = "HTTP/1.1 200 OK\r\ncontent-type: application/json";
        stream.write_all(format!("{head}\r\ncontent-length: {}\r\n\r\n{result}", result.len()).as_bytes())?;
    }
}
