use super::bounce::{Report, Verdict};
use super::mail::{Mail, with_ascii_domain};
use super::rejection::RejectionKind;
use super::session::Reply;
use base64::prelude::{BASE64_STANDARD, Engine};
use futures_util::FutureExt;
use mail_parser::MessageParser;
use playbook::protocols::{Mailbox, Smtp, SmtpTls};
use playbook::{Timestamp, Value};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

fn read(bytes: &[u8]) -> std::io::Result<Reply> {
    Reply::read(bytes).now_or_never().expect("bytes never wait")
}

fn report(fields: &str) -> String {
    format!(
        "Content-Type: multipart/report; boundary=B\n\n--B\nContent-Type: message/delivery-status\n\n{fields}\n\n\
         --B\nContent-Type: text/rfc822-headers\n\nMessage-ID:\n <c-1@telco.example>\n\n--B--\n"
    )
}

#[test]
fn only_an_address_that_does_not_exist_bounces_hard() {
    let check = |expected: RejectionKind, replies: &[&str]| {
        for text in replies {
            let reply = read(format!("{text}\r\n").as_bytes()).expect("a reply");
            assert_eq!(RejectionKind::classify(reply.code, &reply.text), expected, "{text}");
            for status in ["5.0.0", "5.1.1"] {
                let is_hard = expected == RejectionKind::UnknownRecipient
                    || (*text, status) == ("550 Mailbox unavailable", "5.1.1");
                let fields = format!(
                    "Action: failed\nStatus: {status}\nDiagnostic-Code: smtp; {}",
                    text.replace('\n', "\n ")
                );
                assert_eq!(
                    verdict(&fields),
                    Some(if is_hard { Verdict::HardBounce } else { Verdict::SoftBounce }),
                    "{fields}"
                );
            }
        }
    };
    check(
        RejectionKind::UnknownRecipient,
        &[
            "550 No such user <sender@example.org>",
            "550 5.1.1 <ann@example.org>: Recipient address rejected: User unknown in relay recipient table",
            "550-5.2.1 The account is disabled\r\n550 5.2.1 See https://help.example/senders",
            "550 5.4.1 Recipient address rejected: Access denied",
            "550 5.1.10 RESOLVER.ADR.RecipientNotFound",
            "554 delivery error: This user doesn't have a mail.example account",
            "550 5.5.0 Requested action not taken: mailbox unavailable",
            "550 Sorry (#5.1.1)",
            "553 <ann@example..org>... address unknown",
        ],
    );
    check(
        RejectionKind::Sender,
        &[
            "550 5.1.0 <bonces@telco.example>: Sender address rejected: User unknown in local recipient table",
            "550-No such user\r\n550 Sender verify failed",
            "553 5.1.8 No such user",
            "550 Administrative prohibition",
            "550 Daily limit exceeded",
            "550 Too many messages",
            "550 5.1.90 You have reached your limit for message recipients",
            "550 5.2.1 The user is receiving mail at a rate that prevents delivery",
            "550 5.1.1 <ann@example.org>: Recipient address rejected: SPF fail",
            "550 Rejected by the DMARC record",
            "550 5.1.1.7 is listed at bl.example",
            "554 5.2.252 SendAsDenied",
            "554 Message rejected: Email address is not verified",
            "550 Account disabled",
            "550 5.7.1 Rejected",
            "550 Relaying denied",
            "451 4.3.0 Try again later",
        ],
    );
    check(
        RejectionKind::Mail,
        &["550 Mailbox is full", "552 5.2.2 Over quota", "552 5.3.4 No", "554 5.7.1 Spam", "553 5.6.7 ASCII"],
    );
    check(
        RejectionKind::Recipient,
        &["450 4.1.1 User unknown", "452 4.2.2 Over quota", "451 Greylisted", "550 Mailbox unavailable"],
    );
}

fn verdict(fields: &str) -> Option<Verdict> {
    let report = Report::parse(&report(fields))?;
    assert_eq!(report.contact_id, "c-1");
    report.verdict("ann@example.org").map(|(verdict, _)| verdict)
}

