//! The review of a campaign: its settings, its message and the results of its launch check.
//!
//! The [launch] form has no visible fields, and carries a digest of what the review showed. If that has changed since, such
//! as a text or an audience's rule, the review is shown again instead.

use super::launch::{self, Reviewed};
use super::plan::{self, Plan};
use super::wizard::{MESSAGE, REVIEW, Wizard};
use super::{budget, composer, drafts};
use crate::api_client::ApiError;
use crate::audience::reach::{self, Sample};
use crate::form::Form;
use crate::formatting::{channel, format_count};
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::playbook::device::{self, RemoteImages};
use crate::playbook::inputs::language_name;
use crate::playbook::{journey_path, launch_check, message, offer_path};
use crate::sample::{SampleCoverage, requested_search, search_note};
use crate::ui::{self, Tone};
use actix_web::HttpResponse;
use maud::{Html, html};
use node_api::campaign::{CampaignBody, ReachPage};
use node_api::campaign_check::{LaunchCheck, LaunchCheckQuery, ORIGINAL_LANGUAGE};
use node_api::message_test::MessagePreview;
use node_api::time::Time;
use node_api::url::{encode, with_query};
use node_web::page_session::CONSOLE_PREFIX;
use node_web::personal_rows::digest;
use playbook::channels::PREFERRED;
use playbook::{Name, Playbook};
use serde_json::json;

pub(super) async fn respond(wizard: &Wizard<'_>, form: &Form) -> Result<HttpResponse, ApiError> {
    let context = wizard.context;
    let body = &wizard.plan.body;
    let own_message = wizard.unpublished_message();
    let query = LaunchCheckQuery {
        draft: own_message.map(|draft| draft.id.clone()),
        search_seconds: requested_search(context).search_seconds,
    };
    let check = context.api.post::<LaunchCheck>(&with_query("/v1/campaign-checks", &query), body).await;
    let mixed_draft = own_message.filter(|draft| !composer::is_only_message(context, draft));
    let summary = summary(wizard, body);
    let version = check.as_ref().map(|check| check.version.clone()).unwrap_or_default();
    let reviewed = Reviewed {
        digest: digest(
            &json!([version, summary.clone().into_string(), own_message.map(|draft| &draft.edits)])
                .to_string(),
        ),
        version,
        is_blocked: mixed_draft.is_some() || check.as_ref().map_or(true, LaunchCheck::is_blocked),
    };
    match Box::pin(launch::handle_action(wizard, form, &reviewed)).await {
        Ok(Some(response)) => return Ok(response),
        Ok(None) => {}
        Err(error) => form.add_api_error(&error, &[("reason", "reason")]),
    }
    let checked = match check {
        Ok(check) => Ok((to_sample(context, body, &check).await?, check)),
        Err(error) => Err(error),
    };
    let messages = Box::pin(messages(wizard, form)).await?;
    let page = html! {
        @if wizard.plan.is_change { (ui::notice(Tone::Info, "These changes take effect only when they are confirmed below.")) }
        @if let Some(draft) = mixed_draft {
            (ui::notice(Tone::Bad, html! {
                "The draft of its message also changes things that are not shown here. "
                a href={ (CONSOLE_PREFIX) "/drafts/id/" (encode(&draft.id)) } { "Review and publish that draft first" }
            }))
        }
        @match &checked {
            Ok((sample, check)) => div data-sample="forecast" {
                @for entry in check.findings.iter().filter(|entry| entry.code != "small_sample") {
                    (launch_check::finding(context, entry, |key| Some(message_editor(wizard, key))))
                }
                (forecast(context, wizard.playbook, &wizard.plan, sample, check.starts_at))
                @if let Some(at) = check.ends_at { p.quiet { "Expected end of sending: " (context.formatter.timestamp(at)) "." } }
                (search_note(check.sample, "customers of the audience", Some(&drafts::step_path(&wizard.id, REVIEW))))
            },
            Err(error) if error.status.is_client_error() => {
                (ui::notice(Tone::Bad, format!("It can't be launched like this: {}.", error.detail())))
            }
            Err(error) => (error_notice("The launch check", error)),
        }
        div.halves.review {
            div {
                (ui::card("Summary", &summary))
                @if let Some(run) = wizard.current_run() { (ui::card("Settings until now", self::summary(wizard, &plan::to_body(run)))) }
                @if let Ok((sample, check)) = &checked { (ui::card("Launch check", recipients(context, wizard.playbook, sample, check))) }
            }
            form method="post" action=(drafts::step_path(&wizard.id, REVIEW)) { (context.form_fields()) (messages) }
        }
        (launch::buttons(wizard, form, &reviewed))
    };
    Ok(wizard.page(form, &page))
}

fn summary(wizard: &Wizard<'_>, body: &CampaignBody) -> Html {
    let mut rows = plan::settings(wizard.context, body);
    rows.retain(|(label, _)| *label != "Start" || !wizard.has_started());
    ui::properties(&rows)
}

/// The card with the texts of the campaign's offers, and the controls for testing the first.
async fn messages(wizard: &Wizard<'_>, form: &Form) -> Result<Html, ApiError> {
    let context = wizard.context;
    let body = &wizard.plan.body;
    let preview = |offer: &Name| MessagePreview {
        offer: offer.clone(),
        channel: body.channel.clone().filter(|channel_id| **channel_id != *PREFERRED),
        edits: wizard.unpublished_message().map(|draft| draft.edits.clone()).unwrap_or_default(),
        ..MessagePreview::default()
    };
    let Some([first, others @ ..]) = body.offers.as_deref() else {
        let note = html! { p.quiet { "The text differs by customer. Preview and test it on the page of each offer." } };
        return Ok(ui::card("Message", note));
    };
    let mut previews = vec![message::panel(context, Some(form), preview(first)).await];
    for offer in others {
        previews.push(message::render_previews(
            context,
            &context.api.post("/v1/message-previews", &preview(offer)).await?,
        ));
    }
    let edit = html! {
        @if let Some(path) = composer_path(wizard) { a href=(path) { "Edit the message" } }
    };
    Ok(ui::card_with("Message", edit, html! { @for preview in previews { (preview) } }))
}

