//! The customers of a shard who have a write with an unknown outcome.
//!
//! Such a write may arrive at any time, and replace the state that a later turn has loaded. That turn therefore saves or rewrites
//! the state before it replies. The state is then final: every write in flight is older, and loses. State from an earlier epoch is
//! treated alike, so a successor needs no such set from its predecessor.

use playbook::base::customer_id::CustomerId;
use std::collections::HashSet;

/// Bounds the memory that a long outage of the store takes. A shard has some 15,000 customers at the design load.
const CUSTOMERS_MAX: usize = 1_024;

#[derive(Default)]
pub(crate) struct InDoubt {
    customers: HashSet<CustomerId>,
    /// Every customer counts as in doubt for the rest of the epoch, so each load costs a full write.
    has_overflowed: bool,
}

impl InDoubt {
    pub fn contains(&self, customer: &CustomerId) -> bool {
        self.has_overflowed || self.customers.contains(customer)
    }

    pub fn insert(&mut self, customer: &CustomerId) {
        if self.contains(customer) {
            return;
        }

        if self.customers.len() < CUSTOMERS_MAX {
            self.customers.insert(customer.clone());
        } else {
            tracing::warn!(
                "too many writes of a shard are in doubt; until it moves, each load is followed by a write"
            );
            *self = InDoubt { customers: HashSet::new(), has_overflowed: true };
        }
    }

    pub fn remove(&mut self, customer: &CustomerId) {
        self.customers.remove(customer);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_customer_is_forgotten_when_the_set_overflows() {
        let id = |number: usize| CustomerId::new(&format!("c{number}")).unwrap();
        let mut in_doubt = InDoubt::default();
        (0..CUSTOMERS_MAX).for_each(|number| in_doubt.insert(&id(number)));
        assert!(!in_doubt.contains(&id(CUSTOMERS_MAX)));

        in_doubt.insert(&id(CUSTOMERS_MAX));
        assert!((0..=CUSTOMERS_MAX).all(|number| in_doubt.contains(&id(number))));
        assert!(in_doubt.customers.is_empty());
    }
}
