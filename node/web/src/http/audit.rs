//! `GET /v1/audit`: who did what.

use crate::access::audit::AuditFilter;
use crate::customer::load_view;
use crate::error::Problem;
use crate::{Core, reply};
use actix_web::{HttpResponse, web};
use actors::base::customer_id::CustomerId;
use node_api::audit::AuditQuery;
use std::collections::BTreeSet;

/// `GET /v1/audit`
///
/// # Errors
/// 400 `bad_limit`, `bad_cursor`, `bad_customer_id`, those of the store and, for a customer, of the call.
pub async fn list(core: web::Data<Core>, query: web::Query<AuditQuery>) -> Result<HttpResponse, Problem> {
    let entries_max = query.entries_max()?;
    let AuditQuery { from, to, who, customer, cursor, .. } = query.into_inner();
    let is_place =
        |cursor: &String| cursor.len() <= 128 && cursor.get(..13).is_some_and(|ms| ms.parse::<u64>().is_ok());
    if cursor.as_ref().is_some_and(|cursor| !is_place(cursor)) {
        return Err(Problem::bad("bad_cursor", "cursor must be the next_cursor of the page before"));
    }
    let customer = match customer {
        Some(id) => Some(pseudonyms(&core, &id).await?),
        None => None,
    };
    let between = (from.map(|at| at.0), to.map(|at| at.0));
    let wish = AuditFilter { between, who, customer, before: cursor, entries_max };
    Ok(reply::json(&core.audit.read(wish, (core.clock)(), core.options.audit_days).await?))
}

/// Under which names a customer is written down: a request may have named any id.
async fn pseudonyms(core: &Core, id: &str) -> Result<BTreeSet<String>, Problem> {
    let detail = "customer must be 1 to 128 bytes without control characters";
    let asked = CustomerId::new(id).ok_or_else(|| Problem::bad("bad_customer_id", detail))?;
    let (_, view) = load_view(core, &asked).await?;
    let others = view.links.iter().map(|link| link.alias.pseudonym());
    Ok(others.chain([asked.pseudonym(), view.customer.pseudonym()]).collect())
}
