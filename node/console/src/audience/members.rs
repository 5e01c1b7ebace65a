//! The members of a list audience: page by page, or all of them as a file.

use super::{path, title};
use crate::api_client::ApiError;
use crate::customer;
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::ui::{self, Header};
use actix_web::http::header::CONTENT_DISPOSITION;
use actix_web::{HttpResponse, web};
use bytes::Bytes;
use futures_util::stream::{self, StreamExt};
use maud::html;
use node_api::audience::AudienceMembersPage;
use node_api::scan::EngagedQuery;
use node_api::url::encode;
use node_tables::cells::csv_line;
use node_web::access::rights::Right;
use serde_json::json;
use std::time::Duration;
use tokio::time::Instant;

/// A page stops scanning once it has this many members, or after this time.
const ENOUGH_MEMBERS: usize = 100;
const SCAN_MAX: Duration = Duration::from_secs(2);

/// `GET /console/audiences/id/{id}/members[?cursor=CURSOR]`
pub(super) async fn show(context: PageContext, id: web::Path<String>) -> Result<HttpResponse, ApiError> {
    let started = Instant::now();
    let mut cursor = context.query().raw("cursor");
    let mut members = Vec::new();
    loop {
        let page = read(&context, &id, cursor).await?;
        members.extend(page.customers);
        cursor = page.next_cursor;
        if cursor.is_none() || members.len() >= ENOUGH_MEMBERS || started.elapsed() > SCAN_MAX {
            break;
        }
    }
    members.sort_unstable();
    let list = html! {
        @if members.is_empty() { p.quiet { "None of the customers read for this page is a member." } }
        ul.chips { @for member in &members { li.chip {
            @if context.may(Right::SeeCustomer) { a href=(customer::path(member)) { bdi { (member) } } }
            @else { bdi { (member) } }
        } } }
        @if let Some(cursor) = &cursor { div.actions { (ui::link_button(&format!("?cursor={}", encode(cursor)), "Next", "")) } }
    };
    let download = html! { a.button download href={ (path(&id)) "/members.csv" } { "Download all as CSV" } };
    let header = Header::new("Members").back(&title(&context, &id), &path(&id)).actions(download);
    Ok(context.page("Members", MenuItem::Audiences, &html! { (header) (ui::card("", list)) }))
}

/// `GET /console/audiences/id/{id}/members.csv`. A page that fails aborts the download, so a saved file is complete.
pub(super) async fn download(context: PageContext, id: web::Path<String>) -> Result<HttpResponse, ApiError> {
    let first = read(&context, &id, None).await?;
    let disposition = format!("attachment; filename=\"{}.csv\"", encode(&id));
    let start = Bytes::from("customer\r\n".to_owned() + &lines(&first));
    let rest = stream::try_unfold((context, id, first.next_cursor), |(context, id, cursor)| async move {
        if cursor.is_none() {
            return Ok::<_, String>(None);
        }
        let page = read(&context, &id, cursor).await.map_err(|error| error.to_string())?;
        Ok(Some((Bytes::from(lines(&page)), (context, id, page.next_cursor))))
    });
    Ok(HttpResponse::Ok()
        .content_type("text/csv; charset=utf-8")
        .insert_header((CONTENT_DISPOSITION, disposition))
        .streaming(stream::iter([Ok(start)]).chain(rest)))
}

async fn read(
    context: &PageContext,
    id: &str,
    cursor: Option<String>,
) -> Result<AudienceMembersPage, ApiError> {
    let query = EngagedQuery { limit: Some(1_000), cursor };
    context.api.query(&format!("/v1/audiences/{}/members", encode(id)), &query).await
}

fn lines(page: &AudienceMembersPage) -> String {
    page.customers.iter().map(|id| csv_line(&json!([id])) + "\r\n").collect()
}
