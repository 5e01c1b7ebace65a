//! Sending pauses, which the API calls holds.

use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{capitalize, channel, humanize, with_code_spans};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::playbook::{journey_path, offer_path};
use crate::ui::{self, Confirm, Header, Tone};
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::hold::{HoldBody, HoldsAnswer};
use node_api::url::encode;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use playbook::base::hold::{Hold, HoldScope};

pub const PATH: &str = "/console/operations/pause";

pub async fn show_form(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::Hold)?;
    Ok(page(&context, &context.query()))
}

pub async fn pause(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    let (scope, id) = form.text("what").split_once(':').unwrap_or((form.text("what"), ""));
    let reason = form.required("reason").into();
    match serde_json::from_value(scope.into()) {
        Ok(scope) if form.is_valid() => {
            let id = (!id.is_empty()).then(|| id.into());
            let by = Some(context.caller.name().into());
            let body =
                HoldBody { scope, id, reason, by, orders: form.has("orders"), stop: form.has("offer") };
            match context.api.send(Method::POST, "/v1/holds", &body).await {
                Ok(()) => {
                    let notice = if body.stop { "The offer is stopped." } else { "The pause is in effect." };
                    return Ok(context.redirect_with_notice(&return_path(&form), notice));
                }
                Err(error) => form.add_api_error(&error, &[("reason", "reason")]),
            }
        }
        Ok(_) => {}
        Err(_) => form.fail("what", "Choose what to pause."),
    }
    Ok(page(&context, &form))
}

pub async fn resume(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    let path = format!("/v1/holds/{}?force={}", encode(form.text("hold")), form.is_confirmed());
    let notice = match context.api.send(Method::DELETE, &path, &()).await {
        Err(error) if error.problem.code == "replay_needed" => {
            let body = html! { p { (with_code_spans(&capitalize(error.detail()))) "." } };
            let prompt = Confirm::danger("Resume without the journal?", body, "Resume anyway", super::PATH);
            return Ok(context.confirm(&form, MenuItem::Operations, &prompt));
        }
        Ok(()) if form.has("offer") => "The offer has resumed.",
        Ok(()) => "Sending has resumed.",
        Err(error) if error.status == 404 => "It had already been resumed.",
        Err(error) => return Err(error),
    };
    Ok(context.redirect_with_notice(&return_path(&form), notice))
}

/// The hold on this particular journey, if any.
pub fn journey_hold(context: &PageContext, id: &str) -> Option<Hold> {
    let holds = context.core.node.holds();
    holds.iter().find(|hold| hold.scope == HoldScope::Journey && *hold.subject == *id).cloned()
}

/// A button that pauses or resumes a journey, and then returns to its page.
pub fn journey_button(context: &PageContext, id: &str) -> Html {
    match journey_hold(context, id) {
        Some(hold) if context.may(Right::Release) => context.button(
            "/console/operations/resume",
            "Resume",
            "",
            &[("hold", hold.id().as_str()), ("journey", id)],
        ),
        None if context.may(Right::Hold) => {
            ui::link_button(&format!("{PATH}?what=journey:{0}&journey={0}", encode(id)), "Pause", "")
        }
        _ => html! {},
    }
}

/// The link that stops an offer, for those who may.
pub fn stop_button(context: &PageContext, offer: &str) -> Html {
    let may_stop = context.may(Right::Stop) && context.core.node.holds().stop_of(offer).is_none();
    html! { @if may_stop { (ui::link_button(&format!("{PATH}?offer={}", encode(offer)), "Stop", "")) } }
}

/// The stop and the pause of an offer, each with the way to resume.
pub fn offer_notices(context: &PageContext, offer: &str) -> Html {
    let holds = context.core.node.holds();
    let own = holds
        .iter()
        .filter(|hold| matches!(hold.scope, HoldScope::Offer | HoldScope::Stop) && *hold.subject == *offer);
    html! {
        @for hold in own {
            (ui::notice(Tone::Warn, html! { div.row {
                span {
                    strong { (if hold.scope == HoldScope::Stop { "Stopped in every channel" } else { "Its messages are paused" }) }
                    @if *hold.by != *Caller::Anonymous.name() { " by " bdi { (hold.by) } }
                    ": " bdi { (hold.reason.trim_end_matches('.')) } "."
                    @if !context.may(Right::Release) { " Resuming needs one of the roles " (Right::Release.allowed_roles()) "." }
                }
                @if context.may(Right::Release) {
                    (context.button("/console/operations/resume", "Resume", "small", &[("hold", &hold.id()), ("offer", offer)]))
                }
            } }))
        }
    }
}

