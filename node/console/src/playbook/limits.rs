//! The contact policy: how often and when customers may be contacted, and who is held out.

use super::{active_playbook, edit};
use crate::api_client::ApiError;
use crate::formatting::{capitalize, channel, format_duration, id_label, pluralize};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::rules;
use crate::table::{Cell, Table};
use crate::ui::{self, Header};
use actix_web::HttpResponse;
use maud::html;
use node_api::time::Time;
use playbook::Rule;
use playbook::contact_rules::{CalendarUnit, Cap, CapSubject, CapWindow, CountedContacts, SuppressScope};

/// `GET /console/settings/contact-policy`
pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    let playbook = active_playbook(&context)?;
    let rule_cell = |rule: Option<&Rule>, fallback: &str| {
        Cell::text(match rule.map(Rule::public_text) {
            None => fallback.to_owned(),
            Some("true") => "Always".to_owned(),
            Some(rule) => rules::sentence(&context, rule),
        })
    };
    let name_cell = |id: &str| Cell::text(id_label(id));

    let caps = Table::new("caps", &playbook.caps)
        .title("Frequency caps")
        .column("Cap", |cap| name_cell(&cap.id))
        .column("Limit", |cap| Cell::text(capitalize(&describe_limit(cap))))
        .column("Applies when", |cap| rule_cell(Some(&cap.matches), ""))
        .actions(|cap| edit::link(&context, "caps", &cap.id))
        .empty(ui::empty("No frequency caps", "Nothing limits how often a customer is contacted.", ""));

    let quiet_hours = Vec::from_iter(playbook.quiet_hours.iter().enumerate());
    let quiet_hours = Table::new("quiet-hours", &quiet_hours)
        .title("Quiet hours")
        .column("Customer's local time", |(_, quiet_hours)| {
            let hours =
                Vec::from_iter(quiet_hours.local.iter().map(|(from, to)| {
                    format!("{} to {}", format_time_of_day(*from), format_time_of_day(*to))
                }));
            let holidays = Some(quiet_hours.holidays.len() as u64).filter(|count| *count > 0);
            Cell::text(hours.join(", ")).note(
                holidays.map(|count| format!("and on {}", pluralize(count, "holiday"))).unwrap_or_default(),
            )
        })
        .column("Applies when", |(_, quiet_hours)| rule_cell(Some(&quiet_hours.matches), ""))
        .actions(|(index, _)| edit::link(&context, "quiet_hours", &index.to_string()))
        .empty(ui::empty("No quiet hours", "Messages may be sent at any time of day.", ""));

    let suppression = Vec::from_iter(playbook.suppress.iter().enumerate());
    let suppression = Table::new("suppression", &suppression)
        .title("Suppression")
        .column("After", |(_, policy)| {
            let within = policy
                .within_ms
                .map(|ms| format!(" within {}", format_duration(ms / 1_000)))
                .unwrap_or_default();
            let times = pluralize(policy.count.into(), "time");
            let condition = policy.matches.as_ref().map(|rule| rules::sentence(&context, rule.text()));
            let on = if policy.on.may_suppress() { policy.on.as_str() } else { "shown first" };
            Cell::text(format!("{} {times}{within}", capitalize(on))).note(condition.unwrap_or_default())
        })
        .column("Suppresses", |(_, policy)| {
            let scope = match policy.scope {
                SuppressScope::Offer => "The offer",
                SuppressScope::Family => "The offer's family",
                SuppressScope::Group => "The offer's group",
                SuppressScope::Partner => "The partner's offers",
                SuppressScope::All => "All offers",
            };
            Cell::text(scope)
                .note(Vec::from_iter(policy.channels.iter().map(|name| channel(name))).join(", "))
        })
        .column("Duration", |(_, policy)| {
            Cell::text(
                policy.duration_ms.map_or_else(|| "Permanently".to_owned(), |ms| format_duration(ms / 1_000)),
            )
        })
        .actions(|(index, _)| edit::link(&context, "suppress", &index.to_string()))
        .empty(ui::empty("No suppression rules", "", ""));

    let groups = Table::new("control-groups", &playbook.holdouts)
        .title("Control groups")
        .column("Group", |group| name_cell(&group.id))
        .column("Size", |group| Cell::percent(f64::from(group.buckets) / 10_000.0))
        .column("Gets nothing when", |group| rule_cell(group.matches.as_ref(), "The contact is marketing"))
        .actions(|group| edit::link(&context, "holdouts", &group.id))
        .empty(ui::empty("No control group", "Without one, reports can't tell what marketing adds.", ""));

    let calendar = Table::new("calendar", &playbook.calendar)
        .title("Calendar entries")
        .column("Entry", |entry| {
            name_cell(&entry.id).note(if entry.exclusive { "Other marketing waits" } else { "" })
        })
        .column("Starts", |entry| Cell::time(&context.formatter, Time(entry.from)))
        .column("Ends", |entry| Cell::time(&context.formatter, Time(entry.to)))
        .column("Customers", |entry| rule_cell(entry.segment.as_ref(), "All"))
        .actions(|entry| edit::link(&context, "calendar", &entry.id));

    let actions = html! {
        @for section in ["holdouts", "suppress", "quiet_hours"] { (edit::new_link(&context, section, "")) }
        (edit::new_link(&context, "caps", "primary"))
    };
    let header = Header::new("Contact policy").back_to(MenuItem::Settings);
    let body = html! {
        (header.description("These rules apply to every offer, campaign and journey.").actions(actions))
        (caps.render(&context)) (quiet_hours.render(&context)) (suppression.render(&context)) (groups.render(&context))
        @if !playbook.calendar.is_empty() { (calendar.render(&context)) }
    };
    Ok(context.page("Contact policy", MenuItem::Settings, &body))
}

fn describe_limit(cap: &Cap) -> String {
    let count = match cap.counts {
        CountedContacts::Reserved => pluralize(u64::from(cap.limit), "contact"),
        CountedContacts::Shown => pluralize(u64::from(cap.limit), "impression"),
        CountedContacts::Accepted => pluralize(u64::from(cap.limit), "acceptance"),
    };
    let window = match cap.window {
        CapWindow::Calendar(CalendarUnit::Day) => " a day".to_owned(),
        CapWindow::Calendar(CalendarUnit::Week) => " a week".to_owned(),
        CapWindow::Calendar(CalendarUnit::Month) => " a month".to_owned(),
        CapWindow::Calendar(CalendarUnit::Quarter) => " a quarter".to_owned(),
        CapWindow::Rolling { length_ms } => format!(" in any {}", format_duration(length_ms / 1_000)),
        CapWindow::Lifetime => " ever".to_owned(),
    };
    let subject = match cap.subject {
        CapSubject::Customer => "for each customer",
        CapSubject::Line => "for each line",
        CapSubject::Shared(_) => "for customers who share an attribute value",
        CapSubject::OfferTotal => "for all customers together",
    };
    format!("at most {count}{window}, {subject}")
}

fn format_time_of_day(minutes: u16) -> String {
    format!("{}:{:02}", minutes / 60, minutes % 60)
}
