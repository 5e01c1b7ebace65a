//! A node under a low limit of open files.

use crate::harness::{Client, Home, Node, binary, playbook_dir};
use std::net::TcpStream;

#[test]
fn a_node_serves_more_connections_than_its_soft_limit_allowed() {
    let node = start_under("ulimit -Sn 16");

    let address = node.server().trim_start_matches("http://");
    let _connections = Vec::from_iter((0..32).map(|_| TcpStream::connect(address).unwrap()));

    assert_eq!(Client::new(node.server()).get("/readyz").status, 200);
}

#[test]
fn a_node_warns_of_a_low_hard_limit() {
    let log = start_under("ulimit -n 200").log();
    assert!(log.contains("the hard limit of open files is too low"), "{log}");
}

fn start_under(limit: &str) -> Node {
    let home = Home::with(&[("RAPPORT_THREAD_COUNT", "2")]);
    let mut command = binary::command_for("/bin/sh".into());
    command
        .arg("-c")
        .arg(format!(r#"{limit} && exec "$0" node --http 127.0.0.1:0 --data-dir "$1" --playbook "$2""#));
    command.args([binary::path(), home.path().join("data"), playbook_dir()]);

    home.spawn_command(&mut command).until_ready()
}
