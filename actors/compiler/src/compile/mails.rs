//! Turns an e-mail's layout and blocks into one HTML template, which is then checked and rendered like any other text.
//!
//! Stored messages refer to the result by its hash, so the HTML for existing input must never change. Add a new layout instead.

mod rich_text;
mod smtp_channels;

pub use smtp_channels::SmtpChannels;

use super::context::CompileContext;
use crate::source::{Layout, Located, Offer, Source, Text};
use playbook::Value;
use playbook::base::version::ClusterVersion;
use playbook::conditions::{Syntax, Token, tokens};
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
/// The colour of buttons in a layout without `color`.
const COLOR_DEFAULT: [u8; 3] = [0x1d, 0x4e, 0xd8];
/// Bounds the output of a layout that repeats its slots. The limit for new texts is lower.
const HTML_BYTES_MAX: usize = 1 << 20;
/// Fields that only the layout reads.
const LAYOUT_FIELDS: [&str; 5] = ["layout", "blocks", "logo", "footer", "unsubscribe_label"];
const UNSUBSCRIBE_LABELS: &str = "ar=إلغاء الاشتراك|de=Abmelden|es=Darse de baja|fr=Se désabonner|it=Annulla l'iscrizione|\
    nl=Afmelden|pl=Wypisz się|pt=Cancelar inscrição|tr=Abonelikten çık";

/// The purpose and language of an e-mail.
#[derive(Clone, Copy)]
pub struct MailContext<'a> {
    pub purpose: &'a str,
    /// `None` means the playbook's default language.
    pub language: Option<&'a Text>,
    /// Whether an SMTP channel sends the content, which makes it an e-mail whatever its fields.
    pub is_smtp: bool,
}

pub fn check_layouts(source: &Source, cx: &mut CompileContext<'_>) {
    cx.check_unique(source.layouts.iter().map(|layout| &layout.id), "layout");
    for layout in &source.layouts {
        if let Some(html) = &layout.html
            && !placeholders(&html.value).any(|slot| slot.name == "content")
        {
            let message = format!("layout {} has no place for the content", layout.id.value);
            cx.error(html.at, message, "add {{ content }} to its html");
        }
        if let Some(color) = layout.color.as_ref().filter(|color| parse_color(&color.value).is_none()) {
            let message = format!("layout {}: {} is not a color", layout.id.value, color.value);
            cx.error(color.at, message, "write one such as #00aa55");
        }
    }
    for (name, channel) in &source.channels {
        let Some(id) = channel.server.get("layout").filter(|id| id.value != BUILTIN) else { continue };
        let label = cx.enter("channels", name);
        cx.refer("layouts", &id.value);
        if source.layouts.iter().all(|layout| layout.id.value != id.value) {
            let message = format!("{label}: unknown layout {}", id.value);
            cx.error(id.at, message, "name one of layouts, or write layout: builtin");
        }
    }
}

/// Applies layouts to the offer's e-mails.
pub fn apply_offer_layouts<'a>(offer: &'a Offer, cx: &mut CompileContext<'_>) -> Cow<'a, Offer> {
    let smtp = SmtpChannels::new(cx.source, &offer.channels);
    let variants = offer.extras.iter().flat_map(|extras| &extras.variants);
    let mut contents = offer.content.values().chain(variants.flat_map(|variant| variant.content.values()));
    if smtp.is_empty() && !contents.any(|content| is_mail(&content.value)) {
        return Cow::Borrowed(offer);
    }
    let purpose = cx.purpose_of(offer);
    let id = &offer.id.value;
    if let Some(channel) = smtp.without_content(&offer.content)
        && offer.title.is_some()
        && offer.kind.as_ref().is_none_or(|kind| kind.value != "nothing")
        && needs_consent(&purpose)
    {
        let message = format!("offer {id}: {channel} sends only its title, with no unsubscribe link");
        cx.advise("no_email", offer.id.at, message, "write an e-mail for it, or list the offer's channels");
    }
    let mut output = offer.clone();
    let variants = output.extras.iter_mut().flat_map(|extras| &mut extras.variants);
    let translated =
        variants.map(|variant| (variant.language.as_ref(), variant.title.as_ref(), &mut variant.content));
    for (language, title, contents) in translated.chain([(None, None, &mut output.content)]) {
        smtp.add_mails(contents, &offer.content, title.or(offer.title.as_ref()));
        let smtp_keys = smtp.keys_sent(contents, &offer.content);
        for (key, content) in contents {
            let mail_context = MailContext { purpose: &purpose, language, is_smtp: smtp_keys.contains(key) };
            apply_layout(content, mail_context, &format!("offer {id}, content of {key}"), cx);
        }
    }
    Cow::Owned(output)
}

