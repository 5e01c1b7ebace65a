//! Message origins, and the totals per origin.

use crate::code_labels::not_sent;
use crate::enums::EnumStr;
use crate::import::is_zero;
use crate::report::ShareAnswer;
use crate::time::Time;
use playbook::Name;
use playbook::base::origin::Origin;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The cause of a message.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct OriginAnswer {
    /// `campaign`, `journey`, `trigger`, `request`, `inbound`, `external`, `resend` or `order`.
    pub kind: EnumStr,
    /// The campaign run that sent it, or that entered the customer into its journey.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub campaign: Option<Name>,
    /// The round of that run, from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub round: Option<u32>,
    /// The journey.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub journey: Option<Name>,
    /// The step of that journey.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub step: Option<Name>,
}

impl OriginAnswer {
    /// A human-readable summary, such as `campaign spring, round 2`.
    pub fn summary(&self) -> String {
        match (self.journey.as_ref().zip(self.step.as_ref()), &self.campaign, self.round) {
            (Some((journey, step)), ..) => format!("journey {journey}, step {step}"),
            (_, Some(run), Some(round @ 2..)) => format!("campaign {run}, round {round}"),
            (_, Some(run), _) => format!("campaign {run}"),
            _ => self.kind.to_string(),
        }
    }
}

impl From<&Origin> for OriginAnswer {
    fn from(origin: &Origin) -> Self {
        let (journey, step) = origin.step().unzip();
        OriginAnswer {
            kind: origin.kind().into(),
            campaign: origin.run().map(|campaign| Name::clone(&campaign.run)),
            round: origin.run().map(|campaign| campaign.round).filter(|round| *round > 0),
            journey: journey.cloned(),
            step: step.cloned(),
        }
    }
}

/// All-time message totals of one origin. They are counted from facts, with a lag of a few seconds.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct MessageTotals {
    /// Decisions with an offer.
    pub offered: u64,
    /// Messages that a journey step did not queue, by code; `holdout` is the control group.
    pub withheld: BTreeMap<String, u64>,
    /// Messages that are queued or deferred now.
    pub waiting: u64,
    /// Messages that were queued or deferred and then abandoned, by code. Those under `doubtful` may have been sent.
    pub not_sent: BTreeMap<String, u64>,
    /// Messages that a gateway has accepted.
    pub sent: u64,
    /// Messages with a delivery receipt, or a response that proves delivery.
    pub delivered: u64,
    /// Messages seen, clicked or answered.
    pub opened: u64,
    /// Messages clicked.
    pub clicked: u64,
    /// Offers accepted.
    pub accepted: u64,
    /// Offers rejected.
    pub rejected: u64,
    /// The parts of the sent messages. Only an SMS has more than one.
    pub parts: u64,
    /// The cost of these parts, in the tenant's currency.
    pub message_cost: f64,
    /// The cost of the parts, the accepted offers and the orders.
    pub cost: f64,
    /// Orders placed; omitted if 0.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub orders: u64,
    /// Orders that have failed or timed out; omitted if 0.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub failed_orders: u64,
    /// Opt-outs that are attributed to these messages; omitted if 0.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub unsubscribed: u64,
    /// The first decision with an offer, if the origin is a campaign run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_decision: Option<PlaybookUse>,
    /// The latest such decision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_decision: Option<PlaybookUse>,
}

/// The playbook that supplied a decision's text.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct PlaybookUse {
    /// The time of the decision.
    pub at: Time,
    /// The playbook's id, which `POST /v1/message-previews` accepts.
    pub playbook: Name,
}

impl MessageTotals {
    /// Acceptances per offer presented, or `None` if both counts are zero.
    pub fn acceptance_rate(&self) -> Option<ShareAnswer> {
        // Offers that wait or were never sent have not been presented.
        let presented = if self.sent > 0 { self.offered.min(self.sent) } else { self.offered };
        ShareAnswer::from_counts(self.accepted, presented.max(self.accepted))
    }

    /// The counts of unsent messages, labelled by state and reason.
    pub fn unsent_reasons(&self) -> Vec<(String, u64)> {
        let mut reasons = Vec::from_iter((self.waiting > 0).then(|| ("waiting".to_owned(), self.waiting)));
        for (state, counts) in [("withheld", &self.withheld), ("not sent", &self.not_sent)] {
            reasons
                .extend(counts.iter().map(|(code, count)| (format!("{state}: {}", not_sent(code)), *count)));
        }
        reasons
    }

    /// Clamps negative sums to zero, and removes codes without a positive count.
    pub fn normalise(&mut self) {
        self.waiting = (self.waiting as i64).max(0) as u64;
        self.failed_orders = (self.failed_orders as i64).max(0) as u64;
        self.withheld.retain(|_, count| *count as i64 > 0);
        self.not_sent.retain(|_, count| *count as i64 > 0);
    }

    /// Adds `other`. A decrease may arrive before its increase, so sums may wrap below zero until `normalise` is called.
    pub fn merge(&mut self, other: &MessageTotals) {
        self.waiting = self.waiting.wrapping_add(other.waiting);
        for (totals, added) in [(&mut self.withheld, &other.withheld), (&mut self.not_sent, &other.not_sent)]
        {
            for (code, count) in added {
                let sum = totals.entry(code.clone()).or_default();
                *sum = sum.wrapping_add(*count);
            }
        }
        self.offered += other.offered;
        self.sent += other.sent;
        self.delivered += other.delivered;
        self.opened += other.opened;
        self.clicked += other.clicked;
        self.accepted += other.accepted;
        self.rejected += other.rejected;
        self.unsubscribed += other.unsubscribed;
        self.first_decision = self.first_decision.iter().chain(&other.first_decision).min().cloned();
        self.last_decision = self.last_decision.iter().chain(&other.last_decision).max().cloned();
        self.parts += other.parts;
        self.orders += other.orders;
        self.failed_orders = self.failed_orders.wrapping_add(other.failed_orders);
        self.message_cost += other.message_cost;
        self.cost += other.cost;
    }
}
