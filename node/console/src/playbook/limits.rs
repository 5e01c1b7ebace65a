//! How often and when customers may be contacted.

use super::edit;
use crate::formatting::{many, plain, sentence};
use crate::visit::Visit;
use actors::playbook::Playbook;
use actors::playbook::contact_rules::{CalendarUnit, Cap, CapSubject, CapWindow, CountedContacts};
use maud::{Markup, html};

const DAY_MS: i64 = 86_400_000;

/// Caps and quiet hours.
pub(super) fn section(visit: &Visit, playbook: &Playbook) -> Markup {
    html! {
        section.card {
            h2 { "How often at most" }
            @if playbook.caps.is_empty() { p.quiet { "Nothing limits it." } }
            ul.plain {
                @for cap in &playbook.caps {
                    li {
                        strong { (sentence(&plain(&cap.id))) } ": " (limit(cap)) " " (edit::link(visit, "caps", &cap.id))
                        div.quiet { "of " code dir="ltr" { (cap.matches.public_text()) } }
                    }
                }
            }
        }
        section.card {
            h2 { "Quiet hours" }
            @if playbook.quiet_hours.is_empty() { p.quiet { "There are none." } }
            ul.plain {
                @for quiet in &playbook.quiet_hours {
                    li {
                        strong { @for (at, (from, to)) in quiet.local.iter().enumerate() { @if at > 0 { ", " } (hour(*from)) " to " (hour(*to)) } }
                        @if !quiet.holidays.is_empty() { ", and on " (many(quiet.holidays.len() as u64, "holiday")) }
                        div.quiet { "for " code dir="ltr" { (quiet.matches.public_text()) } }
                    }
                }
            }
        }
    }
}

fn limit(cap: &Cap) -> String {
    let count = match cap.counts {
        CountedContacts::Reserved => many(u64::from(cap.limit), "contact"),
        CountedContacts::Shown => format!("shown {}", many(u64::from(cap.limit), "time")),
        CountedContacts::Accepted => many(u64::from(cap.limit), "acceptance"),
    };
    let span = match cap.window {
        CapWindow::Calendar(CalendarUnit::Day) => " a day".to_owned(),
        CapWindow::Calendar(CalendarUnit::Week) => " a week".to_owned(),
        CapWindow::Calendar(CalendarUnit::Month) => " a month".to_owned(),
        CapWindow::Calendar(CalendarUnit::Quarter) => " a quarter".to_owned(),
        CapWindow::Rolling { length_ms } => {
            format!(" in any {}", many((length_ms / DAY_MS).max(1).unsigned_abs(), "day"))
        }
        CapWindow::Life => " ever".to_owned(),
    };
    let whose = match cap.subject {
        CapSubject::Customer => "for each customer",
        CapSubject::Line => "for each line",
        _ => "for all customers together",
    };
    format!("{count}{span}, {whose}")
}

fn hour(minutes: u16) -> String {
    format!("{}:{:02}", minutes / 60, minutes % 60)
}
