//! The list of offers, and an offer's page. Both read the compiled playbook, so they are fast with any number of offers.

use super::catalogues;
use super::inputs::{language_name, placement_label};
use super::offer_selection::{self, ARCHIVED, Selection, status};
use super::{active_playbook, edit, message, offer_path, partner};
use crate::api_client::ApiError;
use crate::audience::discovery;
use crate::form::Form;
use crate::formatting::{capitalize, id_label, owner_label, percent, pluralize};
use crate::layout::MenuItem;
use crate::operations::pauses;
use crate::page_context::PageContext;
use crate::results::counted::Figures;
use crate::results::goal::{ListResults, PERIOD_NOTE, PageResults};
use crate::results::recent::{ListKind, PeriodFigures, SalesChanges};
use crate::table::{Cell, Table};
use crate::ui::{self, Header, Tone};
use crate::{results, rules, used_by};
use actix_web::{HttpResponse, web};
use engine::measurement::own_control::ControlGroup;
use maud::{Html, html};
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

/// `GET /console/offers`
pub(super) async fn list(context: PageContext) -> Result<HttpResponse, ApiError> {
    if context.caller.partner().is_some() {
        return Box::pin(partner::list(&context)).await;
    }
    context.require(Right::SeePlaybooks)?;
    let period = PeriodFigures::load(&context, ListKind::Offers).await;
    let changes = SalesChanges::load(&context, &period).await;
    let playbook = context.formatter.playbook();
    let query = context.query();
    let selection = Selection::new(&query);
    let mut rows = playbook.map_or_else(Vec::new, |playbook| best_first(playbook, &period.figures));
    let offer_count = rows.len();
    rows.retain(|(offer, _)| selection.passes_filters(offer));
    let active = rows.iter().take_while(|row| row.1.is_some());
    let goals = active.map(|(offer, _)| (&*offer.id, playbook.map(|playbook| playbook.offer_goal(offer))));
    let list_results = ListResults::load(&context, "offer", goals.collect()).await;
    let now = (context.core.clock)();
    let may_edit = context.may(Right::Draft) && playbook.is_some();
    let new_button = html! { @if may_edit { (ui::link_button(&format!("{CONSOLE_PREFIX}/offers/new"), "New offer", "primary")) } };
    let mut table = Table::new("offers", &rows)
        .search("Search offers")
        .key(|(offer, _)| offer_selection::search_text(offer))
        .column("Offer", |(offer, _)| {
            Cell::link(&offer.title, offer_path(&offer.id) + &period.query).note(category(offer))
        })
        .status("Status", |(offer, _)| status_with_stop(&context, offer))
        .column("Price", |(offer, _)| {
            let price = offer.price.filter(|price| *price != 0.0);
            let cell = Cell::money(&context.formatter, price);
            match period_label(offer).filter(|_| price.is_some()) {
                Some(period) => cell.note(period),
                None => cell,
            }
        })
        .empty(match offer_count {
            0 => ui::empty("No offers yet", "An offer is something to sell, say or ask.", &new_button),
            _ => ui::empty("No matches", "Try another filter.", ""),
        });
    if context.may(Right::Report) {
        table = table.column("Impressions", |(_, totals)| {
            totals.map_or_else(Cell::none, |totals| Cell::count(totals.reached))
        });
        table = list_results.columns(table, &context, |(offer, _)| &offer.id, |(_, totals)| totals.copied());
        table = table.column("Change in accepted", |(offer, _)| changes.cell(&offer.id));
    }
    table = table.export_column("ID", |(offer, _)| Cell::text(&offer.id));
    if may_edit {
        table = table.actions(|(offer, _)| {
            html! {
                @if playbook.is_some_and(|playbook| playbook.declares_offer(&offer.id)) {
                    a href={ (offer_path(&offer.id)) "/edit" } { "Edit" }
                    (edit::actions(&context, "offers", &offer.id, status(offer, playbook, now) == ARCHIVED))
                }
            }
        });
    }
    let offers = table.render(&context);
    let use_cases = Box::pin(results::use_case_table(&context)).await;
    let description = format!("What customers can be offered: {}.", pluralize(offer_count as u64, "offer"));
    let actions =
        html! { @if may_edit { (ui::link_button(catalogues::PATH, "Product tables", "")) } (new_button) };
    let header = Header::new("Offers").description(description).actions(actions);
    let body = html! {
        (header)
        @if !rows.is_empty() { (period.picker) }
        @if let Some(playbook) = playbook { (selection.render(&context, playbook)) }
        (offers)
        (use_cases)
        @if !period.figures.is_empty() { p.quiet.small { (PERIOD_NOTE) } }
    };
    Ok(context.page("Offers", MenuItem::Offers, &body))
}

