//! The layout of every page: the document, the side menu, and error displays.

use crate::api_client::ApiError;
use crate::formatting::{capitalize, with_code_spans};
use crate::page_context::PageContext;
use crate::playbook::working_draft;
use crate::ui::{self, Tone};
use crate::{assets, banner, search, tour};
use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{CONTENT_TYPE, HeaderValue, LOCATION};
use maud::{DOCTYPE, Html, html};
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;

/// The menu item that a page belongs to. The variant's name is its label and, in lower case, its path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MenuItem {
    Home,
    Campaigns,
    Offers,
    Journeys,
    Audiences,
    Experiments,
    Reports,
    Customers,
    Drafts,
    Settings,
    Operations,
    NoItem,
}

/// Each menu item, with the rights of which the user needs at least one, and its icon as an SVG path on a 20x20 grid.
#[rustfmt::skip]
const MENU: [(MenuItem, &[Right], &str); 11] = [
    (MenuItem::Home, &[Right::Report], "M3 9l7-6 7 6v8h-5v-5H8v5H3z"),
    (MenuItem::Campaigns, &[Right::Report], "M17 3L3 8.5l6 2.5 2.5 6zM9 11l3.5-3.5"),
    (MenuItem::Offers, &[Right::SeePlaybooks, Right::Propose], "M3 3h6.5l8 8-6.5 6.5-8-8zM6.5 6.5h.1"),
    (MenuItem::Journeys, &[Right::SeePlaybooks], "M8 2.5h4v4H8zM3 13.5h4v4H3zM13 13.5h4v4h-4zM10 6.5V10M5 13.5V10h10v3.5"),
    (MenuItem::Audiences, &[Right::Count], "M5 6.5a2.5 2.5 0 105 0 2.5 2.5 0 10-5 0M2 16.5c0-6 11-6 11 0M13 4c3 .5 3 4.5 0 5M15 12c2 .6 3 2 3 4.5"),
    (MenuItem::Experiments, &[Right::Report], "M7 3h6M8 3v5l-4.5 9h13L12 8V3M6 13h8"),
    (MenuItem::Reports, &[Right::Report], "M3 3v14h14M7 14v-4M11 14V6M15 14V9"),
    (MenuItem::Customers, &[Right::SeeCustomer], "M7 6a3 3 0 106 0 3 3 0 10-6 0M4 17c0-7 12-7 12 0"),
    (MenuItem::Drafts, &[Right::Draft], "M3 17l1-4L14 3l3 3L7 16zM12 5l3 3"),
    (MenuItem::Settings, &[Right::SeePlaybooks], "M3 6h8M15 6h2M3 14h2M9 14h8M11 6a2 2 0 104 0 2 2 0 10-4 0M5 14a2 2 0 104 0 2 2 0 10-4 0"),
    (MenuItem::Operations, &[Right::Hold, Right::Metrics], "M2 10h4l2.5-6 3 12 2.5-6h4"),
];

impl MenuItem {
    pub fn path(self) -> String {
        format!("{CONSOLE_PREFIX}/{self:?}").to_lowercase()
    }
}

fn menu(context: &PageContext) -> impl Iterator<Item = (MenuItem, &'static str)> {
    let usable = MENU.into_iter().filter(|(_, rights, _)| rights.iter().any(|right| context.may(*right)));
    usable.map(|(item, _, icon)| (item, icon))
}

/// The item in the user's menu that contains the requested page.
pub fn current_menu_item(context: &PageContext) -> Option<MenuItem> {
    let path = format!("{}/", context.request.path());
    menu(context).map(|(item, _)| item).find(|item| path.starts_with(&format!("{}/", item.path())))
}

/// The user's start page; `None` if the role can use no page.
pub fn start_path(context: &PageContext) -> Option<String> {
    let item = match (context.may(Right::Count), context.may(Right::Operate), context.may(Right::SeeCustomer))
    {
        (false, true, _) => MenuItem::Operations,
        (false, _, true) => MenuItem::Customers,
        _ => menu(context).next()?.0,
    };
    Some(item.path())
}

/// Renders a whole page. The menu is omitted in embedded pages and for users who have not signed in.
pub fn page(context: &PageContext, title: &str, current: MenuItem, body: &Html) -> Html {
    let is_embedded = context.request.path().starts_with("/console/frame/");
    let is_signing_in = context.request.path().starts_with("/console/sign-in");
    let banner = banner::section(context);
    if is_embedded || is_signing_in || matches!(context.caller, Caller::Unauthenticated) {
        return document(title, &assets::links(), false, &banner, body);
    }
    let frame = html! {
        a.skip href="#text" { "Skip to content" }
        header.top { (brand()) button popovertarget="side" { "Menu" } }
        nav #side.side popover aria-label="Main" {
            (brand())
            (search::field(context))
            @for (item, icon) in menu(context) {
                a.item href=(item.path()) aria-current=[(item == current).then_some("page")] {
                    svg viewBox="0 0 20 20" aria-hidden="true" { path d=(icon) {} }
                    (format!("{item:?}"))
                }
            }
            @if let Caller::Authenticated(token) = &context.caller {
                div.who {
                    div { strong { bdi { (token.stored.name) } } span { (capitalize(&token.stored.role.replace(':', " "))) } }
                    (context.button(&format!("{CONSOLE_PREFIX}/sign-out"), "Sign out", "quiet small", &[]))
                }
            }
        }
        (banner)
    };
    document(
        title,
        &assets::links(),
        true,
        &frame,
        &html! { (working_draft::banner(context)) (tour::page_guide(context)) (body) },
    )
}

/// The product's name and logo.
pub fn brand() -> Html {
    html! { a.brand href=(CONSOLE_PREFIX) { img src=(assets::url("icon.svg")) alt="" width="26" height="26"; "Rapport" } }
}

pub fn document(title: &str, assets: &Html, has_menu: bool, frame: &Html, body: &Html) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (title) " · Rapport" }
                (assets)
            }
            body.framed[has_menu] { (frame) main #text tabindex="-1" { (body) } }
        }
    }
}

/// Wraps a page in an HTML response.
pub fn response(page: &Html) -> HttpResponse {
    HttpResponse::Ok()
        .insert_header((CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8")))
        .body(page.clone().into_string())
}

/// A 303 redirect.
pub fn redirect_to(path: &str) -> HttpResponse {
    HttpResponse::SeeOther().insert_header((LOCATION, path)).finish()
}

/// The notice that replaces a section whose API call failed.
pub fn error_notice(subject: &str, error: &ApiError) -> Html {
    if error.is_forbidden() {
        return html! { p.quiet { (subject) " can't be shown: your role may not see it." } };
    }
    ui::notice(Tone::Bad, html! { strong { (subject) " can't be shown now. " } (capitalize(error.detail())) })
}

/// The page for a request that failed as a whole.
pub fn error_page(context: &PageContext, status: StatusCode, detail: &str) -> HttpResponse {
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
            p { (with_code_spans(&capitalize(detail))) }
            div.actions { button.js-only type="button" data-back { "Go back" } (ui::link_button(CONSOLE_PREFIX, "Start page", "")) }
        }
    };
    let mut response = context.page(title, MenuItem::NoItem, &body);
    *response.status_mut() = status;
    response
}
