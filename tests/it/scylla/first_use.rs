//! The first use of a keyspace. With tablets, ScyllaDB creates a Paxos table during the first transaction on each table, which can time out.

use super::server::Cql;
use super::{home, keyspace};
use crate::harness::binary::{command, run};
use crate::harness::cql_proxy::CqlProxy;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

pub(super) fn contains(frame: &[u8], bytes: &[u8]) -> bool {
    frame.windows(bytes.len()).any(|window| window == bytes)
}

/// The id of the prepared statement, if the frame executes one at `LOCAL_SERIAL`.
fn serial_read_id(frame: &[u8]) -> Option<&[u8]> {
    const EXECUTE: u8 = 0x0a;
    const LOCAL_SERIAL: [u8; 2] = [0, 9];
    // The header has 9 bytes, the id's length 2 and the id 16.
    (frame[4] == EXECUTE && frame[27..29] == LOCAL_SERIAL).then(|| &frame[11..27])
}

#[test]
fn a_first_start_claims_nothing_with_an_invalid_playbook_and_repeats_a_lost_transaction() {
    tests::needs!("cql");
    let (server, keyspace) = keyspace();
    let playbook = tempfile::tempdir().unwrap();
    let sections = "tenant: {zone: UTC, currency: EUR}\nkpi: {active: clv}\n\
        offers: [{id: data, purpose: marketing, value: {clv: '1'}, channels: [app], content: {app: {title: Data}}}]\n";
    let write_tag = |kind: &str| {
        let text = format!("{sections}tags: [{{id: age, type: {kind}}}]\n");
        std::fs::write(playbook.path().join("all.yaml"), text).unwrap();
    };

    write_tag("years");
    let founder = home(&server, &keyspace).with_settings(&[("RAPPORT_PEER", "127.0.0.1:0")]);
    for home in [founder, home(&server, &keyspace)] {
        let (code, log) = home.with_playbook(playbook.path().into()).start_expecting_exit();
        assert!(code == Some(1) && log.contains("the playbook is invalid"), "{log}");
        assert_eq!(Cql::connect(&server).number(&format!("SELECT COUNT(*) FROM {keyspace}.ownership")), 0);
    }

    // A key of a later cluster version is valid, although a new keyspace has no cluster version before it is claimed.
    write_tag("int");
    let proxy = CqlProxy::start(&server);
    let lost =
        proxy.hold_next(|frame| contains(frame, b"dictionary-1-") && contains(frame, b"\0\0\0\x03all"));
    let _node = home(&proxy.address, &keyspace).with_playbook(playbook.path().into()).start();
    assert!(lost.try_recv().is_ok(), "the transaction on the dictionary was held back");
}

#[test]
#[ignore = "long"]
fn a_migration_reads_each_table_with_transactions_serially_and_repeats_a_lost_read() {
    tests::needs!("cql");
    let (server, keyspace) = keyspace();
    let proxy = CqlProxy::start(&server);
    let reads = Arc::new(Mutex::new(Vec::<Vec<u8>>::new()));
    let seen = Arc::clone(&reads);
    proxy.hold_next(move |frame| {
        seen.lock().unwrap().extend(serial_read_id(frame).map(<[u8]>::to_vec));
        false
    });
    let lost = proxy.hold_next(|frame| serial_read_id(frame).is_some());

    let args = ["store", "migrate", "--scylla", &proxy.address, "--keyspace", &keyspace];
    run(command().args(args).env("RAPPORT_SCYLLA_TIMEOUT_MS", "15000")).assert_success();

    assert!(lost.try_recv().is_ok(), "a serial read was held back");
    let reads = reads.lock().unwrap();
    assert_eq!(reads[0], reads[1]);
    assert_eq!(BTreeSet::from_iter(&*reads).len(), 9);
}
