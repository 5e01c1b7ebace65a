//! Backup and recovery: backing up an embedded store, starting from a backup with sending paused, reconciling a restored keyspace, and
//! replaying the journal. Also the other [`offline`] commands of `rapport store`.
//!
//! The journal is written by [`node_web::journal`], and its files are read by `rapport store replay`.

pub mod backup;
pub mod keyspace;
pub mod lost_datacenters;
pub mod offline;
mod customers;
mod replay;

use node_web::feature::Feature;
use node_web::route;
use node_web::routes::Route;

const ROUTES: &[Route] = &[route!(Post, "/v1/journal/replay", "replayJournal", Erase, replay::replay)
    .summary("Apply journal facts to a restored store, as `rapport store replay` does.")
    .errors(&[400, 413, 429, 503])];

/// The route that replays the journal, and the warning about lost data centres.
pub const FEATURE: Feature = Feature {
    routes: ROUTES,
    init: |setup| {
        setup.states.insert(lost_datacenters::LastCheck::default());
        Ok(())
    },
    ..Feature::NONE
};