/// Applies the layout if the content is an e-mail, and warns if it is marketing without an unsubscribe link.
pub fn apply_layout(
    content: &mut Located<Value>,
    mail_context: MailContext<'_>,
    label: &str,
    cx: &mut CompileContext<'_>,
) {
    let has_subject = is_mail(&content.value);
    if has_subject {
        replace_with_layout(content, mail_context, label, cx);
    }
    let html = content.value.at("html");
    if !needs_consent(mail_context.purpose) || !(mail_context.is_smtp || has_subject && html.is_some()) {
        return;
    }
    let mut texts = Vec::new();
    collect_texts(html.unwrap_or(&content.value), &mut texts);
    if !texts.into_iter().flat_map(placeholders).any(|slot| LINK_PLACEHOLDERS.contains(&slot.name)) {
        let message = format!("{label}: this marketing e-mail has no unsubscribe link");
        cx.advise(
            "no_unsubscribe_link",
            content.at,
            message,
            "add {{ unsubscribe_url }}, or a subject and a layout",
        );
    }
}

fn replace_with_layout(
    content: &mut Located<Value>,
    mail_context: MailContext<'_>,
    label: &str,
    cx: &mut CompileContext<'_>,
) {
    let source = cx.source;
    let has_smtp = source.channels.values().any(|channel| channel.kind.value == "smtp");
    let id = content.value.at("layout").and_then(Value::as_text);
    let layout = source.layouts.iter().find(|layout| Some(layout.id.value.as_str()) == id);
    layout.iter().for_each(|layout| cx.refer("layouts", &layout.id.value));
    if layout.is_some() || id == Some(BUILTIN) {
        if let Some(Value::List(blocks)) = content.value.at("blocks")
            && blocks.iter().any(|block| block.at(rich_text::KEY).is_some())
        {
            cx.require_version(content.at, "the block rich_text", ClusterVersion::V2);
        }
        let language = mail_context.language.or_else(|| source.languages.as_ref()?.default.as_ref());
        match with_layout(&content.value, layout, MailContext { language, ..mail_context }) {
            Ok(mail) => content.value = mail,
            Err((message, fix)) => cx.error(content.at, format!("{label}: {message}"), fix),
        }
    } else if (id.is_some() || content.value.at("blocks").is_some())
        && (has_smtp || !source.layouts.is_empty())
    {
        // Otherwise these fields are for a gateway that has layouts of its own.
        let message =
            id.map_or_else(|| "blocks need a layout".to_owned(), |id| format!("unknown layout {id}"));
        cx.report_unknown_name(
            content.at,
            format!("{label}: {message}"),
            "name one of layouts, or write layout: builtin",
        );
    }
}

/// Applies the built-in layout to a marketing e-mail. Returns `None` if the e-mail is invalid.
pub fn with_builtin_layout(mail: &Value) -> Option<Value> {
    with_layout(mail, None, MailContext { purpose: "marketing", language: None, is_smtp: false }).ok()
}

fn is_mail(content: &Value) -> bool {
    content.at("subject").is_some() || content.at("layout").and_then(Value::as_text) == Some(BUILTIN)
}

