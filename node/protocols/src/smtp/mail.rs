//! Writes a message as a mail (RFC 5322 and MIME) in ASCII, which a relay can sign without converting it.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use playbook::escaping::escape_html;
use playbook::mail::with_preheader;
use playbook::protocols::{Mailbox, Smtp};
use playbook::text_message::text_message;
use playbook::{Timestamp, Value};

/// Carries the contact's id. Delivery reports quote it, and unlike `Message-ID` no relay replaces it.
pub const CONTACT_HEADER: &str = "X-Rapport-Contact-Id";
/// Can't occur in quoted-printable text.
const BOUNDARY: &str = "=_alternative";
/// Bytes of text in one encoded word, so that its line has 76 characters at most.
const WORD_BYTES: usize = 39;
/// The longest header value that is sent without encoding.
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
    /// Serialises the mail, including its final line break. No line begins with a dot, so no dot-stuffing is needed.
    pub fn write(&self) -> String {
        let Mail { smtp, to, contact_id, content, unsubscribe_url, at } = *self;
        let field = |names: &[&str]| names.iter().find_map(|name| content.at(name)?.as_text());
        let mut mail = String::new();
        let mut header = |name: &str, value: &str| mail.extend([name, ": ", value, "\r\n"]);
        header("From", &mailbox(&smtp.from));
        header("To", &to.address);
        smtp.reply_to.iter().for_each(|reply_to| header("Reply-To", &mailbox(reply_to)));
        header("Subject", &encode_header(field(&["subject", "title"]).unwrap_or_default()));
        header("Date", &at.to_jiff().strftime("%a, %d %b %Y %H:%M:%S +0000").to_string());
        header("Message-ID", &format!("<{contact_id}@{}>", smtp.from.domain()));
        header(CONTACT_HEADER, contact_id);
        // Suppresses out-of-office replies (RFC 3834).
        header("Auto-Submitted", "auto-generated");
        if let Some(url) = unsubscribe_url {
            // Never folded: mail providers do not unfold a URL.
            header("List-Unsubscribe", &format!("<{url}>"));
            header("List-Unsubscribe-Post", "List-Unsubscribe=One-Click");
        }
        header("MIME-Version", "1.0");
        let preheader = escape_html(field(&["preheader"]).unwrap_or_default());
        let html = field(&["html"]).map(|html| with_preheader(html, &preheader));
        mail + &match (field(&["text", "body"]), html.as_deref()) {
            (Some(text), Some(html)) => format!(
                "Content-Type: multipart/alternative; boundary=\"{BOUNDARY}\"\r\n\r\n\
                 --{BOUNDARY}\r\n{}--{BOUNDARY}\r\n{}--{BOUNDARY}--\r\n",
                part("plain", text),
                part("html", html)
            ),
            (None, Some(html)) => part("html", html),
            (Some(text), None) => part("plain", text),
            (None, None) => part("plain", &text_message(content, str::to_owned)),
        }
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

fn mailbox(mailbox: &Mailbox) -> String {
    let Mailbox { name, address } = mailbox;
    match encode_header(name) {
        _ if name.is_empty() => address.to_string(),
        plain if plain == **name => {
            format!("\"{}\" <{address}>", plain.replace('\\', "\\\\").replace('"', "\\\""))
        }
        encoded => format!("{encoded}\r\n <{address}>"),
    }
}

/// Encodes a header value by RFC 2047 where needed. Line breaks become spaces.
fn encode_header(text: &str) -> String {
    let text = text.replace(char::is_control, " ");
    if text.is_ascii() && text.len() <= PLAIN_BYTES_MAX && !text.contains("=?") {
        return text;
    }
    let mut rest = text.as_str();
    let mut words = Vec::new();
    while !rest.is_empty() {
        let word;
        (word, rest) = rest.split_at(rest.floor_char_boundary(WORD_BYTES));
        words.push(format!("=?utf-8?B?{}?=", STANDARD.encode(word)));
    }
    words.join("\r\n ")
}

/// The headers and the quoted-printable body of a text.
fn part(subtype: &str, text: &str) -> String {
    let mut part = format!(
        "Content-Type: text/{subtype}; charset=utf-8\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n"
    );
    for line in text.lines() {
        let mut column = 0;
        for (index, byte) in line.bytes().enumerate() {
            if column > 72 {
                part.push_str("=\r\n");
                column = 0;
            }
            let is_literal = match byte {
                b'=' => false,
                b'.' => column > 0,
                b' ' => index + 1 < line.len(),
                _ => byte.is_ascii_graphic(),
            };
            if is_literal {
                part.push(byte.into());
            } else {
                part.push_str(&format!("={byte:02X}"));
            }
            column += if is_literal { 1 } else { 3 };
        }
        part.push_str("\r\n");
    }
    part
}
