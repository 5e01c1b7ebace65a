//! Receipts and replies in a gateway's own format: the routes that read them through a channel's mapping, and the entry points for
//! kinds of channel that receive them themselves.

mod payload;
mod mapped_replies;

use crate::decisions::record_response;
use crate::receipts::{record_address_response, record_provider_opt_out};
use crate::replies::{
    apply_reply_from_address, find_customer_by_address, report_undecodable, required_address,
};
use crate::sms_text;
use actix_web::http::StatusCode;
use actix_web::{HttpMessage, HttpRequest, HttpResponse, web};
use futures_util::{StreamExt, stream};
use mapped_replies::apply_replies;
use node_api::limits::elide_middle;
use node_api::response::{ResponseAnswer, ResponseReport, ResponseWord};
use node_api::text_reply::{ReplyAnswer, ReplyReport, TEXT_BYTES_MAX};
use node_delivery::gateway_ids::{self, SentMessage};
use node_web::access::caller::Caller;
use node_web::admission::require_channel;
use node_web::error::Problem;
use node_web::{Core, HeadRequest, path_parameter, request};
use payload::{MissingList, Payload, field};
use playbook::base::customer_id::CustomerId;
use playbook::http_channel::{HttpChannel, OPTED_OUT, RETRY, ReceiptMapping};
use playbook::replies::ReplyIntent;
use playbook::{Destination, Name, Playbook};
use serde_json::Value as Json;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

path_parameter!(ChannelPath, "id", "the channel's id");

/// The maximum size of a callback's body.
pub(crate) const BODY_BYTES_MAX: usize = 1 << 20;
/// The number of items of one callback that are applied concurrently.
const ITEM_CONCURRENCY: usize = 16;
/// Times after a callback's arrival at which its message id is looked up. A receipt may arrive before the gateway response that assigns the
/// id.
const LOOKUPS_AT_MS: [u64; 4] = [0, 50, 300, 1_300];

/// Records a receipt. If `customer` is `None`, it applies to the customer last contacted at the report's address.
pub async fn record_receipt(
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
            let address = required_address(report.address.as_deref())?;
            customer = find_customer_by_address(core, &address, &playbook).await?;
        }
    }
    Box::pin(record_address_response(core, caller, customer, &report, response)).await
}

/// Records a reply from an address. It is durable when this returns.
pub async fn record_reply(core: &Core, mut report: ReplyReport) -> Result<ReplyAnswer, Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    prepare_text(&mut report.text, &playbook)?;
    let address = required_address(report.address.as_deref())?;
    let text = report.into_reply()?;
    let (_, outcome) = apply_reply_from_address(core, &playbook, &address, None, text).await?;
    Ok(ReplyAnswer { matched: Some(outcome.matched), ..outcome.into() })
}

/// Truncates a long reply, and refuses a garbled one without a keyword.
fn prepare_text(text: &mut String, playbook: &Playbook) -> Result<ReplyIntent, Problem> {
    text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
    match playbook.replies.classify(text, None) {
        ReplyIntent::Unknown if sms_text::is_garbled(text) => {
            Err(Problem::invalid("undecodable_text", report_undecodable()))
        }
        meaning => Ok(meaning),
    }
}

