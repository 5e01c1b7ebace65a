//! From an empty node to the first decision: a checklist, and a page for each of its steps.

mod starter;
mod exports;
mod customers;
mod decision;

use crate::api_client::ApiError;
use crate::form::Form;
use crate::layout::{self, MenuItem};
use crate::page_context::PageContext;
use crate::ui::{self, Header, Tone};
use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::{Method, StatusCode};
use actix_web::middleware::Next;
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::report::KpisAnswer;
use node_api::scan::SegmentPage;
use node_web::Core;
use node_web::access::rights::Right;

pub const PATH: &str = "/console/setup";

struct Step {
    /// Relative to [`PATH`].
    path: &'static str,
    title: &'static str,
    description: &'static str,
    /// The step's page requires any one of these rights.
    rights: &'static [Right],
}

const STEPS: [Step; 4] = [
    Step {
        path: "playbook",
        title: "Start with a playbook",
        description: "It holds your company's details, offers, customer attributes and contact policy.",
        rights: &[Right::Publish],
    },
    Step {
        path: "channel",
        title: "Add a channel",
        description: "An app or website that shows offers, or a gateway that sends messages.",
        rights: &[Right::Draft],
    },
    Step {
        path: "customers",
        title: "Add customers",
        description: "Enter a test customer, or upload attributes and consents.",
        rights: &[Right::Ingest, Right::LoadConsents],
    },
    Step {
        path: "decision",
        title: "Make the first decision",
        description: "See which offer a customer gets, and the request that your channel sends for it.",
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
        .route("/setup/files", web::get().to(exports::show))
        .route("/setup/files", web::post().to(exports::submit))
        .route("/setup/customers", web::get().to(customers::show))
        .route("/setup/customers", web::post().to(customers::add))
        .route("/setup/decision", web::get().to(decision::show))
        .route("/setup/decision", web::post().to(decision::decide));
}

/// Whether no playbook has been activated yet. False while the node is still loading its playbook.
pub fn needs_setup(context: &PageContext) -> bool {
    context.formatter.playbook().is_none() && context.core.node.check_loaded().is_ok()
}

/// Middleware that, on an empty node, replaces every page that needs a playbook with a link to the setup.
pub async fn setup_middleware(
    request: ServiceRequest,
    next: Next<impl MessageBody + 'static>,
) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
    if request.method() == Method::GET
        && request.app_data::<web::Data<Core>>().is_some_and(|core| core.node.playbook().is_none())
        && let Some(page) = Box::pin(placeholder_page(PageContext::new(request.request())?)).await
    {
        return Ok(request.into_response(page));
    }
    Ok(next.call(request).await?.map_into_boxed_body())
}

async fn placeholder_page(context: PageContext) -> Option<HttpResponse> {
    let menu_item = layout::current_menu_item(&context)?;
    let path = context.request.path();
    if menu_item != MenuItem::Operations && context.core.node.check_loaded().is_err() {
        let body = html! { (Header::new("Starting")) p { "This node is loading its playbook. Try again in a moment." } };
        let mut page = context.page("Starting", menu_item, &body);
        *page.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
        return Some(page);
    }
    // Drafts and Versions stay available, because the first playbook may be waiting there.
    let works_without_playbook = menu_item == MenuItem::Drafts
        || ["/console/settings", "/console/operations", "/console/operations/pause"].contains(&path)
        || path.starts_with("/console/settings/versions")
        || path.starts_with(super::tokens::PATH);
    if works_without_playbook || !needs_setup(&context) {
        return None;
    }
    let title = format!("{menu_item:?}");
    let body = html! {
        (Header::new(&title))
        @if menu_item == MenuItem::Home { (checklist(&context).await) } @else { (no_playbook(&context)) }
    };
    Some(context.page(&title, menu_item, &body))
}

/// The placeholder for content that needs a playbook.
pub fn no_playbook(context: &PageContext) -> Html {
    let start =
        html! { @if context.may(Right::Report) { (ui::link_button(PATH, "Get started", "primary")) } };
    ui::card(
        "",
        ui::empty(
            "No playbook yet",
            "The node takes no events and makes no decisions until one is published.",
            start,
        ),
    )
}

async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::Report)?;
    Ok(context.page("Setup", MenuItem::Home, &html! { (Header::new("Setup")) (checklist(&context).await) }))
}

/// The setup checklist. A step's completion is derived from the node's state, so work done outside the console counts too.
pub async fn checklist(context: &PageContext) -> Html {
    let done = match context.formatter.playbook() {
        None => [false; 4],
        Some(playbook) => {
            let has_decided = |kpis: KpisAnswer| kpis.total.decisions > 0;
            let has_decided = context.api.get("/v1/kpis").await.is_ok_and(has_decided);
            let has_channel =
                playbook.channels.iter().any(|(id, channel)| &**id != "desk" && !channel.orders_only);
            [true, has_channel, has_decided || has_customers(context).await, has_decided]
        }
    };
    let next = done.iter().position(|done| !done);
    let count = done.iter().filter(|done| **done).count();
    html! {
        section.card.narrow {
            div.card-head { h2 { "Get started" } span.quiet { (count) " of " (STEPS.len()) " steps done" } }
            (ui::progress("Steps done", count as f64, STEPS.len() as f64))
            @if !done[0] && context.may(Right::Publish) {
                p { "With exports of your customers, products and purchases, you can " a href={ (PATH) "/files" } { "use your own files" } " instead." }
            }
            ol.plain.checklist {
                @for (index, step) in STEPS.iter().enumerate() {
                    @let is_permitted = step.rights.iter().any(|right| context.may(*right));
                    // The first step is available only without a playbook; the others only with one.
                    @let is_available = is_permitted && (index == 0) != done[0];
                    li.done[done[index]] {
                        div {
                            @if is_available { a href={ (PATH) "/" (step.path) } { (step.title) } } @else { strong { (step.title) } }
                            p.quiet {
                                (step.description)
                                @if !is_permitted && !done[index] { " It needs one of the roles " (step.rights[0].allowed_roles()) "." }
                            }
                        }
                        @if done[index] { (ui::badge("Done", Tone::Good)) }
                        @else if is_available && next == Some(index) {
                            (ui::link_button(&format!("{PATH}/{}", step.path), "Start", "primary"))
                        }
                    }
                }
            }
        }
    }
}

async fn has_customers(context: &PageContext) -> bool {
    let has_any = |page: SegmentPage| page.walked > 0;
    context.may(Right::Count) && context.api.get("/v1/customers?limit=1").await.is_ok_and(has_any)
}

/// The page of a step, by its index in the checklist.
fn step_page(context: &PageContext, index: usize, form: &Form, body: &Html) -> HttpResponse {
    let Step { title, description, .. } = STEPS[index];
    let is_possible = index == 0 || context.formatter.playbook().is_some();
    let body = html! {
        (Header::new(title).back("Setup", PATH).description(description))
        div.narrow { @if is_possible { (form.errors()) (body) } @else { (no_playbook(context)) } }
    };
    context.form_page(title, MenuItem::Home, &body, form)
}