#[test]
fn a_report_counts_for_the_recipient_of_its_mail() {
    let group = |name: &str, action: &str, status: &str| {
        format!("\n\nFinal-Recipient: rfc822; {name}@example.org\nAction: {action}\nStatus: {status}")
    };
    let cases = [
        (group("rewritten", "failed", "5.1.1"), Some(Verdict::HardBounce)),
        (group("ann", "failed", "4.4.7"), Some(Verdict::SoftBounce)),
        (group("ann", "delayed", "4.4.1"), None),
        (group("bob", "failed", "5.1.1") + &group("ann", "failed", "5.2.2"), Some(Verdict::SoftBounce)),
        (group("bob", "delayed", "4.4.1") + &group("Ann", "failed", "5.1.1"), Some(Verdict::HardBounce)),
        (group("bob", "failed", "5.1.1") + &group("ann", "delivered", "2.0.0"), None),
        (group("bob", "failed", "5.1.1") + &group("cat", "failed", "5.1.1"), None),
        ("\nFeedback-Type: abuse".to_owned(), Some(Verdict::Complaint)),
        ("\nFeedback-Type: opt-out".to_owned(), Some(Verdict::Complaint)),
        ("\nFeedback-Type: not-spam".to_owned(), None),
    ];
    for (fields, expected) in cases {
        assert_eq!(verdict(&format!("Reporting-MTA: dns; relay{fields}")), expected, "{fields}");
        assert_eq!(Report::parse(&format!("Subject: Out of office\n\n{}", report(&fields))), None);
    }
}

fn verdict_of_mail(mail: &str) -> Option<Verdict> {
    let report = Report::parse(&mail.replace('\n', "\r\n"))?;
    assert_eq!(report.contact_id, "c-1");
    report.verdict("ann@example.org").map(|(verdict, _)| verdict)
}

#[test]
fn the_status_counts_where_the_diagnostic_has_none_in_any_encoding() {
    let fields = "Action: failed\nStatus: 5.1.2\nDiagnostic-Code: smtp; 550 Host unknown";
    let encoded = report(&BASE64_STANDARD.encode(fields))
        .replace("delivery-status\n", "delivery-status\nContent-Transfer-Encoding: base64\n");
    let truncated =
        report(fields).replace("text/rfc822-headers", "message/rfc822").replace("--B--\n", "Dear A");
    for mail in [report(fields), encoded, truncated] {
        assert_eq!(verdict_of_mail(&mail), Some(Verdict::HardBounce), "{mail}");
    }
}

#[test]
fn a_notice_in_plain_text_counts_for_the_address_that_it_names() {
    let notice = |text: &str| {
        format!(
            "From: MAILER-DAEMON@relay.example\n\nThis is a permanent error.\n\n{text}\n\n--- A copy follows.\n\n\
             To: ann@example.org\nX-Rapport-Contact-Id: c-1\n\nNo such user\n"
        )
    };
    let hard = Some(Verdict::HardBounce);
    let soft = Some(Verdict::SoftBounce);
    for (text, expected) in [
        ("<ann@example.org>:\nNo host has that name. (#5.1.2)", hard),
        ("  ann@example.org\n    error after RCPT TO:<ann@example.org>:\n    550 User unknown", hard),
        ("  ann@example.org\n    error after MAIL FROM:<news@telco.example>:\n    550 User unknown", soft),
        ("<ann@example.org>:\nRemote host said: 450 User unknown", soft),
        ("  ann@example.org\n    timeout\n  bob@example.org\n    550 User unknown", soft),
        ("<joann@example.org>:\n550 User unknown", None),
        ("<ann@example.org>:\nUser unknown\n\nAttempts will continue.", None),
    ] {
        assert_eq!(verdict_of_mail(&notice(text)), expected, "{text}");
        assert_eq!(verdict_of_mail(&notice(text).replace("MAILER-DAEMON", "ann")), None);
    }
}

#[test]
fn deeply_nested_mails_are_no_report() {
    let header = "Content-Type:message/rfc822\n";
    let nested = format!("{header}\n").repeat(6_500) + "Subject: a\n\nb";
    let encoded = format!("{header}Content-Transfer-Encoding: base64\n\n{}", BASE64_STANDARD.encode(&nested));
    assert_eq!([nested, encoded].map(|mail| Report::parse(&mail)), [None, None]);
}

