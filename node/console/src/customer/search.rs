//! Customer search. Only existing customers have a page, so a mistyped number can't create a customer.

use super::{api_path, is_framed, privacy};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::import;
use crate::layout::{MenuItem, redirect_to};
use crate::page_context::PageContext;
use crate::ui::{self, Header, Tone};
use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use futures_util::future::try_join;
use maud::{Html, html};
use node_api::customer::CustomerAnswer;
use node_api::identity::MatchesAnswer;
use node_api::scan::{SegmentPage, SegmentQuery};
use node_api::url::encode;
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::base::customer_id::CustomerId;

/// The entries that are scanned for the list. Some of them are aliases.
const SCANNED: i64 = 40;

/// `GET /console/customers`
pub(super) async fn page(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::SeeCustomer)?;
    let form = context.query();
    if let Some(id) = CustomerId::new(form.text("id")) {
        return Ok(redirect_to(&page_url(&context, id.as_str())));
    }
    if form.has("id") {
        form.fail("id", "This is too long for an ID, a phone number or an e-mail address.");
    }
    let body =
        html! { (search(&context, &form)) (examples(&context).await) (privacy::requests(&context).await) };
    Ok(context.form_page("Customers", MenuItem::Customers, &body, &form))
}

/// Resolves the id in the URL to a customer. Otherwise returns a redirect, a list of matches, or the search page.
pub(super) async fn resolve(context: &PageContext) -> Result<Result<CustomerAnswer, HttpResponse>, ApiError> {
    let path = api_path(context, "")?;
    let matches = api_path(context, "/matches")?;
    let (customer, MatchesAnswer { customers }) =
        try_join(context.api.get::<CustomerAnswer>(&path), context.api.get::<MatchesAnswer>(&matches))
            .await?;
    match &customers[..] {
        [id] if *id == customer.customer => return Ok(Ok(customer)),
        [id] => return Ok(Err(redirect_to(&page_url(context, id)))),
        _ => {}
    }
    let entered_id = context.customer_id()?;
    let lacks_country =
        context.formatter.playbook().is_some_and(|playbook| playbook.phone_country().is_none());
    let message = html! {
        @if customers.is_empty() {
            strong { "No customer found for “" bdi { (entered_id.as_str()) } "”. " } "Check the spelling"
            @if lacks_country && entered_id.as_str().starts_with('0') { ", and begin a phone number with its country code" } "."
        } @else {
            strong { "Several customers match. " } "Ask the caller which one is theirs:"
            ul { @for id in &customers { li { a href=(page_url(context, id)) { bdi { (id) } } } } }
        }
    };
    let body = html! {
        @if is_framed(context) { (Header::new("Customer")) } @else { (search(context, &Form::from_pairs(&[("id", entered_id.as_str())]))) }
        (ui::notice(Tone::Warn, message))
    };
    let mut response = context.page("Customers", MenuItem::Customers, &body);
    if customers.is_empty() {
        *response.status_mut() = StatusCode::NOT_FOUND;
    }
    Ok(Err(response))
}

/// The URL of a customer's page, in its embedded form if the current page is embedded.
pub(super) fn page_url(context: &PageContext, id: &str) -> String {
    format!("{CONSOLE_PREFIX}/{}/{}", if is_framed(context) { "frame" } else { "customers" }, encode(id))
}

/// The first customers of a scan, for a user who may list them.
async fn examples(context: &PageContext) -> Html {
    if !context.may(Right::List) {
        return html! {};
    }

    let query = SegmentQuery { limit: Some(SCANNED), ..SegmentQuery::default() };
    let page = context.api.query::<SegmentPage>("/v1/customers", &query).await;
    let ids = page.map(|page| page.customers).unwrap_or_default();
    let links =
        html! { div.actions { @for id in &ids { (ui::link_button(&page_url(context, id), id, "small")) } } };

    html! { @if !ids.is_empty() { (ui::card("Some of your customers", links)) } }
}

fn search(context: &PageContext, form: &Form) -> Html {
    let field = form.field("id", "Phone number, e-mail address or customer ID");
    html! {
        (Header::new("Customers").description("Find a caller to see their best offer, history and consent.").actions(import::link(context)))
        form.card.narrow action={ (CONSOLE_PREFIX) "/customers" } role="search" {
            (field.hint("Small letters also find an ID in capitals. Spaces and dashes in a phone number do not matter.").required().input("search"))
            div.actions { button.primary { "Search" } }
        }
    }
}
