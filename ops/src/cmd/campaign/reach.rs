//! `rapport campaign run --dry-run`: whom it would reach, counted by the node page by page.

use super::CampaignRunArgs;
use super::run_text::{hidden, reasons};
use crate::client::{Client, pages};
use crate::cmd::segment_scan;
use crate::error::Failure;
use crate::output::{Shape, format_count, print, print_json};
use node_api::campaign::{ReachBody, ReachPage};
use serde_json::json;

/// Customers looked at in one call.
const PAGE_ROWS: i64 = 500;
/// Example customers in the JSON output.
const EXAMPLES_MAX: usize = 10;

/// Counts, and prints what was counted.
pub fn run(args: &CampaignRunArgs) -> Result<(), Failure> {
    let (client, shape) = args.call.open();
    let reach = count(&client.surviving_restarts()?, args)?;
    match shape {
        Shape::Json => {
            let counts = json!({
                "walked": reach.walked, "not_looked_at": reach.not_looked_at, "asked": 0,
                "would_be_asked": reach.customers, "delivered": 0, "deferred": 0, "nothing": 0, "refused": 0, "failed": 0,
            });
            let mut reach = json!(reach);
            reach.as_object_mut().into_iter().for_each(|sums| sums.retain(|_, sum| !sum.is_null()));
            print_json(&json!({ "run": args.run, "dry_run": true, "counts": counts, "reach": reach }));
        }
        Shape::Text if args.control > Some(0.0) => {
            print(&format!("{}\nthese counts include those whom --control will withhold", describe(&reach)));
        }
        Shape::Text => print(&describe(&reach)),
    }
    Ok(())
}

fn count(client: &Client, args: &CampaignRunArgs) -> Result<ReachPage, Failure> {
    let bar = segment_scan::spinner(&args.run);
    let mut sums = ReachPage::default();
    let question = |cursor| ReachBody { limit: Some(PAGE_ROWS), cursor, ..args.question() };
    for page in pages(|cursor| client.post::<ReachPage>("/v1/reach", &question(cursor))) {
        sums.add(&*page?, EXAMPLES_MAX);
        bar.set_message(format!("{} customers scanned", format_count(sums.walked as u64)));
        bar.tick();
    }
    bar.finish_and_clear();
    Ok(sums)
}

fn describe(reach: &ReachPage) -> String {
    let mut lines = vec![
        format!(
            "{} customers scanned, {} of them in the segment{}",
            format_count(reach.walked as u64),
            format_count(reach.customers),
            hidden(reach.not_looked_at)
        ),
        format!("{} are eligible under the rules", format_count(reach.could_get)),
        format!("{} would get it now, if its use case were fully rolled out", format_count(reach.would_get)),
        format!(
            "{} get it now, in {} billable message parts",
            format_count(reach.gets_now),
            format_count(reach.parts)
        ),
    ];
    lines.extend(reasons(&reach.out).map(|told| format!("excluded: {told}")));
    lines.extend(reach.rounded.then(|| "the counts depend on a private tag, so they are rounded".to_owned()));
    lines.push("a dry run makes no decision requests".to_owned());
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    #[test]
    fn pages_add_up() {
        let page: ReachPage =
            fixture(json!({"walked": 5, "could_get": 4, "gets_now": 1, "out": {"cap": 2, "consent": 1}}));
        let mut sums = ReachPage::default();
        sums.add(&page, EXAMPLES_MAX);
        sums.add(&page, EXAMPLES_MAX);
        assert_eq!((sums.walked, sums.could_get, sums.gets_now), (10, 8, 2));
        assert!(describe(&sums).contains("excluded: 4 frequency cap reached; 2 no consent"));
    }
}
