//! Finding a caller. Only a known customer has a page, so a mistyped number can't become one.

use super::{api_path, is_framed, privacy};
use crate::form::Form;
use crate::import;
use crate::layout::{Place, lead_to};
use crate::own_api::ApiRefusal;
use crate::ui::{self, Header, Tone};
use crate::visit::Visit;
use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use futures_util::future::try_join;
use maud::{Markup, html};
use node_api::customer::CustomerAnswer;
use node_api::identity::MatchesAnswer;
use node_api::url::encode;
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::base::customer_id::CustomerId;

/// `GET /console/customers`
pub(super) async fn page(visit: Visit) -> Result<HttpResponse, ApiRefusal> {
    visit.require(Right::SeeCustomer)?;
    let form = visit.query();
    if let Some(id) = CustomerId::new(form.text("id")) {
        return Ok(lead_to(&address(&visit, id.as_str())));
    }
    if form.has("id") {
        form.fail("id", "This is too long for an ID, a phone number or an e-mail address.");
    }
    let body = html! { (search(&visit, &form)) (privacy::requests(&visit).await) };
    Ok(visit.form_page("Customers", Place::Customers, &body, &form))
}

/// The customer whom the page's address names, or else a redirect, a choice or the search again.
pub(super) async fn resolve(visit: &Visit) -> Result<Result<CustomerAnswer, HttpResponse>, ApiRefusal> {
    let (path, matches) = (api_path(visit, "")?, api_path(visit, "/matches")?);
    let (customer, MatchesAnswer { customers }) =
        try_join(visit.api.get::<CustomerAnswer>(&path), visit.api.get::<MatchesAnswer>(&matches)).await?;
    match &customers[..] {
        [id] if *id == customer.customer => return Ok(Ok(customer)),
        [id] => return Ok(Err(lead_to(&address(visit, id)))),
        _ => {}
    }
    let typed = visit.customer_id()?;
    let lacks_country = visit.formatter.playbook().is_some_and(|playbook| playbook.phone_country().is_none());
    let found = html! {
        @if customers.is_empty() {
            strong { "No customer found for “" bdi { (typed.as_str()) } "”. " } "Check the spelling"
            @if lacks_country && typed.as_str().starts_with('0') { ", and begin a phone number with its country code" } "."
        } @else {
            strong { "Several customers match. " } "Ask the caller which one is theirs:"
            ul { @for id in &customers { li { a href=(address(visit, id)) { bdi { (id) } } } } }
        }
    };
    let body = html! {
        @if is_framed(visit) { (Header::new("Customer")) } @else { (search(visit, &Form::of(&[("id", typed.as_str())]))) }
        (ui::notice(Tone::Warn, found))
    };
    let mut response = visit.page("Customers", Place::Customers, &body);
    if customers.is_empty() {
        *response.status_mut() = StatusCode::NOT_FOUND;
    }
    Ok(Err(response))
}

/// A customer's page, within the frame if the reader is.
pub(super) fn address(visit: &Visit, id: &str) -> String {
    format!("{CONSOLE_PREFIX}/{}/{}", if is_framed(visit) { "frame" } else { "customers" }, encode(id))
}

fn search(visit: &Visit, form: &Form) -> Markup {
    let field = form.field("id", "Phone number, e-mail address or customer ID");
    html! {
        (Header::new("Customers").about("Find a caller to see their best offer, history and consent.").actions(import::link(visit)))
        form.card.narrow action={ (CONSOLE_PREFIX) "/customers" } role="search" {
            (field.hint("Spaces, dashes and capital letters do not matter.").required().input("search"))
            div.actions { button.primary { "Search" } }
        }
    }
}
