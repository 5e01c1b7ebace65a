//! `rapport hub`: the addresses that receive notifications of the TM Forum APIs.

use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::Table;
use clap::Subcommand;
use node_api::feed::{HubAnswer, HubsAnswer};
use node_api::url::encode;

/// `rapport hub`.
#[derive(Debug, Subcommand)]
pub enum HubCommand {
    /// List the hubs, each with its address
    List,
    /// Remove a hub, so that it receives no more notifications
    Remove {
        /// The hub's id
        id: String,
    },
}

pub fn run(command: &HubCommand, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    match command {
        HubCommand::List => {
            let response = client.get::<HubsAnswer>("/v1/hubs")?;
            response.print(format, &render(&response.hubs));
        }
        HubCommand::Remove { id } => {
            let response = client.delete::<HubAnswer>(&format!("/v1/hubs/{}", encode(id)))?;
            response.print(format, &format!("removed hub {id}"));
        }
    }
    Ok(())
}

fn render(hubs: &[HubAnswer]) -> String {
    let mut table = Table::new(&["hub", "api", "callback", "since", ""]);
    for hub in hubs {
        let state = if hub.allowed { "" } else { "paused: not in allowed_hosts, or no endpoint in staging" }
            .to_owned();
        table.push(&[&hub.id, &hub.api, &hub.callback, &hub.since, &state]);
    }
    table.or_if_empty("there are no hubs")
}
