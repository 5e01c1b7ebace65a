//! Previews of an offer's messages, with their part counts and cost, and test messages. The controls belong to the enclosing page's form.

use super::device::{self, RemoteImages};
use super::inputs::{language_name, placement_label};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{capitalize, format_decimal, pluralize};
use crate::page_context::PageContext;
use crate::settings::test_recipients;
use crate::ui::{self, Tone};
use maud::{Html, html};
use node_api::message_test::{
    BLANK_CUSTOMER, MessagePreview, MessagePreviewAnswer, MessageTest, MessageTestAnswer, PreviewedMessage,
};
use node_api::url::{customer_path, encode};
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::fields::{REWARD, TARGET};
use playbook::locale::shown_decimals;

/// The preview and its controls. Sends the test message if that button was pressed.
pub(crate) async fn panel(context: &PageContext, form: Option<&Form>, mut request: MessagePreview) -> Html {
    let form = form.cloned().unwrap_or_default();
    let (recipient_picker, recipient_form) = Box::pin(test_recipients::picker(context, &form)).await;
    request.customer = recipient_form.optional("preview_customer").or(request.customer);
    let response = context.api.post::<MessagePreviewAnswer>("/v1/message-previews", &request).await;
    let outbound = Vec::from_iter(
        response.iter().flat_map(|response| &response.messages).filter(|message| message.is_sent),
    );
    let key = |message: &PreviewedMessage| {
        format!("{} {}", message.channel, message.language.as_deref().unwrap_or_default())
    };
    let result = match outbound
        .iter()
        .find(|message| key(message).trim() == form.text("test_message"))
        .or(outbound.first())
    {
        _ if form.text("do") != "test" || response.is_err() => html! {},
        Some(message) => send_test(context, &recipient_form, &request, message).await,
        None => ui::notice(Tone::Bad, "No channel of this offer sends messages."),
    };
    let images = if request.customer.is_some() { RemoteImages::Blocked } else { RemoteImages::Loaded };
    // With unsaved changes, the texts shown are not those that an experiment would start from.
    let testable = context.may(Right::Draft)
        && request.edits.is_empty()
        && context.formatter.playbook().is_some_and(|playbook| playbook.declares_offer(&request.offer));
    html! {
        div #previews {
            @match &response {
                Ok(response) => { (previews(context, response, images, testable.then_some(&*request.offer))) }
                Err(error) => { p.warn { "No preview: " (error_detail(error)) } }
            }
        }
        div data-transient { (recipient_picker) }
        @if context.may(Right::Look) {
            div.with-button data-transient {
                (form.field("preview_customer", "Preview for customer").placeholder("Customer ID")
                    .text())
                button name="do" value="preview" formnovalidate { "Update preview" }
            }
        } @else {
            button.no-js[!context.may(Right::Draft)] name="do" value="preview" formnovalidate { "Update preview" }
        }
        @if context.may(Right::Draft) {
            div #test-choice data-transient {
                @if outbound.len() > 1 {
                    (form.field("test_message", "Message to test").select(outbound.iter().map(|message| (key(message).trim()
                        .to_owned(), heading(message)))))
                }
            }
            div.with-button data-transient {
                @if test_recipients::may_send_anywhere(context) {
                    (form.field("test_to", "Send test to").placeholder("Number or address").text())
                }
                button name="do" value="test" formnovalidate { "Send test message" }
            }
            @if !ui::is_empty(&result) { div.test-result tabindex="-1" autofocus { (result) } }
        }
    }
}

pub(crate) fn render_previews(context: &PageContext, response: &MessagePreviewAnswer) -> Html {
    previews(context, response, RemoteImages::Loaded, None)
}

/// One message as its device shows it: that of `channel`, or else the first.
pub(crate) async fn in_channel(context: &PageContext, request: &MessagePreview, channel: &str) -> Html {
    match context.api.post::<MessagePreviewAnswer>("/v1/message-previews", request).await {
        Ok(MessagePreviewAnswer { messages, .. }) => {
            let message = messages.iter().find(|message| *message.channel == *channel).or(messages.first());
            html! { @if let Some(message) = message { (device::show(context, &message.channel, &message.content, RemoteImages::Loaded)) } }
        }
        Err(error) => html! { p.quiet { "No preview: " (error_detail(&error)) } },
    }
}

