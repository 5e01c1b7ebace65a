//! Playbooks, their activation history, and the tag dictionary.

use super::SharedStore;
use super::samples::bytes;
use storage::{Activation, PlaybookRow, StoreError, StoredDictionary};

fn playbook(id: &str, stored_at_ms: i64) -> PlaybookRow {
    PlaybookRow { id: id.into(), stored_at_ms, body: bytes(&format!("body of {id}")) }
}

fn activation(playbook_id: &str, at_ms: i64) -> Activation {
    Activation { playbook_id: playbook_id.into(), at_ms }
}

pub(super) async fn a_playbook_is_stored_once(store: SharedStore) {
    for row in [playbook("p2", 5), playbook("p1", 9), playbook("p2", 99)] {
        assert_eq!(store.put_playbook(row).await, Ok(()));
    }
    assert_eq!(store.playbook("p2").await, Ok(Some(playbook("p2", 5))));
    assert_eq!(store.playbook("p3").await, Ok(None));
    assert_eq!(store.playbooks().await, Ok(vec![("p2".into(), 5), ("p1".into(), 9)]));
}

pub(super) async fn activations_are_kept_in_order(store: SharedStore) {
    for id in ["p1", "p2"] {
        assert_eq!(store.put_playbook(playbook(id, 1)).await, Ok(()));
    }
    assert_eq!(store.activations().await, Ok(vec![]));
    let history = [activation("p1", 20), activation("p2", 30), activation("p1", 10)];
    for (expected_count, activation) in (0..).zip(history.clone()) {
        assert_eq!(store.activate(activation, expected_count).await, Ok(()));
    }
    assert_eq!(store.activations().await, Ok(history.to_vec()));
}

pub(super) async fn activation_requires_the_expected_count(store: SharedStore) {
    assert_eq!(store.put_playbook(playbook("p1", 1)).await, Ok(()));
    assert_eq!(store.activate(activation("p1", 20), 0).await, Ok(()));
    for expected in [0, 2] {
        let result = store.activate(activation("p1", 30), expected).await;
        assert_eq!(result, Err(StoreError::Conflict { stored: 1, expected }));
    }
    assert_eq!(store.activations().await, Ok(vec![activation("p1", 20)]));
}

pub(super) async fn only_a_stored_playbook_becomes_active(store: SharedStore) {
    assert!(matches!(store.activate(activation("p1", 1), 0).await, Err(StoreError::Unavailable(_))));
    assert_eq!(store.activations().await, Ok(vec![]));
}

pub(super) async fn the_dictionary_grows_by_one_version(store: SharedStore) {
    let dictionary = |version| StoredDictionary { version, body: bytes(&format!("tags {version}")) };
    let conflict = |stored, expected| Err(StoreError::Conflict { stored, expected });
    assert_eq!(store.dictionary().await, Ok(None));
    assert_eq!(store.put_dictionary(dictionary(2)).await, conflict(0, 1));
    assert_eq!(store.put_dictionary(dictionary(1)).await, Ok(()));
    assert_eq!(store.put_dictionary(dictionary(1)).await, conflict(1, 0));
    assert_eq!(store.put_dictionary(dictionary(2)).await, Ok(()));
    assert_eq!(store.put_dictionary(dictionary(4)).await, conflict(2, 3));
    assert_eq!(store.dictionary().await, Ok(Some(dictionary(2))));
}
