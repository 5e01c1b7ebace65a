//! A partner's pages: its offers with their status, audience size and leads. It proposes them in [`super::offer_editor`].

use super::change::Rejected;
use super::{device, message, offer_path};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{format_count, pluralize};
use crate::layout::{MenuItem, error_notice};
use crate::page_context::{IdPath, Visit};
use crate::rules;
use crate::table::{Cell, Table};
use crate::ui::{self, Confirm, Header, Tone};
use actix_web::http::Method;
use actix_web::{HttpRequest, HttpResponse, web};
use maud::{Markup, html};
use node_api::playbook_edit::ItemEdit;
use node_api::proposal::{
    AudienceAnswer, AudienceQuery, OfferProposalBody, PartnerLeadsAnswer, PartnerOffer, PartnerOffersAnswer,
    ProposalState, ProposalsAnswer,
};
use node_api::url::encode;
use node_api::value::plain_text;
use node_web::error::Problem;
use node_web::page_session::CONSOLE_PREFIX;
use serde_json::Value as Json;

fn api_path(visit: &Visit, rest: &str) -> String {
    format!("/v1/proposals/{}{rest}", encode(visit.caller.partner().map_or("", |name| name)))
}

pub(super) async fn offers(visit: &Visit) -> Result<Vec<PartnerOffer>, ApiError> {
    Ok(visit.api.get::<PartnerOffersAnswer>(&api_path(visit, "/offers")).await?.offers)
}

pub(super) fn find<'a>(offers: &'a [PartnerOffer], id: &str) -> Result<&'a PartnerOffer, ApiError> {
    let found = offers.iter().find(|one| one.id == id);
    found.ok_or_else(|| Problem::not_found("unknown_offer", "there is no such offer of this partner").into())
}

pub(super) fn title(offer: &PartnerOffer) -> &str {
    offer.item["title"].as_str().unwrap_or(&offer.id)
}

fn status(state: ProposalState) -> (&'static str, Tone) {
    match state {
        ProposalState::Waiting => ("Waiting for approval", Tone::Info),
        ProposalState::Refused => ("Rejected", Tone::Bad),
        ProposalState::InForce => ("Published", Tone::Good),
    }
}

fn leads(answer: &PartnerLeadsAnswer, offer: &PartnerOffer) -> (f64, String) {
    match answer.leads.get(&offer.id) {
        Some(count) => (*count as f64, format!("{}+", format_count(*count))),
        None if offer.is_published => (0.0, format!("Under {}", answer.step)),
        None => (0.0, "–".to_owned()),
    }
}

/// `GET /console/offers`
pub(super) async fn list(visit: &Visit) -> Result<HttpResponse, ApiError> {
    let header =
        Header::new("Offers").about("Your offers. Customers see a proposal only after it is approved.");
    let offers = match offers(visit).await {
        Ok(offers) => offers,
        Err(why) => {
            return Ok(visit.page(
                "Offers",
                MenuItem::Offers,
                &html! { (header) (error_notice("Your offers", &why)) },
            ));
        }
    };
    let counted: PartnerLeadsAnswer = visit.api.get(&api_path(visit, "/leads")).await?;
    let mut files = visit.api.get::<ProposalsAnswer>("/v1/proposals").await?.proposals;
    files.retain(|one| one.state != ProposalState::InForce);
    let new = ui::link_button(&format!("{CONSOLE_PREFIX}/offers/new"), "Propose an offer", "primary");
    let table = Table::new("offers", &offers)
        .search("Search offers")
        .column("Offer", |one| Cell::link(title(one), offer_path(&one.id)))
        .status("Status", |one| status(one.state))
        .column("Fee per lead", |one| Cell::money(&visit.formatter, one.item["partner_pays"].as_f64()))
        .column("Leads (30 days)", |one| {
            let (count, shown) = leads(&counted, one);
            Cell::number(count, shown)
        })
        .empty(ui::empty(
            "No offers yet",
            "Describe an offer and who it is for. A publisher then reviews it.",
            &new,
        ));
    let body = html! {
        (header.actions(&new))
        (table.show(visit))
        @for one in &files {
            (ui::card_with("Proposed as files", ui::badge(status(one.state).0, status(one.state).1), html! {
                p { (pluralize(one.offers.len() as u64, "offer")) ": " bdi { (one.offers.join(", ")) } }
                @if let Some(reason) = &one.reason { blockquote { (reason) } }
                (visit.button(&format!("{CONSOLE_PREFIX}/offers/withdraw"), "Withdraw proposal", "danger", &[]))
            }))
        }
    };
    Ok(visit.page("Offers", MenuItem::Offers, &body))
}

