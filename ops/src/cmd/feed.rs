//! `rapport feed`: shows feed lag and replays from an offset.

use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{OutputFormat, Table, print, print_json};
use clap::{ArgGroup, Subcommand};
use node_api::enums::variant_name;
use node_api::feed::{FeedAnswer, FeedsAnswer, ReplayBody};
use node_api::url::encode;
use serde::de::IgnoredAny;

/// `rapport feed`.
#[derive(Debug, Subcommand)]
pub enum FeedCommand {
    /// List the playbook's feeds with their offset, lag and last error
    List,
    /// Replay facts from an earlier offset, or resume a stopped feed
    #[command(group = ArgGroup::new("from").required(true).args(["after", "from_start"]))]
    Replay {
        /// The feed's id
        id: String,
        /// Replay the facts after this `position` (offset)
        #[arg(long, value_name = "POSITION")]
        after: Option<String>,
        /// Replay all retained facts
        #[arg(long)]
        from_start: bool,
    },
}

pub fn run(command: &FeedCommand, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    match command {
        FeedCommand::List => {
            let response = client.get::<FeedsAnswer>("/v1/feeds")?;
            response.print(format, &render(&response.feeds));
        }
        FeedCommand::Replay { id, after, from_start: _ } => {
            let path = format!("/v1/feeds/{}/replay", encode(id));
            let response = client.post::<IgnoredAny>(&path, &ReplayBody { after: after.clone() })?;
            match (format, after) {
                (OutputFormat::Json, _) => print_json(&response.json()),
                (OutputFormat::Text, Some(after)) => print(&format!("feed {id} resumes after {after}")),
                (OutputFormat::Text, None) => print(&format!("feed {id} restarts from the beginning")),
            }
        }
    }
    Ok(())
}

fn render(feeds: &[FeedAnswer]) -> String {
    let mut table = Table::new(&["feed", "kind", "node", "lag>", "position", ""]);
    for feed in feeds {
        let state = match (feed.stopped, feed.last_error.as_deref()) {
            (true, Some(error)) => format!("stopped: {error}"),
            (false, Some(error)) => format!("retrying: {error}"),
            (_, None) => String::new(),
        };
        let lag = format!("{:.0} s", feed.behind_seconds);
        table.push(&[&feed.id, &variant_name(feed.kind), &feed.node, &lag, &feed.position, &state]);
    }
    table.or_if_empty("the playbook has no feeds")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;
    use serde_json::json;

    #[test]
    fn stalled_feed_shows_its_error() {
        let feed = |error: Option<&str>, stopped: bool| {
            fixture(json!({"id": "dwh", "behind_seconds": 61.2, "last_error": error, "stopped": stopped}))
        };
        let output = render(&[feed(None, false), feed(Some("409"), false), feed(Some("400"), true)]);
        let lines: Vec<&str> = output.lines().collect();
        assert!(lines[1].contains("61 s") && !lines[1].contains(':'), "{output}");
        assert!(lines[2].contains("retrying: 409") && lines[3].contains("stopped: 400"), "{output}");
        assert_eq!(render(&[]), "the playbook has no feeds");
    }
}
