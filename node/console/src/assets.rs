//! The style sheet and the script of the pages. They are a part of the program, so they fit its pages.

use actix_web::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use actix_web::{HttpRequest, HttpResponse};
use node_web::page_session::PAGES;
use ring::digest::{SHA256, digest};
use std::sync::LazyLock;

/// A file that pages load.
pub struct Asset {
    name: &'static str,
    kind: &'static str,
    text: &'static str,
    version: LazyLock<String>,
}

const STYLE_TEXT: &str = include_str!("assets/console.css");
const SCRIPT_TEXT: &str = include_str!("assets/console.js");

/// How pages look.
pub static STYLE: Asset = Asset {
    name: "console.css",
    kind: "text/css; charset=utf-8",
    text: STYLE_TEXT,
    version: LazyLock::new(|| version_of(STYLE_TEXT)),
};
/// What is live on them. They can be read without.
pub static SCRIPT: Asset = Asset {
    name: "console.js",
    kind: "text/javascript; charset=utf-8",
    text: SCRIPT_TEXT,
    version: LazyLock::new(|| version_of(SCRIPT_TEXT)),
};

fn version_of(text: &str) -> String {
    hex::encode(&digest(&SHA256, text.as_bytes()).as_ref()[..6])
}

/// Where a browser finds a file. Another version has another address, so that each is loaded once.
#[must_use]
pub fn address(asset: &Asset) -> String {
    format!("{PAGES}/{}?v={}", asset.name, *asset.version)
}

/// `GET /console/console.css`, `GET /console/console.js`
pub async fn show(request: HttpRequest) -> HttpResponse {
    let asset = if request.path().ends_with(STYLE.name) { &STYLE } else { &SCRIPT };
    HttpResponse::Ok()
        .insert_header((CONTENT_TYPE, asset.kind))
        .insert_header((CACHE_CONTROL, "public, max-age=31536000, immutable"))
        .body(asset.text)
}
