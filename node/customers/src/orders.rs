//! Orders to other systems: these report here what became of them.

use actix_web::{HttpRequest, HttpResponse, web};
use engine::command::{Command, Reply};
use node_api::order::{OrderResult, OrderResultAnswer};
use node_runtime::routing::Priority;
use node_web::error::Problem;
use node_web::reply;
use node_web::reply::Origin;
use node_web::{Core, request};

/// `POST /v1/customers/{id}/orders/{order}`
///
/// # Errors
/// Those of the request and the call, and a refusal of the customer's: `unknown_order`.
pub async fn report(
    request: HttpRequest,
    core: web::Data<Core>,
    payload: web::Payload,
) -> Result<HttpResponse, Problem> {
    let customer = request::customer_id(&request)?;
    let order = request::path_id(&request, 5, "order")?;
    let result: OrderResult = request::read_object(&request, payload, &core).await?;
    let report = result.into_report(order)?;
    let answer = core.router.call(&customer, Command::ReportOrder(report), Priority::Event).await?;
    let origin = Origin::from(&answer);
    match answer.reply {
        Reply::OrderReported { applied, order } => {
            Ok(reply::customer_json(origin, &OrderResultAnswer { applied, order: order.into() }))
        }
        Reply::Refused(refusal) => Err(refusal.into()),
        _ => Err(reply::unexpected_reply()),
    }
}