/// `GET` and `POST /v1/channels/{id}/callbacks`. An item is a reply if it has a text, and a receipt if it has a status.
pub(crate) async fn mapped_callback(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    ChannelPath(id): ChannelPath,
    payload: web::Payload,
) -> Result<HttpResponse, Problem> {
    let callback = Callback::read(&request, &core, &caller, id, payload).await?;
    let HttpChannel { receipts, replies, .. } = &*callback.http;
    let receipt_response = receipts.as_ref().map(|mapping| &mapping.response);
    let reply_response = replies.as_ref().map(|mapping| &mapping.response);
    let mut response =
        receipt_response.or(reply_response).ok_or_else(|| no_mapping(&callback.channel, "callbacks"))?;
    if let Some(challenge) = callback.payload.challenge() {
        return Ok(acknowledgement("text/plain", challenge));
    }

    // Replies come first, so that a STOP does not wait for the lookup of an unknown message.
    let mut results = Vec::new();
    if let Some(mapping) = replies {
        let items = callback.items_with(mapping.list_path.as_deref(), &mapping.text)?;
        if !items.is_empty() {
            response = &mapping.response;
        }
        results = apply_replies(&core, &callback, mapping, &items).await;
    }

    let mut item_count = results.len();
    if let Some(mapping) = receipts {
        let items = callback.items_with(mapping.list_path.as_deref(), &mapping.status)?;
        item_count += items.len();
        let is_list = mapping.list_path.is_some() || items.len() > 1;
        let receipt_results = apply_receipts(&core, &caller, &callback, mapping, &items).await;
        results.extend(receipt_results.into_iter().filter(|result| !(is_list && is_unknown_message(result))));
    }

    if item_count == 0 {
        tracing::warn!(channel = %callback.channel, "ignored a callback with no status and no text that the channel maps");
    }
    acknowledge(results, response)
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
    let items = callback.payload.items(mapping.list_path.as_deref(), MissingList::Invalid)?;
    let mut results = apply_receipts(&core, &caller, &callback, mapping, &items).await;
    results.retain(|result| items.len() == 1 || !is_unknown_message(result));
    acknowledge(results, &mapping.response)
}

async fn apply_receipts(
    core: &Core,
    caller: &Caller,
    callback: &Callback,
    mapping: &ReceiptMapping,
    items: &[&Json],
) -> Vec<Result<(), Problem>> {
    let tasks = stream::iter(items).map(|item| apply_receipt(core, caller, callback, mapping, item));
    tasks.buffer_unordered(ITEM_CONCURRENCY).collect().await
}

/// A list of receipts can include other senders' messages. Failing for those would cause pointless retries.
fn is_unknown_message(result: &Result<(), Problem>) -> bool {
    result.as_ref().is_err_and(|problem| problem.status() == StatusCode::UNPROCESSABLE_ENTITY)
}

async fn apply_receipt(
    core: &Core,
    caller: &Caller,
    callback: &Callback,
    mapping: &ReceiptMapping,
    item: &Json,
) -> Result<(), Problem> {
    let status = callback.required(item, &mapping.status)?;
    let response =
        mapping.statuses.get(&*status).and_then(|response| serde_json::from_value((*response).into()).ok());
    // The reason of a failure is often in another field than the status.
    let has_status = |word: &str| {
        payload::all_fields(item, &mapping.status).any(|status| mapping.statuses.get(&*status) == Some(&word))
    };
    let is_opt_out = has_status(OPTED_OUT);
    let reason = (!is_opt_out && has_status(RETRY)).then(|| RETRY.to_owned());
    let response = match response {
        _ if is_opt_out || reason.is_some() => ResponseWord::Failed,
        _ if has_status("expired") => ResponseWord::Expired,
        Some(response) => response,
        None => return Ok(()),
    };
    let mapped = |name: &Option<Name>| name.as_ref().map(|name| callback.required(item, name)).transpose();
    let customer = mapped(&mapping.customer)?.map(|id| {
        CustomerId::new(&id)
            .ok_or_else(|| Problem::bad_request("bad_customer_id", "the customer's id is not valid"))
    });
    let mut customer = customer.transpose()?;
    let mut contact_id = mapped(&mapping.contact_id)?;
    let message_id = mapped(&mapping.message_id)?;
    let address = match message_id {
        None => mapped(&mapping.address)?,
        // The id suffices for any other receipt, and WhatsApp may omit the number.
        Some(_) => {
            let concerns_address =
                is_opt_out || matches!(response, ResponseWord::Bounced | ResponseWord::Complained);
            mapping.address.as_ref().filter(|_| concerns_address).and_then(|name| field(item, name))
        }
    };

    let mut is_known = true;
    if let Some(id) = message_id {
        match find_message(core, callback, &id).await? {
            Some(message) => (customer, contact_id) = (Some(message.customer), Some(message.contact_id)),
            // The provider's response, which has the id, may still be on its way. It reports an opt-out only once.
            None if is_opt_out && (address.is_some() || customer.is_some()) => is_known = false,
            None => {
                let detail = elide_middle(format!("no message of the last 7 days has the id {id:?}"));
                return Err(Problem::invalid("unknown_contact", detail));
            }
        }
    }

    let channel = Some(Name::clone(&callback.channel));
    let report = ResponseReport { contact_id, address, channel, reason, ..ResponseReport::new(response) };
    if is_opt_out {
        Box::pin(record_provider_opt_out(core, customer.clone(), &callback.channel, &report)).await?;
    }
    if is_known {
        record_receipt(core, caller, customer, report).await?;
    }
    Ok(())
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
    let items = callback.payload.items(mapping.list_path.as_deref(), MissingList::Invalid)?;
    acknowledge(apply_replies(&core, &callback, mapping, &items).await, &mapping.response)
}

