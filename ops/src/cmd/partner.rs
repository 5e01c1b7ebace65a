//! `rapport partner`: submits and reviews partners' offer proposals.

use crate::client::raw_items;
use crate::cmd::flags::CallArgs;
use crate::error::{Failure, file_failure};
use crate::output::{OutputFormat, Show, Table, format_count, print, print_json, print_status, show_or};
use crate::text_file::read_text;
use clap::Subcommand;
use node_api::enums::variant_name;
use node_api::playbook::{MistakeAnswer, PlaybookFile};
use node_api::proposal::{
    AudienceAnswer, AudienceQuery, ProposalAnswer, ProposalBody, ProposalsAnswer, RefusalBody,
};
use node_api::url::encode;
use serde::de::IgnoredAny;
use std::fs;
use std::path::{Path, PathBuf};

/// `rapport partner`.
#[derive(Debug, Subcommand)]
pub enum PartnerCommand {
    /// Propose a partner's complete set of offers, replacing its active ones
    Propose {
        /// The partner's name, as in `owner: partner:NAME`
        partner: String,
        /// Files with the section `offers`
        #[arg(required = true, value_name = "FILE")]
        files: Vec<PathBuf>,
    },
    /// List partners' proposals and their status
    Proposals,
    /// Print a proposal, or write its files beside those of the playbook
    Show {
        /// The partner
        partner: String,
        /// Write the files into this directory
        #[arg(long, value_name = "DIR", conflicts_with = "json")]
        out: Option<PathBuf>,
    },
    /// Decline a partner's proposal and give the reason
    Refuse {
        /// The partner
        partner: String,
        /// The reason, shown to the partner
        #[arg(long)]
        reason: String,
    },
    /// Count the customers who match a rule over tags that the partner may read
    Audience {
        /// The partner
        partner: String,
        /// The rule, such as `t.age >= 18`
        #[arg(value_name = "RULE")]
        rule: String,
    },
}

pub fn run(command: &PartnerCommand, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let path = |partner: &str, suffix: &str| format!("/v1/proposals/{}{suffix}", encode(partner));
    match command {
        PartnerCommand::Propose { partner, files } => {
            let read = |file: &PathBuf| {
                let text = read_text(file)?;
                Ok(PlaybookFile { name: file.display().to_string(), text })
            };
            let files = files.iter().map(read).collect::<Result<Vec<_>, Failure>>()?;
            let proposal = client.put::<ProposalAnswer>(&path(partner, ""), &ProposalBody { files })?;
            for MistakeAnswer { file, line, what: message, fix, .. } in &proposal.warnings {
                print_status(&format_args!("{file}:{line}: {}; {}", message.show(), fix.show()));
            }
            proposal.print(
                format,
                &format!("{} offers are proposed; a publisher will review them", proposal.offers.len()),
            );
        }
        PartnerCommand::Proposals => {
            let response = client.get::<ProposalsAnswer>("/v1/proposals")?;
            response.print(format, &table(&response.proposals));
        }
        PartnerCommand::Show { partner, out } => {
            let response = client.get::<ProposalsAnswer>("/v1/proposals")?;
            let found = response
                .proposals
                .iter()
                .zip(raw_items!(response.proposals))
                .find(|(proposal, _)| *proposal.partner == **partner);
            let (proposal, raw) =
                found.ok_or_else(|| Failure::Failed(format!("{partner} has no proposal")))?;
            let texts: Vec<&str> = proposal.files.iter().map(|file| &*file.text).collect();
            match (out, format) {
                (Some(dir), _) => write_files(dir, partner, &texts)?,
                (None, OutputFormat::Json) => print_json(&raw),
                (None, OutputFormat::Text) => print(&texts.join("\n")),
            }
        }
        PartnerCommand::Refuse { partner, reason } => {
            let body = RefusalBody { reason: reason.as_str().into() };
            let refused = client.post::<IgnoredAny>(&path(partner, "/refusal"), &body)?;
            refused.print(
                format,
                &format!("the proposal of {partner} is declined; the partner can see the reason"),
            );
        }
        PartnerCommand::Audience { partner, rule } => {
            let response = client.query::<AudienceAnswer>(
                &path(partner, "/audience"),
                &AudienceQuery { matches: rule.clone() },
            )?;
            response.print(format, &describe_audience(&response));
        }
    }
    Ok(())
}

/// Generates the file names, because the partner's own could collide with other files.
fn write_files(dir: &Path, partner: &str, texts: &[&str]) -> Result<(), Failure> {
    let name: String = partner.chars().map(|ch| if ch.is_alphanumeric() { ch } else { '-' }).collect();
    for (ix, text) in texts.iter().enumerate() {
        let file = dir.join(format!("partner-{name}-{}.yaml", ix + 1));
        fs::write(&file, text).map_err(|error| file_failure("write", &file, &error))?;
        print_status(&format_args!("wrote {}", file.display()));
    }
    Ok(())
}

fn table(proposals: &[ProposalAnswer]) -> String {
    let mut table = Table::new(&["partner", "proposed", "offers>", "state", ""]);
    for proposal in proposals {
        let state = variant_name(proposal.state).replace('_', " ");
        table.push(&[
            &proposal.partner,
            &proposal.at,
            &proposal.offers.len(),
            &state,
            &show_or(&proposal.reason, ""),
        ]);
    }
    table.or_if_empty("there are no proposals")
}

fn describe_audience(response: &AudienceAnswer) -> String {
    let sampled_share = response.looked_at;
    let basis = if sampled_share < 1.0 {
        format!(", by {:.0} % of all customers", sampled_share * 100.0)
    } else {
        String::new()
    };
    match response.customers {
        None => {
            format!(
                "fewer than {} customers{basis}: the exact count is withheld",
                format_count(response.smallest)
            )
        }
        Some(customers) => format!("about {} customers{basis}", format_count(customers)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;
    use serde_json::{Value, json};

    #[test]
    fn an_audience_is_described_in_words() {
        let describe = |customers: Value, sampled_share: f64| {
            describe_audience(&fixture(
                json!({"customers": customers, "smallest": 500, "looked_at": sampled_share}),
            ))
        };
        assert_eq!(describe(json!(12_000), 0.25), "about 12,000 customers, by 25 % of all customers");
        assert_eq!(describe(Value::Null, 1.0), "fewer than 500 customers: the exact count is withheld");
    }
}
