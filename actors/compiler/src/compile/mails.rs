//! Turns an e-mail's layout and blocks into one HTML template, which is then checked and rendered like any other text.
//!
//! Stored messages refer to the result by its hash, so the HTML for existing input must never change. Add a new layout instead.

use super::context::LookUp;
use crate::source::{Layout, Located, Offer, Source, Text};
use playbook::Value;
use playbook::conditions::{Token, tokens};
use playbook::escaping::escape_html;
use playbook::fields::LINK_PLACEHOLDERS;
use playbook::lawful::needs_consent;
use playbook::locale::look_up_language;
use playbook::mail::{body_start, with_preheader};
use playbook::placeholder::{Piece, pieces, placeholders};
use playbook::text_message::collect_texts;
use std::borrow::Cow;

/// The layout that needs no declaration.
const BUILTIN: &str = "builtin";
/// Bounds what a layout can make of repeated slots. The limit for new texts is lower.
const HTML_BYTES_MAX: usize = 1 << 20;
/// Fields that only the layout reads.
const CONSUMED: [&str; 5] = ["layout", "blocks", "logo", "footer", "unsubscribe_label"];
const UNSUBSCRIBE_LABELS: &str = "ar=إلغاء الاشتراك|de=Abmelden|es=Darse de baja|fr=Se désabonner|it=Annulla l'iscrizione|\
    nl=Afmelden|pl=Wypisz się|pt=Cancelar inscrição|tr=Abonelikten çık";

/// Whom a content is for.
#[derive(Clone, Copy)]
pub struct Readers<'a> {
    pub purpose: &'a str,
    /// `None`: the playbook's own.
    pub language: Option<&'a Text>,
}

pub fn check_layouts(source: &Source, look_up: &mut LookUp<'_>) {
    look_up.unique(source.layouts.iter().map(|layout| &layout.id), "layout");
    for layout in &source.layouts {
        if let Some(html) = &layout.html
            && !placeholders(&html.value).any(|slot| slot.name == "content")
        {
            let what = format!("layout {} has no place for the content", layout.id.value);
            look_up.error(html.at, what, "add {{ content }} to its html");
        }
    }
}

/// The offer with its e-mails laid out.
pub fn lay_out_offer<'a>(offer: &'a Offer, look_up: &mut LookUp<'_>) -> Cow<'a, Offer> {
    let variants = offer.extras.iter().flat_map(|extras| &extras.variants);
    let mut contents = offer.content.values().chain(variants.flat_map(|variant| variant.content.values()));
    if !contents.any(|content| is_mail(&content.value)) {
        return Cow::Borrowed(offer);
    }
    let (purpose, mut offer) = (look_up.purpose_of(offer), offer.clone());
    let variants = offer.extras.iter_mut().flat_map(|extras| &mut extras.variants);
    let translated = variants.map(|variant| (variant.language.as_ref(), &mut variant.content));
    for (language, contents) in translated.chain([(None, &mut offer.content)]) {
        for (key, content) in contents {
            let about = format!("offer {}, content of {key}", offer.id.value);
            lay_out(content, Readers { purpose: &purpose, language }, &about, look_up);
        }
    }
    Cow::Owned(offer)
}

/// Lays out a content that is an e-mail, and warns if it is marketing without an unsubscribe link.
pub fn lay_out(content: &mut Located<Value>, readers: Readers<'_>, about: &str, look_up: &mut LookUp<'_>) {
    if !is_mail(&content.value) {
        return;
    }
    let source = look_up.source;
    let has_smtp = source.channels.values().any(|channel| channel.kind.value == "smtp");
    let id = content.value.at("layout").and_then(Value::as_text);
    let layout = source.layouts.iter().find(|layout| Some(layout.id.value.as_str()) == id);
    if layout.is_some() || id == Some(BUILTIN) {
        let language = readers.language.or_else(|| source.languages.as_ref()?.default.as_ref());
        match with_layout(&content.value, layout, Readers { language, ..readers }) {
            Ok(mail) => content.value = mail,
            Err((what, fix)) => return look_up.error(content.at, format!("{about}: {what}"), fix),
        }
    } else if (id.is_some() || content.value.at("blocks").is_some())
        && (has_smtp || !source.layouts.is_empty())
    {
        // Otherwise these fields are for a gateway that has layouts of its own.
        let what = id.map_or_else(|| "blocks need a layout".to_owned(), |id| format!("unknown layout {id}"));
        look_up.unknown_word(
            content.at,
            format!("{about}: {what}"),
            "name one of layouts, or write layout: builtin",
        );
    }
    let (html, mut texts) = (content.value.at("html"), Vec::new());
    collect_texts(html.unwrap_or(&content.value), &mut texts);
    let has_link = texts.into_iter().flat_map(placeholders).any(|one| LINK_PLACEHOLDERS.contains(&one.name));
    if needs_consent(readers.purpose) && !has_link && (has_smtp || html.is_some()) {
        let what = format!("{about}: this marketing e-mail has no unsubscribe link");
        look_up.advise(content.at, what, "add {{ unsubscribe_url }}, or use a layout that has it");
    }
}

/// A marketing e-mail as written, in the built-in frame; `None` if it is not valid.
pub fn with_builtin_layout(mail: &Value) -> Option<Value> {
    with_layout(mail, None, Readers { purpose: "marketing", language: None }).ok()
}

fn is_mail(content: &Value) -> bool {
    content.at("subject").is_some() || content.at("layout").and_then(Value::as_text) == Some(BUILTIN)
}

