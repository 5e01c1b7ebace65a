//! Helps to declare an indicator: suggests its value, and gives it `since` if the review finds that its events already flow.

use crate::api_client::ApiError;
use crate::form::Form;
use crate::page_context::PageContext;
use crate::playbook::change::{self, Change};
use crate::playbook::{active_playbook, working_draft};
use node_api::playbook_edit::{EditAnswer, ItemEdit, PlaybookEdit};
use node_api::uses::INDICATOR_INCOMPLETE;
use playbook::base::day::Day;
use serde_json::Value as Json;

/// The formulas that an update of the event in this view usually takes, with their labels.
pub(super) fn event_values(view: &Json) -> Vec<(String, String)> {
    let fields = view["fields"]
        .as_object()
        .into_iter()
        .flat_map(|by_type| by_type.values())
        .flat_map(super::view::entries);
    let fields = fields.filter_map(Json::as_str).map(|field| field.trim_end_matches('?'));
    let times = [
        ("event.time", "Its time"),
        ("hour(event.time)", "Its hour"),
        ("weekday(event.time)", "Its day of the week"),
    ];
    fields
        .map(|field| (format!("data.{field}"), format!("Its field {field}")))
        .chain(times.map(|(formula, label)| (formula.to_owned(), label.to_owned())))
        .collect()
}

/// Adds `since` to each such tag. A change that does not compile is left for its submission to report.
pub(in crate::playbook) async fn add_since(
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
            if !working_draft::touches(&change.edits, "tags", &breakage.id) {
                let tag = change::item(context, Some(form), "tags", &breakage.id).await?;
                change.edits.push(ItemEdit::replace("tags", &breakage.id, tag));
            }
            let edits =
                change.edits.iter_mut().filter(|edit| edit.section == "tags" && edit.id == *breakage.id);
            edits
                .filter_map(|edit| edit.item.as_mut())
                .for_each(|tag| tag["since"] = tomorrow.to_string().into());
        }
    }
    Ok(())
}
