//! Splits a received mail into its decoded parts.
//!
//! Anybody can write such a mail, and `mail-parser` copies and drops attached mails recursively. So it only finds the parts, and they are
//! decoded and dropped here.

use mail_parser::decoders::base64::base64_decode;
use mail_parser::decoders::quoted_printable::quoted_printable_decode;
use mail_parser::{HeaderName, MessageParser, MessagePart, PartType};

/// A part of a mail, with `\n` as its line break. An attached mail is one part.
pub struct Part {
    /// Unfolded.
    pub headers: String,
    /// Empty for a multipart.
    pub text: String,
}

/// The parts in their order. The first has the headers of the mail.
pub fn parts(mail: &str) -> Vec<Part> {
    let parser = MessageParser::new().header_content_type(HeaderName::ContentType).default_header_ignore();
    let mut parsed = parser.parse(mail).map(|message| message.parts).unwrap_or_default();
    let parts = parsed.iter().map(|part| decode(mail.as_bytes(), part)).collect();
    while let Some(part) = parsed.pop() {
        if let PartType::Message(attached) = part.body {
            parsed.extend(attached.parts);
        }
    }
    parts
}

pub fn unfold(lines: &str) -> String {
    lines.replace("\n ", " ").replace("\n\t", " ")
}

pub fn field<'a>(lines: &'a str, name: &str) -> Option<&'a str> {
    let mut fields = lines.lines().filter_map(|line| line.split_once(':'));
    fields.find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
}

fn decode(mail: &[u8], part: &MessagePart<'_>) -> Part {
    let slice = |start: u32, end: u32| mail.get(start as usize..end as usize).unwrap_or_default();
    let to_text = |bytes: &[u8]| String::from_utf8_lossy(bytes).replace("\r\n", "\n");
    let headers = unfold(&to_text(slice(part.offset_header, part.offset_body)));
    if matches!(part.body, PartType::Multipart(_)) {
        return Part { headers, text: String::new() };
    }
    let body = slice(part.offset_body, part.offset_end);
    let decoded = match field(&headers, "content-transfer-encoding").map(str::to_ascii_lowercase).as_deref() {
        Some("base64") => base64_decode(body),
        Some("quoted-printable") => quoted_printable_decode(body),
        _ => None,
    };
    Part { headers, text: to_text(decoded.as_deref().unwrap_or(body)) }
}
