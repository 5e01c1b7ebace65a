//! Requests for erasure, which an agent records and an administrator carries out. Each is a shared row that is erased with its customer.

use crate::identity::ids_of;
use crate::metrics;
use crate::search::is_customer;
use actix_web::web;
use engine::turn::Command;
use engine::turn::journal::ErasureRequestChange;
use engine::turn::view::CustomerView;
use node_api::identity::{ErasureRequest, ErasureRequestsAnswer};
use node_api::time::Time;
use node_runtime::jobs::{self, Job};
use node_runtime::routing::Priority;
use node_runtime::store::partial;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::customer::{load_view, record_consents};
use node_web::error::Problem;
use node_web::personal_rows::{RowWrites, decode, digest, encode, read_prefix, read_shared};
use node_web::reply::{self, ApiResult};
use playbook::base::consent::{ANY_CHANNEL, ConsentRecord, ConsentState};
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use serde_json::{Value as Json, json};
use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;
use storage::{Row, StoreError};
use tracing::warn;

const PARTITION: &str = "erasure-requests";
/// Maximum requests per response. More appear as these are closed.
const LISTED_MAX: usize = 1_000;
/// Maximum requests read to find the oldest; about 20 MB.
const READ_MAX: usize = 100_000;
/// The `source` of the withdrawals that a request causes.
const SOURCE: &str = "erasure request";
/// The tombstone of a withdrawn request. A plain deletion would lose against a later replay of the request.
const WITHDRAWN: &[u8] = b"withdrawn";
/// The tombstone's TTL, which is longer than any replay takes.
const WITHDRAWN_TTL_MS: i64 = 7 * DAY_MS;
const CHECK_INTERVAL: Duration = Duration::from_secs(600);

/// `POST /v1/customers/{id}/erasure-request`. A repeated request keeps the first one's time, from which legal deadlines count.
pub(crate) async fn add(
    core: web::Data<Core>,
    caller: Caller,
    requested_id: CustomerId,
) -> ApiResult<ErasureRequestsAnswer> {
    let (_, view) = load_view(&core, &requested_id).await?;
    if !is_customer(&view) {
        return Err(Problem::not_found("unknown_customer", "no customer has this id"));
    }
    stop_marketing(&core, &view).await?;
    let ids = ids_of(&requested_id, &view);
    let rows = read_shared(&core, &ids, PARTITION).await?;
    if !rows.iter().any(is_open) {
        let known_version = rows.iter().map(|row| row.version).max().unwrap_or(0);
        record(
            &core,
            &view.customer,
            &new_request_change(&core, &caller, view.customer.as_str(), known_version),
        )
        .await?;
    }
    let mut requests = decode_open_requests(&core, &read_shared(&core, &ids, PARTITION).await?)?;
    for request in requests.iter_mut().filter(|_| !caller.has_right(Right::SeeCustomer)) {
        requested_id.as_str().clone_into(&mut request.customer);
    }
    Ok(reply::json(&ErasureRequestsAnswer { requests, omitted: 0 }))
}

/// `GET /v1/customers/{id}/erasure-request`
pub(crate) async fn show(core: web::Data<Core>, customer: CustomerId) -> ApiResult<ErasureRequestsAnswer> {
    Ok(reply::json(&ErasureRequestsAnswer {
        requests: decode_open_requests(&core, &load_rows(&core, &customer).await?)?,
        omitted: 0,
    }))
}

/// `DELETE /v1/customers/{id}/erasure-request`. It restores no consent.
pub(crate) async fn remove(
    core: web::Data<Core>,
    caller: Caller,
    requested_id: CustomerId,
) -> ApiResult<ErasureRequestsAnswer> {
    for row in load_rows(&core, &requested_id).await?.into_iter().filter(is_open) {
        let change =
            new_request_change(&core, &caller, &decode::<ErasureRequest>(&row)?.customer, row.version);
        record(&core, &requested_id, &ErasureRequestChange { open: false, ..change }).await?;
    }
    Ok(reply::json(&ErasureRequestsAnswer::default()))
}

/// `GET /v1/erasure-requests`
pub(crate) async fn list(core: web::Data<Core>) -> ApiResult<ErasureRequestsAnswer> {
    let mut requests = read_all(&core).await?;
    let omitted = requests.len().saturating_sub(LISTED_MAX);
    requests.truncate(LISTED_MAX);
    Ok(reply::json(&ErasureRequestsAnswer { requests, omitted }))
}

pub(crate) async fn export(core: &Core, ids: &[CustomerId]) -> Result<Json, Problem> {
    Ok(json!(decode_open_requests(core, &read_shared(core, ids, PARTITION).await?)?))
}

