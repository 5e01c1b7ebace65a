//! The kind `smtp` against an instance of Postfix that listens on loopback, uses no DNS and has no transport to other servers.

use crate::harness::node::free_port;
use crate::harness::{Home, Node, rapport, until};
use crate::smpp::{LAST_ERROR, STATE, UNSENT, playbook, send, until_seen};
use serde_json::json;
use std::fs::{self, Permissions};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

const MAIN: &str = include_str!("../../servers/postfix/main.cf");
const MASTER: &str = include_str!("../../servers/postfix/master.cf");

struct Postfix {
    dir: tempfile::TempDir,
    port: u16,
}

impl Postfix {
    fn start() -> Postfix {
        // Its processes drop their privileges, and have to reach the directory.
        let postfix = Postfix { dir: tempfile::tempdir_in("/tmp").unwrap(), port: free_port() };
        let dir = postfix.dir.path();
        for (name, mode) in [("", 0o755), ("etc", 0o755), ("queue", 0o755), ("mail", 0o777)] {
            fs::create_dir_all(dir.join(name)).unwrap();
            fs::set_permissions(dir.join(name), Permissions::from_mode(mode)).unwrap();
        }
        fs::write(dir.join("etc/main.cf"), MAIN.replace("DIR", dir.to_str().unwrap())).unwrap();
        fs::write(dir.join("etc/master.cf"), MASTER.replace("PORT", &postfix.port.to_string())).unwrap();
        assert!(postfix.run("start"), "{:?}", fs::read_to_string(dir.join("log")));
        until("Postfix to listen", || TcpStream::connect(("127.0.0.1", postfix.port)).ok());
        postfix
    }

    fn run(&self, verb: &str) -> bool {
        Command::new("postfix")
            .arg("-c")
            .arg(self.dir.path().join("etc"))
            .arg(verb)
            .status()
            .unwrap()
            .success()
    }

    fn channel(&self, sender: &str) -> String {
        format!(
            "email: {{kind: smtp, to: t.address, host: 127.0.0.1, port: {}, tls: none, from: news@telco.example, \
             return_path: {sender}@telco.example, timeout: 5s, retry_first: 10s, retry_most: 10s}}",
            self.port
        )
    }

    fn start_node(&self, sender: &str) -> (Home, Node) {
        let home = Home::with(&[("RAPPORT_LINKS_URL", "http://links.telco.example")]);
        let dir = playbook(home.path(), &self.channel(sender));
        let home = home.with_playbook(dir);
        let node = home.start();
        (home, node)
    }

    /// Waits for a mail with this text in a mailbox.
    fn mail(&self, mailbox: &str, text: &str) -> String {
        until(&format!("a mail to {mailbox} with {text}"), || {
            let files = fs::read_dir(self.dir.path().join(format!("mail/{mailbox}/new"))).ok()?;
            files
                .flatten()
                .filter_map(|file| fs::read_to_string(file.path()).ok())
                .find(|mail| mail.contains(text))
        })
    }
}

impl Drop for Postfix {
    fn drop(&mut self) {
        self.run("stop");
    }
}

fn is_listed(node: &Node, address: &str) -> bool {
    node.client().json("POST", "/v1/blocklists/suppression/lookup", &json!({"address": address})).ok()["listed"]
        == true
}

#[test]
#[ignore = "long"]
fn a_refused_sender_blocks_nobody_and_its_mail_arrives_after_the_fix() {
    tests::needs!("postfix", "root");
    let postfix = Postfix::start();
    // The first is refused at RCPT, the second after the final dot.
    for (sender, error) in [("bonces", "User unknown"), ("unverified", "not verified")] {
        let (home, node) = postfix.start_node(sender);
        let address = "ann@example.org";
        send(node.client(), "email", address, sender);
        until_seen(node.client(), address, LAST_ERROR, error);
        assert!(!is_listed(&node, address));
        let fixed = playbook(home.path(), &postfix.channel("bounces"));
        rapport(&["playbook", "apply", fixed.to_str().unwrap(), "--no-preflight", "--server", node.server()])
            .assert_success();
        postfix.mail("ann", sender);
        assert!(node.log().contains("one-click unsubscribe needs HTTPS"));
    }
}

#[test]
#[ignore = "long"]
fn only_replies_and_reports_of_an_unknown_recipient_block_until_they_are_lifted() {
    tests::needs!("postfix", "root");
    let postfix = Postfix::start();
    let (_home, node) = postfix.start_node("bounces");
    let cases = [
        ("prohibited", LAST_ERROR, "Administrative prohibition", false),
        ("limited", LAST_ERROR, "Daily limit", false),
        ("nobody", UNSENT, "failed", true),
        ("spf", STATE, "sent", false),
        ("full", STATE, "sent", false),
        ("left", STATE, "sent", true),
    ];
    for (name, pointer, expected, is_hard) in cases {
        let address = format!("{name}@example.org");
        send(node.client(), "email", &address, "Hello");
        until_seen(node.client(), &address, pointer, expected);
        if expected == "sent" {
            let report = postfix.mail("bounces", &address);
            node.client()
                .send("POST", "/v1/bounces", &[("content-type", "message/rfc822")], report.as_bytes())
                .ok();
            until_seen(node.client(), &address, STATE, "failed");
        }
        assert_eq!(is_listed(&node, &address), is_hard, "{name}");
    }
    rapport(&[
        "blocklist",
        "lift",
        "--cause",
        "bounced",
        "--from",
        "2020-01-01T00:00:00Z",
        "--server",
        node.server(),
    ])
    .assert_success();
    assert!(!is_listed(&node, "nobody@example.org") && !is_listed(&node, "left@example.org"));
}
