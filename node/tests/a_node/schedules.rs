//! Scheduled activations.

use super::{PLAYBOOK, json, start};
use tests::harness::wait_until;

#[test]
fn scheduled_playbook_is_activated_unless_cancelled() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start(dir.path(), |_| {});
    let upload = |text: &str, at: &str| json!({"files": [{"name": "all.yaml", "text": text}], "activate": true, "at": at});
    let wrong = client.json("POST", "/v1/playbooks", &upload(PLAYBOOK, "at midnight"));
    assert_eq!((wrong.status, wrong.json()["code"].as_str()), (400, Some("bad_request")));
    let far = client.json("POST", "/v1/playbooks", &upload(PLAYBOOK, "2999-01-01T00:00")).json();
    assert_eq!((far["stored"].as_bool(), far["active"].as_bool()), (Some(true), Some(false)), "{far}");
    let listed = || client.get("/v1/playbooks/scheduled").json()["scheduled"].clone();
    assert_eq!(listed()[0]["id"], far["id"]);
    assert_eq!(client.get("/readyz").status, 503, "it is not in force yet");

    let id = far["id"].as_str().unwrap();
    let soon = node_runtime::clock::wall()().plus_ms(1_500);
    let path = format!("/v1/playbooks/{id}/activate?at={soon}");
    assert_eq!(client.json("POST", &path, &json!({})).json()["active"], false);
    assert_eq!((listed().as_array().unwrap().len(), &listed()[0]["at"]), (1, &json!(soon.to_string())));
    wait_until("the playbook to be in force", || client.get("/readyz").status == 200);
    wait_until("the list to be empty", || listed() == json!([]));

    let other = PLAYBOOK.replace("age", "years");
    let second = client.json("POST", "/v1/playbooks", &upload(&other, "2999-01-01T00:00")).json();
    let path = format!("/v1/playbooks/scheduled/{}", second["id"].as_str().unwrap());
    assert_eq!(client.send("DELETE", &path, &[], b"").json()["scheduled"], json!([]));
    assert_eq!(client.send("DELETE", &path, &[], b"").json()["code"], "not_scheduled");
    node.stop().unwrap();
}
