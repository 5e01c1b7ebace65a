//! Estimates how many customers a rule selects and how many of them a message would reach. A small customer base is counted exactly, and a
//! large one is sampled.

use crate::api_client::ApiError;
use crate::campaigns::plan::channels;
use crate::formatting::{capitalize, format_count, percent, pluralize};
use crate::page_context::PageContext;
use crate::sample::{SampleCoverage, requested_search, scan, search_note};
use crate::ui::{self, Tone};
use actix_web::HttpResponse;
use maud::{Html, html};
use node_api::audience::AudienceSizeAnswer;
use node_api::campaign::{ReachBody, ReachPage, audience_rule};
use node_api::code_labels::reason;
use node_api::estimate::{bounds, extrapolate};
use node_api::sample::SampleStatus;
use node_api::scan::{SegmentPage, SegmentQuery};
use node_api::url::encode;
use node_web::error::Problem;
use node_web::page_session::CONSOLE_PREFIX;
use node_web::sample::{SAMPLE_TIME, Sampler};
use playbook::channels::PREFERRED;
use playbook::statistics::shares::Share;
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;

/// How long a size sample may take. A list needs less precision than a preview.
const SIZE_SAMPLE_TIME: Duration = Duration::from_millis(150);
/// Customers evaluated between two checks of the time.
const PAGE_SIZE: i64 = 100;
const EXAMPLES_MAX: usize = 10;
const QUIET_HOURS: &str = "quiet_hours";

/// The reach measured on a sample of customers.
#[derive(Default)]
pub struct Sample {
    /// The sum of all pages.
    pub totals: ReachPage,
    pub status: SampleStatus,
    coverage: SampleCoverage,
    rule: Option<String>,
    /// The exact size of the audience, if it is a list and the sample is partial.
    list_size: Option<u64>,
}

impl Sample {
    pub async fn new(
        context: &PageContext,
        totals: ReachPage,
        coverage: SampleCoverage,
        status: SampleStatus,
        audience: Option<&str>,
        segment: Option<&str>,
    ) -> Result<Sample, ApiError> {
        let list_size = match audience.filter(|_| segment.is_none() && !coverage.is_complete()) {
            Some(id) => {
                size_of_list(context, id).await?.filter(|list| !list.counting).and_then(|list| list.size)
            }
            None => None,
        };
        Ok(Sample { totals, status, list_size, coverage, rule: audience_rule(audience, segment) })
    }

    /// Whether every customer was evaluated.
    pub fn is_complete(&self) -> bool {
        self.coverage.is_complete()
    }

    /// Whether the counts can be extrapolated: the sampled share is known, and the sample has a member unless there is none to find.
    pub fn can_extrapolate(&self) -> bool {
        let may_have_members = self.list_size.map_or(self.status.at_most.is_some(), |size| size > 0);
        self.share().is_some() && (self.totals.customers > 0 || !may_have_members)
    }

    /// Extrapolates a count in the sample to all customers.
    pub fn scaled(&self, observed: u64) -> u64 {
        self.share().map_or(observed, |share| (observed as f64 / share).round() as u64)
    }

    /// The audience's size, formatted for display.
    pub fn format_audience_size(&self) -> String {
        self.list_size.map_or_else(|| self.format_count(self.totals.customers), format_count)
    }

    /// The confidence interval of the audience's size, if that is an estimate.
    pub fn audience_bounds(&self) -> Option<String> {
        self.bounds(self.totals.customers).filter(|_| self.list_size.is_none())
    }

    /// The sampled share of the audience. No estimate exceeds the size of a list.
    fn share(&self) -> Option<f64> {
        let min_share = self.list_size.map_or(0.0, |size| self.totals.customers as f64 / size.max(1) as f64);
        self.coverage.share.filter(|share| *share > 0.0).map(|share| share.max(min_share))
    }

    pub fn format_count(&self, observed: u64) -> String {
        match self.share() {
            _ if self.is_complete() => format_count(observed),
            Some(share) if observed == 0 && !self.totals.rounded => {
                format!("at most {}", format_count(bounds(0, share, self.list_size).1))
            }
            Some(share) => format!("about {}", format_count(extrapolate(observed, share))),
            None => {
                format!("{} of all", percent(Share { count: observed, total: self.coverage.scanned }.rate()))
            }
        }
    }

    fn bounds(&self, observed: u64) -> Option<String> {
        if observed == 0 || self.totals.rounded {
            return None;
        }
        let share = self.coverage.share.filter(|share| *share > 0.0 && !self.is_complete())?;
        let (low, high) = bounds(observed, share, self.list_size);
        Some(format!("{} to {}", format_count(low), format_count(high)))
    }
}

/// A request for the reach of the best offer among all customers, by the preferred channel if there is one.
pub fn default_request(context: &PageContext) -> ReachBody {
    let channel = context.formatter.playbook().and_then(|playbook| channels(playbook).pop());
    ReachBody { channel: channel.unwrap_or(PREFERRED).into(), ..ReachBody::default() }
}