/// The offers that have figures, sorted by acceptances, then all others. In a large catalogue few have figures, and only those are sorted.
fn best_first<'a>(
    playbook: &'a Playbook,
    figures: &'a BTreeMap<String, Figures>,
) -> Vec<(&'a Offer, Option<&'a Figures>)> {
    let mut rows = Vec::new();
    let mut has_figures = vec![false; playbook.offers.len()];
    for (offer_ix, totals) in figures.iter().filter_map(|(id, totals)| Some((playbook.offer_ix(id)?, totals)))
    {
        has_figures[offer_ix] = true;
        rows.push((&playbook.offers[offer_ix], Some(totals)));
    }
    rows.sort_by_key(|(_, totals)| std::cmp::Reverse(totals.map(|totals| (totals.accepted, totals.reached))));
    let others = playbook.offers.iter().zip(has_figures).filter(|(_, has_figures)| !has_figures);
    rows.extend(others.map(|(offer, _)| (offer, None)));
    rows
}

fn status_with_stop(context: &PageContext, offer: &Offer) -> (&'static str, Tone) {
    match status(offer, context.formatter.playbook(), (context.core.clock)()) {
        state if state != ARCHIVED && context.core.node.holds().stop_of(&offer.id).is_some() => {
            ("Stopped", Tone::Bad)
        }
        state => state,
    }
}

/// What follows a price, such as “a month”.
fn period_label(offer: &Offer) -> Option<String> {
    use playbook::plan_families::Period;
    Some(match offer.period()? {
        Period::Month => "a month".to_owned(),
        Period::Year => "a year".to_owned(),
        Period::Days(1) => "a day".to_owned(),
        Period::Days(7) => "a week".to_owned(),
        Period::Days(days) => format!("every {days} days"),
    })
}

fn category(offer: &Offer) -> String {
    let parts =
        [&offer.group, &offer.family].into_iter().filter(|part| !part.is_empty() && **part != offer.id);
    capitalize(&Vec::from_iter(parts.map(|part| part.replace(['-', '_'], " "))).join(" · "))
}

/// `GET /console/offers/id/{id}`
pub(super) async fn show(context: PageContext, id: web::Path<String>) -> Result<HttpResponse, ApiError> {
    if context.caller.partner().is_some() {
        return Box::pin(partner::show(&context, &id)).await;
    }
    page(&context, &id, None).await
}

/// `POST /console/offers/id/{id}`: renders the page again after a button in the preview panel was pressed.
pub(super) async fn preview(
    context: PageContext,
    id: web::Path<String>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    page(&context, &id, Some(&form)).await
}

