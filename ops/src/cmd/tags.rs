//! `rapport tags`: data quality per tag: fresh, stale, missing, out-of-range and rejected values, and the owning team.

mod bands;

use crate::client::{Client, pages};
use crate::cmd::flags::CallArgs;
use crate::cmd::segment_scan::spinner;
use crate::error::Failure;
use crate::output::{OutputFormat, Show, Table, format_count, print, print_json, print_status};
use clap::{Args, Subcommand};
use node_api::scan::{EngagedQuery, SAMPLE_CUSTOMERS};
use node_api::tag_quality::{TagQualityAnswer, TagQualityPage};
use playbook::Name;
use serde_json::json;

use std::collections::BTreeMap;

/// The largest page that a node reads.
const PAGE_ROWS: i64 = 1_000;

/// `rapport tags`.
#[derive(Debug, Subcommand)]
pub enum TagsCommand {
    /// Sample customers and count, for each tag, present, missing and stale values
    Quality(QualityArgs),
    /// Sample customers and print a formula tag that divides them into bands of equal size, such as deciles
    Bands(bands::BandsArgs),
}

/// `rapport tags quality`.
#[derive(Debug, Args)]
pub struct QualityArgs {
    /// Only tags of this group
    #[arg(long, value_name = "NAME")]
    group: Option<Name>,
    /// Only tags that this use case needs
    #[arg(long, value_name = "ID")]
    use_case: Option<Name>,
    /// Sample size, rounded up to a multiple of 1000
    #[arg(long, value_name = "N", default_value_t = SAMPLE_CUSTOMERS, value_parser = clap::value_parser!(u64).range(1..))]
    customers_max: u64,
    #[command(flatten)]
    call: CallArgs,
}

pub fn run(command: &TagsCommand) -> Result<(), Failure> {
    match command {
        TagsCommand::Quality(args) => report_quality(args),
        TagsCommand::Bands(args) => bands::run(args),
    }
}

fn report_quality(args: &QualityArgs) -> Result<(), Failure> {
    let (client, format) = args.call.client_and_format();
    let (customers, complete, mut tags) = count(&client, args)?;
    if tags.is_empty() {
        return Err(Failure::Failed(args.no_match_message()));
    }
    tags.sort_by(|a, b| (a.group.is_none(), &a.group, &a.tag).cmp(&(b.group.is_none(), &b.group, &b.tag)));
    match format {
        OutputFormat::Json => {
            let with_missing = |tag: &TagQualityAnswer| {
                let mut row = json!(tag);
                row["missing"] = missing(tag, customers).into();
                row
            };
            print_json(
                &json!({ "customers": customers, "complete": complete, "tags": Vec::from_iter(tags.iter().map(with_missing)) }),
            );
        }
        OutputFormat::Text => {
            print(&render(&tags, customers));
            let sample = if complete { "" } else { ", a sample; --customers-max scans more" };
            print_status(&format_args!("{} customers{sample}", format_count(customers as u64)));
        }
    }
    Ok(())
}

/// Customers who have no value of a tag.
fn missing(tag: &TagQualityAnswer, customers: usize) -> usize {
    customers.saturating_sub(tag.fresh + tag.stale)
}

impl QualityArgs {
    fn selects(&self, tag: &TagQualityAnswer) -> bool {
        (self.group.is_none() || self.group == tag.group)
            && self.use_case.as_ref().is_none_or(|id| tag.use_cases.contains(id))
    }

    fn no_match_message(&self) -> String {
        match (&self.group, &self.use_case) {
            (Some(group), None) => format!("no tag of the playbook has group: {group}"),
            (None, Some(id)) => format!("no use case {id} names tags in the playbook"),
            (Some(group), Some(id)) => format!("use case {id} names no tag with group: {group}"),
            (None, None) => "the playbook declares no tags".to_owned(),
        }
    }
}

/// Returns the number of scanned customers, whether the scan was complete, and the totals of the selected tags.
fn count(client: &Client, args: &QualityArgs) -> Result<(usize, bool, Vec<TagQualityAnswer>), Failure> {
    let bar = spinner("tags");
    let mut customers = 0;
    let mut complete = false;
    let mut tags: BTreeMap<Name, TagQualityAnswer> = BTreeMap::new();
    let query = |cursor| EngagedQuery { limit: Some(PAGE_ROWS), cursor };
    for page in pages(|cursor| client.query::<TagQualityPage>("/v1/tags/quality", &query(cursor))) {
        let page = page?.into_inner();
        (customers, complete) = (customers + page.walked, page.next_cursor.is_none());
        for page_counts in page.tags.into_iter().filter(|tag| args.selects(tag)) {
            if let Some(sum) = tags.get_mut(&page_counts.tag) {
                sum.fresh += page_counts.fresh;
                sum.stale += page_counts.stale;
                sum.out_of_range += page_counts.out_of_range;
            } else {
                tags.insert(page_counts.tag.clone(), page_counts);
            }
        }
        bar.set_message(format!("{} customers", format_count(customers as u64)));
        if tags.is_empty() || customers as u64 >= args.customers_max {
            break;
        }
    }
    bar.finish_and_clear();
    Ok((customers, complete, tags.into_values().collect()))
}

fn render(tags: &[TagQualityAnswer], customers: usize) -> Table {
    let mut table = Table::new(&[
        "group",
        "tag",
        "owner",
        "use cases",
        "fresh>",
        "stale>",
        "missing>",
        "out of range>",
        "refused>",
    ]);

    for tag in tags {
        let use_cases = if tag.use_cases.is_empty() { "-".to_owned() } else { tag.use_cases.join(", ") };
        let counts =
            [tag.fresh, tag.stale, missing(tag, customers), tag.out_of_range].map(|count| count as u64);
        let names = [tag.group.show(), tag.tag.show(), tag.owner_team.show(), use_cases];
        table.row(names.into_iter().chain(counts.into_iter().chain([tag.refused]).map(format_count)));
    }
    table
}
