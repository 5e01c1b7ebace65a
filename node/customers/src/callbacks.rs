//! Receipts and replies in a gateway's own format: the routes that read them through a channel's mapping, and the entry points for
//! kinds of channel that receive them themselves.

use crate::decisions::record_response;
use crate::receipts::about_address;
use crate::replies::{customer_at, from_address, required_address};
use actix_web::http::StatusCode;
use actix_web::{HttpMessage, HttpRequest, HttpResponse, web};
use node_api::limits::shortened;
use node_api::response::{ResponseAnswer, ResponseReport, ResponseWord};
use node_api::text_reply::{ReplyAnswer, ReplyReport};
use node_api::value::text_at;
use node_delivery::gateway_ids;
use node_web::access::caller::Caller;
use node_web::admission::require_channel;
use node_web::error::Problem;
use node_web::{Core, HeadRequest, path_parameter, request};
use playbook::base::customer_id::CustomerId;
use playbook::http_channel::HttpChannel;
use playbook::{Destination, Name};
use serde_json::Value as Json;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::sleep;

path_parameter!(ChannelPath, "id", "the channel's id");

/// The size of a callback's body at most.
pub(crate) const BODY_BYTES_MAX: usize = 64 << 10;
/// A receipt may overtake the response that gives its message an id. The pauses before the lookups of that id.
const LOOKUP_PAUSES_MS: [u64; 4] = [0, 50, 250, 1_000];
/// Disambiguates replies received in the same millisecond.
static REPLY_COUNT: AtomicU64 = AtomicU64::new(0);

/// Records a receipt. Without a customer, it is for the one last sent to at its address.
pub async fn receipt(
    core: &Core,
    caller: &Caller,
    mut customer: Option<CustomerId>,
    report: ResponseReport,
) -> Result<ResponseAnswer, Problem> {
    let response = report.clone().into_response()?;
    let concerns_address = report.address.is_some()
        || matches!(report.response, ResponseWord::Bounced | ResponseWord::Complained);
    match &customer {
        Some(customer) if !concerns_address => {
            return Ok(record_response(core, caller, customer, response).await?.1.into());
        }
        Some(_) => {}
        None => {
            let playbook = core.node.require_playbook()?.playbook;
            let address = required_address(report.address.as_deref(), &playbook)?;
            customer = customer_at(core, &address, &playbook).await?;
        }
    }
    Box::pin(about_address(core, caller, customer, &report, response)).await
}

/// Records a reply from an address. It is durable when this returns.
pub async fn reply(core: &Core, report: ReplyReport) -> Result<ReplyAnswer, Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    let (address, text) = (required_address(report.address.as_deref(), &playbook)?, report.into_text()?);
    let (_, heard) = from_address(core, &playbook, &address, None, text).await?;
    Ok(ReplyAnswer { matched: Some(heard.matched), ..heard.into() })
}

/// `GET` and `POST /v1/channels/{id}/receipts`
pub(crate) async fn mapped_receipt(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    ChannelPath(id): ChannelPath,
    payload: web::Payload,
) -> Result<HttpResponse, Problem> {
    let callback = Callback::read(&request, &core, &caller, id, payload).await?;
    let mapping = callback.http.receipts.as_ref().ok_or_else(|| no_mapping(&callback.channel, "receipts"))?;
    let status = callback.required(&mapping.status)?;
    let word = mapping.statuses.get(&*status).and_then(|word| serde_json::from_value((*word).into()).ok());
    let Some(word) = word else { return Ok(acknowledge(&mapping.response)) };
    let field = |name: &Option<Name>| name.as_ref().map(|name| callback.required(name)).transpose();
    let customer = field(&mapping.customer)?.map(|id| {
        CustomerId::new(&id).ok_or_else(|| Problem::bad("bad_customer_id", "the customer's id is not valid"))
    });
    let (mut customer, mut contact_id) = (customer.transpose()?, field(&mapping.contact_id)?);
    let address = field(&mapping.address)?;
    if let Some(id) = field(&mapping.message_id)? {
        (customer, contact_id) = Some(find_message(&core, &callback.channel, &id).await?).unzip();
    }
    let channel = Some(Name::clone(&callback.channel));
    let report = ResponseReport { contact_id, address, channel, ..ResponseReport::of(word) };
    receipt(&core, &caller, customer, report).await?;
    Ok(acknowledge(&mapping.response))
}

