//! Generates the plain-text part of an e-mail from its rendered HTML.

use crate::rendering::html::tokenize;
use html5gum::emitters::callback::CallbackEvent;
use playbook::Value;
use playbook::mail::html_of;

const PARAGRAPHS: [&str; 12] = ["p", "div", "tr", "ul", "ol", "hr", "h1", "h2", "h3", "h4", "h5", "h6"];

/// Adds `text` to an e-mail that has only HTML.
pub fn with_plain_text(content: Value) -> Value {
    let html = html_of(&content).filter(|_| content.at("text").or(content.at("body")).is_none());
    match (html.map(plain_text), content) {
        (Some(text), Value::Map(fields)) => {
            Value::Map(fields.into_entries().chain([("text".into(), Value::Text(text))]).collect())
        }
        (_, content) => content,
    }
}

fn plain_text(html: &str) -> String {
    let mut writer = TextWriter::default();
    tokenize(html, &mut |event, _| writer.read(&event));
    let mut lines =
        Vec::from_iter(writer.text.lines().map(|line| Vec::from_iter(line.split_whitespace()).join(" ")));
    lines.dedup_by(|line, before| line.is_empty() && before.is_empty());
    lines.join("\n").trim().to_owned()
}

#[derive(Default)]
struct TextWriter {
    text: String,
    tag: String,
    attribute: String,
    link: Option<String>,
    /// The element whose text is not shown.
    hidden_by: Option<String>,
}

impl TextWriter {
    fn read(&mut self, event: &CallbackEvent<'_>) {
        let string = |bytes: &[u8]| String::from_utf8_lossy(bytes).replace(['\r', '\n'], " ");
        match event {
            CallbackEvent::EndTag { name } if self.hidden_by == Some(string(name)) => self.hidden_by = None,
            _ if self.hidden_by.is_some() => {}
            CallbackEvent::OpenStartTag { name } => {
                self.tag = string(name);
                match self.tag.as_str() {
                    "title" | "style" | "script" => self.hidden_by = Some(self.tag.clone()),
                    "br" => self.text.push('\n'),
                    "li" => self.text += "\n- ",
                    "td" | "th" => self.text.push(' '),
                    tag if PARAGRAPHS.contains(&tag) => self.text += "\n\n",
                    _ => {}
                }
            }
            CallbackEvent::AttributeName { name } => self.attribute = string(name),
            CallbackEvent::AttributeValue { value } => match (self.tag.as_str(), self.attribute.as_str()) {
                ("a", "href") => self.link = Some(string(value)).filter(|url| !url.starts_with('#')),
                ("img", "alt") => self.text += &string(value),
                ("div" | "span", "style") if string(value).replace(' ', "").contains("display:none") => {
                    self.hidden_by = Some(self.tag.clone());
                }
                _ => {}
            },
            CallbackEvent::String { value } => self.text += &string(value),
            CallbackEvent::EndTag { name: b"a" } => {
                if let Some(url) = self.link.take().filter(|url| !self.text.ends_with(url.as_str())) {
                    self.text += &format!(" ( {url} )");
                }
            }
            CallbackEvent::EndTag { name } if PARAGRAPHS.contains(&string(name).as_str()) => {
                self.text += "\n\n";
            }
            _ => {}
        }
    }
}
