//! The actions that an agent records for a customer.
//!
//! Each form has an idempotency key. The decision and the response both carry it, so a double click has no further effect.

use super::{DESK, api_path, call, display_name, identifiers};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{capitalize, humanize, id_label};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::ui::{self, Confirm, Tone};
use actix_web::HttpResponse;
use actix_web::http::Method;
use maud::{Html, html};
use node_api::consent::{ConsentBody, ConsentWord};
use node_api::customer::{CustomerAnswer, ReceiptAnswer};
use node_api::decision::{DecisionAnswer, DecisionQuestion};
use node_api::overrides::{ActionWord, OverrideBody, OverrideQuery};
use node_api::response::{ResponseAnswer, ResponseReport, ResponseWord};
use node_api::time::Time;
use node_api::url::{encode, with_query};
use node_web::error::Problem;
use playbook::Name;
use playbook::base::timestamp::DAY_MS;

/// The reasons that an agent can record for a rejection.
const REASONS: [&str; 5] = ["too expensive", "not needed", "has it elsewhere", "contract too long", "other"];

/// Performs the form's action, or shows its confirmation step first.
pub(super) async fn perform(
    context: &PageContext,
    form: &Form,
    customer: &CustomerAnswer,
) -> Result<HttpResponse, ApiError> {
    if let Some(step) = confirmation(context, form, customer) {
        return Ok(context.confirm(form, MenuItem::Customers, &step));
    }

    let path = api_path(context, "")?;
    let offer = Name::from(form.text("offer"));
    let now = (context.core.clock)();
    let [overrides, consents, erasure] =
        ["overrides", "consents", "erasure-request"].map(|rest| format!("{path}/{rest}"));

    let put_override = async |action, reason: &str, days: i64| {
        let by = context.caller.name().into();
        let expires_at = Time(now.plus_ms(days * DAY_MS));
        let body = OverrideBody { offer: offer.clone(), action, reason: reason.into(), by, expires_at };
        context.api.send(Method::PUT, &overrides, &body).await
    };
    let put_consent = async |state, purpose: &str, channel: &str| {
        let record = ConsentBody {
            purpose: purpose.into(),
            channel: channel.into(),
            state,
            basis: Some("consent".into()),
            source: Some(DESK.into()),
            text_version: None,
            // Only a dated grant undoes a withdrawal, and only an undated opt-out ends every grant.
            at: (state == ConsentWord::Granted).then_some(Time(now)),
            expires_at: None,
        };
        context.api.send(Method::PUT, &consents, &[record]).await
    };

    let purpose = form.text("purpose");
    let channel = form.text("channel");
    let (result, message) = match form.text("do") {
        "call" => return call::report(context, form).await,
        "retire" => return identifiers::retire(context, form, customer).await,
        "accepted" => (respond(context, form, ResponseWord::Accepted).await, "The acceptance is recorded."),
        "rejected" => (respond(context, form, ResponseWord::Rejected).await, "The rejection is recorded."),
        "later" => (
            put_override(ActionWord::Block, "the customer wants to decide later", 7).await,
            "The offer is suppressed for a week.",
        ),
        "pin" => (put_override(ActionWord::Pin, "asked for at the desk", 30).await, "Pinned for 30 days."),
        "block" => (put_override(ActionWord::Block, "not wanted", 30).await, "Blocked for 30 days."),
        "release" => {
            let path = with_query(&overrides, &OverrideQuery { offer: Some(offer.clone()) });
            (context.api.send(Method::DELETE, &path, &()).await, "The override is removed.")
        }
        "leave_journey" => {
            let path = format!("{path}/journeys/{}", encode(form.text("journey")));
            (context.api.send(Method::DELETE, &path, &()).await, "The customer is removed from the journey.")
        }
        "granted" => (put_consent(ConsentWord::Granted, purpose, channel).await, "The consent is recorded."),
        "withdrawn" => {
            (put_consent(ConsentWord::Withdrawn, purpose, channel).await, "The opt-out is recorded.")
        }
        "request_erasure" => (
            context.api.send(Method::POST, &erasure, &()).await,
            "Erasure is requested. Marketing has stopped.",
        ),
        "keep" => {
            (context.api.send(Method::DELETE, &erasure, &()).await, "The erasure request is withdrawn.")
        }
        "erase" => {
            let receipt: ReceiptAnswer = context.api.delete(&path).await?;
            let notice = format!(
                "The customer has been erased. {} {}",
                receipt.outlook(),
                receipt.remaining_files().unwrap_or_default()
            );
            return Ok(context.redirect_with_notice(&MenuItem::Customers.path(), notice.trim_end()));
        }
        _ => return Err(ApiError::bad_request("the form names no action; reload the page")),
    };
    result.map(|()| context.redirect_with_notice(&call::page_url(context), message))
}

