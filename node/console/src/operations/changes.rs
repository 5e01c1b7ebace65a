//! Recent changes, from the audit log.

use crate::formatting::capitalize;
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use maud::Html;
use node_api::audit::{AuditEntry, AuditPage};

/// Labels for operations whose ids are not self-explanatory.
const OPERATION_LABELS: &[(&str, &str)] = &[
    ("postPlaybook", "Uploaded a playbook version"),
    ("editPlaybook", "Changed the playbook"),
    ("editDraft", "Saved to a draft"),
    ("submitDraft", "Submitted a draft for review"),
    ("publishDraft", "Published or scheduled a draft"),
    ("discardDraft", "Discarded a draft"),
    ("rejectPlaybook", "Rejected a playbook version"),
    ("patchTags", "Changed a customer's attributes"),
    ("putConsents", "Changed a customer's consents"),
    ("approvePlaybook", "Approved a playbook version"),
    ("activatePlaybook", "Published a playbook version"),
    ("beginCampaign", "Launched or edited a campaign"),
    ("saveCampaignDraft", "Saved a campaign draft"),
    ("submitCampaignDraft", "Submitted a campaign for approval"),
    ("rejectCampaignDraft", "Rejected a campaign"),
    ("discardCampaignDraft", "Closed a campaign draft"),
    ("addTestRecipient", "Added a test recipient"),
    ("removeTestRecipient", "Removed a test recipient"),
    ("changeCampaign", "Changed a campaign"),
    ("holdSending", "Paused sending"),
    ("releaseSending", "Resumed sending"),
    ("putOverride", "Set an override for a customer"),
    ("removeOverride", "Removed an override"),
    ("leaveJourney", "Removed a customer from a journey"),
    ("createToken", "Created a token"),
    ("revokeToken", "Revoked a token"),
];

pub fn table(context: &PageContext, audit: &AuditPage) -> Html {
    Table::new("changes", &audit.entries)
        .title("Recent changes")
        .column("Change", describe)
        .column("By", |entry| Cell::author(&entry.who))
        .column("Time", |entry| Cell::time(&context.formatter, entry.at))
        .status(
            "Result",
            |entry| if entry.code.is_some() { ("Refused", Tone::Bad) } else { ("Done", Tone::Good) },
        )
        .empty(ui::empty("No changes yet", "Publishing, launching and pausing are listed here.", ""))
        .render(context)
}

fn describe(entry: &AuditEntry) -> Cell {
    let custom_label = OPERATION_LABELS
        .iter()
        .find(|(operation, _)| **operation == *entry.what)
        .map(|(_, label)| (*label).to_owned());
    let spaced = |ch: char| ch.is_uppercase().then_some(' ').into_iter().chain(ch.to_lowercase());
    let label =
        custom_label.unwrap_or_else(|| capitalize(&String::from_iter(entry.what.chars().flat_map(spaced))));
    if let Some(summary) = &entry.summary {
        return Cell::text(summary).note(label);
    }
    let subject = [&entry.after, &entry.before, &entry.about].into_iter().flatten().next();
    // Playbook ids are long hashes, so a prefix is enough.
    let short = |text: &String| {
        if text.bytes().all(|digit| digit.is_ascii_hexdigit()) {
            text.chars().take(8).collect()
        } else {
            text.clone()
        }
    };
    Cell::text(label).note(subject.map(short).unwrap_or_default())
}
