//! `rapport campaign run --dry-run`: estimates the reach from a sample, has all nodes count it, and runs the launch check.

use super::run_text::{describe_unprofiled, reasons};
use super::{CampaignRunArgs, launch_check};
use crate::client::{Client, pages};
use crate::clock::Stopwatch;
use crate::cmd::segment_scan::run_count;
use crate::error::Failure;
use crate::output::{OutputFormat, format_count, print, print_json, print_status};
use node_api::campaign::{ReachBody, ReachCountAnswer, ReachPage};
use node_api::cursor::parse_store_cursor;
use node_api::estimate::{bounds, extrapolate};
use serde_json::json;
use std::time::Duration;

/// Customers scanned per request.
const PAGE_ROWS: i64 = 100;
/// How long the sample may take.
const SAMPLE_TIME: Duration = Duration::from_millis(600);
/// Example customers in the JSON output.
const EXAMPLES_MAX: usize = 10;

/// Counts the reach and prints it.
pub fn run(args: &CampaignRunArgs) -> Result<(), Failure> {
    let (client, format) = args.call.client_and_format();
    let client = client.with_reconnects()?;
    let reach = count(&client, args)?;
    // Only the count decides the exit code. An older node has no launch check.
    let check = launch_check::run(&client, &args.campaign_body(None), None)
        .inspect_err(|error| print_status(&format!("warning: the launch check failed: {error}")))
        .ok();
    match format {
        OutputFormat::Json => {
            let counts = json!({
                "walked": reach.walked, "not_looked_at": reach.not_looked_at, "asked": 0,
                "would_be_asked": reach.customers, "delivered": 0, "deferred": 0, "nothing": 0, "refused": 0, "failed": 0,
            });
            let mut reach = json!(reach);
            reach.as_object_mut().into_iter().for_each(|fields| fields.retain(|_, field| !field.is_null()));
            print_json(
                &json!({ "run": args.run, "dry_run": true, "counts": counts, "reach": reach, "check": check }),
            );
        }
        OutputFormat::Text => {
            print(&describe(&reach, args.journey.as_deref()));
            check.iter().for_each(|check| print(&launch_check::describe(check)));
        }
    }
    Ok(())
}

fn count(client: &Client, args: &CampaignRunArgs) -> Result<ReachPage, Failure> {
    let (sample, share) = sample(client, args)?;
    if let Some(estimate) = share.and_then(|share| describe_estimate(&sample, share)) {
        print_status(&estimate);
    }
    let response =
        run_count(client, "/v1/reach/counts", &args.reach_body(), |response: &ReachCountAnswer| {
            &response.job
        })?;
    let reach = response
        .into_inner()
        .reach
        .ok_or_else(|| Failure::Failed("the node returned no count".to_owned()))?;
    Ok(ReachPage { examples: sample.examples, ..reach })
}

/// Returns the totals of the first pages, and the share of all customers that they cover.
fn sample(client: &Client, args: &CampaignRunArgs) -> Result<(ReachPage, Option<f64>), Failure> {
    let mut totals = ReachPage::default();
    let stopwatch = Stopwatch::start();
    let request = |cursor| ReachBody { limit: Some(PAGE_ROWS), cursor, ..args.reach_body() };
    for page in pages(|cursor| client.post::<ReachPage>("/v1/reach", &request(cursor))) {
        let page = page?;
        totals.add(&page, EXAMPLES_MAX);
        if let Some(cursor) = page.next_cursor.as_ref().filter(|_| stopwatch.elapsed() >= SAMPLE_TIME) {
            return Ok((totals, parse_store_cursor(cursor).ok().and_then(|position| position.progress())));
        }
    }
    Ok((totals, Some(1.0)))
}

/// Extrapolates the sample to all customers. Returns `None` for rounded counts, which are shown only once the count is complete.
fn describe_estimate(sample: &ReachPage, share: f64) -> Option<String> {
    let extrapolate = |observed: u64| {
        let (low, high) = bounds(observed, share, None);
        format!(
            "about {} ({} to {})",
            format_count(extrapolate(observed, share)),
            format_count(low),
            format_count(high)
        )
    };
    (!sample.rounded && share > 0.0).then(|| {
        let size = format_count(sample.walked as u64);
        let members = extrapolate(sample.customers);
        let reached = extrapolate(sample.gets_now);
        format!("estimate from {size} customers: {members} in the segment, {reached} get it now")
    })
}

fn describe(reach: &ReachPage, journey: Option<&str>) -> String {
    let mut lines = vec![format!(
        "{} customers scanned, {} of them in the segment{}",
        format_count(reach.walked as u64),
        format_count(reach.customers),
        describe_unprofiled(reach.not_looked_at)
    )];
    match journey {
        Some(id) => lines.push(format!("{} would enter journey {id} now", format_count(reach.gets_now))),
        None => lines.extend([
            format!("{} are eligible under the rules", format_count(reach.could_get)),
            format!(
                "{} would get it now, if its use case were fully rolled out",
                format_count(reach.would_get)
            ),
            format!(
                "{} get it now, in {} billable message parts",
                format_count(reach.gets_now),
                format_count(reach.parts)
            ),
        ]),
    }
    lines.extend(reasons(&reach.out).map(|summary| format!("excluded: {summary}")));
    lines.extend(reach.rounded.then(|| "the counts depend on a private tag, so they are rounded".to_owned()));
    lines.push("a dry run makes no decision requests".to_owned());
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    #[test]
    fn an_estimate_has_bounds_and_rounded_counts_have_none() {
        let sample = ReachPage { walked: 1_000, customers: 100, ..ReachPage::default() };
        let expected = "estimate from 1,000 customers: about 1,000 (830 to 1,300) in the segment, about 0 (0 to 35) get it now";
        assert_eq!(describe_estimate(&sample, 0.1).as_deref(), Some(expected));
        assert_eq!(describe_estimate(&ReachPage { rounded: true, ..sample }, 0.1), None);
    }

    #[test]
    fn pages_add_up() {
        let page: ReachPage =
            fixture(json!({"walked": 5, "could_get": 4, "gets_now": 1, "out": {"cap": 2, "consent": 1}}));
        let mut totals = ReachPage::default();
        totals.add(&page, EXAMPLES_MAX);
        totals.add(&page, EXAMPLES_MAX);
        assert_eq!((totals.walked, totals.could_get, totals.gets_now), (10, 8, 2));
        assert!(
            describe(&totals, Some("welcome"))
                .contains("segment\n2 would enter journey welcome now\nexcluded")
        );
        assert!(describe(&totals, None).contains("excluded: 4 frequency cap reached; 2 no consent"));
    }
}
