//! A partner's pages: its offers with their status, audience size and leads. It proposes them in [`super::offer_editor`].

use super::change::Rejected;
use super::{device, message, offer_path};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{format_count, pluralize};
use crate::layout::{MenuItem, error_notice};
use crate::page_context::{IdPath, PageContext};
use crate::rules;
use crate::table::{Cell, Table};
use crate::ui::{self, Confirm, Header, Tone};
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::{Html, html};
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

fn api_path(context: &PageContext, rest: &str) -> String {
    format!("/v1/proposals/{}{rest}", encode(context.caller.partner().map_or("", |name| name)))
}

pub(super) async fn offers(context: &PageContext) -> Result<Vec<PartnerOffer>, ApiError> {
    Ok(context.api.get::<PartnerOffersAnswer>(&api_path(context, "/offers")).await?.offers)
}

pub(super) fn find<'a>(offers: &'a [PartnerOffer], id: &str) -> Result<&'a PartnerOffer, ApiError> {
    let offer = offers.iter().find(|offer| offer.id == id);
    offer.ok_or_else(|| Problem::not_found("unknown_offer", "there is no such offer of this partner").into())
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

fn leads(response: &PartnerLeadsAnswer, offer: &PartnerOffer) -> (f64, String) {
    match response.leads.get(&offer.id) {
        Some(count) => (*count as f64, format!("{}+", format_count(*count))),
        None if offer.is_published => (0.0, format!("Under {}", response.step)),
        None => (0.0, "–".to_owned()),
    }
}

/// `GET /console/offers`
pub(super) async fn list(context: &PageContext) -> Result<HttpResponse, ApiError> {
    let header =
        Header::new("Offers").description("Your offers. Customers see a proposal only after it is approved.");
    let offers = match offers(context).await {
        Ok(offers) => offers,
        Err(error) => {
            return Ok(context.page(
                "Offers",
                MenuItem::Offers,
                &html! { (header) (error_notice("Your offers", &error)) },
            ));
        }
    };
    let lead_counts: PartnerLeadsAnswer = context.api.get(&api_path(context, "/leads")).await?;
    let mut file_proposals = context.api.get::<ProposalsAnswer>("/v1/proposals").await?.proposals;
    file_proposals.retain(|proposal| proposal.state != ProposalState::InForce);
    let new_button = ui::link_button(&format!("{CONSOLE_PREFIX}/offers/new"), "Propose an offer", "primary");
    let table = Table::new("offers", &offers)
        .search("Search offers")
        .column("Offer", |offer| Cell::link(title(offer), offer_path(&offer.id)))
        .status("Status", |offer| status(offer.state))
        .column("Fee per lead", |offer| Cell::money(&context.formatter, offer.item["partner_pays"].as_f64()))
        .column("Leads (30 days)", |offer| {
            let (count, label) = leads(&lead_counts, offer);
            Cell::number(count, label)
        })
        .empty(ui::empty(
            "No offers yet",
            "Describe an offer and who it is for. A publisher then reviews it.",
            &new_button,
        ));
    let body = html! {
        (header.actions(&new_button))
        (table.render(context))
        @for proposal in &file_proposals {
            (ui::card_with("Proposed as files", ui::badge(status(proposal.state).0, status(proposal.state).1), html! {
                p { (pluralize(proposal.offers.len() as u64, "offer")) ": " bdi { (proposal.offers.join(", ")) } }
                @if let Some(reason) = &proposal.reason { blockquote { (reason) } }
                (context.button(&format!("{CONSOLE_PREFIX}/offers/withdraw"), "Withdraw proposal", "danger", &[]))
            }))
        }
    };
    Ok(context.page("Offers", MenuItem::Offers, &body))
}

