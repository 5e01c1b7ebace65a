//! What a program that embeds a node supplies while it runs: a banner and a tour.

use super::{Json, PLAYBOOK, RawClient, json};
use node::embedding::{Banner, NoteRow, NoteTable, PageNote, Tour, TourStop};
use node::harness::test_options;
use node::{BackgroundNode, Embedding, Environment, NodeOptions};
use std::path::Path;

fn start(dir: &Path, embedding: &Embedding) -> (BackgroundNode, RawClient) {
    let options =
        NodeOptions { data_dir: dir.to_owned(), console_banner: Some("Simulated.".into()), ..test_options() };
    let environment = Environment { embedding: embedding.clone(), ..Environment::system() };
    let node = node::harness::start_node(options, environment).unwrap();
    let client = RawClient(node.address());

    let published = client.json("POST", "/v1/playbooks", &upload());
    assert_eq!(published.status, 200, "{}", published.json());
    (node, client)
}

fn upload() -> Json {
    let text = format!(
        "{PLAYBOOK}channels: {{sms: {{kind: file, path: sms}}, app: {{kind: inbound}}, desk: {{kind: inbound}}}}"
    );
    json!({"files": [{"name": "all.yaml", "text": text}], "activate": true})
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
