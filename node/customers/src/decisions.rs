//! Routes for channels: decision requests, responses and external contacts.

use crate::fallback::{check_remembered, decide_or_fall_back};
use crate::looks::look;
use actix_web::http::header::HeaderValue;
use actix_web::{HttpRequest, web};
use engine::command::external_contact::ExternalContact;
use engine::command::orders::OrderReceipt;
use engine::command::respond::{Response, ResponseOutcome};
use engine::command::response_window::Presentation;
use engine::command::{Command, Reply};
use engine::customer::orders::OrderState;
use engine::decision::Decision;
use engine::decision::log::LoggedDecision;
use node_api::decision::{DecisionAnswer, DecisionQuestion};
use node_api::external_contact::{ContactReport, NoteContactAnswer};
use node_api::outbound::ResendAnswer;
use node_api::response::ClearanceAnswer;
use node_api::understood::UnderstoodWord;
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
use node_web::{Core, path_parameter};
use playbook::base::case_folding::is_same_name;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::vouchers::pool_of;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

path_parameter!(ContactPath, "contact_id", "contact_id");

/// The channel whose questions are served before all others: an agent talks to the customer.
const CARE_CHANNEL: &str = "desk";
/// How long a yes waits for the code that it orders, look by look: at most 0.6 s.
const CODE_PAUSES_MS: [u64; 7] = [5, 10, 20, 40, 80, 160, 320];

/// `POST /v1/customers/{id}/decisions`
///
/// # Errors
/// Those of the request, the call, and a refusal of the customer's.
pub async fn decide(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    customer: CustomerId,
    body: Body<DecisionQuestion>,
) -> ApiResult<DecisionAnswer> {
    let mut question = body.read(&core).await?;
    if question.request_id.is_none() && question.look != Some(true) {
        question.request_id = request::idempotency_key(&request);
    }
    let (only_looks, may_fall_back) = (question.look == Some(true), question.fallback == Some(true));
    let question = question.into_request()?;
    require_channel(&caller, &question.channel)?;
    let mask = TagMask::from_request(&request, &core);
    if only_looks {
        return look(&core, &mask, &customer, question).await;
    }
    match may_fall_back {
        true => decide_or_fall_back(&core, &mask, &customer, question).await,
        false => Ok(take_decision(&core, &customer, question).await?.response(&core, &mask)),
    }
}

/// A customer's decision, taken now or for an earlier request with the same id.
pub struct DecisionReply {
    pub decision: Arc<Decision>,
    /// Words of the question that the playbook spells in another way.
    understood: Vec<UnderstoodWord>,
    /// The customer that the id stands for.
    pub customer: CustomerId,
    origin: ReplyOrigin,
    is_repeated: bool,
}

impl DecisionReply {
    /// The answer to the caller.
    pub fn response(&self, core: &Core, mask: &TagMask) -> JsonResponse<DecisionAnswer> {
        let understood = self.understood.clone();
        let answer =
            with_titles(core, mask.mask_decision(DecisionAnswer::of(&self.customer, &self.decision)));
        let answer = DecisionAnswer { understood, ..answer };
        let mut response = reply::customer_json(self.origin, &answer);
        if self.is_repeated {
            response.http.headers_mut().insert(reply::REPEATED, HeaderValue::from_static("true"));
        }
        response
    }
}

/// Adds offer titles from the active playbook.
pub fn with_titles(core: &Core, answer: DecisionAnswer) -> DecisionAnswer {
    match core.node.playbook() {
        Some(active) => answer.with_titles(&active.playbook),
        None => answer,
    }
}

/// Words of a question that the playbook spells in another way.
pub fn understood_words(core: &Core, question: &DecisionRequest) -> Vec<UnderstoodWord> {
    let active = core.node.playbook();
    let words = active.map(|active| UnderstoodWord::in_question(question, &active.playbook.vocabulary));
    words.unwrap_or_default()
}