/// The confirmation step for an irreversible action; `None` once it is confirmed, and for other actions.
fn confirmation<'a>(context: &'a PageContext, form: &Form, customer: &CustomerAnswer) -> Option<Confirm<'a>> {
    let action = form.text("do");
    let id = form.text("offer");
    if form.is_confirmed() {
        if action != "rejected" || form.has("reason") {
            return None;
        }
        form.fail("reason", "Choose a reason.");
    }
    let offer = context.formatter.playbook().and_then(|playbook| playbook.offer(id));
    let is_order = offer.is_some_and(|offer| offer.order().is_some() || offer.price_plan().is_some());
    let mut details = vec![("Customer", html! { bdi { (display_name(customer)) } })];
    details.extend(form.has("offer").then(|| ("Offer", html! { bdi { (context.formatter.offer(id)) } })));
    details.extend(
        price(form)
            .filter(|price| *price != 0.0)
            .map(|price| ("Price", html! { (context.formatter.money(price)) })),
    );
    let order = offer.and_then(|offer| offer.order()).filter(|_| action == "accepted");
    details.extend(order.map(|order| ("Order", html! { (id_label(order)) })));
    details.extend(form.has("journey").then(|| ("Journey", html! { (id_label(form.text("journey"))) })));
    let (title, text, button, tone) = match action {
        "accepted" if is_order => (
            "Place this order?",
            "The order is sent immediately and can't be undone here.",
            "Place order",
            Tone::Good,
        ),
        "accepted" => ("Record the acceptance?", "It can't be undone.", "Record acceptance", Tone::Good),
        "rejected" => {
            ("Record the rejection?", "It applies in every channel.", "Record rejection", Tone::Good)
        }
        "leave_journey" => (
            "End this journey?",
            "Its queued messages are cancelled. It can't be undone.",
            "End journey",
            Tone::Bad,
        ),
        "request_erasure" => (
            "Request erasure?",
            "Marketing stops at once. An administrator then erases the customer's data.",
            "Request erasure",
            Tone::Bad,
        ),
        "erase" => (
            "Erase this customer?",
            "All data under all of the customer's IDs is deleted for good. An opt-out is kept, as keyed hashes of the IDs and addresses. \
             An export that still lists this person creates them again.",
            "Erase for good",
            Tone::Bad,
        ),
        _ => return None,
    };
    let reasons = REASONS.map(|reason| (reason, capitalize(reason)));
    let body = html! {
        (ui::properties(&details))
        @if action == "rejected" { (form.field("reason", "Reason").radios(reasons)) }
        p.quiet { (text) }
    };
    Some(Confirm {
        title,
        body,
        button,
        tone,
        back: context.request.uri().path_and_query().map_or("", |target| target.as_str()),
    })
}

/// The price that the page showed.
fn price(form: &Form) -> Option<f64> {
    form.text("price").parse().ok()
}

/// Records the customer's response. The page showed only a dry run, so a real decision is made now. It is limited to this offer, so that
/// the others count neither against caps nor as impressions.
async fn respond(context: &PageContext, form: &Form, response: ResponseWord) -> Result<(), ApiError> {
    let offer = form.text("offer");
    let idempotency_key = form.idempotency_key().to_owned();
    let request = DecisionQuestion {
        channel: DESK.into(),
        offers: Some(vec![offer.into()]),
        context: call::decision_context(context),
        request_id: Some(idempotency_key.clone()),
        ..DecisionQuestion::default()
    };
    let decision: DecisionAnswer = context.api.post(&api_path(context, "/decisions")?, &request).await?;
    let conflict = |detail: &str| Err(Problem::conflict("wrong_offer", detail).into());
    let Some(item) = decision.items.first() else {
        return conflict("the offer is no longer available to this customer. See below for what fits now");
    };
    if response == ResponseWord::Accepted && item.price != price(form) {
        return conflict(
            "the price has changed. Tell the customer the new one, and record the response again",
        );
    }
    let report = ResponseReport {
        reason: form.optional("reason"),
        ..ResponseReport::for_offer(&decision.decision_id, offer, response, idempotency_key)
    };
    let result: ResponseAnswer = context.api.post(&api_path(context, "/responses")?, &report).await?;
    if !result.applied && result.code.as_deref() != Some("repeated") {
        return conflict(result.detail.as_deref().unwrap_or("the response was not applied"));
    }
    match result.plan.and_then(|plan| plan.reason) {
        Some(reason) => conflict(&format!("the price plan was not issued: {}", humanize(&reason))),
        None => Ok(()),
    }
}

/// A button that posts `action` and these fields to the customer's page.
pub(super) fn button(
    context: &PageContext,
    action: &str,
    label: &str,
    class: &str,
    fields: &[(&str, &str)],
) -> Html {
    context.button(&call::page_url(context), label, class, &[&[("do", action)][..], fields].concat())
}
