//! The editors' field for the size of an offer's or a journey's own control group.

use super::{change, inputs};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::numbers;
use crate::page_context::PageContext;
use engine::measurement::own_control::ControlGroup;
use maud::Html;
use node_api::playbook_edit::ItemEdit;
use playbook::Playbook;
use serde_json::json;

/// The size in percent.
pub(super) const FIELD: &str = "control";
/// The size that the form was opened with.
pub(super) const FIELD_BEFORE: &str = "control_before";

pub(super) fn prefill(group: ControlGroup<'_>, playbook: &Playbook, form: &mut Form) {
    let size =
        group.find(playbook).map(|holdout| numbers::to_input_value(f64::from(holdout.buckets) / 100.0));
    for name in [FIELD, FIELD_BEFORE] {
        form.set(name, size.as_deref().unwrap_or_default());
    }
}

pub(super) fn field(form: &Form, hint: &str) -> Html {
    form.field(FIELD, "Control group size").unit("%").placeholder("None").hint(hint).number()
}

/// The edit that the form asks for, if any. A resized group keeps its salt, and therefore its members.
pub(super) async fn edit(
    group: ControlGroup<'_>,
    context: &PageContext,
    playbook: &Playbook,
    form: &Form,
) -> Result<Option<ItemEdit>, ApiError> {
    let share = form.number(FIELD).unwrap_or_default();
    if !(0.0..100.0).contains(&share) {
        form.fail(FIELD, "Enter at least 0 and less than 100.");
    }
    let share_json = inputs::number(share / 100.0);
    Ok(match group.find(playbook) {
        Some(holdout) if share == 0.0 => Some(ItemEdit::remove("holdouts", &holdout.id)),
        Some(holdout) => {
            let mut item = change::item(context, Some(form), "holdouts", &holdout.id).await?;
            item["share"] = share_json;
            Some(ItemEdit::replace("holdouts", &holdout.id, item))
        }
        None if share == 0.0 => None,
        None => {
            let id = match group {
                ControlGroup::Offer(id) => format!("{id}-control"),
                ControlGroup::Journey(id) => format!("{id}-journey-control"),
            };
            let item = json!({"share": share_json, "salt": id, "match": group.rule()});
            Some(ItemEdit::create("holdouts", &id, item))
        }
    })
}

pub(super) fn is_changed(form: &Form) -> bool {
    form.text(FIELD) != form.text(FIELD_BEFORE)
}
