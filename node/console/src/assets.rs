//! The styles and scripts of the pages. They are compiled into the program; a development build reads them from its source tree at each
//! request, so that a change needs no rebuild.

use actix_web::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use actix_web::{HttpResponse, web};
use aws_lc_rs::digest::{Context, SHA256};
use maud::{Html, html};
use node_web::page_session::CONSOLE_PREFIX;
use std::sync::LazyLock;

macro_rules! files {
    ($($name:literal,)+) => { &[$(($name, include_str!(concat!("assets/", $name)))),+] };
}

/// Names and contents. Every page loads all of them, in this order.
#[rustfmt::skip]
const FILES: &[(&str, &str)] = files![
    "icon.svg",
    "console.css",
    "console.js",
    "pickers.css",
    "pickers.js",
    "customer.css",
    "campaigns.css",
    "rules.css",
    "rules.js",
    "offers.css",
    "composer.css",
    "composer.js",
    "devices.js",
    "journeys.css",
    "journeys.js",
    "reports.css",
];

/// The images in the messages of `rapport demo`, which must work offline.
const DEMO_IMAGES: &[(&str, &str)] = files!["demo-logo.svg", "demo-tv.svg", "demo-travel.svg",];

/// A content hash in each URL, so that browsers can cache the files indefinitely.
static VERSION: LazyLock<String> = LazyLock::new(|| {
    let mut hash = Context::new(&SHA256);
    FILES.iter().for_each(|(_, text)| hash.update(text.as_bytes()));
    hex::encode(&hash.finish().as_ref()[..6])
});

pub fn url(name: &str) -> String {
    format!("{CONSOLE_PREFIX}/assets/{name}?v={}", *VERSION)
}

/// The tags that load all assets, for a page's `<head>`.
pub fn links() -> Html {
    html! {
        @for (name, _) in FILES {
            @if name.ends_with(".js") { script type="module" src=(url(name)) {} }
            @else { link rel=(if name.ends_with(".css") { "stylesheet" } else { "icon" }) href=(url(name)); }
        }
    }
}

/// The styles of reports, for a page that can load nothing.
pub fn inline_styles() -> Html {
    let styles = FILES.iter().filter(|(name, _)| ["console.css", "reports.css"].contains(name));
    html! { @for (_, text) in styles { style { (Html::from_already_escaped_const(text)) } } }
}

/// `GET /console/assets/{name}`
pub async fn show(name: web::Path<String>) -> HttpResponse {
    let Some((name, text)) =
        FILES.iter().chain(DEMO_IMAGES).find(|(file_name, _)| *file_name == name.as_str())
    else {
        return HttpResponse::NotFound().finish();
    };
    let content_type = match name.rsplit('.').next() {
        Some("css") => "text/css; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        _ => "image/svg+xml",
    };
    let mut response = HttpResponse::Ok();
    response.insert_header((CONTENT_TYPE, content_type));
    #[cfg(debug_assertions)]
    if let Ok(text) = std::fs::read_to_string(format!("{}/src/assets/{name}", env!("CARGO_MANIFEST_DIR"))) {
        return response.body(text);
    }
    response.insert_header((CACHE_CONTROL, "public, max-age=31536000, immutable")).body(*text)
}
