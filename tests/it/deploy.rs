//! The files in `deploy/` use only existing options, and their output is accepted.

mod building;
mod monitoring;
mod chart;
mod release;
mod operations;
mod machines;

use crate::harness::binary::{command, rapport};
use crate::harness::wait::until;
use crate::harness::{Home, event};
use crate::scylla::keyspace;
use node::NodeOptions;
use node::harness::test_options;
use saphyr::{LoadableYamlNode, Yaml};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

fn deploy(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy").join(file)
}

fn text(file: &str) -> String {
    fs::read_to_string(deploy(file)).unwrap()
}

/// The output of a tool, which has to succeed.
fn run_tool(tool: &str, args: &[&str]) -> String {
    let output = Command::new(tool).args(args).current_dir(deploy(".")).output();
    let output = output.unwrap_or_else(|error| panic!("{tool}: {error}"));
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{tool} {args:?}: {stdout}{}", String::from_utf8_lossy(&output.stderr));
    stdout
}

/// Everything that stands under `key`, anywhere in the documents.
fn collect_under<'a>(node: &'a Yaml<'a>, key: &str, found: &mut Vec<&'a Yaml<'a>>) {
    if let Some(map) = node.as_mapping() {
        for (name, value) in map {
            if name.as_str() == Some(key) {
                found.push(value);
            }
            collect_under(value, key, found);
        }
    }
    node.as_sequence().into_iter().flatten().for_each(|value| collect_under(value, key, found));
}

/// A command line, written as one text or as a list.
fn arguments(node: &Yaml) -> Vec<String> {
    let text = |node: &Yaml| node.as_str().map(str::to_owned);
    match node.as_sequence() {
        Some(list) => list.iter().filter_map(text).collect(),
        None => text(node).unwrap_or_default().split_whitespace().map(str::to_owned).collect(),
    }
}

/// The words of everything that stands under `key` in a file.
fn arguments_in_file(file: &str, key: &str) -> Vec<Vec<String>> {
    arguments_in_text(&text(file), key)
}

fn arguments_in_text(text: &str, key: &str) -> Vec<Vec<String>> {
    let documents = Yaml::load_from_str(text).unwrap_or_else(|error| panic!("{error}: {text}"));
    let mut found = Vec::new();
    documents.iter().for_each(|document| collect_under(document, key, &mut found));
    found.into_iter().map(arguments).collect()
}

/// Makes certificates in `dir`: whether that was done, and what was said.
fn make_certificates(dir: &Path, nodes: &[&str]) -> (bool, String) {
    let made = Command::new(deploy("make-certificates")).arg(dir).args(nodes).output();
    let made = made.expect("bash and openssl are there");
    (made.status.success(), String::from_utf8_lossy(&made.stderr).into_owned())
}

#[test]
fn every_flag_exists() {
    let mut lines = arguments_in_file("compose.yaml", "command");
    let service = text("rapport.service");
    let started = service.lines().find_map(|line| line.strip_prefix("ExecStart=/usr/bin/rapport "));
    lines.push(started.expect("it starts rapport").split_whitespace().map(str::to_owned).collect());
    assert!(check_flags(&lines) >= 3, "{lines:?}");
}

/// Fails for a flag of `rapport node`, `store` or `cluster` that does not exist; returns how many of the lines were such.
fn check_flags(lines: &[Vec<String>]) -> usize {
    let ours =
        |line: &&Vec<String>| matches!(line.first().map(String::as_str), Some("node" | "store" | "cluster"));
    let ours: Vec<&Vec<String>> = lines.iter().filter(ours).collect();
    for line in &ours {
        let known = |line: &[&str]| rapport(&[line, &["--help"]].concat()).exit_code == 0;
        let line: Vec<&str> = line.iter().map(String::as_str).collect();
        assert!(known(&line), "{line:?}");
        assert!(!known(&[&line[..], &["--no-such-flag"]].concat()), "a flag that does not exist is seen");
    }
    ours.len()
}

#[test]
fn every_variable_is_an_option_and_the_options_of_a_node_are_accepted() {
    for file in ["compose.yaml", "rapport.service", "Dockerfile", "make-cluster"] {
        check_variables(&text(file));
    }
    let options = NodeOptions::from_file(&deploy("rapport.yaml")).unwrap();
    options.check().unwrap();
    assert!(options.is_member());
}

fn check_variables(text: &str) {
    let sample = NodeOptions::sample().to_uppercase();
    // The commit is read by the build.
    for part in text.split("RAPPORT_").skip(1).filter(|part| !part.starts_with("COMMIT")) {
        let key: String = part.chars().take_while(|c| c.is_ascii_uppercase() || *c == '_').collect();
        assert!(sample.contains(&format!("#{key}:")), "RAPPORT_{key} is no option: {text}");
    }
}

