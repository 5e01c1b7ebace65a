//! The simulated gateways and fulfilment systems: a webhook on loopback that passes the node's messages and orders to the customers.
//!
//! A channel of kind `file` flushes each message to disk, which takes minutes for a whole history, and reports no results.

use super::phone::Phone;
use crate::clock::Stopwatch;
use parking_lot::Mutex;
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use serde::Deserialize;
use serde_json::Value;
use std::collections::{HashMap, HashSet, VecDeque};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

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
    pub order_id: String,
    ordered_at: String,
    pub order: String,
    pub offer: Option<String>,
    #[serde(default)]
    pub data: Value,
    /// Whether the CRM has taken it, and has yet to report it done.
    #[serde(skip)]
    pub needs_report: bool,
}

/// What a customer has received and not yet read.
#[derive(Default)]
pub struct Inbox {
    pub messages: Vec<Message>,
    /// The orders that were fulfilled.
    pub orders: Vec<Order>,
}

/// A gateway that listens until the process ends.
pub struct Gateway {
    pub address: SocketAddr,
    pub phone: Arc<Phone>,
    queue: Arc<Mutex<Queue>>,
}

/// What has arrived. Beyond `capacity`, it is acknowledged but never read.
#[derive(Default)]
struct Queue {
    capacity: usize,
    phone: Arc<Phone>,
    unread: VecDeque<Message>,
    /// Each with the time since its arrival.
    orders: Vec<(Stopwatch, Order)>,
    declined: u64,
    /// The node repeats an attempt that has timed out. Like a real gateway, this one delivers it once, if its id is still among these.
    ids: HashSet<String>,
    older_ids: HashSet<String>,
}

enum Received {
    Message(Message),
    Fulfilled(Order),
    Declined(Order),
}

impl Gateway {
    /// Listens at `preferred`, or else on a free port. No order after `declines_until` is declined.
    pub fn start(
        preferred: Option<SocketAddr>,
        capacity: usize,
        declines_until: Timestamp,
    ) -> io::Result<Gateway> {
        let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
        let listener = bind(preferred.map_or(0, |address| address.port())).or_else(|_| bind(0))?;
        let address = listener.local_addr()?;
        let queue = Arc::new(Mutex::new(Queue { capacity, ..Queue::default() }));

        let shared = Arc::clone(&queue);
        thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let queue = Arc::clone(&shared);
                // After an error the node connects again, and repeats the message.
                thread::spawn(move || serve(&stream, &queue, declines_until));
            }
        });
        let phone = Arc::clone(&queue.lock().phone);
        Ok(Gateway { address, phone, queue })
    }

    /// The number of orders that were declined.
    pub fn declined(&self) -> u64 {
        self.queue.lock().declined
    }

    /// The oldest unread messages, and the orders, by customer. The CRM's orders are included once they have waited for `crm_delay`.
    pub fn take_inboxes(&self, messages_max: usize, crm_delay: Duration) -> HashMap<String, Inbox> {
        let Queue { unread, orders, .. } = &mut *self.queue.lock();
        let mut inboxes = HashMap::<String, Inbox>::new();

        for message in unread.drain(..messages_max.min(unread.len())) {
            inboxes.entry(message.customer.clone()).or_default().messages.push(message);
        }
        for (_, order) in
            orders.extract_if(.., |(arrival, order)| !order.needs_report || arrival.elapsed() >= crm_delay)
        {
            inboxes.entry(order.customer.clone()).or_default().orders.push(order);
        }
        inboxes
    }
}

impl Queue {
    fn push(&mut self, received: Received) {
        let id = match &received {
            Received::Message(message) => &message.contact_id,
            Received::Fulfilled(order) | Received::Declined(order) => &order.order_id,
        };
        if self.older_ids.contains(id) || !self.ids.insert(id.clone()) {
            return;
        }
        if self.ids.len() >= self.capacity {
            self.older_ids = std::mem::take(&mut self.ids);
        }

        match received {
            Received::Declined(_) => self.declined += 1,
            Received::Message(message) if message.customer == self.phone.customer() => {
                if message.channel == "sms" {
                    self.phone.receive(&message.contact_id, &message.content["text"]);
                }
            }
            _ if self.unread.len() + self.orders.len() >= self.capacity => {}
            Received::Message(message) => self.unread.push_back(message),
            Received::Fulfilled(order) => self.orders.push((Stopwatch::start(), order)),
        }
    }
}

impl Received {
    fn parse(body: &[u8], is_for_crm: bool, declines_until: Timestamp) -> serde_json::Result<Received> {
        let Ok(order) = serde_json::from_slice::<Order>(body) else {
            return serde_json::from_slice(body).map(Received::Message);
        };
        let is_declined = order.order == "change-contract"
            && CustomerId::hash_of(&order.customer).is_multiple_of(DECLINED_ONE_IN)
            && Timestamp::parse(&order.ordered_at).is_some_and(|at| at < declines_until);
        Ok(if is_declined {
            Received::Declined(order)
        } else {
            Received::Fulfilled(Order { needs_report: is_for_crm, ..order })
        })
    }

    fn response(&self) -> &'static str {
        match self {
            Received::Message(_) | Received::Fulfilled(Order { needs_report: true, .. }) => "{}",
            Received::Fulfilled(_) => r#"{"state": "done"}"#,
            Received::Declined(_) => r#"{"state": "failed", "reason": "the credit check failed"}"#,
        }
    }
}

fn serve(mut stream: &TcpStream, queue: &Mutex<Queue>, declines_until: Timestamp) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    loop {
        let mut request = (&mut reader).take(REQUEST_BYTES_MAX);
        let mut line = String::new();
        let mut length = 0;
        let mut is_for_crm = false;
        while line != "\r\n" {
            line.clear();
            if request.read_line(&mut line)? == 0 {
                return Ok(());
            }
            is_for_crm |= line.starts_with("POST /sent-crm");
            if let Some(value) = line.to_ascii_lowercase().strip_prefix("content-length:") {
                length = value.trim().parse().map_err(io::Error::other)?;
            }
        }
        let mut body = Vec::new();
        request.take(length).read_to_end(&mut body)?;
        // A visitor may send other things here, such as a feed.
        let received = Received::parse(&body, is_for_crm, declines_until).ok();
        let result = received.as_ref().map_or("{}", Received::response);
        if let Some(received) = received {
            queue.lock().push(received);
        }
        let head = "HTTP/1.1 200 OK\r\ncontent-type: application/json";
        stream.write_all(format!("{head}\r\ncontent-length: {}\r\n\r\n{result}", result.len()).as_bytes())?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_queue_is_bounded_and_drops_repetitions() {
        let mut queue = Queue { capacity: 10, ..Queue::default() };
        for number in (0..1_000).flat_map(|number| [number; 2]) {
            let body = format!(
                r#"{{"customer": "c", "contact_id": "m-{number}", "channel": "sms", "offer": "o", "content": {{}}}}"#
            );
            queue.push(Received::parse(body.as_bytes(), false, Timestamp::MIN).unwrap());
            assert_eq!(queue.unread.len(), queue.capacity.min(number + 1));
            assert!(queue.ids.len() + queue.older_ids.len() < 2 * queue.capacity);
        }
    }
}