/// A mail with `text` in each of these fields of its content.
fn write_mail(fields: &[&str], text: &str) -> String {
    let from = Mailbox::parse("\"A \\ B\" <news@telco.example>").expect("a mailbox");
    let (host, user, return_path) = ("".into(), "".into(), "".into());
    let smtp = Smtp { host, port: 25, tls: SmtpTls::None, user, from, reply_to: None, return_path };
    let fields = fields.iter().map(|name| (name.to_string(), Value::Text(text.to_owned())));
    let content = Value::Map(fields.collect());
    let at = Timestamp::from_ms(0);
    Mail { smtp: &smtp, to: &smtp.from, contact_id: "c-1", content: &content, unsubscribe_url: None, at }
        .write()
}

#[test]
fn a_subject_is_read_as_it_was_written() {
    for subject in ["=?utf-8?B?QQ==?=".to_owned(), format!("a{}b", " ".repeat(3_000))] {
        let mail = write_mail(&["subject"], &subject);
        assert!(mail.lines().all(|line| line.len() <= 998), "{mail}");
        let parsed = MessageParser::new().parse(&mail).expect("a mail");
        assert_eq!(parsed.subject().map(str::trim_end), Some(&*subject));
    }
}

#[test]
fn a_plain_body_is_dot_stuffed_and_ends_with_a_line_break() {
    let mail = write_mail(&["text"], ".\n.a\n.");
    assert!(mail.ends_with("\r\n\r\n..\r\n..a\r\n..\r\n"), "{mail}");
}

#[test]
fn an_international_domain_is_sent_as_punycode() {
    let mailbox = Mailbox::parse("Ann@bücher.example").expect("a mailbox");
    assert_eq!(&*with_ascii_domain(mailbox).address, "Ann@xn--bcher-kva.example");
}

#[test]
fn unterminated_or_malformed_reply_is_an_error() {
    for bytes in [
        "250-more\r\n".repeat(5_000),
        "2".repeat(50_000),
        "HTTP/1.1 200 OK\r\n".into(),
        "250 cut".into(),
        String::new(),
    ] {
        assert!(read(bytes.as_bytes()).is_err(), "{bytes:.20}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::with_cases(200) })]

    #[test]
    fn no_text_adds_a_header_or_ends_the_mail(text in "(\r|\n|\\.|Bcc: x|--=_alternative|ü|🙂| |a{70}){0,40}") {
        let mail = write_mail(&["subject", "text", "html"], &text);
        let lines: Vec<&str> = mail.split("\r\n").collect();
        prop_assert!(mail.is_ascii() && mail.ends_with("\r\n"));
        prop_assert!(lines.iter().all(|line| line.len() <= 998 && !line.contains(['\r', '\n'])));
        prop_assert!(lines.iter().all(|line| !line.starts_with('.') || line.starts_with("..")));
        prop_assert_eq!(lines.iter().take_while(|line| !line.is_empty()).filter(|line| !line.starts_with(' ')).count(), 9);
        let delimiter = lines.iter().find(|line| line.starts_with("--")).expect("a first part");
        prop_assert_eq!(lines.iter().filter(|line| line.starts_with(*delimiter)).count(), 3);
    }

    #[test]
    fn no_damage_makes_a_reader_panic(
        noise in "(25|550|0|-| |\r|\n|5\\.1\\.1|ü|:|;|<|@|--){0,30}",
        cuts in vec(any::<prop::sample::Index>(), 2),
    ) {
        let _ = read(noise.as_bytes()).map(|reply| RejectionKind::classify(reply.code, &reply.text));
        let whole = report("Action: failed\nStatus: 5.0.0\nDiagnostic-Code: smtp; 550 gone");
        let damaged = [&whole[..cuts[0].index(whole.len())], &noise, &whole[cuts[1].index(whole.len())..]].concat();
        let _ = Report::parse(&damaged).map(|report| report.verdict("ann@example.org").is_some());
        prop_assert!(Mailbox::parse(&noise).is_none_or(|mailbox| !mailbox.address.contains(['\r', '\n', '<', ' '])));
    }
}
