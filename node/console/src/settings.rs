//! Settings: the way to versions and the contact policy, and the channels and access as they are configured.

pub mod first_run;

use crate::formatting::{channel, many, sentence};
use crate::layout::{Place, refusal};
use crate::own_api::ApiRefusal;
use crate::table::{Cell, Table};
use crate::ui::{self, Header, Tone};
use crate::used_by;
use crate::visit::Visit;
use actix_web::{HttpResponse, web};
use maud::{Markup, html};
use node_api::access::TokensAnswer;
use node_api::uses::{UsedSection, UsesAnswer};
use node_web::access::rights::Right;
use node_web::page_session::PAGES;
use playbook::Playbook;

/// Path below `/settings`, title and description.
const PARTS: [(&str, &str, &str); 3] = [
    ("strategy", "Strategy", "The KPI, the learning objective and levers. See what a change would do first."),
    ("contact-policy", "Contact policy", "Frequency caps, quiet hours and suppression after a rejection."),
    ("versions", "Versions", "What was published, by whom and when. Compare versions or roll back."),
];

pub fn configure(pages: &mut web::ServiceConfig) {
    pages.route("/settings", web::get().to(show)).configure(first_run::configure);
}

async fn show(visit: Visit) -> Result<HttpResponse, ApiRefusal> {
    visit.require(Right::SeePlaybooks)?;
    let uses = used_by::load(&visit, UsedSection::Channels, None).await?;
    let actions = html! { @if visit.formatter.playbook().is_some() {
        @if visit.may(Right::Report) { (ui::link_button(first_run::PATH, "Setup checklist", "")) }
        @if visit.may(Right::Draft) { (ui::link_button(&format!("{}/channel", first_run::PATH), "Add a channel", "")) }
    } };
    let body = html! {
        (Header::new("Settings").about("The rules that apply to every offer, campaign and journey.").actions(actions))
        div.halves {
            @for (path, title, about) in PARTS {
                a.card href={ (PAGES) "/settings/" (path) } { strong { (title) } p.quiet { (about) } }
            }
        }
        @match visit.formatter.playbook() {
            Some(playbook) => { (general(playbook)) (channels(&visit, playbook, &uses)) }
            None => (first_run::no_playbook(&visit)),
        }
        @if visit.may(Right::Access) {
            @match visit.api.get("/v1/access/tokens").await {
                Ok(tokens) => { (access(&visit, &tokens)) }
                Err(why) => { (refusal("Access tokens", &why)) }
            }
        }
        details.card {
            summary { "What your role may do" }
            ul { @for right in Right::ALL { @if visit.may(*right) { li { (right.does().replace('`', "")) } } } }
        }
    };
    Ok(visit.page("Settings", Place::Settings, &body))
}

fn general(playbook: &Playbook) -> Markup {
    let facts = [
        ("Time zone", html! { (playbook.tenant.zone.iana_name().unwrap_or("UTC")) }),
        ("Currency", html! { (playbook.tenant.currency) }),
        ("Offers are ranked by the KPI", html! { code { (playbook.kpi) } }),
        ("Approvals needed to publish", html! { (playbook.approvals) }),
    ];
    ui::card("General", ui::facts(&facts))
}

fn channels(visit: &Visit, playbook: &Playbook, uses: &UsesAnswer) -> Markup {
    let channels: Vec<_> = playbook.channels.iter().collect();
    Table::new("channels", &channels)
        .title("Channels")
        .column("Channel", |(id, _)| Cell::text(sentence(&channel(id))))
        .column("Use", |(_, one)| {
            Cell::text(match (one.inbound_only, one.orders_only) {
                (true, _) => "Shows offers on request",
                (false, true) => "Fulfils orders",
                (false, false) => "Sends messages",
            })
        })
        .column("Used by", |(id, _)| {
            uses.of(id).map_or_else(Cell::none, |uses| {
                let count = many(uses.count, "item");
                Cell::markup(&count, html! { details { summary { (count) } (used_by::list(Some(uses))) } })
            })
        })
        .column("Rate limit per second", |(id, _)| {
            let rate = playbook.adapter(id).and_then(|adapter| adapter.rate);
            rate.map_or_else(Cell::none, |rate| Cell::count(rate.into()))
        })
        .show(visit)
}

fn access(visit: &Visit, tokens: &TokensAnswer) -> Markup {
    let now_ms = visit.formatter.now().timestamp().as_millisecond();
    Table::new("tokens", &tokens.tokens)
        .title("Access tokens")
        .column("Name", |one| Cell::text(&one.name).note(&one.id))
        .column("Role", |one| Cell::text(sentence(&one.role)))
        .status("Status", |one| match (one.revoked_at, one.expires_at) {
            (Some(_), _) => ("Revoked", Tone::Neutral),
            (_, Some(end)) if end.0.ms() <= now_ms => ("Expired", Tone::Warn),
            _ => ("Active", Tone::Good),
        })
        .column("Last used", |one| Cell::time(&visit.formatter, one.used_at))
        .column("Expires", |one| Cell::time(&visit.formatter, one.expires_at))
        .empty(ui::empty(
            "No tokens yet",
            "Create one for each person with “rapport access token create”.",
            "",
        ))
        .show(visit)
}
