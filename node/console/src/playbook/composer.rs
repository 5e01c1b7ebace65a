//! The fields of one message in one language, for offers, journey steps and experiment variants.
//!
//! Only what was changed is written back, and keys that the composer does not know are kept. `assets/composer.js` adds the live parts.

mod blocks;
pub(crate) mod languages;
pub(crate) mod placeholders;

use super::device::Medium;
use super::general::company_layout;
use super::inputs::{self, Input, Kind};
use crate::form::Form;
use crate::formatting::{capitalize, id_label};
use maud::{Html, html};
use playbook::Playbook;
use playbook::text_message::{BASIC, EXTENDED};
use serde_json::Value as Json;

const FORMATS: [(&str, &str); 3] = [("blocks", "Blocks"), ("html", "Pasted HTML"), ("plain", "Plain text")];
/// The keys of a mail that choose and fill its layout.
const LAYOUT_KEYS: [&str; 4] = ["layout", "logo", "footer", "unsubscribe_label"];
/// Those that a new translation or variant takes from its original.
const INHERITED_KEYS: [&str; 3] = ["layout", "logo", "footer"];
const BUILT_IN_LAYOUT: &str = "builtin";

/// Identifies the message that a composer edits.
pub(crate) struct Slot<'a> {
    /// The prefix of the field names.
    pub name: String,
    pub channel: &'a str,
    /// The prefix of the labels, on a page with several channels.
    pub prefix: &'a str,
    /// The name of a translation's language; empty for the original.
    pub language: String,
    /// What the channel adds to an SMS in this language, if it is marketing.
    pub footer: Option<&'a str>,
    pub purpose: &'a str,
    pub content: &'a Json,
    /// The untranslated content, from which a new translation takes its fields.
    pub original: &'a Json,
}

pub(crate) struct Composer {
    name: String,
    channel: String,
    language: String,
    footer: Option<String>,
    purpose: String,
    medium: Medium,
    before: Json,
    original: Json,
    /// For blocks, which need a layout.
    default_layout: String,
    inputs: Vec<Input>,
    /// A mail's entry of [`FORMATS`] before the form's changes.
    format: Option<&'static str>,
}

impl Composer {
    /// Creates a composer, and prefills the fields that the form lacks.
    pub(crate) fn new(playbook: &Playbook, slot: Slot<'_>, form: &mut Form) -> Composer {
        let template = if slot.content.is_null() { slot.original } else { slot.content };
        let medium = Medium::detect(playbook, slot.channel, template);
        let inputs =
            Vec::from_iter(keys(medium, template).into_iter().map(|key| input(playbook, &slot, key)));
        inputs.iter().for_each(|input| input.prefill(form));
        let format = (medium == Medium::Mail && !template.is_string()).then(|| format_of(template));
        let channel = slot.channel.to_owned();
        let before = slot.content.clone();
        let original = slot.original.clone();
        let default_layout = company_layout(playbook).unwrap_or(BUILT_IN_LAYOUT).to_owned();
        let composer = Composer {
            name: slot.name,
            channel,
            language: slot.language,
            footer: slot.footer.map(str::to_owned),
            purpose: slot.purpose.to_owned(),
            medium,
            before,
            original,
            default_layout,
            inputs,
            format,
        };
        if let Some(format) = format.filter(|_| !form.has(&composer.format_field())) {
            form.set(&composer.format_field(), format);
            blocks::prefill(&composer.name, &composer.before["blocks"], form);
        }
        composer
    }

    /// The message with the form's changes; null if it is empty.
    pub(crate) fn content(&self, form: &Form) -> Json {
        self.content_like(form, &self.original)
    }

    /// Like [`Self::content`], for an original that the same form may have changed.
    fn content_like(&self, form: &Form, original: &Json) -> Json {
        let mut content = self.before.clone();
        let format = form.text(&self.format_field());
        for input in &self.inputs {
            if self.formats_of(input).is_none_or(|formats| formats.contains(format)) {
                input.apply(form, &mut content);
            } else if self.format != Some(format) || content[key(input)] == "" {
                inputs::set(&mut content, &[key(input)], Json::Null);
            }
        }
        if self.format.is_some() {
            let blocks = if format == "blocks" {
                blocks::read(&self.name, form, &self.before["blocks"])
            } else {
                Json::Null
            };
            if self.before.is_null() && (!blocks.is_null() || has_text(&content["html"])) {
                for key in INHERITED_KEYS {
                    let value = content.get(key).unwrap_or(&original[key]).clone();
                    inputs::set(&mut content, &[key], value);
                }
            }
            if !blocks.is_null() && content["layout"].is_null() {
                inputs::set(&mut content, &["layout"], self.default_layout.as_str().into());
            }
            inputs::set(&mut content, &["blocks"], blocks);
        }
        if content.as_object().is_some_and(serde_json::Map::is_empty) { Json::Null } else { content }
    }

    /// The field at which an error of the whole message is shown.
    pub(crate) fn main_field(&self) -> &str {
        let text =
            self.inputs.iter().find(|input| matches!(input.kind, Kind::Lines) && self.format.is_none());
        text.or(self.inputs.first()).map_or("", |input| input.name.as_str())
    }

