//! Programmes that send almost nothing, orders that often fail, and offers whose acceptances are often refused.

use crate::code_labels::not_sent;
use crate::enums::EnumStr;
use engine::state::sending::not_sent_code::NotSentCode;
use playbook::Name;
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

/// The problems of the last seven days.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AttentionAnswer {
    /// The first day, in the tenant's zone.
    pub from: String,
    /// Today.
    pub to: String,
    /// Those with the most failures first.
    pub items: Vec<AttentionItem>,
}

/// A journey step or recurring campaign that sent to under 5 % of at least 100 customers, an order that failed more than a fifth of
/// the time, an offer of whose acceptances at least ten, and more than a tenth, were refused, or a journey that almost nobody entered
/// for lack of consent to profiling, or whose daily entries outlasted their round. Also any step or run with expired, refused or
/// doubtful messages, or of whose messages at least ten, and more than a fifth, were reported as failed. Also weekly trainings from
/// history whose models were much worse than the previous one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct AttentionItem {
    /// `journey`, `campaign`, `order`, `offer` or `model`.
    pub kind: EnumStr,
    /// The journey, run, order or offer; `history` for the model.
    pub id: Name,
    /// The journey's step; null for its entry.
    pub step: Option<Name>,
    /// Orders placed, acceptances, triggers, trainings, or customers outside control groups. A customer counts for each round or visit to the step.
    pub total: u64,
    /// How many of these failed, were refused, were missed, or were sent nothing.
    pub failed: u64,
    /// The most frequent reason code; `order_failed` or `doubtful` for an order, `round_over` for daily entries, `undelivered` for failure receipts,
    /// and `held_back` or `degraded` for the model.
    pub reason: String,
}

impl AttentionItem {
    /// Such as `journey welcome, step hello`.
    pub fn subject(&self) -> String {
        let step = self.step.as_ref().map(|step| format!(", step {step}")).unwrap_or_default();
        format!("{} {}{step}", self.kind, self.id)
    }

    /// Describes the figures and the reason.
    pub fn problem(&self, format_count: fn(u64) -> String) -> String {
        let total = format_count(self.total);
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