/// The pauses in effect.
pub fn list(context: &PageContext, holds: &HoldsAnswer) -> Html {
    html! {
        @if holds.holds.is_empty() && !context.may(Right::Operate) { (ui::notice(Tone::Good, "Sending is not paused.")) }
        @for hold in &holds.holds {
            @let (tone, state) = if hold.scope == "experiment" { (Tone::Neutral, " is stopped") }
                else if hold.stop { (Tone::Warn, " is stopped in every channel") } else { (Tone::Warn, " is paused") };
            (ui::notice(tone, html! { div.row {
                span {
                    strong { (describe_scope(&hold.scope, hold.id.as_deref().unwrap_or_default())) (state) @if hold.orders { ", with orders," } }
                    " since " (context.formatter.timestamp(hold.at)) " by " bdi { (hold.by) } ": " bdi { (hold.reason) }
                }
                @if context.may(Right::Release) {
                    (context.button("/console/operations/resume", "Resume", "small", &[("hold", hold.hold.as_str())]))
                }
            } }))
        }
    }
}

fn stop_page(context: &PageContext, form: &Form) -> HttpResponse {
    let offer = form.text("offer");
    let body = html! {
        (Header::new("Stop an offer").back(&context.formatter.offer(offer), &return_path(form)))
        form.card.narrow method="post" action=(PATH) {
            (context.form_fields()) (form.errors())
            input type="hidden" name="offer" value=(offer);
            input type="hidden" name="what" value={ "offer:" (offer) };
            p { "Within seconds, no channel shows " bdi { (context.formatter.offer(offer)) } ", and nobody can accept it. Orders that are already placed wait." }
            p { "Resuming needs one of the roles " (Right::Release.allowed_roles()) ". What was shown at another price stays refused afterwards." }
            (form.field("reason", "Reason").required().text())
            div.actions { button.primary.danger { "Stop the offer" } (ui::link_button(&return_path(form), "Cancel", "")) }
        }
    };
    context.form_page("Stop an offer", MenuItem::Offers, &body, form)
}

fn page(context: &PageContext, form: &Form) -> HttpResponse {
    if form.has("offer") {
        return stop_page(context, form);
    }

    let mut scopes = vec![("all", "")];
    if let Some(playbook) = context.formatter.playbook() {
        scopes.extend(playbook.adapters().map(|(id, _)| ("channel", id)));
        scopes.extend(playbook.calendar.iter().map(|entry| ("campaign", &*entry.id)));
        scopes.extend(playbook.journeys.iter().map(|journey| ("journey", &*journey.id)));
    }
    let options = scopes.iter().map(|(scope, id)| (format!("{scope}:{id}"), describe_scope(scope, id)));
    let description = "Takes effect at once. Messages that a gateway already has can't be recalled.";
    let body = html! {
        (Header::new("Pause sending").back("Operations", super::PATH).description(description))
        form.card.narrow method="post" action=(PATH) {
            (context.form_fields()) (form.errors())
            input type="hidden" name="journey" value=(form.text("journey"));
            (form.field("what", "What to pause").select(options))
            (form.field("orders", "Pause orders too").hint("Purchases and rewards wait until you resume.").checkbox())
            (form.field("reason", "Reason").hint("Shown to the publisher or operator who resumes sending.").required().text())
            div.actions { button.primary.danger { "Pause sending" } (ui::link_button(&return_path(form), "Cancel", "")) }
        }
    };
    context.form_page("Pause sending", MenuItem::Operations, &body, form)
}

/// The page from which the form was opened.
fn return_path(form: &Form) -> String {
    if form.has("offer") {
        return offer_path(form.text("offer"));
    }
    if form.has("journey") { journey_path(form.text("journey")) } else { super::PATH.to_owned() }
}

fn describe_scope(scope: &str, id: &str) -> String {
    match scope {
        "all" => "All sending".to_owned(),
        "marketing" => "All marketing".to_owned(),
        "channel" => format!("Sending by {}", channel(id)),
        "run" => format!("The campaign “{id}”"),
        scope => format!("The {scope} “{}”", humanize(id)),
    }
}
