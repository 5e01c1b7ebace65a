//! The review of a campaign, where it is submitted, rejected or launched.
//!
//! The launch form has no visible fields, and carries a digest of what the review showed. If that has changed since, such as a text or
//! an audience's rule, the review is shown again instead.

use super::plan::{self, Plan};
use super::wizard::{REVIEW, Wizard};
use super::{LIST, budget, drafts, path};
use crate::audience::reach::{self, Sample};
use crate::form::Form;
use crate::formatting::{grouped, sentence};
use crate::layout::refusal;
use crate::own_api::ApiRefusal;
use crate::playbook::message;
use crate::ui::{self, Tone};
use crate::visit::Visit;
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

pub(super) async fn respond(wizard: &Wizard<'_>, form: &Form) -> Result<HttpResponse, ApiRefusal> {
    let (visit, playbook, plan) = (wizard.visit, wizard.playbook, &wizard.plan);
    let body = &plan.body;
    let summary = ui::facts(&plan::settings(visit, body));
    let channel = body.channel.clone().filter(|by| **by != *PREFERRED);
    let preview = |offer| MessagePreview { offer, channel: channel.clone(), ..MessagePreview::default() };
    let mut texts: Vec<MessagePreviewAnswer> = Vec::new();
    for offer in body.offers.iter().flatten() {
        texts.push(visit.api.post("/v1/message-previews", &preview(offer.clone())).await?);
    }
    let audience = match body.audience.as_ref().and_then(|id| playbook.audiences.get(id)) {
        Some(Audience::Rule { public_text, .. }) => &**public_text,
        _ => "",
    };
    let shown = digest(&json!([body, summary.0, texts, audience]).to_string());
    match Box::pin(act(wizard, form, &shown)).await {
        Ok(Some(done)) => return Ok(done),
        Ok(None) => {}
        Err(why) => form.refuse(&why, &[("reason", "reason")]),
    }
    let question = ReachBody {
        segment: body.segment.clone(),
        audience: body.audience.clone(),
        channel: body.channel.clone().unwrap_or_else(|| PREFERRED.into()),
        purpose: body.purpose.clone(),
        offers: body.offers.clone(),
        use_case: body.use_case.clone(),
        journey: body.journey.clone(),
        ..ReachBody::default()
    };
    let sample = reach::estimate(visit, &question).await;
    let messages = match body.offers.as_ref().and_then(|ids| ids.first()) {
        Some(offer) => message::panel(visit, Some(form), preview(offer.clone())).await,
        None => {
            html! { p.quiet { "The text differs by customer. Preview and test it on the page of each offer." } }
        }
    };
    let warnings = warnings(visit, plan).await;
    let action = drafts::step_path(&wizard.id, REVIEW);
    let current = wizard.runs.iter().find(|run| plan.is_change && run.run == body.run);
    let page = html! {
        (warnings)
        @match &sample {
            Ok(sample) => (forecast(visit, playbook, plan, sample, &texts)),
            Err(why) => (refusal("The reach", why)),
        }
        div.halves.review {
            div {
                (ui::card("Summary", &summary))
                @if let Some(run) = current { (ui::card("Settings until now", ui::facts(&plan::settings(visit, &plan::body_of(run))))) }
                @if let (Ok(sample), None) = (&sample, &body.journey) { (ui::card("Reach", reach::panel(visit, sample))) }
            }
            form method="post" action=(action) {
                (visit.form_fields())
                (ui::card("Message", html! { (messages) @for other in texts.iter().skip(1) { (message::bubbles(visit, other)) } }))
            }
        }
        (buttons(wizard, form, &shown))
    };
    Ok(wizard.page(form, &page))
}

fn buttons(wizard: &Wizard<'_>, form: &Form, shown: &str) -> Markup {
    let (visit, action) = (wizard.visit, drafts::step_path(&wizard.id, REVIEW));
    let is_submitted = wizard.draft.as_ref().is_some_and(|draft| draft.submitted);
    let launch = match (is_submitted, wizard.plan.body.start.is_some()) {
        (true, true) => "Approve and schedule",
        (true, false) => "Approve and launch",
        (false, true) => "Schedule campaign",
        (false, false) => "Launch now",
    };
    let may_launch = visit.may(Right::Publish);
    html! {
        div.actions {
            (ui::link_button(&drafts::step_path(&wizard.id, REVIEW - 1), "Back", ""))
            @if may_launch { (visit.button(&action, launch, "primary", &[("do", "launch"), ("reviewed", shown)])) }
            @if !is_submitted {
                (visit.button(&action, "Submit for approval", if may_launch { "" } else { "primary" }, &[("do", "submit")]))
            }
        }
        @if is_submitted && may_launch {
            form.with-button.narrow method="post" action=(action) {
                (visit.form_fields())
                (form.field("reason", "Reason for rejecting").required().text())
                button.danger name="do" value="reject" { "Reject" }
            }
        }
    }
}

