//! This crate's metrics. Label values come from fixed sets and never identify a customer.
//!
//! Per-turn handles are cached, because a lookup builds and hashes strings and costs more than the update. Install the recorder
//! before the first turn.

use crate::serving::error::TurnError;
use crate::serving::shard::definitions::LoadResult;
use engine::decision::Decision;
use engine::state::offers::plans::LedgerEntry;
use engine::state::orders::order::Order;
use engine::state::schedule::TimerClass;
use engine::turn::Command;
use learning::definitions::DefinitionKey;
use metrics::{Counter, Histogram};
use std::sync::OnceLock;
use std::time::Duration;

storage::declare_metrics! {
    counter TURNS = "actors_turns_total", "turns, by command and outcome: done, or the code of the error";
    counter OFFERS_NOT_FINITE = "actors_offers_not_finite_total",
        "offers dropped from decisions because a formula did not return a number, such as after a division \
         by zero";
    counter DECISIONS_OVERRIDDEN = "actors_decisions_overridden_total",
        "decisions changed by an override, by action: pin or block";
    counter REGULATORY_NOT_SENT = "actors_regulatory_messages_not_sent_total",
        "regulatory messages that were withheld or given up, except by their own rules or a journey's exit";
    counter MESSAGES_FAILED = "actors_messages_failed_total",
        "messages of runs and journeys that a gateway refused, or reported as failed";
    counter ACCEPTANCES_REFUSED = "actors_acceptances_refused_total",
        "acceptances that were not applied, by reason: the code of the response, except repeated";
    counter PLANS = "actors_plans_total", "entries in the ledger of price plans: issued or cancelled";
    counter ORDERS = "actors_orders_total",
        "state changes of orders to other systems, by state: waiting (created), taken, done or failed";
    counter JOURNEY_ENTRIES_REFUSED = "actors_journeys_turned_away_total",
        "journeys that were not entered because their customers were in too many others";
    counter JOURNEY_ENTRIES_MISSED = "actors_journey_entries_missed_total",
        "triggers that started no journey, by reason: too_old, no_key, already_running, entered_before, in_group, \
         exit_condition, too_many_journeys or profiling";
    counter DEFINITION_LOADS = "actors_definition_loads_total",
        "journey versions and removed offers that turns did not find in memory, by kind (journey or offer) and outcome: loaded, absent or failed";
    counter OUTCOME_COUNT_WRITES = "actors_evidence_rounds_total",
        "attempts to store outcome counts, by outcome: kept or failed";
    counter OUTCOME_COUNT_TABLES = "actors_evidence_tables_total",
        "outcome count tables activated; each one updates the priors";
    counter OUTCOMES_DROPPED = "actors_evidence_dropped_total",
        "outcomes not counted because the limit of offer and channel pairs is reached";
    counter TIMERS = "actors_wakes_total", "customer timers fired, by outcome: done, failed or channel_busy";
    gauge TIMER_LAG = "actors_timer_lag_seconds" in Seconds,
        "time for which the oldest waiting timer has been due, by class: service or bulk";
    counter TIMER_REMOVALS = "actors_due_rows_total",
        "removals of expired timers, by outcome: removed or left; a timer that is left fires once without \
         effect";
    histogram HANDOVER_PAUSE_SECONDS = "actors_handover_pause_seconds" in Seconds,
        "time that calls waited during a shard handover, by outcome: moved or called_off; measured on the \
         previous owner";
    histogram TURN_SECONDS = "actors_turn_seconds" in Seconds,
        "turn duration, from its start until it is saved";
}

/// Call it with 0 at start-up: an alert sees no increase in the first sample of a series.
pub fn record_regulatory_not_sent(count: usize) {
    metrics::counter!(REGULATORY_NOT_SENT).increment(count as u64);
}

/// Also called with 0 at start-up.
pub fn record_failed_messages(count: usize) {
    metrics::counter!(MESSAGES_FAILED).increment(count as u64);
}

/// Records how long a completed or cancelled handover paused a shard.
pub(crate) fn record_handover(outcome: &'static str, elapsed: Duration) {
    metrics::histogram!(HANDOVER_PAUSE_SECONDS, "outcome" => outcome).record(elapsed.as_secs_f64());
}

