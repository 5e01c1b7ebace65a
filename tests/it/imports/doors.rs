//! A bad file gets the same verdict, and leaves the same customers, through the command, the API, a folder and the console.

use super::ways::Site;
use super::{import, write_file};
use crate::harness::until;
use serde_json::{Value as Json, json};
use std::fs;
use std::io::Write;
use std::net::TcpStream;

const PLAYBOOK: &str = "
tags: [{id: bill, type: number}, {id: minutes, type: number}]
offers: [{id: tv, value: {clv: 1}}]
channels: {sms: {kind: file, path: sms.ndjson}}
sources:
  - {id: tags, kind: folder, path: incoming, pattern: 'tags-*', settle: 1s, rows: tags}
  - {id: consents, kind: folder, path: incoming, pattern: 'consents-*', settle: 1s, rows: consents}
";
const CUSTOMERS: u64 = 60;

#[derive(Clone, Copy, Debug)]
enum Door {
    Command,
    Api,
    Folder,
    Console,
}

struct BadFile {
    kind: &'static str,
    header: &'static str,
    /// The rows of one customer, without the id.
    rows: fn(u64) -> Vec<String>,
    /// A part of the refusal; `None` if the file is applied.
    refusal: Option<&'static str>,
    /// Whether its customers get marketing afterwards, and after a stopped file is discarded.
    get_marketing: [bool; 2],
}

fn bill(number: u64) -> u64 {
    10 + number
}

fn minutes(number: u64) -> u64 {
    500 + 7 * number
}

const TAGS: BadFile = BadFile {
    kind: "tags",
    header: "customer,bill,minutes",
    rows: |number| vec![format!("{},{}", bill(number), minutes(number))],
    refusal: None,
    get_marketing: [true, true],
};
const CONSENTS: BadFile = BadFile {
    kind: "consents",
    header: "customer,state",
    rows: |_| vec!["granted".into()],
    refusal: None,
    get_marketing: [true, true],
};

/// The last one changes the customers.
const FILES: [BadFile; 6] = [
    BadFile { rows: |number| vec![format!(",{}", minutes(number))], refusal: Some("it is empty"), ..TAGS },
    BadFile {
        rows: |number| vec![format!("{},{}", 100 * bill(number), minutes(number))],
        refusal: Some("100 times larger"),
        ..TAGS
    },
    BadFile {
        rows: |number| vec![format!("{},{}", minutes(number), bill(number))],
        refusal: Some("swapped"),
        ..TAGS
    },
    BadFile {
        rows: |number| vec![if number % 10 == 9 { "granted" } else { "withdrawn" }.into()],
        refusal: Some("would be opted out"),
        get_marketing: [false, true],
        ..CONSENTS
    },
    BadFile {
        header: "customer,basis",
        rows: |_| vec!["consent".into()],
        refusal: Some("no column"),
        get_marketing: [false, true],
        ..CONSENTS
    },
    BadFile {
        rows: |number| match number {
            0 => vec!["granted".into(), "withdrawn".into()],
            1 => vec!["withdrawn".into(), "granted".into()],
            _ => vec!["granted".into()],
        },
        get_marketing: [false, false],
        ..CONSENTS
    },
];

impl BadFile {
    fn text(&self) -> String {
        let rows = (0..CUSTOMERS)
            .flat_map(|number| (self.rows)(number).into_iter().map(move |row| format!("c{number},{row}\n")));
        format!("{}\n{}", self.header, String::from_iter(rows))
    }
}

fn stopped(site: &Site) -> Vec<Json> {
    site.node.client().get("/v1/imports").ok()["stopped"].as_array().unwrap().clone()
}

/// Returns the refusal.
fn send(site: &Site, door: Door, file: &BadFile, number: usize) -> Option<String> {
    let name = format!("{}-{number}.csv", file.kind);
    match door {
        Door::Command => {
            let output = import(
                &site.node,
                &[file.kind, &write_file(site.home.path(), &name, file.text().as_bytes())],
            );
            (output.exit_code != 0).then_some(output.stderr)
        }
        Door::Api => {
            let reply = site.post(file.kind, file.text().as_bytes());
            (reply.status == 409 && reply.json()["code"] == "import_stopped").then(|| reply.to_string())
        }
        Door::Folder => {
            let applied_before = site.applied_files();
            write_file(&site.home.path().join("data/incoming"), &name, file.text().as_bytes());
            until("the folder has judged the file", || {
                let refusal = stopped(site).first().map(|file| file["reason"].to_string());
                (refusal.is_some() || site.applied_files() > applied_before).then_some(refusal)
            })
        }
        Door::Console => {
            let page =
                site.submit(file.kind, &Vec::from_iter(file.header.split(',')), file.text().as_bytes());
            page.contains("Nothing was imported").then_some(page)
        }
    }
}

