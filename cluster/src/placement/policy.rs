//! Settings for shard balancing.

/// How shards are spread and moved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Policy {
    /// The allowed deviation from the mean load. Default 5%; less would cause needless moves.
    pub slack_percent: u32,
    /// The cluster-wide limit on concurrent planned handovers. Default 64. Each pauses its shard for a few milliseconds.
    pub handovers_max: usize,
    /// The time after which an unconfirmed handover is cancelled. Default 10,000 ms, longer than any call may take.
    pub handover_timeout_ms: u64,
    /// The maximum number of voters. Default 5; more would slow every commit.
    pub voters_max: usize,
}

impl Default for Policy {
    fn default() -> Self {
        Policy { slack_percent: 5, handovers_max: 64, handover_timeout_ms: 10_000, voters_max: 5 }
    }
}

/// The allowed range of a node's shard count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoadBand {
    pub low: usize,
    pub high: usize,
}

impl Policy {
    /// Returns the mean load plus or minus the slack, widened to include the mean rounded down and up.
    pub fn band(&self, shards: usize, nodes: usize) -> LoadBand {
        let nodes = nodes.max(1);
        let slack = self.slack_percent.min(100) as usize;
        let low = (shards * (100 - slack)).div_ceil(100 * nodes).min(shards / nodes);
        let high = (shards * (100 + slack) / (100 * nodes)).max(shards.div_ceil(nodes));
        LoadBand { low, high }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn band_is_the_mean_load_plus_or_minus_the_slack() {
        let check = |shards: usize, nodes: usize, low: usize, high: usize| {
            assert_eq!(
                Policy::default().band(shards, nodes),
                LoadBand { low, high },
                "{shards} over {nodes}"
            );
        };
        check(16_384, 4, 3_892, 4_300);
        check(16_384, 200, 78, 86);
        check(64, 3, 21, 22);
        check(8, 16, 0, 1);
    }
}
