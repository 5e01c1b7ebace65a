//! The web console.
//!
//! Pages are API clients. They call the node's own routes as the signed-in user ([`api_client`]), so the API's permissions, masking
//! and auditing apply. Only [`submission`] accesses the store directly.
//!
//! Reading order: the request context ([`page_context`]), API calls ([`api_client`]), the [`layout`], the components ([`ui`], [`form`],
//! [`table`], [`formatting`]), and a module for each menu item.

mod api_client;
mod formatting;
mod layout;
mod banner;
mod ui;
mod form;
mod table;
mod settings;
mod page_context;
mod shown_customers;
mod submission;
mod assets;
mod sign_in;
mod customer;
mod deliveries;
mod campaigns;
mod sample;
mod operations;
mod chart;
mod results;
mod numbers;
mod rules;
mod audience;
mod upload;
mod import;
mod used_by;
mod search;
mod tour;
mod playbook;
pub mod standalone;

use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::StatusCode;
use actix_web::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, HeaderName, HeaderValue, REFERRER_POLICY,
};
use actix_web::middleware::{Next, from_fn};
use actix_web::{HttpMessage, HttpResponse, web};
use api_client::LocalApi;
use node_web::RefusedForm;
use node_web::feature::Feature;
use node_web::page_session::CONSOLE_PREFIX;
use page_context::PageContext;
use std::rc::Rc;

/// The content security policy: no external resources, no inline scripts, and forms post only to this node.
const DEFAULT_CSP: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self' data:; connect-src 'self'; \
                      frame-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";
const FRAME_OPTIONS: HeaderName = HeaderName::from_static("x-frame-options");

pub const FEATURE: Feature = Feature { pages: configure, ..Feature::NONE };

/// Registers every page.
fn configure(app: &mut web::ServiceConfig) {
    app.app_data(Rc::new(LocalApi::default()));
    let pages = web::scope(CONSOLE_PREFIX)
        .route("", web::get().to(start_page))
        .route("/", web::get().to(start_page))
        .route("/assets/{name}", web::get().to(assets::show))
        .route("/sign-in", web::get().to(sign_in::show))
        .route("/sign-in", web::post().to(sign_in::sign_in))
        .route("/sign-in/provider", web::get().to(sign_in::start_login))
        .route("/sign-in/back", web::get().to(sign_in::handle_callback))
        .route("/sign-out", web::post().to(sign_in::sign_out))
        .route("/import", web::get().to(import::show))
        .route("/import", web::post().to(import::submit))
        .route("/attention", web::post().to(results::attention::settle_import))
        .route("/attention/dismiss", web::post().to(results::attention::dismiss))
        .route("/banner", web::get().to(banner::fragment))
        .route("/demo/{name}", web::get().to(tour::embedded_page))
        .route("/search", web::get().to(search::page))
        .route("/search/offers", web::get().to(search::offer_suggestions))
        .configure(customer::configure)
        .configure(campaigns::configure)
        .configure(operations::configure)
        .configure(settings::configure)
        .configure(rules::configure)
        .configure(audience::configure)
        .configure(playbook::configure)
        .configure(results::configure)
        .default_service(web::to(no_such_page))
        .wrap(from_fn(settings::first_run::setup_middleware))
        .wrap(from_fn(show_errors))
        .wrap(from_fn(submission::redirect))
        .wrap(from_fn(add_security_headers));
    app.service(pages).route("/", web::get().to(async || layout::redirect_to(CONSOLE_PREFIX)));
}

/// Turns an error into a page.
async fn show_errors(
    request: ServiceRequest,
    next: Next<impl actix_web::body::MessageBody + 'static>,
) -> Result<ServiceResponse<actix_web::body::BoxBody>, actix_web::Error> {
    Box::pin(playbook::working_draft::load(&request)).await;
    let refused = request.extensions_mut().remove::<RefusedForm>();
    let mut response = match refused {
        Some(RefusedForm(problem)) => request.error_response(form::explain_refusal(problem)),
        None => next.call(request).await?.map_into_boxed_body(),
    };
    let error = response.response().error().filter(|_| !response.status().is_redirection());
    if let Some(detail) = error.map(ToString::to_string)
        && let Ok(context) = PageContext::new(response.request())
    {
        let page = layout::error_page(&context, response.status(), &detail);
        response = response.into_response(page);
    }
    Ok(response)
}

/// Sets the security headers that a page has not set itself.
async fn add_security_headers(
    request: ServiceRequest,
    next: Next<impl actix_web::body::MessageBody + 'static>,
) -> Result<ServiceResponse<actix_web::body::BoxBody>, actix_web::Error> {
    let mut response = next.call(request).await?.map_into_boxed_body();
    let headers = response.headers_mut();
    if !headers.contains_key(CONTENT_SECURITY_POLICY) {
        headers.insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static(DEFAULT_CSP));
        headers.insert(FRAME_OPTIONS, HeaderValue::from_static("DENY"));
    }
    if !headers.contains_key(CACHE_CONTROL) {
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    }
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("same-origin"));
    headers.insert(HeaderName::from_static("x-content-type-options"), HeaderValue::from_static("nosniff"));
    Ok(response)
}

async fn start_page(context: PageContext) -> HttpResponse {
    let role = context.caller.role();
    let detail = format!(
        "Your role, {role}, can use no page of the console. Sign in with a token of a person's role."
    );
    match layout::start_path(&context) {
        Some(path) => layout::redirect_to(&path),
        None => layout::error_page(&context, StatusCode::FORBIDDEN, &detail),
    }
}

async fn no_such_page(context: PageContext) -> HttpResponse {
    layout::error_page(
        &context,
        StatusCode::NOT_FOUND,
        "There is no page at this address. It may be mistyped.",
    )
}
