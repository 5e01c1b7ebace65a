//! Runs the engine under a simulated clock, without a store or a network: for journey dry runs, scenarios, and an operator's files.

mod journey_preview;
pub mod playback;
pub mod scenario;
mod simulator;
pub mod timeline;

use node_web::feature::Feature;
use node_web::route;
use node_web::routes::Route;

/// Journey dry runs.
pub const FEATURE: Feature = Feature { routes: ROUTES, ..Feature::NONE };

const ROUTES: &[Route] =
    &[route!(Post, "/v1/journey-previews", "previewJourney", SeePlaybooks, journey_preview::preview)
        .summary("A dry run of a journey for one customer: the steps and messages; stores and sends nothing.")
        .errors(&[400, 404, 409, 413, 422, 503])];
