//! The routes of this crate, and their handlers.

pub mod facts;
pub(crate) mod feeds;
pub(crate) mod hubs;

use node_api::fact::FactAnswer;
use node_web::route;
use node_web::routes::{NDJSON, Route};

pub(crate) const ROUTES: &[Route] = &[
    route!(Get, "/v1/facts", "listFacts", Facts, facts::facts)
        .summary(
            "Read the fact log (outbound events) in order from a position: decisions, contacts, responses, \
             consents, journeys. One CloudEvent per line.",
        )
        .responds_with::<FactAnswer>(NDJSON)
        .errors(&[400, 410, 429, 503]),
    route!(Get, "/v1/feeds", "listFeeds", Operate, feeds::list)
        .summary("List the playbook's feeds with their position, lag and last error.")
        .errors(&[429, 503]),
    route!(Post, "/v1/feeds/{id}/replay", "replayFeed", Operate, feeds::replay_from)
        .summary("Replay a feed from a position, or from the oldest retained fact.")
        .errors(&[400, 404, 409, 410, 413, 429, 503]),
    route!(Get, "/v1/hubs", "listHubs", Operate, hubs::list)
        .summary("List the hubs of all TM Forum APIs, each with its address.")
        .errors(&[429, 503]),
    route!(Delete, "/v1/hubs/{id}", "removeHub", Operate, hubs::remove)
        .summary("Remove a hub. It receives no more notifications.")
        .errors(&[400, 404, 429, 503]),
];
