//! From an empty node to the first decision: a checklist, and a page for each of its steps.

mod starter;
mod customers;
mod decision;

use crate::api_client::ApiError;
use crate::form::Form;
use crate::layout::{self, MenuItem};
use crate::page_context::Visit;
use crate::ui::{self, Header, Tone};
use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::{Method, StatusCode};
use actix_web::middleware::Next;
use actix_web::{HttpResponse, web};
use maud::{Markup, html};
use node_api::report::KpisAnswer;
use node_api::scan::SegmentPage;
use node_web::Core;
use node_web::access::rights::Right;

pub const PATH: &str = "/console/setup";

struct Step {
    /// Below [`PATH`].
    path: &'static str,
    title: &'static str,
    about: &'static str,
    /// Its page needs one of these.
    rights: &'static [Right],
}

const STEPS: [Step; 4] = [
    Step {
        path: "playbook",
        title: "Start with a playbook",
        about: "The playbook holds your offers, customer attributes and contact policy.",
        rights: &[Right::Publish],
    },
    Step {
        path: "channel",
        title: "Add a channel",
        about: "An app or website that shows offers, or a gateway that sends messages.",
        rights: &[Right::Draft],
    },
    Step {
        path: "customers",
        title: "Add customers",
        about: "Enter a test customer, or upload attributes and consents.",
        rights: &[Right::Ingest, Right::LoadConsents],
    },
    Step {
        path: "decision",
        title: "Make the first decision",
        about: "See which offer a customer gets, and the request that your channel sends for it.",
        rights: &[Right::Decide],
    },
];

pub fn configure(pages: &mut web::ServiceConfig) {
    pages
        .route("/setup", web::get().to(show))
        .route("/setup/playbook", web::get().to(starter::show))
        .route("/setup/playbook", web::post().to(starter::publish))
        .route(
            "/setup/channel",
            web::get().to(async || layout::redirect_to("/console/settings/new/channels?setup=true")),
        )
        .route("/setup/customers", web::get().to(customers::show))
        .route("/setup/customers", web::post().to(customers::add))
        .route("/setup/decision", web::get().to(decision::show))
        .route("/setup/decision", web::post().to(decision::decide));
}

/// Whether no playbook has been activated yet. A node that is still loading its own is not empty.
pub fn is_empty(visit: &Visit) -> bool {
    visit.formatter.playbook().is_none() && visit.core.node.check_loaded().is_ok()
}

/// On an empty node, answers for every page that needs a playbook with the way to one.
pub async fn guide(
    request: ServiceRequest,
    next: Next<impl MessageBody + 'static>,
) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
    if request.method() == Method::GET
        && request.app_data::<web::Data<Core>>().is_some_and(|core| core.node.playbook().is_none())
        && let Some(page) = Box::pin(empty_page(Visit::of_anybody(request.request())?)).await
    {
        return Ok(request.into_response(page));
    }
    Ok(next.call(request).await?.map_into_boxed_body())
}

async fn empty_page(visit: Visit) -> Option<HttpResponse> {
    let (place, path) = (layout::current_menu_item(&visit)?, visit.request.path());
    if place != MenuItem::Operations && visit.core.node.check_loaded().is_err() {
        let body = html! { (Header::new("Starting")) p { "This node is loading its playbook. Try again in a moment." } };
        let mut page = visit.page("Starting", place, &body);
        *page.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
        return Some(page);
    }
    // The first playbook may be waiting there as a stored version.
    let works = place == MenuItem::Approvals
        || ["/console/settings", "/console/operations", "/console/operations/pause"].contains(&path)
        || path.starts_with("/console/settings/versions")
        || path.starts_with(super::tokens::PATH);
    if works || !is_empty(&visit) {
        return None;
    }
    let title = format!("{place:?}");
    let body = html! {
        (Header::new(&title))
        @if place == MenuItem::Home { (checklist(&visit).await) } @else { (no_playbook(&visit)) }
    };
    Some(visit.page(&title, place, &body))
}

/// Stands in for whatever needs a playbook.
pub fn no_playbook(visit: &Visit) -> Markup {
    let start = html! { @if visit.may(Right::Report) { (ui::link_button(PATH, "Get started", "primary")) } };
    ui::card(
        "",
        ui::empty(
            "No playbook yet",
            "The node takes no events and makes no decisions until one is published.",
            start,
        ),
    )
}

async fn show(visit: Visit) -> Result<HttpResponse, ApiError> {
    visit.require(Right::Report)?;
    Ok(visit.page("Setup", MenuItem::Home, &html! { (Header::new("Setup")) (checklist(&visit).await) }))
}

/// Each step is ticked by the state of the node, however it came about.
pub async fn checklist(visit: &Visit) -> Markup {
    let done = match visit.formatter.playbook() {
        None => [false; 4],
        Some(playbook) => {
            let has_decided = |kpis: KpisAnswer| kpis.total.decisions > 0;
            let has_decided = visit.api.get("/v1/kpis").await.is_ok_and(has_decided);
            let has_channel = playbook.channels.iter().any(|(id, one)| &**id != "desk" && !one.orders_only);
            [true, has_channel, has_decided || has_customers(visit).await, has_decided]
        }
    };
    let (next, count) = (done.iter().position(|done| !done), done.iter().filter(|done| **done).count());
    html! {
        section.card.narrow {
            div.card-head { h2 { "Get started" } span.quiet { (count) " of " (STEPS.len()) " steps done" } }
            (ui::progress("Steps done", count as f64, STEPS.len() as f64))
            ol.plain.checklist {
                @for (at, step) in STEPS.iter().enumerate() {
                    @let may = step.rights.iter().any(|right| visit.may(*right));
                    // Only the first step is possible without a playbook, and only then.
                    @let is_open = may && (at == 0) != done[0];
                    li.done[done[at]] {
                        div {
                            @if is_open { a href={ (PATH) "/" (step.path) } { (step.title) } } @else { strong { (step.title) } }
                            p.quiet {
                                (step.about)
                                @if !may && !done[at] { " It needs one of the roles " (step.rights[0].allowed_roles()) "." }
                            }
                        }
                        @if done[at] { (ui::badge("Done", Tone::Good)) }
                        @else if is_open && next == Some(at) {
                            (ui::link_button(&format!("{PATH}/{}", step.path), "Start", "primary"))
                        }
                    }
                }
            }
        }
    }
}

async fn has_customers(visit: &Visit) -> bool {
    let has_any = |page: SegmentPage| page.walked > 0;
    visit.may(Right::Count) && visit.api.get("/v1/customers?limit=1").await.is_ok_and(has_any)
}

/// The page of a step, by its place in the checklist.
fn step_page(visit: &Visit, at: usize, form: &Form, body: &Markup) -> HttpResponse {
    let Step { title, about, .. } = STEPS[at];
    let is_possible = at == 0 || visit.formatter.playbook().is_some();
    let body = html! {
        (Header::new(title).back("Setup", PATH).about(about))
        div.narrow { @if is_possible { (form.errors()) (body) } @else { (no_playbook(visit)) } }
    };
    visit.form_page(title, MenuItem::Home, &body, form)
}
