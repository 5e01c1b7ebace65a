//! Samples customers page by page, within a time limit.

use crate::api_client::ApiError;
use crate::formatting::format_count;
use crate::page_context::PageContext;
use maud::{Html, html};
use node_api::sample::{SampleQuery, SampleStatus};
use node_web::sample::Sampler;
use std::time::Duration;

/// The part of the customer base that a sample covers.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct SampleCoverage {
    /// The number of customers scanned.
    pub scanned: u64,
    /// The sampled fraction of all customers, if the store reports it.
    pub share: Option<f64>,
}

impl SampleCoverage {
    /// Whether all customers were scanned.
    pub fn is_complete(self) -> bool {
        self.share == Some(1.0)
    }

    /// Extrapolates a count in the sample to all customers, as text: `about 1,200 people`.
    pub fn format_estimate(self, sample_count: u64) -> String {
        let people = |count: u64| {
            if count == 1 { "1 person".to_owned() } else { format!("{} people", format_count(count)) }
        };
        match self.extrapolate(sample_count) {
            Some(estimate) => format!("about {}", people(estimate)),
            None => people(sample_count),
        }
    }

    /// Like [`Self::format_estimate`], but without words: `≈1,200`.
    pub fn format_short_estimate(self, sample_count: u64) -> String {
        match self.extrapolate(sample_count) {
            Some(estimate) => format!("≈{}", format_count(estimate)),
            None => format_count(sample_count),
        }
    }

    /// Returns `None` if the scan was complete, or its share is unknown.
    fn extrapolate(self, sample_count: u64) -> Option<u64> {
        let share = self.share.filter(|share| *share > 0.0 && !self.is_complete())?;
        Some((sample_count as f64 / share).round() as u64)
    }
}

/// Reads pages up to the last one, or until `time_budget` is spent and the scan is not nearly done. `read_page` returns the
/// number of customers that a page scanned, and its next cursor. Only an unfinished scan returns a cursor.
pub async fn scan(
    time_budget: Duration,
    mut read_page: impl AsyncFnMut(Option<String>) -> Result<(usize, Option<String>), ApiError>,
) -> Result<(SampleCoverage, Option<String>), ApiError> {
    let mut sampler = Sampler::new(time_budget, None);
    while sampler.next_page().is_some() {
        let (scanned, next) = read_page(sampler.cursor.clone()).await?;
        sampler.advance(scanned, next);
    }
    Ok((SampleCoverage { scanned: sampler.scanned, share: sampler.share }, sampler.cursor))
}

/// The search that the page's address asks for.
pub fn requested_search(context: &PageContext) -> SampleQuery {
    SampleQuery { search_seconds: context.query().text("search_seconds").parse().ok() }
}

/// Says that a sample has too few of `whom`, and links to a longer search at `path`. A script follows that link, and replaces the elements
/// with `data-sample`.
pub fn search_note(status: SampleStatus, whom: &str, path: Option<&str>) -> Html {
    html! {
        @if let Some(bound) = status.at_most {
            p.quiet role="status" {
                "The sample has too few " (whom) " for a good estimate. There are at most " (format_count(bound)) "."
                @if let Some((path, seconds)) = path.zip(status.next_search_seconds) {
                    @let separator = if path.contains('?') { "&" } else { "?" };
                    " " a data-search href={ (path) (separator) "search_seconds=" (seconds) } { "Search further" }
                }
            }
        }
    }
}
