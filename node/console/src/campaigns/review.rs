//! The review of a campaign, where it is submitted, rejected or launched.
//!
//! The launch form has no visible fields, and carries a digest of what the review showed. If that has changed since, such as a text or
//! an audience's rule, the review is shown again instead.

use super::plan::{self, Plan};
use super::wizard::{REVIEW, Wizard};
use super::{LIST, budget, drafts, path};
use crate::api_client::ApiError;
use crate::audience::reach::{self, Sample};
use crate::form::Form;
use crate::formatting::{capitalize, format_count};
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::playbook::message;
use crate::ui::{self, Tone};
use actix_web::HttpResponse;
use actix_web::http::Method;
use maud::{Markup, html};
use node_api::campaign::{CampaignAnswer, CampaignQuery, ReachBody};
use node_api::message_test::{MessagePreview, MessagePreviewAnswer};
use node_api::proposal::RefusalBody;
use node_api::url::with_query;
use node_web::access::rights::Right;
use node_web::personal_rows::digest;
use playbook::Playbook;
use playbook::audiences::Audience;
use playbook::channels::PREFERRED;
use serde_json::json;

pub(super) async fn respond(wizard: &Wizard<'_>, form: &Form) -> Result<HttpResponse, ApiError> {
    let context = wizard.context;
    let playbook = wizard.playbook;
    let plan = &wizard.plan;
    let body = &plan.body;
    let summary = ui::properties(&plan::settings(context, body));
    let channel = body.channel.clone().filter(|channel_id| **channel_id != *PREFERRED);
    let preview = |offer| MessagePreview { offer, channel: channel.clone(), ..MessagePreview::default() };
    let mut texts: Vec<MessagePreviewAnswer> = Vec::new();
    for offer in body.offers.iter().flatten() {
        texts.push(context.api.post("/v1/message-previews", &preview(offer.clone())).await?);
    }
    let audience = match body.audience.as_ref().and_then(|id| playbook.audiences.get(id)) {
        Some(Audience::Rule { public_text, .. }) => &**public_text,
        _ => "",
    };
    let review_digest = digest(&json!([body, summary.0, texts, audience]).to_string());
    match Box::pin(handle_action(wizard, form, &review_digest)).await {
        Ok(Some(response)) => return Ok(response),
        Ok(None) => {}
        Err(error) => form.add_api_error(&error, &[("reason", "reason")]),
    }
    let reach_request = ReachBody {
        segment: body.segment.clone(),
        audience: body.audience.clone(),
        channel: body.channel.clone().unwrap_or_else(|| PREFERRED.into()),
        purpose: body.purpose.clone(),
        offers: body.offers.clone(),
        use_case: body.use_case.clone(),
        journey: body.journey.clone(),
        notice: body.notice,
        ..ReachBody::default()
    };
    let sample = reach::estimate(context, &reach_request).await;
    let messages = match body.offers.as_ref().and_then(|ids| ids.first()) {
        Some(offer) => message::panel(context, Some(form), preview(offer.clone())).await,
        None => {
            html! { p.quiet { "The text differs by customer. Preview and test it on the page of each offer." } }
        }
    };
    let warnings = warnings(context, plan).await;
    let action = drafts::step_path(&wizard.id, REVIEW);
    let current = wizard.runs.iter().find(|run| plan.is_change && run.run == body.run);
    let page = html! {
        (warnings)
        @match &sample {
            Ok(sample) => (forecast(context, playbook, plan, sample, &texts)),
            Err(error) => (error_notice("The reach", error)),
        }
        div.halves.review {
            div {
                (ui::card("Summary", &summary))
                @if let Some(run) = current { (ui::card("Settings until now", ui::properties(&plan::settings(context, &plan::to_body(run))))) }
                @if let (Ok(sample), None) = (&sample, &body.journey) { (ui::card("Reach", reach::panel(context, sample))) }
            }
            form method="post" action=(action) {
                (context.form_fields())
                (ui::card("Message", html! { (messages) @for other in texts.iter().skip(1) { (message::render_previews(context, other)) } }))
            }
        }
        (buttons(wizard, form, &review_digest))
    };
    Ok(wizard.page(form, &page))
}

fn buttons(wizard: &Wizard<'_>, form: &Form, review_digest: &str) -> Markup {
    let context = wizard.context;
    let action = drafts::step_path(&wizard.id, REVIEW);
    let is_submitted = wizard.draft.as_ref().is_some_and(|draft| draft.submitted);
    let launch = match (is_submitted, wizard.plan.body.start.is_some()) {
        (true, true) => "Approve and schedule",
        (true, false) => "Approve and launch",
        (false, true) => "Schedule campaign",
        (false, false) => "Launch now",
    };
    let may_launch = context.may(Right::Publish);
    html! {
        div.actions {
            (ui::link_button(&drafts::step_path(&wizard.id, REVIEW - 1), "Back", ""))
            @if may_launch { (context.button(&action, launch, "primary", &[("do", "launch"), ("reviewed", review_digest)])) }
            @if !is_submitted {
                (context.button(&action, "Submit for approval", if may_launch { "" } else { "primary" }, &[("do", "submit")]))
            }
        }
        @if is_submitted && may_launch {
            form.with-button.narrow method="post" action=(action) {
                (context.form_fields())
                (form.field("reason", "Reason for rejecting").required().text())
                button.danger name="do" value="reject" { "Reject" }
            }
        }
    }
}

