//! `GET /v1/audit`: who did what.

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

/// Entries that an export reads at once.
const EXPORTED_AT_ONCE: usize = 1_000;

/// `GET /v1/audit`
///
/// # Errors
/// 400 `bad_limit`, `bad_cursor`, `bad_customer_id`, those of the store and, for a customer, of the call.
pub async fn list(core: web::Data<Core>, query: web::Query<AuditQuery>) -> ApiResult<AuditPage> {
    let entries_max = query.entries_max()?;
    let AuditQuery { from, to, who, customer, changes, cursor, .. } = query.into_inner();
    let is_place =
        |cursor: &String| cursor.len() <= 128 && cursor.get(..13).is_some_and(|ms| ms.parse::<u64>().is_ok());
    if cursor.as_ref().is_some_and(|cursor| !is_place(cursor)) {
        return Err(Problem::bad_request(
            "bad_cursor",
            "cursor must be the next_cursor of the previous page",
        ));
    }
    let customer = match customer {
        Some(id) => Some(all_ids(&core, &id).await?),
        None => None,
    };
    let between = (from.map(|at| at.0), to.map(|at| at.0));
    let operations = (changes == Some(true))
        .then(|| core.routes.iter().filter(|route| is_change(route)).map(|route| route.operation).collect());
    let wish =
        AuditFilter { time_range: between, actor: who, customer, operations, before: cursor, entries_max };
    Ok(reply::json(&core.audit.read(wish, (core.clock)()).await?))
}

/// Whether a route changes settings or customer data. Many that only evaluate something are `POST`s too.
fn is_change(route: &Route) -> bool {
    use Right::{Count, Decide, List, Look, Report, Respond, SeeCustomer, SeeMessages, SeePlaybooks};
    let evaluates = [Count, Decide, List, Look, Report, Respond, SeeCustomer, SeeMessages, SeePlaybooks];
    let is_dry_run = route.right == Right::Draft
        && !route.path.contains("drafts/")
        && !["postPlaybook", "editPlaybook", "importModel"].contains(&route.operation);
    let is_test = route.operation == "testChannel";
    route.method != Method::Get && !evaluates.contains(&route.right) && !is_dry_run && !is_test
}

/// Who has looked at a customer or changed them, the newest first. Leaves out tokens and addresses, which are the staff's own data.
pub(crate) async fn export(core: &Core, ids: &[CustomerId]) -> Result<Json, Problem> {
    let (mut all, mut before) = (Vec::new(), None);
    loop {
        let customer = Some(ids.to_vec());
        let filter =
            AuditFilter { customer, before, entries_max: EXPORTED_AT_ONCE, ..AuditFilter::default() };
        let page = core.audit.read(filter, (core.clock)()).await?;
        all.extend(page.entries.iter().map(|it| {
            json!({"at": it.at, "who": it.who, "role": it.role, "team": it.team, "what": it.what, "status": it.status})
        }));
        before = page.next_cursor;
        if before.is_none() {
            return Ok(Json::Array(all));
        }
    }
}

/// A request may have named any id of a customer.
async fn all_ids(core: &Core, id: &str) -> Result<Vec<CustomerId>, Problem> {
    let detail = "customer must be 1 to 128 bytes without control characters";
    let asked = CustomerId::new(id).ok_or_else(|| Problem::bad_request("bad_customer_id", detail))?;
    let (_, view) = load_view(core, &asked).await?;
    let others = view.links.iter().map(|link| link.alias.clone());
    Ok(others.chain([asked, view.customer.clone()]).collect())
}
