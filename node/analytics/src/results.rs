//! What decisions brought: counts kept beside the log of facts, and the reports made of them.
//!
//! Every turn records what it adds to which count ([`engine::command::results`]). All nodes add that up ([`crate::counting`]) in a row
//! for each day ([`rows`]). So a report reads a few rows, however many customers there are, and stays when the offer or the experiment
//! is gone. Leaves out how sure a difference is ([`playbook::statistics`]).

pub mod counts;
pub mod rows;
pub mod report;
pub mod summary;
pub mod query;
pub mod kpis;
pub mod overview;
pub mod drift;
pub mod watch;
pub(crate) mod backtest_run;
pub(crate) mod what_if;