async fn page(context: &PageContext, id: &str, form: Option<&Form>) -> Result<HttpResponse, ApiError> {
    let playbook = active_playbook(context)?;
    let offer = playbook
        .offer(id)
        .ok_or_else(|| Problem::not_found("unknown_offer", "the active playbook has no such offer"))?;
    let state = status_with_stop(context, offer);
    let period = PeriodFigures::load(context, ListKind::Offers).await;
    let page_results = Box::pin(PageResults::load(context, "offer", id)).await;
    let trend = Box::pin(results::trend::section(context, "offer", id)).await;
    let losses = Box::pin(results::attention::offer_notices(context, id)).await;
    let has_responses = period.get(id).is_some_and(|figures| figures.accepted > 0);
    let used_by_card = Box::pin(used_by::card(context, UsedSection::Offers, id)).await;
    let messages = match offer.kind {
        OfferKind::Nothing => html! { p.quiet { "This offer stands for silence, and has no messages." } },
        _ => {
            Box::pin(message::panel(
                context,
                form,
                MessagePreview { offer: offer.id.clone(), ..MessagePreview::default() },
            ))
            .await
        }
    };
    let actions = html! {
        @if state != ARCHIVED { (pauses::stop_button(context, id)) }
        @if !playbook.declares_offer(id) { span.quiet { "Managed in the product catalogue" } }
        @else if context.may(Right::Draft) {
            (ui::menu("More", edit::actions(context, "offers", id, state == ARCHIVED)))
            (ui::link_button(&format!("{}/edit", offer_path(id)), "Edit", "primary"))
        }
    };
    let header = Header::new(&*offer.title).back_to(MenuItem::Offers).badge(ui::badge(state.0, state.1));
    let tone_variants = offer
        .extras
        .iter()
        .flat_map(|extras| &extras.variants)
        .filter_map(|variant| Some((variant.tone.as_ref()?, variant)));
    let body = html! {
        (header.description(category(offer)).actions(actions))
        (pauses::offer_notices(context, id))
        (losses)
        (page_results.headline)
        (period.picker)
        @if let Some(figures) = period.get(id) {
            (figures.tiles(context, Some(&playbook.offer_goal(offer)), pluralize(figures.reached, "impression") + " in all channels", None))
        }
        (trend)
        div.columns {
            div {
                (ui::card("Messages", html! {
                    form method="post" action=(offer_path(id)) { (context.form_fields()) (messages) }
                }))
                @for (tone, variant) in tone_variants {
                    @let language = variant.language.as_deref().map_or("any language", language_name);
                    (ui::card(&format!("Texts for the tone “{tone}”, {language}"), html! {
                        div.previews { @for key in variant.content.keys() {
                            @if let Some(content) = variant.content.get(key) {
                            div { h3 { (placement_label(key)) } (super::device::show_source(context, key, &to_json(&content.value()))) }
                        } } }
                    }))
                }
                (page_results.details)
            }
            div { (details(context, playbook, offer, has_responses)) (discovery::offer_card(context, offer)) (used_by_card) }
        }
    };
    Ok(context.page(&offer.title, MenuItem::Offers, &body))
}

fn details(context: &PageContext, playbook: &Playbook, offer: &Offer, has_responses: bool) -> Html {
    let time_or = |at: Option<_>, fallback: &str| {
        at.map_or_else(|| html! { (fallback) }, |at| context.formatter.timestamp(Time(at)))
    };
    let control = ControlGroup::Offer(&offer.id)
        .find_exclusive(playbook, (context.core.clock)())
        .map(|group| percent(f64::from(group.buckets) / 10_000.0));
    let price = match (offer.price, offer.price_plan()) {
        (_, Some(_)) => "Calculated for each customer".to_owned(),
        (Some(price), None) => match period_label(offer) {
            Some(period) => format!("{} {period}", context.formatter.money(price)),
            None => context.formatter.money(price),
        },
        (None, None) => "None".to_owned(),
    };
    let mut properties = vec![
        ("Price", html! { (price) }),
        (
            "Priority",
            html! { @if offer.lever == 0.0 { "Normal" } @else { (format!("{:+}\u{a0}%", offer.lever)) } },
        ),
        ("Starts", time_or(offer.valid.from(), "Open")),
        ("Ends", time_or(offer.valid.to(), "Open")),
        ("Control group", html! { (control.as_deref().unwrap_or("None of its own")) }),
        ("Purpose", html! { (id_label(&offer.purpose)) }),
        ("Owner", html! { bdi { (owner_label(&offer.owner)) } }),
        ("ID", html! { code { (offer.id) } }),
    ];
    if offer.replaces_family() {
        properties.push((
            "Replaces",
            html! { "The customer's plan of the family " bdi { (id_label(&offer.family)) } },
        ));
    }
    if !has_responses {
        properties.push(("Expected acceptance", html! { (percent(offer.prior_default)) }));
    }
    let conditions = [
        ("Eligibility", &offer.eligible),
        ("Applicability", &offer.applicable),
        ("Suitability", &offer.suitable),
    ];
    html! {
        (ui::card("Details", ui::properties(&properties)))
        (ui::card("Who can get it", html! {
            @if conditions.iter().all(|(_, rule)| rule.is_none()) { p { "All customers" } }
            @for (label, rule) in conditions {
                @if let Some(rule) = rule { h3 { (label) } (rules::describe(context, rule.public_text())) }
            }
        }))
    }
}
