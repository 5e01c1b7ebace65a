//! Routes that add codes to voucher pools and report their stock.

use crate::vouchers::{AddCodesError, POOL_CODES_MAX, PoolLevel, VoucherPools};
use actix_web::web;
use compiler::text::suggestion_suffix;
use node_api::voucher::{AddedCodesAnswer, VoucherCodes, VoucherPoolAnswer, VoucherPoolsAnswer};
use node_runtime::store::partial;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::{Core, path_parameter};
use playbook::VoucherPool;

path_parameter!(PoolPath, "id", "the pool's id");

/// `GET /v1/vouchers`
///
/// # Errors
/// 503 without a playbook.
pub async fn list(core: web::Data<Core>) -> ApiResult<VoucherPoolsAnswer> {
    let playbook = core.node.require_playbook()?.playbook;
    let voucher_pools = core.state::<VoucherPools>();
    let mut pools = Vec::with_capacity(playbook.vouchers.len());
    for (id, pool) in &playbook.vouchers {
        let level = partial::skip_unreadable(voucher_pools.level(id).await)?;
        pools.extend(level.map(|level| pool_response(id, pool, level)));
    }
    Ok(reply::json(&VoucherPoolsAnswer { pools }))
}

/// `POST /v1/vouchers/{pool}/codes`
pub async fn add(
    core: web::Data<Core>,
    PoolPath(id): PoolPath,
    body: Body<VoucherCodes>,
) -> ApiResult<AddedCodesAnswer> {
    let body = body.read(&core).await?;
    let codes = body.into_codes()?;
    let playbook = core.node.require_playbook()?.playbook;
    let Some(pool) = playbook.vouchers.get(&*id) else {
        let suggestion = suggestion_suffix(&id, playbook.vouchers.keys().map(|pool_id| &**pool_id));
        let detail = format!("the playbook has no voucher pool {id}{suggestion}");
        return Err(Problem::not_found("unknown_pool", detail));
    };
    let voucher_pools = core.state::<VoucherPools>();
    let added = voucher_pools.add(&id, codes).await.map_err(|error| match error {
        AddCodesError::Store(error) => Problem::from(error),
        AddCodesError::Full => {
            let detail = format!("pool {id} would hold more than {POOL_CODES_MAX} codes; none was added");
            Problem::invalid("pool_full", detail)
        }
    })?;
    voucher_pools.announce_load().await;
    let pool = pool_response(&id, pool, voucher_pools.level(&id).await?);
    Ok(reply::json(&AddedCodesAnswer { added: added.added, known: added.duplicates, pool }))
}

fn pool_response(id: &str, pool: &VoucherPool, level: PoolLevel) -> VoucherPoolAnswer {
    let PoolLevel { codes, issued } = level;
    let left = level.remaining();
    let warn_below = pool.warn_below;
    VoucherPoolAnswer { id: id.to_owned(), codes, given: issued, left, warn_below, low: pool.is_low(left) }
}
