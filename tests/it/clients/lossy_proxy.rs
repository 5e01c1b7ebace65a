//! A proxy in front of a node that makes clients retry. It runs until the test process exits.
//!
//! On each route of [`ROUTES`], the first request reaches the node and its response is lost. The second gets 503.

use crate::harness::Client;
use crate::harness::gateway::read_head;
use std::io::{BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::spawn;

/// The ends of their paths.
const ROUTES: [&str; 3] = ["/events", "/decisions", "/responses"];
const UNAVAILABLE: &[u8] =
    b"HTTP/1.1 503 Service Unavailable\r\nretry-after: 1\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";

type RequestCounts = [AtomicUsize; ROUTES.len()];

/// Starts the proxy and returns its base URL.
pub fn start(node: &Client) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address");
    let node = node.clone();
    let counts = Arc::new(RequestCounts::default());
    spawn(move || {
        for connection in listener.incoming().flatten() {
            let (node, counts) = (node.clone(), Arc::clone(&counts));
            spawn(move || forward_request(&connection, &node, &counts));
        }
    });
    format!("http://{address}")
}

fn forward_request(mut connection: &TcpStream, node: &Client, counts: &RequestCounts) -> Option<()> {
    let mut reader = BufReader::new(connection);
    let (line, headers) = read_head(&mut reader)?;
    let mut words = line.split(' ');
    let (method, path) = (words.next()?, words.next()?);
    let header = |name: &str| headers.iter().find(|it| it.0 == name).map(|it| it.1.as_str());
    let mut body = vec![0_u8; header("content-length").unwrap_or("0").parse::<usize>().ok()?];
    reader.read_exact(&mut body).ok()?;

    let route = ROUTES.iter().position(|route| path.ends_with(route));
    let earlier_count = route.map(|route| counts[route].fetch_add(1, Ordering::SeqCst));
    if earlier_count == Some(1) {
        return connection.write_all(UNAVAILABLE).ok();
    }

    let content_type = Vec::from_iter(header("content-type").map(|value| ("content-type", value)));
    let reply = node.send(method, path, &content_type, &body);
    if earlier_count == Some(0) {
        return None;
    }

    let head = format!(
        "HTTP/1.1 {} Forwarded\r\ncontent-type: {}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n",
        reply.status,
        reply.header("content-type"),
        reply.body.len()
    );
    connection.write_all(&[head.into_bytes(), reply.body].concat()).ok()
}
