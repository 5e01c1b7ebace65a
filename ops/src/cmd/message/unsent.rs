//! `rapport message unsent` and `rapport message retry --all`, which select abandoned messages by the same flags.

use crate::client::{pages, raw_items};
use crate::cmd::flags::{CallArgs, optional_time};
use crate::cmd::segment_scan::run_count;
use crate::error::Failure;
use crate::output::{OutputFormat, Table, format_count, print, print_json};
use clap::Args;
use node_api::job::ScanAnswer;
use node_api::scan::{UnsentMessage, UnsentPage};
use node_api::unsent::{RESENT, RetryBody, UnsentFilter, UnsentQuery};
use playbook::Name;
use serde_json::json;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Maximum messages listed individually in text output.
const SHOWN_MAX: usize = 50;

#[derive(Debug, Args)]
#[group(id = "filter")]
pub struct FilterArgs {
    /// Only messages on this channel
    #[arg(long, value_name = "NAME")]
    channel: Option<String>,
    /// Only messages of this campaign run
    #[arg(long, value_name = "NAME")]
    run: Option<String>,
    /// Only messages of this journey
    #[arg(long, value_name = "ID")]
    journey: Option<String>,
    /// Only messages with these codes, such as expired,failed; a retry takes only expired ones by default
    #[arg(long, value_name = "CODE", value_delimiter = ',')]
    reason: Vec<String>,
    /// Only messages abandoned from this time on
    #[arg(long, value_name = "TIME")]
    from: Option<String>,
    /// Only messages abandoned before this time
    #[arg(long, value_name = "TIME")]
    to: Option<String>,
}

impl FilterArgs {
    fn to_filter(&self) -> Result<UnsentFilter, Failure> {
        Ok(UnsentFilter {
            channel: self.channel.clone(),
            run: self.run.clone(),
            journey: self.journey.clone(),
            reason: (!self.reason.is_empty()).then(|| self.reason.join(",")),
            from: optional_time("--from", self.from.as_deref())?,
            to: optional_time("--to", self.to.as_deref())?,
        })
    }
}

pub fn list(args: &FilterArgs, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let filter = args.to_filter()?;
    let query = |cursor| UnsentQuery { filter: filter.clone(), limit: Some(1_000), cursor };

    let mut summary = UnsentSummary::default();
    let mut raw = Vec::new();
    for page in pages(|cursor| client.query::<UnsentPage>("/v1/unsent", &query(cursor))) {
        let page = page?;
        match format {
            OutputFormat::Json => raw.extend(raw_items!(page.unsent)),
            OutputFormat::Text => summary.add(page.into_inner().unsent),
        }
    }

    match format {
        OutputFormat::Json => print_json(&json!({ "unsent": raw })),
        OutputFormat::Text => print(&summary.render()),
    }
    Ok(())
}

pub fn retry(args: &FilterArgs, dry_run: bool, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let body = RetryBody { filter: args.to_filter()?, dry_run };
    let job = run_count(&client.with_reconnects()?, "/v1/unsent/retries", &body, |job: &ScanAnswer| job)?;

    let resent = format_count(job.outcomes.get(RESENT).copied().unwrap_or(0));
    let total = format_count(job.outcomes.values().sum());
    let result = if dry_run { "would be checked again and sent" } else { "were queued again" };
    let mut lines = vec![format!("{resent} of {total} messages {result}")];
    for (code, count) in job.outcomes.iter().filter(|(code, _)| *code != RESENT) {
        lines.push(format!("{} skipped: {code}", format_count(*count)));
    }
    job.print(format, &lines.join("\n"));
    Ok(())
}

#[derive(Default)]
struct UnsentSummary {
    /// By channel, code, and whether they may have been sent.
    counts: BTreeMap<(Name, Name, bool), u64>,
    latest: Vec<UnsentMessage>,
}

impl UnsentSummary {
    fn add(&mut self, page: Vec<UnsentMessage>) {
        for UnsentMessage { unsent, .. } in &page {
            *self
                .counts
                .entry((unsent.channel.clone(), unsent.code.clone(), unsent.doubtful))
                .or_default() += 1;
        }
        self.latest.extend(page);
        self.latest.sort_by_key(|message| Reverse(message.unsent.at));
        self.latest.truncate(SHOWN_MAX);
    }

    fn render(&self) -> String {
        let total: u64 = self.counts.values().sum();
        if total == 0 {
            return "no unsent messages".to_owned();
        }

        let mut table = Table::new(&["failed at", "customer", "contact", "channel", "why", "attempts>", ""]);
        for UnsentMessage { customer, unsent } in &self.latest {
            let caveat = if unsent.doubtful { "may have been sent; " } else { "" };
            let detail = format!("{caveat}{}", unsent.detail);
            table.push(&[
                &unsent.at,
                customer,
                &unsent.contact_id,
                &unsent.channel,
                &unsent.code,
                &unsent.attempts,
                &detail,
            ]);
        }
        let rest = match total - self.latest.len() as u64 {
            0 => String::new(),
            more => format!("\n... and {} more; --json lists all", format_count(more)),
        };

        let mut counts = Table::new(&["channel", "why", "messages>", ""]);
        for ((channel, code, is_doubtful), count) in &self.counts {
            counts.push(&[
                channel,
                code,
                &format_count(*count),
                &if *is_doubtful { "may have been sent" } else { "" },
            ]);
        }
        format!("{table}{rest}\n\n{counts}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    #[test]
    fn a_long_list_is_cut_and_ends_with_all_counts() {
        let message = |code: &str| -> UnsentMessage {
            fixture(json!({"channel": "sms", "code": code, "doubtful": false}))
        };
        let mut summary = UnsentSummary::default();
        summary.add(vec![message("expired"); 1_000]);
        summary.add(vec![message("failed"), message("expired")]);

        let text = summary.render();
        let end = "952 more; --json lists all\n\nchannel  why      messages\nsms      expired     1,001\nsms      failed          1";
        assert!(text.ends_with(end), "{text}");
    }
}
