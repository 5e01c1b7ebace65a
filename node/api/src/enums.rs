//! String enums of responses, for the OpenAPI document.
//!
//! The domain types define the values. Tests validate responses against the document.

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Serialize;
use std::borrow::Cow;

/// A fixed word in an answer. The node borrows it without allocating; a client owns it, and so accepts words added later.
pub type Word = Cow<'static, str>;

/// How a variant of an enum is written in JSON.
pub fn word_of(variant: impl Serialize) -> String {
    serde_json::to_string(&variant).unwrap_or_default().replace('"', "")
}

macro_rules! words {
    ($($(#[$doc:meta])+ $name:ident: $($word:literal),+;)+) => {$(
        $(#[$doc])+
        pub struct $name;

        impl JsonSchema for $name {
            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!({"type": "string", "enum": [$($word),+]})
            }
        }
    )+};
}

words! {
    /// The group of a decision's customer.
    ArmWord: "optimised", "test", "control";
    /// What a decision is based on.
    BasisWord: "full", "context_only", "fallback";
    /// How far a contact has come.
    ContactStateWord: "reserved", "sent", "delivered", "seen", "clicked", "failed", "expired", "cancelled";
    /// What a customer answered.
    AnswerWord: "accepted", "accepted_late", "rejected", "ignored";
    /// How far a refusal reaches.
    RefusalScopeWord: "offer", "family", "group", "partner", "all";
    /// How far a change of an alias has come.
    LinkStateWord: "pending", "active", "ending";
    /// What a text means.
    MeaningWord: "stop", "start", "yes", "no", "unknown";
    /// Why nothing was applied.
    NotAppliedWord: "repeated", "expired", "out_of_stock", "no_offer", "unknown_contact", "wrong_offer", "wrong_decision",
        "time_in_future", "time_too_old", "needs_event";
    /// Why a plan was not issued.
    NotIssuedWord: "too_late", "not_told", "too_many_plans", "billing_behind";
    /// How far an order to another system has come.
    OrderStateWord: "waiting", "taken", "done", "failed";
    /// Why no plan counts.
    NoPlanWord: "not_begun", "expired", "cancelled";
    /// An entry in the ledger of plans.
    LedgerWord: "issued", "cancelled";
    /// Whether a message has left.
    DeliveryStateWord: "sent", "waiting", "not_sent";
    /// What a campaign run did with a customer.
    RunResultWord: "queued", "deferred", "withheld", "entered", "no_decision";
    /// Why a message waits.
    WaitWord: "gateway_down", "retry", "in_hand", "queue_full", "quiet_hours", "best_hour", "in_order", "held", "blocklist";
    /// What became of a message that was tried out.
    TestResultWord: "sent", "not_sent", "doubtful", "refused";
    /// The stage of a decision at which an offer left.
    StageWord: "validity", "consent", "calendar", "eligible", "applicable", "suitable", "refusal", "caps", "quiet_hours",
        "holdout", "score", "diversity", "top", "shown";
    /// Who chose a message.
    ChosenByWord: "decision", "journey", "external";
    /// A step of a message.
    TraceWord: "sent", "delivered", "seen", "clicked", "accepted", "rejected", "ignored", "failed", "expired", "cancelled",
        "not_taken", "perhaps_taken", "refused", "given_up", "stopped", "accepted_late", "told", "other";
    /// Whether an arm gained something.
    VerdictWord: "better", "worse", "not_told_apart";
    /// Whether a campaign run goes on.
    RunStateWord: "running", "waiting", "paused", "ended";
    /// Why a campaign run has ended.
    RunEndWord: "done", "time", "budget", "stopped";
    /// How far a preflight is.
    PreflightStateWord: "walking", "done", "stopped", "failed";
    /// How grave a finding is.
    FindingWord: "fail", "warn", "note";
    /// How grave a mistake is.
    MistakeWord: "error", "warning";
    /// What an offer is.
    OfferKindWord: "offer", "service", "retention", "info", "survey", "nothing";
    /// How a node stands in its cluster.
    StandingWord: "joining", "member", "refused", "over";
    /// Where a member is on its way through the cluster.
    PhaseWord: "joining", "active", "draining", "left", "lost";
    /// Whether a node is well.
    StatusWord: "ok", "ready";
}

/// The code of an error. The list is that of the docs, which the description fills in.
pub struct ErrorCode;

impl JsonSchema for ErrorCode {
    fn schema_name() -> Cow<'static, str> {
        "ErrorCode".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({"type": "string"})
    }
}
