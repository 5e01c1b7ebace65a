//! Lists and exports the audit log.

use crate::Core;
use crate::access::audit::AuditFilter;
use crate::access::rights::Right;
use crate::customer::load_view;
use crate::error::Problem;
use crate::reply::{self, ApiResult};
use crate::routes::{Method, Route};
use actix_web::web;
use node_api::audit::{AuditPage, AuditQuery};
use playbook::base::customer_id::CustomerId;
use serde_json::{Value as Json, json};

const EXPORT_PAGE_SIZE: usize = 1_000;

/// `GET /v1/audit`
///
/// # Errors
/// 400 `bad_limit`, `bad_cursor` or `bad_customer_id`, a store error, or a failed call to the customer.
pub async fn list(core: web::Data<Core>, query: web::Query<AuditQuery>) -> ApiResult<AuditPage> {
    let entries_max = query.entries_max()?;
    let AuditQuery { from, to, who: actor, customer, changes, imports, cursor, .. } = query.into_inner();
    let is_valid_cursor =
        |cursor: &String| cursor.len() <= 128 && cursor.get(..13).is_some_and(|ms| ms.parse::<u64>().is_ok());
    if cursor.as_ref().is_some_and(|cursor| !is_valid_cursor(cursor)) {
        return Err(Problem::bad_request(
            "bad_cursor",
            "cursor must be the next_cursor of the previous page",
        ));
    }
    let customer = match customer {
        Some(id) => Some(all_ids(&core, &id).await?),
        None => None,
    };
    let time_range = (from.map(|at| at.0), to.map(|at| at.0));
    let is_listed = |route: &Route| {
        is_change(route) && !(imports == Some(false) && route.path.starts_with("/v1/imports/"))
    };
    let operations = (changes == Some(true))
        .then(|| core.routes.iter().filter(|route| is_listed(route)).map(|route| route.operation).collect());
    let filter = AuditFilter { time_range, actor, customer, operations, before: cursor, entries_max };
    Ok(reply::json(&core.audit.read(filter, (core.clock)()).await?))
}

/// Whether a route changes settings or customer data. Many that only evaluate something are `POST`s too.
fn is_change(route: &Route) -> bool {
    use Right::{Count, Decide, List, Look, Report, Respond, SeeCustomer, SeeMessages, SeePlaybooks};
    let evaluating_rights =
        [Count, Decide, List, Look, Report, Respond, SeeCustomer, SeeMessages, SeePlaybooks];
    let is_dry_run = route.right == Right::Draft
        && !route.path.contains("drafts/")
        && !["postPlaybook", "editPlaybook", "importModel"].contains(&route.operation);
    let is_test = route.operation == "testChannel";
    route.method != Method::Get && !evaluating_rights.contains(&route.right) && !is_dry_run && !is_test
}

/// Exports who viewed or changed a customer, newest first. Omits tokens and IP addresses, which are the staff's personal data.
pub(crate) async fn export(core: &Core, ids: &[CustomerId]) -> Result<Json, Problem> {
    let mut entries = Vec::new();
    let mut before = None;
    loop {
        let customer = Some(ids.to_vec());
        let filter =
            AuditFilter { customer, before, entries_max: EXPORT_PAGE_SIZE, ..AuditFilter::default() };
        let page = core.audit.read(filter, (core.clock)()).await?;
        entries.extend(page.entries.iter().map(|entry| {
            json!({"at": entry.at, "who": entry.who, "role": entry.role, "team": entry.team, "what": entry.what, "status": entry.status})
        }));
        before = page.next_cursor;
        if before.is_none() {
            return Ok(Json::Array(entries));
        }
    }
}

/// All ids of a customer, since an audited request may have used any of them.
async fn all_ids(core: &Core, id: &str) -> Result<Vec<CustomerId>, Problem> {
    let detail = "customer must be 1 to 128 bytes without control characters";
    let requested = CustomerId::new(id).ok_or_else(|| Problem::bad_request("bad_customer_id", detail))?;
    let (_, view) = load_view(core, &requested).await?;
    let aliases = view.links.iter().map(|link| link.alias.clone());
    Ok(aliases.chain([requested, view.customer.clone()]).collect())
}
