//! The frame around every page: the document, the side menu, and how a failure looks.

use crate::formatting::{marked, sentence};
use crate::own_api::ApiRefusal;
use crate::playbook::working_draft;
use crate::ui::{self, Tone};
use crate::visit::Visit;
use crate::{assets, search};
use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{CONTENT_TYPE, HeaderValue, LOCATION};
use maud::{DOCTYPE, Markup, html};
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;

/// The item of the menu that a page belongs to. Its name is its label, and in lower case its path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    Home,
    Campaigns,
    Offers,
    Journeys,
    Audiences,
    Experiments,
    Reports,
    Customers,
    Drafts,
    Approvals,
    Settings,
    Operations,
    Nowhere,
}

/// The menu: each item, the rights of which its reader needs one, and its icon as an SVG path on a grid of 20.
#[rustfmt::skip]
const MENU: [(Place, &[Right], &str); 12] = [
    (Place::Home, &[Right::Report], "M3 9l7-6 7 6v8h-5v-5H8v5H3z"),
    (Place::Campaigns, &[Right::Report], "M17 3L3 8.5l6 2.5 2.5 6zM9 11l3.5-3.5"),
    (Place::Offers, &[Right::SeePlaybooks, Right::Propose], "M3 3h6.5l8 8-6.5 6.5-8-8zM6.5 6.5h.1"),
    (Place::Journeys, &[Right::SeePlaybooks], "M8 2.5h4v4H8zM3 13.5h4v4H3zM13 13.5h4v4h-4zM10 6.5V10M5 13.5V10h10v3.5"),
    (Place::Audiences, &[Right::Count], "M5 6.5a2.5 2.5 0 105 0 2.5 2.5 0 10-5 0M2 16.5c0-6 11-6 11 0M13 4c3 .5 3 4.5 0 5M15 12c2 .6 3 2 3 4.5"),
    (Place::Experiments, &[Right::Report], "M7 3h6M8 3v5l-4.5 9h13L12 8V3M6 13h8"),
    (Place::Reports, &[Right::Report], "M3 3v14h14M7 14v-4M11 14V6M15 14V9"),
    (Place::Customers, &[Right::SeeCustomer], "M7 6a3 3 0 106 0 3 3 0 10-6 0M4 17c0-7 12-7 12 0"),
    (Place::Drafts, &[Right::Draft], "M3 17l1-4L14 3l3 3L7 16zM12 5l3 3"),
    (Place::Approvals, &[Right::Draft], "M3 10a7 7 0 1014 0 7 7 0 10-14 0M7 10l2 2.2 4-4.4"),
    (Place::Settings, &[Right::SeePlaybooks], "M3 6h8M15 6h2M3 14h2M9 14h8M11 6a2 2 0 104 0 2 2 0 10-4 0M5 14a2 2 0 104 0 2 2 0 10-4 0"),
    (Place::Operations, &[Right::Hold, Right::Metrics], "M2 10h4l2.5-6 3 12 2.5-6h4"),
];

impl Place {
    fn path(self) -> String {
        format!("{CONSOLE_PREFIX}/{self:?}").to_lowercase()
    }
}

fn menu(visit: &Visit) -> impl Iterator<Item = (Place, &'static str)> {
    let usable = MENU.into_iter().filter(|(_, rights, _)| rights.iter().any(|right| visit.may(*right)));
    usable.map(|(place, _, icon)| (place, icon))
}

/// The item of the reader's menu that the requested page is below.
pub fn place_of(visit: &Visit) -> Option<Place> {
    let path = format!("{}/", visit.request.path());
    menu(visit).map(|(place, _)| place).find(|place| path.starts_with(&format!("{}/", place.path())))
}

/// The path of the page where a reader's work begins; `None`: the role can use no page.
pub fn first_path(visit: &Visit) -> Option<String> {
    let place = match (visit.may(Right::Count), visit.may(Right::Operate), visit.may(Right::SeeCustomer)) {
        (false, true, _) => Place::Operations,
        (false, _, true) => Place::Customers,
        _ => menu(visit).next()?.0,
    };
    Some(place.path())
}

