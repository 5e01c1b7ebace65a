//! What all pages have in common: the head, the way to the others, and how a refusal looks.

use crate::assets::{SCRIPT, STYLE, address};
use crate::own_api::ApiRefusal;
use crate::visit::Visit;
use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{CONTENT_TYPE, HeaderValue, LOCATION};
use maud::{DOCTYPE, Markup, html};
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::page_session::PAGES;

/// Which of the pages one belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// One customer.
    Customer,
    /// What an operator sees first.
    Tonight,
    /// What has just come in.
    Events,
    /// Who is meant, and how many they are.
    Audience,
    /// What is offered, when and how.
    Playbook,
    /// What was gained.
    Results,
    /// None of them.
    Nowhere,
}

/// The pages in their order: their place, name and path, and what one must be allowed to do there.
const PLACES: &[(Place, &str, &str, Right)] = &[
    (Place::Customer, "Customer", "/customers", Right::SeeCustomer),
    (Place::Tonight, "Tonight", "/tonight", Right::Hold),
    (Place::Events, "Live events", "/events", Right::Metrics),
    (Place::Audience, "Audience", "/audience", Right::Count),
    (Place::Playbook, "Playbook", "/playbook", Right::SeePlaybooks),
    (Place::Results, "Results", "/results", Right::Report),
];

/// A whole page.
#[must_use]
pub fn page(visit: &Visit, title: &str, place: Place, text: &Markup) -> Markup {
    let places = PLACES.iter().filter(|(_, _, _, right)| visit.may(*right));
    let top = html! {
        header.top {
            a.brand href=(PAGES) { "Rapport" }
            nav aria-label="Pages" {
                @for (own, name, path, _) in places {
                    a href={ (PAGES) (path) } aria-current=[(*own == place).then_some("page")] { (name) }
                }
            }
            @if let Caller::Known(token) = &visit.caller {
                form.who method="post" action={ (PAGES) "/sign-out" } {
                    (visit.form_fields())
                    span title={ "Signed in as " (token.stored.role) } { (token.stored.name) }
                    button.quiet { "Sign out" }
                }
            }
        }
    };
    document(title, &top, text)
}

/// A page without the way to the others, for the frame of another tool.
#[must_use]
pub fn bare_page(title: &str, text: &Markup) -> Markup {
    document(title, &html! {}, text)
}

fn document(title: &str, top: &Markup, text: &Markup) -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (title) " · Rapport" }
                link rel="stylesheet" href=(address(&STYLE));
                script src=(address(&SCRIPT)) defer {}
            }
            body {
                a.skip href="#text" { "To the text" }
                (top)
                main #text tabindex="-1" { (text) }
            }
        }
    }
}

/// The answer that holds a page.
#[must_use]
pub fn response(page: &Markup) -> HttpResponse {
    HttpResponse::Ok()
        .insert_header((CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8")))
        .body(page.0.clone())
}

/// Has the browser open another page.
#[must_use]
pub fn lead_to(path: &str) -> HttpResponse {
    HttpResponse::SeeOther().insert_header((LOCATION, path)).finish()
}

/// What stands in the place of something that the API refused.
#[must_use]
pub fn refusal(what: &str, refusal: &ApiRefusal) -> Markup {
    html! {
        @if refusal.is_forbidden() {
            p.quiet { (what) " can't be shown: your role may not see it." }
        } @else {
            div.notice.bad role="alert" { strong { (what) " can't be shown now. " } span { (refusal.detail()) } }
        }
    }
}

/// The page for something that was refused as a whole.
#[must_use]
pub fn refused_page(refusal: &ApiRefusal) -> HttpResponse {
    let title = match refusal.status {
        StatusCode::FORBIDDEN => "You may not do this",
        StatusCode::NOT_FOUND => "This is not there",
        status if status.is_client_error() => "This can't be done",
        _ => "The node can't answer now",
    };
    let text = html! {
        h1 { (title) }
        p { (refusal.detail()) }
        p { a href=(PAGES) { "To the first page" } }
    };
    let mut response = response(&bare_page(title, &text));
    *response.status_mut() = refusal.status;
    response
}
