//! The list of offers, and an offer's page. Both read the compiled playbook, so they are fast with any number of offers.

use super::inputs::{language_name, placement_label};
use super::offer_editor::control_group;
use super::{active_playbook, edit, message, offer_path, partner};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{capitalize, format_count, humanize, percent};
use crate::layout::MenuItem;
use crate::page_context::Visit;
use crate::results::recent::{self, Figures, Listed};
use crate::table::{Cell, Table};
use crate::ui::{self, Header, Tone};
use crate::{results, rules, used_by};
use actix_web::{HttpResponse, web};
use maud::{Markup, html};
use node_api::message_test::MessagePreview;
use node_api::time::Time;
use node_api::uses::UsedSection;
use node_api::value::to_json;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::Playbook;
use playbook::offer::{Offer, OfferKind};
use std::collections::BTreeMap;

const ARCHIVED: (&str, Tone) = ("Archived", Tone::Neutral);

/// `GET /console/offers`
pub(super) async fn list(visit: Visit) -> Result<HttpResponse, ApiError> {
    if visit.caller.partner().is_some() {
        return Box::pin(partner::list(&visit)).await;
    }
    visit.require(Right::SeePlaybooks)?;
    let figures = recent::figures(&visit, Listed::Offers, &[]).await;
    let playbook = visit.formatter.playbook();
    let rows = playbook.map_or_else(Vec::new, |playbook| best_first(playbook, &figures));
    let now_ms = visit.formatter.now().timestamp().as_millisecond();
    let may_edit = visit.may(Right::Draft) && playbook.is_some();
    let new = html! { @if may_edit { (ui::link_button(&format!("{CONSOLE_PREFIX}/offers/new"), "New offer", "primary")) } };
    let mut table = Table::new("offers", &rows)
        .search("Search offers")
        .key(|(offer, _)| format!("{}\n{} {} {}", offer.title, offer.id, offer.group, offer.family))
        .column("Offer", |(offer, _)| Cell::link(&offer.title, offer_path(&offer.id)).note(category(offer)))
        .status("Status", |(offer, _)| status(offer, now_ms))
        .column("Price", |(offer, _)| {
            Cell::money(&visit.formatter, offer.price.filter(|price| *price != 0.0))
        })
        .empty(ui::empty("No offers yet", "An offer is something to sell, say or ask.", &new));
    if visit.may(Right::Report) {
        table = table
            .column("Impressions", |(_, it)| it.map_or_else(Cell::none, |it| Cell::count(it.reached)))
            .column("Accepted", |(_, it)| it.map_or_else(Cell::none, |it| Cell::count(it.accepted)))
            .column("Acceptance rate", |(_, it)| Cell::percent(it.and_then(|it| it.rate)))
            .column("Cost", |(_, it)| Cell::money(&visit.formatter, it.map(|it| it.cost)));
    }
    if may_edit {
        table = table.actions(|(offer, _)| {
            html! {
                @if playbook.is_some_and(|playbook| playbook.declares_offer(&offer.id)) {
                    a href={ (offer_path(&offer.id)) "/edit" } { "Edit" }
                    (edit::actions(&visit, "offers", &offer.id, status(offer, now_ms) == ARCHIVED))
                }
            }
        });
    }
    let about = "What customers can be offered. Figures cover the last 30 days.";
    let body = html! { (Header::new("Offers").about(about).actions(&new)) (table.show(&visit)) };
    Ok(visit.page("Offers", MenuItem::Offers, &body))
}

/// The offers with figures by their acceptances, then all others. Of a large catalogue few have figures, and only those are sorted.
fn best_first<'a>(
    playbook: &'a Playbook,
    figures: &'a BTreeMap<String, Figures>,
) -> Vec<(&'a Offer, Option<&'a Figures>)> {
    let (mut rows, mut is_listed) = (Vec::new(), vec![false; playbook.offers.len()]);
    for (at, own) in figures.iter().filter_map(|(id, own)| Some((playbook.offer_ix(id)?, own))) {
        is_listed[at] = true;
        rows.push((&playbook.offers[at], Some(own)));
    }
    rows.sort_by_key(|(_, own)| std::cmp::Reverse(own.map(|own| (own.accepted, own.reached))));
    let others = playbook.offers.iter().zip(is_listed).filter(|(_, is_listed)| !is_listed);
    rows.extend(others.map(|(offer, _)| (offer, None)));
    rows
}

fn category(offer: &Offer) -> String {
    let parts =
        [&offer.group, &offer.family].into_iter().filter(|part| !part.is_empty() && **part != offer.id);
    capitalize(&Vec::from_iter(parts.map(|part| part.replace(['-', '_'], " "))).join(" · "))
}

fn status(offer: &Offer, now_ms: i64) -> (&'static str, Tone) {
    match (offer.valid.from(), offer.valid.to()) {
        (_, Some(end)) if end.ms() <= now_ms => ARCHIVED,
        (Some(start), _) if start.ms() > now_ms => ("Scheduled", Tone::Info),
        _ => ("Active", Tone::Good),
    }
}

