//! What an operator may set about how shards are spread.

/// How shards are spread and moved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Policy {
    /// How far a node's load may be from even, percent of even: 5. Less would move shards for nothing.
    pub slack_percent: u32,
    /// Planned handovers under way at once in the whole cluster: 64. Each stops its shard for some milliseconds.
    pub handovers_max: usize,
    /// When a handover that the owner does not confirm is called off, milliseconds: 10,000. Longer than any call may
    /// take.
    pub handover_timeout_ms: u64,
    /// How many members vote at most, when there are enough of them: 5. More would slow every agreement.
    pub voters_max: usize,
}

impl Default for Policy {
    fn default() -> Self {
        Policy { slack_percent: 5, handovers_max: 64, handover_timeout_ms: 10_000, voters_max: 5 }
    }
}

/// The fewest and most shards a node should have when `shards` are spread over `nodes`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Band {
    pub low: usize,
    pub high: usize,
}

impl Policy {
    /// Within the slack of even, and never narrower than whole shards allow.
    pub fn band(&self, shards: usize, nodes: usize) -> Band {
        let nodes = nodes.max(1);
        let slack = self.slack_percent.min(100) as usize;
        let low = (shards * (100 - slack)).div_ceil(100 * nodes).min(shards / nodes);
        let high = (shards * (100 + slack) / (100 * nodes)).max(shards.div_ceil(nodes));
        Band { low, high }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_band_is_even_within_the_slack() {
        let check = |shards: usize, nodes: usize, low: usize, high: usize| {
            assert_eq!(Policy::default().band(shards, nodes), Band { low, high }, "{shards} over {nodes}");
        };
        check(16_384, 4, 3_892, 4_300);
        check(16_384, 200, 78, 86);
        check(64, 3, 21, 22);
        check(8, 16, 0, 1);
    }
}
