//! Addresses: entries are ordered by version, not by arrival.

use super::SharedStore;
use crate::AddressEntry;

fn entry(name: &str, version: i64, value: &str) -> AddressEntry {
    AddressEntry { name: name.into(), version, value: value.into() }
}

pub(super) async fn the_highest_version_of_an_entry_stays(store: SharedStore) {
    let check = async |written: AddressEntry, expected: Vec<AddressEntry>| {
        assert_eq!(store.write_addresses(vec![([1; 16], written.clone())]).await, Ok(()));
        assert_eq!(store.address([1; 16]).await, Ok(expected), "after {written:?}");
    };
    check(entry("b", 5, "five"), vec![entry("b", 5, "five")]).await;
    check(entry("b", 4, "four"), vec![entry("b", 5, "five")]).await;
    check(entry("b", 4, ""), vec![entry("b", 5, "five")]).await;
    check(entry("a", 1, "one"), vec![entry("a", 1, "one"), entry("b", 5, "five")]).await;
    check(entry("b", 6, "six"), vec![entry("a", 1, "one"), entry("b", 6, "six")]).await;
    check(entry("b", 6, ""), vec![entry("a", 1, "one")]).await;
    assert_eq!(store.address([2; 16]).await, Ok(Vec::new()));
}

pub(super) async fn a_scan_meets_every_address_once(store: SharedStore) {
    let keys: Vec<[u8; 16]> = (0..40).map(|n| [n * 6; 16]).collect();
    let entries = keys.iter().flat_map(|key| ["a", "b"].map(|name| (*key, entry(name, 1, "x"))));
    assert_eq!(store.write_addresses(entries.collect()).await, Ok(()));
    let mut found = Vec::new();
    for _ in 0..keys.len() {
        let page = store.scan_addresses(found.last().copied(), 7).await.expect("a page");
        if page.is_empty() {
            break;
        }
        found.extend(page);
    }
    found.sort_unstable();
    assert_eq!(found, keys);
}
