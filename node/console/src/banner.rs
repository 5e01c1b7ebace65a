//! The line at the top of every page: the configured text, and then that of a program that embeds the node.

use crate::page_context::PageContext;
use crate::ui;
use actix_web::HttpResponse;
use maud::{Html, html};
use node_web::page_session::CONSOLE_PREFIX;

/// How often a banner that shows progress is reloaded.
const REFRESH_S: u32 = 3;

pub fn section(context: &PageContext) -> Html {
    let contents = contents(context);
    let has_progress = context.core.embedding.banner().is_some_and(|banner| banner.progress.is_some());
    let source = (has_progress && context.is_signed_in()).then(|| format!("{CONSOLE_PREFIX}/banner"));

    html! {
        @if !ui::is_empty(&contents) {
            aside.banner aria-label="About this installation" data-load=[&source] data-ready[source.is_some()]
                data-every=[source.is_some().then_some(REFRESH_S)] { (contents) }
        }
    }
}

/// `GET /console/banner`: the contents of [`section`].
pub async fn fragment(context: PageContext) -> HttpResponse {
    context.respond(&contents(&context))
}

fn contents(context: &PageContext) -> Html {
    let options = &context.core.options;

    html! {
        @if let Some(text) = options.console_banner.as_deref().or(options.staging.then_some("Staging")) { (text) }
        @if let Some(banner) = context.core.embedding.banner() {
            " " (banner.text)
            @if let Some(share) = banner.progress { (ui::progress("Progress", share, 1.0)) }
        }
    }
}
