//! Routes that show and set the positions of the playbook's feeds.
//!
//! Positions and errors are in the store, so every node reports all feeds.

use crate::feed_state;
use crate::feed_state::{FeedFailure, FeedState, reader_name, replay};
use crate::http::facts::read_problem;
use crate::reader::FactReader;
use actix_web::web;
use compiler::text::suggestion_suffix;
use node_api::fact::{FactFilter, FactPosition};
use node_api::feed::{FeedAnswer, FeedKind, FeedsAnswer, ReplayBody};
use node_api::time::Time;
use node_outbound::allowlist::address;
use node_runtime::consumer::log_consumers;
use node_runtime::jobs;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::{Core, path_parameter};
use playbook::{Destination, Feed, Playbook, Timestamp};
use std::collections::BTreeSet;
use std::sync::Arc;
use storage::StoreError;

path_parameter!(FeedPath, "id", "the feed's id");

/// The number of turns per read in the search for a feed's first pending fact.
const TURNS_PER_READ: usize = 500;
/// The limit on such reads. For a feed of rare facts, the lag is then measured from where the search stopped.
const READS_MAX: usize = 4;

/// `GET /v1/feeds`
///
/// # Errors
/// 503 without a playbook.
pub async fn list(core: web::Data<Core>) -> ApiResult<FeedsAnswer> {
    let playbook = core.node.require_playbook()?.playbook;
    let mut feeds = Vec::with_capacity(playbook.feeds.len());
    for feed in &playbook.feeds {
        feeds.push(feed_response(feed, &core).await?);
    }
    Ok(reply::json(&FeedsAnswer { feeds }))
}

/// `POST /v1/feeds/{id}/replay`
pub async fn replay_from(
    core: web::Data<Core>,
    FeedPath(id): FeedPath,
    body: Body<ReplayBody>,
) -> ApiResult<FeedAnswer> {
    let body = body.read(&core).await?;
    let position = body.after.as_deref().map(FactPosition::parse).transpose()?;
    let playbook = core.node.require_playbook()?.playbook;
    let feed = find(&id, &playbook)?;
    // Report an expired position now, rather than later through a stopped feed.
    oldest_pending_at(feed, None, position, &core).await?;
    if !replay(&*core.store, &feed.id, position).await? {
        let detail = format!("feed {id} kept advancing concurrently; try again");
        return Err(Problem::conflict("feed_moves", detail));
    }
    Ok(reply::json(&feed_response(feed, &core).await?))
}

fn find<'a>(id: &str, playbook: &'a Playbook) -> Result<&'a Feed, Problem> {
    playbook.feeds.iter().find(|feed| *feed.id == *id).ok_or_else(|| {
        let suggestion = suggestion_suffix(id, playbook.feeds.iter().map(|feed| &*feed.id));
        Problem::not_found("unknown_feed", format!("the playbook has no feed {id}{suggestion}"))
    })
}

async fn feed_response(feed: &Feed, core: &Core) -> Result<FeedAnswer, Problem> {
    let senders: Vec<(Option<u32>, String)> = if feed.is_parallel {
        log_consumers(&*core.store, &core.router)
            .await?
            .into_iter()
            .map(|(log, node)| (Some(log), node))
            .collect()
    } else {
        vec![(None, jobs::owner(&reader_name(&feed.id), core.node.ownership()).node.to_string())]
    };
    let mut streams = Vec::new();
    for (log, _) in &senders {
        streams.push(progress(feed, *log, core).await?);
    }
    let waiting_since = streams.iter().filter_map(|(_, since)| *since).min();
    let failures = streams.iter().filter_map(|(state, _)| state.failure.clone());
    let failure = failures.min_by_key(|failure| (!failure.is_stopped, failure.since_ms));
    // All logs have been sent up to here, so a replay from it misses nothing.
    let offset = |(state, _): &&(FeedState, _)| state.position().ok().flatten().map(FactPosition::after);
    let slowest = streams.iter().filter(|(_, since)| since.is_some()).min_by_key(offset);
    let after =
        slowest.or_else(|| streams.iter().max_by_key(offset)).and_then(|(state, _)| state.after.clone());
    let state = FeedState { after, failure, ..FeedState::default() };
    let nodes: BTreeSet<String> = senders.into_iter().map(|(_, node)| node).collect();
    let lag_ms = waiting_since.map_or(0, |since| (core.clock)().since_ms(since).max(0));
    Ok(FeedAnswer {
        id: feed.id.to_string(),
        kind: match feed.destination {
            Destination::File { .. } if feed.parquet_every_ms.is_some() => FeedKind::Parquet,
            Destination::File { .. } => FeedKind::File,
            Destination::Kafka { .. } => FeedKind::Kafka,
            _ => FeedKind::Webhook,
        },
        address: address(&feed.destination),
        position: state.after,
        behind_seconds: lag_ms as f64 / 1_000.0,
        stopped: state.failure.as_ref().is_some_and(|failure| failure.is_stopped),
        failing_since: state.failure.as_ref().map(|failure| Time(failure.since())),
        last_error: state.failure.map(|failure| failure.error),
        node: Vec::from_iter(nodes).join(","),
    })
}

/// The state of a feed, or of one of its logs, and the time of its oldest pending fact.
async fn progress(
    feed: &Feed,
    log: Option<u32>,
    core: &Core,
) -> Result<(FeedState, Option<Timestamp>), Problem> {
    let state = match feed_state::read(&*core.store, &feed.id, log).await {
        // One damaged feed must not hide the others.
        Err(StoreError::Corrupt(error)) => FeedState {
            failure: Some(FeedFailure { error, since_ms: 0, is_stopped: true }),
            ..FeedState::default()
        },
        state => state?.0,
    };
    let waiting_since = match state.position() {
        Ok(position) => match oldest_pending_at(feed, log, position, core).await {
            // The feed's error already reports this.
            Err(problem) if problem.code() == "position_expired" => position.map(FactPosition::at),
            result => result?,
        },
        Err(_) => None,
    };
    Ok((state, waiting_since))
}

/// The time of the first fact that a feed at this position has yet to send, or the time since which facts cannot be read.
async fn oldest_pending_at(
    feed: &Feed,
    log: Option<u32>,
    position: Option<FactPosition>,
    core: &Core,
) -> Result<Option<Timestamp>, Problem> {
    let mut reader =
        FactReader::new(Arc::clone(&core.store), position, FactFilter::from_names(&feed.kinds()), log);
    for _ in 0..READS_MAX {
        let facts = reader.read_next(TURNS_PER_READ, 1).await;
        let facts = facts.map_err(|error| read_problem(error, core.options.facts_days))?;
        if let Some(fact) = facts.first() {
            return Ok(Some(FactPosition::parse(&fact.position)?.at()));
        }
        if reader.is_at_end() {
            return Ok(reader.stalled_since((core.clock)()));
        }
    }
    Ok(reader.position().map(FactPosition::at))
}
