//! Routes for channels: decision requests, responses and external contacts.

mod json;

use crate::dry_runs::dry_run;
use crate::fallback::{check_stored_decision_id, decide_or_fall_back};
use actix_web::http::header::HeaderValue;
use actix_web::{HttpRequest, web};
use engine::conversation::respond::ResponseOutcome;
use engine::decision::Decision;
use engine::effects::logged_decision::LoggedDecision;
use engine::inputs::response::{Presentation, Response};
use engine::orders::OrderReceipt;
use engine::policy::external_contact::ExternalContact;
use engine::state::orders::order::OrderState;
use engine::turn::{Command, Reply};
use node_api::decision::{DecisionAnswer, DecisionQuestion};
use node_api::external_contact::{ContactReport, NoteContactAnswer};
use node_api::normalisation::UnderstoodWord;
use node_api::outbound::ResendAnswer;
use node_api::response::ClearanceAnswer;
use node_delivery::content::{expand_decision, sign_links};
use node_runtime::routing::Priority;
use node_web::access::caller::Caller;
use node_web::admission::require_channel;
use node_web::channel_access::check_report;
use node_web::customer::load_view;
use node_web::customer_rows::CustomerRows;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult, JsonResponse, ReplyOrigin};
use node_web::request::{self, Body};
use node_web::traffic::RecentDecision;
use node_web::{Core, path_parameter};
use playbook::base::case_folding::is_same_name;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::vouchers::voucher_pool_name;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

path_parameter!(ContactPath, "contact_id", "contact_id");

/// The channel with the highest priority, because an agent is talking to the customer.
const CARE_CHANNEL: &str = "desk";
/// Polling intervals while an acceptance waits for its voucher code; 0.6 s in total.
const CODE_POLL_INTERVALS_MS: [u64; 7] = [5, 10, 20, 40, 80, 160, 320];

/// `POST /v1/customers/{id}/decisions`
pub async fn decide(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    customer: CustomerId,
    body: Body<DecisionQuestion>,
) -> ApiResult<DecisionAnswer> {
    let mut params = body.read(&core).await?;
    let is_dry_run = params.look == Some(true);
    if params.request_id.is_none() && !is_dry_run {
        params.request_id = request::idempotency_key(&request);
    }
    let may_fall_back = params.fallback == Some(true);
    let timeout_ms = params.deadline_ms.map_or(u64::MAX, u64::from).min(core.options.deadline_ms);
    let timeout = Duration::from_millis(timeout_ms);

    let decision_request = params.into_request()?;
    require_channel(&caller, &decision_request.channel)?;
    let mask = TagMask::from_request(&request, &core);

    if is_dry_run {
        return dry_run(&core, &mask, &customer, decision_request).await;
    }
    if may_fall_back {
        return decide_or_fall_back(&core, &mask, &customer, decision_request, timeout).await;
    }
    let decided = request_decision_within(&core, &customer, decision_request, timeout).await?;
    Ok(decided.to_response(&core, &mask))
}

/// A new decision, or the stored one for an earlier request with the same id.
pub struct DecisionReply {
    pub decision: Arc<Decision>,
    /// Names in the request that were normalised to the playbook's spelling.
    normalised_names: Vec<UnderstoodWord>,
    /// The resolved customer id.
    pub customer: CustomerId,
    origin: ReplyOrigin,
    is_repeated: bool,
}

impl DecisionReply {
    /// Builds the HTTP response, and lists the decision among the latest.
    pub fn to_response(&self, core: &Core, mask: &TagMask) -> JsonResponse<DecisionAnswer> {
        if !self.is_repeated {
            core.traffic.record_decision(RecentDecision {
                at: self.decision.at,
                channel: self.decision.channel.clone(),
                best_offer: self.decision.items.first().map(|item| item.offer.clone()),
            });
        }

        let understood = self.normalised_names.clone();
        let mut response = if mask.masks_scores() {
            let body =
                with_titles(core, mask.mask_decision(DecisionAnswer::new(&self.customer, &self.decision)));
            reply::json(&DecisionAnswer { understood, ..body })
        } else {
            let frame = DecisionAnswer::without_items(&self.customer, &self.decision);
            let active = core.node.playbook();
            let playbook = active.as_ref().map(|active| &*active.playbook);
            reply::json_bytes(json::to_json(
                &DecisionAnswer { understood, ..frame },
                &self.decision.items,
                playbook,
            ))
        };

        response.http = reply::with_origin(self.origin, response.http);
        if self.is_repeated {
            response.http.headers_mut().insert(reply::REPEATED, HeaderValue::from_static("true"));
        }
        response
    }
}