/// Has a customer decide.
///
/// # Errors
/// Those of the call, and a refusal of the customer's.
pub async fn take_decision(
    core: &Core,
    customer: &CustomerId,
    question: DecisionRequest,
) -> Result<DecisionReply, Problem> {
    let is_care = is_same_name(&question.channel, CARE_CHANNEL);
    let priority = if is_care { Priority::Care } else { Priority::Decision };
    let understood = understood_words(core, &question);
    let is_sent_by_caller = question.direction == Direction::Outbound && !question.delivery.uses_outbox();
    let answer = core.router.call(customer, Command::Decide(Box::new(question)), priority).await?;
    let origin = (&answer).into();
    let customer = answer.customer;
    let (mut decision, is_repeated) = match answer.reply {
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
    Ok(DecisionReply { decision, understood, customer, origin, is_repeated })
}

/// A decision from the log, and the id it was taken for.
pub async fn find_decision(
    core: &Core,
    rows: &CustomerRows,
    decision_id: &str,
) -> Result<(CustomerId, LoggedDecision), Problem> {
    check_remembered(decision_id)?;
    let found = rows.decision(&*core.store, decision_id).await?;
    let (id, logged) =
        found.ok_or_else(|| Problem::not_found("unknown_decision", "the customer has no such decision"))?;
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
    response.decision_id.as_deref().map_or(Ok(()), check_remembered)?;
    let about = (response.contact_id.as_deref(), response.decision_id.as_deref());
    check_report(core, caller, customer, about.0, about.1).await?;
    let send = |response| core.router.call(customer, Command::Respond(response), Priority::Event);
    let mut answer = send(response.clone()).await?;
    if let Reply::DecisionNotRemembered { customer_ids } = answer.reply {
        let decision_id = response.decision_id.as_deref().unwrap_or_default();
        let logged = logged_decision(core, CustomerRows::from_ids(customer_ids), decision_id).await?;
        response.shown = Some(logged.decision.items.iter().map(|item| item.offer.clone()).collect());
        response.presentation = Some(Presentation::from(&logged));
        answer = send(response).await?;
    }
    let origin = (&answer).into();
    match answer.reply {
        Reply::Response(outcome) => Ok((origin, outcome)),
        other => Err(reply::into_problem(other)),
    }
}

/// Waits briefly for the code of an accepted voucher. A late code appears in the customer view instead.
pub(crate) async fn wait_for_code(core: &Core, customer: &CustomerId, receipt: &mut OrderReceipt) {
    let is_for_code = core.node.playbook().is_some_and(|active| {
        let order = active.playbook.orders.get(&receipt.order);
        order.is_some_and(|order| pool_of(&order.to).is_some())
    });
    if !is_for_code {
        return;
    }
    for pause in CODE_PAUSES_MS {
        if receipt.state != OrderState::Waiting {
            return;
        }
        sleep(Duration::from_millis(pause)).await;
        let Ok(answer) = core.router.call(customer, Command::View, Priority::Event).await else { return };
        let Reply::View(view) = answer.reply else { return };
        if let Some(order) = view.orders.iter().find(|order| order.key == receipt.order_id) {
            *receipt = order.into();
        }
    }
}

/// A decision that a response is about.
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

/// `POST /v1/customers/{id}/contacts`: another tool has contacted the customer.
///
/// # Errors
/// Those of the request, the call, and a refusal of the customer's.
pub async fn note_contact(
    core: web::Data<Core>,
    customer: CustomerId,
    body: Body<ContactReport>,
) -> ApiResult<NoteContactAnswer> {
    let report = body.read(&core).await?;
    let contact = report.into_contact()?;
    let active = core.node.playbook();
    let understood = active
        .map(|active| UnderstoodWord::in_contact(&contact, &active.playbook.vocabulary))
        .unwrap_or_default();
    let (origin, contact_id, applied) = note_external(&core, &customer, contact).await?;
    Ok(reply::customer_json(origin, &NoteContactAnswer { contact_id, applied, understood }))
}

/// Records a contact made by another tool. Returns our id for it, and whether it was new.
pub async fn note_external(
    core: &Core,
    customer: &CustomerId,
    contact: ExternalContact,
) -> Result<(ReplyOrigin, String, bool), Problem> {
    let command = Command::RecordExternalContact(Box::new(contact));
    let answer = core.router.call(customer, command, Priority::Event).await?;
    let origin = (&answer).into();
    match answer.reply {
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
    let answer = core.router.call(&customer, Command::SendAgain(contact_id), Priority::Event).await?;
    let origin = (&answer).into();
    match answer.reply {
        Reply::SentAgain { contact_id } => Ok(reply::customer_json(origin, &ResendAnswer { contact_id })),
        other => Err(reply::into_problem(other)),
    }
}

/// `POST /v1/customers/{id}/contacts/{contact_id}/clearance`
///
/// # Errors
/// Those of the call, and a refusal of the customer's: `unknown_contact`.
pub async fn clearance(
    core: web::Data<Core>,
    caller: Caller,
    customer: CustomerId,
    ContactPath(contact_id): ContactPath,
) -> ApiResult<ClearanceAnswer> {
    check_report(&core, &caller, &customer, Some(&contact_id), None).await?;
    let command = Command::Clearance(contact_id.clone());
    let answer = core.router.call(&customer, command, Priority::Event).await?;
    let origin = (&answer).into();
    match answer.reply {
        Reply::Clearance(objections) => {
            Ok(reply::customer_json(origin, &ClearanceAnswer::of(contact_id, &objections)))
        }
        other => Err(reply::into_problem(other)),
    }
}
