//! Recent changes, from the audit log.

use crate::formatting::sentence;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use crate::visit::Visit;
use maud::Markup;
use node_api::audit::{AuditEntry, AuditPage};

/// Operations whose name does not say what was done.
const DONE: &[(&str, &str)] = &[
    ("postPlaybook", "Uploaded a playbook version"),
    ("editPlaybook", "Changed the playbook"),
    ("editDraft", "Saved to a draft"),
    ("submitDraft", "Submitted a draft for review"),
    ("publishDraft", "Published or scheduled a draft"),
    ("discardDraft", "Discarded a draft"),
    ("rejectPlaybook", "Rejected a playbook version"),
    ("importTags", "Uploaded attributes"),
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
    ("createToken", "Created a token"),
    ("revokeToken", "Revoked a token"),
];

pub fn table(visit: &Visit, audit: &AuditPage) -> Markup {
    Table::new("changes", &audit.entries)
        .title("Recent changes")
        .column("Change", describe)
        .column("By", |one| Cell::text(&one.who))
        .column("Time", |one| Cell::time(&visit.formatter, one.at))
        .status(
            "Result",
            |one| if one.code.is_some() { ("Refused", Tone::Bad) } else { ("Done", Tone::Good) },
        )
        .empty(ui::empty("No changes yet", "Publishing, launching and pausing are listed here.", ""))
        .show(visit)
}

fn describe(entry: &AuditEntry) -> Cell {
    let known = DONE.iter().find(|(own, _)| **own == *entry.what).map(|(_, done)| (*done).to_owned());
    let spaced = |letter: char| letter.is_uppercase().then_some(' ').into_iter().chain(letter.to_lowercase());
    let done = known.unwrap_or_else(|| sentence(&String::from_iter(entry.what.chars().flat_map(spaced))));
    if let Some(summary) = &entry.summary {
        return Cell::text(summary).note(done);
    }
    let subject = [&entry.after, &entry.before, &entry.about].into_iter().flatten().next();
    // Ids of playbooks are long, and begin differently.
    let short = |text: &String| match text.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        true => text.chars().take(8).collect(),
        false => text.clone(),
    };
    Cell::text(done).note(subject.map(short).unwrap_or_default())
}