/// What is wrong, and the fix.
type MailError = (String, &'static str);

fn with_layout(mail: &Value, layout: Option<&Layout>, readers: Readers<'_>) -> Result<Value, MailError> {
    let Value::Map(fields) = mail else { return Ok(mail.clone()) };
    let field = |name: &str| fields.get(name).and_then(Value::as_text);
    let subject = field("subject").ok_or(("the e-mail has no subject".to_owned(), "add subject"))?;
    let body: String = match (fields.get("blocks"), field("html"), field("text").or(field("body"))) {
        (Some(Value::List(blocks)), None, _) => {
            blocks.iter().enumerate().map(block_html).collect::<Result<_, _>>()?
        }
        (None, Some(html), _) => html.to_owned(),
        (None, None, Some(text)) => paragraph(text),
        _ => return Err(("the e-mail needs one body".into(), "give either a list of blocks or html")),
    };
    let logo = field("logo").or_else(|| Some(layout?.logo.as_ref()?.value.as_str()));
    let footer = field("footer").or_else(|| Some(layout?.footer.as_ref()?.value.as_str()));
    let labels = UNSUBSCRIBE_LABELS.split('|').filter_map(|entry| entry.split_once('='));
    let translated = look_up_language(readers.language.map(|language| language.value.as_str()), labels);
    let label = escape(field("unsubscribe_label").or(translated).unwrap_or("Unsubscribe"));
    let frame = match layout.and_then(|layout| layout.html.as_ref()) {
        // A whole document is its own frame.
        _ if body_start(&body).is_some() => "{{ content }}",
        Some(html) => html.value.as_str(),
        None => include_str!("mails/builtin.html"),
    };
    let mut html = String::new();
    for piece in pieces(frame) {
        let slot = if let Piece::Placeholder(slot) = piece { slot.name } else { "" };
        html += &match slot {
            "content" => body.clone(),
            "subject" => escape(subject),
            "footer" => escape_lines(footer.unwrap_or_default()),
            "logo" => logo.map_or_else(String::new, |url| {
                format!(r#"<img src="{}" alt="" height="40" border="0">"#, escape(url))
            }),
            "unsubscribe_link" if !needs_consent(readers.purpose) => String::new(),
            "unsubscribe_link" => {
                format!(r#"<a href="{{{{ unsubscribe_url }}}}" style="color:inherit">{label}</a>"#)
            }
            _ => piece.source().to_owned(),
        };
        if html.len() > HTML_BYTES_MAX {
            return Err((format!("with its layout it is longer than {HTML_BYTES_MAX} bytes"), "shorten it"));
        }
    }
    let mut laid_out = fields.clone().into_map();
    // A text that became the body is generated again, with the footer.
    let is_text_body = fields.get("blocks").or(fields.get("html")).is_none();
    laid_out.retain(|name, _| {
        !(CONSUMED.contains(&name.as_str()) || is_text_body && (name == "text" || name == "body"))
    });
    let html = with_preheader(&html, &escape(field("preheader").unwrap_or_default()));
    laid_out.insert("html".to_owned(), Value::Text(html));
    Ok(Value::Map(laid_out.into()))
}

/// Styles are inline and the button is a table, because many mail clients support nothing else.
fn block_html((index, block): (usize, &Value)) -> Result<String, MailError> {
    let mut keys: Vec<&str> = match block {
        Value::Map(fields) if fields.values().all(|value| value.as_text().is_some()) => {
            fields.iter().map(|(key, _)| key).collect()
        }
        _ => Vec::new(),
    };
    keys.sort_unstable();
    let text = |key: &str| block.at(key).and_then(Value::as_text).unwrap_or_default();
    let [heading, image, alt, button, link] =
        ["heading", "image", "alt", "button", "link"].map(|key| escape(text(key)));
    let image = format!(
        r#"<img src="{image}" alt="{alt}" width="536" border="0" style="display:block;width:100%;height:auto">"#
    );
    Ok(match keys[..] {
        ["heading"] => {
            format!("<h1 style=\"margin:0 0 16px;font-size:24px;line-height:30px\">{heading}</h1>\n")
        }
        ["text"] => paragraph(text("text")),
        ["image"] | ["alt", "image"] => format!("<p style=\"margin:0 0 16px\">{image}</p>\n"),
        ["image", "link"] | ["alt", "image", "link"] => {
            format!("<p style=\"margin:0 0 16px\"><a href=\"{link}\">{image}</a></p>\n")
        }
        ["button", "link"] => format!(
            "<table role=\"presentation\" cellpadding=\"0\" cellspacing=\"0\" border=\"0\" style=\"margin:0 0 16px\"><tr>\
             <td bgcolor=\"#1d4ed8\" style=\"border-radius:6px;mso-padding-alt:12px 24px\"><a href=\"{link}\" \
             style=\"display:inline-block;padding:12px 24px;font:bold 16px/24px Helvetica,Arial,sans-serif;color:#ffffff;\
             text-decoration:none\">{button}</a></td></tr></table>\n"
        ),
        _ => {
            let fix = "write {heading: TEXT}, {text: TEXT}, {image: URL, alt: TEXT, link: URL} or {button: TEXT, link: URL}";
            return Err((format!("block {} is not valid", index + 1), fix));
        }
    })
}

fn paragraph(text: &str) -> String {
    format!("<p style=\"margin:0 0 16px\">{}</p>\n", escape_lines(text))
}

fn escape(template: &str) -> String {
    map_words(template, escape_html)
}

fn escape_lines(template: &str) -> String {
    map_words(template.trim(), |words| escape_html(words).replace('\n', "<br>"))
}

/// Leaves placeholders and conditions as they are.
fn map_words(template: &str, map: fn(&str) -> String) -> String {
    let mapped = tokens(template).into_iter().map(|token| match token {
        Token::Piece(Piece::Literal(words)) => map(words),
        Token::Piece(piece) => piece.source().to_owned(),
        Token::Tag { source, .. } => source.to_owned(),
    });
    mapped.collect()
}
