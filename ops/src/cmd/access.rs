//! `rapport access`: manages tokens and enables authentication.

use crate::client::TypedResponse;
use crate::cmd::flags::{CallArgs, optional_time};
use crate::error::Failure;
use crate::output::{OutputFormat, Show, Table, print_status};
use clap::{Args, Subcommand};
use node_api::access::{MadeTokenAnswer, TokenAnswer, TokenBody, TokensAnswer};
use node_api::url::encode;
use playbook::Name;
use playbook::base::timestamp::Timestamp;

/// `rapport access`.
#[derive(Debug, Subcommand)]
pub enum AccessCommand {
    /// Create, list, rotate and revoke tokens
    #[command(subcommand)]
    Token(TokenCommand),
}

/// `rapport access token`.
#[derive(Debug, Subcommand)]
pub enum TokenCommand {
    /// Create a token; its secret is shown only once
    Create(Box<CreateArgs>),
    /// List tokens with their owner, role and last use
    List,
    /// Replace a token with a new one; the old one stays valid for a day
    Rotate {
        /// The id of the old token
        id: String,
    },
    /// Revoke a token on every node within seconds
    Revoke {
        /// The token's id
        id: String,
    },
}

/// `rapport access token create`.
#[derive(Debug, Args)]
pub struct CreateArgs {
    /// Name of the program or person that owns the token
    #[arg(long)]
    name: Name,
    /// web, ingest, channel, gateway, billing, agent, marketer, publisher, operator, reader, partner:NAME or admin
    #[arg(long)]
    role: Name,
    /// Restrict the token to these channels, separated by commas [default: all]
    #[arg(long, value_delimiter = ',', value_name = "NAMES")]
    channels: Option<Vec<Name>>,
    /// For the role channel: event types that it may also send, separated by commas
    #[arg(long, value_delimiter = ',', value_name = "TYPES")]
    events: Option<Vec<Name>>,
    /// The owner's team; grants access to that team's private tags
    #[arg(long)]
    team: Option<Name>,
    /// Rate limit in requests per second, per node
    #[arg(long, value_name = "CALLS")]
    rate: Option<u32>,
    /// Expiry time [default: valid until revoked]
    #[arg(long, value_name = "TIME")]
    expires_at: Option<String>,
}

/// Runs an `access` subcommand.
pub fn run(command: &AccessCommand, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    match command {
        AccessCommand::Token(TokenCommand::Create(args)) => {
            let body = TokenBody {
                name: args.name.clone(),
                role: args.role.clone(),
                channels: args.channels.clone(),
                events: args.events.clone(),
                team: args.team.clone(),
                rate: args.rate.map(i64::from),
                expires_at: optional_time("--expires-at", args.expires_at.as_deref())?,
            };
            print_created_token(&client.without_retries().post("/v1/access/tokens", &body)?, format);
        }
        AccessCommand::Token(TokenCommand::Rotate { id }) => {
            print_created_token(
                &client.without_retries().post_empty(&format!("{}/rotate", token_path(id)))?,
                format,
            );
            print_status(&format_args!(
                "{id} stays valid for a day; `rapport access token revoke {id}` revokes it sooner"
            ));
        }
        AccessCommand::Token(TokenCommand::List) => {
            let response = client.get::<TokensAnswer>("/v1/access/tokens")?;
            response.print(format, &render(&response.tokens, crate::clock::now()));
        }
        AccessCommand::Token(TokenCommand::Revoke { id }) => {
            let token = client.delete::<TokenAnswer>(&token_path(id))?;
            token.print(
                format,
                &format!("revoked {id} of {}; every node rejects it within seconds", token.name),
            );
        }
    }
    Ok(())
}

fn token_path(id: &str) -> String {
    format!("/v1/access/tokens/{}", encode(id))
}

/// Prints only the token to stdout, so that `rapport access token create .. > file` writes a token file.
fn print_created_token(created: &TypedResponse<MadeTokenAnswer>, format: OutputFormat) {
    if format == OutputFormat::Text {
        print_status(&format_args!("created {}; this is the only time that its secret is shown", created.id));
        if let Some(secret) = &created.site_secret {
            print_status(&format_args!(
                "site secret, for signing user ids on your server, never in a page: {secret}"
            ));
        }
    }
    created.print(format, &created.token);
}

fn render(tokens: &[TokenAnswer], now: Timestamp) -> String {
    let mut table = Table::new(&["id", "name", "role", "for", "rate>", "expires", "last used here"]);
    for token in tokens {
        let expiry = match (token.revoked_at, token.expires_at) {
            (Some(at), _) => format!("revoked {}", at.show()),
            (None, Some(at)) if at.0 <= now => format!("expired {}", at.show()),
            (None, at) => at.show(),
        };
        let restrictions: Vec<&str> = token
            .channels
            .iter()
            .chain(&token.events)
            .flatten()
            .chain(&token.team)
            .map(|name| &**name)
            .collect();
        table.push(&[
            &token.id,
            &token.name,
            &token.role,
            &restrictions.join(", "),
            &token.rate,
            &expiry,
            &token.used_at,
        ]);
    }
    table.or_if_empty("there are no tokens; `rapport access token create` creates one")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;
    use serde_json::json;

    #[test]
    fn token_list_marks_expired_and_revoked_tokens() {
        let token = |id: &str, expires_at: Option<&str>, revoked_at: Option<&str>| {
            fixture(json!({"id": id, "name": "crm", "expires_at": expires_at, "revoked_at": revoked_at}))
        };
        let past = "2026-01-01T00:00:00Z";
        let future = "2027-01-01T00:00:00Z";
        let now = Timestamp::parse("2026-06-01T00:00:00Z").expect("a time");
        let tokens = [
            token("t-1", None, None),
            token("t-2", Some(past), None),
            token("t-3", Some(future), Some(past)),
        ];
        let table = render(&tokens, now);
        let lines: Vec<&str> = table.lines().collect();
        assert!(
            !lines[1].contains("expired") && lines[2].contains("expired") && lines[3].contains("revoked"),
            "{table}"
        );
        assert!(render(&[], now).contains("token create"));
    }
}
