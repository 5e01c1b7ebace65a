//! The agent's pages: customer search, best offers, contact history and upcoming contacts.
//!
//! Opening a page is a dry run: nothing counts as presented until the agent records a response (`actions`).

mod search;
mod offers;
mod pauses;
mod ranking;
mod channels;
mod plans;
mod predictions;
mod why_not;
mod history;
mod status;
mod profile;
mod attributes;
mod privacy;
pub mod identifiers;
mod actions;
mod call;

use crate::api_client::ApiError;
use crate::formatting::{capitalize, id_label};
use crate::layout::{MenuItem, error_notice};
use crate::page_context::PageContext;
use crate::ui::{self, Header, Tone};
use actix_web::http::header::{CONTENT_SECURITY_POLICY, HeaderValue};
use actix_web::{HttpResponse, web};
use futures_util::future::join4;
use maud::{Html, html};
use node_api::customer::CustomerAnswer;
use node_api::dry_run::LookQuestion;
use node_api::explanation::ExplanationAnswer;
use node_api::history::{DecisionsPage, PageQuery};
use node_api::identity::MatchesAnswer;
use node_api::url::{customer_path, encode};
use node_web::page_session::CONSOLE_PREFIX;
use playbook::Name;

/// The channel of agent conversations.
const DESK: &str = "desk";

pub fn configure(pages: &mut web::ServiceConfig) {
    pages
        .route("/customers", web::get().to(search::page))
        .route("/customers/{id:[^/]*}/data", web::get().to(privacy::download));
    for path in ["/customers/{id:[^/]*}", "/frame/{id:[^/]*}"] {
        pages.route(path, web::get().to(show)).route(path, web::post().to(handle_post));
    }
}

/// The address of a customer's page.
pub fn path(id: &str) -> String {
    format!("{CONSOLE_PREFIX}/customers/{}", encode(id))
}

/// The ids of the customers that an id, a phone number or an e-mail address may mean.
pub async fn matches(context: &PageContext, search: &str) -> Result<Vec<String>, ApiError> {
    Ok(context.api.get::<MatchesAnswer>(&customer_path(search, "/matches")).await?.customers)
}

async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    let response = match search::resolve(&context).await? {
        Ok(customer) => render(&context, &customer, None).await?,
        Err(other_page) => other_page,
    };
    Ok(allow_framing(&context, response))
}

async fn handle_post(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    let response = match search::resolve(&context).await? {
        Err(other_page) => other_page,
        Ok(customer) => match actions::perform(&context, &form, &customer).await {
            Ok(response) => response,
            Err(error) => render(&context, &customer, Some(&error)).await?,
        },
    };
    Ok(allow_framing(&context, response))
}

/// The customer's API path. It uses the id in the page's URL, because an alias also identifies the line that the call is about.
fn api_path(context: &PageContext, rest: &str) -> Result<String, ApiError> {
    Ok(customer_path(context.customer_id()?.as_str(), rest))
}

fn look_at_desk(context: &PageContext) -> LookQuestion {
    LookQuestion {
        channel: DESK.into(),
        context: call::decision_context(context),
        explore: Some(false),
        ..LookQuestion::default()
    }
}

