//! The blocks of a mail. All blocks have fields of the same names, so their order in the page is their order in the mail.

use crate::form::Form;
use crate::formatting::capitalize;
use maud::{Html, html};
use serde_json::{Value as Json, json};

/// A new mail starts with one of each.
const KINDS: [&str; 4] = ["image", "heading", "text", "button"];
const FIELDS: [&str; 4] = ["kind", "value", "alt", "link"];

/// The key of a paragraph with bold text or links. In the form it is a `text`.
const RICH_TEXT: &str = "rich_text";

/// The values of [`FIELDS`].
type Block<'a> = [&'a str; 4];

pub(super) fn prefill(name: &str, blocks: &Json, form: &mut Form) {
    let starter = KINDS.map(|kind| json!({kind: ""}));
    for block in blocks.as_array().map_or(&starter[..], Vec::as_slice) {
        let kind = KINDS.into_iter().find(|kind| !block[*kind].is_null()).unwrap_or("text");
        let text = |key: &str| block[key].as_str().unwrap_or_default();
        let value = block[RICH_TEXT].as_str().unwrap_or_else(|| text(kind));
        for (field, value) in FIELDS.into_iter().zip([kind, value, text("alt"), text("link")]) {
            form.add(&format!("{name}-{field}"), value);
        }
    }
}

/// The blocks that are filled in; null if there is none. A paragraph that is plain text in `before` stays so until it is changed.
pub(super) fn read(name: &str, form: &Form, before: &Json) -> Json {
    let was_plain = |value: &str| {
        let text = value.replace("\r\n", "\n");
        before
            .as_array()
            .into_iter()
            .flatten()
            .any(|block| block["text"].as_str().map(str::trim) == Some(text.as_str()))
    };
    let filled = from_form(name, form).into_iter().filter(|[_, value, ..]| !value.is_empty());
    let blocks = Vec::from_iter(filled.map(|[kind, value, alt, link]| {
        let has_markup = kind == "text" && (value.contains("**") || value.contains("]("));
        let kind = if has_markup && !was_plain(value) { RICH_TEXT } else { kind };
        let fields =
            [(kind, value), ("alt", alt), ("link", link)].into_iter().filter(|(_, text)| !text.is_empty());
        Json::from_iter(fields.map(|(key, text)| (key, text.replace("\r\n", "\n"))))
    }));
    if blocks.is_empty() { Json::Null } else { blocks.into() }
}

pub(super) fn show(name: &str, form: &Form) -> Html {
    html! {
        div.blocks { @for values in from_form(name, form) { (block(name, values)) } }
        div.add-block.js-only {
            @for kind in KINDS {
                button.small type="button" data-action="add" { "Add " (kind) }
                template { (block(name, [kind, "", "", ""])) }
            }
        }
    }
}

fn from_form<'a>(name: &str, form: &'a Form) -> Vec<Block<'a>> {
    let columns = FIELDS.map(|field| form.all(&format!("{name}-{field}")));
    let row = |index: usize| columns.each_ref().map(|column| column.get(index).copied().unwrap_or_default());
    (0..columns[0].len()).map(row).collect()
}

fn block(name: &str, values: Block<'_>) -> Html {
    let kind = values[0];
    let labels = match kind {
        "image" => ["", "Image URL", "Description", "Image link"],
        "button" => ["", "Button label", "", "Button link"],
        "heading" => ["", "Heading", "", ""],
        _ => ["", "Paragraph", "", ""],
    };
    html! {
        div.block role="group" aria-label=(capitalize(kind)) {
            @for ((field, caption), value) in FIELDS.into_iter().zip(labels).zip(values) {
                @let field = format!("{name}-{field}");
                @if caption.is_empty() { input type="hidden" name=(field) value=(value); }
                @else if kind == "text" { label { (caption) textarea name=(field) rows="3" dir="auto" { (value) } } }
                @else { label { (caption) input name=(field) value=(value) dir="auto"; } }
            }
            div.moves.js-only {
                @for (action, caption, symbol) in [("up", "Move up", "↑"), ("down", "Move down", "↓"), ("remove", "Remove block", "✕")] {
                    button.quiet type="button" data-action=(action) aria-label=(caption) title=(caption) { (symbol) }
                }
            }
        }
    }
}