/// With `testable_offer`, each text links to a new experiment on that offer.
fn previews(
    context: &PageContext,
    response: &MessagePreviewAnswer,
    images: RemoteImages,
    testable_offer: Option<&str>,
) -> Html {
    let body = |message: &PreviewedMessage| {
        // Without a target or a reward the offer is not made at all, so its text needs no fallback.
        let missing =
            Vec::from_iter(message.missing.iter().filter(|name| *name != TARGET && *name != REWARD));
        html! {
            @if let Some(not_sent) = &message.not_sent {
                (ui::notice(Tone::Warn, html! { strong { "Not sent to this customer. " } (capitalize(&not_sent.detail)) }))
            } @else if message.is_sent && !missing.is_empty() {
                @let names = missing.iter().map(|name| context.formatter.tag(name.trim_start_matches("t.")));
                (ui::notice(Tone::Warn, format!("Not sent to customers without: {}. Add a fallback.", Vec::from_iter(names).join(", "))))
            }
            (device::show(context, &message.channel, &message.content, images))
            p.note {
                @if let Some(count) = message.characters {
                    (pluralize(count as u64, "character")) " · " (pluralize(message.parts.into(), "part"))
                }
                @if let Some(cost) = message.cost.filter(|_| message.is_sent) {
                    @if message.characters.is_some() { " · " }
                    (response.currency) " " (format_decimal(cost, shown_decimals(cost, 2).into())) " per message"
                }
            }
            @if let Some(offer) = testable_offer { (variant_link(offer, &message.channel)) }
        }
    };

    let has_nothing_to_show = |message: &&PreviewedMessage| {
        message.title_only && message.not_sent.is_none() && response.messages.len() > 1
    };
    let (title_only, shown): (Vec<_>, Vec<_>) = response.messages.iter().partition(has_nothing_to_show);
    let without_text = Vec::from_iter(title_only.into_iter().map(heading));

    html! {
        @for warning in &response.warnings { (ui::notice(Tone::Warn, capitalize(warning))) }
        div.previews {
            @for message in &shown { (entry(&message.channel, message.language.as_deref(), &body(message))) }
        }
        @if !without_text.is_empty() { p.note { "No text for " (without_text.join(", ")) ". The offer's title is used there." } }
        @if shown.iter().any(|message| message.example_plan) {
            p.note { "The volume and the price are examples. Each customer gets their own." }
        }
        @if images == RemoteImages::Blocked { p.note { "A customer's preview loads no remote images." } }
    }
}

/// A link to a new experiment on the text of an offer or of a `JOURNEY/STEP`.
pub(super) fn variant_link(key: &str, channel: &str) -> Html {
    html! { a.small href={ (CONSOLE_PREFIX) "/experiments/new?offer=" (encode(key)) "&channel=" (encode(channel)) } { "Add variant" } }
}

/// One entry of `div.previews`.
pub(crate) fn entry(channel: &str, language: Option<&str>, body: &Html) -> Html {
    let language = language.map(language_name);
    html! {
        div.message data-channel=(channel) data-language=(language.unwrap_or_default()) {
            h3 { (placement_label(channel)) @if let Some(name) = language { " (" (name) ")" } } (body)
        }
    }
}

fn heading(message: &PreviewedMessage) -> String {
    let language = message.language.as_deref().map(|code| format!(" ({})", language_name(code)));
    placement_label(&message.channel) + &language.unwrap_or_default()
}

pub(crate) fn error_detail(api_error: &ApiError) -> String {
    let error = api_error.errors().next();
    error.map_or_else(|| api_error.detail().to_owned(), |error| format!("{}; {}", error.what, error.fix))
}

async fn send_test(
    context: &PageContext,
    form: &Form,
    request: &MessagePreview,
    message: &PreviewedMessage,
) -> Html {
    let to = form.text("test_to");
    if to.is_empty() {
        return ui::notice(Tone::Bad, "Choose who gets the test message.");
    }
    let test = MessageTest {
        offer: request.offer.clone(),
        to: to.to_owned(),
        channel: Some(message.channel.clone()),
        language: message.language.clone(),
        arm: request.arm.clone(),
        edits: request.edits.clone(),
    };
    let path = customer_path(request.customer.as_deref().unwrap_or(BLANK_CUSTOMER), "/test-messages");
    match context.api.post::<MessageTestAnswer>(&path, &test).await {
        Ok(response) if &*response.result == "sent" => {
            ui::notice(Tone::Good, html! { "Test message sent to " bdi { (response.to) } "." })
        }
        Ok(response) => ui::notice(
            Tone::Bad,
            format!("The gateway did not confirm the test message: {}", response.detail.unwrap_or_default()),
        ),
        Err(error) => {
            ui::notice(Tone::Bad, format!("The test message was not sent: {}", error_detail(&error)))
        }
    }
}
