//! Reads the delivery reports and feedback reports that come back by mail.

use super::mail::CONTACT_HEADER;
use super::mime::{self, Part, field, unfold};
use super::rejection::{RejectionKind, status_in};
use playbook::address_forms::comparison_key;

/// Phrases with which a notice gives up on a mail.
const FAILURE_PHRASES: &str = "permanent, could not be delivered, couldn't be delivered, unable to deliver, wasn't able to deliver, \
    not delivered, undeliverable, delivery failed, delivery has failed, error has occurred";
/// Phrases with which it only warns of a delay.
const DELAY_PHRASES: &str =
    "not yet been delivered, delayed, will continue, will be retried, will retry, warning message only";

/// The outcome that a report gives for a mail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The address does not exist.
    HardBounce,
    /// The mail did not arrive; another one may.
    SoftBounce,
    /// The recipient marked it as spam, or opted out at the mail provider.
    Complaint,
}

/// A mail about a mail of ours.
#[derive(Debug, PartialEq, Eq)]
pub struct Report {
    pub contact_id: String,
    body: ReportBody,
}

#[derive(Debug, PartialEq, Eq)]
enum ReportBody {
    /// The groups of fields of a delivery status notification (RFC 3464) or a feedback report (RFC 5965), with an empty line between
    /// them. A notification has a group for each recipient.
    Fields(String),
    /// A failure notice in prose, as qmail and Exim write it. In lower case, and without the quoted mail.
    Notice(String),
}

impl Report {
    /// `None` for any other mail, such as an out-of-office reply, and if it quotes no mail of ours.
    pub fn parse(mail: &str) -> Option<Report> {
        let parts = mime::parts(mail);
        let Some(index) = parts.iter().position(is_report_part) else { return Report::from_notice(&parts) };
        let mut quoted_headers =
            parts[index + 1..].iter().filter_map(|part| part.text.trim_start().split("\n\n").next());
        let contact_id = quoted_headers.find_map(contact_id)?;
        Some(Report { contact_id, body: ReportBody::Fields(unfold(&parts[index].text)) })
    }

    fn from_notice(parts: &[Part]) -> Option<Report> {
        let headers = &parts.first()?.headers;
        let from = field(headers, "from").unwrap_or_default().to_ascii_lowercase();
        let is_from_server = from.contains("mailer-daemon")
            || from.contains("postmaster@")
            || field(headers, "x-failed-recipients").is_some();
        let text = parts.iter().map(|part| part.text.as_str()).collect::<Vec<_>>().join("\n\n");
        let paragraphs: Vec<&str> = text.split("\n\n").collect();
        let (index, contact_id) =
            paragraphs.iter().enumerate().find_map(|(index, lines)| Some((index, contact_id(lines)?)))?;
        let notice = paragraphs[..index].join("\n\n").to_lowercase();
        let words = notice.split_whitespace().collect::<Vec<_>>().join(" ");
        let mentions = |phrases: &str| phrases.split(", ").any(|phrase| words.contains(phrase));
        let has_failed = mentions(FAILURE_PHRASES) && !mentions(DELAY_PHRASES);
        (is_from_server && has_failed).then_some(Report { contact_id, body: ReportBody::Notice(notice) })
    }

    /// The outcome of the mail to an address, with the enhanced status code. `None` if it has not failed, or not at every address that it
    /// was forwarded to.
    pub fn verdict(&self, address: &str) -> Option<(Verdict, Option<&str>)> {
        let fields = match &self.body {
            ReportBody::Fields(fields) => fields,
            ReportBody::Notice(notice) => return failure_in_notice(notice, address),
        };
        if ["abuse", "opt-out"].iter().any(|kind| field_equals(fields, "feedback-type", kind)) {
            return Some((Verdict::Complaint, None));
        }
        let mut groups: Vec<&str> =
            fields.split("\n\n").filter(|group| field(group, "action").is_some()).collect();
        let names_address = |group: &&str| {
            let mut recipients = ["original-recipient", "final-recipient"]
                .into_iter()
                .filter_map(|name| typed_field(group, name));
            recipients.any(|recipient| is_same_address(recipient, address))
        };
        // A single recipient is ours, even if a server has rewritten the address.
        if groups.len() > 1 {
            groups.retain(names_address);
        }
        let failures: Vec<_> = groups.into_iter().map(failure).collect::<Option<_>>()?;
        failures.iter().find(|(verdict, _)| *verdict == Verdict::SoftBounce).or(failures.first()).copied()
    }
}

fn is_report_part(part: &Part) -> bool {
    let kind = field(&part.headers, "content-type").unwrap_or_default().to_ascii_lowercase();
    kind.starts_with("message/") && (kind.contains("delivery-status") || kind.contains("feedback-report"))
}

/// The contact that the headers of a quoted mail name.
fn contact_id(headers: &str) -> Option<String> {
    let headers = unfold(headers);
    let in_message_id = || field(&headers, "message-id")?.trim_start_matches('<').split('@').next();
    field(&headers, CONTACT_HEADER).or_else(in_message_id).map(str::to_owned)
}

fn failure(group: &str) -> Option<(Verdict, Option<&str>)> {
    let diagnostic = typed_field(group, "diagnostic-code").unwrap_or_default();
    let status = status_in(diagnostic).or_else(|| status_in(field(group, "status")?));
    let rejection = match diagnostic.get(..3).and_then(|code| code.parse().ok()) {
        Some(code) => RejectionKind::classify_reported(code, diagnostic, status.unwrap_or_default()),
        None => RejectionKind::classify(550, &format!("{} {diagnostic}", status.unwrap_or_default())),
    };
    field_equals(group, "action", "failed").then_some((bounce(rejection), status))
}

/// A notice gives the reason after the address, up to an empty line or the next recipient.
fn failure_in_notice<'a>(notice: &'a str, address: &str) -> Option<(Verdict, Option<&'a str>)> {
    let names_address = |line: &&str| line.split_whitespace().any(|word| is_same_address(word, address));
    let is_reason = |line: &&str| {
        line.split_whitespace()
            .next()
            .is_some_and(|word| !word.contains('@') || is_same_address(word, address))
    };
    let lines: Vec<&str> =
        notice.lines().skip_while(|line| !names_address(line)).take_while(is_reason).collect();
    // Without the space, the command would be dropped as part of the address after it.
    let reason = lines.join(" ").replace("mail from:", "mail from ");
    let mut numbers = reason.split([' ', '-', ':']).filter_map(|word| word.parse::<u16>().ok());
    let code = numbers.find(|code| (400..600).contains(code)).unwrap_or(550);
    let status = lines.iter().copied().find_map(status_in);
    (!lines.is_empty()).then(|| (bounce(RejectionKind::classify(code, &reason)), status))
}

fn bounce(rejection: RejectionKind) -> Verdict {
    if rejection == RejectionKind::UnknownRecipient { Verdict::HardBounce } else { Verdict::SoftBounce }
}

/// Ignores punctuation around the word, case and Punycode.
fn is_same_address(word: &str, address: &str) -> bool {
    let key = |text: &str| comparison_key(&text.trim_matches(['<', '>', ':', '.', ',', '"']).to_lowercase());
    word.contains('@') && key(word) == key(address)
}

fn field_equals(lines: &str, name: &str, value: &str) -> bool {
    field(lines, name).is_some_and(|text| text.eq_ignore_ascii_case(value))
}

/// A field of the form `type; value`, without its type.
fn typed_field<'a>(lines: &'a str, name: &str) -> Option<&'a str> {
    field(lines, name).map(|text| text.split_once(';').map_or(text, |(_, value)| value.trim()))
}
