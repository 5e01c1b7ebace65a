//! The texts that a campaign has sent, from the playbooks that were active at the time.

use crate::api_client::ApiError;
use crate::page_context::PageContext;
use crate::playbook::message::{error_detail, render_previews};
use crate::playbook::offer_path;
use crate::ui;
use maud::{Markup, html};
use node_api::campaign::CampaignAnswer;
use node_api::message_test::{MessagePreview, MessagePreviewAnswer};
use node_api::origin::PlaybookUse;
use playbook::Name;
use playbook::channels::PREFERRED;

const OFFERS_MAX: usize = 3;

/// A card for each of the run's first offers.
pub(super) async fn cards(context: &PageContext, run: &CampaignAnswer) -> Markup {
    let mut cards = Vec::new();
    for offer in run.offers.iter().flatten().take(OFFERS_MAX) {
        cards.push(card(context, run, offer).await);
    }
    html! {
        @for card in &cards { (card) }
        @if cards.is_empty() && run.journey.is_none() {
            (ui::card("Message", html! { p.quiet { "Each customer gets the message of their best offer." } }))
        }
    }
}

/// The text of the latest messages, and those of the first and of the next ones if they differ.
async fn card(context: &PageContext, run: &CampaignAnswer, offer: &Name) -> Markup {
    let load = async |decision: Option<&PlaybookUse>| -> Result<MessagePreviewAnswer, ApiError> {
        let request = MessagePreview {
            offer: offer.clone(),
            channel: Some(run.channel.clone()).filter(|channel| **channel != *PREFERRED),
            playbook: decision.map(|decision| decision.playbook.clone()),
            ..MessagePreview::default()
        };
        let preview = context.api.post("/v1/message-previews", &request).await?;
        // They are advice for a text that is being written.
        Ok(MessagePreviewAnswer { warnings: Vec::new(), ..preview })
    };
    let last = run.messages.last_decision.as_ref().filter(|_| run.messages.sent > 0);
    let link = html! { a href=(offer_path(offer)) { bdi { (context.formatter.offer(offer)) } } };
    let title = if last.is_some() { "Message sent" } else { "Message" };
    let latest = match load(last).await {
        Ok(preview) => preview,
        Err(error) => {
            return ui::card_with(title, link, html! { p.quiet { "No preview: " (error_detail(&error)) } });
        }
    };
    let other = async |label: &str, decision: Option<&PlaybookUse>| {
        let preview = load(decision).await.ok().filter(|preview| !has_same_texts(preview, &latest));
        html! { @if let Some(preview) = preview { details { summary { (label) } (render_previews(context, &preview)) } } }
    };
    let mut others = Vec::new();
    if let Some(last) = last {
        if let Some(first) =
            run.messages.first_decision.as_ref().filter(|first| first.playbook != last.playbook)
        {
            others.push(other("The campaign began with another text", Some(first)).await);
        }
        if run.state != "ended" || run.messages.waiting > 0 {
            others.push(other("The next messages have another text", None).await);
        }
    }
    let body = html! {
        (render_previews(context, &latest))
        @for preview in others { (preview) }
        @if last.is_none() && run.messages.sent > 0 { p.note { "This is the offer's current text. It may have been changed since it was sent." } }
    };
    ui::card_with(title, link, body)
}

fn has_same_texts(left: &MessagePreviewAnswer, right: &MessagePreviewAnswer) -> bool {
    left.messages
        .iter()
        .map(|message| &message.content)
        .eq(right.messages.iter().map(|message| &message.content))
}
