//! Requests a campaign's launch check, and formats it as text.

use super::run_text::reasons;
use crate::client::{CallError, Client};
use crate::cmd::segment_scan::search_sample;
use crate::output::{Show, format_count};
use node_api::campaign::CampaignBody;
use node_api::campaign_check::{LaunchCheck, LaunchCheckQuery};
use node_api::url::with_query;

/// Keeps a designed e-mail from filling the terminal.
const TEXT_CHARS_MAX: usize = 500;

/// `draft` is a playbook draft to apply first.
pub fn run(client: &Client, campaign: &CampaignBody, draft: Option<&str>) -> Result<LaunchCheck, CallError> {
    let path = |search_seconds| {
        with_query(
            "/v1/campaign-checks",
            &LaunchCheckQuery { draft: draft.map(str::to_owned), search_seconds },
        )
    };
    Ok(search_sample(client, path, campaign, |check: &LaunchCheck| (check.customers, check.sample))?
        .into_inner())
}

/// The check as a forecast of its own.
pub fn describe(check: &LaunchCheck) -> String {
    let mut lines = vec![format!(
        "launch check of {} customers in the segment: {} would be reached, {} of them later",
        format_count(check.customers),
        format_count(check.recipients),
        format_count(check.deferred)
    )];
    lines.extend(reasons(&check.excluded).map(|summary| format!("  nothing: {summary}")));
    lines.extend(describe_messages(check));
    lines.join("\n")
}

/// The lines for the sample's languages, its example messages, the estimated end and the findings.
pub fn describe_messages(check: &LaunchCheck) -> Vec<String> {
    let mut lines = Vec::new();

    let mut languages = Vec::new();
    for (language, count) in &check.languages {
        languages.push(format!("{} {}", format_count(*count), language.show()));
    }
    if !languages.is_empty() {
        lines.push(format!("  languages in the sample: {}", languages.join("; ")));
    }

    for example in &check.examples {
        let texts =
            ["subject", "title", "text", "body"].into_iter().filter_map(|key| example.content[key].as_str());
        let text = Vec::from_iter(texts.chain(example.content.as_str())).join(" | ");
        let text: String = text.chars().take(TEXT_CHARS_MAX).collect();
        lines.push(format!("  {} to {}: {}", example.channel.show(), example.to.show(), text.show()));
    }

    lines.extend(check.ends_at.map(|at| format!("  the last message leaves at about {}", at.show())));
    for finding in &check.findings {
        lines.push(format!(
            "  {}: {}",
            if finding.blocks { "fault" } else { "warning" },
            finding.text.show()
        ));
    }
    lines
}
