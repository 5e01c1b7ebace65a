//! Responses, by customer or by address. Hard bounces and complaints also add their address to the built-in blocklist.
//!
//! A bounce is recorded as a failure, and a complaint as a delivery.

use crate::callbacks::record_receipt;
use crate::decisions::{record_response, wait_for_code};
use crate::replies::required_address;
use actix_web::http::StatusCode;
use actix_web::{HttpRequest, web};
use actors::serving::address_book::AddressBook;
use engine::conversation::respond::ResponseOutcome;
use engine::inputs::response::Response;
use engine::state::policy::contact_history::ContactView;
use engine::state::policy::contact_state::ContactState;
use engine::turn::view::CustomerView;
use node_api::response::{ResponseAnswer, ResponseReport, ResponseWord};
use node_delivery::addresses::{Addresses, SuppressionCause};
use node_delivery::gateway::bounce_surge::BounceCounts;
use node_runtime::routing::Priority;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::admission::{audit_change, require_channel};
use node_web::customer::{load_view, record_consents};
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::{self, Body};
use playbook::Playbook;
use playbook::base::consent::{ANY_CHANNEL, ConsentRecord};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::Direction;

/// `POST /v1/customers/{id}/responses`
pub async fn post_for_customer(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    customer: CustomerId,
    body: Body<ResponseReport>,
) -> ApiResult<ResponseAnswer> {
    let report = read_report(&request, body, &core).await?;
    let response = report.clone().into_response()?;
    audit_change(&request, None, Some(response.kind.as_str().to_owned()));
    if report.address.is_some() || suppression_cause(&report).is_some() {
        return Ok(reply::json(&record_receipt(&core, &caller, Some(customer), report).await?));
    }
    let (origin, mut outcome) = record_response(&core, &caller, &customer, response).await?;
    if let Some(order) = &mut outcome.order {
        wait_for_code(&core, &customer, order).await;
    }
    Ok(reply::customer_json(origin, &ResponseAnswer::from(outcome)))
}

/// `POST /v1/responses`
pub async fn post_by_address(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    body: Body<ResponseReport>,
) -> ApiResult<ResponseAnswer> {
    let report = read_report(&request, body, &core).await?;
    required_address(report.address.as_deref())?;
    audit_change(&request, None, Some(report.clone().into_response()?.kind.as_str().to_owned()));
    Ok(reply::json(&record_receipt(&core, &caller, None, report).await?))
}

/// Records the opt-out that a receipt reports. Without a customer, it applies to the one last contacted at the address,
/// or else to the address alone.
pub(crate) async fn record_provider_opt_out(
    core: &Core,
    mut customer: Option<CustomerId>,
    channel: &str,
    report: &ResponseReport,
) -> Result<(), Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    if customer.is_none() {
        let address = required_address(report.address.as_deref())?;
        customer = crate::replies::find_customer_by_address(core, &address, &playbook).await?;

        let (address, _) = playbook.normalize_address(&address);
        if customer.is_none() && playbook.address_source(channel).is_some() {
            Addresses::from_core(core).suppress(&core.router, &address, SuppressionCause::Stopped).await?;
            return Ok(());
        }
        // Without `to`, the address is the customer's id.
        customer = customer.or_else(|| CustomerId::new(&address));
    }
    let Some(customer) = customer else { return Ok(()) };

    let (_, view) = load_view(core, &customer).await?;
    let contact = find_contact(&view, report, report.address.as_deref(), &playbook);
    let sent_at = contact.map_or_else(|| (core.clock)(), |contact| contact.at);
    let address = report.address.as_deref().or_else(|| view.addresses.for_contact(channel, sent_at));
    node_delivery::provider_opt_out::record(core, &customer, channel, address, sent_at).await
}

fn suppression_cause(report: &ResponseReport) -> Option<SuppressionCause> {
    match report.response {
        ResponseWord::Bounced if report.permanent != Some(false) => Some(SuppressionCause::Bounced),
        ResponseWord::Complained => Some(SuppressionCause::Complained),
        _ => None,
    }
}