/// Samples `/v1/reach`.
pub async fn estimate(context: &PageContext, request: &ReachBody) -> Result<Sample, ApiError> {
    let mut totals = ReachPage::default();
    let mut sampler = Sampler::new(SAMPLE_TIME, None);
    sampler.search_time = requested_search(context).search_time().map_err(Problem::from)?;
    while sampler.next_page().is_some() {
        let body = ReachBody {
            limit: Some(PAGE_SIZE),
            cursor: sampler.cursor.clone(),
            lists_only: true,
            ..request.clone()
        };
        let page: ReachPage = context.api.post("/v1/reach", &body).await?;
        totals.add(&page, EXAMPLES_MAX);
        sampler.found = totals.customers;
        sampler.is_rounded = totals.rounded;
        sampler.advance(page.walked, page.next_cursor);
    }

    let coverage = SampleCoverage { scanned: sampler.scanned, share: sampler.share };
    let status = SampleStatus { lists_only: totals.lists_only, ..sampler.status() };
    Sample::new(context, totals, coverage, status, request.audience.as_deref(), request.segment.as_deref())
        .await
}

/// `None` for an audience that is defined by a rule.
async fn size_of_list(context: &PageContext, id: &str) -> Result<Option<AudienceSizeAnswer>, ApiError> {
    match context.formatter.playbook().and_then(|playbook| playbook.audiences.get(id)?.list_tag()) {
        Some(_) => context.api.get(&format!("/v1/audiences/{}/size", encode(id))).await.map(Some),
        None => Ok(None),
    }
}

/// `GET /console/audiences/sizes`: the sizes of all audiences with a rule, from one sample. Each fills the element of [`size_id`].
pub(super) async fn sizes(context: PageContext) -> Result<HttpResponse, ApiError> {
    let mut counts = BTreeMap::<String, u64>::new();
    let (coverage, _) = scan(SIZE_SAMPLE_TIME, async |cursor| {
        let query =
            SegmentQuery { audiences: Some(true), limit: Some(1_000), cursor, ..SegmentQuery::default() };
        let page: SegmentPage = context.api.query("/v1/customers", &query).await?;
        page.audiences.into_iter().for_each(|(id, count)| *counts.entry(id).or_default() += count);
        Ok((page.walked, page.next_cursor))
    })
    .await?;

    let mut sizes = Vec::new();
    for audience in super::load_all(&context).await?.iter().filter(|audience| audience.rule.is_some()) {
        let size = match counts.get(&*audience.id) {
            Some(&customers) => {
                let totals = ReachPage { customers, ..ReachPage::default() };
                Sample { totals, coverage, ..Sample::default() }.format_audience_size()
            }
            // It reads a private attribute, so it has a sample of its own, and may be refused.
            None => size(&context, &audience.id).await.unwrap_or_else(|_| "–".to_owned()),
        };
        sizes.push(html! { span data-fills=(size_id(&audience.id)) { (size) } });
    }
    Ok(context.respond(&html! { @for size in sizes { (size) } }))
}

pub(super) fn size_id(audience: &str) -> String {
    format!("size-of-{}", encode(audience))
}

/// The size of an audience, without evaluating offers for its members.
pub(super) async fn size(context: &PageContext, id: &str) -> Result<String, ApiError> {
    if let Some(list) = size_of_list(context, id).await? {
        return Ok(match list.size.map(format_count) {
            Some(size) if list.counting => format!("{size}, being recounted"),
            size => size.unwrap_or_else(|| "Being counted".to_owned()),
        });
    }
    let mut totals = ReachPage::default();
    let (coverage, _) = scan(SIZE_SAMPLE_TIME, async |cursor| {
        let query = SegmentQuery {
            segment: audience_rule(Some(id), None),
            limit: Some(1_000),
            cursor,
            ..SegmentQuery::default()
        };
        let page: SegmentPage = context.api.query("/v1/customers", &query).await?;
        totals.customers += page.count as u64;
        totals.rounded |= page.rounded;
        Ok((page.walked, page.next_cursor))
    })
    .await?;
    Ok(Sample { totals, coverage, ..Sample::default() }.format_audience_size())
}

/// The [`panel`] of a new sample, or an error notice.
pub async fn section(context: &PageContext, request: &ReachBody) -> Html {
    match estimate(context, request).await {
        Ok(sample) => {
            let path =
                format!("{CONSOLE_PREFIX}/audiences/reach?request={}", encode(&json!(request).to_string()));
            html! {
                div data-sample="reach" { (panel(context, &sample)) (search_note(sample.status, "matching customers", Some(&path))) }
            }
        }
        Err(error) => ui::notice(Tone::Warn, format!("Reach can't be estimated: {}.", error.detail())),
    }
}

/// `GET /console/audiences/reach?request=JSON`: the [`section`] after a longer search.
pub(super) async fn fragment(context: PageContext) -> Result<HttpResponse, ApiError> {
    let request = serde_json::from_str(context.query().text("request"))
        .map_err(|_| Problem::bad_request("bad_query", "this link is incomplete; open the audience again"))?;
    Ok(context.respond(&section(&context, &request).await))
}

