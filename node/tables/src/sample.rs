//! Uniform samples of a file's rows, in one pass and bounded memory.

use playbook::base::splitmix::SplitMix64;
use std::collections::BTreeMap;
use std::io;

/// At most `count` items in pseudo-random order, so that any prefix is a sample too. The same input gives the same sample.
pub fn sample<T>(items: impl Iterator<Item = io::Result<T>>, count: usize) -> io::Result<Vec<T>> {
    let mut rng = SplitMix64::new(0);
    let mut by_rank = BTreeMap::new();
    let mut rank_max = u64::MAX;
    for item in items {
        let item = item?;
        let rank = rng.next_u64();
        if rank < rank_max {
            by_rank.insert(rank, item);
        }
        if by_rank.len() > count
            && let Some((last, _)) = by_rank.pop_last()
        {
            rank_max = last;
        }
    }
    Ok(by_rank.into_values().collect())
}
