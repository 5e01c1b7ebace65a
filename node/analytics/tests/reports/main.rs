//! Reports from end to end in simulated time: commands go to real customers, their facts to the real counter, and the counts to the
//! code that answers `GET /v1/reports`.

mod tenant;
mod simulation;
mod stop_rules;
mod counting;
mod known_answers;
mod late_outcomes;
mod purchases;
mod adjustment;
mod error_rates;
mod churn;