fn composer_path(wizard: &Wizard<'_>) -> Option<String> {
    let is_editable =
        plan::own_message(&wizard.plan.body, wizard.playbook).is_some() && !wizard.has_started();
    is_editable.then(|| drafts::step_path(&wizard.id, MESSAGE))
}

/// The page on which an offer, or a journey's message with the key `JOURNEY/STEP`, is edited.
fn message_editor(wizard: &Wizard<'_>, key: &str) -> String {
    composer_path(wizard).unwrap_or_else(|| {
        match key.split_once('/').filter(|_| wizard.playbook.offer(key).is_none()) {
            Some((journey, _)) => format!("{}/edit", journey_path(journey)),
            None => format!("{}/edit", offer_path(key)),
        }
    })
}

async fn to_sample(
    context: &PageContext,
    body: &CampaignBody,
    check: &LaunchCheck,
) -> Result<Sample, ApiError> {
    let totals = ReachPage {
        not_looked_at: check.without_consent,
        customers: check.customers,
        gets_now: check.recipients,
        parts: check.parts,
        out: check.excluded.clone(),
        rounded: check.rounded,
        ..ReachPage::default()
    };
    let coverage = SampleCoverage { scanned: check.scanned, share: check.share };
    Sample::new(context, totals, coverage, check.sample, body.audience.as_deref(), body.segment.as_deref())
        .await
}

/// Who would get which text at which address, and why the others would get nothing.
fn recipients(context: &PageContext, playbook: &Playbook, sample: &Sample, check: &LaunchCheck) -> Html {
    let label = |language: Option<&str>| match language.filter(|code| *code != ORIGINAL_LANGUAGE) {
        Some(code) => language_name(code).to_owned(),
        None => {
            let default = playbook.languages.default.as_deref();
            default.map_or_else(
                || "Original text".to_owned(),
                |code| format!("{} (original)", language_name(code)),
            )
        }
    };
    let bar = |(language, count): (&String, &u64)| {
        (label(Some(language)), *count as f64, sample.format_count(*count))
    };
    let languages = Vec::from_iter(check.languages.iter().map(bar));
    html! {
        div.launch-check data-sample="recipients" {
            @if !languages.is_empty() { div { p { strong { "Who gets which text" } } (ui::bars(&languages)) } }
            @if check.deferred > 0 {
                p { "Of these, " (sample.format_count(check.deferred)) " would get it after quiet hours, or at their best hour." }
            }
            @if !check.examples.is_empty() {
                div {
                    p { strong { "Messages of sampled customers" } }
                    @for example in &check.examples {
                        details {
                            summary {
                                (label(example.language.as_deref())) ", by " (channel(&example.channel))
                                @if let Some(to) = &example.to { " to " bdi { (to) } }
                            }
                            (device::show(context, &example.channel, &example.content, RemoteImages::Blocked))
                        }
                    }
                }
            }
            (reach::exclusions(context, sample))
        }
    }
}

/// Messages, parts and cost of the next round.
fn forecast(
    context: &PageContext,
    playbook: &Playbook,
    plan: &Plan,
    sample: &Sample,
    starts_at: Option<Time>,
) -> Html {
    let totals = &sample.totals;
    let body = &plan.body;
    let note = sample
        .audience_bounds()
        .map_or_else(|| "customers".to_owned(), |bounds| format!("customers ({bounds})"));
    let audience = ui::figure("Audience", sample.format_audience_size(), note);
    if !sample.can_extrapolate() {
        return html! { div.figures { (audience) } };
    }
    let price = budget::price(playbook, body);
    let affordable_parts =
        body.budget_amount.zip(price).map_or(f64::INFINITY, |(amount, price)| amount / price);
    let needed = sample.scaled(totals.parts.max(totals.gets_now)) as f64;
    let budget = body.budget.map_or(affordable_parts, |parts| parts as f64);
    let billed_parts = needed.min(budget);
    let messages = sample.scaled(totals.gets_now) as f64 * billed_parts / needed.max(1.0);
    let prefix = if sample.is_complete() { "" } else { "about " };
    let count = |count: f64| format!("{prefix}{}", format_count(count.round() as u64));
    let power = super::power::note(messages, body.control_share);
    let as_of = if starts_at.is_some() { "at its start, for today's audience" } else { "as of now" };
    if body.journey.is_some() {
        return html! { div.figures { (audience) (ui::figure("Entering the journey", count(messages), as_of)) } (power) };
    }
    let cost = price.map(|cost| format!("{prefix}{}", context.formatter.money(cost * billed_parts)));
    let period = if body.every.is_some() { format!("for each round, {as_of}") } else { as_of.to_owned() };
    let sends_sms = budget::unit(Some(playbook), body.channel.as_deref()) == budget::PARTS;
    html! {
        div.figures {
            (audience)
            (ui::figure("Messages", count(messages), if needed > budget { "limited by the budget" } else { period.as_str() }))
            @if sends_sms { (ui::figure("Message parts", count(billed_parts), "as the network charges them")) }
            (ui::figure("Cost", cost.as_deref().unwrap_or("–"), if cost.is_some() { period.as_str() } else { "the channel has no price" }))
        }
        (power)
    }
}
