//! Orders to other systems: these report here what became of them.

use actix_web::web;
use engine::command::{Command, Reply};
use node_api::order::{OrderResult, OrderResultAnswer};
use node_runtime::routing::Priority;
use node_web::reply::{self, ApiResult, ReplyOrigin};
use node_web::request::Body;
use node_web::{Core, path_parameter};
use playbook::base::customer_id::CustomerId;

path_parameter!(OrderPath, "order", "order");

/// `POST /v1/customers/{id}/orders/{order}`
///
/// # Errors
/// Those of the request and the call, and a refusal of the customer's: `unknown_order`.
pub async fn report(
    core: web::Data<Core>,
    customer: CustomerId,
    OrderPath(order): OrderPath,
    body: Body<OrderResult>,
) -> ApiResult<OrderResultAnswer> {
    let result = body.read(&core).await?;
    let report = result.into_report(order)?;
    let answer = core.router.call(&customer, Command::ReportOrder(report), Priority::Event).await?;
    let origin = ReplyOrigin::from(&answer);
    match answer.reply {
        Reply::OrderReported { applied, order } => {
            Ok(reply::customer_json(origin, &OrderResultAnswer { applied, order: order.into() }))
        }
        other => Err(reply::into_problem(other)),
    }
}
