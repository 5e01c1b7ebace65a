use super::bounce::{self, Report, Verdict};
use super::mail::Mail;
use super::session::Reply;
use futures_util::FutureExt;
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
    let cases = [
        ("550 No such user <fuller@example.org>", true),
        ("550 5.1.1 User unknown in relay recipient table", true),
        ("550-5.2.1 The account is disabled\r\n550 5.2.1 for good", true),
        ("550 Mailbox is full", false),
        ("552 5.2.2 Over quota", false),
        ("550 5.7.1 Rejected", false),
        ("550 Relaying denied", false),
        ("553 5.1.8 Bad sender", false),
        ("450 4.1.1 Unknown so far", false),
    ];
    for (reply, is_hard) in cases {
        assert_eq!(
            bounce::is_hard(&read(format!("{reply}\r\n").as_bytes()).expect("a reply")),
            is_hard,
            "{reply}"
        );
    }
    let verdict = |fields| Report::read(&report(fields)).map(|report| (report.contact_id, report.verdict));
    let hard = "Action: failed\nStatus: 5.0.0\nDiagnostic-Code: smtp; 550 no such\n    user";
    assert_eq!(verdict(hard), Some(("c-1".to_owned(), Verdict::HardBounce)));
    assert_eq!(verdict("Action: failed\nStatus: 4.4.7"), Some(("c-1".to_owned(), Verdict::SoftBounce)));
    assert_eq!(Report::read(&format!("Subject: Out of office\n\n{}", report(hard))), None);
}

#[test]
fn a_reply_without_end_or_sense_is_an_error() {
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
        let from = Mailbox::parse("\"A \\ B\" <news@telco.example>").expect("a mailbox");
        let (host, user, return_path) = ("".into(), "".into(), "".into());
        let smtp = Smtp { host, port: 25, tls: SmtpTls::None, user, from, reply_to: None, return_path };
        let field = |name: &str| (name.to_owned(), Value::Text(text.clone()));
        let content = Value::Map(["subject", "text", "html"].map(field).into());
        let at = Timestamp::from_ms(0);
        let mail = Mail { smtp: &smtp, to: &smtp.from, contact_id: "c-1", content: &content, unsubscribe_url: None, at }.write();
        let lines: Vec<&str> = mail.split("\r\n").collect();
        prop_assert!(mail.is_ascii() && mail.ends_with("\r\n"));
        prop_assert!(lines.iter().all(|line| line.len() <= 998 && !line.starts_with('.') && !line.contains(['\r', '\n'])));
        prop_assert_eq!(lines.iter().take_while(|line| !line.is_empty()).filter(|line| !line.starts_with(' ')).count(), 9);
        prop_assert_eq!(lines.iter().filter(|line| line.starts_with("--=_alternative")).count(), 3);
    }

    #[test]
    fn no_damage_makes_a_reader_panic(
        noise in "(25|550|0|-| |\r|\n|5\\.1\\.1|ü|:|;|<|@|--){0,30}",
        cuts in vec(any::<prop::sample::Index>(), 2),
    ) {
        let _ = read(noise.as_bytes()).map(|reply| bounce::is_hard(&reply));
        let whole = report("Action: failed\nStatus: 5.0.0\nDiagnostic-Code: smtp; 550 gone");
        let damaged = [&whole[..cuts[0].index(whole.len())], &noise, &whole[cuts[1].index(whole.len())..]].concat();
        let _ = Report::read(&damaged);
        prop_assert!(Mailbox::parse(&noise).is_none_or(|mailbox| !mailbox.address.contains(['\r', '\n', '<', ' '])));
    }
}
