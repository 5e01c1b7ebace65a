//! Rounds the figures of a run for callers who may not see a tag that its rule reads.

use crate::run::CampaignRun;
use node_api::campaign::{CampaignAnswer, CampaignCounts};
use node_api::origin::MessageTotals;
use node_web::masks::TagMask;
use node_web::masks::counts::Rounding;
use node_web::masks::runs::{RunRule, RunSelection};
use std::collections::BTreeMap;

pub(crate) fn rounding_of(run: &CampaignRun, mask: &TagMask) -> Rounding {
    mask.rounding_for_run(&RunSelection {
        rule: RunRule { segment: run.spec.segment.clone(), audience: run.spec.audience.clone() },
        round: run.round,
        private_tags: run.private_tags.clone(),
    })
}

pub(crate) fn round_response(response: CampaignAnswer, rounding: Rounding) -> CampaignAnswer {
    if !rounding.is_rounded() {
        return response;
    }
    let counts = round_counts(&response.counts, rounding);
    CampaignAnswer {
        // One customer can get many messages from a journey.
        messages: if counts.asked == 0 {
            MessageTotals::default()
        } else {
            round_messages(&response.messages, rounding)
        },
        asked_per_minute: rounding.scale(response.asked_per_minute as f64, response.counts.asked) as u64,
        waiting: rounding.apply(response.waiting as u64) as usize,
        rounded: true,
        counts,
        ..response
    }
}

fn round_counts(counts: &CampaignCounts, rounding: Rounding) -> CampaignCounts {
    CampaignCounts {
        // These two do not depend on who matches.
        walked: counts.walked,
        not_looked_at: counts.not_looked_at,
        asked: rounding.apply(counts.asked),
        delivered: rounding.apply(counts.delivered),
        entered: rounding.apply(counts.entered),
        deferred: rounding.apply(counts.deferred),
        nothing: rounding.apply(counts.nothing),
        refused: rounding.apply(counts.refused),
        failed: rounding.apply(counts.failed),
        parts: rounding.scale(counts.parts as f64, counts.delivered + counts.deferred).round() as u64,
        reasons: round_each(&counts.reasons, rounding),
    }
}

fn round_messages(totals: &MessageTotals, rounding: Rounding) -> MessageTotals {
    let message_cost = rounding.scale(totals.message_cost, totals.sent);
    MessageTotals {
        offered: rounding.apply(totals.offered),
        withheld: round_each(&totals.withheld, rounding),
        waiting: rounding.apply(totals.waiting),
        not_sent: round_each(&totals.not_sent, rounding),
        sent: rounding.apply(totals.sent),
        delivered: rounding.apply(totals.delivered),
        opened: rounding.apply(totals.opened),
        clicked: rounding.apply(totals.clicked),
        accepted: rounding.apply(totals.accepted),
        rejected: rounding.apply(totals.rejected),
        parts: rounding.scale(totals.parts as f64, totals.sent).round() as u64,
        message_cost,
        cost: message_cost
            + rounding.scale(totals.cost - totals.message_cost, totals.accepted.max(totals.orders)),
        orders: rounding.apply(totals.orders),
        failed_orders: rounding.apply(totals.failed_orders),
        unsubscribed: rounding.apply(totals.unsubscribed),
        // Each is the time at which a single customer was selected.
        first_decision: None,
        last_decision: None,
    }
}

/// Omits reasons that round to 0, because their presence would reveal a non-zero count.
pub(crate) fn round_each(counts: &BTreeMap<String, u64>, rounding: Rounding) -> BTreeMap<String, u64> {
    let rounded = counts.iter().map(|(reason, count)| (reason.clone(), rounding.apply(*count)));
    rounded.filter(|(_, count)| *count > 0).collect()
}
