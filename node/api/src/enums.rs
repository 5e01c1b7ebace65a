//! String enums of responses, for the OpenAPI document.
//!
//! The domain types define the values. Tests validate responses against the document.

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Serialize;
use std::borrow::Cow;

/// A string enum value in a response. The node borrows it without allocating; a client owns it, and so accepts values added later.
pub type EnumStr = Cow<'static, str>;

/// The JSON name of an enum variant.
pub fn variant_name(variant: impl Serialize) -> String {
    serde_json::to_string(&variant).unwrap_or_default().replace('"', "")
}

macro_rules! string_enums {
    ($($(#[$doc:meta])+ $name:ident: $($value:literal),+;)+) => {$(
        $(#[$doc])+
        pub struct $name;

        impl JsonSchema for $name {
            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!({"type": "string", "enum": [$($value),+]})
            }
        }
    )+};
}

string_enums! {
    /// The group of a decision's customer.
    ArmWord: "optimised", "test", "control";
    /// The data on which a decision is based.
    BasisWord: "full", "context_only", "fallback";
    /// The state of a contact.
    ContactStateWord: "reserved", "sent", "delivered", "seen", "clicked", "failed", "expired", "cancelled";
    /// A customer's response.
    AnswerWord: "accepted", "accepted_late", "rejected", "ignored";
    /// The scope of a refusal.
    RefusalScopeWord: "offer", "family", "group", "partner", "all";
    /// The state of an alias link.
    LinkStateWord: "pending", "active", "ending";
    /// The meaning of a text reply.
    MeaningWord: "stop", "start", "yes", "no", "unknown", "answer";
    /// Why nothing was applied.
    NotAppliedWord: "repeated", "expired", "out_of_stock", "no_offer", "unknown_contact", "wrong_offer", "wrong_decision",
        "time_in_future", "time_too_old", "needs_event", "offer_ended", "step_left", "not_eligible", "excluded", "order_limit",
        "order_budget", "too_many_orders", "plan_not_issued", "order_in_doubt", "already_owned", "already_ordered", "offer_stopped",
        "requires", "follows", "component_owned", "in_owned_bundle", "no_upgrade", "unknown_plan";
    /// Why a plan was not issued.
    NotIssuedWord: "too_late", "not_told", "too_many_plans", "billing_behind";
    /// The state of an order.
    OrderStateWord: "waiting", "taken", "done", "failed";
    /// Why no plan applies.
    NoPlanWord: "not_begun", "expired", "cancelled";
    /// An entry in the ledger of plans.
    LedgerWord: "issued", "cancelled";
    /// The delivery state of a message.
    DeliveryStateWord: "sent", "waiting", "not_sent";
    /// A campaign run's result for a customer.
    RunResultWord: "queued", "deferred", "withheld", "entered", "no_decision";
    /// Why a message waits.
    WaitWord: "gateway_down", "retry", "in_hand", "queue_full", "quiet_hours", "best_hour", "in_order", "held", "blocklist", "run_rate",
        "question_gap";
    /// The result of a test message.
    TestResultWord: "sent", "not_sent", "doubtful", "refused";
    /// The stage of a decision that excluded an offer.
    StageWord: "validity", "consent", "calendar", "eligible", "applicable", "suitable", "refusal", "caps", "quiet_hours",
        "holdout", "score", "diversity", "top", "shown";
    /// The source of a message.
    ChosenByWord: "decision", "journey", "external";
    /// An event in a message's trace.
    TraceWord: "sent", "delivered", "seen", "clicked", "accepted", "rejected", "ignored", "failed", "expired", "cancelled",
        "not_taken", "perhaps_taken", "refused", "given_up", "stopped", "accepted_late", "told", "other";
    /// The state of a campaign run.
    RunStateWord: "running", "waiting", "paused", "ended";
    /// Why a campaign run has ended.
    RunEndWord: "done", "time", "budget", "stopped";
    /// The state of a preflight.
    PreflightStateWord: "walking", "done", "stopped", "failed";
    /// The severity of a finding.
    FindingWord: "fail", "warn", "note";
    /// The severity of a diagnostic.
    MistakeWord: "error", "warning";
    /// The kind of an offer.
    OfferKindWord: "offer", "service", "retention", "info", "survey", "nothing";
    /// A node's membership status.
    StandingWord: "joining", "member", "refused", "over";
    /// A member's lifecycle phase.
    PhaseWord: "joining", "active", "draining", "left", "lost";
    /// Why a member can't serve.
    SicknessWord: "clock", "store", "link", "playbook", "lease";
    /// The result of a health probe.
    StatusWord: "ok", "ready";
}

/// An error code. The OpenAPI generator fills in the documented list of values.
pub struct ErrorCode;

impl JsonSchema for ErrorCode {
    fn schema_name() -> Cow<'static, str> {
        "ErrorCode".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({"type": "string"})
    }
}
