//! The section `vouchers`, and the pools that orders name.

use super::context::CompileContext;
use crate::source::{Source, Text, Voucher as Written};
use playbook::base::limits::CONTACT_TTL_MS;
use playbook::base::nearest::suggest;
use playbook::base::timestamp::MINUTE_MS;
use playbook::base::value::Name;
use playbook::{Adapter, VoucherPool};
use std::collections::BTreeMap;

/// Pools of a playbook at most: each node looks at every one of them once a minute.
const POOLS_MAX: usize = 1_000;
/// Default low-stock threshold: enough for an hour or two of a campaign.
const WARN_BELOW: i64 = 100;
/// Codes are requested one at a time, in order.
const POOL_ADAPTER: Adapter = Adapter {
    destination: None,
    timeout_ms: 5_000,
    in_flight_max: 1,
    connections_max: None,
    bounces_per_mille_max: 1_000,
    rate: None,
    retry_first_ms: 10_000,
    retry_max_ms: 5 * MINUTE_MS,
    give_up_after_ms: CONTACT_TTL_MS,
    delivery: playbook::channels::DeliveryGuarantee::AtLeastOnce,
};

/// Pools by id.
pub type PoolCatalogue = BTreeMap<Name, VoucherPool>;

pub fn vouchers(source: &Source, look_up: &mut CompileContext<'_>) -> PoolCatalogue {
    look_up.check_unique(source.vouchers.iter().map(|pool| &pool.id), "voucher pool");
    if let Some(first) = source.vouchers.get(POOLS_MAX) {
        let what = format!("there are {} voucher pools", source.vouchers.len());
        look_up.error(first.id.at, what, format!("use at most {POOLS_MAX}"));
        return PoolCatalogue::new();
    }
    source
        .vouchers
        .iter()
        .map(|pool| (pool.id.value.as_str().into(), compiled(pool, source, look_up)))
        .collect()
}

fn compiled(pool: &Written, source: &Source, look_up: &mut CompileContext<'_>) -> VoucherPool {
    let about = format!("pool {}", pool.id.value);
    let warn_below = pool.warn_below.as_ref().map_or(WARN_BELOW, |number| number.value);
    if let Some(number) = pool.warn_below.as_ref().filter(|number| number.value < 0) {
        look_up.error(number.at, format!("{about}: warn_below is {}", number.value), "give 0 or more");
    }
    let gives = |named: &Option<Text>| named.as_ref().is_some_and(|named| named.value == pool.id.value);
    if !source.orders.iter().any(|order| gives(&order.voucher)) {
        let fix = format!("add an order: {{id: .., voucher: {}}}", pool.id.value);
        look_up.advise(pool.id.at, format!("{about}: no order issues its codes"), fix);
    }
    VoucherPool { warn_below: u64::try_from(warn_below).unwrap_or(0), adapter: POOL_ADAPTER.clone() }
}

/// A pool that an order names.
pub fn named(
    text: &Text,
    pools: &PoolCatalogue,
    about: &str,
    look_up: &mut CompileContext<'_>,
) -> Option<Name> {
    if let Some((known, _)) = pools.get_key_value(text.value.as_str()) {
        return Some(Name::clone(known));
    }
    let fix = suggest(&text.value, pools.keys().map(|id| &**id), "declare it under vouchers");
    look_up.fail(text.at, format!("{about}: unknown voucher pool {}", text.value), fix)
}
