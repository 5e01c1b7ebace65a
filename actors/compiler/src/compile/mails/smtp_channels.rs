//! Finds the contents that SMTP channels send, and turns a `default` content into an e-mail for a channel with a `layout`.

use crate::source::{Located, Source, Text};
use playbook::Value;
use playbook::base::case_folding::is_same_name;
use playbook::contents::ANY_CHANNEL;
use std::collections::BTreeMap;

/// Contents by channel, placement or `default`.
type Contents = BTreeMap<String, Located<Value>>;

/// The names of some SMTP channels, each with its `layout`.
pub struct SmtpChannels<'a>(Vec<(&'a str, Option<&'a Text>)>);

impl<'a> SmtpChannels<'a> {
    /// Those among the named channels; all of them if none is named.
    pub fn new(source: &'a Source, names: &[Text]) -> Self {
        let is_named =
            |name: &str| names.is_empty() || names.iter().any(|other| is_same_name(&other.value, name));
        let channels =
            source.channels.iter().filter(|(name, channel)| channel.kind.value == "smtp" && is_named(name));
        SmtpChannels(channels.map(|(name, channel)| (name.as_str(), channel.server.get("layout"))).collect())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// A channel for which there is neither a content of its own nor a default.
    pub fn without_content(&self, contents: &Contents) -> Option<&'a str> {
        let mut names = self.0.iter().map(|(name, _)| *name);
        names.find(|name| !has_own(contents, name) && !contents.contains_key(ANY_CHANNEL))
    }

    /// Adds an e-mail for each channel with a layout that would send the default. `original` is the untranslated contents, whose own
    /// content for a channel takes precedence over a translated default.
    pub fn add_mails(&self, contents: &mut Contents, original: &Contents, title: Option<&Text>) {
        for (name, layout) in &self.0 {
            if let Some((layout, default)) = layout.zip(contents.get(ANY_CHANNEL))
                && !has_own(contents, name)
                && !has_own(original, name)
                && let Some(value) = to_mail(&default.value, &layout.value, title)
            {
                let at = default.at;
                contents.insert((*name).to_owned(), Located { value, at });
            }
        }
    }

    /// The keys of the contents that these channels send.
    pub fn keys_sent(&self, contents: &Contents, original: &Contents) -> Vec<String> {
        let is_sent = |key: &&String| {
            self.0.iter().any(|(name, _)| match key.split(':').next() {
                Some(ANY_CHANNEL) => !has_own(contents, name) && !has_own(original, name),
                channel => channel.is_some_and(|channel| is_same_name(channel, name)),
            })
        };
        contents.keys().filter(is_sent).cloned().collect()
    }
}

fn has_own(contents: &Contents, channel: &str) -> bool {
    contents.keys().any(|key| is_same_name(key, channel))
}

/// `None` for a content that has a layout or HTML of its own, or lacks a title or a text.
fn to_mail(content: &Value, layout: &str, title: Option<&Text>) -> Option<Value> {
    if ["layout", "html", "blocks"].iter().any(|key| content.at(key).is_some()) {
        return None;
    }
    let field = |names: &[&str]| names.iter().find_map(|name| content.at(name)?.as_text());
    let text = |text: &str| Value::Text(text.to_owned());
    let subject = field(&["subject", "title"]).or_else(|| Some(title?.value.as_str()))?;
    let body = content.as_text().or_else(|| field(&["text", "body"]))?;
    let mut blocks =
        vec![Value::Map([("heading", text(subject))].into()), Value::Map([("text", text(body))].into())];
    if let Some(link) = field(&["link", "url"]) {
        let label = field(&["button"]).unwrap_or(subject);
        blocks.push(Value::Map([("button", text(label)), ("link", text(link))].into()));
    }
    Some(Value::Map(
        [("blocks", Value::List(blocks)), ("layout", text(layout)), ("subject", text(subject))].into(),
    ))
}
