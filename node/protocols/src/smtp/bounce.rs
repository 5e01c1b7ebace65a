//! Reads the delivery reports and feedback reports that come back by mail.

use super::mail::CONTACT_HEADER;
use super::rejection::{RejectionKind, status_in};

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

/// A delivery status notification (RFC 3464), or a feedback report (RFC 5965).
#[derive(Debug, PartialEq, Eq)]
pub struct Report {
    pub contact_id: String,
    /// Groups of fields, with an empty line between them. A notification has a group for each recipient.
    fields: String,
}

impl Report {
    /// `None` for any other mail, such as an out-of-office reply, and if it quotes no mail of ours.
    pub fn parse(mail: &str) -> Option<Report> {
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
        Some(Report { contact_id, fields: fields.to_owned() })
    }

    /// The outcome of the mail to an address, with the enhanced status code. `None` if it has not failed, or not at every address that it
    /// was forwarded to.
    pub fn verdict(&self, address: &str) -> Option<(Verdict, Option<&str>)> {
        if ["abuse", "opt-out"].iter().any(|kind| field_equals(&self.fields, "feedback-type", kind)) {
            return Some((Verdict::Complaint, None));
        }
        let mut groups: Vec<&str> =
            self.fields.split("\n\n").filter(|group| field(group, "action").is_some()).collect();
        let names_address = |group: &&str| {
            let mut recipients = ["original-recipient", "final-recipient"]
                .into_iter()
                .filter_map(|name| typed_field(group, name));
            recipients.any(|recipient| recipient.trim_matches(['<', '>']).eq_ignore_ascii_case(address))
        };
        // A single recipient is ours, even if a server has rewritten the address.
        if groups.len() > 1 {
            groups.retain(names_address);
        }
        let failures: Vec<_> = groups.into_iter().map(failure).collect::<Option<_>>()?;
        failures.iter().find(|(verdict, _)| *verdict == Verdict::SoftBounce).or(failures.first()).copied()
    }
}

/// The remote server's reply decides, if there is one: the reporting server only derives `Status` from it, and often guesses.
fn failure(group: &str) -> Option<(Verdict, Option<&str>)> {
    let diagnostic = typed_field(group, "diagnostic-code").unwrap_or_default();
    let status = status_in(diagnostic).or_else(|| status_in(field(group, "status")?));
    let rejection = match diagnostic.get(..3).and_then(|code| code.parse().ok()) {
        Some(code) => RejectionKind::classify(code, diagnostic),
        None => RejectionKind::classify(550, &format!("{} {diagnostic}", status.unwrap_or_default())),
    };
    let verdict =
        if rejection == RejectionKind::UnknownRecipient { Verdict::HardBounce } else { Verdict::SoftBounce };
    field_equals(group, "action", "failed").then_some((verdict, status))
}

fn field_equals(lines: &str, name: &str, value: &str) -> bool {
    field(lines, name).is_some_and(|text| text.eq_ignore_ascii_case(value))
}

/// A field of the form `type; value`, without its type.
fn typed_field<'a>(lines: &'a str, name: &str) -> Option<&'a str> {
    field(lines, name).map(|text| text.split_once(';').map_or(text, |(_, value)| value.trim()))
}

fn field<'a>(lines: &'a str, name: &str) -> Option<&'a str> {
    let mut fields = lines.lines().filter_map(|line| line.split_once(':'));
    fields.find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
}
