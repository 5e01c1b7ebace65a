//! Lists the references to a playbook item, and the items that a change would break.

use crate::api_client::ApiError;
use crate::formatting::{capitalize, id_label, pluralize};
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::playbook::{journey_path, offer_path};
use crate::ui::{self, Tone};
use crate::{audience, campaigns, results};
use maud::{Html, html};
use node_api::causes::by_cause;
use node_api::uses::{
    Breakage, DISTURBS_MODEL, ItemUses, LARGE_PRICE_CHANGE, NEW_PHASE, NO_OFFERS_LEFT, OFFER_STARTS,
    UsedSection, UsesAnswer, UsesQuery,
};

/// The maximum number of references listed for one item.
const SHOWN_MAX: usize = 20;

/// The uses of one item, or of all in a section.
pub(crate) async fn load(
    context: &PageContext,
    section: UsedSection,
    id: Option<&str>,
) -> Result<UsesAnswer, ApiError> {
    if context.formatter.playbook().is_none() {
        return Ok(UsesAnswer::default());
    }
    let query = UsesQuery { section: Some(section), id: id.map(str::to_owned) };
    context.api.query("/v1/playbooks/active/uses", &query).await
}

/// Empty if nothing uses the item.
pub(crate) async fn card(context: &PageContext, section: UsedSection, id: &str) -> Html {
    match load(context, section, Some(id)).await {
        Ok(uses) => html! { @if let Some(uses) = uses.get(id) { (ui::card("Used by", list(uses))) } },
        Err(error) => ui::card("Used by", error_notice("The list", &error)),
    }
}

pub(crate) fn list(uses: &ItemUses) -> Html {
    let others = uses.count.saturating_sub(SHOWN_MAX as u64);
    html! {
        ul.plain {
            @for referrer in uses.used_by.iter().take(SHOWN_MAX) {
                li.row { (link(&referrer.kind, &referrer.id, &referrer.title)) (ui::badge(&id_label(&referrer.kind), Tone::Neutral)) }
            }
        }
        @if others > 0 { p.quiet { "And " (pluralize(others, "other")) "." } }
    }
}

/// Warnings about the items that a change would break, shown at the top of a review.
pub(crate) fn breakage_warnings(breakages: &[Breakage]) -> Html {
    // The review shows these beside the changed item.
    let breakages = breakages.iter().filter(|breakage| breakage.code != LARGE_PRICE_CHANGE);
    let (side_effects, breakages): (Vec<_>, Vec<_>) = by_cause(breakages)
        .into_iter()
        .partition(|(breakage, _)| [NEW_PHASE, DISTURBS_MODEL, OFFER_STARTS].contains(&&*breakage.code));
    html! {
        @if !breakages.is_empty() {
            (ui::notice(Tone::Warn, html! {
                strong { "This change would break:" }
                ul { @for (breakage, others) in breakages {
                    li {
                        @if breakage.code == NO_OFFERS_LEFT { (ui::badge("Offers lost", Tone::Bad)) }
                        @else if breakage.loses_protection { (ui::badge("Protection lost", Tone::Bad)) " " (id_label(&breakage.kind)) }
                        @else { (id_label(&breakage.kind)) }
                        " " (link(&breakage.kind, &breakage.id, &breakage.title)) ": " (without_id(breakage)) (others) "."
                    }
                } }
            }))
        }
        @for (breakage, others) in side_effects {
            (ui::notice(Tone::Warn, html! { (capitalize(&breakage.kind)) " " (link(&breakage.kind, &breakage.id, &breakage.title)) ": " (without_id(breakage)) (others) "." }))
        }
    }
}

/// The API's text may begin with the item's id, which the link before it replaces.
fn without_id(breakage: &Breakage) -> &str {
    let rest = breakage.text.strip_prefix(&*breakage.id).and_then(|rest| rest.strip_prefix(' '));
    rest.unwrap_or(&breakage.text)
}

fn link(kind: &str, id: &str, title: &str) -> Html {
    let path = match kind {
        "campaign" => campaigns::path(id),
        "journey" => journey_path(id),
        "offer" => offer_path(id),
        "audience" => audience::path(id),
        "experiment" | "holdout" => results::report_path("experiment", id),
        _ => return html! { bdi { (title) } },
    };
    html! { a href=(path) { bdi { (title) } } }
}
