//! The same when the power fails: the store's files forget what was not flushed.

use super::crashes_lose_nothing;
use super::disk::ModelledDisk;

#[test]
fn losses_of_power_lose_nothing_that_was_acknowledged() {
    let disk = ModelledDisk::new();
    crashes_lose_nothing(&disk.home, || disk.lose_power());
}
