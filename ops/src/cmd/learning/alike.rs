//! `rapport learning alike`: people like these, as a segment for a campaign.

use crate::cmd::flags::CallArgs;
use crate::cmd::import::list::read_list;
use crate::error::Failure;
use crate::output::{Show, format_count};
use clap::Args;
use learning::lookalike::SEEDS_MIN;
use node_api::lookalike::{AlikeAnswer, AlikeQuestion, SEED_IDS_MAX};
use node_tables::fields::RowKind;
use node_tables::mapping::Mapping;
use std::path::{Path, PathBuf};

/// `rapport learning alike`.
#[derive(Debug, Args)]
pub struct AlikeArgs {
    /// Seed audience: the customers who match this rule, such as "owns('tv')"
    #[arg(long, value_name = "RULE", required_unless_present = "ids")]
    segment: Option<String>,
    /// Seed audience: a file with one customer id per line; at most 1,000 are sampled, evenly
    #[arg(long, value_name = "FILE")]
    ids: Option<PathBuf>,
    #[command(flatten)]
    call: CallArgs,
}

pub fn run(args: &AlikeArgs) -> Result<(), Failure> {
    let customers = args.ids.as_deref().map(read_ids).transpose()?;
    let (client, shape) = args.call.client_and_format();
    let question = AlikeQuestion { segment: args.segment.clone(), customers };
    let found = client.post::<AlikeAnswer>("/v1/learning/alike", &question)?;
    found.print(shape, &render(&found));
    Ok(())
}

fn read_ids(path: &Path) -> Result<Vec<String>, Failure> {
    let ids = read_list(path, &Mapping::default(), RowKind::Customers)?;
    let step = ids.len().div_ceil(SEED_IDS_MAX).max(1);
    Ok(ids.into_iter().step_by(step).collect())
}

fn render(found: &AlikeAnswer) -> String {
    let these = format_count(found.these);
    if found.these < SEEDS_MIN as u64 {
        return format!(
            "Too few to compare: {these} were found who have consented to profiling, and {SEEDS_MIN} are \
             needed. List a rare group with --ids."
        );
    }
    if found.rule.is_none() {
        return format!("Nothing sets these {these} apart: their other attributes match the population.");
    }
    let people = |seen: u64| match found.share {
        Some(1.0) => format_count(seen),
        Some(share) if share > 0.0 => format!("about {}", format_count((seen as f64 / share) as u64)),
        _ => format!("{} in {}", format_count(seen), format_count(found.walked)),
    };
    let groups: Vec<String> = found.groups.iter().map(Show::show).collect();
    format!(
        "alike    {}\nsize     {} customers, {} of them new\noverlap  {} of the {these} that were compared\nsegment  {}",
        groups.join("\n   or    "),
        people(found.size),
        people(found.others),
        format_count(found.overlap),
        found.rule.show(),
    )
}
