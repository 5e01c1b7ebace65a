//! What holds for a channel across a cluster: its connections, test messages, and the pause after a surge of bounces.

use crate::fixture::{Setup, site};
use crate::opt_outs::site::{HOUR, MINUTE, ok};
use crate::{Json, json};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use tests::harness::until;

/// A gateway that keeps its connections open.
#[derive(Default)]
struct Gateway {
    open: AtomicUsize,
    open_max: AtomicUsize,
    messages: AtomicUsize,
}

impl Gateway {
    fn serve(&self, mut stream: &TcpStream) {
        self.open_max.fetch_max(self.open.fetch_add(1, SeqCst) + 1, SeqCst);
        let mut reader = BufReader::new(stream);
        loop {
            let head: Vec<String> =
                reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
            let Some(length) = head.iter().find_map(|line| line.strip_prefix("content-length: ")) else {
                break;
            };
            reader.read_exact(&mut vec![0; length.parse().unwrap()]).unwrap();
            self.messages.fetch_add(1, SeqCst);
            stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").unwrap();
        }
        self.open.fetch_sub(1, SeqCst);
    }
}

/// Two nodes that send through one gateway.
struct Senders {
    nodes: Setup,
    gateway: Arc<Gateway>,
}

impl Senders {
    fn start(keys: &str) -> Senders {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let text = format!(
            "tags: [{{id: age, type: int}}]\n\
             offers: [{{id: notice, purpose: service, kind: service, value: {{clv: 1}}, content: {{mail: {{text: Hi}}}}}}]\n\
             channels: {{mail: {{kind: webhook, url: 'http://{}/', to: {{alias: email}}, {keys}}}}}",
            listener.local_addr().unwrap()
        );
        let gateway = Arc::<Gateway>::default();
        let shared = Arc::clone(&gateway);
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten().take(1_000) {
                let gateway = Arc::clone(&shared);
                std::thread::spawn(move || gateway.serve(&stream));
            }
        });

        Senders { nodes: Setup::start(site(&text), 2), gateway }
    }

    fn send(&self, customers: Range<usize>) {
        let request = json!({"channel": "mail", "direction": "outbound", "deliver": true});
        for number in customers.clone() {
            let decision = self.nodes.clients[0]
                .json("POST", &format!("/v1/customers/c{number}@example.org/decisions"), &request)
                .json();
            assert_eq!(decision["items"][0]["offer"], "notice", "{decision}");
        }
        until("the messages arrive", || (self.gateway.messages.load(SeqCst) == customers.end).then_some(()));
        self.nodes.cluster.settle().unwrap();
    }

    /// Reports bounces to both nodes in turn, and returns the holds.
    fn bounce(&self, customers: Range<usize>) -> Json {
        for number in customers {
            let report = json!({"address": format!("c{number}@example.org"), "response": "bounced"});
            ok(&self.nodes.clients[number % 2].json("POST", "/v1/responses", &report));
        }
        (0..4).for_each(|_| self.nodes.cluster.catch_up().unwrap());
        self.nodes.clients[0].get("/v1/holds").json()["holds"].take()
    }
}

#[test]
fn messages_and_tests_of_all_nodes_share_the_connections() {
    let setup = Senders::start("connections: 1");
    setup.send(0..12);
    for client in &setup.nodes.clients {
        let test = json!({"offer": "notice", "to": "tester@example.org"});
        let answer = client.json("POST", "/v1/customers/c0@example.org/test-messages", &test).json();
        assert_eq!(answer["result"], "sent", "{answer}");
    }
    assert_eq!([&setup.gateway.messages, &setup.gateway.open_max].map(|count| count.load(SeqCst)), [14, 1]);
}

#[test]
fn a_surge_of_bounces_pauses_its_channel_until_it_is_released() {
    let setup = Senders::start("bounces_max: 0.9");
    setup.send(0..10);
    setup.nodes.site.clock.advance(HOUR);
    setup.send(10..70);
    assert_eq!(setup.bounce(0..64), json!([]), "late reports don't count, and 54 of 60 are within the limit");
    assert_eq!(setup.bounce(60..64), json!([]), "nor do repeated ones");
    setup.nodes.site.clock.advance(MINUTE);
    let holds = setup.bounce(64..65);
    assert_eq!(holds[0]["by"], "bounces", "{holds}");
    assert_eq!(holds[0]["reason"].as_str().unwrap().get(..8), Some("55 of 60"));
    ok(&setup.nodes.clients[1].send("DELETE", "/v1/holds/channel:mail", &[], b""));
    assert_eq!(setup.bounce(65..70), json!([]));
    setup.send(70..71);
}
