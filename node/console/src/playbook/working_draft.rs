//! The draft that a browser is working in. Editors read its unpublished items and save into it; all other pages show what is published.

use super::drafts;
use crate::page_context::PageContext;
use crate::ui::{self, Tone};
use actix_web::dev::ServiceRequest;
use actix_web::{HttpMessage, HttpRequest, HttpResponse, web};
use maud::{Html, html};
use node_api::playbook_edit::ItemEdit;
use node_api::url::encode;
use node_playbooks::Playbooks;
use node_playbooks::publishing::named_drafts::Draft;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::page_session::cookie;
use node_web::{Core, request};
use playbook::Playbook;
use std::rc::Rc;
use std::sync::Arc;

const COOKIE: &str = "rapport_draft";

/// The draft's version, for the pick lists of editors.
struct EditedPlaybook(Arc<Playbook>);

/// Loads the draft for a request. A draft that no longer exists is ignored.
pub(crate) async fn load(request: &ServiceRequest) -> Option<()> {
    let id = request::percent_decoded(cookie(request.headers(), COOKIE)?)?;
    let path = request.path();
    let may_draft = request.extensions().get::<Caller>()?.has_right(Right::Draft);
    let core = request.app_data::<web::Data<Core>>().filter(|_| may_draft && !path.contains("/assets/"))?;
    let draft = core.state::<Playbooks>().draft(&id).await.ok()?;
    let is_editor =
        path.split('/').any(|segment| ["new", "edit", "rules", "strategy", "general"].contains(&segment));
    // Campaigns always run on the published playbook.
    if is_editor && !path.contains("/campaigns") {
        let playbook = core.state::<Playbooks>().with_catalogue(&draft.version).await.ok()?;
        request.extensions_mut().insert(EditedPlaybook(playbook));
    }
    request.extensions_mut().insert(Rc::new(draft));
    Some(())
}

/// On an editor's page, the playbook with the draft's changes.
pub(crate) fn playbook(request: &HttpRequest) -> Option<Arc<Playbook>> {
    Some(Arc::clone(&request.extensions().get::<EditedPlaybook>()?.0))
}

pub(crate) fn get(context: &PageContext) -> Option<Rc<Draft>> {
    context.request.extensions().get().cloned()
}

/// Sets the cookie that selects the working draft. An empty id clears it.
pub(super) fn set(context: &PageContext, id: &str, response: HttpResponse) -> HttpResponse {
    context.with_cookie(COOKIE, &encode(id), response)
}

/// Combines `edits` with the draft's edits of other items, on which they may depend.
pub(crate) fn with_edits(context: &PageContext, edits: &[ItemEdit]) -> Vec<ItemEdit> {
    let draft = get(context);
    let others =
        draft.iter().flat_map(|draft| &draft.edits).filter(|edit| !touches(edits, &edit.section, &edit.id));
    others.chain(edits).cloned().collect()
}

pub(super) fn touches(edits: &[ItemEdit], section: &str, id: &str) -> bool {
    edits.iter().any(|edit| edit.section == section && edit.id == id)
}

pub(crate) fn banner(context: &PageContext) -> Html {
    let Some(draft) = get(context) else { return html! {} };
    let path = drafts::path(&draft.id);
    let text = html! {
        div.row {
            span { "Your edits go into the draft " a href=(path) { bdi { (draft.name) } } ". Lists show what is published." }
            (context.button(&path, "Leave draft", "small", &[("do", "leave")]))
        }
    };
    ui::notice(Tone::Info, text)
}
