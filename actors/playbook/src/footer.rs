//! The opt-out footer of a channel's marketing messages.

use crate::base::value::{Name, Value};
use crate::channels::Channel;
use crate::escaping::escape_html;
use crate::lawful::needs_consent;
use crate::locale::look_up_language;
use crate::text_message::text_message;
use std::collections::BTreeMap;

/// A footer's texts. Their only placeholders are [links](crate::fields::LINK_PLACEHOLDERS).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Footer {
    pub default: Name,
    /// By language.
    pub translations: BTreeMap<Name, Name>,
}

impl Channel {
    /// The footer of a message with this purpose, whose text is in this language.
    pub fn footer_for(&self, purpose: &str, language: Option<&str>) -> Option<&str> {
        let footer = self.footer.as_ref()?;
        if !needs_consent(purpose) {
            return None;
        }
        Some(look_up_language(language, &footer.translations).unwrap_or(&footer.default))
    }
}

/// Appends a footer to `html`, and to `text` or else `body`. A content with none of them gets a `text`. A blank one stays blank.
pub fn with_footer(content: Value, footer: &str) -> Value {
    if content.is_blank() {
        return content;
    }
    let has_text = |field: &&str| content.at(field).and_then(Value::as_text).is_some();
    let plain_field = ["text", "body"].into_iter().find(has_text);
    let whole_text = text_message(&content, str::to_owned);
    let Value::Map(fields) = content else { return Value::Text(append_line(&whole_text, footer)) };

    let mut fields = fields.into_map();
    if let Some(Value::Text(text)) = plain_field.and_then(|field| fields.get_mut(field)) {
        *text = append_line(text, footer);
    }
    if let Some(Value::Text(html)) = fields.get_mut("html") {
        append_paragraph(html, footer);
    } else if plain_field.is_none() {
        fields.insert("text".to_owned(), Value::Text(append_line(&whole_text, footer)));
    }
    Value::Map(fields.into())
}

/// A text that has the footer already does not get it twice.
fn append_line(text: &str, footer: &str) -> String {
    if text.contains(footer) { text.to_owned() } else { format!("{}\n{footer}", text.trim_end()) }
}

fn append_paragraph(html: &mut String, footer: &str) {
    let footer = escape_html(footer).replace('\n', "<br>");
    if !html.contains(&footer) {
        let body_end = html.to_ascii_lowercase().rfind("</body").unwrap_or(html.len());
        html.insert_str(body_end, &format!("<p>{footer}</p>"));
    }
}
