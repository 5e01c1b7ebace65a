//! Names the pauses of the playbook that leave a customer without offers.

use crate::formatting::id_label;
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::rules;
use maud::{Html, html};
use node_api::explanation::{CandidateAnswer, ExplanationAnswer};
use std::collections::BTreeSet;

const PAUSED: &str = "paused";

/// Empty unless the page's dry run has no offer, and a pause has withheld some.
pub(super) async fn list(context: &PageContext, dry_run_path: &str, preview: &ExplanationAnswer) -> Html {
    let decision = &preview.decision;
    if !decision.items.is_empty() || !decision.withheld.iter().any(|withheld| &*withheld.code == PAUSED) {
        return html! {};
    }
    if preview.candidates.iter().any(|candidate| candidate.code == PAUSED) {
        return render(context, preview);
    }

    // The page's dry run explains only one offer, since all of a large catalogue take a while.
    let request = super::look_at_desk(context);
    match context.api.post(dry_run_path, &request).await {
        Ok(whole) => render(context, &whole),
        Err(error) => error_notice("The pause", &error),
    }
}

fn render(context: &PageContext, preview: &ExplanationAnswer) -> Html {
    let pauses = BTreeSet::from_iter(preview.candidates.iter().filter_map(pause_of));
    html! {
        @for (id, rule) in pauses {
            p { "Paused by “" bdi { (id_label(id)) } "”: " bdi { (rules::sentence(context, rule)) } "." }
        }
    }
}

/// The id and the rule of the pause that has withheld an offer. The API leaves out a rule that reads a private tag.
fn pause_of(candidate: &CandidateAnswer) -> Option<(&str, &str)> {
    let id = candidate.actual.as_deref().filter(|_| candidate.code == PAUSED)?.strip_prefix("paused by ")?;
    Some((id, candidate.needed.as_deref()?.strip_prefix("not ")?))
}
