//! The customer's page, for an agent who talks with them: what to offer and the words for it, what was said before, what comes next.
//!
//! Opening it only looks: nothing counts as shown until the agent answers for the customer (`answering`).

mod offers;
mod why_not;
mod past;
mod standing;
mod known;
mod answering;

use crate::layout::{Place, bare_page, lead_to, refusal};
use crate::own_api::ApiRefusal;
use crate::visit::Visit;
use actors::Name;
use node_api::customer::CustomerAnswer;
use node_api::explanation::ExplanationAnswer;
use node_api::history::{DecisionsPage, PageQuery};
use node_api::look::LookQuestion;
use node_api::url::{customer_path, encode};
use node_web::access::rights::Right;
use node_web::page_session::PAGES;
use node_web::request;

use actix_web::http::header::{CONTENT_SECURITY_POLICY, HeaderValue};
use actix_web::{HttpResponse, web};
use futures_util::future::join3;
use maud::{Markup, html};
use serde::Deserialize;

/// The channel through which an agent speaks.
const DESK: &str = "desk";

/// Registers the pages of one customer.
pub fn configure(pages: &mut web::ServiceConfig) {
    pages
        .route("/customers", web::get().to(find))
        .route("/customers/{id:[^/]*}", web::get().to(show))
        .route("/customers/{id:[^/]*}", web::post().to(answering::answer))
        .route("/frame/{id:[^/]*}", web::get().to(show_bare))
        .route("/frame/{id:[^/]*}", web::post().to(answering::answer));
}

/// Whom to look up.
#[derive(Debug, Deserialize)]
struct FindQuery {
    id: Option<String>,
}

/// What a customer's page is asked beside the customer.
#[derive(Debug, Default, Deserialize)]
struct CustomerQuery {
    /// An offer, in the reader's words, that was not among those shown.
    why_not: Option<String>,
    /// What has just been done.
    done: Option<String>,
}

async fn find(visit: Visit, query: web::Query<FindQuery>) -> HttpResponse {
    let id = query.id.as_deref().unwrap_or_default().trim();
    if !id.is_empty() {
        return lead_to(&format!("{PAGES}/customers/{}", encode(id)));
    }
    let text = html! {
        h1 { "Customer" }
        p { "See what to offer somebody, and what they were told before." }
        (search("", true))
    };
    visit.page("Customer", Place::Customer, &text)
}

fn search(id: &str, is_first: bool) -> Markup {
    html! {
        form.search action={ (PAGES) "/customers" } role="search" {
            label for="id" { "Customer's id, or another id of theirs" }
            div.row {
                input #id type="search" name="id" value=(id) required maxlength="128" autofocus[is_first] dir="auto";
                button { "Open" }
            }
        }
    }
}

async fn show(visit: Visit, query: web::Query<CustomerQuery>) -> Result<HttpResponse, ApiRefusal> {
    render(&visit, &query, None).await
}

async fn show_bare(visit: Visit, query: web::Query<CustomerQuery>) -> Result<HttpResponse, ApiRefusal> {
    render(&visit, &query, None).await
}

/// The customer's page, with what went wrong where something did.
async fn render(
    visit: &Visit,
    query: &CustomerQuery,
    wrong: Option<&ApiRefusal>,
) -> Result<HttpResponse, ApiRefusal> {
    let id = request::customer_id(&visit.request)?;
    let is_bare = visit.request.path().starts_with(&format!("{PAGES}/frame/"));
    let [path, decisions, looks] = ["", "/decisions", "/looks"].map(|rest| customer_path(id.as_str(), rest));
    let asked = why_not::ExplainedOffer::of(visit, query.why_not.as_deref());
    let question = LookQuestion {
        channel: DESK.into(),
        offer: asked.told_of().map(Name::from),
        ..LookQuestion::default()
    };
    let (customer, look, told) = join3(
        visit.api.get::<CustomerAnswer>(&path),
        visit.api.post::<ExplanationAnswer>(&looks, &question),
        visit.api.query::<DecisionsPage>(&decisions, &PageQuery { limit: Some(20), ..PageQuery::default() }),
    )
    .await;
    let customer = customer?;
    let told = told.map(|page| page.decisions).unwrap_or_default();
    let title = name(&customer);
    let text = html! {
        @if !is_bare { (search("", false)) }
        (head(visit, &customer, &title))
        (answering::said(query.done.as_deref()))
        @if let Some(wrong) = wrong {
            div.notice.bad role="alert" { strong { "This was not done. " } (wrong.detail()) }
        }
        div.columns {
            div {
                @match &look {
                    Ok(look) => {
                        (offers::now(visit, look, &customer))
                        (why_not::section(visit, &asked, look))
                    }
                    Err(why) => section.card { h2 { "What to offer" } (refusal("What to offer", why)) }
                }
                (past::section(visit, &customer, &told))
            }
            div {
                (standing::next(visit, &customer, look.as_ref().ok()))
                (standing::consents(visit, &customer))
                (standing::by_hand(visit, &customer))
                (standing::caps(&visit.teller, &customer))
                (known::owned(visit, &customer))
            }
        }
        (known::tags(visit, &customer))
    };
    match is_bare {
        false => Ok(visit.page(&title, Place::Customer, &text)),
        true => Ok(framed(visit, visit.answer(&bare_page(&title, &text)))),
    }
}

/// Lets the desk's own tool show a page in a frame, if its site is one of `web_origins`.
fn framed(visit: &Visit, mut response: HttpResponse) -> HttpResponse {
    let sites = visit.core.options.web_origins.replace(',', " ");
    let policy = super::POLICY.replace("frame-ancestors 'none'", &format!("frame-ancestors 'self' {sites}"));
    if let Ok(policy) = HeaderValue::from_str(policy.trim()) {
        response.headers_mut().insert(CONTENT_SECURITY_POLICY, policy);
    }
    response
}

/// The name that the tags tell, else the id.
fn name(customer: &CustomerAnswer) -> String {
    let parts = ["first_name", "last_name", "name"].iter();
    let parts = parts.filter_map(|tag| customer.tags.get(*tag)?.value.as_str());
    let name = parts.collect::<Vec<_>>().join(" ");
    if name.trim().is_empty() { customer.customer.clone() } else { name }
}

fn head(visit: &Visit, customer: &CustomerAnswer, title: &str) -> Markup {
    let id = &customer.customer;
    let stage = customer.tags.get("life_stage").and_then(|tag| tag.value.as_str());
    html! {
        header.customer {
            h1 { bdi { (title) } }
            p.quiet {
                @if title != id { span { "Id " bdi { (id) } } }
                @for other in &customer.aliases { " · also " bdi { (other) } }
                @if let Some(stage) = stage { " · " (crate::formatting::plain(stage)) }
            }
            @if customer.revision == 0 {
                div.notice { "Nothing is known of this customer yet. The id may be mistyped." }
            }
            @if !visit.may(Right::Respond) { p.quiet { "You can look, but not answer for the customer." } }
        }
    }
}