/// Renders the matching and reachable counts, and the reasons for exclusion.
pub fn panel(context: &PageContext, sample: &Sample) -> Html {
    let Sample { totals, coverage, list_size, .. } = sample;
    let figure = |label: &str, observed: u64, total: u64, base_label: &str, remarks: Vec<String>| {
        let share = (total > 0)
            .then(|| format!("{} of {base_label}", percent(Share { count: observed, total }.rate())));
        let note: Vec<String> = sample.bounds(observed).into_iter().chain(share).chain(remarks).collect();
        ui::figure(label, sample.format_count(observed), note.join(" · "))
    };

    let base_label = if sample.status.lists_only { "those listed" } else { "all" };

    // A wait depends on the time at which somebody looks, not on the audience.
    let reachable = totals.gets_now + totals.later.values().sum::<u64>();
    let mut waits = Vec::new();
    for (code, count) in &totals.later {
        let when = if code == QUIET_HOURS { "after quiet hours" } else { "at their best hour" };
        waits.push(format!("{} {when}", sample.format_count(*count)));
    }

    html! {
        div.reach {
            div.figures {
                @if list_size.is_some() { (ui::figure("Customers on the list", sample.format_audience_size(), "")) }
                @else { (figure("Matching customers", totals.customers, coverage.scanned, base_label, Vec::new())) }
                (figure("Reachable", reachable, totals.customers, "those matching", waits))
            }
            (exclusions(context, sample))
        }
    }
}

/// Renders the reasons for exclusion, and describes the sample.
pub fn exclusions(context: &PageContext, sample: &Sample) -> Html {
    let Sample { totals, status, coverage, rule, .. } = sample;
    let excluded = totals.excluded();
    let mut reasons = Vec::from_iter(&excluded);
    reasons.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
    let bar = |(code, count): (&String, &u64)| {
        (capitalize(&reason(code)), *count as f64, sample.format_count(*count))
    };
    let reasons: Vec<_> = reasons.into_iter().map(bar).collect();
    html! {
        @if !reasons.is_empty() { div { p { strong { "Why the others get no message" } } (ui::bars(&reasons)) } }
        p.quiet.small {
            @let scanned = pluralize(coverage.scanned, if status.lists_only { "listed customer" } else { "customer" });
            @if !sample.is_complete() { "From a sample of " (scanned) @if !totals.rounded { ", with 95 % confidence intervals" } "." }
            @else if status.lists_only { "From all " (scanned) "." }
            @else { "From the whole base of " (scanned) "." }
            @if totals.rounded { " The counts depend on a private attribute, so they are rounded, and small ones show as 0." }
            @if totals.not_looked_at > 0 && (status.lists_only || status.at_most.is_none()) {
                " " (percent(totals.not_looked_at as f64 / coverage.scanned as f64))
                " have not consented to profiling and can't match."
            }
        }
        @if let Some(rule) = rule.as_ref().filter(|_| !sample.is_complete()) {
            div data-count { a.button.small href={ (CONSOLE_PREFIX) "/audiences/count?rule=" (encode(rule)) } { "Count exactly" } }
        }
        @if totals.examples.iter().any(|example| !example.tags.is_empty()) {
            details {
                summary.quiet.small { "Examples, by pseudonym" }
                ul.plain.small {
                    @for example in &totals.examples {
                        li {
                            code { (example.pseudonym) }
                            @for (tag, value) in &example.tags { " · " bdi { (context.formatter.tag(tag)) } ": " (context.formatter.value(value)) }
                        }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn estimate(sample: &Sample, observed: u64) -> String {
        let bounds = sample.bounds(observed).map(|bounds| format!(" ({bounds})"));
        sample.format_count(observed) + &bounds.unwrap_or_default()
    }

    #[test]
    fn the_bounds_of_an_estimate_are_rounded_outwards() {
        let sample =
            |share| Sample { coverage: SampleCoverage { scanned: 1_000, share }, ..Sample::default() };
        // The intervals are 830.5 to 1,204.0, and 0 to 34.6.
        assert_eq!(estimate(&sample(Some(0.1)), 100), "about 1,000 (830 to 1,300)");
        assert_eq!(estimate(&sample(Some(0.1)), 0), "at most 35");
        assert_eq!(estimate(&sample(Some(1.0)), 987), "987");
        assert_eq!(estimate(&sample(None), 500), "50\u{a0}% of all");
    }

    #[test]
    fn the_bounds_allow_for_the_unknown_size_of_the_base() {
        let sample =
            Sample { coverage: SampleCoverage { scanned: 1_000, share: Some(0.316) }, ..Sample::default() };
        assert_eq!(estimate(&sample, 1_000), "about 3,200 (3,000 to 3,400)");
    }

    #[test]
    fn a_list_shows_its_exact_size_and_no_estimate_exceeds_it() {
        let totals = ReachPage { customers: 2, ..ReachPage::default() };
        let coverage = SampleCoverage { scanned: 300, share: Some(0.1) };
        let sample = Sample { totals, coverage, list_size: Some(4), ..Sample::default() };
        assert_eq!([sample.format_audience_size(), estimate(&sample, 1)], ["4", "about 2 (1 to 4)"]);
    }
}