/// Carries out the button that was pressed. `None`: the review is shown.
async fn act(wizard: &Wizard<'_>, form: &Form, shown: &str) -> Result<Option<HttpResponse>, ApiRefusal> {
    let (visit, plan, draft) = (wizard.visit, &wizard.plan, drafts::api_path(&wizard.id));
    Ok(match form.text("do") {
        "launch" if form.text("reviewed") != shown => {
            form.fail(
                "",
                "Nothing was launched: the campaign has changed since you reviewed it. Review it again.",
            );
            None
        }
        "launch" => {
            begin(
                visit,
                plan,
                CampaignQuery { dry_run: false, create_only: !plan.is_change, replace: plan.is_change },
            )
            .await?;
            let message = match visit.api.send(Method::DELETE, &draft, &()).await {
                Err(_) => {
                    "The campaign is launched, but its draft could not be removed. Discard it in the list."
                }
                Ok(()) if plan.body.start.is_some() => "The campaign is scheduled.",
                Ok(()) => "The campaign is launched.",
            };
            Some(visit.done(&path(&plan.body.run), message))
        }
        "submit" => {
            wizard.save().await?;
            visit.api.send(Method::POST, &format!("{draft}/submit"), &()).await?;
            Some(visit.done(LIST, "The campaign is submitted. A publisher finds it under Approvals."))
        }
        "reject" => {
            let body = RefusalBody { reason: form.text("reason").into() };
            visit.api.send(Method::POST, &format!("{draft}/reject"), &body).await?;
            Some(visit.done(LIST, "The campaign is sent back to its author."))
        }
        _ => None,
    })
}

async fn begin(visit: &Visit, plan: &Plan, query: CampaignQuery) -> Result<CampaignAnswer, ApiRefusal> {
    visit.api.post(&with_query("/v1/campaigns", &query), &plan.body).await
}

async fn warnings(visit: &Visit, plan: &Plan) -> Markup {
    if !visit.may(Right::Publish) {
        return html! {};
    }
    let warnings =
        match begin(visit, plan, CampaignQuery { dry_run: true, create_only: true, replace: false }).await {
            Ok(checked) => checked.warnings,
            Err(why) => {
                return ui::notice(Tone::Bad, format!("It can't be launched like this: {}.", why.detail()));
            }
        };
    html! {
        @for one in warnings {
            @if one.code != "no_control_group" { (ui::notice(Tone::Warn, sentence(&one.text) + ".")) }
            @else {
                (ui::notice(Tone::Warn, "Without a control group, the campaign's effect can't be measured."))
            }
        }
    }
}

/// Messages, parts and cost of one round, if it ran now.
fn forecast(
    visit: &Visit,
    playbook: &Playbook,
    plan: &Plan,
    sample: &Sample,
    texts: &[MessagePreviewAnswer],
) -> Markup {
    let (found, body) = (&sample.totals, &plan.body);
    let size = sample.format_audience_size();
    let (size, interval) = size.split_at(size.find(" (").unwrap_or(size.len()));
    let audience = ui::figure("Audience", size, format!("customers{interval}"));
    if !sample.can_extrapolate() {
        return html! { div.figures { (audience) } };
    }
    // Quiet hours only defer a message. The sample does not count its parts, so the longest text stands in.
    let deferred = found.out.get("quiet_hours").copied().unwrap_or(0);
    let longest =
        texts.iter().flat_map(|text| &text.messages).filter(|one| one.is_sent).map(|one| one.parts).max();
    let parts = found.parts.max(found.gets_now) + deferred * u64::from(longest.unwrap_or(1));
    let treated = |seen: u64| sample.scaled(seen) as f64 * (1.0 - body.control_share.unwrap_or(0.0));
    let price = budget::price(playbook, body);
    let bought = body.budget_amount.zip(price).map_or(f64::INFINITY, |(amount, price)| amount / price);
    let (wanted, budget) = (treated(parts), body.budget.map_or(bought, |parts| parts as f64));
    let paid = wanted.min(budget);
    let messages = treated(found.gets_now + deferred) * paid / wanted.max(1.0);
    let about = if sample.is_complete() && body.control_share.is_none() { "" } else { "about " };
    let count = |count: f64| format!("{about}{}", grouped(count.round() as u64));
    if body.journey.is_some() {
        return html! { div.figures { (audience) (ui::figure("Entering the journey", count(messages), "as of now")) } };
    }
    let cost = price.map(|cost| format!("{about}{}", visit.formatter.money(cost * paid)));
    let period = if body.every.is_some() { "for each round, as of now" } else { "as of now" };
    html! {
        div.figures {
            (audience)
            (ui::figure("Messages", count(messages), if wanted > budget { "limited by the budget" } else { period }))
            (ui::figure("Message parts", count(paid), "as the network charges them"))
            (ui::figure("Cost", cost.as_deref().unwrap_or("–"), if cost.is_some() { period } else { "the channel has no price" }))
        }
        @if found.gets_now + deferred == 0 {
            (ui::notice(Tone::Warn, "Nobody would get a message now. The reasons are listed under Reach."))
        }
    }
}
