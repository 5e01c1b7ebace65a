//! The channel kind `smtp` against a real relay, aiosmtpd.

mod postfix;

use crate::harness::relay::Relay;
use crate::harness::{Home, Node, tools};
use crate::smpp::{LAST_ERROR, STATE, UNSENT, playbook, send, until_seen, withheld};
use serde_json::{Value as Json, json};

/// A relay, and a node that sends through it.
struct MailNode {
    relay: Relay,
    node: Node,
}

impl MailNode {
    /// The relay's way of TLS and the channel's, and the channel's password.
    fn start(relay_tls: &str, tls: &str, password: &str) -> MailNode {
        let home = Home::new();
        let authority = tools::certificates(home.path());
        let relay = Relay::start(relay_tls, home.path());
        let port = relay.port;
        let channel = format!(
            "email: {{kind: smtp, to: t.address, host: 127.0.0.1, port: {port}, tls: {tls}, timeout: 3s, retry_first: 6s, \
             from: 'Télco, Inc. <news@telco.example>', return_path: bounces@telco.example}}"
        );
        let home = home
            .with_settings(&[
                ("RAPPORT_CHANNEL_SECRET_EMAIL", password),
                ("RAPPORT_CHANNEL_AUTHORITIES", &authority),
                ("RAPPORT_CHANNEL_TLS_CERTIFICATE", &authority.replace("authority.pem", "node.pem")),
                ("RAPPORT_CHANNEL_TLS_KEY", &authority.replace("authority.pem", "node.key")),
                ("RAPPORT_LINKS_URL", "https://a-long-name-so-that-the-header-would-be-folded.telco.example"),
            ])
            .with_playbook(playbook(home.path(), &channel));
        MailNode { relay, node: home.start() }
    }

    fn mails(&self) -> Vec<Json> {
        self.relay.mails()
    }

    /// Sends a mail, and waits for its outcome.
    fn send(&self, address: &str, text: &str, pointer: &str, expected: &str) {
        send(self.node.client(), "email", address, text);
        until_seen(self.node.client(), address, pointer, expected);
    }

    fn is_blocklisted(&self, address: &str) -> bool {
        withheld(self.node.client(), "email", address) == "blocklisted"
    }
}

#[test]
fn mail_arrives_as_written_and_only_hard_bounces_reach_the_blocklist() {
    tests::needs!("pip3");
    let setup = MailNode::start("starttls", "starttls", "s3cret");
    let line = format!("Grüße 🙂 = {}line", "long ".repeat(30));
    setup.send("ann@example.org", &line, STATE, "sent");
    let mail = setup.mails().remove(0);
    assert_eq!(mail["envelope"], json!(["bounces@telco.example", "ann@example.org"]));
    assert_eq!((&mail["defects"], &mail["headers"]["subject"]), (&json!([]), &json!(line)));
    assert_eq!(mail["headers"]["from"], "\"Télco, Inc.\" <news@telco.example>");
    assert_eq!(mail["parts"]["text/plain"].as_str().unwrap().replace('\r', ""), format!("{line}\n.\nBye"));
    assert_eq!(mail["parts"]["text/html"], format!("<p>{line}</p>"));
    assert_eq!(mail["headers"]["list-unsubscribe-post"], "List-Unsubscribe=One-Click");
    let raw = mail["raw"].as_str().unwrap();
    let url =
        raw.lines().find_map(|line| line.strip_prefix("List-Unsubscribe: <")?.strip_suffix('>')).unwrap();
    let form = [("content-type", "application/x-www-form-urlencoded")];
    let path = &url[url.find("/l/").unwrap()..];
    assert_eq!(setup.node.client().send("POST", path, &form, b"List-Unsubscribe=One-Click").status, 200);
    assert_eq!(withheld(setup.node.client(), "email", "ann@example.org"), "consent");

    let cases = [
        ("closing", STATE, "sent"),
        ("after-the-close", STATE, "sent"),
        ("later", LAST_ERROR, "451 4.3.0"),
        ("gone", UNSENT, "failed"),
        ("denied", LAST_ERROR, "Relay access denied"),
        ("full", UNSENT, "failed"),
        ("typo", LAST_ERROR, "User unknown"),
        ("unverified", LAST_ERROR, "not verified"),
        ("slow", STATE, "sent"),
        ("silent", UNSENT, "doubtful"),
    ];
    for (name, pointer, expected) in cases {
        let address = format!("{name}@example.org");
        setup.send(&address, "Hello", pointer, expected);
        assert_eq!(setup.is_blocklisted(&address), name == "gone", "{name}");
    }
    assert_eq!(setup.mails().len(), 5);
}

#[test]
fn delivery_reports_bounce_only_the_mail_that_they_quote() {
    tests::needs!("pip3");
    let setup = MailNode::start("implicit", "implicit", "s3cret");
    let cases = [
        ("delivery-status", "Action: failed\r\nStatus: 5.1.1", "failed", true),
        ("delivery-status", "Action: failed\r\nStatus: 5.2.2", "failed", false),
        ("delivery-status", "Action: delayed\r\nStatus: 4.4.1", "sent", false),
        ("disposition-notification", "Action: failed\r\nStatus: 5.1.1", "sent", false),
        ("feedback-report", "Feedback-Type: abuse", "delivered", true),
    ];
    for (place, (kind, fields, state, is_blocklisted)) in cases.into_iter().enumerate() {
        let address = format!("r{place}@example.org");
        setup.send(&address, "Hello", STATE, "sent");
        let report = format!(
            "Content-Type: multipart/report; report-type={kind};\r\n\tboundary=B\r\n\r\n--B\r\nContent-Type: text/plain\r\n\r\nSorry.\r\n\
             --B\r\nContent-Type: message/{kind}\r\n\r\nReporting-MTA: dns; relay\r\n\r\nFinal-Recipient: rfc822; r2@example.org\r\n\
             {fields}\r\n\r\n--B\r\nContent-Type: message/rfc822\r\n\r\n{}\r\n--B--\r\n",
            setup.mails()[place]["raw"].as_str().unwrap()
        );
        let post = |mail: &str| {
            setup
                .node
                .client()
                .send("POST", "/v1/bounces", &[("content-type", "message/rfc822")], mail.as_bytes())
                .ok()
        };
        assert_eq!(post(&report.replace("Contact-Id: ", "Contact-Id: x"))["applied"], false);
        assert_eq!(
            [post(&report), post(&report)].map(|answer| answer["applied"] == true),
            [state != "sent", false]
        );
        until_seen(setup.node.client(), &address, STATE, state);
        assert_eq!(setup.is_blocklisted(&address), is_blocklisted, "{fields}");
    }
}

#[test]
fn no_mail_leaves_without_the_encryption_or_the_password_that_is_asked_for() {
    tests::needs!("pip3");
    let cases = [
        ("none", "starttls", "it does not offer STARTTLS"),
        ("starttls", "starttls", "check user and the channel's secret"),
    ];
    for (relay_tls, tls, error) in cases {
        let setup = MailNode::start(relay_tls, tls, "wrong");
        setup.send("ann@example.org", "Hello", LAST_ERROR, error);
        assert!(setup.mails().is_empty());
    }
    let setup = MailNode::start("none", "none", "s3cret");
    setup.send("ann@example.org", "Hello", STATE, "sent");
    assert!(setup.node.log().contains("password is sent unencrypted"), "{}", setup.node.log());
}
