//! The customer's rights: consent by purpose and channel, a copy of their data, and erasure.

use super::actions::button;
use super::{api_path, search};
use crate::formatting::{channel, plain, sentence};
use crate::layout::refusal;
use crate::own_api::ApiRefusal;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use crate::visit::Visit;
use actix_web::HttpResponse;
use actix_web::http::header::CONTENT_DISPOSITION;
use maud::{Markup, html};
use node_api::consent::{ConsentAnswer, ConsentWord, ConsentsAnswer};
use node_api::customer::CustomerAnswer;
use node_api::export_text;
use node_api::identity::{ErasureRequest, ErasureRequestsAnswer};
use node_api::url::{customer_path, encode};
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::base::consent::ANY_CHANNEL;
use serde_json::value::RawValue;

/// Each purpose as a whole, and by channel for marketing and where a channel differs.
pub(super) async fn consents(visit: &Visit, customer: &CustomerAnswer) -> Markup {
    let answer = match visit.api.get::<ConsentsAnswer>(&customer_path(&customer.customer, "/consents")).await
    {
        Ok(answer) => answer,
        Err(why) => return ui::card("Consent", refusal("Consent", &why)),
    };
    let mut purposes = Vec::from_iter(&answer.permitted);
    purposes.sort_by_key(|(purpose, _)| ***purpose != *"marketing");
    let body = html! {
        @for (purpose, channels) in purposes {
            @let permitted = channels.values().filter(|is_permitted| **is_permitted).count();
            @let is_mixed = (1..channels.len()).contains(&permitted);
            ul.plain.consents {
                (consent(visit, &answer.consents, purpose, ANY_CHANNEL, Some(permitted > 0).filter(|_| !is_mixed)))
                @for (id, is_permitted) in channels {
                    @if **id != *ANY_CHANNEL && (is_mixed || **purpose == *"marketing") {
                        (consent(visit, &answer.consents, purpose, id, Some(*is_permitted)))
                    }
                }
            }
        }
    };
    ui::card("Consent", body)
}

/// `is_permitted` is `None` where only some channels are.
fn consent(
    visit: &Visit,
    records: &[ConsentAnswer],
    purpose: &str,
    by: &str,
    is_permitted: Option<bool>,
) -> Markup {
    let applies =
        |one: &&ConsentAnswer| *one.purpose == *purpose && [by, ANY_CHANNEL].contains(&&*one.channel);
    let newest = records.iter().filter(applies).max_by_key(|one| one.at);
    let is_opted_out =
        newest.is_some_and(|one| matches!(one.state, ConsentWord::Denied | ConsentWord::Withdrawn));
    let (state, tone) = match is_permitted {
        None => ("Some channels", Tone::Info),
        Some(true) => ("Allowed", Tone::Good),
        Some(false) if is_opted_out => ("Opted out", Tone::Bad),
        Some(false) => ("No consent", Tone::Neutral),
    };
    let label = if by == ANY_CHANNEL { plain(purpose) } else { channel(by) };
    let all = if by == ANY_CHANNEL && purpose == "marketing" { " of all" } else { "" };
    let fields = [("purpose", purpose), ("channel", by)];
    html! {
        li {
            span {
                (sentence(&label))
                @if let Some(one) = newest.filter(|one| *one.channel == *by) {
                    span.quiet.small { (visit.formatter.moment(one.at)) }
                }
            }
            (ui::badge(state, tone))
            @if is_permitted == Some(false) {
                @if visit.may(Right::Consents) { (button(visit, "granted", "Opt in", "small quiet", &fields)) }
            } @else if visit.may(Right::OptOut) {
                (button(visit, "withdrawn", &format!("Opt out{all}"), "small quiet", &fields))
            }
        }
    }
}

/// Requests for access and for erasure.
pub(super) async fn data(visit: &Visit, customer: &CustomerAnswer) -> Markup {
    let id = &customer.customer;
    let open = visit.api.get::<ErasureRequestsAnswer>(&customer_path(id, "/erasure-request")).await;
    let request = open.as_ref().ok().and_then(|open| open.requests.first());
    let body = html! {
        @if let Err(why) = &open { (refusal("The erasure request", why)) }
        @if let Some(one) = request {
            (ui::notice(Tone::Warn, html! { "Erasure requested " (visit.formatter.moment(one.at)) " by " bdi { (one.by) } "." }))
            @if one.overdue { p { (ui::badge("Overdue", Tone::Bad)) } }
        }
        p.quiet.small {
            @if visit.may(Right::SeePrivate) { "The download holds everything that is stored about the customer." }
            @else { "If private attributes exist, only an administrator's download is complete." }
        }
        div.actions {
            a.button download href={ (CONSOLE_PREFIX) "/customers/" (encode(id)) "/data?as=text" } { "Download data" }
            a.button.quiet download href={ (CONSOLE_PREFIX) "/customers/" (encode(id)) "/data" } { "As JSON" }
            @if visit.may(Right::Consents) {
                @if request.is_some() { (button(visit, "keep", "Withdraw request", "", &[])) }
                @else { (button(visit, "request_erasure", "Request erasure", "", &[])) }
            }
            @if request.is_some() && visit.may(Right::Erase) { (button(visit, "erase", "Erase now", "danger", &[])) }
        }
    };
    ui::card("Personal data", body)
}

/// `GET /console/customers/{id}/data[?as=text]`
pub(super) async fn download(visit: Visit) -> Result<HttpResponse, ApiRefusal> {
    let export: Box<RawValue> = visit.api.get(&api_path(&visit, "/export")?).await?;
    let (extension, kind, body) = match visit.query().text("as") {
        "text" => {
            ("txt", "text/plain; charset=utf-8", export_text::render(&serde_json::from_str(export.get())?))
        }
        _ => ("json", "application/json", export.get().to_owned()),
    };
    let file = (CONTENT_DISPOSITION, format!("attachment; filename=\"customer-data.{extension}\""));
    Ok(HttpResponse::Ok().content_type(kind).insert_header(file).body(body))
}

/// The open requests for erasure, for who may erase.
pub(super) async fn requests(visit: &Visit) -> Markup {
    if !visit.may(Right::Erase) {
        return html! {};
    }
    let customer = |one: &ErasureRequest| Cell::link(&one.customer, search::address(visit, &one.customer));
    match visit.api.get::<ErasureRequestsAnswer>("/v1/erasure-requests").await {
        Err(why) => refusal("Erasure requests", &why),
        Ok(open) => Table::new("erasure-requests", &open.requests)
            .title("Erasure requests")
            .column("Customer", customer)
            .column("Requested", |one| Cell::time(&visit.formatter, one.at))
            .status("Status", |one| if one.overdue { ("Overdue", Tone::Bad) } else { ("Open", Tone::Info) })
            .column("Recorded by", |one| Cell::text(&one.by))
            .empty(ui::empty("No open erasure requests", "Requests that agents record appear here.", ""))
            .show(visit),
    }
}
