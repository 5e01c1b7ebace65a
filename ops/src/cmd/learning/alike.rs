//! `rapport learning alike`: people like these, as a segment for a campaign.

use crate::cmd::flags::CallArgs;
use crate::error::{Failure, file_failure};
use crate::output::{Shape, count_of, field, format_count, format_value, list, print, print_json};
use actors::learning::alike::THESE_MIN;
use clap::Args;
use node::wire::alike::LISTED_MAX;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

/// `rapport learning alike`.
#[derive(Debug, Args)]
pub struct AlikeArgs {
    /// Like the customers for whom this rule holds, such as "owns('tv')"
    #[arg(long, value_name = "RULE", required_unless_present = "ids")]
    segment: Option<String>,
    /// Like the customers in this file, an id a line; of a long one 1,000 are taken, evenly
    #[arg(long, value_name = "FILE")]
    ids: Option<PathBuf>,
    #[command(flatten)]
    call: CallArgs,
}

pub fn run(args: &AlikeArgs) -> Result<(), Failure> {
    let customers = args.ids.as_deref().map(read_ids).transpose()?;
    let (client, shape) = args.call.open();
    let found =
        client.post("/v1/learning/alike", &json!({"segment": args.segment, "customers": customers}))?;
    match shape {
        Shape::Json => print_json(&found),
        Shape::Text => print(&render(&found)),
    }
    Ok(())
}

fn read_ids(path: &Path) -> Result<Vec<String>, Failure> {
    let text = std::fs::read_to_string(path).map_err(|error| file_failure("read", path, &error))?;
    let ids = text.trim_start_matches('\u{feff}').lines().map(str::trim).filter(|id| !id.is_empty());
    Ok(ids.clone().step_by(ids.count().div_ceil(LISTED_MAX).max(1)).map(str::to_owned).collect())
}

fn render(found: &Value) -> String {
    let these = count_of(&found["these"]);
    if found["these"].as_u64() < Some(THESE_MIN as u64) {
        return format!(
            "Too few to compare: {these} were found who have agreed to profiling, and it takes {THESE_MIN}. Name a rare kind with --ids."
        );
    }
    if found["rule"].is_null() {
        return format!(
            "Nothing sets these {these} apart: in all else that is known, they are like everybody."
        );
    }
    let people = |key: &str| match (found["share"].as_f64(), found[key].as_f64()) {
        (Some(1.0), _) => count_of(&found[key]),
        (Some(share), Some(seen)) if share > 0.0 => format!("about {}", format_count((seen / share) as u64)),
        _ => format!("{} in {}", count_of(&found[key]), count_of(&found["walked"])),
    };
    let groups: Vec<String> = list(found, "groups").iter().map(format_value).collect();
    format!(
        "alike    {}\nsize     {} customers, {} of them new\noverlap  {} of the {these} that were compared\nsegment  {}",
        groups.join("\n   or    "),
        people("size"),
        people("others"),
        count_of(&found["overlap"]),
        field(found, "rule"),
    )
}
