//! `rapport audience`: finds micro-segments and lookalikes.

pub mod lookalike;

use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{Show, format_count};
use clap::Subcommand;
use learning::binary_features::CUSTOMERS_MIN;
use node_api::discovery::{DiscoveredGroupAnswer, DiscoveryAnswer, DiscoveryRequest};

/// `rapport audience`.
#[derive(Debug, Subcommand)]
pub enum AudienceCommand {
    /// Find up to eight groups in which an offer's buyers or underserved customers are frequent
    Discover {
        /// Look for the customers who own or have bought this offer
        #[arg(long, value_name = "ID", required_unless_present = "underserved")]
        #[arg(conflicts_with_all = ["underserved", "threshold", "channel"])]
        offer: Option<String>,
        /// Look for the customers whose best propensity is below the threshold
        #[arg(long)]
        underserved: bool,
        /// With --underserved: a probability, such as 0.02; by default half of the mean best propensity
        #[arg(long, value_name = "PROPENSITY")]
        threshold: Option<f64>,
        /// With --underserved: evaluate customers in this channel instead of all
        #[arg(long)]
        channel: Option<String>,
    },
    /// Find a lookalike audience for a segment or a list
    Lookalike(lookalike::AlikeArgs),
}

pub fn run(command: AudienceCommand, call: &CallArgs) -> Result<(), Failure> {
    match command {
        AudienceCommand::Discover { offer, underserved, threshold, channel } => {
            discover(&DiscoveryRequest { offer, underserved, threshold, channel, reuse_sample: false }, call)
        }
        AudienceCommand::Lookalike(args) => lookalike::run(&args, call),
    }
}

fn discover(request: &DiscoveryRequest, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let response = client.post::<DiscoveryAnswer>("/v1/audiences/discoveries", request)?;
    response.print(format, &render(&response));
    Ok(())
}

fn render(response: &DiscoveryAnswer) -> String {
    let target = match response.threshold {
        Some(threshold) => format!("have no offer with a propensity of {} or more", threshold.show()),
        None => "bought the offer".to_owned(),
    };
    let mut paragraphs = vec![format!(
        "Sampled {} customers who consent to profiling. Of the {} held out for measuring, {} {target}.",
        format_count(response.sampled),
        format_count(response.customers),
        format_count(response.targets),
    )];

    paragraphs.extend(response.groups.iter().map(render_group));
    if response.groups.is_empty() {
        paragraphs.push(format!("No group of {CUSTOMERS_MIN} or more of them stands out at the 1 % level."));
    }
    if !response.left_out.is_empty() {
        let names = response.left_out.join(", ").show();
        paragraphs.push(format!("Left out, because they only restate the purchase: {names}"));
    }
    paragraphs.join("\n\n")
}

fn render_group(group: &DiscoveredGroupAnswer) -> String {
    let size =
        group.size.map_or("unknown".to_owned(), |size| format!("about {} customers", format_count(size)));
    format!(
        "{}\n  size     {size}\n  lift     {:.1} (95 % confidence interval {:.1} to {:.1}), from {} of {} held out\n  segment  {}",
        group.description.show(),
        group.lift,
        group.lift_low,
        group.lift_high,
        format_count(group.targets),
        format_count(group.customers),
        group.rule.show(),
    )
}
