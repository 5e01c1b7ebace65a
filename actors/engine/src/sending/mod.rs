//! Records decisions, and takes their messages through the outbox: deferral, clearance, retries, expiry and receipts.

pub mod step_text;
pub(crate) mod decide;
pub mod campaign;
pub mod send_and_retry;
pub(crate) mod sending_order;
pub mod deferral;
pub(crate) mod message_refresh;
pub(crate) mod message_routing;
pub mod dispatch_report;
pub(crate) mod manual_resend;
pub(crate) mod unit_reuse;
pub(crate) mod not_sent;
pub mod waiting;
pub(crate) mod waiting_counts;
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