/// `GET /console/offers/id/{id}`
pub(super) async fn show(visit: Visit, id: web::Path<String>) -> Result<HttpResponse, ApiError> {
    if visit.caller.partner().is_some() {
        return Box::pin(partner::show(&visit, &id)).await;
    }
    page(&visit, &id, None).await
}

/// `POST /console/offers/id/{id}`: the same page after a button of the preview.
pub(super) async fn preview(
    visit: Visit,
    id: web::Path<String>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    let form = visit.read_form(payload).await?;
    page(&visit, &id, Some(&form)).await
}

async fn page(visit: &Visit, id: &str, form: Option<&Form>) -> Result<HttpResponse, ApiError> {
    let playbook = active_playbook(visit)?;
    let offer = playbook
        .offer(id)
        .ok_or_else(|| Problem::not_found("unknown_offer", "the active playbook has no such offer"))?;
    let state = status(offer, visit.formatter.now().timestamp().as_millisecond());
    let figures = recent::figures(visit, Listed::Offers, &[]).await.remove(id);
    let lift = Box::pin(results::lift_card(visit, "offer", id)).await;
    let used = Box::pin(used_by::card(visit, UsedSection::Offers, id)).await;
    let messages = match offer.kind {
        OfferKind::Nothing => html! { p.quiet { "This offer stands for silence, and has no messages." } },
        _ => {
            Box::pin(message::panel(
                visit,
                form,
                MessagePreview { offer: offer.id.clone(), ..MessagePreview::default() },
            ))
            .await
        }
    };
    let actions = html! {
        @if !playbook.declares_offer(id) { span.quiet { "Managed in the product catalogue" } }
        @else if visit.may(Right::Draft) {
            (ui::menu("More", edit::actions(visit, "offers", id, state == ARCHIVED)))
            (ui::link_button(&format!("{}/edit", offer_path(id)), "Edit", "primary"))
        }
    };
    let header = Header::new(&*offer.title)
        .back("Offers", &format!("{CONSOLE_PREFIX}/offers"))
        .badge(ui::badge(state.0, state.1));
    let toned = offer
        .extras
        .iter()
        .flat_map(|extras| &extras.variants)
        .filter_map(|it| Some((it.tone.as_ref()?, it)));
    let body = html! {
        (header.about(category(offer)).actions(actions))
        @if let Some(figures) = figures {
            div.figures {
                (ui::figure("Impressions", format_count(figures.reached), "Last 30 days"))
                (ui::figure("Accepted", format_count(figures.accepted), "Last 30 days"))
                (ui::figure("Acceptance rate", figures.rate.map_or_else(|| "–".to_owned(), percent), "Of impressions"))
                (ui::figure("Cost", visit.formatter.money(figures.cost), "Messages and acceptances"))
            }
        }
        div.columns {
            div {
                (ui::card("Messages", html! {
                    form method="post" action=(offer_path(id)) { (visit.form_fields()) (messages) }
                }))
                @for (tone, variant) in toned {
                    @let language = variant.language.as_deref().map_or("any language", language_name);
                    (ui::card(&format!("Texts for the tone “{tone}”, {language}"), html! {
                        div.previews { @for key in variant.content.keys() {
                            @if let Some(content) = variant.content.get(key) {
                            div { h3 { (placement_label(key)) } (super::device::show_source(visit, key, &to_json(&content.value()))) }
                        } } }
                    }))
                }
                (lift)
            }
            div { (details(visit, playbook, offer)) (used) }
        }
    };
    Ok(visit.page(&offer.title, MenuItem::Offers, &body))
}

fn details(visit: &Visit, playbook: &Playbook, offer: &Offer) -> Markup {
    let moment = |at: Option<_>, open: &str| {
        at.map_or_else(|| html! { (open) }, |at| visit.formatter.timestamp(Time(at)))
    };
    let control =
        control_group(playbook, &offer.id).map(|group| percent(f64::from(group.buckets) / 10_000.0));
    let facts = [
        (
            "Price",
            html! { (offer.price.map_or_else(|| "None".to_owned(), |price| visit.formatter.money(price))) },
        ),
        ("Starts", moment(offer.valid.from(), "Open")),
        ("Ends", moment(offer.valid.to(), "Open")),
        ("Control group", html! { (control.as_deref().unwrap_or("None of its own")) }),
        ("Expected acceptance", html! { (percent(offer.prior_default)) }),
        ("Purpose", html! { (capitalize(&humanize(&offer.purpose))) }),
        ("Owner", html! { bdi { (capitalize(&humanize(&offer.owner))) } }),
        ("ID", html! { code { (offer.id) } }),
    ];
    let conditions = [
        ("Eligibility", &offer.eligible),
        ("Applicability", &offer.applicable),
        ("Suitability", &offer.suitable),
    ];
    html! {
        (ui::card("Details", ui::facts(&facts)))
        (ui::card("Who can get it", html! {
            @if conditions.iter().all(|(_, rule)| rule.is_none()) { p { "All customers" } }
            @for (label, rule) in conditions {
                @if let Some(rule) = rule { h3 { (label) } (rules::describe(visit, rule.public_text())) }
            }
        }))
    }
}
