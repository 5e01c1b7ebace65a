//! Writes a message as a mail (RFC 5322 and MIME) in ASCII, which a relay can sign without converting it.

use mail_builder::MessageBuilder;
use mail_builder::headers::address::Address;
use mail_builder::headers::raw::Raw;
use mail_builder::headers::url::URL;
use playbook::escaping::escape_html;
use playbook::mail::with_preheader;
use playbook::protocols::{Mailbox, Smtp};
use playbook::text_message::text_message;
use playbook::{Timestamp, Value};

/// Carries the contact's id. Delivery reports quote it, and unlike `Message-ID` no relay replaces it.
pub const CONTACT_HEADER: &str = "X-Rapport-Contact-Id";
/// The longest header value that is sent without encoding. A run of spaces is not folded, and a line has 998 bytes at most.
const PLAIN_BYTES_MAX: usize = 900;

/// The inputs of an outgoing mail.
pub struct Mail<'a> {
    pub smtp: &'a Smtp,
    pub to: &'a Mailbox,
    pub contact_id: &'a str,
    pub content: &'a Value,
    pub unsubscribe_url: Option<&'a str>,
    pub at: Timestamp,
}

impl Mail<'_> {
    /// Serialises the mail for `DATA`: dot-stuffed, and with its final line break.
    pub fn write(&self) -> String {
        let Mail { smtp, to, contact_id, content, unsubscribe_url, at } = *self;
        let field = |names: &[&str]| names.iter().find_map(|name| content.at(name)?.as_text());
        let mut mail = MessageBuilder::new()
            .from(address(&smtp.from))
            .to(&*to.address)
            .subject(header_text(field(&["subject", "title"]).unwrap_or_default()))
            .date(at.ms().div_euclid(1_000))
            .message_id(format!("{contact_id}@{}", smtp.from.domain()))
            .header(CONTACT_HEADER, Raw::new(contact_id))
            // Suppresses out-of-office replies (RFC 3834).
            .header("Auto-Submitted", Raw::new("auto-generated"));
        if let Some(reply_to) = &smtp.reply_to {
            mail = mail.reply_to(address(reply_to));
        }
        if let Some(url) = unsubscribe_url {
            // A single `URL` is never folded, which mail providers would not undo.
            mail = mail
                .header("List-Unsubscribe", URL::new(url))
                .header("List-Unsubscribe-Post", Raw::new("List-Unsubscribe=One-Click"));
        }

        let html = field(&["html"]);
        if let Some(html) = html {
            let preheader = escape_html(field(&["preheader"]).unwrap_or_default());
            mail = mail.html_body(body_text(&with_preheader(html, &preheader)));
        }
        if let Some(text) = field(&["text", "body"]) {
            mail = mail.text_body(body_text(text));
        } else if html.is_none() {
            mail = mail.text_body(body_text(&text_message(content, str::to_owned)));
        }

        let mut bytes = Vec::new();
        mail.serialize(&mut bytes);
        if !bytes.ends_with(b"\r\n") {
            bytes.extend(b"\r\n");
        }
        String::from_utf8_lossy(&bytes).replace("\n.", "\n..")
    }
}

/// Converts an international domain to Punycode, which needs no SMTPUTF8.
pub fn with_ascii_domain(mailbox: Mailbox) -> Mailbox {
    let convert = |(local, domain): (&str, &str)| {
        Mailbox::parse(&format!("{local}@{}", idna::domain_to_ascii(domain).ok()?))
    };
    let converted =
        mailbox.address.split_once('@').filter(|(_, domain)| !domain.is_ascii()).and_then(convert);
    converted.unwrap_or(mailbox)
}

fn address(mailbox: &Mailbox) -> Address<'_> {
    let name = (!mailbox.name.is_empty()).then(|| header_text(&mailbox.name));
    Address::new_address(name, &*mailbox.address)
}

/// Replaces line breaks with spaces, and keeps mail clients from decoding text that resembles an encoded word (RFC 2047).
fn header_text(text: &str) -> String {
    let mut text = text.replace(char::is_control, " ");
    if text.contains("=?") || text.len() > PLAIN_BYTES_MAX {
        // `mail-builder` encodes a value that ends with a space.
        text.push(' ');
    }
    text
}

/// Ends lines with CRLF. `mail-builder` would send a lone CR or a NUL unencoded, which SMTP forbids.
fn body_text(text: &str) -> String {
    Vec::from_iter(text.lines().map(|line| line.replace(['\r', '\0'], " "))).join("\r\n")
}
