//! An offer's messages as customers read them, with their parts and cost, and the test message. Part of the form of the page that shows it.

use super::device::{self, RemoteImages};
use super::inputs::{language_name, placement_label};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{capitalize, format_decimal, pluralize};
use crate::page_context::Visit;
use crate::settings::test_recipients;
use crate::ui::{self, Tone};
use maud::{Markup, html};
use node_api::campaign::CampaignAnswer;
use node_api::message_test::{
    BLANK_CUSTOMER, MessagePreview, MessagePreviewAnswer, MessageTest, MessageTestAnswer, PreviewedMessage,
};
use node_api::url::encode;
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;

const CAMPAIGN_OFFERS_MAX: usize = 3;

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
    let images = if question.customer.is_some() { RemoteImages::Blocked } else { RemoteImages::Loaded };
    // With unsaved changes, the texts shown are not those that an experiment would start from.
    let testable = visit.may(Right::Draft)
        && question.edits.is_empty()
        && visit.formatter.playbook().is_some_and(|playbook| playbook.declares_offer(&question.offer));
    html! {
        div #previews {
            @match &answer {
                Ok(answer) => { (previews(visit, answer, images, testable.then_some(&*question.offer))) }
                Err(why) => { p.warn { "No preview: " (reason(why)) } }
            }
        }
        div data-transient { (recipient) }
        @if visit.may(Right::Look) {
            div.with-button data-transient {
                (form.field("preview_customer", "Preview for customer").placeholder("Customer ID")
                    .text())
                button name="do" value="preview" formnovalidate { "Update preview" }
            }
        } @else {
            button.no-js[!visit.may(Right::Draft)] name="do" value="preview" formnovalidate { "Update preview" }
        }
        @if visit.may(Right::Draft) {
            div #test-choice data-transient {
                @if sent.len() > 1 {
                    (form.field("test_message", "Message to test").select(sent.iter().map(|one| (key(one).trim()
                        .to_owned(), heading(one)))))
                }
            }
            div.with-button data-transient {
                @if visit.may(Right::Publish) {
                    (form.field("test_to", "Send test to").placeholder("Number or address").text())
                }
                button name="do" value="test" formnovalidate { "Send test message" }
            }
            @if !result.0.is_empty() { div.test-result tabindex="-1" autofocus { (result) } }
        }
    }
}

pub(crate) fn bubbles(visit: &Visit, answer: &MessagePreviewAnswer) -> Markup {
    previews(visit, answer, RemoteImages::Loaded, None)
}

/// The current messages of a campaign's first offers.
pub(crate) async fn of_campaign(visit: &Visit, run: &CampaignAnswer) -> Markup {
    let mut cards = Vec::new();
    for offer in run.offers.iter().flatten().take(CAMPAIGN_OFFERS_MAX) {
        let channel = Some(run.channel.clone()).filter(|channel| &**channel != "preferred");
        let question = MessagePreview { offer: offer.clone(), channel, ..MessagePreview::default() };
        let body = match visit.api.post("/v1/message-previews", &question).await {
            Ok(answer) => bubbles(visit, &answer),
            Err(why) => html! { p.quiet { "No preview: " (reason(&why)) } },
        };
        let link = html! { a href=(super::offer_path(offer)) { bdi { (visit.formatter.offer(offer)) } } };
        cards.push(ui::card_with("Message", link, body));
    }
    html! {
        div data-keep {
            @for card in &cards { (card) }
            @if cards.is_empty() && run.journey.is_none() {
                (ui::card("Message", html! { p.quiet { "Each customer gets the message of their best offer." } }))
            }
        }
    }
}

/// `tested`: the offer, if its texts get a link to a new experiment.
fn previews(
    visit: &Visit,
    answer: &MessagePreviewAnswer,
    images: RemoteImages,
    tested: Option<&str>,
) -> Markup {
    let body = |message: &PreviewedMessage| {
        html! {
            @if let Some(why) = &message.not_sent {
                (ui::notice(Tone::Warn, html! { strong { "Not sent to this customer. " } (capitalize(&why.detail)) }))
            } @else if message.is_sent && !message.missing.is_empty() {
                @let names = message.missing.iter().map(|name| visit.formatter.tag(name.trim_start_matches("t.")));
                (ui::notice(Tone::Warn, format!("Not sent to customers without: {}. Add a fallback.", Vec::from_iter(names).join(", "))))
            }
            (device::show(visit, &message.channel, &message.content, images))
            p.note {
                @if let Some(count) = message.characters {
                    (pluralize(count as u64, "character")) " · " (pluralize(message.parts.into(), "part"))
                }
                @if let Some(cost) = message.cost.filter(|_| message.is_sent) {
                    @if message.characters.is_some() { " · " }
                    (answer.currency) " " (format_decimal(cost, if (cost * 100.0).fract() > 1e-6 { 3 } else { 2 })) " per message"
                }
            }
            @if let Some(offer) = tested { (variant_link(offer, &message.channel)) }
        }
    };
    html! {
        @for warning in &answer.warnings { (ui::notice(Tone::Warn, capitalize(warning))) }
        div.previews {
            @for message in &answer.messages { (entry(&message.channel, message.language.as_deref(), &body(message))) }
        }
        @if images == RemoteImages::Blocked { p.note { "A customer's preview loads no remote images." } }
    }
}

/// Leads to a new experiment on the text of an offer or of a `JOURNEY/STEP`.
pub(super) fn variant_link(key: &str, channel: &str) -> Markup {
    html! { a.small href={ (CONSOLE_PREFIX) "/experiments/new?offer=" (encode(key)) "&channel=" (encode(channel)) } { "Add variant" } }
}

/// One entry of `div.previews`.
pub(crate) fn entry(channel: &str, language: Option<&str>, body: &Markup) -> Markup {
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

fn reason(refusal: &ApiError) -> String {
    let error = refusal.problem.mistakes.iter().find(|one| &*one.severity == "error");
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
