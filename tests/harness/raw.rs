//! Bytes over a plain socket, for requests that no HTTP library would send.

use super::client::Reply;
use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

const READ_TIMEOUT: Duration = Duration::from_secs(60);

pub fn connect(address: &str) -> TcpStream {
    let stream = TcpStream::connect(address).expect("the node accepts");
    stream.set_read_timeout(Some(READ_TIMEOUT)).expect("a timeout");
    stream
}

/// Sends raw bytes and reads the response; `None` if the node closes the connection without one.
pub fn exchange(address: &str, bytes: &[u8]) -> Option<Reply> {
    let mut stream = connect(address);
    // A node that has refused already may close before it has read everything.
    let _ = stream.write_all(bytes);
    read_response(&mut stream)
}

/// Sends a request's head and the first part of its body.
pub fn begin(
    address: &str,
    (method, path): (&str, &str),
    content_type: &str,
    length: usize,
    body: &[u8],
) -> TcpStream {
    let mut stream = connect(address);
    let head = format!(
        "{method} {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-type: {content_type}\r\ncontent-length: {length}\r\n\r\n"
    );
    stream.write_all(head.as_bytes()).expect("the head is sent");
    // A node that has refused already may close before it has read everything.
    let _ = stream.write_all(body);
    stream
}

/// Reads until the node closes the connection; `None` if it sent nothing.
pub fn read_response(stream: &mut TcpStream) -> Option<Reply> {
    let mut bytes = Vec::new();
    match stream.read_to_end(&mut bytes) {
        Ok(_) => {}
        Err(error) if error.kind() == ErrorKind::ConnectionReset => {}
        Err(error) => panic!("neither answered nor closed: {error}"),
    }
    (!bytes.is_empty()).then(|| parse_response(&bytes))
}

fn parse_response(bytes: &[u8]) -> Reply {
    let end = bytes.windows(4).position(|window| window == b"\r\n\r\n").expect("the end of a head");
    let head = std::str::from_utf8(&bytes[..end]).expect("a head is text");
    let mut lines = head.split("\r\n");
    let status = lines.next().and_then(|line| line.split(' ').nth(1)?.parse().ok()).expect("a status");
    let header =
        |line: &str| line.split_once(": ").map(|(name, value)| (name.to_lowercase(), value.to_owned()));
    Reply { status, headers: lines.filter_map(header).collect(), body: bytes[end + 4..].to_vec() }
}
