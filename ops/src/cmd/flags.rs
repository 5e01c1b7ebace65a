//! Flags shared by several commands: the connection, the output format, run names and times.

use crate::client::{Client, Credentials, Secret};
use crate::error::Failure;
use crate::output::OutputFormat;
use clap::Args;
use node_api::time::Time;
use node_outbound::authorities::CertificateAuthorities;
use playbook::base::timestamp::Timestamp;
use std::path::Path;

/// Connection and output flags.
#[derive(Clone, Debug, Args)]
pub struct CallArgs {
    /// URL of the node
    #[arg(long, env = "RAPPORT_SERVER", default_value = "http://127.0.0.1:8080", value_name = "URL", value_parser = parse_server_url)]
    pub server: String,
    /// File that contains the API token [default: the variable `RAPPORT_TOKEN`]
    #[arg(long, value_name = "FILE", value_parser = read_token)]
    pub token_file: Option<Secret>,
    /// PEM file with the CA certificates for an https node [default: the system's]
    #[arg(long, env = "RAPPORT_AUTHORITY", value_name = "FILE", value_parser = read_authorities)]
    pub authority: Option<CertificateAuthorities>,
    /// Print one JSON document instead of tables
    #[arg(long)]
    pub json: bool,
}

impl CallArgs {
    /// Returns a client for the node, and the output format.
    pub fn client_and_format(&self) -> (Client, OutputFormat) {
        (self.client(), OutputFormat::from_json_flag(self.json))
    }

    pub fn client(&self) -> Client {
        let token = self.token_file.clone().or_else(token_from_env);
        let system_authorities = || CertificateAuthorities::read(None).unwrap_or_default();
        let is_https = self.server.starts_with("https://");
        let authorities = self.authority.clone().filter(|_| is_https);
        let authorities = authorities.or_else(|| is_https.then(system_authorities)).unwrap_or_default();
        Client::with_credentials(&self.server, Credentials { token, authorities })
    }
}

/// Reads `RAPPORT_TOKEN`, or else the local node's admin token file, so that operators on its machine need no token of their own.
fn token_from_env() -> Option<Secret> {
    let variable = |name: &str| std::env::var(name).ok().filter(|text| !text.trim().is_empty());
    let admin_token = || std::fs::read_to_string(variable("RAPPORT_ADMIN_TOKEN_FILE")?).ok();
    variable("RAPPORT_TOKEN")
        .or_else(admin_token)
        .map(|text| Secret::new(&text))
        .filter(|token| !token.is_empty())
}

fn read_token(file: &str) -> Result<Secret, String> {
    let text = crate::text_file::read_text(Path::new(file)).map_err(|error| error.to_string())?;
    let token = Secret::new(&text);
    if token.is_empty() { Err("the file is empty".to_owned()) } else { Ok(token) }
}

fn read_authorities(file: &str) -> Result<CertificateAuthorities, String> {
    CertificateAuthorities::read(Some(Path::new(file)))
}

fn parse_server_url(text: &str) -> Result<String, String> {
    if ["http://", "https://"].iter().any(|scheme| text.starts_with(scheme)) {
        Ok(text.to_owned())
    } else {
        Err("start the URL with http:// or https://, whichever the node serves".to_owned())
    }
}

/// Validates the name of a campaign run or an export.
pub fn run_name(text: &str) -> Result<String, String> {
    let is_valid = (1..=64).contains(&text.len())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
    if is_valid {
        Ok(text.to_owned())
    } else {
        Err("give 1 to 64 letters, digits, dots, dashes or underscores".to_owned())
    }
}

/// Parses the value of a time flag.
pub fn parse_time(flag: &str, text: &str) -> Result<Timestamp, Failure> {
    Timestamp::parse(text).ok_or_else(|| {
        Failure::Usage(format!("{flag} {text}: not a time; write it like 2026-03-01T09:00:00Z"))
    })
}

/// Like [`parse_time`], for an optional flag.
pub fn optional_time(flag: &str, text: Option<&str>) -> Result<Option<Time>, Failure> {
    text.map(|text| parse_time(flag, text).map(Time)).transpose()
}
