//! `rapport audience lookalike`: finds a lookalike audience, as a segment for a campaign.

use crate::cmd::flags::CallArgs;
use crate::cmd::import::list::read_list;
use crate::cmd::segment_scan::search_sample;
use crate::error::Failure;
use crate::output::{Show, format_count};
use clap::Args;
use node_api::lookalike::{AlikeAnswer, AlikeQuestion, SEED_IDS_MAX};
use node_api::sample::SampleQuery;
use node_api::url::with_query;
use node_tables::fields::RowKind;
use node_tables::mapping::Mapping;
use std::path::{Path, PathBuf};
use training::lookalike::SEEDS_MIN;

/// `rapport audience lookalike`.
#[derive(Debug, Args)]
pub struct AlikeArgs {
    /// Seed audience: the customers who match this rule, such as "owns('tv')"
    #[arg(long, value_name = "RULE", required_unless_present = "ids")]
    segment: Option<String>,
    /// Seed audience: a file with one customer id per line; at most 1,000 are sampled, evenly
    #[arg(long, value_name = "FILE")]
    ids: Option<PathBuf>,
}

pub fn run(args: &AlikeArgs, call: &CallArgs) -> Result<(), Failure> {
    let customers = args.ids.as_deref().map(read_ids).transpose()?;
    let (client, format) = call.client_and_format();
    let request = AlikeQuestion { segment: args.segment.clone(), customers };
    let path = |search_seconds| with_query("/v1/learning/alike", &SampleQuery { search_seconds });
    let response = search_sample(&client, path, &request, |alike: &AlikeAnswer| (alike.these, alike.sample))?;
    response.print(format, &render(&response));
    Ok(())
}

fn read_ids(path: &Path) -> Result<Vec<String>, Failure> {
    let ids = read_list(path, &Mapping::default(), RowKind::Customers)?;
    let step = ids.len().div_ceil(SEED_IDS_MAX).max(1);
    Ok(ids.into_iter().step_by(step).collect())
}

fn render(response: &AlikeAnswer) -> String {
    let seed_count = format_count(response.these);
    if let Some(bound) = response.sample.at_most.filter(|_| response.rule.is_none()) {
        return format!(
            "The sample is too small: it has {seed_count} of at most {} such customers. Load them as a list, or name them with --ids.",
            format_count(bound)
        );
    }
    if response.these < SEEDS_MIN as u64 {
        return format!(
            "Too few to compare: {seed_count} were found who have consented to profiling, and {SEEDS_MIN} are \
             needed. List a rare group with --ids."
        );
    }
    if response.rule.is_none() {
        return format!(
            "Nothing sets these {seed_count} apart: their other attributes match the population."
        );
    }
    let extrapolate = |observed: u64| match response.share {
        Some(1.0) => format_count(observed),
        Some(share) if share > 0.0 => format!("about {}", format_count((observed as f64 / share) as u64)),
        _ => format!("{} in {}", format_count(observed), format_count(response.walked)),
    };
    let groups: Vec<String> = response.groups.iter().map(Show::show).collect();
    format!(
        "alike    {}\nsize     {} customers, {} of them new\noverlap  {} of the {seed_count} that were compared\nsegment  {}",
        groups.join("\n   or    "),
        extrapolate(response.size),
        extrapolate(response.others),
        format_count(response.overlap),
        response.rule.show(),
    )
}
