//! E-mail helpers shared by the compiler and the senders. For layouts, see `compiler::compile::mails`.

use crate::Value;

const PREHEADER_START: &str =
    r#"<div class="preheader" style="display:none;max-height:0;overflow:hidden;mso-hide:all">"#;

/// The HTML of a content that is an e-mail.
pub fn html_of(content: &Value) -> Option<&str> {
    content.at("subject").and(content.at("html"))?.as_text()
}

/// Where the content of `<body>` begins; `None` for a fragment.
pub fn body_start(html: &str) -> Option<usize> {
    let tag = html.as_bytes().windows(5).position(|bytes| bytes.eq_ignore_ascii_case(b"<body"))?;
    Some(tag + html[tag..].find('>')? + 1)
}

/// Adds the hidden line that inboxes show after the subject, unless the HTML has one. `preheader` must be escaped.
pub fn with_preheader(html: &str, preheader: &str) -> String {
    if preheader.is_empty() || html.contains(r#"class="preheader""#) {
        return html.to_owned();
    }
    let (head, body) = html.split_at(body_start(html).unwrap_or(0));
    [head, PREHEADER_START, preheader, "</div>", body].concat()
}
