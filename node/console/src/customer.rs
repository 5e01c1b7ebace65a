//! The agent's pages: find a caller, and see what to offer, what was said before and what comes next.
//!
//! Opening a page is a dry run: nothing counts as presented until the agent records a response (`answering`).

mod search;
mod offers;
mod why_not;
mod past;
mod standing;
mod known;
mod privacy;
mod answering;

use crate::formatting::{plain, sentence};
use crate::layout::{Place, refusal};
use crate::own_api::ApiRefusal;
use crate::ui::{self, Header, Tone};
use crate::visit::Visit;
use actix_web::http::header::{CONTENT_SECURITY_POLICY, HeaderValue};
use actix_web::{HttpResponse, web};
use futures_util::future::join4;
use maud::{Markup, html};
use node_api::customer::CustomerAnswer;
use node_api::dry_run::LookQuestion;
use node_api::explanation::ExplanationAnswer;
use node_api::history::{DecisionsPage, PageQuery};
use node_api::url::customer_path;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::Name;

/// The channel through which an agent speaks.
const DESK: &str = "desk";

pub fn configure(pages: &mut web::ServiceConfig) {
    pages
        .route("/customers", web::get().to(search::page))
        .route("/customers/{id:[^/]*}/data", web::get().to(privacy::download));
    for path in ["/customers/{id:[^/]*}", "/frame/{id:[^/]*}"] {
        pages.route(path, web::get().to(show)).route(path, web::post().to(answer));
    }
}

async fn show(visit: Visit) -> Result<HttpResponse, ApiRefusal> {
    let response = match search::resolve(&visit).await? {
        Ok(customer) => render(&visit, &customer, None).await?,
        Err(elsewhere) => elsewhere,
    };
    Ok(framed(&visit, response))
}

async fn answer(visit: Visit, payload: web::Payload) -> Result<HttpResponse, ApiRefusal> {
    let form = visit.read_form(payload).await?;
    let response = match search::resolve(&visit).await? {
        Err(elsewhere) => elsewhere,
        Ok(customer) => match answering::act(&visit, &form, &customer).await {
            Ok(response) => response,
            Err(why) => render(&visit, &customer, Some(&why)).await?,
        },
    };
    Ok(framed(&visit, response))
}

/// The customer's path in the API, by the id in the page's address: an alias also names the line that the call is about.
fn api_path(visit: &Visit, rest: &str) -> Result<String, ApiRefusal> {
    Ok(customer_path(visit.customer_id()?.as_str(), rest))
}

async fn render(
    visit: &Visit,
    customer: &CustomerAnswer,
    failure: Option<&ApiRefusal>,
) -> Result<HttpResponse, ApiRefusal> {
    let (looks, decisions) = (api_path(visit, "/looks")?, api_path(visit, "/decisions")?);
    // Unless one offer is named, the API explains all of them.
    let offer =
        visit.formatter.playbook().and_then(|playbook| Some(Name::clone(&playbook.offers.first()?.id)));
    let question = LookQuestion { channel: DESK.into(), offer, ..LookQuestion::default() };
    let newest = PageQuery { limit: Some(20), ..PageQuery::default() };
    let (look, decided, consents, data) = join4(
        visit.api.post::<ExplanationAnswer>(&looks, &question),
        visit.api.query::<DecisionsPage>(&decisions, &newest),
        privacy::consents(visit, customer),
        privacy::data(visit, customer),
    )
    .await;
    let (decided, title) = (decided.map(|page| page.decisions).unwrap_or_default(), name(customer));
    let history = Box::pin(past::section(visit, customer, &decided)).await;
    let why_not = Box::pin(why_not::section(visit, &looks)).await;
    let body = html! {
        (header(visit, customer, &title))
        @if let Some(why) = failure {
            (ui::notice(Tone::Bad, html! { strong { "This was not done. " } (sentence(why.detail())) }))
        }
        (known::summary(visit, customer))
        div.columns {
            div {
                @match &look {
                    Ok(look) => (offers::now(visit, look, customer)),
                    Err(why) => (ui::card("Best offer", refusal("The best offer", why))),
                }
                (why_not)
                (history)
                div.halves { (standing::next(visit, customer, look.as_ref().ok())) (known::owned(visit, customer)) }
            }
            div { (consents) (standing::overrides(visit, customer)) (standing::caps(&visit.formatter, customer)) (data) }
        }
        (known::tags(visit, customer))
    };
    let mut response = visit.page(&title, Place::Customers, &body);
    if let Some(why) = failure {
        *response.status_mut() = why.status;
    }
    Ok(response)
}

fn is_framed(visit: &Visit) -> bool {
    visit.request.path().starts_with(&format!("{CONSOLE_PREFIX}/frame/"))
}

/// Lets the desk's own tool show a page in a frame, if its site is one of `web_origins`.
fn framed(visit: &Visit, mut response: HttpResponse) -> HttpResponse {
    let sites = visit.core.options.web_origins.replace(',', " ");
    let policy = super::POLICY.replace("frame-ancestors 'none'", &format!("frame-ancestors 'self' {sites}"));
    if let Some(policy) = HeaderValue::from_str(policy.trim()).ok().filter(|_| is_framed(visit)) {
        response.headers_mut().insert(CONTENT_SECURITY_POLICY, policy);
    }
    response
}

/// The name in the tags, or else the id.
fn name(customer: &CustomerAnswer) -> String {
    let parts = ["first_name", "last_name", "name"].iter();
    let parts = parts.filter_map(|tag| customer.tags.get(*tag)?.value.as_str());
    let name = parts.collect::<Vec<_>>().join(" ");
    if name.trim().is_empty() { customer.customer.clone() } else { name }
}

fn header(visit: &Visit, customer: &CustomerAnswer, title: &str) -> Header {
    let stage = customer.tags.get("life_stage").and_then(|tag| tag.value.as_str());
    let badge = |stage: &str| {
        let is_at_risk = ["at_risk", "leaving", "left"].contains(&stage);
        ui::badge(&sentence(&plain(stage)), if is_at_risk { Tone::Warn } else { Tone::Neutral })
    };
    let ids: Markup = html! {
        "ID " bdi { (customer.customer) } @for other in &customer.aliases { " · " bdi { (other) } }
    };
    let header = Header::new(title).badge(stage.map(badge).unwrap_or_default()).about(ids);
    if is_framed(visit) {
        header
    } else {
        header.back("Find another customer", &format!("{CONSOLE_PREFIX}/customers"))
    }
}
