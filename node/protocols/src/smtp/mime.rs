//! Splits a received mail into its decoded parts.

use mail_parser::{MessageParser, MessagePart};

/// A part of a mail, with `\n` as its line break. An attached mail is one part.
pub struct Part {
    /// Unfolded.
    pub headers: String,
    /// Empty for a multipart.
    pub text: String,
}

/// The parts in their order. The first has the headers of the mail.
pub fn parts(mail: &str) -> Vec<Part> {
    let parsed = MessageParser::new().parse(mail);
    parsed.iter().flat_map(|message| message.root().parts()).map(decode).collect()
}

pub fn unfold(lines: &str) -> String {
    lines.replace("\n ", " ").replace("\n\t", " ")
}

pub fn field<'a>(lines: &'a str, name: &str) -> Option<&'a str> {
    let mut fields = lines.lines().filter_map(|line| line.split_once(':'));
    fields.find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
}

fn decode(part: MessagePart<'_>) -> Part {
    let to_text = |bytes: &[u8]| String::from_utf8_lossy(bytes).replace("\r\n", "\n");
    let text = if part.is_multipart() { String::new() } else { to_text(&part.decoded()) };
    Part { headers: unfold(&to_text(part.raw_headers())), text }
}
