//! What a program that embeds a node supplies while it runs: a banner, a change freeze and a tour.

use super::{Json, PLAYBOOK, RawClient, event, json};
use node::embedding::{Banner, EMBEDDER_HEADER, NoteRow, NoteTable, PageNote, Tour, TourStop};
use node::harness::test_options;
use node::{BackgroundNode, Embedding, Environment, NodeOptions};
use std::path::Path;

const REASON: &str = "the history is still playing";

fn start(dir: &Path, embedding: &Embedding) -> (BackgroundNode, RawClient) {
    let options =
        NodeOptions { data_dir: dir.to_owned(), console_banner: Some("Simulated.".into()), ..test_options() };
    let environment = Environment { embedding: embedding.clone(), ..Environment::system() };
    let node = node::harness::start_node(options, environment).unwrap();
    let client = RawClient(node.address());

    let headers = [("content-type", "application/json"), (EMBEDDER_HEADER, "true")];
    let published = client.send("POST", "/v1/playbooks", &headers, upload(true).to_string().as_bytes());
    assert_eq!(published.status, 200, "{}", published.json());
    (node, client)
}

fn upload(activate: bool) -> Json {
    let text = format!(
        "{PLAYBOOK}channels: {{sms: {{kind: file, path: sms}}, app: {{kind: inbound}}, desk: {{kind: inbound}}}}"
    );
    json!({"files": [{"name": "all.yaml", "text": text}], "activate": activate})
}

#[test]
fn a_freeze_refuses_changes_but_not_customer_calls_or_drafts() {
    let dir = tempfile::tempdir().unwrap();
    let embedding = Embedding::default();
    embedding.freeze(REASON);
    let (node, client) = start(dir.path(), &embedding);

    let edits = json!([{"section": "audiences", "id": "adults", "action": "create", "item": {"id": "adults", "match": "t.age >= 18"}}]);
    let campaign = json!({"run": "spring", "channel": "sms"});
    for (path, body) in [
        ("/v1/events", event("e1", "ann", 100.0)),
        ("/v1/customers/ann/decisions", json!({"channel": "app"})),
        ("/v1/playbooks", upload(false)),
        ("/v1/drafts/adults/edits", json!({"edits": edits})),
        ("/v1/campaigns?dry_run=true", campaign.clone()),
    ] {
        let reply = client.json("POST", path, &body);
        assert!(reply.status < 300, "{path}: {}", reply.json());
    }
    assert_eq!(client.get("/v1/cluster").status, 200);

    let hold = json!({"scope": "all", "reason": "a test"});
    for (method, path, body) in [
        ("POST", "/v1/playbooks", upload(true)),
        ("POST", "/v1/playbooks/edits", json!({"edits": edits, "activate": true})),
        ("POST", "/v1/drafts/adults/publish", json!({})),
        ("POST", "/v1/campaigns", campaign),
        ("POST", "/v1/holds", hold.clone()),
        ("POST", "/v1/access/close", json!({})),
        ("DELETE", "/v1/holds/all", json!({})),
    ] {
        let reply = client.json(method, path, &body);
        let problem = reply.json();
        assert_eq!(
            (reply.status, &problem["code"], &problem["detail"]),
            (409, &json!("read_only"), &json!(REASON)),
            "{path}"
        );
    }
    assert_eq!(client.json("POST", "/v1/holds?dry_run=true", &hold).status, 400);

    embedding.unfreeze();
    assert_eq!(client.json("POST", "/v1/holds", &hold).status, 200);
    node.stop().unwrap();
}

#[test]
fn pages_show_the_current_banner_and_tour_as_text() {
    let dir = tempfile::tempdir().unwrap();
    let embedding = Embedding::default();
    let (node, client) = start(dir.path(), &embedding);
    let page = |path: &str| String::from_utf8(client.get(path).body).unwrap();
    let home = page("/console/home");
    assert!(home.contains(">Simulated.<") && !home.contains("Take the tour"), "{home}");

    embedding.set_banner(Some(Banner { text: "Day <3>.".into(), progress: Some(0.25) }));
    assert!(page("/console/offers").contains(r#"data-load="/console/banner""#));
    let banner = page("/console/banner");
    assert!(banner.starts_with("Simulated. Day &lt;3&gt;.") && banner.contains("0.2500"), "{banner}");

    let stop =
        |title: &str, link: &str| TourStop { title: title.into(), text: "Look.".into(), link: link.into() };
    let row =
        NoteRow { cells: vec!["<Spring>".into(), "-5".into()], link: None, warning: Some("Loses".into()) };
    let table = NoteTable { columns: vec!["Campaign".into(), "True".into()], rows: vec![row] };
    embedding.set_banner(None);
    embedding.set_tour(Tour {
        stops: vec![stop("Data", "/console/offers?q=data#list"), stop("Runs", "/console/campaigns")],
        notes: vec![PageNote {
            path: "/console/campaigns".into(),
            tables: vec![table],
            ..PageNote::default()
        }],
    });

    for (path, expected) in [
        ("/console/home", r#"<a href="/console/campaigns">Runs</a>"#),
        ("/console/offers?q=data", "Tour, 1 of 2: Data."),
        ("/console/campaigns", "Back to Home"),
        ("/console/campaigns", "&lt;Spring&gt;"),
    ] {
        assert!(page(path).contains(expected), "{expected}: {}", page(path));
    }
    let elsewhere = page("/console/offers");
    assert!(
        ["Tour,", "Spring", "/console/banner"].iter().all(|text| !elsewhere.contains(text)),
        "{elsewhere}"
    );
    node.stop().unwrap();
}