    pub(crate) fn show(&self, form: &Form) -> Html {
        let is_mail = self.format.is_some();
        let (layout, mut texts): (Vec<&Input>, Vec<&Input>) =
            self.inputs.iter().partition(|input| is_mail && LAYOUT_KEYS.contains(&key(input)));
        let headings =
            Vec::from_iter(texts.extract_if(.., |input| matches!(key(input), "subject" | "preheader")));
        let fields = |inputs: &[&Input]| {
            html! {
                @for input in inputs { div data-formats=[self.formats_of(input)] data-key=(key(input)) { (input.render(form)) } }
            }
        };
        let is_sms = self.medium == Medium::Sms || self.channel == "preferred";
        html! {
            div.composer.mail[is_mail] data-name=(self.name) data-channel=(self.channel) data-language=(self.language)
                data-footer=[&self.footer] data-purpose=(self.purpose)
                data-basic=[is_sms.then_some(BASIC)] data-double=[is_sms.then_some(EXTENDED)] {
                (fields(&headings))
                @if is_mail {
                    (form.field(&self.format_field(), "Format").radios(FORMATS))
                    div data-formats="blocks" { (blocks::show(&self.name, form)) }
                }
                (fields(&texts))
                @if is_mail {
                    details data-formats="blocks html" open[layout.iter().any(|input| form.error(&input.name).is_some())] {
                        summary { "Layout, logo and footer" } div.fields { (fields(&layout)) }
                    }
                }
                div.tools.js-only {
                    button.small type="button" data-action="placeholder" { "Insert placeholder" }
                    @if is_mail {
                        span data-formats="blocks" {
                            button.small type="button" data-action="bold" { "Bold" } " "
                            button.small type="button" data-action="link" { "Insert link" }
                        }
                    }
                    @if !self.language.is_empty() { button.small type="button" data-action="copy" { "Copy the original" } }
                }
            }
        }
    }

    fn format_field(&self) -> String {
        format!("{}-format", self.name)
    }

    /// The formats of a mail that have this field; `None`: all.
    fn formats_of(&self, input: &Input) -> Option<&'static str> {
        match (key(input), self.format?) {
            ("html", _) => Some("html"),
            // An explicit plain-text body overrides the one generated from the HTML.
            (key @ ("text" | "body"), "html" | "blocks") if has_text(&self.before[key]) => None,
            ("text" | "body", _) => Some("plain"),
            (key, _) => (key == "preheader" || LAYOUT_KEYS.contains(&key)).then_some("blocks html"),
        }
    }
}

fn key(input: &Input) -> &str {
    input.path.first().map_or("text", String::as_str)
}

fn has_text(value: &Json) -> bool {
    value.as_str().is_some_and(|text| !text.is_empty())
}

fn format_of(mail: &Json) -> &'static str {
    if has_text(&mail["html"]) {
        "html"
    } else if mail["blocks"].is_null() && (has_text(&mail["text"]) || has_text(&mail["body"])) {
        "plain"
    } else {
        "blocks"
    }
}

/// The medium's standard keys, then any others in the content. `None` stands for content that is a bare string.
fn keys(medium: Medium, content: &Json) -> Vec<Option<&str>> {
    if content.is_string() {
        return vec![None];
    }
    let body = |default_key| {
        [default_key, "text", "body"].into_iter().find(|key| content[*key].is_string()).unwrap_or(default_key)
    };
    let mut keys = match medium {
        Medium::Sms => vec![body("text")],
        Medium::Push => vec!["title", body("text")],
        Medium::Card => vec!["title", body("body"), "image", "button", "link"],
        Medium::Mail => [["subject", "preheader", body("body"), "html"], LAYOUT_KEYS].concat(),
        Medium::Speech(default_key) => vec![body(default_key)],
    };
    for key in content.as_object().into_iter().flat_map(serde_json::Map::keys) {
        if !keys.contains(&key.as_str()) {
            keys.push(key);
        }
    }
    keys.retain(|key| content[*key].is_null() || content[*key].is_string());
    keys.into_iter().map(Some).collect()
}

fn input(playbook: &Playbook, slot: &Slot<'_>, key: Option<&str>) -> Input {
    let field = key.unwrap_or("text");
    let (label, hint, kind) = match field {
        "title" | "subject" | "button" | "link" | "url" => (field, "", Kind::Text),
        "preheader" => (field, "Inboxes show it after the subject.", Kind::Text),
        "image" => ("image URL", "", Kind::Text),
        "logo" => ("logo URL", "Empty: the layout's.", Kind::Text),
        "footer" => (field, "Your company and its address. Empty: the layout's.", Kind::Lines),
        "unsubscribe_label" => (field, "The words of the unsubscribe link.", Kind::Text),
        "html" => ("HTML", "Without a layout, add a link to `{{ unsubscribe_url }}`.", Kind::Lines),
        "layout" => {
            let custom = playbook.layouts.iter().map(|id| (id.to_string(), id_label(id)));
            let choices = custom.chain([(BUILT_IN_LAYOUT.to_owned(), "Built-in".to_owned())]).collect();
            (
                field,
                "Not set: the original's in a new translation, your company's for blocks, and none for HTML.",
                Kind::Choice(choices),
            )
        }
        _ => (field, "", Kind::Lines),
    };
    let mut input = Input::new(slot.content, key.as_slice(), kind);
    input.name = key.map_or_else(|| slot.name.clone(), |key| format!("{}.{key}", slot.name));
    input.label = capitalize(format!("{} {}", slot.prefix, label.replace('_', " ")).trim());
    if !slot.language.is_empty() {
        input.label = format!("{} ({})", input.label, slot.language);
    }
    input.hint = hint.to_owned();
    input
}
