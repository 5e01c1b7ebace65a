//! The customer's rights: consent by purpose and channel, a copy of their data, and erasure.

use super::actions::button;
use super::{api_path, search};
use crate::api_client::ApiError;
use crate::formatting::{capitalize, channel, format_count, humanize};
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use actix_web::HttpResponse;
use actix_web::http::header::CONTENT_DISPOSITION;
use maud::{Html, html};
use node_api::consent::{ConsentAnswer, ConsentWord, ConsentsAnswer};
use node_api::customer::CustomerAnswer;
use node_api::export_text;
use node_api::identity::{ErasureRequest, ErasureRequestsAnswer};
use node_api::url::customer_path;
use node_web::access::rights::Right;
use playbook::base::consent::ANY_CHANNEL;
use serde_json::value::RawValue;

/// Renders a row per purpose. Marketing, and any purpose whose channels differ, also gets a row per channel.
pub(super) async fn consents(context: &PageContext, customer: &CustomerAnswer) -> Html {
    let response =
        match context.api.get::<ConsentsAnswer>(&customer_path(&customer.customer, "/consents")).await {
            Ok(response) => response,
            Err(error) => return ui::card("Consent", error_notice("Consent", &error)),
        };
    let mut purposes = Vec::from_iter(&response.permitted);
    purposes.sort_by_key(|(purpose, _)| ***purpose != *"marketing");
    let body = html! {
        @for (purpose, channels) in purposes {
            @let permitted = channels.values().filter(|is_permitted| **is_permitted).count();
            @let is_mixed = (1..channels.len()).contains(&permitted);
            ul.plain.consents {
                (consent(context, &response.consents, purpose, ANY_CHANNEL, (!is_mixed).then_some(permitted > 0)))
                @for (id, is_permitted) in channels {
                    @if **id != *ANY_CHANNEL && (is_mixed || **purpose == *"marketing") {
                        (consent(context, &response.consents, purpose, id, Some(*is_permitted)))
                    }
                }
            }
        }
    };
    ui::card("Consent", body)
}

/// Renders one row. `is_permitted` is `None` if only some channels are permitted.
fn consent(
    context: &PageContext,
    records: &[ConsentAnswer],
    purpose: &str,
    channel_id: &str,
    is_permitted: Option<bool>,
) -> Html {
    let applies = |record: &&ConsentAnswer| {
        *record.purpose == *purpose && [channel_id, ANY_CHANNEL].contains(&&*record.channel)
    };
    let newest = records.iter().filter(applies).max_by_key(|record| record.at);
    let is_opted_out =
        newest.is_some_and(|record| matches!(record.state, ConsentWord::Denied | ConsentWord::Withdrawn));
    let (state, tone) = match is_permitted {
        None => ("Some channels", Tone::Info),
        Some(true) => ("Allowed", Tone::Good),
        Some(false) if is_opted_out => ("Opted out", Tone::Bad),
        Some(false) => ("No consent", Tone::Neutral),
    };
    let label = if channel_id == ANY_CHANNEL { humanize(purpose) } else { channel(channel_id) };
    let label_suffix = if channel_id == ANY_CHANNEL && purpose == "marketing" { " of all" } else { "" };
    let fields = [("purpose", purpose), ("channel", channel_id)];
    html! {
        li {
            span {
                (capitalize(&label))
                @if let Some(record) = newest.filter(|record| *record.channel == *channel_id) {
                    span.quiet.small { (context.formatter.timestamp(record.at)) }
                }
            }
            (ui::badge(state, tone))
            @if is_permitted == Some(false) {
                @if context.may(Right::Consents) { (button(context, "granted", "Opt in", "small quiet", &fields)) }
            } @else if context.may(Right::OptOut) {
                (button(context, "withdrawn", &format!("Opt out{label_suffix}"), "small quiet", &fields))
            }
        }
    }
}

/// The card for data access and erasure requests.
pub(super) async fn personal_data(context: &PageContext, customer: &CustomerAnswer) -> Html {
    let id = &customer.customer;
    let open = context.api.get::<ErasureRequestsAnswer>(&customer_path(id, "/erasure-request")).await;
    let request = open.as_ref().ok().and_then(|open| open.requests.first());
    let body = html! {
        @if let Err(error) = &open { (error_notice("The erasure request", error)) }
        @if let Some(request) = request {
            (ui::notice(Tone::Warn, html! { "Erasure requested " (context.formatter.timestamp(request.at)) " by " bdi { (request.by) } "." }))
            @if request.overdue { p { (ui::badge("Overdue", Tone::Bad)) } }
        }
        p.quiet.small {
            @if context.may(Right::SeePrivate) { "The download holds everything that is stored about the customer." }
            @else { "If private attributes exist, only an administrator's download is complete." }
        }
        div.actions {
            a.button download href={ (super::path(id)) "/data?as=text" } { "Download data" }
            a.button.quiet download href={ (super::path(id)) "/data" } { "As JSON" }
            @if context.may(Right::Consents) {
                @if request.is_some() { (button(context, "keep", "Withdraw request", "", &[])) }
                @else { (button(context, "request_erasure", "Request erasure", "", &[])) }
            }
            @if request.is_some() && context.may(Right::Erase) { (button(context, "erase", "Erase now", "danger", &[])) }
        }
    };
    ui::card("Personal data", body)
}

/// `GET /console/customers/{id}/data[?as=text]`
pub(super) async fn download(context: PageContext) -> Result<HttpResponse, ApiError> {
    let export: Box<RawValue> = context.api.get(&api_path(&context, "/export")?).await?;
    let (extension, content_type, body) = match context.query().text("as") {
        "text" => {
            ("txt", "text/plain; charset=utf-8", export_text::render(&serde_json::from_str(export.get())?))
        }
        _ => ("json", "application/json", export.get().to_owned()),
    };
    let file = (CONTENT_DISPOSITION, format!("attachment; filename=\"customer-data.{extension}\""));
    Ok(HttpResponse::Ok().content_type(content_type).insert_header(file).body(body))
}

/// The open erasure requests, for users who may erase.
pub(super) async fn requests(context: &PageContext) -> Html {
    if !context.may(Right::Erase) {
        return html! {};
    }
    let customer = |request: &ErasureRequest| {
        Cell::link(&request.customer, search::page_url(context, &request.customer))
    };
    match context.api.get::<ErasureRequestsAnswer>("/v1/erasure-requests").await {
        Err(error) => error_notice("Erasure requests", &error),
        Ok(open) => Table::new("erasure-requests", &open.requests)
            .title(&match open.omitted {
                0 => "Erasure requests".to_owned(),
                omitted => format!(
                    "The oldest of {} erasure requests",
                    format_count((open.requests.len() + omitted) as u64)
                ),
            })
            .column("Customer", customer)
            .column("Requested", |request| Cell::time(&context.formatter, request.at))
            .status(
                "Status",
                |request| if request.overdue { ("Overdue", Tone::Bad) } else { ("Open", Tone::Info) },
            )
            .column("Recorded by", |request| Cell::text(&request.by))
            .empty(ui::empty("No open erasure requests", "Requests that agents record appear here.", ""))
            .render(context),
    }
}
