//! A message as it looks on the customer's device: an SMS thread, a push notification, an app card or an inbox.
//!
//! A message's HTML and images never enter the page. `assets/devices.js` writes them into a frame that runs no scripts.

use crate::formatting::id_label;
use crate::layout;
use crate::page_context::PageContext;
use actix_web::http::header::{CONTENT_SECURITY_POLICY, HeaderValue};
use actix_web::{HttpResponse, web};
use compiler::compile::with_builtin_layout;
use maud::{DOCTYPE, Html, html};
use node_api::value::{plain_text, to_json};
use node_web::page_session::CONSOLE_PREFIX;
use playbook::Playbook;
use playbook::channels::Destination;
use playbook::text_message::Coding;
use serde_json::Value as Json;

const FRAME_POLICY: &str = "sandbox allow-same-origin; default-src 'none'; style-src 'unsafe-inline'; form-action 'none'; \
                            base-uri 'none'; frame-ancestors 'self'; img-src 'self' data:";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Medium {
    Sms,
    Push,
    Card,
    Mail,
    /// Read out by an agent or a voice portal. Holds the default content key.
    Speech(&'static str),
}

/// The URL of a remote image can hold a customer's data, and loading it can count as an open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RemoteImages {
    Loaded,
    Blocked,
}

impl Medium {
    /// Infers the medium. A webhook can carry anything, so the channel's name and the content are considered too.
    pub(crate) fn detect(playbook: &Playbook, channel: &str, content: &Json) -> Medium {
        let adapter = playbook.adapter(channel);
        let is_mail = channel.contains("mail")
            || adapter.is_some_and(|adapter| matches!(adapter.destination, Some(Destination::Smtp(_))));
        match channel {
            _ if !content["html"].is_null() || !content["blocks"].is_null() => Medium::Mail,
            _ if playbook.is_sms(channel) => Medium::Sms,
            _ if is_mail => Medium::Mail,
            "desk" => Medium::Speech("script"),
            "ivr" => Medium::Speech("prompt"),
            "push" | "preferred" => Medium::Push,
            _ if adapter.is_some() => Medium::Push,
            _ => Medium::Card,
        }
    }
}

/// `GET /console/preview-frame/{images}`: an empty document with the policy for previews.
pub(super) async fn empty_frame(images: web::Path<String>) -> HttpResponse {
    let policy = format!("{FRAME_POLICY}{}", if *images == "loaded" { " https: http:" } else { "" });
    let mut response = layout::response(&html! { (DOCTYPE) title { "Preview" } });
    response
        .headers_mut()
        .insert(CONTENT_SECURITY_POLICY, HeaderValue::from_str(&policy).expect("the policy is ASCII"));
    response
}

