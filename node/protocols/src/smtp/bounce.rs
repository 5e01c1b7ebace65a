//! Detects hard bounces in SMTP replies and in delivery reports returned by mail.

use super::mail::CONTACT_HEADER;
use super::session::Reply;

/// Words by which a server without enhanced status codes says that the address is not at fault.
const NOT_THE_ADDRESS: [&str; 9] =
    ["full", "quota", "storage", "relay", "spam", "block", "policy", "sender", "authentic"];

/// What a report says of a mail.
#[derive(Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The address does not exist.
    HardBounce,
    /// The mail did not arrive; another one may.
    SoftBounce,
    /// The recipient marked it as spam.
    Complaint,
}

/// A delivery status notification (RFC 3464) of a failure, or a feedback report (RFC 5965).
#[derive(Debug, PartialEq, Eq)]
pub struct Report {
    pub contact_id: String,
    pub verdict: Verdict,
    /// The enhanced status code, such as `5.1.1`; empty if there is none.
    pub status: String,
}

impl Report {
    /// `None` for any other mail, such as an out-of-office reply or a warning of a delay, and if it quotes no mail of ours.
    pub fn read(mail: &str) -> Option<Report> {
        let mail = mail.replace("\r\n", "\n").replace("\n ", " ").replace("\n\t", " ");
        let (head, body) = mail.split_once("\n\n")?;
        field(head, "content-type").filter(|kind| kind.to_ascii_lowercase().starts_with("multipart/"))?;
        let mut parts = body.split("\n--").filter_map(|part| {
            let (head, body) = part.split_once("\n\n")?;
            Some((field(head, "content-type")?.to_ascii_lowercase(), body))
        });
        let is_report = |kind: &str| {
            kind.starts_with("message/")
                && (kind.contains("delivery-status") || kind.contains("feedback-report"))
        };
        let (_, fields) = parts.find(|(kind, _)| is_report(kind))?;
        let (_, quoted) = parts.next()?;
        let quoted = quoted.split("\n\n").next()?;
        let in_message_id = || field(quoted, "message-id")?.trim_start_matches('<').split('@').next();
        let contact_id = field(quoted, CONTACT_HEADER).or_else(in_message_id)?.to_owned();
        let has = |name, value| field(fields, name).is_some_and(|found| found.eq_ignore_ascii_case(value));
        if has("feedback-type", "abuse") {
            return Some(Report { contact_id, verdict: Verdict::Complaint, status: String::new() });
        }
        let status = field(fields, "status").and_then(status_in).unwrap_or_default();
        let diagnostic =
            field(fields, "diagnostic-code").and_then(|it| it.split_once(';')).unwrap_or_default().1.trim();
        let reply = diagnostic.split_at_checked(3).and_then(|(code, text)| {
            Some(Reply { code: code.parse().ok()?, text: text.trim_start_matches(['-', ' ']).to_owned() })
        });
        let is_hard = is_hard_status(status).unwrap_or_else(|| reply.is_some_and(|reply| is_hard(&reply)));
        let verdict = if is_hard { Verdict::HardBounce } else { Verdict::SoftBounce };
        has("action", "failed").then(|| Report { contact_id, verdict, status: status.to_owned() })
    }
}

/// Whether a refusal of a recipient means that the address does not exist.
pub fn is_hard(reply: &Reply) -> bool {
    let by_words = || {
        let text = reply.text.to_ascii_lowercase();
        let is_address = |word: &&str| word.contains('@');
        let mut words = text.split_whitespace().filter(|word| !is_address(word));
        [550, 551, 553].contains(&reply.code)
            && !words.any(|word| NOT_THE_ADDRESS.iter().any(|it| word.contains(it)))
    };
    reply.code >= 500 && status_in(&reply.text).and_then(is_hard_status).unwrap_or_else(by_words)
}

/// Whether a refusal of a recipient is about our right to use the relay, which an operator has to fix.
pub fn is_about_access(reply: &Reply) -> bool {
    let status = status_in(&reply.text).unwrap_or_default();
    reply.code == 530 || status.starts_with("5.7.") || reply.text.to_ascii_lowercase().contains("relay")
}

/// By an enhanced status code (RFC 3463). `None`: it says nothing.
pub fn is_hard_status(status: &str) -> Option<bool> {
    match status {
        "" | "5.0.0" | "5.5.0" => None,
        // The last two of this subject are about the sender's address.
        _ => Some(
            status.starts_with("5.1.") && !["5.1.7", "5.1.8"].contains(&status)
                || ["5.2.1", "5.4.4"].contains(&status),
        ),
    }
}

/// The enhanced status code with which a text begins.
pub fn status_in(text: &str) -> Option<&str> {
    let is_number =
        |part: &str| (1..=3).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_digit());
    text.split_whitespace()
        .next()
        .filter(|word| word.split('.').count() == 3 && word.split('.').all(is_number))
}

fn field<'a>(lines: &'a str, name: &str) -> Option<&'a str> {
    let mut fields = lines.lines().filter_map(|line| line.split_once(':'));
    fields.find(|(found, _)| found.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
}