/// Reports overdue requests from one node. The job runs on every node, so that a former owner resets its gauge.
pub(crate) fn start_job(core: &Arc<Core>) {
    let last_count = Cell::new(0);
    core.on_every_node(Job::periodic("erasure_requests", CHECK_INTERVAL), async move |core, _| {
        let is_owner = jobs::is_owner(PARTITION, core.node.ownership());
        let requests = if is_owner { read_all(core).await? } else { Vec::new() };
        let count = requests.iter().filter(|request| request.overdue).count();
        metrics::set_overdue_erasures(count);
        if last_count.replace(count) < count {
            warn!(
                count,
                "erasure requests are overdue; see Customers in the console, or GET /v1/erasure-requests"
            );
        }
        Ok(())
    });
}

/// Stores a new or replayed change. Idempotent and independent of order.
pub async fn apply(core: &Core, change: &ErasureRequestChange) -> Result<(), Problem> {
    let version = change.version.parse::<i64>().ok().filter(|version| *version > 0);
    let (version, customer) = version
        .zip(CustomerId::new(&change.customer))
        .ok_or_else(|| Problem::bad_request("bad_request", "the change lacks a valid version or customer"))?;
    let request = ErasureRequest {
        customer: change.customer.to_string(),
        at: Time(Timestamp::from_ms(version / 1_000)),
        by: change.by.to_string(),
        overdue: false,
    };
    let mut writes = RowWrites::new(core, 0);
    writes.version = version;
    writes.expires_at_ms = (!change.open).then(|| (core.clock)().ms() + WITHDRAWN_TTL_MS);
    let value = if change.open { encode(&request) } else { WITHDRAWN.to_vec() };
    writes.put_shared(&[customer], PARTITION, &digest(&request.customer), value);
    Ok(writes.commit().await?)
}

/// Withdraws consent for every messaging purpose, unless an earlier request did so and nothing has been granted since.
async fn stop_marketing(core: &Core, view: &CustomerView) -> Result<(), Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    let at = ConsentRecord::undated();
    let mut withdrawals = Vec::new();
    for purpose in &playbook.vocabulary.messaging_purposes {
        let withdrawal = ConsentRecord::withdrawal(purpose, ANY_CHANNEL, SOURCE, at);
        let history = view.consent_history.iter().rev();
        let mut since_last_grant = history.take_while(|record| record.state != ConsentState::Granted);
        if !since_last_grant.any(|record| ConsentRecord { at, ..record.clone() } == withdrawal) {
            withdrawals.push(withdrawal);
        }
    }
    record_consents(core, &view.customer, withdrawals, Priority::Care).await.map(drop)
}

fn new_request_change(
    core: &Core,
    caller: &Caller,
    customer: &str,
    known_version: i64,
) -> ErasureRequestChange {
    let version = RowWrites::new(core, known_version).version.to_string().into();
    ErasureRequestChange { open: true, version, customer: customer.into(), by: caller.name().into() }
}

/// Writes the fact first: a caller who repeats a failed call may find nothing left to change.
async fn record(
    core: &Core,
    requested_id: &CustomerId,
    change: &ErasureRequestChange,
) -> Result<(), Problem> {
    core.router
        .call(requested_id, Command::LogErasureRequest(Box::new(change.clone())), Priority::Care)
        .await?;
    apply(core, change).await
}

async fn load_rows(core: &Core, requested_id: &CustomerId) -> Result<Vec<Row>, Problem> {
    let (_, view) = load_view(core, requested_id).await?;
    Ok(read_shared(core, &ids_of(requested_id, &view), PARTITION).await?)
}

async fn read_all(core: &Core) -> Result<Vec<ErasureRequest>, StoreError> {
    decode_open_requests(core, &read_prefix(core, PARTITION, "", READ_MAX).await?)
}

fn is_open(row: &Row) -> bool {
    row.value != WITHDRAWN
}

/// The open requests in these rows, oldest first.
fn decode_open_requests(core: &Core, rows: &[Row]) -> Result<Vec<ErasureRequest>, StoreError> {
    let mut requests: Vec<ErasureRequest> =
        partial::collect(rows.iter().filter(|row| is_open(row)).map(decode))?;
    let overdue_before = (core.clock)().plus_ms(-i64::from(core.options.erasure_due_days) * DAY_MS);
    for request in &mut requests {
        request.overdue = request.at.0 < overdue_before;
    }
    requests.sort_by_key(|request| request.at);
    Ok(requests)
}
