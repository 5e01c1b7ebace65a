//! Recovery from a backup: making one of an embedded store, starting from one without sending, reconciling a restored
//! keyspace, and replaying the journal.
//!
//! Leaves out writing the journal ([`node_web::journal`]), and reading its files, which `rapport store replay` does.

pub mod backup;
pub mod keyspace;
mod customers;
mod replay;

use node_web::feature::Feature;
use node_web::route;
use node_web::routes::Route;

const ROUTES: &[Route] = &[route!(Post, "/v1/journal/replay", "replayJournal", Erase, replay::replay)
    .summary("Apply journal facts to a restored store, as `rapport store replay` does.")
    .errors(&[400, 413, 429, 503])];

/// The route that replays the journal.
pub const FEATURE: Feature = Feature { routes: ROUTES, ..Feature::NONE };
