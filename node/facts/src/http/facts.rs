//! `GET /v1/facts`: the fact log from a position on, as newline-delimited CloudEvents.
//!
//! Every node serves the facts of the whole cluster. A page is buffered; in follow mode lines are streamed.

use crate::reader::{FactReadError, FactReader};
use actix_web::http::StatusCode;
use actix_web::http::header::HeaderName;
use actix_web::{HttpResponse, web};
use bytes::Bytes;
use futures_util::stream;
use node_api::fact::{FACTS_PAGE, FactAnswer, FactsQuery};
use node_web::Core;
use node_web::error::Problem;
use node_web::routes::NDJSON;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, sleep};

/// The response header with the position to resume from. It advances even if the last facts were filtered out.
const POSITION_HEADER: HeaderName = HeaderName::from_static("x-rapport-position");
const TURNS_PER_READ: usize = 1_000;
/// Time limit per page, so that a reader with a selective filter still sees progress.
const PAGE_TIME_LIMIT: Duration = Duration::from_secs(2);
/// How often a follower polls for new facts.
const FOLLOW_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Limits concurrent followers, because each reads the log separately.
static FOLLOWERS: Semaphore = Semaphore::const_new(FOLLOWERS_MAX);
const FOLLOWERS_MAX: usize = 64;

/// `GET /v1/facts`
///
/// # Errors
/// 400 for an invalid query, 410 `position_expired`, 429 if there are too many followers.
pub async fn facts(query: web::Query<FactsQuery>, core: web::Data<Core>) -> Result<HttpResponse, Problem> {
    let params = query.into_inner();
    let position = params.position()?;
    let filter = params.filter()?;
    let lines_max = params.lines_max()?;
    let reader = FactReader::new(Arc::clone(&core.store), position, filter, None);
    let mut lines = FactLines { core, reader };
    if params.follow != Some(true) {
        let lines_max = lines_max.unwrap_or(FACTS_PAGE);
        let page = lines.page(lines_max).await?;
        let until = lines.reader.position().unwrap_or_default();
        let response = HttpResponse::Ok()
            .content_type(NDJSON)
            .insert_header((POSITION_HEADER, until.encode()))
            .body(page);
        return Ok(response);
    }
    let permit = FOLLOWERS.try_acquire().map_err(|_| {
        let detail = format!(
            "this node already has {FOLLOWERS_MAX} streaming readers: use another node, or read in \
                pages"
        );
        Problem::new(StatusCode::TOO_MANY_REQUESTS, "overloaded", detail)
    })?;
    // Read the first page before responding, so that an expired position is an HTTP error.
    let mut lines_left = lines_max.unwrap_or(u64::MAX);
    let first = lines.read_chunk(&mut lines_left).await?;
    let follower = Follower { lines, lines_left, next: first, _permit: permit };
    let body = stream::try_unfold(follower, Follower::next_lines);
    Ok(HttpResponse::Ok().content_type(NDJSON).streaming(body))
}

struct FactLines {
    core: web::Data<Core>,
    reader: FactReader,
}

impl FactLines {
    /// Reads up to `lines_left` lines, stopping at the end of the log or the time limit.
    async fn page(&mut self, mut lines_left: u64) -> Result<Vec<u8>, Problem> {
        let started = Instant::now();
        let mut lines = Vec::new();
        while lines_left > 0 && started.elapsed() < PAGE_TIME_LIMIT {
            lines.extend(self.read_chunk(&mut lines_left).await?);
            if self.reader.is_at_end() {
                break;
            }
        }
        Ok(lines)
    }

    /// The lines from one read of the store.
    async fn read_chunk(&mut self, lines_left: &mut u64) -> Result<Vec<u8>, Problem> {
        let limit = usize::try_from(*lines_left).unwrap_or(usize::MAX);
        let facts = self.reader.read_next(self.reader.turns_for(limit).min(TURNS_PER_READ), limit).await;
        let facts = facts.map_err(|error| read_problem(error, self.core.options.facts_days))?;
        *lines_left -= facts.len() as u64;
        let mut lines = Vec::new();
        facts.iter().try_for_each(|line| write_line(&mut lines, line))?;
        Ok(lines)
    }
}

/// Maps a read error to its HTTP response.
pub fn read_problem(error: FactReadError, facts_days: u32) -> Problem {
    match error {
        FactReadError::Expired => {
            let detail = format!("{error}, as they are kept for {facts_days} days; restart without `after`");
            Problem::new(StatusCode::GONE, "position_expired", detail)
        }
        FactReadError::Store(error) => error.into(),
        FactReadError::Corrupt(error) => error.into(),
    }
}

fn write_line(lines: &mut Vec<u8>, line: &FactAnswer) -> Result<(), Problem> {
    serde_json::to_writer(&mut *lines, line)
        .map_err(|error| Problem::internal("internal", error.to_string()))?;
    lines.push(b'\n');
    Ok(())
}

/// The state of a streaming response in follow mode.
struct Follower {
    lines: FactLines,
    lines_left: u64,
    next: Vec<u8>,
    _permit: SemaphorePermit<'static>,
}

impl Follower {
    async fn next_lines(mut self) -> Result<Option<(Bytes, Follower)>, Problem> {
        while self.next.is_empty() {
            // A stopping node ends the response, and the client resumes on another node.
            if self.lines_left == 0 || self.lines.core.node.check_ready().is_err() {
                return Ok(None);
            }
            self.next = self.lines.read_chunk(&mut self.lines_left).await?;
            if self.lines.reader.is_at_end() {
                sleep(FOLLOW_POLL_INTERVAL).await;
            }
        }
        let lines = std::mem::take(&mut self.next);
        Ok(Some((lines.into(), self)))
    }
}
