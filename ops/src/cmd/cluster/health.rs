//! `rapport cluster check` and `rapport cluster bundle`, which ask all members through one node.

use crate::client::{Client, TypedResponse};
use crate::cmd::flags::CallArgs;
use crate::error::{Failure, file_failure};
use crate::output::{OutputFormat, Show, Table, print, print_json};
use node_api::health::{ClusterHealthAnswer, HealthFinding, SupportBundle};
use serde::de::DeserializeOwned;
use serde_json::json;
use std::path::Path;

pub fn check(call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let health = ask_all::<ClusterHealthAnswer>(client, "/v1/cluster/health")?;
    health.print(format, &render(&health, &call.server));
    if health.healthy { Ok(()) } else { Err(Failure::AlreadyPrinted) }
}

/// Succeeds without some members too: a bundle is needed most when they have failed.
pub fn write_bundle(file: &Path, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    // The metrics of 200 members can exceed the usual limit.
    let bundle = ask_all::<SupportBundle>(client.for_playbooks(), "/v1/cluster/bundle")?;
    std::fs::write(file, format!("{:#}\n", bundle.json()))
        .map_err(|error| file_failure("write", file, &error))?;

    let path = file.display().to_string();
    let members = Vec::from_iter(bundle.members.iter().map(|member| member.node.as_str()));
    if format == OutputFormat::Json {
        print_json(&json!({"file": path, "members": members, "missing": bundle.missing}));
        return Ok(());
    }

    print(&format_args!("wrote {path}, with the reports of {}", members.join(", ").show()));
    for member in &bundle.missing {
        print(&format_args!("{} is missing: {}", member.node.show(), member.reason.show()));
    }
    Ok(())
}

/// Makes one attempt: a node that is still starting says so, which is a result too.
fn ask_all<T: DeserializeOwned>(client: Client, path: &str) -> Result<TypedResponse<T>, Failure> {
    Ok(client.without_retries().get(path)?)
}

fn render(health: &ClusterHealthAnswer, server: &str) -> String {
    let mut table = Table::new(&["node", "release", "ready", "shards>", "playbook"]);
    for member in &health.members {
        table.push(&[&member.node, &member.release, &member.ready, &member.owned_shards, &member.playbook]);
    }

    let mut paragraphs = vec![format!("checked through {} at {server}", health.node), table.to_string()];
    paragraphs.extend(health.problems.iter().map(|problem| describe("PROBLEM", problem)));
    paragraphs.extend(health.warnings.iter().map(|warning| describe("warning", warning)));
    paragraphs.push(match health.problems.len() {
        0 => "no problems".to_owned(),
        1 => "1 problem".to_owned(),
        count => format!("{count} problems"),
    });
    paragraphs.join("\n\n")
}

fn describe(severity: &str, finding: &HealthFinding) -> String {
    let subject = if finding.nodes.is_empty() { "the cluster".to_owned() } else { finding.nodes.join(", ") };
    format!("{severity} {}: {}\n  {}", finding.kind.show(), subject.show(), finding.detail.show())
}