pub(crate) fn record_refused_acceptances(reasons: &[&'static str]) {
    for &reason in reasons {
        metrics::counter!(ACCEPTANCES_REFUSED, "reason" => reason).increment(1);
    }
}

pub(crate) fn record_missed_entries(reasons: &[&'static str]) {
    for &reason in reasons {
        metrics::counter!(JOURNEY_ENTRIES_MISSED, "reason" => reason).increment(1);
        if reason == engine::journeys::entry::TOO_MANY_JOURNEYS {
            metrics::counter!(JOURNEY_ENTRIES_REFUSED).increment(1);
        }
    }
}

pub(crate) fn record_definition_load(key: &DefinitionKey, result: &LoadResult) {
    let kind = match key {
        DefinitionKey::Journey { .. } => "journey",
        DefinitionKey::Offer(_) => "offer",
    };
    let outcome = match result {
        Ok(Some(_)) => "loaded",
        Ok(None) => "absent",
        Err(_) => "failed",
    };
    metrics::counter!(DEFINITION_LOADS, "kind" => kind, "outcome" => outcome).increment(1);
}

pub(crate) fn record_timer(outcome: &'static str) {
    metrics::counter!(TIMERS, "outcome" => outcome).increment(1);
}

pub(crate) fn set_timer_lag(class: TimerClass, lag_ms: i64) {
    let class = match class {
        TimerClass::Service => "service",
        TimerClass::Bulk => "bulk",
    };
    metrics::gauge!(TIMER_LAG, "class" => class).set(lag_ms as f64 / 1_000.0);
}

pub(crate) fn record_timer_removal(is_removed: bool) {
    let outcome = if is_removed { "removed" } else { "left" };
    metrics::counter!(TIMER_REMOVALS, "outcome" => outcome).increment(1);
}

/// Counts an attempt to store merged outcome counts.
pub fn record_counts_write(is_stored: bool) {
    let outcome = if is_stored { "kept" } else { "failed" };
    metrics::counter!(OUTCOME_COUNT_WRITES, "outcome" => outcome).increment(1);
}

/// Counts the activation of a table of outcome counts on this node.
pub fn record_counts_published() {
    metrics::counter!(OUTCOME_COUNT_TABLES).increment(1);
}

/// Counts outcomes dropped because the table is full of other offer and channel pairs.
pub fn record_outcomes_dropped(outcomes: u64) {
    metrics::counter!(OUTCOMES_DROPPED).increment(outcomes);
}

/// The turn metrics of one command type.
pub(crate) struct TurnMetrics {
    pub command: &'static str,
    outcomes: [OnceLock<Counter>; OUTCOMES.len()],
    seconds: OnceLock<Histogram>,
}

/// Values of the `outcome` label.
const OUTCOMES: [&str; 8] = [
    "done",
    "overloaded",
    "deadline_passed",
    "not_owner",
    "maybe_applied",
    "unavailable",
    "corrupt",
    "maybe_erased",
];

impl TurnMetrics {
    const fn new(command: &'static str) -> Self {
        TurnMetrics {
            command,
            outcomes: [const { OnceLock::new() }; OUTCOMES.len()],
            seconds: OnceLock::new(),
        }
    }

    /// Counts a turn, and returns the code of its error.
    pub(crate) fn record(&self, error: Option<&TurnError>, elapsed: Duration) -> Option<&'static str> {
        let outcome = match error {
            None => 0,
            Some(TurnError::Overloaded { .. }) => 1,
            Some(TurnError::DeadlinePassed) => 2,
            Some(TurnError::NotOwner { .. }) => 3,
            Some(TurnError::MaybeApplied(_)) => 4,
            Some(TurnError::Unavailable(_)) => 5,
            Some(TurnError::Corrupt(_)) => 6,
            Some(TurnError::MaybeErased(_)) => 7,
        };
        let register_counter = || {
            let command = self.command;
            let outcome = OUTCOMES[outcome];
            metrics::counter!(TURNS, "command" => command, "outcome" => outcome)
        };
        self.outcomes[outcome].get_or_init(register_counter).increment(1);
        let register_histogram = || metrics::histogram!(TURN_SECONDS, "command" => self.command);
        self.seconds.get_or_init(register_histogram).record(elapsed.as_secs_f64());
        error.map(|_| OUTCOMES[outcome])
    }
}

/// Declares the static turn metrics for a command label.
macro_rules! turns {
    ($label:literal) => {{
        static METRICS: TurnMetrics = TurnMetrics::new($label);
        &METRICS
    }};
}

pub(crate) fn turn_metrics(command: &Command) -> &'static TurnMetrics {
    match command {
        Command::Events(_)
        | Command::ImportHistory(..)
        | Command::ImportPurchases(_)
        | Command::CorrectPurchases(_) => turns!("events"),
        Command::Decide(_) => turns!("decide"),
        Command::DryRun(_) => turns!("look"),
        Command::Respond(_) | Command::ImportResponse(_) => turns!("respond"),
        Command::PutConsents(_) => turns!("put_consents"),
        Command::PatchTags(_) | Command::ImportRow(_) => turns!("patch_tags"),
        Command::SetMembership(_) => turns!("set_membership"),
        Command::PutOverride(_) => turns!("put_override"),
        Command::RemoveOverride(_) => turns!("remove_override"),
        Command::CancelPlan(_) => turns!("cancel_plan"),
        Command::Plans => turns!("plans"),
        Command::Clearance(_) => turns!("clearance"),
        Command::MoveJourney(_) => turns!("move_journey"),
        Command::MoveStage(_) => turns!("move_stage"),
        Command::FreezeInputs(_) => turns!("freeze_inputs"),
        Command::EnterJourney(_) => turns!("enter_journey"),
        Command::LeaveJourney(_) => turns!("leave_journey"),
        Command::SendAgain(_) | Command::Revive(_) => turns!("send_anew"),
        Command::ReceiveText(_) => turns!("hear_text"),
        Command::RecordExternalContact(_) => turns!("note_contact"),
        Command::Dispatched(_) => turns!("dispatched"),
        Command::ReportOrder(_) => turns!("report_order"),
        Command::View => turns!("view"),
        Command::Export => turns!("export"),
        Command::Erase => turns!("erase"),
        Command::Identity(_) => turns!("identity"),
        Command::Timer(_) | Command::Unpark(_) => turns!("wake"),
        Command::Journal(_) | Command::LogErasureRequest(_) => turns!("journal"),
        Command::ClaimAttempt(_) => turns!("claim_attempt"),
        Command::Relay(..) => turns!("relay"),
    }
}

