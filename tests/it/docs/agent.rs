//! The guide for AI agents runs as written, through FastMCP and the official MCP client (`tests/mcp/agent.py`).

use super::root;
use crate::harness::manual::shell;
use crate::harness::{Home, tools};
use serde_json::json;
use std::fs;
use std::process::Command;

fn stdout_of(command: &mut Command) -> Vec<u8> {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

#[test]
#[ignore = "long"]
fn an_mcp_client_reads_and_drafts_but_cannot_publish_send_or_pause() {
    tests::needs!("pip3");
    let tool = tools::pip_install("mcp");
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    client.grant("ann");
    let guide = fs::read_to_string(root().join("docs/how-to/connect-an-ai-agent.md")).unwrap();
    let block = |language: &str| {
        guide.split_once(&format!("```{language}\n")).unwrap().1.split_once("```").unwrap().0
    };
    let install = format!("pip install {}", fs::read_to_string(tool.join("requirements.txt")).unwrap());
    let commands = block("sh").strip_prefix(&install).expect("the guide installs the tested version");
    stdout_of(shell(home.path(), commands).env("RAPPORT_SERVER", node.server()));
    fs::write(home.path().join("rapport_mcp.py"), block("python")).unwrap();
    let config = block("json").replace("http://127.0.0.1:8080", node.server());
    let printed =
        stdout_of(Command::new("python3").arg(tool.join("agent.py")).arg(config).current_dir(home.path()));

    let offered: Vec<String> = serde_json::from_slice(&printed).unwrap();
    let spec = client.get("/openapi.json").ok();
    let operations = spec["paths"].as_object().unwrap().values().flat_map(|path| path.as_object().unwrap());
    let writes =
        operations.filter(|(method, _)| *method != "get").filter_map(|(_, it)| it["operationId"].as_str());
    let mut writes: Vec<&str> = writes.filter(|id| offered.iter().any(|tool| tool == id)).collect();
    writes.sort_unstable();
    assert_eq!(
        writes.join(" "),
        "beginCount beginReachCount checkPlaybookEdit editDraft previewMessages saveCampaignDraft submitCampaignDraft submitDraft"
    );

    let title = || client.get("/v1/playbooks/active/items/offers/data-s").ok()["item"]["title"].take();
    assert_eq!(json!([title(), client.get("/v1/holds").ok()["holds"]]), json!(["Data S", []]));
    assert_eq!(client.get("/v1/campaigns/spring").status, 404);
    let draft = client.get("/v1/drafts/titles").ok();
    assert!(draft.to_string().contains("ai-agent"), "{draft}");
    let token = format!("Bearer {}", fs::read_to_string(home.path().join("agent.token")).unwrap().trim());
    assert_eq!(
        client.send("POST", "/v1/drafts/titles/publish", &[("authorization", &token)], b"").status,
        403
    );
    client.send("POST", "/v1/drafts/titles/publish", &[], b"").ok();
    assert_eq!(title(), "Data Starter");
}