fn check(door: Door) {
    let site = Site::start(PLAYBOOK);
    let client = site.node.client();
    fs::create_dir(site.home.path().join("data/incoming")).unwrap();
    for file in [TAGS, CONSENTS] {
        site.post(file.kind, file.text().as_bytes()).ok();
    }
    let get_marketing = || {
        ["c0", "c1"].map(|customer| {
            client.decide(customer, &json!({"channel": "sms", "direction": "outbound", "look": true})).ok()["items"] != json!([])
        })
    };

    for (number, file) in FILES.iter().enumerate() {
        let refusal = send(&site, door, file, number);
        match (&refusal, file.refusal) {
            (Some(refusal), Some(cause)) if refusal.contains(cause) => {}
            (None, None) => {}
            _ => panic!("file {number}: {refusal:?}"),
        }
        assert_eq!(client.value("c5", "bill").as_f64(), Some(15.0), "file {number}");
        until(&format!("file {number} has its effect"), || {
            (get_marketing() == [file.get_marketing[0]; 2]).then_some(())
        });

        assert_eq!(stopped(&site).len(), usize::from(refusal.is_some()), "file {number}");
        for listed in stopped(&site) {
            import(&site.node, &["discard", listed["id"].as_str().unwrap()]).assert_success();
        }
        until(&format!("file {number} is settled"), || {
            (stopped(&site).is_empty() && get_marketing() == [file.get_marketing[1]; 2]).then_some(())
        });
    }
}

#[test]
fn the_command_stops_bad_files() {
    check(Door::Command);
}

#[test]
fn the_api_stops_bad_files() {
    check(Door::Api);
}

#[test]
fn a_folder_stops_bad_files() {
    check(Door::Folder);
}

#[test]
fn the_console_stops_bad_files() {
    check(Door::Console);
}

#[test]
fn a_stopped_file_is_applied_once_it_is_forced_or_released() {
    let site = Site::start(PLAYBOOK);
    let client = site.node.client();
    fs::create_dir(site.home.path().join("data/incoming")).unwrap();
    assert_eq!(send(&site, Door::Folder, &TAGS, 9), None);

    assert!(send(&site, Door::Folder, &FILES[1], 0).is_some());
    assert!(client.get("/v1/attention").to_string().contains("tags-0.csv"));
    import(&site.node, &["release", stopped(&site)[0]["id"].as_str().unwrap()]).assert_success();
    until("the file is applied", || stopped(&site).is_empty().then_some(()));
    assert_eq!(client.value("c5", "bill").as_f64(), Some(1_500.0));

    assert!(send(&site, Door::Api, &TAGS, 0).is_some());
    site.post("tags?force=true", TAGS.text().as_bytes()).ok();
    assert_eq!((client.value("c5", "bill").as_f64(), stopped(&site)), (Some(15.0), Vec::new()));
}

#[test]
fn the_rows_of_a_client_that_has_gone_are_dropped() {
    const ROWS: u64 = 30_000;
    let site = Site::start(PLAYBOOK);
    let client = site.node.client();
    let table = |prefix| {
        format!(
            "customer,bill
{}",
            String::from_iter((0..ROWS).map(|number| format!(
                "{prefix}{number},1
"
            )))
        )
    };
    let bill =
        |customer: &str| client.get(&format!("/v1/customers/{customer}")).json()["tags"].get("bill").cloned();
    let head = format!(
        "POST /v1/imports/tags HTTP/1.1
host: localhost
content-length: {}",
        table("c").len()
    );

    let mut connection = TcpStream::connect(client.address()).unwrap();
    connection
        .write_all(
            format!(
                "{head}

{}",
                table("c")
            )
            .as_bytes(),
        )
        .unwrap();
    until("the first row", || bill("c0"));
    drop(connection);

    // An import that began earlier would end before this one.
    site.post("tags", table("d").as_bytes()).ok();
    assert_eq!(["c", "d"].map(|prefix| bill(&format!("{prefix}{}", ROWS - 1)).is_some()), [false, true]);
}