/// Counts a decision's overrides and formula errors. A division by zero would otherwise drop an offer unnoticed.
pub(crate) fn record_decision(decision: &Decision) {
    let dropped = decision
        .withheld
        .iter()
        .filter(|withheld| matches!(&*withheld.code, "not_finite" | "plan_not_finite"));
    let offers: usize = dropped.map(|withheld| withheld.offers).sum();
    if offers > 0 {
        metrics::counter!(OFFERS_NOT_FINITE).increment(offers as u64);
    }
    if decision.pinned.is_some() {
        metrics::counter!(DECISIONS_OVERRIDDEN, "action" => "pin").increment(1);
    }
    if decision.withheld.iter().any(|withheld| &*withheld.code == "blocked") {
        metrics::counter!(DECISIONS_OVERRIDDEN, "action" => "block").increment(1);
    }
}

/// Counts order state transitions.
pub(crate) fn record_order_transitions(orders: &[Order]) {
    for order in orders {
        metrics::counter!(ORDERS, "state" => order.state.as_str()).increment(1);
    }
}

/// Counts new ledger entries.
pub(crate) fn record_ledger_entries(entries: &[LedgerEntry]) {
    for entry in entries {
        let kind = match entry {
            LedgerEntry::Issued(_) => "issued",
            LedgerEntry::Cancelled(_) => "cancelled",
        };
        metrics::counter!(PLANS, "entry" => kind).increment(1);
    }
}
