//! Pools of single-use codes, such as cinema tickets, discounts and activation keys.
//!
//! A code is requested as an order on a virtual channel for its pool. The node stores and issues the codes.

use super::Adapter;

/// What the channel of a pool begins with; the pool's id follows.
const CHANNEL: &str = "voucher:";

/// A pool as the playbook declares it.
#[derive(Debug)]
pub struct VoucherPool {
    /// With fewer codes left than this, operators are warned.
    pub warn_below: u64,
    /// The timeout and retry policy for requesting a code.
    pub adapter: Adapter,
}

impl VoucherPool {
    /// Whether operators are to add codes.
    pub fn is_low(&self, left: u64) -> bool {
        left == 0 || left < self.warn_below
    }
}

/// The channel by which codes of a pool are ordered.
pub fn channel_of(pool: &str) -> String {
    format!("{CHANNEL}{pool}")
}

/// The pool that a channel stands for.
pub fn pool_of(channel: &str) -> Option<&str> {
    channel.strip_prefix(CHANNEL)
}
