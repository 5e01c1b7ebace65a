//! Records decisions, and takes their messages through the outbox: deferral, clearance, retries, expiry and receipts.
//!
//! * Outbound messages are queued in the customer's outbox and retried from there (ADR 17):
//!   `send_and_retry.rs`, `node/delivery/src/gateway.rs`.
//! * One function without effects decides whether a message is sent, waits or is abandoned: `verdict.rs`.
//! * Messages, orders and billing share one state machine of attempts: `attempts.rs`.
//! * A record stores why it waits: `actors/engine/src/state/sending/wait.rs`.
//! * One rule decides how long any message may wait: `deferral/mod.rs`.
//! * Unsent and waiting messages are counted by origin; the delivery log is a view of contacts and the
//!   outbox: `not_sent.rs`, `waiting/counts.rs`, `node/customers/src/deliveries.rs`.
//! * A message is parked while its channel is busy or down (ADR 46): `deferral/parking.rs`,
//!   `actors/src/serving/backlog.rs`, `actors/src/serving/region/unparking.rs`.
//! * Addresses are looked up during a turn, and indexed before a message is sent (ADR 34): `addresses.rs`,
//!   `node/delivery/src/addresses.rs`.

pub mod step_text;
pub(crate) mod decide;
pub mod campaign;
pub mod send_and_retry;
mod verdict;
pub(crate) mod sending_order;
pub mod deferral;
pub(crate) mod message_refresh;
pub(crate) mod message_routing;
pub mod dispatch_report;
pub(crate) mod manual_resend;
pub(crate) mod unit_reuse;
pub(crate) mod not_sent;
pub mod waiting;
pub mod at_most_once;
pub mod attempts;
pub mod addresses;
pub(crate) mod clearance;
pub(crate) mod receipts;

use crate::measurement::MeasurementMut;
use crate::offers::OffersMut;
use crate::policy::PolicyMut;
use crate::state::area::area;
use crate::state::sending::feedback::Feedback;
use crate::state::sending::outbox::drafts::OutboxWithDrafts;
use crate::state::{Section, UsedAddresses};

area! {
    as_sending: SendingMut
    changes {
        outbox_mut: outbox as Section<OutboxWithDrafts>,
        addresses_mut: addresses as Section<UsedAddresses>,
        feedback_mut: feedback as Section<Feedback>,
        decision_count_mut: decision_count as Section<u64>,
    }
    calls {
        as_measurement: MeasurementMut,
        as_offers: OffersMut,
        as_policy: PolicyMut,
    }
}
