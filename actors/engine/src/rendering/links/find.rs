//! Finds the links that people follow in a message's content.
//!
//! In HTML these are the `href`s of `a` and `area`. Images, fonts and stylesheets are loaded without a click, and are left alone.

use crate::rendering::html::tokenize;
use html5gum::emitters::callback::CallbackEvent;
use linkify::{LinkFinder, LinkKind};
use playbook::Value;
use playbook::escaping::TextFormat;
use std::borrow::Cow;
use std::ops::Range;

/// Fields whose links are followed by people.
const LINK_FIELDS: [&str; 6] = ["text", "body", "html", "link", "url", "href"];
/// Fields whose `url` is that of a resource.
const RESOURCE_FIELDS: [&str; 10] =
    ["image", "images", "icon", "logo", "thumbnail", "media", "audio", "video", "attachment", "attachments"];
/// Quotation marks, brackets and sentence punctuation outside ASCII. They end a link, since many scripts put no space after them.
const PUNCTUATION: &str = "«»‹›“”„‟‘‚‛「」『』〈〉《》【】〔〕〖〗〝〞〟｢｣（）［］｛｝＂＇\
    。｡．、､，！？：；…‥‼⁉¡¿،؛؟۔״।॥։՝።፣፤፧။၊។៕།\u{37e}\u{387}";
/// Punctuation that belongs to a link only inside a word: `l’été`, `2020–2021`.
const INNER_PUNCTUATION: &str = "’–—·・～";

/// A link in a text.
pub struct FoundLink {
    /// The link's byte range in the text.
    pub span: Range<usize>,
    /// The target, with HTML character references decoded.
    pub url: String,
}

/// Calls `visit` with the name and the text of each field whose links are followed.
pub fn visit_link_fields(value: &mut Value, field: &str, visit: &mut dyn FnMut(&str, &mut String)) {
    match value {
        Value::Text(text) if LINK_FIELDS.contains(&field) => visit(field, text),
        Value::List(items) => items.iter_mut().for_each(|item| visit_link_fields(item, field, visit)),
        Value::Map(fields) => {
            for (name, item) in fields.iter_mut() {
                if name != "url" || !RESOURCE_FIELDS.contains(&field) {
                    visit_link_fields(item, name, visit);
                }
            }
        }
        _ => {}
    }
}

/// The web links of a field's text, in order.
pub fn links_in(field: &str, text: &str) -> Vec<FoundLink> {
    let mut links = match TextFormat::detect(field, text) {
        TextFormat::Html => links_in_html(text),
        TextFormat::Url if !text.contains(char::is_whitespace) => {
            vec![FoundLink { span: 0..text.len(), url: text.to_owned() }]
        }
        TextFormat::Url | TextFormat::Plain => {
            let mut finder = LinkFinder::new();
            let text = blank_out_punctuation(text);
            let found = finder.kinds(&[LinkKind::Url]).links(&text);
            found
                .map(|link| FoundLink { span: link.start()..link.end(), url: link.as_str().to_owned() })
                .collect()
        }
    };
    let is_web = |scheme: &str| ["http", "https"].iter().any(|web| web.eq_ignore_ascii_case(scheme));
    links.retain(|link| {
        link.url.split_once("://").is_some_and(|(scheme, rest)| is_web(scheme) && !rest.is_empty())
    });
    links
}

/// Replaces link-ending characters with spaces, preserving byte offsets. The link finder recognises only ASCII punctuation.
fn blank_out_punctuation(text: &str) -> Cow<'_, str> {
    if text.is_ascii() || !text.contains("://") {
        return text.into();
    }
    let mut blanked = String::with_capacity(text.len());
    let mut chars = text.chars().peekable();
    while let Some(ch) = chars.next() {
        let ends_link = match ch {
            _ if ch.is_ascii() => false,
            // The zero-width space, and marks of writing direction.
            '\u{200b}'
            | '\u{200e}'
            | '\u{200f}'
            | '\u{61c}'
            | '\u{202a}'..='\u{202e}'
            | '\u{2066}'..='\u{2069}' => true,
            _ if INNER_PUNCTUATION.contains(ch) => !chars.peek().is_some_and(|next| next.is_alphanumeric()),
            _ => ch.is_whitespace() || PUNCTUATION.contains(ch),
        };
        if ends_link { blanked.extend(std::iter::repeat_n(' ', ch.len_utf8())) } else { blanked.push(ch) }
    }
    blanked.into()
}

fn links_in_html(html: &str) -> Vec<FoundLink> {
    let mut is_anchor = false;
    let mut is_href = false;
    let mut links = Vec::new();
    tokenize(html, &mut |event, start| match event {
        CallbackEvent::OpenStartTag { name } => is_anchor = name == b"a" || name == b"area",
        CallbackEvent::CloseStartTag { .. } => is_anchor = false,
        CallbackEvent::AttributeName { name } => is_href = name == b"href",
        CallbackEvent::AttributeValue { value } if is_anchor && is_href => {
            // Strip whitespace as a browser does.
            let url = String::from_utf8_lossy(value).trim().replace(['\t', '\n', '\r'], "");
            links.extend(value_at(html, start).map(|span| FoundLink { span, url }));
        }
        _ => {}
    });
    links
}

/// The source range of the attribute value at `start`. The tokenizer's end offset is inexact after a character reference.
fn value_at(html: &str, start: usize) -> Option<Range<usize>> {
    let (before, value) = html.split_at_checked(start)?;
    let length = match before.chars().next_back()? {
        quote @ ('"' | '\'') => value.find(quote),
        _ => value.find(|ch: char| ch.is_ascii_whitespace() || ch == '>'),
    };
    Some(start..start + length?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_exclude_punctuation_in_any_language() {
        let texts = "„@“|“@”.|“@.”|‘@’|«@»|«\u{202f}@\u{202f}»|请访问@。谢谢|「@」を|（@）|@，@！|@।|@۔|@؟|@։|@።|@…|@\u{200f}.";
        for url in
            ["https://a.example", "https://a.example/x?y=1", "https://bücher.example/l’été–2/हिन्दी/優惠"]
        {
            for template in texts.split('|') {
                let text = template.replace('@', url);
                let links = links_in("text", &text);
                let found = Vec::from_iter(links.iter().map(|link| (&*link.url, &text[link.span.clone()])));
                assert_eq!(found, vec![(url, url); template.matches('@').count()], "{text}");
            }
        }
    }
}
