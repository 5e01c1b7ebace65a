//! Text replies from customers, by customer or by address.
//!
//! A STOP also puts its address on the built-in blocklist, because any number of customers may have that address in a tag.

use crate::{metrics, recycled_numbers, sms_text};
use actix_web::web;
use actors::serving::address_book::AddressBook;
use engine::conversation::text_reply::TextOutcome;
use engine::inputs::response::TextReply;
use engine::turn::{Command, Reply};
use node_api::limits::check_name;
use node_api::text_reply::{ReplyAnswer, ReplyReport};
use node_delivery::addresses::{Addresses, SuppressionCause};
use node_runtime::routing::Priority;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::admission::require_channel;
use node_web::customer::load_view;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult, JsonResponse, ReplyOrigin};
use node_web::request::Body;
use playbook::addresses::ADDRESS_BYTES_MAX;
use playbook::base::customer_id::CustomerId;
use playbook::replies::ReplyIntent;
use playbook::{Playbook, phone};

/// `POST /v1/customers/{id}/replies`. An unknown id that is a valid address is treated as an address.
pub async fn post_for_customer(
    core: web::Data<Core>,
    caller: Caller,
    customer: CustomerId,
    body: Body<ReplyReport>,
) -> ApiResult<ReplyAnswer> {
    let report = body.read(&core).await?;
    if report.address.is_some() {
        return Err(Problem::bad_request(
            "bad_request",
            "address: the path names the customer; omit it, or post to /v1/replies",
        ));
    }
    let text = report.into_reply()?;
    require_channel(&caller, &text.channel)?;
    let playbook = core.node.require_playbook()?.playbook;
    let has_addresses =
        playbook.address_source(&playbook.vocabulary.channels.canonical(&text.channel)).is_some();
    let id = customer.as_str();
    let is_address = playbook.normalize_address(id).1.is_some()
        || !phone::readings(id, playbook.phone_country()).is_empty();
    let (origin, outcome) = if has_addresses && is_address && !load_view(&core, &customer).await?.1.is_known {
        apply_reply_from_address(&core, &playbook, id, Some(customer.clone()), text).await?
    } else {
        let (origin, outcome) = apply_reply(&core, &playbook, &customer, text).await?;
        (Some(origin), outcome)
    };
    Ok(json_response(origin, &ReplyAnswer::from(outcome)))
}

/// `POST /v1/replies`
pub async fn post_by_address(
    core: web::Data<Core>,
    caller: Caller,
    body: Body<ReplyReport>,
) -> ApiResult<ReplyAnswer> {
    let report = body.read(&core).await?;
    let playbook = core.node.require_playbook()?.playbook;
    let address = required_address(report.address.as_deref())?;
    let text = report.into_reply()?;
    require_channel(&caller, &text.channel)?;
    let (origin, outcome) = apply_reply_from_address(&core, &playbook, &address, None, text).await?;
    Ok(json_response(origin, &ReplyAnswer { matched: Some(outcome.matched), ..outcome.into() }))
}

/// The address of a report, as it is written.
pub(crate) fn required_address(raw_address: Option<&str>) -> Result<String, Problem> {
    let missing = || {
        Problem::bad_request(
            "bad_request",
            "address is missing: the customer's phone number or e-mail address",
        )
    };
    let raw_address = raw_address.map(str::trim).ok_or_else(missing)?;
    check_name("address", raw_address, ADDRESS_BYTES_MAX)?;
    Ok(raw_address.to_owned())
}

/// The customer last contacted at an address, or else a known customer who has it as an id. Never one from whom it was retired.
pub async fn find_customer_by_address(
    core: &Core,
    address: &str,
    playbook: &Playbook,
) -> Result<Option<CustomerId>, Problem> {
    let record = Addresses::from_core(core).look_up(address, playbook).await?;
    let (address, _) = playbook.normalize_address(address);
    let address_ids =
        [address.as_str(), address.trim_start_matches('+')].into_iter().filter_map(CustomerId::new);
    let retired_address = record.retired_at.and_then(|_| CustomerId::new(&address));
    for id in record.recipient.into_iter().chain(address_ids) {
        let (_, view) = load_view(core, &id).await?;
        if let Some(address) = &retired_address {
            // The reply may be an opt-out.
            let admitted = core.router.admit(Priority::Care)?;
            if recycled_numbers::retired_at(&admitted, &view.customer, address).await?.is_some() {
                continue;
            }
        }
        if view.is_known || !view.addresses.is_empty() {
            return Ok(Some(id));
        }
    }
    Ok(None)
}