/// Renders a message preview. Fields that the device does not display are listed below it.
pub(crate) fn show(context: &PageContext, channel: &str, content: &Json, images: RemoteImages) -> Html {
    let Some(playbook) = context.formatter.playbook() else { return html! {} };
    let sender = match playbook.adapter(channel).and_then(|adapter| adapter.destination.as_ref()) {
        Some(Destination::Smpp(smpp)) => &*smpp.sender,
        Some(Destination::Smtp(smtp)) if smtp.from.name.is_empty() => &*smtp.from.address,
        Some(Destination::Smtp(smtp)) => &*smtp.from.name,
        _ => playbook.tenant.name.as_deref().unwrap_or("Your brand"),
    };
    let avatar = html! { span.avatar aria-hidden="true" { (sender.chars().next().unwrap_or(' ')) } };
    let mut others = content.as_object().cloned().unwrap_or_default();
    let mut take =
        |keys: &[&str]| keys.iter().find_map(|key| others.remove(*key)).map(|value| plain_text(&value));
    let text = take(&["text", "body", "script", "prompt"]);
    let text = text.as_deref().or(content.as_str()).unwrap_or_default();
    let picture = |url: Option<String>| {
        html! {
            @if let Some(url) = url {
                (frame("Image", &html! { body style="margin:0" { img src=(url) alt="" style="display:block;width:100%;height:100vh;object-fit:cover"; } }.into_string(), images))
            }
        }
    };
    let device = match Medium::detect(playbook, channel, content) {
        Medium::Sms => {
            let coding = playbook
                .sms_alphabet(channel)
                .map_or(Coding::Gsm, |alphabet| Coding::for_text(text, alphabet));
            html! { div.phone.sms {
                div.bar { (avatar) (sender) }
                div.bubble dir="auto" { @for part in coding.split(text) { span.part { (part) } } }
            } }
        }
        Medium::Push => html! { div.phone.lock-screen { div.notification {
            div.bar { (avatar) (sender) span { "now" } }
            strong dir="auto" { (take(&["title", "subject"]).unwrap_or_default()) }
            p dir="auto" { (text) } (picture(take(&["image"])))
        } } },
        Medium::Card => html! { div.phone.app {
            div.bar { (avatar) (sender) }
            div.app-card {
                (picture(take(&["image"])))
                strong dir="auto" { (take(&["title"]).unwrap_or_default()) } p dir="auto" { (text) }
                @if let Some(caption) = take(&["button"]) { span.call dir="auto" { (caption) } }
            }
        } },
        Medium::Mail => html! { div.inbox {
            div.widths.js-only role="group" aria-label="Width" {
                button type="button" data-width="680" aria-pressed="true" { "Desktop" }
                button type="button" data-width="375" aria-pressed="false" { "Phone" }
            }
            div.window {
                div.bar { (avatar) div {
                    (sender) strong dir="auto" { (take(&["subject", "title"]).unwrap_or_default()) }
                    span.quiet dir="auto" { (take(&["preheader"]).unwrap_or_default()) }
                } }
                @if let Some(markup) = take(&["html"]) {
                    (frame("E-mail", &markup, images))
                    @if !text.is_empty() { details { summary { "Plain-text part" } p dir="auto" { (text) } } }
                } @else { p dir="auto" { (text) } }
            }
        } },
        Medium::Speech(_) => html! { blockquote.speech dir="auto" { (text) } },
    };
    html! { (device) @for (key, value) in &others { p.note { (id_label(key)) ": " bdi { (plain_text(value)) } } } }
}

/// Like [`show`], for an unrendered template. A mail's layout is not available here, so the built-in one is used.
pub(crate) fn show_source(context: &PageContext, channel: &str, content: &Json) -> Html {
    let mail =
        content.get("layout").and_then(|_| with_builtin_layout(&node_api::strict::value(content).ok()?));
    show(context, channel, mail.as_ref().map(to_json).as_ref().unwrap_or(content), RemoteImages::Loaded)
}

/// The HTML mails of an item that are new or changed, for reviewers.
pub(super) fn changed_mails(context: &PageContext, before: &Json, after: &Json) -> Html {
    if before == after {
        return html! {};
    }
    html! {
        @if after["subject"].is_string() && (after["html"].is_string() || after["blocks"].is_array()) {
            details.card {
                summary { "Preview of the e-mail “" bdi { (plain_text(&after["subject"])) } "”" }
                @if after.get("layout").is_some_and(|id| id != "builtin") { p.note { "Shown in the built-in layout." } }
                (show_source(context, "email", after))
            }
        } @else {
            @for (key, inner) in after.as_object().into_iter().flatten() { (changed_mails(context, &before[key], inner)) }
            @for (index, inner) in after.as_array().into_iter().flatten().enumerate() { (changed_mails(context, &before[index], inner)) }
        }
    }
}

fn frame(title: &str, markup: &str, images: RemoteImages) -> Html {
    let source = format!("{CONSOLE_PREFIX}/preview-frame/{images:?}").to_lowercase();
    html! { div.viewport.js-only { iframe title=(title) sandbox="allow-same-origin" src=(source) data-html=(markup) {} } }
}
