//! Shows the [`Tour`] and the pages of a program that embeds the node. Without one, these sections are empty.

use crate::api_client::ApiError;
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::ui::{self, Tone};
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_runtime::embedding::{NoteRow, NoteTable, PageNote, Resource, Tour, TourStop};
use node_web::access::rights::Right;

/// `GET /console/demo/{name}`
pub async fn embedded_page(context: PageContext, name: web::Path<String>) -> Result<HttpResponse, ApiError> {
    context.require(Right::SeeCustomer)?;
    let query = context.query();
    let pages = context.core.embedding.pages();

    Ok(match pages.and_then(|pages| pages.get(&name, &|parameter| query.text(parameter).to_owned())) {
        Some(Resource::Page { title, html }) => {
            context.page(title, MenuItem::Home, &Html::from_already_escaped(html.to_owned()))
        }
        Some(Resource::File { content_type, body }) => {
            HttpResponse::Ok().content_type(content_type).body(body)
        }
        None => crate::no_such_page(context).await,
    })
}

/// The list of stops, for Home.
pub fn overview(context: &PageContext) -> Html {
    let tour = context.core.embedding.tour();
    if tour.stops.is_empty() {
        return html! {};
    }

    let stops = html! {
        ol #tour.tour {
            @for stop in &tour.stops { li { a href=(stop.link) { (stop.title) } p.note { (stop.text) } } }
        }
    };
    ui::card("Take the tour", stops)
}

/// What the tour has to say about the requested page.
pub fn page_guide(context: &PageContext) -> Html {
    let tour = context.core.embedding.tour();
    let notes = tour.notes.iter().filter(|note| note.path == context.request.path());

    html! {
        (current_stop(context, &tour))
        @for page_note in notes { (note(page_note)) }
    }
}

fn current_stop(context: &PageContext, tour: &Tour) -> Html {
    let requested = context.request.uri().path_and_query().map(|target| target.as_str());
    // A form of the stop's page is sent without its query.
    let is_form = context.request.method() == Method::POST;
    let is_current = |stop: &TourStop| {
        stop.link.split('#').next() == requested
            || is_form && stop.link.split('?').next() == Some(context.request.path())
    };
    let Some(index) = tour.stops.iter().position(is_current) else { return html! {} };
    let stop = &tour.stops[index];

    html! {
        aside.notice.info.tour-stop aria-label="Tour" {
            div { strong { "Tour, " (index + 1) " of " (tour.stops.len()) ": " (stop.title) ". " } (stop.text) }
            @if let Some(next) = tour.stops.get(index + 1) { (ui::link_button(&next.link, "Next stop", "small")) }
            @else { (ui::link_button(&MenuItem::Home.path(), "Back to Home", "small")) }
        }
    }
}

fn note(note: &PageNote) -> Html {
    ui::card(&note.title, html! { p { (note.text) } @for note_table in &note.tables { (table(note_table)) } })
}

fn table(table: &NoteTable) -> Html {
    html! {
        div.scroll.note-table tabindex="0" { table {
            thead { tr { @for (index, column) in table.columns.iter().enumerate() { th.number[index > 0] scope="col" { (column) } } } }
            tbody { @for note_row in &table.rows { (row(note_row)) } }
        } }
    }
}

fn row(row: &NoteRow) -> Html {
    let Some((name, figures)) = row.cells.split_first() else { return html! {} };

    html! {
        tr {
            td {
                @if let Some(link) = &row.link { a href=(link) { (name) } } @else { (name) }
                @if let Some(warning) = &row.warning { " " (ui::badge(warning, Tone::Bad)) }
            }
            @for figure in figures { td.number { (figure) } }
        }
    }
}