/// Adds offer titles from the active playbook.
pub fn with_titles(core: &Core, response: DecisionAnswer) -> DecisionAnswer {
    match core.node.playbook() {
        Some(active) => response.with_titles(&active.playbook),
        None => response,
    }
}

/// The names in the request that the playbook spells differently.
pub fn normalised_names(core: &Core, request: &DecisionRequest) -> Vec<UnderstoodWord> {
    let active = core.node.playbook();
    let names = active.map(|active| UnderstoodWord::in_request(request, &active.playbook.vocabulary));
    names.unwrap_or_default()
}

/// Requests a decision from the customer's owner. A repeated request id returns the stored decision.
pub async fn request_decision(
    core: &Core,
    customer: &CustomerId,
    request: DecisionRequest,
) -> Result<DecisionReply, Problem> {
    request_decision_within(core, customer, request, Duration::MAX).await
}

async fn request_decision_within(
    core: &Core,
    customer: &CustomerId,
    request: DecisionRequest,
    timeout: Duration,
) -> Result<DecisionReply, Problem> {
    let priority = decision_priority(&request);
    let normalised = normalised_names(core, &request);
    let is_sent_by_caller = request.direction == Direction::Outbound && !request.delivery.uses_outbox();

    let response =
        core.router.call_within(customer, Command::Decide(Box::new(request)), priority, timeout).await?;

    let origin = (&response).into();
    let customer = response.customer;
    let (mut decision, is_repeated) = match response.reply {
        Reply::Decision(decision) => (decision, false),
        Reply::DecidedBefore { decision_id } => {
            let (_, view) = load_view(core, &customer).await?;
            let (_, logged) = find_decision(core, &CustomerRows::from_view(&view), &decision_id).await?;
            (logged.decision, true)
        }
        other => return Err(reply::into_problem(other)),
    };

    if is_sent_by_caller {
        sign_links(core, &customer, &mut decision).await?;
    }
    Ok(DecisionReply { decision, normalised_names: normalised, customer, origin, is_repeated })
}

pub(crate) fn decision_priority(request: &DecisionRequest) -> Priority {
    if is_same_name(&request.channel, CARE_CHANNEL) { Priority::Care } else { Priority::Decision }
}

/// Loads a decision from the log, with the customer id for which it was made.
pub async fn find_decision(
    core: &Core,
    rows: &CustomerRows,
    decision_id: &str,
) -> Result<(CustomerId, LoggedDecision), Problem> {
    check_stored_decision_id(decision_id)?;
    let row = rows.decision(&*core.store, decision_id).await?;
    let (id, logged) =
        row.ok_or_else(|| Problem::not_found("unknown_decision", "the customer has no such decision"))?;
    Ok((id, Box::pin(expand_decision(core, logged)).await?))
}

/// Records a response to a contact or offer. A decision that is no longer in the customer's state is looked up in the log.
///
/// # Errors
/// Call and store errors, 422 `unknown_decision`, `fallback_decision` and `only_looked`, or a rejected command.
pub async fn record_response(
    core: &Core,
    caller: &Caller,
    customer: &CustomerId,
    mut response: Response,
) -> Result<(ReplyOrigin, ResponseOutcome), Problem> {
    if let Some(decision_id) = &response.decision_id {
        check_stored_decision_id(decision_id)?;
    }
    check_report(core, caller, customer, response.contact_id.as_deref(), response.decision_id.as_deref())
        .await?;

    // A person who records a response is talking to the customer.
    let is_person = caller.token().and_then(|token| token.role.as_ref()).is_some_and(|role| role.is_human());
    let priority = if is_person { Priority::Care } else { Priority::Event };
    let send = |response| core.router.call(customer, Command::Respond(response), priority);

    let mut call_response = send(response.clone()).await?;
    if let Reply::DecisionNotRemembered { customer_ids } = call_response.reply {
        let decision_id = response.decision_id.as_deref().unwrap_or_default();
        let logged = logged_decision(core, CustomerRows::from_ids(customer_ids), decision_id).await?;
        response.shown = Some(logged.decision.items.iter().map(|item| item.offer.clone()).collect());
        response.presentation = Some(Presentation::from(&logged));
        call_response = send(response).await?;
    }

    let origin = (&call_response).into();
    match call_response.reply {
        Reply::Response(outcome) => Ok((origin, outcome)),
        other => Err(reply::into_problem(other)),
    }
}

