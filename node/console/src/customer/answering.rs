//! What an agent does for a customer by one click.
//!
//! A form has an id of its own, made with its page. The decision that the click answers and the answer both carry it, so a second click
//! is the first one again.

use super::{CustomerQuery, DESK, render};
use crate::layout::lead_to;
use crate::own_api::ApiRefusal;
use crate::visit::{Form, Visit};
use actix_web::http::{Method, StatusCode};
use actix_web::{HttpResponse, web};
use actors::Name;
use actors::base::timestamp::DAY_MS;
use maud::{Markup, html};
use node_api::consent::{ConsentBody, ConsentWord};
use node_api::decision::{DecisionAnswer, DecisionQuestion};
use node_api::overrides::{ActionWord, OverrideBody, OverrideQuery};
use node_api::response::{ResponseReport, ResponseWord};
use node_api::time::Time;
use node_api::url::{customer_path, encode, with_query};
use node_web::error::Problem;
use node_web::request;

/// How long an offer rests for somebody who wants to think about it.
const LATER_MS: i64 = 7 * DAY_MS;
/// How long an offer is put first or kept away.
const BY_HAND_MS: i64 = 30 * DAY_MS;

/// What each click does, and what is said afterwards.
const SAID: &[(&str, &str)] = &[
    ("accepted", "Noted: the customer said yes."),
    ("rejected", "Noted: the customer said no. You will not be asked to offer it again."),
    ("later", "Noted: it rests for a week, then it may be offered again."),
    ("pin", "Noted: it is offered first for 30 days, wherever it may be shown."),
    ("block", "Noted: nobody offers it for 30 days."),
    ("release", "Noted: the rules decide about it again."),
    ("withdrawn", "Noted: the customer is no longer asked."),
    ("granted", "Noted: the customer agreed."),
];

/// `POST /console/customers/{id}`
pub(super) async fn answer(visit: Visit, payload: web::Payload) -> Result<HttpResponse, ApiRefusal> {
    let form = visit.read_form(payload).await?;
    match act(&visit, &form).await {
        Ok(()) => Ok(lead_to(&format!("{}?done={}", visit.request.path(), encode(form.text("do"))))),
        Err(why) => {
            let status = why.status;
            let mut response = render(&visit, &CustomerQuery::default(), Some(&why)).await?;
            *response.status_mut() = status;
            Ok(response)
        }
    }
}

async fn act(visit: &Visit, form: &Form) -> Result<(), ApiRefusal> {
    let path = customer_path(request::customer_id(&visit.request)?.as_str(), "");
    let (offer, overrides, now) =
        (Name::from(form.text("offer")), format!("{path}/overrides"), (visit.core.clock)());
    let by_hand = async |action, reason: &str, span_ms| {
        let (by, expires_at) = (visit.caller.name().into(), Time(now.plus_ms(span_ms)));
        let body = OverrideBody { offer: offer.clone(), action, reason: reason.into(), by, expires_at };
        visit.api.send(Method::PUT, &overrides, &body).await
    };
    let consent = async |state| {
        let record = ConsentBody {
            purpose: form.text("purpose").into(),
            channel: form.text("channel").into(),
            state,
            basis: Some("consent".into()),
            source: Some(DESK.into()),
            text_version: None,
            at: Some(Time(now)),
            expires_at: None,
        };
        visit.api.send(Method::PUT, &format!("{path}/consents"), &vec![record]).await
    };
    match form.text("do") {
        "accepted" => answer_offer(visit, form, &path, ResponseWord::Accepted).await,
        "rejected" => answer_offer(visit, form, &path, ResponseWord::Rejected).await,
        "later" => by_hand(ActionWord::Block, "the customer wants to decide later", LATER_MS).await,
        "pin" => by_hand(ActionWord::Pin, "asked for at the desk", BY_HAND_MS).await,
        "block" => by_hand(ActionWord::Block, "not wanted, said at the desk", BY_HAND_MS).await,
        "release" => {
            let path = with_query(&overrides, &OverrideQuery { offer: Some(offer.clone()) });
            visit.api.send(Method::DELETE, &path, &()).await
        }
        "granted" => consent(ConsentWord::Granted).await,
        "withdrawn" => consent(ConsentWord::Withdrawn).await,
        _ => Err(Problem::bad("bad_request", "the form does not say what to do; load the page anew").into()),
    }
}

/// The page only looked. So the decision is taken now, and answered.
async fn answer_offer(visit: &Visit, form: &Form, path: &str, said: ResponseWord) -> Result<(), ApiRefusal> {
    let question = DecisionQuestion {
        channel: DESK.into(),
        request_id: Some(form.once().to_owned()),
        ..DecisionQuestion::default()
    };
    let decision: DecisionAnswer = visit.api.post(&format!("{path}/decisions"), &question).await?;
    let offer = form.text("offer");
    if !decision.items.iter().any(|item| *item.offer == *offer) {
        let detail =
            "something has changed meanwhile: the offer can't be made any more. Below is what fits now";
        return Err(Problem::new(StatusCode::CONFLICT, "wrong_offer", detail).into());
    }
    let response = ResponseReport::for_offer(&decision.decision_id, offer, said, form.once().to_owned());
    visit.api.send(Method::POST, &format!("{path}/responses"), &response).await
}

/// What has just been done.
pub(super) fn said(done: Option<&str>) -> Markup {
    let said = SAID.iter().find(|(what, _)| Some(*what) == done).map(|(_, said)| *said);
    html! { @if let Some(said) = said { div.notice.good role="status" { (said) } } }
}

/// A button that does one thing with an offer.
pub(super) fn offer_button(visit: &Visit, offer: &str, what: &str, label: &str, kind: &str) -> Markup {
    html! {
        form method="post" action=(visit.request.path()) {
            (visit.form_fields())
            input type="hidden" name="offer" value=(offer);
            button class=(kind) name="do" value=(what) { (label) }
        }
    }
}