/// Performs the action of the pressed button. Returns `None` if the review should be shown.
async fn handle_action(
    wizard: &Wizard<'_>,
    form: &Form,
    review_digest: &str,
) -> Result<Option<HttpResponse>, ApiError> {
    let context = wizard.context;
    let plan = &wizard.plan;
    let draft = drafts::api_path(&wizard.id);
    Ok(match form.text("do") {
        "launch" if form.text("reviewed") != review_digest => {
            form.fail(
                "",
                "Nothing was launched: the campaign has changed since you reviewed it. Review it again.",
            );
            None
        }
        "launch" => {
            post_campaign(
                context,
                plan,
                CampaignQuery { dry_run: false, create_only: !plan.is_change, replace: plan.is_change },
            )
            .await?;
            let message = match context.api.send(Method::DELETE, &draft, &()).await {
                Err(_) => {
                    "The campaign is launched, but its draft could not be removed. Discard it in the list."
                }
                Ok(()) if plan.body.start.is_some() => "The campaign is scheduled.",
                Ok(()) => "The campaign is launched.",
            };
            Some(context.redirect_with_notice(&path(&plan.body.run), message))
        }
        "submit" => {
            wizard.save().await?;
            context.api.send(Method::POST, &format!("{draft}/submit"), &()).await?;
            Some(
                context.redirect_with_notice(
                    LIST,
                    "The campaign is submitted. A publisher finds it under Drafts.",
                ),
            )
        }
        "reject" => {
            let body = RefusalBody { reason: form.text("reason").into() };
            context.api.send(Method::POST, &format!("{draft}/reject"), &body).await?;
            Some(context.redirect_with_notice(LIST, "The campaign is sent back to its author."))
        }
        _ => None,
    })
}

async fn post_campaign(
    context: &PageContext,
    plan: &Plan,
    query: CampaignQuery,
) -> Result<CampaignAnswer, ApiError> {
    context.api.post(&with_query("/v1/campaigns", &query), &plan.body).await
}

async fn warnings(context: &PageContext, plan: &Plan) -> Markup {
    if !context.may(Right::Publish) {
        return html! {};
    }
    let warnings = match post_campaign(
        context,
        plan,
        CampaignQuery { dry_run: true, create_only: true, replace: false },
    )
    .await
    {
        Ok(checked) => checked.warnings,
        Err(error) => {
            return ui::notice(Tone::Bad, format!("It can't be launched like this: {}.", error.detail()));
        }
    };
    html! {
        @for warning in warnings {
            @if warning.code != "no_control_group" { (ui::notice(Tone::Warn, capitalize(&warning.text) + ".")) }
            @else {
                (ui::notice(Tone::Warn, "Without a control group, the campaign's effect can't be measured."))
            }
        }
    }
}

/// Messages, parts and cost of one round, if it ran now.
fn forecast(
    context: &PageContext,
    playbook: &Playbook,
    plan: &Plan,
    sample: &Sample,
    texts: &[MessagePreviewAnswer],
) -> Markup {
    let totals = &sample.totals;
    let body = &plan.body;
    let note = sample
        .audience_bounds()
        .map_or_else(|| "customers".to_owned(), |bounds| format!("customers ({bounds})"));
    let audience = ui::figure("Audience", sample.format_audience_size(), note);
    if !sample.can_extrapolate() {
        return html! { div.figures { (audience) } };
    }
    // Quiet hours only defer a message. The sample does not count the message parts of deferred messages, so assume the longest text.
    let deferred = totals.out.get("quiet_hours").copied().unwrap_or(0);
    let longest = texts
        .iter()
        .flat_map(|text| &text.messages)
        .filter(|message| message.is_sent)
        .map(|message| message.parts)
        .max();
    let parts = totals.parts.max(totals.gets_now) + deferred * u64::from(longest.unwrap_or(1));
    let treated = |observed: u64| sample.scaled(observed) as f64 * (1.0 - body.control_share.unwrap_or(0.0));
    let price = budget::price(playbook, body);
    let affordable_parts =
        body.budget_amount.zip(price).map_or(f64::INFINITY, |(amount, price)| amount / price);
    let needed = treated(parts);
    let budget = body.budget.map_or(affordable_parts, |parts| parts as f64);
    let billed_parts = needed.min(budget);
    let messages = treated(totals.gets_now + deferred) * billed_parts / needed.max(1.0);
    let prefix = if sample.is_complete() && body.control_share.is_none() { "" } else { "about " };
    let count = |count: f64| format!("{prefix}{}", format_count(count.round() as u64));
    let power = super::power::note(messages, body.control_share);
    if body.journey.is_some() {
        return html! { div.figures { (audience) (ui::figure("Entering the journey", count(messages), "as of now")) } (power) };
    }
    let cost = price.map(|cost| format!("{prefix}{}", context.formatter.money(cost * billed_parts)));
    let period = if body.every.is_some() { "for each round, as of now" } else { "as of now" };
    html! {
        div.figures {
            (audience)
            (ui::figure("Messages", count(messages), if needed > budget { "limited by the budget" } else { period }))
            @if budget::unit(Some(playbook), body.channel.as_deref()) == budget::PARTS {
                (ui::figure("Message parts", count(billed_parts), "as the network charges them"))
            }
            (ui::figure("Cost", cost.as_deref().unwrap_or("–"), if cost.is_some() { period } else { "the channel has no price" }))
        }
        (power)
        @if totals.gets_now + deferred == 0 {
            (ui::notice(Tone::Warn, "Nobody would get a message now. The reasons are listed under Reach."))
        }
    }
}
