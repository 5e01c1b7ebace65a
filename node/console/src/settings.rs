//! The index page of the settings.

pub mod first_run;
pub mod test_recipients;
pub mod tokens;

use crate::api_client::ApiError;
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::ui::{self, Header};
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::Playbook;

/// Path below `/settings`, title and description.
const SECTIONS: &[(&str, &str, &str)] = &[
    ("general", "General", "Your company, region and links, and where addresses and language are stored."),
    ("strategy", "Strategy", "The KPI, the learning objective and levers. See what a change would do first."),
    ("contact-policy", "Contact policy", "Frequency caps, quiet hours and suppression after a rejection."),
    ("pauses", "Sales pauses", "Conditions that suspend selling, such as an open complaint."),
    ("call-reasons", "Call reasons", "What agents can choose during a call, and the event that each sends."),
    ("replies", "Reply keywords", "Words with which customers accept, decline or opt out."),
    ("attributes", "Attributes", "What is known about each customer."),
    ("events", "Events", "What your systems report, and what it changes."),
    ("lifecycle", "Life cycle", "Stages such as active or dormant, and what moves customers between them."),
    ("outcomes", "Outcomes", "What reports count as a success or a loss."),
    ("channels", "Channels", "Apps, SMSCs, mail relays and other gateways."),
    ("orders", "Orders", "Purchases and rewards, with their costs, limits and budgets."),
    ("layouts", "E-mail layouts", "The logo, footer and frame of your e-mails."),
    ("partners", "Partners", "Other companies that propose offers."),
    ("tokens", "Access tokens", "Who may sign in or call the API."),
    ("test-recipients", "Test recipients", "The people to whom marketers can send test messages."),
    ("versions", "Versions", "What was published, by whom and when. Compare versions or roll back."),
];

pub fn configure(pages: &mut web::ServiceConfig) {
    pages
        .route("/settings", web::get().to(show))
        .configure(first_run::configure)
        .configure(test_recipients::configure)
        .configure(tokens::configure);
}

async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::SeePlaybooks)?;
    let actions = html! { @if context.formatter.playbook().is_some() {
        @if context.may(Right::Report) { (ui::link_button(first_run::PATH, "Setup checklist", "")) }
    } };
    let body = html! {
        (Header::new("Settings").description("The rules that apply to every offer, campaign and journey.").actions(actions))
        div.halves {
            @for (path, title, description) in SECTIONS.iter().filter(|section| context.may(required_right(section.0))) {
                a.card href={ (CONSOLE_PREFIX) "/settings/" (path) } { strong { (title) } p.quiet { (description) } }
            }
        }
        @match context.formatter.playbook() {
            Some(playbook) => (general(playbook)),
            None => (first_run::no_playbook(&context)),
        }
        details.card {
            summary { "What your role may do" }
            ul { @for right in Right::ALL { @if context.may(*right) { li { (right.description().replace('`', "")) } } } }
        }
    };
    Ok(context.page("Settings", MenuItem::Settings, &body))
}

fn required_right(section: &str) -> Right {
    match section {
        "tokens" => Right::Access,
        "general" | "test-recipients" => Right::Draft,
        _ => Right::SeePlaybooks,
    }
}

fn general(playbook: &Playbook) -> Html {
    let properties = [
        ("Time zone", html! { (playbook.tenant.zone.iana_name().unwrap_or("UTC")) }),
        ("Currency", html! { (playbook.tenant.currency) }),
        ("Offers are ranked by the KPI", html! { code { (playbook.kpi) } }),
        ("Approvals needed to publish", html! { (playbook.approvals) }),
    ];
    ui::card("At a glance", ui::properties(&properties))
}
