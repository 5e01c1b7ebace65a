//! The API of one customer: decisions and responses, consents, tags, identity, history, explanations, export and erasure. Also the scans
//! of all customers.

mod routes;
pub mod decisions;
mod receipts;
pub mod replies;
mod fallback;
pub mod looks;
pub mod customers;
pub mod identity;
mod plans;
mod orders;
pub mod history;
mod explain;
mod export;
mod scans;
mod tag_quality;
mod metrics;

use node_web::feature::Feature;

/// The routes of customers.
pub const FEATURE: Feature =
    Feature { routes: routes::ROUTES, describe_metrics: metrics::describe, ..Feature::NONE };
