//! The console: pages for the people who own the conversation.
//!
//! A page is a client of the API. It asks the node's own routes in its reader's name ([`own_api`]), so it sees what the reader may
//! see, hides what is hidden from them, and is written down where the API's calls are. Leaves out every decision: nothing here
//! knows the store or a customer.
//!
//! Reading order: who reads ([`visit`]), what is asked ([`own_api`]), how it is shown ([`layout`], [`formatting`]), and a file
//! for each page.

mod own_api;
mod formatting;
mod layout;
mod visit;
mod assets;
mod sign_in;
mod customer;
mod sample;
mod live;
mod operations;
mod chart;
mod results;
mod audience;
mod playbook;

use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::StatusCode;
use actix_web::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, HeaderName, HeaderValue, REFERRER_POLICY,
};
use actix_web::middleware::{Next, from_fn};
use actix_web::{HttpResponse, web};
use layout::Place;
use maud::html;
use node_web::access::rights::Right;
use node_web::feature::Feature;
use node_web::page_session::PAGES;
use own_api::OwnApi;
use std::rc::Rc;
use visit::Visit;

/// Nothing is loaded from elsewhere, no script stands in a page, and forms lead back to this node.
const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self' data:; connect-src 'self'; \
                      form-action 'self'; base-uri 'none'; frame-ancestors 'none'";
const FRAME_OPTIONS: HeaderName = HeaderName::from_static("x-frame-options");

/// The console.
pub const FEATURE: Feature = Feature { pages: configure, ..Feature::NONE };

/// Registers every page.
fn configure(app: &mut web::ServiceConfig) {
    app.app_data(Rc::new(OwnApi::default()));
    let pages = web::scope(PAGES)
        .route("", web::get().to(first_page))
        .route("/{file:console\\.(css|js)}", web::get().to(assets::show))
        .route("/sign-in", web::get().to(sign_in::ask))
        .route("/sign-in", web::post().to(sign_in::sign_in))
        .route("/sign-in/provider", web::get().to(sign_in::depart))
        .route("/sign-in/back", web::get().to(sign_in::arrive))
        .route("/sign-out", web::post().to(sign_in::sign_out))
        .configure(customer::configure)
        .configure(operations::configure)
        .configure(live::configure)
        .configure(audience::configure)
        .configure(playbook::configure)
        .configure(results::configure)
        .default_service(web::to(no_such_page))
        .wrap(from_fn(protect));
    app.service(pages);
}

/// Has every answer say what a browser may do with it. A page that says more itself keeps its own word.
async fn protect(
    request: ServiceRequest,
    next: Next<impl actix_web::body::MessageBody + 'static>,
) -> Result<ServiceResponse<actix_web::body::BoxBody>, actix_web::Error> {
    let mut response = next.call(request).await?.map_into_boxed_body();
    let headers = response.headers_mut();
    if !headers.contains_key(CONTENT_SECURITY_POLICY) {
        headers.insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
        headers.insert(FRAME_OPTIONS, HeaderValue::from_static("DENY"));
    }
    if !headers.contains_key(CACHE_CONTROL) {
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    }
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("same-origin"));
    headers.insert(HeaderName::from_static("x-content-type-options"), HeaderValue::from_static("nosniff"));
    Ok(response)
}

/// Leads to the page that is most of use to its reader.
async fn first_page(visit: Visit) -> HttpResponse {
    let first =
        [(Right::Operate, "/tonight"), (Right::SeeCustomer, "/customers"), (Right::Count, "/audience")];
    let page = first.iter().find(|(right, _)| visit.may(*right)).map_or("/customers", |(_, page)| page);
    layout::lead_to(&format!("{PAGES}{page}"))
}

async fn no_such_page(visit: Visit) -> HttpResponse {
    let text = html! {
        h1 { "There is no such page" }
        p { "The address may be old, or a letter of it is missing. The pages that there are stand at the top." }
    };
    let mut response = visit.page("No such page", Place::Nowhere, &text);
    *response.status_mut() = StatusCode::NOT_FOUND;
    response
}