#[test]
fn the_first_node_founds_the_cluster_and_has_others_to_join_when_it_lost_its_disk() {
    check_join("rapport.yaml", &NodeOptions::from_file(&deploy("rapport.yaml")).unwrap());
    let lines = arguments_in_file("compose.yaml", "command");
    let address = arguments_in_file("compose.yaml", "RAPPORT_PEER_ADDRESS").concat().swap_remove(0);
    check_join("compose.yaml", &first_node(&lines, address));
}

/// The options of the first node, of which `lines` has the command.
fn first_node(lines: &[Vec<String>], address: String) -> NodeOptions {
    let node = lines.iter().find(|line| line[0] == "node").expect("a node is started").join(" ");
    let join = node.replace("--join=", "--join ");
    let join = join.split(' ').skip_while(|word| *word != "--join").nth(1).expect("it joins").to_owned();
    NodeOptions { peer_address: Some(address), join, ..test_options() }
}

fn check_join(file: &str, options: &NodeOptions) {
    assert_eq!(options.bootstrap_node(), None, "{file}");
    assert_eq!(options.seed_addresses().len(), 2, "{file}: {}", options.join);
}

#[test]
fn the_service_has_copies_of_certificates_that_only_root_can_read() {
    let options = text("rapport.yaml");
    let service = text("rapport.service");
    let files: Vec<&str> = options.lines().filter_map(|line| line.strip_prefix("peer_tls_")).collect();
    assert_eq!(files.len(), 3);
    for file in files {
        let copy =
            file.split_once(": /run/credentials/rapport.service/").expect("a copy of the service's own").1;
        assert!(service.contains(&format!("\nLoadCredential={copy}:/etc/rapport/{copy}\n")), "{file}");
    }
}

#[test]
fn no_container_of_a_node_sees_the_key_of_the_authority() {
    tests::needs!("openssl");
    let mounts = arguments_in_file("compose.yaml", "volumes");
    let with_authority: Vec<_> =
        mounts.iter().filter(|mounts| mounts.iter().any(|mount| mount.starts_with("authority:"))).collect();
    assert_eq!(with_authority, [&["authority:/authority", "certificates:/certificates"]]);

    let file = text("Dockerfile");
    let start =
        file.lines().find_map(|line| line.strip_prefix("ENTRYPOINT ").filter(|line| line.contains("make-")));
    let start: Vec<String> = serde_json::from_str(start.expect("certificates are made")).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let authority = dir.path().join("authority");
    let certificates = dir.path().join("certificates");
    fs::create_dir(&certificates).unwrap();
    // Files of the image's user can be made by root alone.
    let script = start[2]
        .replace("-o 999 -g 999 ", "")
        .replace(" /authority ", &format!(" {} ", authority.display()))
        .replace(" /certificates ", &format!(" {} ", certificates.display()))
        .replace("make-certificates ", &format!("{} ", deploy("make-certificates").display()));
    let ran = Command::new(&start[0]).args(["-c", &script, "--", "n1=n1", "n2=n2"]).output().unwrap();
    assert!(ran.status.success(), "{}", String::from_utf8_lossy(&ran.stderr));
    let mut made: Vec<_> =
        fs::read_dir(&certificates).unwrap().map(|file| file.unwrap().file_name()).collect();
    made.sort();
    assert_eq!(made, ["authority.pem", "n1.key", "n1.pem", "n2.key", "n2.pem"]);
    assert!(authority.join("authority.key").exists());
}

#[test]
fn certificates_are_renewed_by_the_same_authority_or_not_at_all() {
    tests::needs!("openssl");
    let dir = tempfile::tempdir().unwrap();
    let authority = dir.path().join("authority.pem");
    let key = dir.path().join("authority.key");
    let renew = || make_certificates(dir.path(), &["n1=n1.internal"]);
    assert!(renew().0);
    let before = fs::read(&authority).unwrap();
    assert!(renew().0);
    fs::remove_file(&key).unwrap();
    let (succeeded, output) = renew();
    assert!(!succeeded && output.contains("authority.key is missing"), "{output}");
    assert_eq!(fs::read(&authority).unwrap(), before);
}