/// Waits briefly for the code of an accepted voucher. A late code appears in the customer view instead.
pub(crate) async fn wait_for_code(core: &Core, customer: &CustomerId, receipt: &mut OrderReceipt) {
    let is_voucher = core.node.playbook().is_some_and(|active| {
        let order = active.playbook.orders.get(&receipt.order);
        order.is_some_and(|order| voucher_pool_name(&order.to).is_some())
    });
    if !is_voucher {
        return;
    }

    for interval_ms in CODE_POLL_INTERVALS_MS {
        if receipt.state != OrderState::Waiting {
            return;
        }

        sleep(Duration::from_millis(interval_ms)).await;
        let Ok(response) = core.router.call(customer, Command::View, Priority::Event).await else { return };
        let Reply::View(view) = response.reply else { return };
        if let Some(order) = view.orders.iter().find(|order| order.key == receipt.order_id) {
            *receipt = order.into();
        }
    }
}

/// Loads the decision to which a response refers.
async fn logged_decision(
    core: &Core,
    rows: CustomerRows,
    decision_id: &str,
) -> Result<LoggedDecision, Problem> {
    let Some((_, logged)) = rows.decision(&*core.store, decision_id).await? else {
        let detail = format!("the customer has no decision {decision_id}, or its row was purged by age");
        return Err(Problem::invalid("unknown_decision", detail));
    };
    Ok(logged)
}

/// `POST /v1/customers/{id}/contacts`: records a contact made by another tool.
pub async fn record_contact(
    core: web::Data<Core>,
    customer: CustomerId,
    body: Body<ContactReport>,
) -> ApiResult<NoteContactAnswer> {
    let report = body.read(&core).await?;
    let contact = report.into_contact()?;
    let active = core.node.playbook();
    let normalised_names = active
        .map(|active| UnderstoodWord::in_contact(&contact, &active.playbook.vocabulary))
        .unwrap_or_default();

    let (origin, contact_id, applied) = record_external_contact(&core, &customer, contact).await?;
    Ok(reply::customer_json(origin, &NoteContactAnswer { contact_id, applied, understood: normalised_names }))
}

/// Records a contact made by another tool. Returns our id for it, and whether it was new.
pub async fn record_external_contact(
    core: &Core,
    customer: &CustomerId,
    contact: ExternalContact,
) -> Result<(ReplyOrigin, String, bool), Problem> {
    let command = Command::RecordExternalContact(Box::new(contact));
    let response = core.router.call(customer, command, Priority::Event).await?;
    let origin = (&response).into();
    match response.reply {
        Reply::ContactRecorded { contact_id, applied } => Ok((origin, contact_id, applied)),
        other => Err(reply::into_problem(other)),
    }
}

/// `POST /v1/customers/{id}/contacts/{contact_id}/retry`: resends an abandoned message as a new contact.
///
/// # Errors
/// Call errors, `unknown_message`, `may_have_been_sent`, or the reason that forbids sending.
pub async fn retry(
    core: web::Data<Core>,
    customer: CustomerId,
    ContactPath(contact_id): ContactPath,
) -> ApiResult<ResendAnswer> {
    let response = core.router.call(&customer, Command::SendAgain(contact_id), Priority::Event).await?;
    let origin = (&response).into();
    match response.reply {
        Reply::SentAgain { contact_id } => Ok(reply::customer_json(origin, &ResendAnswer { contact_id })),
        other => Err(reply::into_problem(other)),
    }
}

/// `POST /v1/customers/{id}/contacts/{contact_id}/clearance`
///
/// # Errors
/// `unknown_contact`, or call errors.
pub async fn clearance(
    core: web::Data<Core>,
    caller: Caller,
    customer: CustomerId,
    ContactPath(contact_id): ContactPath,
) -> ApiResult<ClearanceAnswer> {
    check_report(&core, &caller, &customer, Some(&contact_id), None).await?;
    let command = Command::Clearance(contact_id.clone());
    let response = core.router.call(&customer, command, Priority::Event).await?;
    let origin = (&response).into();
    match response.reply {
        Reply::Clearance(objections) => {
            Ok(reply::customer_json(origin, &ClearanceAnswer::new(contact_id, &objections)))
        }
        other => Err(reply::into_problem(other)),
    }
}