/// Applies a reply from an address as it is written. If several numbers can have sent it, a STOP applies to all of them, and any other
/// text to none.
pub(crate) async fn apply_reply_from_address(
    core: &Core,
    playbook: &Playbook,
    address: &str,
    fallback_id: Option<CustomerId>,
    text: TextReply,
) -> Result<(Option<ReplyOrigin>, TextOutcome), Problem> {
    let meaning = playbook.replies.classify(&text.text, text.language.as_deref());
    let senders = Box::pin(possible_senders(core, playbook, address, meaning)).await?;
    let detail = Some(
        "the number is ambiguous; configure the gateway to report it with + and its calling code".into(),
    );
    let mut result = (None, TextOutcome { detail, ..TextOutcome::new(meaning, false) });
    if senders.len() > 1 && meaning != ReplyIntent::Stop {
        tracing::warn!(channel = %text.channel, "a reply from an ambiguous number was ignored");
        return Ok(result);
    }
    for sender in &senders {
        let applied =
            apply_reply_from_sender(core, playbook, sender, fallback_id.clone(), text.clone()).await?;
        if !result.1.matched {
            result = applied;
        }
    }
    Ok(result)
}

/// The address itself if it has one reading, and otherwise all readings. Gateways drop the `+` of foreign numbers too, so digits that
/// read as a national mobile number are also ambiguous if a customer has the foreign one.
async fn possible_senders(
    core: &Core,
    playbook: &Playbook,
    address: &str,
    meaning: ReplyIntent,
) -> Result<Vec<String>, Problem> {
    let mut numbers = phone::readings(address, playbook.phone_country());
    if numbers.len() == 1
        && let Some(foreign) = phone::parse_msisdn(address).filter(|foreign| *foreign != numbers[0])
        && let Some(foreign_holder) = find_customer_by_address(core, &foreign, playbook).await?
    {
        let national_holder = find_customer_by_address(core, &numbers[0], playbook).await?;
        if meaning == ReplyIntent::Stop || national_holder.is_some_and(|holder| holder != foreign_holder) {
            numbers.push(foreign);
        }
    }
    Ok(if numbers.len() > 1 { numbers } else { vec![address.to_owned()] })
}

/// If no customer matches, the reply is stored under `fallback_id`. Without that id, only a STOP creates a customer.
async fn apply_reply_from_sender(
    core: &Core,
    playbook: &Playbook,
    address: &str,
    fallback_id: Option<CustomerId>,
    text: TextReply,
) -> Result<(Option<ReplyOrigin>, TextOutcome), Problem> {
    let customer = find_customer_by_address(core, address, playbook).await?;
    let meaning = playbook.replies.classify(&text.text, text.language.as_deref());
    let (address, _) = playbook.normalize_address(address);
    let id_for_stop = || CustomerId::new(&address).filter(|_| meaning == ReplyIntent::Stop);
    let text = TextReply { address: Some(address.clone()), ..text };
    if let Some(customer) = customer.or(fallback_id).or_else(id_for_stop) {
        return apply_reply(core, playbook, &customer, text)
            .await
            .map(|(origin, outcome)| (Some(origin), outcome));
    }
    let detail = Some("no customer has this address".into());
    let mut outcome = TextOutcome { address: text.address, detail, ..TextOutcome::new(meaning, false) };
    update_suppression(core, playbook, &mut outcome).await?;
    Ok((None, outcome))
}

pub(crate) async fn apply_reply(
    core: &Core,
    playbook: &Playbook,
    customer: &CustomerId,
    text: TextReply,
) -> Result<(ReplyOrigin, TextOutcome), Problem> {
    let is_garbled = sms_text::is_garbled(&text.text);
    let response = core.router.call(customer, Command::ReceiveText(Box::new(text)), Priority::Event).await?;
    let origin = (&response).into();
    let mut outcome = match response.reply {
        Reply::TextReceived(outcome) => outcome,
        other => return Err(reply::into_problem(other)),
    };
    if is_garbled && outcome.meaning == ReplyIntent::Unknown {
        outcome.detail = Some(report_undecodable());
    }
    update_suppression(core, playbook, &mut outcome).await?;
    Ok((origin, outcome))
}

/// Blocklists the address on STOP, and unblocks it on START. After an error, the gateway resends the reply.
async fn update_suppression(
    core: &Core,
    playbook: &Playbook,
    outcome: &mut TextOutcome,
) -> Result<(), Problem> {
    let Some(address) = &outcome.address else { return Ok(()) };
    let addresses = Addresses::from_core(core);
    let is_repeated = outcome.code.is_some();
    outcome.applied |= match outcome.meaning {
        ReplyIntent::Stop
            if is_repeated
                && addresses.look_up(address, playbook).await?.blocklist_status.stopped_at.is_some() =>
        {
            false
        }
        ReplyIntent::Stop => addresses.suppress(&core.router, address, SuppressionCause::Stopped).await?,
        ReplyIntent::Start => addresses.lift_stop(&core.router, address).await?,
        _ => false,
    };
    Ok(())
}

/// Counts and logs a reply that may be an opt-out in an unknown encoding. Returns the explanation for the gateway.
pub(crate) fn report_undecodable() -> String {
    metrics::count_undecodable_reply();
    tracing::warn!("a reply could not be decoded, and may be an opt-out; check the gateway's encoding");
    "the text could not be decoded; configure the gateway to send UTF-8".to_owned()
}

fn json_response(origin: Option<ReplyOrigin>, body: &ReplyAnswer) -> JsonResponse<ReplyAnswer> {
    origin.map_or_else(|| reply::json(body), |origin| reply::customer_json(origin, body))
}
