//! Samples customers page by page, within a time limit.

use crate::api_client::ApiError;
use crate::formatting::format_count;

use node_api::cursor::parse_store_cursor;
use node_web::sample::should_continue;
use std::time::Duration;
use tokio::time::Instant;

/// How far a look has come.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Looked {
    /// Customers looked at.
    pub walked: u64,
    /// The sampled fraction of all customers, if the store reports it.
    pub share: Option<f64>,
}

impl Looked {
    /// Whether nobody is left.
    pub fn is_all(self) -> bool {
        self.share == Some(1.0)
    }

    /// How many people there are of whom so many were seen.
    pub fn people(self, seen: u64) -> String {
        let people = |count: u64| {
            if count == 1 { "1 person".to_owned() } else { format!("{} people", format_count(count)) }
        };
        match self.share.filter(|share| *share > 0.0 && !self.is_all()) {
            Some(share) => format!("about {}", people((seen as f64 / share).round() as u64)),
            None => people(seen),
        }
    }
}

/// Reads pages from `cursor` on until the last one, or until `patience` is over and the end is far. `read_page` returns how many customers a page
/// scanned, and its next cursor. The cursor in the result continues an unfinished scan.
pub async fn scan(
    patience: Duration,
    mut cursor: Option<String>,
    mut read_page: impl AsyncFnMut(Option<String>) -> Result<(usize, Option<String>), ApiError>,
) -> Result<(Looked, Option<String>), ApiError> {
    let (mut walked, begun) = (0, Instant::now());
    loop {
        let (scanned, next) = read_page(cursor).await?;
        (walked, cursor) = (walked + scanned as u64, next);
        let share = cursor.as_deref().map_or(Some(1.0), |cursor| parse_store_cursor(cursor).ok()?.share());
        if cursor.is_none() || !should_continue(begun.elapsed(), patience, share) {
            return Ok((Looked { walked, share }, cursor));
        }
    }
}