/// A whole page. It has no menu in another tool's frame, and for somebody who has not signed in.
pub fn page(visit: &Visit, title: &str, place: Place, body: &Markup) -> Markup {
    let is_embedded = visit.request.path().starts_with("/console/frame/");
    let is_signing_in = visit.request.path().starts_with("/console/sign-in");
    let banner = html! {
        @if let Some(text) = visit.core.options.console_banner.as_deref().or(visit.core.options.staging.then_some("Staging")) { aside.banner aria-label="About this installation" { (text) } }
    };
    if is_embedded || is_signing_in || matches!(visit.caller, Caller::Unauthenticated) {
        return document(title, false, &banner, body);
    }
    let frame = html! {
        a.skip href="#text" { "Skip to content" }
        header.top { (brand()) button popovertarget="side" { "Menu" } }
        nav #side.side popover aria-label="Main" {
            (brand())
            (search::field(visit))
            @for (own, icon) in menu(visit) {
                a.item href=(own.path()) aria-current=[(own == place).then_some("page")] {
                    svg viewBox="0 0 20 20" aria-hidden="true" { path d=(icon) {} }
                    (format!("{own:?}"))
                }
            }
            @if let Caller::Authenticated(token) = &visit.caller {
                div.who {
                    div { strong { bdi { (token.stored.name) } } span { (sentence(&token.stored.role.replace(':', " "))) } }
                    (visit.button(&format!("{CONSOLE_PREFIX}/sign-out"), "Sign out", "quiet small", &[]))
                }
            }
        }
        (banner)
    };
    document(title, true, &frame, &html! { (working_draft::banner(visit)) (body) })
}

/// The product's name with its mark.
pub fn brand() -> Markup {
    html! { a.brand href=(CONSOLE_PREFIX) { img src=(assets::url("icon.svg")) alt="" width="26" height="26"; "Rapport" } }
}

fn document(title: &str, has_menu: bool, frame: &Markup, body: &Markup) -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (title) " · Rapport" }
                (assets::links())
            }
            body.framed[has_menu] { (frame) main #text tabindex="-1" { (body) } }
        }
    }
}

/// The answer that holds a page.
pub fn response(page: &Markup) -> HttpResponse {
    HttpResponse::Ok()
        .insert_header((CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8")))
        .body(page.0.clone())
}

/// Has the browser open another page.
pub fn lead_to(path: &str) -> HttpResponse {
    HttpResponse::SeeOther().insert_header((LOCATION, path)).finish()
}

/// What stands in the place of a part that the API refused.
pub fn refusal(what: &str, refusal: &ApiRefusal) -> Markup {
    if refusal.is_forbidden() {
        return html! { p.quiet { (what) " can't be shown: your role may not see it." } };
    }
    ui::notice(Tone::Bad, html! { strong { (what) " can't be shown now. " } (sentence(refusal.detail())) })
}

/// The page for a request that failed as a whole.
pub fn error_page(visit: &Visit, status: StatusCode, detail: &str) -> HttpResponse {
    let title = match status {
        StatusCode::FORBIDDEN => "Not permitted",
        StatusCode::NOT_FOUND => "Not found",
        StatusCode::GONE => "This page has expired",
        status if status.is_client_error() => "That did not work",
        _ => "Temporarily unavailable",
    };
    let body = html! {
        section.card.dialog {
            p.quiet.small { "Error " (status.as_u16()) }
            h1 { (title) }
            p { (marked(&sentence(detail))) }
            div.actions { button.js-only type="button" data-back { "Go back" } (ui::link_button(CONSOLE_PREFIX, "Start page", "")) }
        }
    };
    let mut response = visit.page(title, Place::Nowhere, &body);
    *response.status_mut() = status;
    response
}
