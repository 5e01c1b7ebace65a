//! Files of events through the command: history is regrouped, and an interrupted import resumes.

use crate::harness::binary::command;
use crate::harness::{Home, Node, event, rapport};
use serde_json::{Value as Json, json};
use std::fs;
use std::io::{self, Read};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::thread;
use tests::harness::wait_until;

/// Writes the events into three files, in their order.
fn write_files(dir: &Path, events: &[Json]) -> Vec<String> {
    let write = |(number, events): (usize, &[Json])| {
        let path = dir.join(format!("day-{number}.ndjson"));
        fs::write(&path, String::from_iter(events.iter().map(|event| format!("{event}\n")))).unwrap();
        path.to_str().unwrap().to_owned()
    };
    events.chunks(events.len().div_ceil(3)).enumerate().map(write).collect()
}

fn arguments<'a>(files: &'a [String], flag: &'a str, server: &'a str) -> Vec<&'a str> {
    let flags = ["import", "events", flag, "--json", "--server", server];
    flags.into_iter().chain(files.iter().map(String::as_str)).collect()
}

#[test]
fn history_shares_turns_and_keeps_the_order_of_each_customer() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    client
        .lines(
            "/v1/imports/aliases",
            "{\"customer\":\"ann\",\"alias\":\"0171\"}\n{\"customer\":\"bob\",\"alias\":\"0172\"}",
        )
        .ok();

    let mut events = Vec::new();
    for step in 0..12 {
        let anns_id = if step % 3 == 2 { "0171" } else { "ann" };
        let subjects =
            (0..600).map(|number| format!("c{number}")).chain([anns_id, "0172"].map(str::to_owned));
        events.extend(subjects.map(|subject| event(&format!("e{step}"), &subject, step)));
        if step == 7 {
            events.push(json!({
                "specversion": "1.0", "id": "recycled", "source": "crm", "subject": "0172", "type": "rapport.alias.retired",
                "time": client.view("bob")["links"][0]["since"],
            }));
        }
    }
    events.push(json!({"subject": "c1"}));
    let files = write_files(home.path(), &events);

    let output = rapport(&arguments(&files, "--history", node.server())).assert_success();
    assert_eq!([&output.json()["accepted"], &output.json()["rejected"]], [12 * 602 + 1, 1]);
    assert!(output.stderr.contains("line 2408: ") && output.stderr.contains("day-2.ndjson: "), "{output:?}");

    for (customer, count, last) in [("c7", 12, 11), ("ann", 12, 11), ("bob", 8, 7), ("0172", 4, 11)] {
        assert_eq!(["heard", "step"].map(|tag| client.value(customer, tag)), [count, last], "{customer}");
    }
    let revision: u32 = client.get("/v1/customers/c7").header("x-rapport-revision").parse().unwrap();
    assert!(revision <= 2, "{revision} saves");
}

#[test]
fn an_interrupted_import_resumes_without_repeating_an_event() {
    const COUNT: i64 = 10_000;
    for flag in ["--history", "--history=false"] {
        let home = Home::new();
        let node = home.start();
        let subject = |step| if step % 100 == 99 { format!("c{step}") } else { "busy".to_owned() };
        let events = Vec::from_iter((0..COUNT).map(|step| event(&format!("e{step}"), &subject(step), step)));
        let files = write_files(home.path(), &events);

        let spill_dir = tempfile::tempdir().unwrap();
        let (proxy, budget) = stalling_proxy(&node, events[0].to_string().len() * 8_000);
        let mut import = command();
        import.args(arguments(&files, flag, &proxy)).env("TMPDIR", spill_dir.path());
        let mut import = import.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        wait_until("the import stalls", || budget.load(SeqCst) == 0);
        import.kill().unwrap();
        import.wait().unwrap();

        let applied = node.client().value("busy", "heard").as_i64().unwrap();
        assert!((5_000..9_000).contains(&applied), "{flag}: {applied}");
        assert_eq!(fs::read_dir(spill_dir.path()).unwrap().count(), 0);

        let resumed = rapport(&arguments(&files, flag, node.server())).assert_success();
        assert!(resumed.stderr.contains("resuming"), "{resumed:?}");
        let state = ["heard", "step"].map(|tag| node.client().value("busy", tag));
        assert_eq!(state, [COUNT - 100, COUNT - 2], "{flag}");
        assert!(
            [99, COUNT - 1].iter().all(|step| node.client().value(&subject(*step), "heard") == 1),
            "{flag}"
        );

        let repeated = rapport(&arguments(&files, flag, node.server()));
        assert!(repeated.exit_code == 1 && repeated.stderr.contains("count twice"), "{repeated:?}");
    }
}

/// Forwards so many bytes to the node, and drops the rest. Returns its address, and how many are left.
fn stalling_proxy(node: &Node, bytes: usize) -> (String, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let proxy = format!("http://{}", listener.local_addr().unwrap());
    let address = node.client().address().to_owned();
    let budget = Arc::new(AtomicUsize::new(bytes));

    let left = Arc::clone(&budget);
    thread::spawn(move || {
        for mut client in listener.incoming().map_while(Result::ok) {
            let mut server = TcpStream::connect(&address).unwrap();
            let (mut responses, mut back) = (server.try_clone().unwrap(), client.try_clone().unwrap());
            thread::spawn(move || io::copy(&mut responses, &mut back));

            let left = Arc::clone(&left);
            thread::spawn(move || {
                let mut buffer = [0; 4_096];
                while let Ok(count @ 1..) = client.read(&mut buffer) {
                    if left.update(SeqCst, SeqCst, |left| left.saturating_sub(count)) > count {
                        io::Write::write_all(&mut server, &buffer[..count]).ok();
                    }
                }
            });
        }
    });
    (proxy, budget)
}
