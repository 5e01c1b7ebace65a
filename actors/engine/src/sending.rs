//! Records decisions, and takes their messages through the outbox: deferral, clearance, retries, expiry and receipts.

pub(crate) mod step_text;
pub(crate) mod decide;
pub mod campaign;
pub mod send_and_retry;
pub(crate) mod sending_order;
pub(crate) mod spreading;
pub(crate) mod message_refresh;
pub(crate) mod message_routing;
pub mod dispatch_report;
pub(crate) mod manual_resend;
pub(crate) mod unit_reuse;
pub(crate) mod not_sent;
pub mod waiting;
pub(crate) mod waiting_counts;
pub mod at_most_once;
pub mod addresses;
pub(crate) mod clearance;
pub(crate) mod receipts;
