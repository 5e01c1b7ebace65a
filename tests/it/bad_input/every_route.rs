//! Bodies that are too large, too deep or too compressed, sent to every route and form of a node with default limits.

use crate::harness::raw::{connect, read_response};
use crate::harness::{Home, Node, Reply, until};
use flate2::Compression;
use flate2::write::GzEncoder;
use node::ROUTES;
use std::io::Write;

const MIB: usize = 1 << 20;
const GROWTH_BYTES_MAX: usize = 100_000_000;
const FORMS: [&str; 4] = ["/console/sign-in", "/console/sign-out", "/console/operations/pause", "/l/x"];

/// A body with its headers.
struct Body {
    what: &'static str,
    headers: String,
    /// Sent so many times.
    bytes: (Vec<u8>, usize),
}

impl Body {
    fn plain(description: &'static str, part: Vec<u8>, times: usize) -> Body {
        Body {
            what: description,
            headers: format!("content-length: {}\r\n", part.len() * times),
            bytes: (part, times),
        }
    }

    /// `begin`, and then `unit` for so many MiB. Members of gzip may follow each other.
    fn gzip(description: &'static str, begin: &str, unit: &str, mib: usize) -> Body {
        let member = |text: &str| {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
            encoder.write_all(text.as_bytes()).unwrap();
            encoder.finish().unwrap()
        };
        let body = Body::plain(
            description,
            [member(begin), member(&unit.repeat(MIB / unit.len())).repeat(mib)].concat(),
            1,
        );
        Body { headers: body.headers + "content-encoding: gzip\r\n", ..body }
    }

    fn send(&self, node: &Node, method: &str, path: &str) -> Reply {
        let mut stream = connect(node.client().address());
        let head = format!(
            "{method} {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-type: application/json\r\n{}\r\n",
            self.headers
        );
        stream.write_all(head.as_bytes()).unwrap();
        let mut writer = stream.try_clone().unwrap();
        let (part, times) = &self.bytes;
        std::thread::scope(|scope| {
            // A node that has refused already closes before it has read everything.
            scope.spawn(move || (0..*times).try_for_each(|_| writer.write_all(part)));
            // Once the response is there: the node would wait a second for the rest of the body.
            let _ = stream.peek(&mut [0]).and_then(|_| stream.shutdown(std::net::Shutdown::Write));
            let reply = read_response(&mut stream);
            reply.unwrap_or_else(|| panic!("{method} {path}, {}: no response", self.what))
        })
    }
}

fn memory_bytes(node: &Node, field: &str) -> usize {
    let status = std::fs::read_to_string(format!("/proc/{}/status", node.pid())).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix(field)).unwrap();
    line.trim().trim_end_matches(" kB").parse::<usize>().unwrap() << 10
}

/// Sends each body to each target. `before` is the memory of the idle node.
fn check(node: &Node, before: usize, targets: &[(&str, String)], bodies: &[Body]) {
    for body in bodies {
        for (method, path) in targets {
            let reply = body.send(node, method, path);
            // The lines of an import are refused one by one.
            let is_rejected = path.starts_with("/v1/imports/")
                && reply.status == 200
                && reply.json()["rejected_count"] == 1;
            let is_refused = matches!(reply.status, 400 | 403 | 413 | 422);
            assert!(is_refused || is_rejected, "{method} {path}, {}: {reply}", body.what);
            let growth = memory_bytes(node, "VmHWM:").saturating_sub(before);
            assert!(
                growth < GROWTH_BYTES_MAX,
                "{method} {path}, {}: the node grew by {growth} bytes",
                body.what
            );
        }
    }
    println!("the node grew by {} MB", memory_bytes(node, "VmHWM:").saturating_sub(before) / 1_000_000);
    assert_eq!(node.client().get("/readyz").status, 200);
}

#[test]
fn every_route_refuses_large_deep_and_compressed_bodies_in_little_memory() {
    tests::needs!("/proc");
    let home = Home::new();
    let node = home.start();
    until("the start to end", || node.log().contains("acquired shards").then_some(()));
    node.client().view("ann");
    let before = memory_bytes(&node, "VmRSS:");
    let fill = |path: &str| {
        let parts = path.split('/').map(|part| match part {
            "{call}" => "batch",
            _ if part.starts_with('{') => "x",
            _ => part,
        });
        parts.collect::<Vec<_>>().join("/")
    };
    let routes = ROUTES.iter().map(|route| (route.method.as_str(), fill(route.path)));
    let (imports, others): (Vec<_>, Vec<_>) = routes
        .chain(FORMS.map(|path| ("POST", path.to_owned())))
        .partition(|(_, path)| path.starts_with("/v1/imports/"));
    let deep = || Body::plain("deep", format!("{{\"a\":{}", "[".repeat(100_000)).into_bytes(), 1);
    let bomb = || Body::gzip("a GiB of blanks", "{", " ", 1_024);
    let values = || Body::gzip("millions of values", "{\"batch\":[", "{},", 15);
    // A stream has no limit as a whole, but each of its lines has.
    check(
        &node,
        before,
        &imports,
        &[deep(), bomb(), values(), Body::plain("a long line", vec![b'{'; MIB], 20)],
    );
    check(&node, before, &others, &[deep(), bomb(), values(), Body::plain("300 MiB", vec![b' '; MIB], 300)]);

    // Without a length in advance, on a route that takes 256 MiB.
    let chunk = [b"100000\r\n".as_slice(), &[b' '; MIB], b"\r\n"].concat();
    let chunked =
        Body { what: "chunks", headers: "transfer-encoding: chunked\r\n".into(), bytes: (chunk, 300) };
    check(&node, before, &[("POST", "/v1/playbooks".to_owned())], &[chunked]);
    let forms = FORMS.map(|path| ("POST", path.to_owned()));
    check(&node, before, &forms, &[Body::gzip("millions of fields", "", "a&", 7)]);
}

#[test]
fn long_lists_of_receivers_and_of_ids_are_refused() {
    let home = Home::new();
    let node = home.start();
    for count in [101, 80_000] {
        let receivers: Vec<_> = (0..count).map(|n| serde_json::json!({"id": format!("c{n}")})).collect();
        let message =
            serde_json::json!({"content": "Hi", "messageType": "sms", "sender": {}, "receiver": receivers});
        let reply =
            node.client().json("POST", "/tmf-api/communicationManagement/v4/communicationMessage", &message);
        assert_eq!(reply.status, 413, "{reply}");
    }
    let list = |count: usize| {
        let ids: Vec<String> = (0..count).map(|n| n.to_string()).collect();
        node.client().get(&format!("/tmf-api/customerManagement/v4/customer?id={}", ids.join(","))).status
    };
    assert_eq!([list(1_000), list(1_001)], [200, 400]);
}

#[test]
fn a_playbook_larger_than_other_bodies_arrives_whole() {
    let home = Home::new();
    let node = home.start();
    let file = r#"{"name": "a.yaml", "text": "tags: [{id: age, type: int}]\noffers: [{id: a, channels: [app], value: {clv: 1}}]"}"#;
    let body = format!("{{\"files\":{}[{file}]}}", " ".repeat(17 * MIB));
    let reply = Body::plain("17 MiB", body.into_bytes(), 1).send(&node, "POST", "/v1/playbooks?dry_run=true");
    assert_eq!(reply.ok()["offers"], 1);
}