/// `GET` and `POST /v1/channels/{id}/replies`
pub(crate) async fn mapped_reply(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    ChannelPath(id): ChannelPath,
    payload: web::Payload,
) -> Result<HttpResponse, Problem> {
    let callback = Callback::read(&request, &core, &caller, id, payload).await?;
    let mapping = callback.http.replies.as_ref().ok_or_else(|| no_mapping(&callback.channel, "replies"))?;
    // A STOP without its id still counts.
    let id = mapping.id.as_ref().and_then(|name| text_at(&callback.fields, name)).filter(|id| !id.is_empty());
    let reply_id = id.unwrap_or_else(|| {
        let number = REPLY_COUNT.fetch_add(1, Ordering::Relaxed);
        format!("{}-{:x}-{number:x}", core.options.node_id, (core.clock)().ms())
    });
    let (address, text) = (Some(callback.required(&mapping.address)?), callback.required(&mapping.text)?);
    let channel = Name::clone(&callback.channel);
    reply(&core, ReplyReport { reply_id, address, channel, text, ..ReplyReport::default() }).await?;
    Ok(acknowledge(&mapping.response))
}

/// A gateway's call.
struct Callback {
    channel: Name,
    http: Arc<HttpChannel>,
    /// Those of the query, and of the form or JSON object in the body.
    fields: Json,
}

impl Callback {
    async fn read(
        request: &HttpRequest,
        core: &Core,
        caller: &Caller,
        named: String,
        payload: web::Payload,
    ) -> Result<Callback, Problem> {
        // A GET that changes something: a link, an image or a link checker must not cause it.
        if request.headers().contains_key("sec-fetch-site") || request.extensions().contains::<HeadRequest>()
        {
            let detail = "callbacks are for gateways, which use GET or POST, and not for browsers";
            return Err(Problem::new(StatusCode::FORBIDDEN, "forbidden", detail));
        }
        let playbook = core.node.require_playbook()?.playbook;
        let channel = playbook.vocabulary.channels.spelt(&named.into());
        require_channel(caller, &channel)?;
        let Some(Destination::Http(http)) = playbook.adapter(&channel).and_then(|it| it.reach.clone()) else {
            return Err(no_mapping(&channel, "callbacks"));
        };
        let body = request::read_body(request, core, payload, BODY_BYTES_MAX).await?;
        let (mut fields, form): (serde_json::Map<String, Json>, &[u8]) = match body.trim_ascii_start() {
            json @ [b'{' | b'[', ..] => (request::parse_object(json)?, &[]),
            form => (serde_json::Map::new(), form),
        };
        let pairs =
            form_urlencoded::parse(request.query_string().as_bytes()).chain(form_urlencoded::parse(form));
        fields.extend(pairs.map(|(name, value)| (name.into_owned(), value.into_owned().into())));
        fields.remove("access_token");
        Ok(Callback { channel, http, fields: fields.into() })
    }

    fn required(&self, name: &str) -> Result<String, Problem> {
        text_at(&self.fields, name).ok_or_else(|| {
            let detail =
                format!("{name} is missing; send it, or correct the mapping of channel {}", self.channel);
            Problem::bad("bad_request", detail)
        })
    }
}

async fn find_message(core: &Core, channel: &str, id: &str) -> Result<(CustomerId, String), Problem> {
    for pause_ms in LOOKUP_PAUSES_MS {
        sleep(Duration::from_millis(pause_ms)).await;
        if let Some(found) = gateway_ids::find(core, channel, id).await? {
            return Ok((found.customer, found.contact_id));
        }
    }
    let detail = shortened(format!("no message of the last 7 days has the id {id:?}"));
    Err(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, "unknown_contact", detail))
}

fn no_mapping(channel: &str, what: &str) -> Problem {
    Problem::missing(
        "no_mapping",
        format!("the active playbook has no mapping for {what} of channel {channel}"),
    )
}

fn acknowledge(body: &str) -> HttpResponse {
    HttpResponse::Ok()
        .content_type("text/plain")
        .insert_header(("cache-control", "no-store"))
        .body(body.to_owned())
}
