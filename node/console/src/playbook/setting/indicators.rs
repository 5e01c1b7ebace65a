//! Gives a new indicator its `since`, if the review finds that its events already flow.

use crate::api_client::ApiError;
use crate::form::Form;
use crate::page_context::PageContext;
use crate::playbook::change::{self, Change};
use crate::playbook::{active_playbook, working_draft};
use node_api::playbook_edit::{EditAnswer, ItemEdit, PlaybookEdit};
use node_api::uses::INDICATOR_INCOMPLETE;
use playbook::base::day::Day;

/// Adds an edit of each such tag. A change that does not compile is left for its submission to report.
pub(super) async fn add_since(
    context: &PageContext,
    form: &Form,
    change: &mut Change,
) -> Result<(), ApiError> {
    let edits = working_draft::with_edits(context, &change.edits);
    let edit = PlaybookEdit { edits, began_from: None, summary: None, activate: false, accept_breaks: false };
    let checked: EditAnswer = match context.api.post("/v1/playbooks/edits/check", &edit).await {
        Err(error) if error.status.is_client_error() => return Ok(()),
        result => result?,
    };

    let playbook = active_playbook(context)?;
    let tomorrow = Day::from_timestamp((context.core.clock)(), &playbook.tenant.zone).plus(1);
    for breakage in checked.playbook.breaks.iter().filter(|breakage| breakage.code == INDICATOR_INCOMPLETE) {
        // A changed indicator needs a new tag, which the review says.
        if playbook.tag(&breakage.id).is_none_or(|tag| tag.derived.is_none() && !tag.is_accumulated) {
            let mut tag = change::item(context, Some(form), "tags", &breakage.id).await?;
            tag["since"] = tomorrow.to_string().into();
            change.edits.push(ItemEdit::replace("tags", &breakage.id, tag));
        }
    }
    Ok(())
}
