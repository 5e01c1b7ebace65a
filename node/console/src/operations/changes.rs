//! What people changed last. Looks at customers are left out: nothing changed by them.

use crate::visit::Visit;
use maud::{Markup, html};
use node_api::audit::{AuditEntry, AuditPage};
use node_web::routes::{Method, Route};

/// Changes that are shown.
const SHOWN_MAX: usize = 12;
/// These are sent as changes, and change nothing.
const ONLY_LOOKS: [&str; 2] = ["lookAhead", "reach"];

/// What is done most often, as people say it.
const DONE: [(&str, &str); 10] = [
    ("postPlaybook", "handed in a playbook"),
    ("approvePlaybook", "approved a playbook"),
    ("activatePlaybook", "put a playbook in force"),
    ("beginCampaign", "started a campaign"),
    ("holdSending", "stopped sending"),
    ("releaseSending", "let sending go on"),
    ("putOverride", "decided by hand for a customer"),
    ("removeOverride", "ended a decision by hand"),
    ("createToken", "made a token"),
    ("revokeToken", "revoked a token"),
];

/// The last changes, the newest first.
pub(super) fn section(visit: &Visit, audit: &AuditPage) -> Markup {
    let entries = audit.entries.iter().filter_map(|entry| Some((entry, change(visit, entry)?)));
    let entries: Vec<_> = entries.take(SHOWN_MAX).collect();
    html! {
        section.card {
            h2 { "What changed last" }
            @if entries.is_empty() { p.quiet { "Nobody has changed anything lately." } }
            ul.plain {
                @for (entry, route) in entries {
                    li {
                        span.when { (visit.teller.moment(entry.at)) } " " strong { bdi { (entry.who) } } ": " (said(route))
                        @if let Some(about) = &entry.about { " (" bdi { (short(about)) } ")" }
                        @if entry.code.is_some() { span.bad { " was refused" } }
                    }
                }
            }
        }
    }
}

fn change(visit: &Visit, entry: &AuditEntry) -> Option<&'static Route> {
    let what = &*entry.what;
    let is_its = |route: &&Route| route.operation == what && !matches!(route.method, Method::Get);
    visit.core.routes.iter().find(is_its).filter(|route| !ONLY_LOOKS.contains(&route.operation))
}

/// What somebody did, or else what the route does, without its details.
fn said(route: &Route) -> &str {
    let known = DONE.iter().find(|(operation, _)| *operation == route.operation);
    known.map_or_else(|| route.summary.split([':', '.', ';']).next().unwrap_or_default(), |(_, done)| done)
}

/// Ids of playbooks are long, and begin differently.
fn short(about: &str) -> String {
    match about.char_indices().nth(40) {
        Some(_) => about.chars().take(12).chain(['…']).collect(),
        None => about.to_owned(),
    }
}