/// `GET /console/offers/id/{id}`
pub(super) async fn show(context: &PageContext, id: &str) -> Result<HttpResponse, ApiError> {
    let offers = offers(context).await?;
    let offer = find(&offers, id)?;
    let path = offer_path(id);
    let item = &offer.item;
    let (label, tone) = status(offer.state);
    let lead_counts: PartnerLeadsAnswer = context.api.get(&api_path(context, "/leads")).await?;
    let rule = combined_rule(item);
    let size = if offer.has_locked_rules {
        html! {}
    } else {
        audience(context, rule.as_deref()).await
    };
    let actions = html! {
        @if offer.proposed_at.is_some() { (context.button(&format!("{path}/withdraw"), "Withdraw proposal", "danger", &[])) }
        (ui::link_button(&format!("{path}/edit"), "Edit", "primary"))
    };
    let description = html! {
        @if offer.proposed_at.is_some() {
            "Proposed " (context.formatter.timestamp(offer.proposed_at)) "."
            @if offer.is_published { " Customers still get the published version." }
        }
    };
    let money = |key: &str| html! { (item[key].as_f64().map_or_else(|| "None".to_owned(), |amount| context.formatter.money(amount))) };
    let day = |key: &str| html! { (item["valid"][key].as_str().unwrap_or("Open")) };
    let properties = [("Price", money("price")), ("First day", day("from")), ("Last day", day("to"))];
    let header = Header::new(title(offer)).back_to(MenuItem::Offers).badge(ui::badge(label, tone));
    let body = html! {
        (header.description(description).actions(actions))
        @if let Some(reason) = &offer.reason { (ui::notice(Tone::Bad, html! { "Rejected: " bdi { (reason) } })) }
        div.figures {
            (size)
            (ui::figure("Leads", leads(&lead_counts, offer).1, format!("Last 30 days, in steps of {}", lead_counts.step)))
            (ui::figure("Fee per lead", money("partner_pays"), "For each customer who accepts"))
        }
        div.columns {
            (ui::card("Messages", messages(context, item)))
            div {
                (ui::card("Details", ui::properties(&properties)))
                (ui::card("Who can get it", html! {
                    @if offer.has_locked_rules { p { "Set by the operator" } }
                    @else { p { bdi { (rules::sentence(context, &rule.unwrap_or_default())) } } }
                }))
            }
        }
    };
    Ok(context.page(title(offer), MenuItem::Offers, &body))
}

/// The conjunction of all rules of an offer.
pub(super) fn combined_rule(item: &Json) -> Option<String> {
    let rules = item["rules"].as_object().into_iter().flat_map(|rules| rules.values());
    rules.map(plain_text).reduce(|combined, rule| format!("({combined}) && ({rule})"))
}

/// The number of customers that a rule matches, at the precision that the partner is allowed to see.
pub(crate) async fn audience(context: &PageContext, rule: Option<&str>) -> Html {
    let query = AudienceQuery { matches: rule.unwrap_or("true").to_owned() };
    let (size, note) =
        match context.api.query::<AudienceAnswer>(&api_path(context, "/audience"), &query).await {
            Ok(AudienceAnswer { customers: Some(count), .. }) => {
                (format!("About {}", format_count(count)), "Customers who match".to_owned())
            }
            Ok(response) => (
                format!("Under {}", format_count(response.smallest)),
                "Smaller counts are not shown".to_owned(),
            ),
            Err(error) => ("Unknown".to_owned(), error.detail().to_owned()),
        };
    ui::figure("Audience size", size, note)
}

/// An offer's texts, with their placeholders unfilled.
pub(super) fn messages(context: &PageContext, item: &Json) -> Html {
    html! {
        div.previews {
            @for owner in std::iter::once(item).chain(item["variants"].as_array().into_iter().flatten()) {
                @for (placement, content) in owner["content"].as_object().into_iter().flatten() {
                    (message::entry(placement, owner["language"].as_str(), &device::show_source(context, placement, content)))
                }
            }
        }
    }
}

/// Submits the edited offer as a proposal. Returns `None` after recording errors in the form.
pub(super) async fn propose(
    context: &PageContext,
    form: &Form,
    edit: ItemEdit,
) -> Result<Option<HttpResponse>, ApiError> {
    let ItemEdit { id, mut item, .. } = edit;
    item.iter_mut().for_each(|item| super::inputs::set(item, &["id"], Json::Null));
    let path = api_path(context, &format!("/offers/{}", encode(&id)));
    match context.api.send(Method::PUT, &path, &OfferProposalBody { item }).await {
        Ok(()) => {
            return Ok(Some(
                context.redirect_with_notice(&offer_path(&id), "Your proposal was sent for approval."),
            ));
        }
        Err(error) if error.status.is_client_error() && !error.is_forbidden() => {
            Rejected(error).report(form, &format!("offers.{id}"));
        }
        Err(error) => return Err(error),
    }
    Ok(None)
}

/// `POST /console/offers/id/{id}/withdraw`, and `POST /console/offers/withdraw` for proposed files.
pub(super) async fn withdraw(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    let list = MenuItem::Offers.path();
    if !form.is_confirmed() {
        let body =
            html! { p { "What you have proposed is deleted. Offers that are published stay as they are." } };
        let confirmation = Confirm::danger("Withdraw this proposal?", body, "Withdraw", &list);
        return Ok(context.confirm(&form, MenuItem::Offers, &confirmation));
    }
    let offer =
        context.request.match_info().load::<IdPath>().map(|IdPath { id }| format!("/offers/{}", encode(&id)));
    context.api.send(Method::DELETE, &api_path(&context, &offer.unwrap_or_default()), &()).await?;
    Ok(context.redirect_with_notice(&list, "The proposal was withdrawn."))
}
