//! Compares the customer's best offer across channels, with one dry run for each.

use super::offers::main_reason;
use super::{api_path, ranking};
use crate::api_client::ApiError;
use crate::formatting::{capitalize, channel};
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui;
use engine::state::sending::trace::summarize_content;
use maud::{Html, html};
use node_api::decision::{DecisionAnswer, DecisionQuestion, DirectionWord};
use node_web::access::rights::Right;

/// The query parameter that opens the section.
const CHANNELS: &str = "channels";
/// Each channel costs a decision.
const CHANNELS_MAX: usize = 20;

fn is_available(context: &PageContext) -> bool {
    ranking::is_available(context) && context.may(Right::Decide)
}

fn is_open(context: &PageContext) -> bool {
    is_available(context) && context.query().has(CHANNELS)
}

pub(super) fn link(context: &PageContext) -> Html {
    html! {
        @if is_available(context) && !is_open(context) {
            (ui::link_button(&format!("?{CHANNELS}=1"), "Compare channels", ""))
        }
    }
}

pub(super) async fn section(context: &PageContext) -> Html {
    if !is_open(context) {
        return html! {};
    }

    match decide_in_each_channel(context).await {
        Ok(decisions) => html! { (table(context, &decisions)) (origin(context, &decisions)) },
        Err(error) => error_notice("The channels", &error),
    }
}

/// Inbound channels come first.
async fn decide_in_each_channel(context: &PageContext) -> Result<Vec<DecisionAnswer>, ApiError> {
    let declared = context.formatter.playbook().into_iter().flat_map(|playbook| playbook.channels.iter());
    let mut channels = Vec::from_iter(declared.filter(|(_, config)| !config.orders_only));
    channels.sort_by_key(|(_, config)| !config.inbound_only);

    let path = api_path(context, "/decisions")?;
    let mut decisions = Vec::new();
    for (name, config) in channels.into_iter().take(CHANNELS_MAX) {
        let request = DecisionQuestion {
            channel: name.clone(),
            direction: (!config.inbound_only).then_some(DirectionWord::Outbound),
            limit: Some(1),
            look: Some(true),
            explore: Some(false),
            ..DecisionQuestion::default()
        };
        decisions.push(context.api.post(&path, &request).await?);
    }
    Ok(decisions)
}

fn table(context: &PageContext, decisions: &[DecisionAnswer]) -> Html {
    let name = |decision: &DecisionAnswer| {
        let use_of_channel = if decision.direction == "inbound" { "On a visit" } else { "If sent now" };
        Cell::text(capitalize(&channel(&decision.channel))).note(use_of_channel)
    };
    let price = |decision: &DecisionAnswer| {
        Cell::money(&context.formatter, decision.items.first().and_then(|item| item.price))
    };

    Table::new("by-channel", decisions)
        .title("Best offer in each channel")
        .without_download()
        .empty(ui::empty("The playbook declares no channels", "", ""))
        .column("Channel", name)
        .column("Offer", |decision| offer(context, decision))
        .column("Price", price)
        .shown_if_any(|decision| decision.items.iter().any(|item| item.price.is_some()))
        .render(context)
}

fn offer(context: &PageContext, decision: &DecisionAnswer) -> Cell {
    let Some(item) = decision.items.first() else {
        return Cell::text("Nothing now").note(capitalize(&main_reason(decision).unwrap_or_default()));
    };

    let text = node_api::strict::value(item.content.clone()).map(|content| summarize_content(&content));
    Cell::text(context.formatter.offer_title(&item.offer, item.title.as_deref()))
        .note(text.unwrap_or_default())
}

/// Names the earlier presentation that the channels repeat.
fn origin(context: &PageContext, decisions: &[DecisionAnswer]) -> Html {
    let presented = decisions
        .iter()
        .find_map(|decision| Some((decision.items.first()?, decision.lineage.as_ref()?.told.as_ref()?)));

    html! {
        @if let Some((item, earlier)) = presented {
            p.quiet {
                bdi { (context.formatter.offer(&item.offer)) } " was presented by " (channel(&earlier.channel)) ", "
                (context.formatter.timestamp(earlier.at)) ". It stays first, at the same price, until the customer responds or it expires."
            }
        }
    }
}
