//! The route that receives the mail arriving at a channel's `return_path`.
//!
//! Anybody can write to that address. So a report counts only if it quotes a mail that was sent, and only for that mail's recipient.

use super::bounce::{Report, Verdict};
use actix_web::{HttpRequest, web};
use engine::conversation::respond::ResponseOutcome;
use node_api::response::{ResponseAnswer, ResponseReport, ResponseWord};
use node_customers::callbacks;
use node_delivery::gateway_ids;
use node_web::access::caller::Caller;
use node_web::error::Problem;
use node_web::limits::Limits;
use node_web::reply::{self, ApiResult, JsonResponse};
use node_web::routes::{Route, schema_of};
use node_web::{Core, request, route};
use playbook::Destination;

/// Only this much of a mail is parsed, since a report precedes the mail that it quotes.
const READ_BYTES: usize = 256 << 10;

pub(crate) const ROUTES: &[Route] = &[route!(Post, "/v1/bounces", "postBounce", Respond, post)
    .summary(
        "Forward a mail that was returned to a channel of kind smtp. A delivery report of a failure counts \
         as a bounce, a feedback report as a complaint, and any other mail has no effect.",
    )
    .accepts(&[("message/rfc822", schema_of::<String>)])
    .limits(Limits::RECORDS)
    .errors(&[400, 413, 429, 503])];

async fn post(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    payload: web::Payload,
) -> ApiResult<ResponseAnswer> {
    let mail = request::read_body(&request, &core, payload, core.options.body_bytes_max).await?;
    // A mail starts with a header name, or with the `From` line that a local delivery agent prepends.
    if !mail.first().is_some_and(u8::is_ascii_alphabetic) {
        return Err(Problem::bad_request(
            "bad_request",
            "the body is not a mail; post it whole, with its headers",
        ));
    }
    let Some(report) = Report::parse(&String::from_utf8_lossy(&mail[..mail.len().min(READ_BYTES)])) else {
        return Ok(ignored("the mail is neither a failure report nor a complaint"));
    };
    let playbook = core.node.require_playbook()?.playbook;
    for (channel, _) in
        playbook.adapters().filter(|(_, adapter)| matches!(adapter.destination, Some(Destination::Smtp(_))))
    {
        let Some(sent) = gateway_ids::find(&core, channel, &report.contact_id).await? else { continue };
        let Some((verdict, status)) = report.verdict(&sent.to) else {
            return Ok(ignored("the report has neither a failure nor a complaint for the mail's recipient"));
        };
        let is_complaint = verdict == Verdict::Complaint;
        let response = ResponseReport {
            contact_id: Some(sent.contact_id),
            address: Some(sent.to),
            channel: Some(channel.into()),
            permanent: (!is_complaint).then_some(verdict == Verdict::HardBounce),
            reason: status.map(str::to_owned),
            ..ResponseReport::new(if is_complaint { ResponseWord::Complained } else { ResponseWord::Bounced })
        };
        return match Box::pin(callbacks::record_receipt(&core, &caller, Some(sent.customer), response)).await
        {
            Ok(outcome) => Ok(reply::json(&outcome)),
            // An error status would make the mail server retry pointlessly.
            Err(problem) if problem.status().as_u16() == 422 => Ok(ignored(&problem.to_document().detail)),
            Err(problem) => Err(problem),
        };
    }
    Ok(ignored("the report quotes no mail that was sent in the last days"))
}

fn ignored(reason: &str) -> JsonResponse<ResponseAnswer> {
    let outcome = ResponseOutcome { detail: Some(reason.to_owned()), ..ResponseOutcome::default() };
    reply::json(&ResponseAnswer { matched: Some(false), ..outcome.into() })
}
