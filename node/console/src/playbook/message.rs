//! An offer's messages as customers read them, with their parts and cost, and the test message. Part of the form of the page that shows it.

use super::inputs::{language_name, place_name};
use crate::form::Form;
use crate::formatting::{decimals, many, plain, sentence};
use crate::own_api::ApiRefusal;
use crate::settings::test_recipients;
use crate::ui::{self, Tone};
use crate::visit::Visit;
use maud::{Markup, html};
use node_api::message_test::{
    BLANK_CUSTOMER, MessagePreview, MessagePreviewAnswer, MessageTest, MessageTestAnswer, PreviewedMessage,
};
use node_api::url::encode;
use node_api::value::plain_text;
use node_web::access::rights::Right;
use node_web::page_session::PAGES;
use serde_json::Value as Json;

/// Fields of a content that stand above its text.
pub(crate) const HEADINGS: [&str; 2] = ["title", "subject"];

/// The preview and its controls. Sends the test message if that button was pressed.
pub(crate) async fn panel(visit: &Visit, form: Option<&Form>, mut question: MessagePreview) -> Markup {
    let form = form.cloned().unwrap_or_default();
    let (recipient, chosen) = Box::pin(test_recipients::choose(visit, &form)).await;
    question.customer =
        Some(chosen.text("preview_customer").to_owned()).filter(|id| !id.is_empty()).or(question.customer);
    let answer = visit.api.post::<MessagePreviewAnswer>("/v1/message-previews", &question).await;
    let sent =
        Vec::from_iter(answer.iter().flat_map(|answer| &answer.messages).filter(|message| message.is_sent));
    let key = |message: &PreviewedMessage| {
        format!("{} {}", message.channel, message.language.as_deref().unwrap_or_default())
    };
    let result = match sent.iter().find(|one| key(one).trim() == form.text("test_message")).or(sent.first()) {
        _ if form.text("do") != "test" || answer.is_err() => html! {},
        Some(message) => send_test(visit, &chosen, &question, message).await,
        None => ui::notice(Tone::Bad, "No channel of this offer sends messages."),
    };
    // With unsaved changes, the texts shown are not those that an experiment would start from.
    let testable = visit.may(Right::Draft)
        && question.edits.is_empty()
        && visit.formatter.playbook().is_some_and(|playbook| playbook.writes_offer(&question.offer));
    html! {
        div #previews aria-live="polite" {
            @match &answer {
                Ok(answer) => { (previews(visit, answer, testable.then_some(&*question.offer))) }
                Err(why) => { p.warn { "No preview: " (reason(why)) } }
            }
        }
        (recipient)
        @if visit.may(Right::Look) {
            div.with-button {
                (form.field("preview_customer", "Preview for customer").placeholder("Customer ID")
                    .text())
                button name="do" value="preview" formnovalidate { "Update preview" }
            }
        } @else {
            button.no-js[!visit.may(Right::Draft)] name="do" value="preview" formnovalidate { "Update preview" }
        }
        @if visit.may(Right::Draft) {
            div #test-choice {
                @if sent.len() > 1 {
                    (form.field("test_message", "Message to test").select(sent.iter().map(|one| (key(one).trim()
                        .to_owned(), heading(one)))))
                }
            }
            div.with-button {
                @if visit.may(Right::Publish) {
                    (form.field("test_to", "Send test to").placeholder("Your phone number or address").text())
                }
                button name="do" value="test" formnovalidate { "Send test message" }
            }
            @if !result.0.is_empty() { div.test-result tabindex="-1" autofocus { (result) } }
        }
    }
}

pub(crate) fn bubbles(visit: &Visit, answer: &MessagePreviewAnswer) -> Markup {
    previews(visit, answer, None)
}

/// `tested`: the offer, if its texts get a link to a new experiment. Translations can't have variants.
fn previews(visit: &Visit, answer: &MessagePreviewAnswer, tested: Option<&str>) -> Markup {
    html! {
        div.previews {
            @for message in &answer.messages {
                div {
                    h3 { (heading(message)) }
                    (bubble(&message.content))
                    p.note {
                        @if let Some(count) = message.characters {
                            (many(count as u64, "character")) " · " (many(message.parts.into(), "part"))
                        }
                        @if let Some(cost) = message.cost.filter(|_| message.is_sent) {
                            @if message.characters.is_some() { " · " }
                            (answer.currency) " " (decimals(cost, if (cost * 100.0).fract() > 1e-6 { 3 } else { 2 }))
                            " per message"
                        }
                    }
                    @if message.is_sent && !message.missing.is_empty() {
                        @let names = message.missing.iter().map(|name| visit.formatter.tag(name.trim_start_matches("t.")));
                        p.note.warn { "Not sent to customers without: " (Vec::from_iter(names).join(", ")) }
                    }
                    @if let Some(offer) = tested.filter(|_| message.language.is_none()) {
                        a.small href={ (PAGES) "/experiments/new?offer=" (encode(offer)) "&channel=" (encode(&message.channel)) } { "Add variant" }
                    }
                }
            }
        }
    }
}

pub(crate) fn bubble(content: &Json) -> Markup {
    let fields = Vec::from_iter(content.as_object().into_iter().flatten());
    html! {
        div.bubble dir="auto" {
            @for (_, text)
            in fields.iter().filter(|(key, _)| HEADINGS.contains(&key.as_str())) { strong { (plain_text(text)) } }
            @for (key, text) in fields.iter().filter(|(key, _)| !HEADINGS.contains(&key.as_str())) {
                div {
                    @if !["text", "body", "script", "prompt"].contains(&key.as_str()) {
                        span.quiet { (sentence(&plain(key))) ": " }
                    } (plain_text(text))
                }
            }
            @if let Some(text) = content.as_str() { (text) }
        }
    }
}

fn heading(message: &PreviewedMessage) -> String {
    let language = message.language.as_deref().map(|code| format!(" ({})", language_name(code)));
    place_name(&message.channel) + &language.unwrap_or_default()
}

fn reason(refusal: &ApiRefusal) -> String {
    let error = refusal.answer.mistakes.iter().find(|one| &*one.severity == "error");
    error.map_or_else(|| refusal.detail().to_owned(), |error| format!("{}; {}", error.what, error.fix))
}

async fn send_test(
    visit: &Visit,
    form: &Form,
    question: &MessagePreview,
    message: &PreviewedMessage,
) -> Markup {
    let to = form.text("test_to");
    if to.is_empty() {
        return ui::notice(Tone::Bad, "Choose who gets the test message.");
    }
    let test = MessageTest {
        offer: question.offer.clone(),
        to: to.to_owned(),
        channel: Some(message.channel.clone()),
        language: message.language.clone(),
        arm: question.arm.clone(),
        edits: question.edits.clone(),
    };
    let path = format!(
        "/v1/customers/{}/test-messages",
        encode(question.customer.as_deref().unwrap_or(BLANK_CUSTOMER))
    );
    match visit.api.post::<MessageTestAnswer>(&path, &test).await {
        Ok(answer) if &*answer.result == "sent" => {
            ui::notice(Tone::Good, html! { "Test message sent to " bdi { (answer.to) } "." })
        }
        Ok(answer) => ui::notice(
            Tone::Bad,
            format!("The gateway did not confirm the test message: {}", answer.detail.unwrap_or_default()),
        ),
        Err(why) => ui::notice(Tone::Bad, format!("The test message was not sent: {}", reason(&why))),
    }
}
