//! The route through which other systems report the results of orders.

use actix_web::web;
use engine::turn::{Command, Reply};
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
/// `unknown_order`, or request and call errors.
pub async fn report(
    core: web::Data<Core>,
    customer: CustomerId,
    OrderPath(order): OrderPath,
    body: Body<OrderResult>,
) -> ApiResult<OrderResultAnswer> {
    let result = body.read(&core).await?;
    let report = result.into_report(order)?;
    let response = core.router.call(&customer, Command::ReportOrder(report), Priority::Event).await?;
    let origin = ReplyOrigin::from(&response);
    match response.reply {
        Reply::OrderReported { applied, order } => {
            Ok(reply::customer_json(origin, &OrderResultAnswer { applied, order: order.into() }))
        }
        other => Err(reply::into_problem(other)),
    }
}