/// `GET /console/offers/id/{id}`
pub(super) async fn show(visit: &Visit, id: &str) -> Result<HttpResponse, ApiError> {
    let offers = offers(visit).await?;
    let (offer, path) = (find(&offers, id)?, offer_path(id));
    let (item, (label, tone)) = (&offer.item, status(offer.state));
    let counted: PartnerLeadsAnswer = visit.api.get(&api_path(visit, "/leads")).await?;
    let rule = rule_of(item);
    let size = if offer.has_locked_rules {
        html! {}
    } else {
        audience(visit, rule.as_deref()).await
    };
    let actions = html! {
        @if offer.proposed_at.is_some() { (visit.button(&format!("{path}/withdraw"), "Withdraw proposal", "danger", &[])) }
        (ui::link_button(&format!("{path}/edit"), "Edit", "primary"))
    };
    let about = html! {
        @if offer.proposed_at.is_some() {
            "Proposed " (visit.formatter.timestamp(offer.proposed_at)) "."
            @if offer.is_published { " Customers still get the published version." }
        }
    };
    let money = |key: &str| html! { (item[key].as_f64().map_or_else(|| "None".to_owned(), |it| visit.formatter.money(it))) };
    let day = |key: &str| html! { (item["valid"][key].as_str().unwrap_or("Open")) };
    let facts = [("Price", money("price")), ("First day", day("from")), ("Last day", day("to"))];
    let header = Header::new(title(offer))
        .back("Offers", &format!("{CONSOLE_PREFIX}/offers"))
        .badge(ui::badge(label, tone));
    let body = html! {
        (header.about(about).actions(actions))
        @if let Some(reason) = &offer.reason { (ui::notice(Tone::Bad, html! { "Rejected: " bdi { (reason) } })) }
        div.figures {
            (size)
            (ui::figure("Leads", leads(&counted, offer).1, format!("Last 30 days, in steps of {}", counted.step)))
            (ui::figure("Fee per lead", money("partner_pays"), "For each acceptance"))
        }
        div.columns {
            (ui::card("Messages", messages(visit, item)))
            div {
                (ui::card("Details", ui::facts(&facts)))
                (ui::card("Who can get it", html! {
                    @if offer.has_locked_rules { p { "Set by the operator" } }
                    @else { p { bdi { (rules::sentence(visit, &rule.unwrap_or_default())) } } }
                }))
            }
        }
    };
    Ok(visit.page(title(offer), MenuItem::Offers, &body))
}

/// All rules of an offer as one.
pub(super) fn rule_of(item: &Json) -> Option<String> {
    let rules = item["rules"].as_object().into_iter().flat_map(|rules| rules.values());
    rules.map(plain_text).reduce(|all, rule| format!("({all}) && ({rule})"))
}

/// How many customers a rule matches, as far as the partner may know.
pub(crate) async fn audience(visit: &Visit, rule: Option<&str>) -> Markup {
    let query = AudienceQuery { matches: rule.unwrap_or("true").to_owned() };
    let (size, note) = match visit.api.query::<AudienceAnswer>(&api_path(visit, "/audience"), &query).await {
        Ok(AudienceAnswer { customers: Some(count), .. }) => {
            (format!("About {}", format_count(count)), "Customers who match".to_owned())
        }
        Ok(answer) => {
            (format!("Under {}", format_count(answer.smallest)), "Smaller counts are not shown".to_owned())
        }
        Err(why) => ("Unknown".to_owned(), why.detail().to_owned()),
    };
    ui::figure("Audience size", size, note)
}

/// An offer's texts as they are written.
pub(super) fn messages(visit: &Visit, item: &Json) -> Markup {
    html! {
        div.previews {
            @for owner in std::iter::once(item).chain(item["variants"].as_array().into_iter().flatten()) {
                @for (place, content) in owner["content"].as_object().into_iter().flatten() {
                    (message::entry(place, owner["language"].as_str(), &device::show_source(visit, place, content)))
                }
            }
        }
    }
}

/// Sends the editor's offer. `None`: the form has errors now.
pub(super) async fn propose(
    visit: &Visit,
    form: &Form,
    edit: ItemEdit,
) -> Result<Option<HttpResponse>, ApiError> {
    let ItemEdit { id, mut item, .. } = edit;
    item.iter_mut().for_each(|item| super::inputs::set(item, &["id"], Json::Null));
    let path = api_path(visit, &format!("/offers/{}", encode(&id)));
    match visit.api.send(Method::PUT, &path, &OfferProposalBody { item }).await {
        Ok(()) => return Ok(Some(visit.done(&offer_path(&id), "Your proposal was sent for approval."))),
        Err(why) if why.status.is_client_error() && !why.is_forbidden() => {
            Rejected(why).report(form, &format!("offers.{id}"));
        }
        Err(why) => return Err(why),
    }
    Ok(None)
}

/// `POST /console/offers/id/{id}/withdraw`, and `POST /console/offers/withdraw` for proposed files.
pub(super) async fn withdraw(
    visit: Visit,
    request: HttpRequest,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    let (form, list) = (visit.read_form(payload).await?, format!("{CONSOLE_PREFIX}/offers"));
    if !form.is_confirmed() {
        let body =
            html! { p { "What you have proposed is deleted. Offers that are published stay as they are." } };
        let step = Confirm::danger("Withdraw this proposal?", body, "Withdraw", &list);
        return Ok(visit.confirm(&form, MenuItem::Offers, &step));
    }
    let offer = request.match_info().load::<IdPath>().map(|IdPath { id }| format!("/offers/{}", encode(&id)));
    visit.api.send(Method::DELETE, &api_path(&visit, &offer.unwrap_or_default()), &()).await?;
    Ok(visit.done(&list, "The proposal was withdrawn."))
}
