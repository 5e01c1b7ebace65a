//! Sending pauses, which the API calls holds.

use crate::api_client::ApiRefusal;
use crate::form::Form;
use crate::formatting::{channel, humanize};
use crate::layout::MenuItem;
use crate::page_context::Visit;
use crate::playbook::journey_path;
use crate::ui::{self, Header, Tone};
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::{Markup, html};
use node_api::hold::{HoldBody, HoldsAnswer};
use node_api::url::encode;
use node_web::access::rights::Right;
use playbook::base::hold::{Hold, HoldScope};

pub const PATH: &str = "/console/operations/pause";

pub async fn ask(visit: Visit) -> Result<HttpResponse, ApiRefusal> {
    visit.require(Right::Hold)?;
    Ok(page(&visit, &visit.query()))
}

pub async fn pause(visit: Visit, payload: web::Payload) -> Result<HttpResponse, ApiRefusal> {
    let form = visit.read_form(payload).await?;
    let (scope, id) = form.text("what").split_once(':').unwrap_or((form.text("what"), ""));
    let reason = form.required("reason").into();
    match serde_json::from_value(scope.into()) {
        Ok(scope) if form.is_valid() => {
            let (id, by) = ((!id.is_empty()).then(|| id.into()), Some(visit.caller.name().into()));
            match visit.api.send(Method::POST, "/v1/holds", &HoldBody { scope, id, reason, by }).await {
                Ok(()) => return Ok(visit.done(&origin(&form), "The pause is in effect.")),
                Err(why) => form.add_api_error(&why, &[("reason", "reason")]),
            }
        }
        Ok(_) => {}
        Err(_) => form.fail("what", "Choose what to pause."),
    }
    Ok(page(&visit, &form))
}

pub async fn resume(visit: Visit, payload: web::Payload) -> Result<HttpResponse, ApiRefusal> {
    let form = visit.read_form(payload).await?;
    visit.api.send(Method::DELETE, &format!("/v1/holds/{}", encode(form.text("hold"))), &()).await?;
    Ok(visit.done(&origin(&form), "Sending has resumed."))
}

/// The pause of this journey alone.
pub fn of_journey(visit: &Visit, id: &str) -> Option<Hold> {
    let holds = visit.core.node.holds();
    holds.iter().find(|hold| hold.scope == HoldScope::Journey && *hold.subject == *id).cloned()
}

/// Pauses or resumes a journey, and returns to its page.
pub fn journey_button(visit: &Visit, id: &str) -> Markup {
    match of_journey(visit, id) {
        Some(hold) if visit.may(Right::Release) => visit.button(
            "/console/operations/resume",
            "Resume",
            "",
            &[("hold", hold.id().as_str()), ("journey", id)],
        ),
        None if visit.may(Right::Hold) => {
            ui::link_button(&format!("{PATH}?what=journey:{0}&journey={0}", encode(id)), "Pause", "")
        }
        _ => html! {},
    }
}

/// The pauses in effect.
pub fn list(visit: &Visit, holds: &HoldsAnswer) -> Markup {
    html! {
        @if holds.holds.is_empty() && !visit.may(Right::Operate) { (ui::notice(Tone::Good, "Sending is not paused.")) }
        @for hold in &holds.holds {
            @let (tone, state) = if hold.scope == "experiment" { (Tone::Neutral, " is stopped") } else { (Tone::Warn, " is paused") };
            (ui::notice(tone, html! { div.row {
                span {
                    strong { (subject(&hold.scope, hold.id.as_deref().unwrap_or_default())) (state) }
                    " since " (visit.formatter.timestamp(hold.at)) " by " bdi { (hold.by) } ": " bdi { (hold.reason) }
                }
                @if visit.may(Right::Release) {
                    (visit.button("/console/operations/resume", "Resume", "small", &[("hold", hold.hold.as_str())]))
                }
            } }))
        }
    }
}

fn page(visit: &Visit, form: &Form) -> HttpResponse {
    let mut scopes = vec![("all", "")];
    if let Some(playbook) = visit.formatter.playbook() {
        scopes.extend(playbook.adapters().map(|(id, _)| ("channel", id)));
        scopes.extend(playbook.calendar.iter().map(|entry| ("campaign", &*entry.id)));
        scopes.extend(playbook.journeys.iter().map(|journey| ("journey", &*journey.id)));
    }
    let options = scopes.iter().map(|(scope, id)| (format!("{scope}:{id}"), subject(scope, id)));
    let about = "Takes effect at once. Messages that a gateway already has can't be recalled.";
    let body = html! {
        (Header::new("Pause sending").back("Operations", super::PATH).about(about))
        form.card.narrow method="post" action=(PATH) {
            (visit.form_fields()) (form.errors())
            input type="hidden" name="journey" value=(form.text("journey"));
            (form.field("what", "What to pause").select(options))
            (form.field("reason", "Reason").hint("Shown to the publisher or operator who resumes sending.").required().text())
            div.actions { button.primary.danger { "Pause sending" } (ui::link_button(&origin(form), "Cancel", "")) }
        }
    };
    visit.form_page("Pause sending", MenuItem::Operations, &body, form)
}

/// The page from which the form was opened.
fn origin(form: &Form) -> String {
    if form.has("journey") { journey_path(form.text("journey")) } else { super::PATH.to_owned() }
}

fn subject(scope: &str, id: &str) -> String {
    match scope {
        "all" => "All sending".to_owned(),
        "marketing" => "All marketing".to_owned(),
        "channel" => format!("Sending by {}", channel(id)),
        "run" => format!("The campaign “{id}”"),
        scope => format!("The {scope} “{}”", humanize(id)),
    }
}
