//! What needs attention: falls, losses, programmes that send almost nothing, failing orders and refused acceptances.

use crate::code_labels::not_sent;
use crate::enums::EnumStr;
use crate::time::Time;
use engine::state::sending::not_sent_code::NotSentCode;
use playbook::Name;
use playbook::statistics::shares::Share;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The reason for daily entries that still waited when the next round was due.
pub const ROUND_OVER: &str = "round_over";
/// The reason for messages that a gateway accepted, and then reported as failed.
pub const UNDELIVERED: &str = "undelivered";
/// The reason for weekly trainings whose models were too bad to publish.
pub const HELD_BACK: &str = "held_back";
/// The reason for such a model that was published after all.
pub const DEGRADED: &str = "degraded";
/// The reason for impressions or sales that fell far beyond chance.
pub const FELL: &str = "fell";
/// The reason for an active item that does worse than its own control group.
pub const WORSE: &str = "worse";

/// The reason for a file that a guard has stopped.
pub const STOPPED: &str = "stopped";
/// The reason for a word that a source sends in place of a consent's state.
pub const UNREADABLE_STATE: &str = "unreadable_state";

/// The reason for events that are later than usual, or whose file holds up the life cycle's round.
pub const LATE_EVENTS: &str = "late_events";

/// The problems of the last seven days.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AttentionAnswer {
    /// The first day, in the tenant's zone.
    pub from: String,
    /// Today.
    pub to: String,
    /// Falls and losses first, by the money at stake. Then those with the most failures.
    pub items: Vec<AttentionItem>,
    /// The items that still hold, and that somebody has dismissed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dismissed: Vec<AttentionItem>,
}

/// Takes an item off the list for four weeks, or until it is twice as large. Lost messages and orders in doubt return with the next one.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DismissalBody {
    /// The item's `kind`, `id`, `step` and `reason`, joined by slashes: `offer/video-pass//fell`.
    #[schemars(length(min = 1, max = 512))]
    pub item: String,
    /// Why it needs no attention.
    #[schemars(length(min = 1, max = 800))]
    pub reason: String,
}

/// A journey step or recurring campaign that sent to under 5 % of at least 100 customers, an order that failed more than a fifth of
/// the time, an offer of whose acceptances at least ten, and more than a tenth, were refused, or a journey that almost nobody entered
/// for lack of consent to profiling, or whose daily entries outlasted their round. Also any step or run with expired, refused or
/// doubtful messages, or of whose messages at least ten, and more than a fifth, were reported as failed. Also weekly trainings from
/// history whose models were much worse than the previous one, and the largest falls and losses.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct AttentionItem {
    /// `journey`, `campaign`, `order`, `offer`, `model` or `import`.
    pub kind: EnumStr,
    /// The journey, run, order or offer; `history` for the model. For an import, its id in `GET /v1/imports`.
    pub id: Name,
    /// The journey's step; null for its entry.
    pub step: Option<Name>,
    /// Orders placed, acceptances, triggers, trainings, or customers outside control groups. A customer counts for each round or visit to the step.
    pub total: u64,
    /// How many of these failed, were refused, were missed, or were sent nothing.
    pub failed: u64,
    /// The most frequent reason code; `order_failed` or `doubtful` for an order, `round_over` for daily entries, `undelivered` for failure receipts,
    /// `held_back` or `degraded` for the model, `fell` or `worse`, and `stopped`, `unreadable_state` or `late_events` for an import.
    pub reason: String,
    /// With `fell`. `total` is then the usual count of a week, and `failed` is how much of it the last week lacked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fall: Option<FallAnswer>,
    /// With `worse`: the net loss against the control group. With `fell`: the price of a week's lost sales.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loss: Option<LossAnswer>,
    /// The offer to diagnose after a fall, or that is still active after a campaign lost money with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offer: Option<Name>,
    /// For an import. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub import: Option<ImportProblem>,
    /// The title of the offer that it names. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offer_title: Option<String>,
    /// When a fall or a loss was first listed. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,
    /// The latest publication, pause or dismissal that has responded to it, as a sentence. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub action: Option<String>,
}

/// What is wrong with an import. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ImportProblem {
    /// Its file or its source.
    pub name: String,
    /// What was seen, and what to do about it.
    pub detail: String,
    /// Whether it is a file that waits in a folder.
    pub can_be_released: bool,
}

