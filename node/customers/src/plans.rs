//! Customers' price plans: rating at a given time, cancellation, and the ledger.
//!
//! Current rates come from the customer's state. For times that the state no longer covers, the same function is applied to the ledger.

use actix_web::web;
use engine::state::offers::plans::{IssuedPlans, issued_from_ledger, rates};
use engine::turn::entry::expected_ledger_entries;
use engine::turn::{Command, Reply};
use node_api::cursor::{read_scan_cursor, write_scan_cursor};
use node_api::plan::{
    BillingAnswer, CancelAnswer, CancelQuery, LedgerEntryAnswer, LedgerPage, LedgerQuery, RateAnswer,
    RateQuery, RatesAnswer,
};
use node_api::scan::ScanPage;
use node_api::time::Time;
use node_runtime::routing::Priority;
use node_web::customer::load_view;
use node_web::customer_rows::CustomerRows;
use node_web::reply::{self, ApiResult, ReplyOrigin};
use node_web::scan::fold_rows;
use node_web::{Core, path_parameter};
use playbook::Name;
use playbook::base::customer_id::CustomerId;
use storage::StoredCustomer;

/// Customers scanned for one page of the ledger. Each one with a plan costs a further read.
const PAGE_ROWS: usize = 500;

path_parameter!(InstancePath, "instance", "instance");

/// `GET /v1/customers/{id}/plans`
pub async fn rate(
    core: web::Data<Core>,
    query: web::Query<RateQuery>,
    customer: CustomerId,
) -> ApiResult<RatesAnswer> {
    let response = core.router.call(&customer, Command::Plans, Priority::Event).await?;
    let origin = ReplyOrigin::from(&response);
    let customer = response.customer;
    let plans = match response.reply {
        Reply::Plans(plans) => plans,
        other => return Err(reply::into_problem(other)),
    };
    let IssuedPlans { issued, complete_since, billing } = *plans;
    let billing = BillingAnswer::from_state(billing);
    let at = query.at.map_or_else(|| (core.clock)(), |at| at.0);
    let issued = match complete_since {
        Some(since) if at < since => {
            let (_, view) = load_view(&core, &customer).await?;
            issued_from_ledger(
                CustomerRows::from_view(&view)
                    .ledger(&*core.store)
                    .await?
                    .into_iter()
                    .map(|(_, entry)| entry),
            )
        }
        _ => issued,
    };
    let rates = rates(&issued, at).iter().map(RateAnswer::from_rate).collect();
    Ok(reply::customer_json(
        origin,
        &RatesAnswer { customer: customer.as_str().to_owned(), at: Time(at), rates, billing },
    ))
}

/// `DELETE /v1/customers/{id}/plans/{instance}`
///
/// # Errors
/// `unknown_plan`, or call errors.
pub async fn cancel(
    core: web::Data<Core>,
    query: web::Query<CancelQuery>,
    customer: CustomerId,
    InstancePath(instance): InstancePath,
) -> ApiResult<CancelAnswer> {
    let instance: Name = instance.into();
    let cancel = query.into_inner().into_cancel(instance.clone());
    let cancel = cancel?;
    let response = core.router.call(&customer, Command::CancelPlan(cancel), Priority::Event).await?;
    let origin = ReplyOrigin::from(&response);
    match response.reply {
        Reply::PlanCancelled { applied } => {
            Ok(reply::customer_json(origin, &CancelAnswer { instance, applied }))
        }
        other => Err(reply::into_problem(other)),
    }
}

/// `GET /v1/plans`: one page of the ledger of all customers. Also counts entries that are missing from the ledger.
pub async fn ledger(core: web::Data<Core>, query: web::Query<LedgerQuery>) -> ApiResult<LedgerPage> {
    let after = query.cursor.as_deref().map(read_scan_cursor).transpose()?;
    let page = ScanPage::full_range(after, PAGE_ROWS);
    let ((mut ledger_page, with_plans), next) =
        fold_rows(&core, page, (LedgerPage::default(), Vec::new()), count_customer).await?;
    for (id, expected_count) in with_plans {
        let entries = CustomerRows::from_ids(vec![id]).ledger(&*core.store).await?;
        ledger_page.missing += expected_count.saturating_sub(entries.len() as u64);
        ledger_page.entries.extend(entries.iter().map(|(id, entry)| LedgerEntryAnswer::new(id, entry)));
    }
    ledger_page.next_cursor = next.as_ref().map(write_scan_cursor);
    Ok(reply::json(&ledger_page))
}

/// Counts a customer, and lists it with the number of ledger entries that it should have, if any.
fn count_customer(
    (page, with_plans): &mut (LedgerPage, Vec<(CustomerId, u64)>),
    id: &str,
    stored: &StoredCustomer,
) {
    page.customers += 1;
    match CustomerId::new(id).map(|id| (expected_ledger_entries(&id, &stored.snapshot), id)) {
        Some((Ok(0), _)) => {}
        Some((Ok(expected_count), id)) => with_plans.push((id, expected_count)),
        _ => page.unreadable += 1,
    }
}
