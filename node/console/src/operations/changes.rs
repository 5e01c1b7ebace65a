//! Recent changes, from the audit log.

use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use crate::visit::Visit;
use maud::Markup;
use node_api::audit::AuditPage;

/// The most frequent operations. Others are described by their route's summary.
const DONE: [(&str, &str); 11] = [
    ("postPlaybook", "Saved a playbook version"),
    ("approvePlaybook", "Approved a playbook version"),
    ("activatePlaybook", "Published a playbook version"),
    ("beginCampaign", "Launched a campaign"),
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
        .column("Change", |one| {
            Cell::text(describe(visit, &one.what)).note(short(one.about.as_deref().unwrap_or_default()))
        })
        .column("By", |one| Cell::text(&one.who))
        .column("Time", |one| Cell::time(&visit.formatter, one.at))
        .status(
            "Result",
            |one| if one.code.is_some() { ("Refused", Tone::Bad) } else { ("Done", Tone::Good) },
        )
        .empty(ui::empty("No changes yet", "Publishing, launching and pausing are listed here.", ""))
        .show(visit)
}

fn describe(visit: &Visit, operation: &str) -> &'static str {
    let known = DONE.iter().find(|(own, _)| *own == operation).map(|(_, done)| *done);
    let route = || visit.core.routes.iter().find(|route| route.operation == operation);
    known.or_else(|| route()?.summary.split([':', '.', ';']).next()).unwrap_or_default()
}

/// Ids of playbooks are long, and begin differently.
fn short(about: &str) -> String {
    match about.char_indices().nth(40) {
        Some(_) => about.chars().take(12).chain(['…']).collect(),
        None => about.to_owned(),
    }
}
