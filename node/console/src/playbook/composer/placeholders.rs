//! The dialog that inserts a placeholder. It is outside the composer's form, so its fields are never submitted.

use crate::form::Form;
use crate::formatting::capitalize;
use crate::page_context::PageContext;
use maud::{Html, html};
use node_web::masks::TagMask;
use playbook::{Playbook, TagKind};

/// Labels and placeholders that only an offer's texts have.
pub(crate) const OFFER_PLACEHOLDERS: [(&str, &str); 1] = [("Price", "price | money")];
const LINKS: [(&str, &str); 2] =
    [("Unsubscribe link", "unsubscribe_url"), ("Preferences link", "preferences_url")];

pub(crate) fn picker(context: &PageContext, playbook: &Playbook, extra: &[(&str, &str)]) -> Html {
    let mask = TagMask::from_request(&context.request, &context.core);
    let form = Form::default();
    let tags = playbook.tags.values().filter(|tag| !tag.private && !mask.hides(tag));
    let mut attributes = Vec::from_iter(tags.map(|tag| {
        (
            capitalize(&tag.text),
            format!("t.{}{}", tag.id, if tag.kind == TagKind::Time { " | date" } else { "" }),
        )
    }));
    attributes.sort();
    let attributes = attributes.iter().map(|(label, code)| (label.as_str(), code.as_str()));
    let choices = extra.iter().copied().chain(LINKS).chain(attributes).map(|(label, code)| (code, label));
    html! {
        dialog #placeholders.card aria-label="Insert placeholder" {
            form method="dialog" {
                h2 { "Insert placeholder" }
                (form.field("placeholder_search", "Search attributes").input("search"))
                (form.field("placeholder", "Placeholder").radios(choices))
                div.fallback {
                    (form.field("fallback", "Fallback").hint("For customers without the value, or without consent to profiling.").text())
                    (form.field("no_fallback", "No fallback: leave these customers out").checkbox())
                }
                div.actions { button.primary value="insert" { "Insert" } button formnovalidate { "Cancel" } }
            }
        }
    }
}
