//! Eviction order and memory accounting.

use super::*;

fn id(n: usize) -> CustomerId {
    CustomerId::new(&format!("customer {n}")).expect("an id")
}

fn insert(resident: &mut CustomerCache, n: usize) {
    resident.insert(&id(n), Snapshot::unchecked(vec![0; 1000]), 1);
}

fn scan(resident: &mut CustomerCache, budget: u64, customers: std::ops::Range<usize>) {
    for n in customers {
        insert(resident, n);
        resident.free_bytes(resident.bytes.saturating_sub(budget), |_| false);
        assert!(resident.bytes <= budget);
    }
}

fn resident_count(resident: &CustomerCache, customers: std::ops::Range<usize>) -> usize {
    customers.filter(|n| resident.find(&id(*n)).is_some()).count()
}

/// Not one of the hot customers is touched while the scan runs.
#[test]
fn scan_does_not_evict_the_working_set() {
    let mut resident = CustomerCache::default();
    for n in 0..100 {
        insert(&mut resident, n);
        resident.touch(&id(n));
    }
    let budget = resident.bytes * 5 / 4;
    scan(&mut resident, budget, 1_000..50_000);
    assert_eq!(resident_count(&resident, 0..100), 100);
    assert!(resident.slots.len() <= 130, "slots are used again: {}", resident.slots.len());
}

#[test]
fn a_new_working_set_evicts_the_old_one() {
    let mut resident = CustomerCache::default();
    for n in 0..100 {
        insert(&mut resident, n);
        resident.touch(&id(n));
    }
    let budget = resident.bytes;
    for n in 1_000..2_000 {
        scan(&mut resident, budget, n..n + 1);
        resident.touch(&id(n));
        resident.touch(&id(n));
    }
    assert_eq!(resident_count(&resident, 0..100), 0);
    assert!(resident_count(&resident, 1_000..2_000) >= 95);
}

/// A hit in the ghost queue protects an entry from immediate eviction.
#[test]
fn a_ghost_hit_enters_the_main_queue() {
    let mut resident = CustomerCache::default();
    for n in 0..100 {
        insert(&mut resident, n);
    }
    let budget = resident.bytes;
    scan(&mut resident, budget, 100..110);
    let came_back = (0..10).find(|n| resident.find(&id(*n)).is_none()).expect("somebody went");
    insert(&mut resident, came_back);
    scan(&mut resident, budget, 200..5_000);
    assert!(resident.find(&id(came_back)).is_some());
}

#[test]
fn bytes_are_accounted_and_released() {
    let mut resident = CustomerCache::default();
    for n in 0..5 {
        insert(&mut resident, n);
    }
    resident.insert(&id(0), Snapshot::unchecked(vec![0; 10]), 2);
    assert_eq!(resident.touch(&id(0)).map(|idle| idle.revision), Some(2));
    for n in 0..5 {
        resident.remove(&id(n));
    }
    assert_eq!((resident.size(), resident.probation_bytes), ((0, 0), 0));
    for n in 0..1_000 {
        insert(&mut resident, n % 7);
        resident.remove(&id(n % 7));
    }
    assert!(resident.slots.len() <= 5, "a forgotten customer's slot is used again");
}

/// If a slot outgrew its accounted size, the memory budget would be exceeded unnoticed.
#[test]
fn slot_fits_its_accounted_size() {
    assert_eq!(size_of::<slots::IdleSlot>(), 56);
}

#[test]
fn customer_in_a_turn_is_not_evicted() {
    let mut resident = CustomerCache::default();
    for n in 0..3 {
        insert(&mut resident, n);
    }
    resident.free_bytes(u64::MAX, |customer| customer == id(1).as_str());
    assert_eq!((resident_count(&resident, 0..3), resident_count(&resident, 1..2)), (1, 1));
}
