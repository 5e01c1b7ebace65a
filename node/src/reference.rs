//! `/docs`: the API reference, which Swagger UI renders from `/openapi.json`.
//!
//! The page needs no token, since a browser sends none when it opens one. It asks for a token if the description needs one.

use actix_web::HttpResponse;
use actix_web::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, X_CONTENT_TYPE_OPTIONS};
use actix_web::web::{self, Bytes};
use node_web::feature::Feature;
use std::io::{Cursor, Read};
use std::sync::LazyLock;

pub(crate) const FEATURE: Feature = Feature { pages, public_prefix: Some("/docs"), ..Feature::NONE };

/// Swagger UI sets styles on elements, and draws its icons from data URLs.
const POLICY: &str =
    "default-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; frame-ancestors 'none'";
const SCRIPT: &str = "text/javascript; charset=utf-8";

static LIBRARY: LazyLock<Bytes> = LazyLock::new(|| unpack("/dist/swagger-ui-bundle.js"));
static STYLES: LazyLock<Bytes> = LazyLock::new(|| unpack("/dist/swagger-ui.css"));

fn pages(app: &mut web::ServiceConfig) {
    type Body = fn() -> Bytes;
    let files: [(&str, &str, Body); 4] = [
        ("/docs", "text/html; charset=utf-8", || include_str!("reference/index.html").into()),
        ("/docs/start.js", SCRIPT, || include_str!("reference/start.js").into()),
        ("/docs/swagger-ui.js", SCRIPT, || LIBRARY.clone()),
        ("/docs/swagger-ui.css", "text/css; charset=utf-8", || STYLES.clone()),
    ];
    for (path, content_type, body) in files {
        let serve = move || async move {
            HttpResponse::Ok()
                .content_type(content_type)
                .insert_header((CONTENT_SECURITY_POLICY, POLICY))
                .insert_header((X_CONTENT_TYPE_OPTIONS, "nosniff"))
                .insert_header((CACHE_CONTROL, "max-age=3600"))
                .body(body())
        };
        app.route(path, web::get().to(serve));
    }
}

fn unpack(suffix: &str) -> Bytes {
    let mut archive = zip::ZipArchive::new(Cursor::new(utoipa_swagger_ui_vendored::SWAGGER_UI_VENDORED))
        .expect("the crate holds a ZIP archive");
    let mut bytes = Vec::new();
    for index in 0..archive.len() {
        let mut file = archive.by_index(index).expect("the archive is intact");
        if file.name_raw().ends_with(suffix.as_bytes()) {
            file.read_to_end(&mut bytes).expect("the archive is intact");
            break;
        }
    }
    bytes.into()
}
