//! The contact policy: how often and when customers may be contacted, and who is held out.

use super::{active_playbook, edit};
use crate::api_client::ApiError;
use crate::formatting::{capitalize, channel, format_duration, humanize, pluralize};
use crate::layout::MenuItem;
use crate::page_context::Visit;
use crate::rules;
use crate::table::{Cell, Table};
use crate::ui::{self, Header};
use actix_web::HttpResponse;
use maud::html;
use node_api::time::Time;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::Rule;
use playbook::contact_rules::{CalendarUnit, Cap, CapSubject, CapWindow, CountedContacts, SuppressScope};

/// `GET /console/settings/contact-policy`
pub(super) async fn show(visit: Visit) -> Result<HttpResponse, ApiError> {
    let playbook = active_playbook(&visit)?;
    let rule = |rule: Option<&Rule>, all: &str| {
        Cell::text(match rule.map(Rule::public_text) {
            None => all.to_owned(),
            Some("true") => "Always".to_owned(),
            Some(rule) => rules::sentence(&visit, rule),
        })
    };
    let name = |id: &str| Cell::text(capitalize(&humanize(id)));
    let caps = Table::new("caps", &playbook.caps)
        .title("Frequency caps")
        .column("Cap", |cap| name(&cap.id))
        .column("Limit", |cap| Cell::text(capitalize(&limit(cap))))
        .column("Applies when", |cap| rule(Some(&cap.matches), ""))
        .actions(|cap| edit::link(&visit, "caps", &cap.id))
        .empty(ui::empty("No frequency caps", "Nothing limits how often a customer is contacted.", ""));
    let quiet = Vec::from_iter(playbook.quiet_hours.iter().enumerate());
    let quiet = Table::new("quiet-hours", &quiet)
        .title("Quiet hours")
        .column("Customer's local time", |(_, quiet)| {
            let hours = Vec::from_iter(
                quiet.local.iter().map(|(from, to)| format!("{} to {}", hour(*from), hour(*to))),
            );
            let holidays = Some(quiet.holidays.len() as u64).filter(|count| *count > 0);
            Cell::text(hours.join(", ")).note(
                holidays.map(|count| format!("and on {}", pluralize(count, "holiday"))).unwrap_or_default(),
            )
        })
        .column("Applies when", |(_, quiet)| rule(Some(&quiet.matches), ""))
        .actions(|(at, _)| edit::link(&visit, "quiet_hours", &at.to_string()))
        .empty(ui::empty("No quiet hours", "Messages may be sent at any time of day.", ""));
    let suppression = Vec::from_iter(playbook.suppress.iter().enumerate());
    let suppression = Table::new("suppression", &suppression)
        .title("Suppression")
        .column("After", |(_, one)| {
            let within = one
                .within_ms
                .map(|ms| format!(" within {}", format_duration(ms / 1_000)))
                .unwrap_or_default();
            Cell::text(format!(
                "{} {}{within}",
                capitalize(one.on.as_str()),
                pluralize(one.count.into(), "time")
            ))
        })
        .column("Suppresses", |(_, one)| {
            let scope = match one.scope {
                SuppressScope::Offer => "The offer",
                SuppressScope::Family => "The offer's family",
                SuppressScope::Group => "The offer's group",
                SuppressScope::Partner => "The partner's offers",
                SuppressScope::All => "All offers",
            };
            Cell::text(scope).note(Vec::from_iter(one.channels.iter().map(|name| channel(name))).join(", "))
        })
        .column("Duration", |(_, one)| {
            Cell::text(
                one.duration_ms.map_or_else(|| "Permanently".to_owned(), |ms| format_duration(ms / 1_000)),
            )
        })
        .actions(|(at, _)| edit::link(&visit, "suppress", &at.to_string()))
        .empty(ui::empty("No suppression rules", "", ""));
    let groups = Table::new("control-groups", &playbook.holdouts)
        .title("Control groups")
        .column("Group", |group| name(&group.id))
        .column("Size", |group| Cell::percent(f64::from(group.buckets) / 10_000.0))
        .column("Gets nothing when", |group| rule(group.matches.as_ref(), "The contact is marketing"))
        .actions(|group| edit::link(&visit, "holdouts", &group.id))
        .empty(ui::empty("No control group", "Without one, reports can't tell what marketing adds.", ""));
    let calendar = Table::new("calendar", &playbook.calendar)
        .title("Calendar entries")
        .column("Entry", |entry| {
            name(&entry.id).note(if entry.exclusive { "Other marketing waits" } else { "" })
        })
        .column("Starts", |entry| Cell::time(&visit.formatter, Time(entry.from)))
        .column("Ends", |entry| Cell::time(&visit.formatter, Time(entry.to)))
        .column("Customers", |entry| rule(entry.segment.as_ref(), "All"))
        .actions(|entry| edit::link(&visit, "calendar", &entry.id));
    let actions = html! {
        @for section in ["holdouts", "suppress", "quiet_hours"] { (edit::new_link(&visit, section, "")) }
        (edit::new_link(&visit, "caps", "primary"))
    };
    let header = Header::new("Contact policy").back("Settings", &format!("{CONSOLE_PREFIX}/settings"));
    let body = html! {
        (header.about("These rules apply to every offer, campaign and journey.").actions(actions))
        (caps.show(&visit)) (quiet.show(&visit)) (suppression.show(&visit)) (groups.show(&visit))
        @if !playbook.calendar.is_empty() { (calendar.show(&visit)) }
    };
    Ok(visit.page("Contact policy", MenuItem::Settings, &body))
}

fn limit(cap: &Cap) -> String {
    let count = match cap.counts {
        CountedContacts::Reserved => pluralize(u64::from(cap.limit), "contact"),
        CountedContacts::Shown => pluralize(u64::from(cap.limit), "impression"),
        CountedContacts::Accepted => pluralize(u64::from(cap.limit), "acceptance"),
    };
    let span = match cap.window {
        CapWindow::Calendar(CalendarUnit::Day) => " a day".to_owned(),
        CapWindow::Calendar(CalendarUnit::Week) => " a week".to_owned(),
        CapWindow::Calendar(CalendarUnit::Month) => " a month".to_owned(),
        CapWindow::Calendar(CalendarUnit::Quarter) => " a quarter".to_owned(),
        CapWindow::Rolling { length_ms } => format!(" in any {}", format_duration(length_ms / 1_000)),
        CapWindow::Lifetime => " ever".to_owned(),
    };
    let whose = match cap.subject {
        CapSubject::Customer => "for each customer",
        CapSubject::Line => "for each line",
        CapSubject::Shared(_) => "for customers who share an attribute value",
        CapSubject::OfferTotal => "for all customers together",
    };
    format!("at most {count}{span}, {whose}")
}

fn hour(minutes: u16) -> String {
    format!("{}:{:02}", minutes / 60, minutes % 60)
}
