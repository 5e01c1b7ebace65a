//! Compiles `vouchers` and resolves references to pools from orders.

use super::context::CompileContext;
use crate::source::{Source, Text, Voucher as Raw};
use playbook::base::limits::CONTACT_TTL_MS;
use playbook::base::timestamp::MINUTE_MS;
use playbook::base::value::Name;
use playbook::{Adapter, VoucherPool};
use std::collections::BTreeMap;

/// Maximum pools per playbook. Each node checks every pool once a minute.
const POOLS_MAX: usize = 1_000;
/// Default low-stock threshold: enough for an hour or two of a campaign.
const WARN_BELOW: i64 = 100;
/// Codes are requested one at a time, in order.
const POOL_ADAPTER: Adapter = Adapter {
    csv_columns: Vec::new(),
    destination: None,
    timeout_ms: 5_000,
    in_flight_max: 1,
    connections_max: None,
    bounces_per_mille_max: 1_000,
    rate: None,
    retry_first_ms: 10_000,
    retry_max_ms: 5 * MINUTE_MS,
    give_up_after_ms: CONTACT_TTL_MS,
    validity_ms: CONTACT_TTL_MS,
    delivery: playbook::channels::DeliveryGuarantee::AtLeastOnce,
};

/// Pools by id.
pub type PoolCatalogue = BTreeMap<Name, VoucherPool>;

pub fn vouchers(source: &Source, cx: &mut CompileContext<'_>) -> PoolCatalogue {
    cx.check_unique(source.vouchers.iter().map(|pool| &pool.id), "voucher pool");
    if let Some(first_excess) = source.vouchers.get(POOLS_MAX) {
        let message = format!("there are {} voucher pools", source.vouchers.len());
        cx.error(first_excess.id.at, message, format!("use at most {POOLS_MAX}"));
        return PoolCatalogue::new();
    }
    source
        .vouchers
        .iter()
        .map(|pool| (pool.id.value.as_str().into(), compile_pool(pool, source, cx)))
        .collect()
}

fn compile_pool(pool: &Raw, source: &Source, cx: &mut CompileContext<'_>) -> VoucherPool {
    let label = format!("pool {}", pool.id.value);
    let warn_below = pool.warn_below.as_ref().map_or(WARN_BELOW, |number| number.value);
    if let Some(number) = pool.warn_below.as_ref().filter(|number| number.value < 0) {
        cx.error(number.at, format!("{label}: warn_below is {}", number.value), "give 0 or more");
    }
    let is_this_pool = |id: &Option<Text>| id.as_ref().is_some_and(|id| id.value == pool.id.value);
    if !source.orders.iter().any(|order| is_this_pool(&order.voucher)) {
        let fix = format!("add an order: {{id: .., voucher: {}}}", pool.id.value);
        cx.advise("unused_pool", pool.id.at, format!("{label}: no order issues its codes"), fix);
    }
    VoucherPool { warn_below: u64::try_from(warn_below).unwrap_or(0), adapter: POOL_ADAPTER }
}

/// Resolves an order's reference to a pool.
pub fn resolve(text: &Text, pools: &PoolCatalogue, label: &str, cx: &mut CompileContext<'_>) -> Option<Name> {
    cx.resolve(("vouchers", "voucher pool"), text, pools.keys().map(|id| &**id), label)
}
