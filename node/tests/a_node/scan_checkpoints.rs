//! A scan that is interrupted in the middle of its parts.

use crate::json;
use crate::scans::{CUSTOMERS, Cluster, totals, wait};
use std::time::Duration;
use storage::faulty::{Fault, Gate, Operation};
use storage::{Memory, RowStore};
use tests::harness::wait_until;

/// The parts of a scan on a single node.
const PARTS: usize = 4;

#[test]
fn a_part_resumes_at_its_checkpoint_and_counts_nobody_twice() {
    let cluster = Cluster::start(1, Memory::default());
    let gate = Gate::new();
    cluster.fill(CUSTOMERS);
    cluster.hold_pages(0, &gate);
    let id = cluster.begin_count("t.age < 30");

    // Reads pass slowly, until a part is due to store a checkpoint.
    wait_until("a checkpoint is stored", || {
        gate.release();
        std::thread::sleep(Duration::from_millis(200));
        let partitions = wait(cluster.nodes.site.store.scan_partitions(None, 1_000)).unwrap();
        partitions.iter().any(|partition| partition.starts_with("scan/"))
    });

    // A part waits after a failure, so each gets one of these.
    let store = cluster.nodes.store_of(0);
    store.heal();
    (0..PARTS).for_each(|_| store.queue(Operation::Scan, Fault::Busy));
    gate.open();

    let count = cluster.completed(&id);
    assert_eq!(totals(&count), json!([CUSTOMERS / 3, CUSTOMERS / 3, CUSTOMERS, 1.0]));
    cluster.stop();
}
