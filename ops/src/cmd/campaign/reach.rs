//! `rapport campaign run --dry-run`: runs the launch check on a sample, has all nodes count the reach, and prints one forecast.

use super::run_text::{describe_unprofiled, reasons};
use super::{CampaignRunArgs, launch_check};
use crate::cmd::segment_scan::run_count;
use crate::error::Failure;
use crate::output::{OutputFormat, format_count, print, print_json, print_status};
use node_api::campaign::{ReachBody, ReachCountAnswer, ReachPage};
use node_api::campaign_check::LaunchCheck;
use node_api::estimate::{bounds, extrapolate};
use serde_json::json;

/// Customers among whom the examples of the JSON output are sought.
const EXAMPLE_ROWS: i64 = 1_000;

/// Counts the reach and prints it.
pub fn run(args: &CampaignRunArgs) -> Result<(), Failure> {
    let (client, format) = args.call.client_and_format();
    let client = client.with_reconnects()?;
    let first_page = ReachBody { limit: Some(EXAMPLE_ROWS), ..args.reach_body() };
    let examples = client.post::<ReachPage>("/v1/reach", &first_page)?.into_inner().examples;

    // Only the count decides the exit code.
    let check = launch_check::run(&client, &args.campaign_body(), None)
        .inspect_err(|error| print_status(&format!("warning: the launch check failed: {error}")))
        .ok();
    if let Some(estimate) = check.as_ref().and_then(describe_estimate) {
        print_status(&estimate);
    }

    let count =
        run_count(&client, "/v1/reach/counts", &args.reach_body(), |count: &ReachCountAnswer| &count.job)?;
    let Some(reach) = count.into_inner().reach else {
        return Err(Failure::Failed("the node returned no count".to_owned()));
    };
    let reach = ReachPage { examples, ..reach };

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
            let messages = check.as_ref().map(launch_check::describe_messages).unwrap_or_default();
            if !messages.is_empty() {
                print(&format!("launch check:\n{}", messages.join("\n")));
            }
        }
    }
    Ok(())
}

/// Extrapolates a partial sample to all customers. Rounded counts are shown only once the count is complete.
fn describe_estimate(sample: &LaunchCheck) -> Option<String> {
    let share = sample.share?;
    if sample.rounded || share <= 0.0 || share >= 1.0 {
        return None;
    }

    let estimate = |observed: u64| {
        let (low, high) = bounds(observed, share, None);
        let count = format_count(extrapolate(observed, share));
        format!("about {count} ({} to {})", format_count(low), format_count(high))
    };
    let size = format_count(sample.scanned);
    if let Some(bound) = sample.sample.at_most.filter(|_| sample.customers == 0) {
        return Some(format!(
            "estimate from {size} customers: at most {} in the segment",
            format_count(bound)
        ));
    }

    let members = estimate(sample.customers);
    let reached = estimate(sample.recipients);
    Some(format!("estimate from {size} customers: {members} in the segment, {reached} get it"))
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
    if !reach.later.is_empty() {
        lines.push(format!(
            "{} get it after quiet hours or at their best hour, in {} billable message parts",
            format_count(reach.later.values().sum()),
            format_count(reach.later_parts)
        ));
    }

    lines.extend(reasons(&reach.excluded()).map(|summary| format!("excluded: {summary}")));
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
        let sample =
            LaunchCheck { scanned: 1_000, share: Some(0.1), customers: 100, ..LaunchCheck::default() };
        let expected = "estimate from 1,000 customers: about 1,000 (830 to 1,300) in the segment, about 0 (0 to 35) get it";
        assert_eq!(describe_estimate(&sample).as_deref(), Some(expected));
        assert_eq!(describe_estimate(&LaunchCheck { share: Some(1.0), ..sample.clone() }), None);
        assert_eq!(describe_estimate(&LaunchCheck { rounded: true, ..sample }), None);
    }

    #[test]
    fn pages_add_up() {
        let page: ReachPage = fixture(
            json!({"walked": 5, "could_get": 4, "gets_now": 1, "out": {"cap": 2, "consent": 1, "quiet_hours": 3}, "later": {"quiet_hours": 3}, "later_parts": 4}),
        );
        let mut totals = ReachPage::default();
        totals.add(&page, 0);
        totals.add(&page, 0);
        assert_eq!((totals.walked, totals.could_get, totals.gets_now), (10, 8, 2));
        assert!(describe(&totals, Some("welcome")).contains("segment\n2 would enter journey welcome now\n"));
        assert!(describe(&totals, None).contains("6 get it after quiet hours or at their best hour, in 8 billable message parts\nexcluded: 4 frequency cap reached; 2 no consent\n"));
    }
}
