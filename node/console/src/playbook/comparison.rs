//! The differences between two stored versions, as a page's section and as a patch.

use super::review;
use super::versions::short_id;
use crate::api_client::ApiError;
use crate::formatting::id_label;
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::ui;
use actix_web::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::playbook::{ChangesAnswer, ChangesQuery};
use node_api::playbook_edit::{EDITS_MAX, ItemChange};
use node_api::url::{encode, with_query};
use node_web::page_session::CONSOLE_PREFIX;

pub(super) struct Comparison(Result<ChangesAnswer, ApiError>);

impl Comparison {
    pub(super) async fn load(context: &PageContext, from: Option<String>, to: &str) -> Comparison {
        Comparison(
            context.api.query(&format!("/v1/playbooks/{}/changes", encode(to)), &ChangesQuery { from }).await,
        )
    }

    pub(super) fn items(&self) -> &[ItemChange] {
        self.0.as_ref().map_or(&[], |changes| &changes.items)
    }

    pub(super) fn patch_menu(&self) -> Html {
        let Some((changes, _)) = self.0.as_ref().ok().zip(self.patch()) else { return html! {} };
        let path = format!("{CONSOLE_PREFIX}/settings/versions/id/{}/patch", encode(&changes.id));
        let href = with_query(&path, &ChangesQuery { from: Some(changes.from.clone()) });
        ui::menu("More", html! { a href=(href) download { "Download patch" } })
    }

    /// `impact` follows the changes.
    pub(super) fn render(&self, context: &PageContext, heading: &str, impact: &Html) -> Html {
        let ChangesAnswer { changed, items, .. } = match &self.0 {
            Ok(changes) => changes,
            Err(error) => return html! { h2 { (heading) } (error_notice("The changes", error)) },
        };
        let has_items =
            |section: &&String| items.iter().any(|item| section.starts_with(&format!("{}:", item.section)));
        let others = Vec::from_iter(changed.iter().filter(|section| !has_items(section)));

        html! {
            h2 { (heading) }
            @if changed.is_empty() { (ui::card("", ui::empty("No differences", "", ""))) }
            @if items.len() > EDITS_MAX {
                p.quiet { "A long change is shown in part, with a table's largest price changes. Its patch has all of it." }
            }
            (review::changes(context, items))
            @if !others.is_empty() {
                (ui::card("Other changes", html! { ul { @for section in &others { li { (id_label(section)) } } } }))
            }
            (impact)
            @if let Some(patch) = self.patch() { (review::patch(patch)) }
        }
    }

    fn patch(&self) -> Option<&str> {
        self.0.as_ref().ok()?.patch.as_deref().filter(|patch| !patch.is_empty())
    }
}

/// `GET /console/settings/versions/id/{id}/patch`
pub(super) async fn download(context: PageContext, id: web::Path<String>) -> Result<HttpResponse, ApiError> {
    let query = context.request.query_string();
    let changes: ChangesAnswer =
        context.api.get(&format!("/v1/playbooks/{}/changes?{query}", encode(&id))).await?;
    Ok(patch_response(
        &format!("playbook-{}", short_id(&changes.id)),
        changes.patch.as_deref().unwrap_or_default(),
    ))
}

/// A patch as a download. `name` is made of letters, digits and dashes.
pub(super) fn patch_response(name: &str, patch: &str) -> HttpResponse {
    HttpResponse::Ok()
        .insert_header((CONTENT_TYPE, "text/x-patch; charset=utf-8"))
        .insert_header((CONTENT_DISPOSITION, format!("attachment; filename=\"{name}.patch\"")))
        .body(patch.to_owned())
}