/// An error message and a suggested fix.
type MailError = (String, &'static str);

fn with_layout(
    mail: &Value,
    layout: Option<&Layout>,
    mail_context: MailContext<'_>,
) -> Result<Value, MailError> {
    let Value::Map(fields) = mail else { return Ok(mail.clone()) };
    let field = |name: &str| fields.get(name).and_then(Value::as_text);
    let subject = field("subject").ok_or(("the e-mail has no subject".to_owned(), "add subject"))?;
    let color = layout.and_then(|layout| parse_color(&layout.color.as_ref()?.value)).unwrap_or(COLOR_DEFAULT);
    let body: String = match (fields.get("blocks"), field("html"), field("text").or(field("body"))) {
        (Some(Value::List(blocks)), None, _) => blocks
            .iter()
            .enumerate()
            .map(|(index, block)| block_html(index, block, color))
            .collect::<Result<_, _>>()?,
        (None, Some(html), _) => html.to_owned(),
        (None, None, Some(text)) => paragraph(&escape_lines(text)),
        _ => return Err(("the e-mail needs one body".into(), "give either a list of blocks or html")),
    };
    let logo = field("logo").or_else(|| Some(layout?.logo.as_ref()?.value.as_str()));
    let footer = field("footer").or_else(|| Some(layout?.footer.as_ref()?.value.as_str()));
    let labels = UNSUBSCRIBE_LABELS.split('|').filter_map(|entry| entry.split_once('='));
    let translated = look_up_language(mail_context.language.map(|language| language.value.as_str()), labels);
    let label = escape(field("unsubscribe_label").or(translated).unwrap_or("Unsubscribe"));
    let frame = match layout.and_then(|layout| layout.html.as_ref()) {
        // A complete HTML document needs no surrounding layout.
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
            "unsubscribe_link" if !needs_consent(mail_context.purpose) => String::new(),
            "unsubscribe_link" => {
                format!(r#"<a href="{{{{ unsubscribe_url }}}}" style="color:inherit">{label}</a>"#)
            }
            _ => piece.source().to_owned(),
        };
        if html.len() > HTML_BYTES_MAX {
            return Err((format!("with its layout it is longer than {HTML_BYTES_MAX} bytes"), "shorten it"));
        }
    }
    let mut output = fields.clone().into_map();
    // A text that became the body is generated again, with the footer.
    let is_text_body = fields.get("blocks").or(fields.get("html")).is_none();
    output.retain(|name, _| {
        !(LAYOUT_FIELDS.contains(&name.as_str()) || is_text_body && (name == "text" || name == "body"))
    });
    let html = with_preheader(&html, &escape(field("preheader").unwrap_or_default()));
    output.insert("html".to_owned(), Value::Text(html));
    Ok(Value::Map(output.into()))
}

/// Styles are inline and the button is a table, because many mail clients support nothing else.
fn block_html(index: usize, block: &Value, color: [u8; 3]) -> Result<String, MailError> {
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
    let background = hex::encode(color);
    let foreground = if is_light(color) { "000000" } else { "ffffff" };
    Ok(match keys[..] {
        ["heading"] => {
            format!("<h1 style=\"margin:0 0 16px;font-size:24px;line-height:30px\">{heading}</h1>\n")
        }
        ["text"] => paragraph(&escape_lines(text("text"))),
        [rich_text::KEY] => paragraph(&rich_text::to_html(&escape_lines(text(rich_text::KEY)))),
        ["image"] | ["alt", "image"] => format!("<p style=\"margin:0 0 16px\">{image}</p>\n"),
        ["image", "link"] | ["alt", "image", "link"] => {
            format!("<p style=\"margin:0 0 16px\"><a href=\"{link}\">{image}</a></p>\n")
        }
        ["button", "link"] => format!(
            "<table role=\"presentation\" cellpadding=\"0\" cellspacing=\"0\" border=\"0\" style=\"margin:0 0 16px\"><tr>\
             <td bgcolor=\"#{background}\" style=\"border-radius:6px;mso-padding-alt:12px 24px\"><a href=\"{link}\" \
             style=\"display:inline-block;padding:12px 24px;font:bold 16px/24px Helvetica,Arial,sans-serif;color:#{foreground};\
             text-decoration:none\">{button}</a></td></tr></table>\n"
        ),
        _ => {
            let fix = "write {heading: TEXT}, {text: TEXT}, {rich_text: TEXT}, {image: URL, alt: TEXT, link: URL} or {button: TEXT, link: URL}";
            return Err((format!("block {} is not valid", index + 1), fix));
        }
    })
}

fn paragraph(html: &str) -> String {
    format!("<p style=\"margin:0 0 16px\">{html}</p>\n")
}

/// Parses `#rgb` or `#rrggbb`.
fn parse_color(text: &str) -> Option<[u8; 3]> {
    let digits = text.strip_prefix('#')?;
    let repeat = if digits.len() == 3 { 2 } else { 1 };
    let digits: Vec<u8> = digits.bytes().flat_map(|digit| std::iter::repeat_n(digit, repeat)).collect();
    hex::decode(digits).ok()?.try_into().ok()
}

/// Whether text on this colour must be dark. The weights are those of luma in ITU-R BT.601.
fn is_light([red, green, blue]: [u8; 3]) -> bool {
    299 * u32::from(red) + 587 * u32::from(green) + 114 * u32::from(blue) >= 150_000
}

fn escape(template: &str) -> String {
    map_literals(template, escape_html)
}

fn escape_lines(template: &str) -> String {
    map_literals(template.trim(), |literal| escape_html(literal).replace('\n', "<br>"))
}

/// Maps a template's literal text, leaving placeholders and conditions unchanged.
fn map_literals(template: &str, map: fn(&str) -> String) -> String {
    // Queued messages find their template by its hash, so newer tags are still escaped. Their rules are unescaped when compiled.
    let mapped = tokens(template, Syntax::Basic).into_iter().map(|token| match token {
        Token::Piece(Piece::Literal(literal)) => map(literal),
        Token::Piece(piece) => piece.source().to_owned(),
        Token::Tag { source, .. } => source.to_owned(),
    });
    mapped.collect()
}
