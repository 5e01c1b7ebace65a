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

/// How far the answer has come: where to go on, when none of the last facts was wanted.
const POSITION: HeaderName = HeaderName::from_static("x-rapport-position");
/// Turns read from the store at once.
const TURNS_AT_ONCE: usize = 1_000;
/// Time limit per page, so that a reader with a selective filter still sees progress.
const PAGE_MAX: Duration = Duration::from_secs(2);
/// How often a follower looks for news.
const FOLLOW_EVERY: Duration = Duration::from_millis(250);
/// Followers at once: each reads the log for itself.
static FOLLOWERS: Semaphore = Semaphore::const_new(FOLLOWERS_MAX);
const FOLLOWERS_MAX: usize = 64;

/// `GET /v1/facts`
///
/// # Errors
/// 400 for a wrong query, 410 `position_expired`, 429 when too many follow, those of the store.
pub async fn facts(query: web::Query<FactsQuery>, core: web::Data<Core>) -> Result<HttpResponse, Problem> {
    let asked = query.into_inner();
    let (position, wanted, lines_max) = (asked.position()?, asked.filter()?, asked.lines_max()?);
    let reader = FactReader::new(Arc::clone(&core.store), position, wanted);
    let mut lines = FactLines { core, reader };
    if asked.follow != Some(true) {
        let lines_max = lines_max.unwrap_or(FACTS_PAGE);
        let (lines, until) = (lines.page(lines_max).await?, lines.reader.position().unwrap_or_default());
        let answer =
            HttpResponse::Ok().content_type(NDJSON).insert_header((POSITION, until.encode())).body(lines);
        return Ok(answer);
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
    let first = lines.some(&mut lines_left).await?;
    let following = Following { lines, lines_left, next: first, _permit: permit };
    let body = stream::try_unfold(following, Following::next_lines);
    Ok(HttpResponse::Ok().content_type(NDJSON).streaming(body))
}

struct FactLines {
    core: web::Data<Core>,
    reader: FactReader,
}

impl FactLines {
    /// So many lines, or fewer when there are no more by now.
    async fn page(&mut self, mut lines_left: u64) -> Result<Vec<u8>, Problem> {
        let (began, mut lines) = (Instant::now(), Vec::new());
        while lines_left > 0 && began.elapsed() < PAGE_MAX {
            lines.extend(self.some(&mut lines_left).await?);
            if self.reader.is_at_end() {
                break;
            }
        }
        Ok(lines)
    }

    /// The next lines, as many as one look into the store gives.
    async fn some(&mut self, lines_left: &mut u64) -> Result<Vec<u8>, Problem> {
        let room = usize::try_from(*lines_left).unwrap_or(usize::MAX);
        let facts = self.reader.read_on(self.reader.turns_for(room).min(TURNS_AT_ONCE), room).await;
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
        FactReadError::Damaged(error) => error.into(),
    }
}

fn write_line(lines: &mut Vec<u8>, line: &FactAnswer) -> Result<(), Problem> {
    serde_json::to_writer(&mut *lines, line)
        .map_err(|error| Problem::internal("internal", error.to_string()))?;
    lines.push(b'\n');
    Ok(())
}

/// An answer that goes on.
struct Following {
    lines: FactLines,
    lines_left: u64,
    next: Vec<u8>,
    _permit: SemaphorePermit<'static>,
}

impl Following {
    async fn next_lines(mut self) -> Result<Option<(Bytes, Following)>, Problem> {
        while self.next.is_empty() {
            // A node that stops ends the answer; the reader goes on at another one.
            if self.lines_left == 0 || self.lines.core.node.check_ready().is_err() {
                return Ok(None);
            }
            self.next = self.lines.some(&mut self.lines_left).await?;
            if self.lines.reader.is_at_end() {
                sleep(FOLLOW_EVERY).await;
            }
        }
        let lines = std::mem::take(&mut self.next);
        Ok(Some((lines.into(), self)))
    }
}
