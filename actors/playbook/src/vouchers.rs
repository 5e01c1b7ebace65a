//! Pools of single-use codes, such as cinema tickets, discounts and activation keys.
//!
//! A code is requested as an order on a virtual channel for its pool. The node stores and issues the codes.

use super::Adapter;

/// The prefix of a pool's virtual channel, which the pool's id follows.
const CHANNEL_PREFIX: &str = "voucher:";

/// A pool as the playbook declares it.
#[derive(Debug)]
pub struct VoucherPool {
    /// With fewer codes left than this, operators are warned.
    pub warn_below: u64,
    /// The timeout and retry policy for requesting a code.
    pub adapter: Adapter,
}

impl VoucherPool {
    /// Whether the pool needs refilling.
    pub fn is_low(&self, remaining: u64) -> bool {
        remaining == 0 || remaining < self.warn_below
    }
}

/// The channel by which codes of a pool are ordered.
pub fn channel_of(pool: &str) -> String {
    format!("{CHANNEL_PREFIX}{pool}")
}

/// The pool of a virtual voucher channel.
pub fn voucher_pool_name(channel: &str) -> Option<&str> {
    channel.strip_prefix(CHANNEL_PREFIX)
}
