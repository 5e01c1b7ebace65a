//! A client that speaks HTTP/1.1 over a plain socket, so that headers, broken bodies and cut connections are exactly as
//! written. Every answer is held against the description that clients are generated from.

mod description;

pub use tests::harness::Reply;

use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

pub struct RawClient(pub SocketAddr);

impl RawClient {
    pub fn send(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Reply {
        let mut stream = TcpStream::connect(self.0).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        let mut head = format!("{method} {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n");
        head += &format!("content-length: {}\r\n", body.len());
        for (name, value) in headers {
            head += &format!("{name}: {value}\r\n");
        }
        stream.write_all(format!("{head}\r\n").as_bytes()).unwrap();
        // The server may answer and close before it has read everything: a refused body is not an error here.
        let _ = stream.write_all(body);
        let mut answer = Vec::new();
        let _ = stream.read_to_end(&mut answer);
        let reply = read(&answer);
        let kind = reply.headers.get("content-type").map_or("", String::as_str);
        if !reply.headers.contains_key("content-encoding") {
            description::check_response(method, path, reply.status, kind, &reply.body);
        }
        reply
    }

    pub fn json(&self, method: &str, path: &str, body: &Json) -> Reply {
        self.send(method, path, &[("content-type", "application/json")], body.to_string().as_bytes())
    }

    pub fn get(&self, path: &str) -> Reply {
        self.send("GET", path, &[], b"")
    }

    /// The metrics of all nodes in this process.
    pub fn metrics(&self) -> String {
        self.metrics_with(&[])
    }

    pub fn metrics_with(&self, headers: &[(&str, &str)]) -> String {
        assert!(
            tests::isolation::is_isolated(),
            "a test that reads metrics must begin with tests::isolate!()"
        );
        String::from_utf8(self.send("GET", "/metrics", headers, b"").body).unwrap()
    }

    /// The value of a series, which is named with its labels.
    pub fn metric(&self, series: &str) -> Option<f64> {
        self.metrics().lines().find_map(|line| line.strip_prefix(series)?.trim().parse().ok())
    }

    pub fn lines(&self, path: &str, lines: &str) -> Reply {
        self.send("POST", path, &[("content-type", "application/x-ndjson")], lines.as_bytes())
    }
}

pub fn read(response: &[u8]) -> Reply {
    let end = response.windows(4).position(|four| four == b"\r\n\r\n").expect("a head");
    let head = std::str::from_utf8(&response[..end]).unwrap();
    let mut lines = head.split("\r\n");
    let status = lines.next().unwrap().split(' ').nth(1).unwrap().parse().unwrap();
    let header =
        |line: &str| line.split_once(": ").map(|(name, value)| (name.to_lowercase(), value.to_string()));
    let mut headers: BTreeMap<String, String> = BTreeMap::new();
    for (name, value) in lines.filter_map(header) {
        // Several cookies stand in one line each.
        let known = headers.remove(&name).filter(|_| name == "set-cookie");
        headers.insert(name, known.map_or_else(|| value.clone(), |known| format!("{known}\n{value}")));
    }
    let body = &response[end + 4..];
    let body = match headers.get("transfer-encoding") {
        Some(coding) => {
            assert_eq!(coding, "chunked");
            unchunked(body)
        }
        None => body.to_vec(),
    };
    Reply { status, headers, body }
}

/// What is written while it is read comes in chunks: a length in hexadecimal, as many bytes, and so on to an empty one.
fn unchunked(mut chunks: &[u8]) -> Vec<u8> {
    let mut body = Vec::new();
    loop {
        let line = chunks.windows(2).position(|two| two == b"\r\n").expect("a chunk's length");
        let length = std::str::from_utf8(&chunks[..line]).expect("digits");
        let length = usize::from_str_radix(length, 16).expect("a length");
        if length == 0 {
            return body;
        }
        let begin = line + 2;
        body.extend_from_slice(&chunks[begin..begin + length]);
        chunks = &chunks[begin + length + 2..];
    }
}