/// Records a response that concerns an address. Every step is idempotent, and suppression comes first.
pub(crate) async fn record_address_response(
    core: &Core,
    caller: &Caller,
    customer: Option<CustomerId>,
    report: &ResponseReport,
    mut response: Response,
) -> Result<ResponseAnswer, Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    let cause = suppression_cause(report);
    let reported_address =
        report.address.as_deref().map(|raw_address| required_address(Some(raw_address))).transpose()?;

    let view = match &customer {
        Some(customer) => Some(load_view(core, customer).await?.1),
        None => None,
    };
    let view = view.as_deref();
    let contact = view.and_then(|view| find_contact(view, report, reported_address.as_deref(), &playbook));
    if let Some(channel) = contact.map(|contact| &contact.channel).or(report.channel.as_ref()) {
        require_channel(caller, channel)?;
    }

    let contact_address = view
        .zip(contact)
        .and_then(|(view, contact)| view.addresses.for_contact(&contact.channel, contact.at));
    let mut address = reported_address.as_deref().or(contact_address);
    if let (Some(SuppressionCause::Bounced), Some(bounced), Some(contact)) = (cause, address, contact) {
        // A late bounce of a message to the former holder must not block the next one.
        let retired_at = Addresses::from_core(core).look_up(bounced, &playbook).await?.retired_at;
        if retired_at.is_some_and(|at| at > contact.at) {
            address = None;
        }
    }

    let mut is_suppressed = false;
    match (cause, address, &customer) {
        (Some(cause), Some(address), _) => {
            is_suppressed = Addresses::from_core(core).suppress(&core.router, address, cause).await?;
            if is_suppressed
                && cause == SuppressionCause::Bounced
                && let Some(contact) = contact
            {
                core.state::<BounceCounts>().count_bounce(&contact.channel, contact.at);
            }
        }
        // With no address to blocklist, a complaint is an opt-out from the channel.
        (Some(SuppressionCause::Complained), None, Some(customer)) => {
            let channel = contact.map_or(ANY_CHANNEL, |contact| &contact.channel);
            let withdrawal = |purpose: &playbook::Name| {
                ConsentRecord::withdrawal(
                    purpose,
                    channel,
                    "complaint",
                    response.at.unwrap_or_else(ConsentRecord::undated),
                )
            };
            let records = playbook.vocabulary.messaging_purposes.iter().map(withdrawal).collect();
            is_suppressed = record_consents(core, customer, records, Priority::Event).await?.recorded > 0;
        }
        _ => {}
    }

    response.contact_id = contact.map(|contact| contact.contact_id.clone()).or(response.contact_id);
    let has_target = response.contact_id.is_some() || response.decision_id.is_some();
    let result = match customer {
        Some(customer) if has_target => record_response(core, caller, &customer, response).await,
        _ => Err(Problem::invalid("unknown_address", "no recent message was sent to this address")),
    };
    let has_effect = cause == Some(SuppressionCause::Complained) || cause.is_some() && address.is_some();
    let outcome = match result {
        Ok((_, outcome)) => outcome,
        Err(refusal) if has_effect && refusal.status() == StatusCode::UNPROCESSABLE_ENTITY => {
            ResponseOutcome { detail: Some(refusal.to_document().detail), ..ResponseOutcome::default() }
        }
        Err(problem) => return Err(problem),
    };

    let mut body = ResponseAnswer::from(outcome);
    if is_suppressed {
        (body.applied, body.code) = (true, None);
        if body.contact_state.is_some() {
            body.detail = None;
        }
    }
    body.matched = Some(view.is_some_and(|view| view.is_known));
    body.blocklisted = cause.map(|_| address.is_some());
    Ok(body)
}

/// The contact that a report names, or else the last one that went to its address.
fn find_contact<'a>(
    view: &'a CustomerView,
    report: &ResponseReport,
    address: Option<&str>,
    playbook: &Playbook,
) -> Option<&'a ContactView> {
    if let Some(id) = &report.contact_id {
        return view.contacts.iter().find(|contact| contact.contact_id == *id);
    }
    if let Some(id) = &report.decision_id {
        return view.contacts.iter().find(|contact| contact.decision_id == *id);
    }
    let channel = report.channel.as_ref().map(|channel| playbook.vocabulary.channels.canonical(channel));
    let is_candidate = |contact: &&ContactView| {
        let contact_address = view.addresses.for_contact(&contact.channel, contact.at);
        let is_same = match (contact_address, address) {
            (Some(stored), Some(address)) => playbook.is_same_address(stored, address),
            _ => contact_address == address,
        };
        // Without `to`, the address is the customer's id.
        let matches_address = is_same
            || contact_address.is_none()
                && playbook.address_source(&contact.channel).is_none()
                && channel.is_some();
        matches_address
            && contact.direction == Some(Direction::Outbound)
            && !ContactState::from_name(contact.state).is_some_and(ContactState::is_withdrawn)
            && channel.as_ref().is_none_or(|channel| *channel == contact.channel)
    };
    // Skip contacts that are still queued or were certainly not sent.
    let may_have_been_sent = |contact: &ContactView| {
        let is_queued = contact.state == ContactState::Reserved.as_str()
            && view.outbox.is_definitely_unsent(&contact.contact_id);
        !is_queued && view.outbox.abandoned(&contact.contact_id).is_none_or(|unsent| unsent.doubtful)
    };
    view.contacts
        .iter()
        .filter(is_candidate)
        .filter(|contact| may_have_been_sent(contact))
        .max_by_key(|contact| contact.at)
}

async fn read_report(
    request: &HttpRequest,
    body: Body<ResponseReport>,
    core: &Core,
) -> Result<ResponseReport, Problem> {
    let mut report = body.read(core).await?;
    report.response_id = report.response_id.take().or_else(|| request::idempotency_key(request));
    Ok(report)
}
