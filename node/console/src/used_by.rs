//! What uses an item of the playbook, and what a change would break.

use crate::api_client::ApiError;
use crate::formatting::{capitalize, humanize, pluralize};
use crate::layout::error_notice;
use crate::page_context::Visit;
use crate::playbook::{journey_path, offer_path};
use crate::ui::{self, Tone};
use crate::{audience, campaigns, results};
use maud::{Markup, html};
use node_api::uses::{Breakage, ItemUses, NEW_PHASE, UsedSection, UsesAnswer, UsesQuery};

/// Users that a page lists for one item.
const SHOWN_MAX: usize = 20;

/// The uses of one item, or of all in a section.
pub(crate) async fn load(
    visit: &Visit,
    section: UsedSection,
    id: Option<&str>,
) -> Result<UsesAnswer, ApiError> {
    if visit.formatter.playbook().is_none() {
        return Ok(UsesAnswer::default());
    }
    let query = UsesQuery { section: Some(section), id: id.map(str::to_owned) };
    visit.api.query("/v1/playbooks/active/uses", &query).await
}

pub(crate) async fn card(visit: &Visit, section: UsedSection, id: &str) -> Markup {
    let uses = load(visit, section, Some(id)).await;
    ui::card("Used by", uses.map_or_else(|why| error_notice("The list", &why), |uses| list(uses.get(id))))
}

pub(crate) fn list(uses: Option<&ItemUses>) -> Markup {
    let Some(uses) = uses else { return html! { p.quiet { "Nothing uses it." } } };
    let others = uses.count.saturating_sub(SHOWN_MAX as u64);
    html! {
        ul.plain {
            @for user in uses.used_by.iter().take(SHOWN_MAX) {
                li.row { (link(&user.kind, &user.id, &user.title)) (ui::badge(&capitalize(&humanize(&user.kind)), Tone::Neutral)) }
            }
        }
        @if others > 0 { p.quiet { "And " (pluralize(others, "other")) "." } }
    }
}

/// The warning at the top of a review.
pub(crate) fn breaks(breaks: &[Breakage]) -> Markup {
    let (phases, breaks): (Vec<_>, Vec<_>) = breaks.iter().partition(|one| *one.code == *NEW_PHASE);
    html! {
        @for one in phases {
            (ui::notice(Tone::Warn, html! { "Experiment " (link(&one.kind, &one.id, &one.title)) ": " (one.text) "." }))
        }
        @if !breaks.is_empty() {
            (ui::notice(Tone::Warn, html! {
                strong { "This change would break:" }
                ul { @for one in breaks {
                    li { (capitalize(&one.kind)) " " (link(&one.kind, &one.id, &one.title)) ". " (capitalize(&one.text)) "." }
                } }
            }))
        }
    }
}

fn link(kind: &str, id: &str, title: &str) -> Markup {
    let path = match kind {
        "campaign" => campaigns::path(id),
        "journey" => journey_path(id),
        "offer" => offer_path(id),
        "audience" => audience::path(id),
        "experiment" => results::report_path(kind, id),
        _ => return html! { bdi { (title) } },
    };
    html! { a href=(path) { bdi { (title) } } }
}