#[test]
fn a_new_cluster_gets_a_journal_key_and_a_renewal_neither_changes_nor_adds_one() {
    tests::needs!("openssl");
    let dir = tempfile::tempdir().unwrap();
    let make = || {
        run_tool("bash", &["make-cluster", dir.path().to_str().unwrap(), "127.0.0.1:9042", "n1", "n2"]);
        ["n1", "n2"].map(|node| fs::read_to_string(dir.path().join(node).join("environment")).unwrap())
    };
    let first = make();
    let file = dir.path().join("journal-key");
    let line = format!("RAPPORT_JOURNAL_KEY='{}'", &fs::read_to_string(&file).unwrap()[..64]);
    assert!(first.iter().all(|secrets| secrets.contains(&line)), "{first:?}");
    assert_eq!(make(), first);
    fs::remove_file(file).unwrap();
    assert!(!make().concat().contains("JOURNAL"));

    let place = NodeOptions::from_file(&dir.path().join("n1/rapport.yaml")).unwrap().allowed_paths;
    assert!(text("rapport.service").contains(&format!("\nReadWritePaths=-{place}\n")), "{place}");
    assert_eq!(text("compose.yaml").matches(&format!(" journal:{place}]")).count(), 3);
}

#[test]
fn the_image_is_built_from_sources_alone_and_can_reach_webhooks() {
    let ignored = |file: &str| -> Vec<String> {
        let lines = fs::read_to_string(deploy("..").join(file)).unwrap();
        lines.lines().map(|line| line.trim_start_matches("**").trim_start_matches('/').to_owned()).collect()
    };
    let by_docker = ignored(".dockerignore");
    for file in ignored(".gitignore").iter().map(String::as_str).chain([".git", "*.key"]) {
        assert!(by_docker.iter().any(|line| line == file), "{file} goes to Docker");
    }
    let file = text("Dockerfile");
    let (_, node) = file.rsplit_once("\nFROM ").expect("the stage of the node");
    assert!(node.contains("ca-certificates"), "https needs authorities");
}

/// Two nodes over one CQL server that know each other by certificates, while one authority takes the place of another, and one
/// whose certificate a third authority signed.
#[test]
fn nodes_talk_with_the_certificates_that_are_made_for_them_and_with_no_others() {
    tests::needs!("cql");
    let (server, keyspace) = keyspace();
    let dir = tempfile::tempdir().unwrap();
    let [old, new, strangers] = ["old", "new", "strangers"].map(|authority| {
        let dir = dir.path().join(authority);
        let (succeeded, output) = make_certificates(&dir, &["n1=127.0.0.1", "n2=127.0.0.1,localhost"]);
        assert!(succeeded, "{output}");
        dir
    });
    let both = [&old, &new].map(|dir| fs::read_to_string(dir.join("authority.pem")).unwrap()).concat();
    for dir in [&old, &new] {
        fs::write(dir.join("authority.pem"), &both).unwrap();
    }
    let home = |name: &'static str, certificates: &Path, join: &str| {
        let file = |name: &str| certificates.join(name).display().to_string();
        Home::named(
            name,
            &[
                ("RAPPORT_STORE", "scylla"),
                ("RAPPORT_SCYLLA", &server),
                ("RAPPORT_KEYSPACE", &keyspace),
                ("RAPPORT_SHARD_COUNT", "16"),
                ("RAPPORT_PEER", "127.0.0.1:0"),
                ("RAPPORT_JOIN", join),
                ("RAPPORT_PEER_TLS_AUTHORITY", &file("authority.pem")),
                ("RAPPORT_PEER_TLS_CERTIFICATE", &file(&format!("{name}.pem"))),
                ("RAPPORT_PEER_TLS_KEY", &file(&format!("{name}.key"))),
            ],
        )
    };
    let first = home("n1", &old, "");
    let n1 = first.start();
    let agreed = || n1.client().get("/v1/cluster").ok()["agreed"].clone();
    let address = agreed()["members"][0]["address"].as_str().expect("an address").to_owned();
    let second = home("n2", &new, &address);
    let n2 = second.start();
    until("both to own shards", || {
        let agreed = agreed();
        let owns = |ix: usize| agreed["members"][ix]["owned_count"].as_u64() > Some(0);
        (owns(0) && owns(1)).then_some(())
    });
    for n in 0..8 {
        let received = n2.client().send_event(&event("e1", &format!("sealed{n}"), 1));
        assert_eq!(received.accepted + received.duplicate, 1);
        assert_eq!(n1.client().value(&format!("sealed{n}"), "heard"), 1);
    }
    let stranger = home("n2", &strangers, &address);
    let mut refused = command()
        .args(["node", "--node-id", "n3", "--http", "127.0.0.1:0", "--data-dir"])
        .arg(stranger.path().join("data"))
        .envs(stranger.settings())
        .env("RAPPORT_LOG_FORMAT", "json")
        .stderr(fs::File::create(stranger.path().join("log")).unwrap())
        .spawn()
        .unwrap();
    until("the stranger to be refused", || {
        let log = fs::read_to_string(stranger.path().join("log")).unwrap_or_default();
        log.contains("could not be secured").then_some(())
    });
    refused.kill().and_then(|()| refused.wait()).unwrap();
    assert_eq!(agreed()["members"].as_array().map(Vec::len), Some(2), "nobody else was let in");
}
