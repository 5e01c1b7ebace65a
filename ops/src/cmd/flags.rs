//! Flags that several commands have: which node to call and how to print, the name of a run, times.

use crate::client::{Client, Credentials, Secret};
use crate::error::Failure;
use crate::output::Shape;
use clap::Args;
use node_api::time::Time;
use node_outbound::authorities::CertificateAuthorities;
use playbook::base::timestamp::Timestamp;
use std::path::Path;

/// Which node a command calls, and how the command prints.
#[derive(Clone, Debug, Args)]
pub struct CallArgs {
    /// URL of the node
    #[arg(long, env = "RAPPORT_SERVER", default_value = "http://127.0.0.1:8080", value_name = "URL", value_parser = server_address)]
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
    /// The node's client, and the shape of what is printed.
    pub fn open(&self) -> (Client, Shape) {
        (Client::with_credentials(&self.server, self.credentials()), Shape::of(self.json))
    }

    fn credentials(&self) -> Credentials {
        let token = self.token_file.clone().or_else(token_of_environment);
        let of_system = || CertificateAuthorities::read(None).unwrap_or_default();
        let is_secured = self.server.starts_with("https://");
        let authorities = self.authority.clone().filter(|_| is_secured);
        let authorities = authorities.or_else(|| is_secured.then(of_system)).unwrap_or_default();
        Credentials { token, authorities }
    }
}

/// On a machine where a node runs, its operator needs no token of his own: the admin's lies there.
fn token_of_environment() -> Option<Secret> {
    let variable = |name: &str| std::env::var(name).ok().filter(|text| !text.trim().is_empty());
    let of_node = || std::fs::read_to_string(variable("RAPPORT_ADMIN_TOKEN_FILE")?).ok();
    variable("RAPPORT_TOKEN")
        .or_else(of_node)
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

fn server_address(text: &str) -> Result<String, String> {
    match ["http://", "https://"].iter().any(|scheme| text.starts_with(scheme)) {
        true => Ok(text.to_owned()),
        false => Err("start the URL with http:// or https://, whichever the node serves".to_owned()),
    }
}

/// What names a run of many calls, such as a campaign.
pub fn run_name(text: &str) -> Result<String, String> {
    let fits = (1..=64).contains(&text.len())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
    match fits {
        true => Ok(text.to_owned()),
        false => Err("give 1 to 64 letters, digits, dots, dashes or underscores".to_owned()),
    }
}

/// A time from the command line.
pub fn parse_time(flag: &str, text: &str) -> Result<Timestamp, Failure> {
    Timestamp::parse(text).ok_or_else(|| {
        Failure::Usage(format!("{flag} {text}: not a time; write it like 2026-03-01T09:00:00Z"))
    })
}

/// The same for a flag that may be left out.
pub fn optional_time(flag: &str, text: Option<&str>) -> Result<Option<Time>, Failure> {
    text.map(|text| parse_time(flag, text).map(Time)).transpose()
}