/// A parsed callback request from a gateway.
struct Callback {
    channel: Name,
    http: Arc<HttpChannel>,
    payload: Payload,
    received_at: Instant,
}

impl Callback {
    async fn read(
        request: &HttpRequest,
        core: &Core,
        caller: &Caller,
        channel_id: String,
        payload: web::Payload,
    ) -> Result<Callback, Problem> {
        // This GET has side effects, so a link, an image or a link checker must not trigger it.
        if request.headers().contains_key("sec-fetch-site") || request.extensions().contains::<HeadRequest>()
        {
            let detail = "callbacks are for gateways, which use GET or POST, and not for browsers";
            return Err(Problem::forbidden("forbidden", detail));
        }
        let playbook = core.node.require_playbook()?.playbook;
        let channel = playbook.vocabulary.channels.canonical(&channel_id.into());
        require_channel(caller, &channel)?;
        let body = request::read_body(request, core, payload, BODY_BYTES_MAX).await?;
        let payload = Payload::parse(request.query_string(), &body)?;
        let Some(Destination::Http(http)) =
            playbook.adapter(&channel).and_then(|adapter| adapter.destination.clone())
        else {
            return Err(no_mapping(&channel, "callbacks"));
        };
        Ok(Callback { channel, http, payload, received_at: Instant::now() })
    }

    /// The items that have the field `name`.
    fn items_with(&self, list_paths: Option<&str>, name: &str) -> Result<Vec<&Json>, Problem> {
        let mut items = self.payload.items(list_paths, MissingList::Empty)?;
        items.retain(|item| field(item, name).is_some());
        Ok(items)
    }

    fn required(&self, item: &Json, name: &str) -> Result<String, Problem> {
        field(item, name).ok_or_else(|| {
            let detail =
                format!("{name} is missing; send it, or correct the mapping of channel {}", self.channel);
            Problem::bad_request("bad_request", detail)
        })
    }
}

async fn find_message(core: &Core, callback: &Callback, id: &str) -> Result<Option<SentMessage>, Problem> {
    for after_ms in LOOKUPS_AT_MS {
        sleep_until(callback.received_at + Duration::from_millis(after_ms)).await;
        if let Some(message) = gateway_ids::find(core, &callback.channel, id).await? {
            return Ok(Some(message));
        }
    }
    Ok(None)
}

fn no_mapping(channel: &str, kind: &str) -> Problem {
    Problem::not_found(
        "no_mapping",
        format!("the active playbook has no mapping for {kind} of channel {channel}"),
    )
}

/// Acknowledges a callback only if all its items were applied. An error that makes the gateway retry takes precedence.
fn acknowledge(results: Vec<Result<(), Problem>>, body: &str) -> Result<HttpResponse, Problem> {
    if let Some(problem) = results.into_iter().filter_map(Result::err).max_by_key(Problem::status) {
        return Err(problem);
    }

    // Twilio would send a plain text to the customer.
    let content_type = match body.trim_start().as_bytes().first() {
        Some(b'<') => "text/xml",
        Some(b'{') => "application/json",
        _ => "text/plain",
    };
    Ok(acknowledgement(content_type, body.as_bytes()))
}

fn acknowledgement(content_type: &'static str, body: &[u8]) -> HttpResponse {
    HttpResponse::Ok()
        .content_type(content_type)
        .insert_header(("cache-control", "no-store"))
        .body(body.to_vec())
}