async fn render(
    context: &PageContext,
    customer: &CustomerAnswer,
    failure: Option<&ApiError>,
) -> Result<HttpResponse, ApiError> {
    let dry_run_path = api_path(context, "/looks")?;
    let decisions_path = api_path(context, "/decisions")?;
    // Unless one offer is named, the API explains all of them.
    let offer =
        context.formatter.playbook().and_then(|playbook| Some(Name::clone(&playbook.offers.first()?.id)));
    let offer = if ranking::is_open(context) { None } else { offer };
    let request = LookQuestion { offer, ..look_at_desk(context) };
    let newest = PageQuery { limit: Some(20), ..PageQuery::default() };
    let (preview, decisions, consents, data) = join4(
        context.api.post::<ExplanationAnswer>(&dry_run_path, &request),
        context.api.query::<DecisionsPage>(&decisions_path, &newest),
        privacy::consents(context, customer),
        privacy::personal_data(context, customer),
    )
    .await;
    let decisions = decisions.map(|page| page.decisions).unwrap_or_default();
    let title = display_name(customer);
    let history = Box::pin(history::section(context, customer, &decisions)).await;
    let why_not = Box::pin(why_not::section(context, &dry_run_path)).await;
    let whole_decision = Box::pin(ranking::section(context, preview.as_ref().ok(), decisions.first())).await;
    let by_channel = Box::pin(channels::section(context)).await;
    let plans = Box::pin(plans::section(context)).await;
    let best_offers = match &preview {
        Ok(preview) => {
            let pauses = Box::pin(pauses::list(context, &dry_run_path, preview)).await;
            offers::section(context, preview, customer, &pauses)
        }
        Err(error) => ui::card("Best offer", error_notice("The best offer", error)),
    };
    let body = html! {
        (header(context, customer, &title))
        @if let Some(error) = failure {
            (ui::notice(Tone::Bad, html! { strong { "This was not done. " } (capitalize(error.detail())) }))
        }
        (profile::summary(context, customer))
        (call::buttons(context))
        (whole_decision)
        (by_channel)
        div.columns {
            div {
                (best_offers)
                (why_not)
                (history)
                div.halves { (status::upcoming(context, customer, preview.as_ref().ok())) (profile::products_and_orders(context, customer)) }
            }
            div {
                (plans)
                (predictions::card(context, customer))
                @if let Ok(preview) = &preview { (attributes::telling(context, customer, preview)) }
                (consents) (status::overrides(context, customer)) (status::caps(&context.formatter, customer))
                (identifiers::card(context, customer)) (data)
            }
        }
        (attributes::all(context, customer))
    };
    let mut response = context.page(&title, MenuItem::Customers, &body);
    if let Some(error) = failure {
        *response.status_mut() = error.status;
    }
    Ok(response)
}

fn is_framed(context: &PageContext) -> bool {
    context.request.path().starts_with(&format!("{CONSOLE_PREFIX}/frame/"))
}

/// Allows the sites in `web_origins` to embed the page in a frame.
fn allow_framing(context: &PageContext, mut response: HttpResponse) -> HttpResponse {
    let sites = context.core.options.web_origins.replace(',', " ");
    let policy =
        super::DEFAULT_CSP.replace("frame-ancestors 'none'", &format!("frame-ancestors 'self' {sites}"));
    if let Some(policy) = HeaderValue::from_str(policy.trim()).ok().filter(|_| is_framed(context)) {
        response.headers_mut().insert(CONTENT_SECURITY_POLICY, policy);
    }
    response
}

/// The name in the tags, or else the id.
fn display_name(customer: &CustomerAnswer) -> String {
    let parts = ["first_name", "last_name", "name"].iter();
    let parts = parts.filter_map(|tag| customer.tags.get(*tag)?.value.as_str());
    let name = parts.collect::<Vec<_>>().join(" ");
    if name.trim().is_empty() { customer.customer.clone() } else { name }
}

fn header(context: &PageContext, customer: &CustomerAnswer, title: &str) -> Header {
    let stage = customer.tags.get("life_stage").and_then(|tag| tag.value.as_str());
    let badge = |stage: &str| {
        let is_at_risk = ["at_risk", "leaving", "left"].contains(&stage);
        ui::badge(&id_label(stage), if is_at_risk { Tone::Warn } else { Tone::Neutral })
    };
    let ids: Html = html! {
        "ID " bdi { (customer.customer) } @for alias in &customer.aliases { " · " bdi { (alias) } }
    };
    let header = Header::new(title).badge(stage.map(badge).unwrap_or_default()).description(ids);
    if is_framed(context) {
        header
    } else {
        header
            .back("Find another customer", &MenuItem::Customers.path())
            .actions(html! { (channels::link(context)) (ranking::link(context)) })
    }
}
