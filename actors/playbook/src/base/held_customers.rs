//! The customers of a consent import, stored as hashes of their ids. Ten million take 80 MB.
//!
//! Two ids may share a hash, so a few more customers may be held, and never fewer.

/// Hashes per sorted run. Appending never moves earlier runs.
const RUN_LENGTH: usize = 1 << 17;

/// The customers to whom a hold is limited.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HeldCustomers {
    /// Each run is sorted, except the last one while it is being extended.
    runs: Vec<Vec<u64>>,
}

impl HeldCustomers {
    pub fn len(&self) -> usize {
        self.runs.iter().map(Vec::len).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }

    /// Whether the set contains any of these hashes.
    pub fn has_any(&self, keys: &[u64]) -> bool {
        keys.iter().any(|key| self.runs.iter().any(|run| run.binary_search(key).is_ok()))
    }
}

impl Extend<u64> for HeldCustomers {
    fn extend<T: IntoIterator<Item = u64>>(&mut self, keys: T) {
        for key in keys {
            match self.runs.last_mut() {
                Some(run) if run.len() < RUN_LENGTH => run.push(key),
                full => {
                    full.into_iter().for_each(|run| run.sort_unstable());
                    self.runs.push(vec![key]);
                }
            }
        }
        if let Some(run) = self.runs.last_mut() {
            run.sort_unstable();
        }
    }
}

impl FromIterator<u64> for HeldCustomers {
    fn from_iter<T: IntoIterator<Item = u64>>(keys: T) -> Self {
        let mut customers = HeldCustomers::default();
        customers.extend(keys);
        customers
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_hash_is_found_regardless_of_batching() {
        let key = |n: u64| n.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let mut customers = HeldCustomers::default();
        let count = 3 * RUN_LENGTH as u64 + 5;
        for first in (0..count).step_by(100_000) {
            customers.extend((first..count.min(first + 100_000)).map(key));
        }
        assert_eq!(customers.len() as u64, count);
        assert!((0..count).step_by(97).all(|n| customers.has_any(&[1, key(n)])));
        assert!(!customers.has_any(&[key(count), key(count + 1)]) && !customers.has_any(&[]));
    }
}
