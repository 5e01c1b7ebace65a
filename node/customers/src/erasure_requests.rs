//! Requests for erasure, which an agent records and an administrator carries out. Each is a shared row that is erased with its customer.

use crate::identity::ids_of;
use crate::search::is_customer;
use actix_web::web;
use node_api::identity::{ErasureRequest, ErasureRequestsAnswer};
use node_api::time::Time;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::customer::load_view;
use node_web::error::Problem;
use node_web::personal_rows::{RowWrites, decode, digest, encode, shared, with_prefix};
use node_web::reply::{self, ApiResult};
use playbook::base::customer_id::CustomerId;
use serde_json::{Value as Json, json};
use storage::Row;

const PARTITION: &str = "erasure-requests";
/// Requests in one answer. Further ones appear as these are closed.
const LISTED_MAX: usize = 1_000;

/// `POST /v1/customers/{id}/erasure-request`. A repeated request keeps the first one's time, from which legal deadlines count.
pub async fn add(
    core: web::Data<Core>,
    caller: Caller,
    named: CustomerId,
) -> ApiResult<ErasureRequestsAnswer> {
    let (_, view) = load_view(&core, &named).await?;
    if !is_customer(&view) {
        return Err(Problem::missing("unknown_customer", "no customer has this id"));
    }
    let ids = ids_of(&named, &view);
    if shared(&core, &ids, PARTITION).await?.is_empty() {
        let (customer, at) = (view.customer.as_str().to_owned(), Time((core.clock)()));
        let (key, mut writes) = (digest(&customer), RowWrites::new(&core, 0));
        let value = encode(&ErasureRequest { customer, at, by: caller.name().to_owned() });
        writes.put_shared(std::slice::from_ref(&view.customer), PARTITION, &key, value);
        writes.commit().await?;
    }
    Ok(reply::json(&answer(&shared(&core, &ids, PARTITION).await?)?))
}

/// `GET /v1/customers/{id}/erasure-request`
pub async fn show(core: web::Data<Core>, customer: CustomerId) -> ApiResult<ErasureRequestsAnswer> {
    Ok(reply::json(&answer(&rows_of(&core, &customer).await?)?))
}

/// `DELETE /v1/customers/{id}/erasure-request`
pub async fn remove(core: web::Data<Core>, customer: CustomerId) -> ApiResult<ErasureRequestsAnswer> {
    for row in rows_of(&core, &customer).await? {
        let (open, mut writes) = (decode::<ErasureRequest>(&row)?, RowWrites::new(&core, row.version));
        writes.put_shared(CustomerId::new(&open.customer).as_slice(), PARTITION, &row.key, Vec::new());
        writes.commit().await?;
    }
    Ok(reply::json(&ErasureRequestsAnswer::default()))
}

/// `GET /v1/erasure-requests`
pub async fn list(core: web::Data<Core>) -> ApiResult<ErasureRequestsAnswer> {
    Ok(reply::json(&answer(&with_prefix(&core, PARTITION, "", LISTED_MAX).await?)?))
}

pub async fn export(core: &Core, ids: &[CustomerId]) -> Result<Json, Problem> {
    Ok(json!(answer(&shared(core, ids, PARTITION).await?)?.requests))
}

async fn rows_of(core: &Core, named: &CustomerId) -> Result<Vec<Row>, Problem> {
    let (_, view) = load_view(core, named).await?;
    Ok(shared(core, &ids_of(named, &view), PARTITION).await?)
}

fn answer(rows: &[Row]) -> Result<ErasureRequestsAnswer, Problem> {
    let mut requests = rows.iter().map(decode).collect::<Result<Vec<ErasureRequest>, _>>()?;
    requests.sort_by_key(|one| one.at);
    Ok(ErasureRequestsAnswer { requests })
}
