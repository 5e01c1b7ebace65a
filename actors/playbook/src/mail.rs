//! E-mail helpers shared by the compiler and the senders. For layouts, see `compiler::compile::mails`.

use crate::{Destination, Playbook, Value};

const PREHEADER_START: &str =
    r#"<div class="preheader" style="display:none;max-height:0;overflow:hidden;mso-hide:all">"#;

impl Playbook {
    /// The public URL of the links in messages, without a final slash. On a node it reflects the options `links_url` and `staging`.
    pub fn links_url(&self) -> Option<&str> {
        Some(self.tenant.links_url.as_deref()?.trim_end_matches('/'))
    }

    /// Whether the channel sends every content as an e-mail.
    pub fn is_smtp(&self, channel: &str) -> bool {
        self.adapter(channel).is_some_and(|adapter| matches!(adapter.destination, Some(Destination::Smtp(_))))
    }
}

/// Whether a path can be appended to this URL to make a link.
pub fn is_links_url(url: &str) -> bool {
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
    rest.is_some_and(|rest| {
        !rest.is_empty() && !rest.contains(|ch: char| ch.is_whitespace() || "?#\"<>".contains(ch))
    })
}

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
