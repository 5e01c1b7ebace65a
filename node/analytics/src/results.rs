//! Aggregates of the fact log, and the reports built from them.
//!
//! Every turn records its counter increments ([`engine::measurement::results`]). All nodes sum them ([`crate::counting`]) into daily
//! [`rows`]. A report therefore reads a few rows regardless of the number of customers, and outlives its offer or experiment. For
//! confidence intervals, see [`playbook::statistics`].

pub mod counts;
pub mod offer_day;
pub(crate) mod item;
pub(crate) mod changes;
pub mod covariates;
pub mod rows;
mod rounding;
pub mod report;
pub mod summary;
mod goal;
pub mod query;
pub mod kpis;
pub mod funnel;
pub mod late_sales;
pub(crate) mod fall;
pub mod overview;
mod phase_totals;
pub(crate) mod enrolment;
pub mod drift;
pub mod watch;
pub(crate) mod backtest_run;
pub(crate) mod what_if;