/// What fell, and when. Since `ClusterVersion::V6`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct FallAnswer {
    /// `sales` or `impressions`.
    pub metric: EnumStr,
    /// The first day of the low period, for a diagnosis.
    pub from: String,
    /// Its last day.
    pub to: String,
}

/// An amount of money. Since `ClusterVersion::V6`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct LossAnswer {
    /// In whole units.
    pub amount: u64,
    /// The tenant's currency.
    pub currency: Name,
}

impl AttentionItem {
    /// An item without a step.
    pub fn new(kind: &str, id: &str, reason: &str, failures: Share) -> Self {
        AttentionItem {
            kind: kind.to_owned().into(),
            id: id.into(),
            step: None,
            total: failures.total,
            failed: failures.count,
            reason: reason.to_owned(),
            fall: None,
            loss: None,
            offer: None,
            import: None,
            offer_title: None,
            since: None,
            action: None,
        }
    }

    /// Identifies the item from one day to the next.
    pub fn key(&self) -> String {
        [&*self.kind, &self.id, self.step.as_deref().unwrap_or_default(), &self.reason].join("/")
    }

    /// The offer that it is about, or that its programme makes.
    pub fn named_offer(&self) -> Option<&Name> {
        self.offer.as_ref().or((self.kind == "offer").then_some(&self.id))
    }

    fn offer_name(&self, id: &str) -> String {
        self.offer_title.as_ref().map_or_else(|| id.to_owned(), |title| format!("“{title}”"))
    }

    /// Such as `journey welcome, step hello`.
    pub fn subject(&self) -> String {
        if let Some(import) = &self.import {
            return format!("import {}", import.name);
        }
        if self.kind == "offer" {
            return format!("offer {}", self.offer_name(&self.id));
        }
        let step = self.step.as_ref().map(|step| format!(", step {step}")).unwrap_or_default();
        format!("{} {}{step}", self.kind, self.id)
    }

    /// Describes the figures and the reason.
    pub fn problem(&self, format_count: fn(u64) -> String) -> String {
        if let Some(import) = &self.import {
            return import.detail.clone();
        }
        let total = format_count(self.total);
        let money = self.loss.as_ref().map(|loss| format!("{} {}", loss.currency, format_count(loss.amount)));
        if let Some(fall) = &self.fall {
            let count = format_count(self.total.saturating_sub(self.failed));
            let worth = money.map(|money| format!(", which is about {money} less")).unwrap_or_default();
            return format!("{} fell to {count} a week from the usual {total}{worth}", fall.metric);
        }
        if let Some(money) = money {
            let active = self
                .offer
                .as_ref()
                .map_or_else(|| "it".to_owned(), |id| format!("its offer {}", self.offer_name(id)));
            return format!(
                "it has lost {money} against its own control group, and {active} is still active"
            );
        }
        if self.kind == "model" {
            let result = if self.reason == HELD_BACK {
                "the previous model stays"
            } else {
                "the worse model is in use"
            };
            return format!(
                "{total} of the weekly trainings lost over half of the lead; {result}; check the latest imports"
            );
        }
        if self.kind == "order" && self.reason == NotSentCode::Doubtful.as_str() {
            let count = format_count(self.failed);
            return format!("{count} in doubt, without a result; `rapport message unsent` lists them");
        }
        if self.kind == "order" {
            return format!("{} of {total} orders failed", format_count(self.failed));
        }
        if self.kind == "offer" {
            let refused = format_count(self.failed);
            return format!(
                "{refused} of {total} acceptances were refused; main reason: {}",
                self.reason.replace('_', " ")
            );
        }
        if self.reason == ROUND_OVER {
            let missed = format_count(self.failed);
            return format!(
                "{missed} of {total} daily entries still waited at the next round; check the channel and its rate"
            );
        }
        if self.reason == UNDELIVERED {
            return format!("{} of {total} messages were reported as failed", format_count(self.failed));
        }
        if self.kind == "journey" && self.step.is_none() {
            let missed = format_count(self.failed);
            return format!("{missed} of {total} triggers were missed: its entry needs consent to profiling");
        }
        let sent = format_count(self.total.saturating_sub(self.failed));
        format!("sent to {sent} of {total} customers; main reason: {}", not_sent(&self.reason))
    }
}
