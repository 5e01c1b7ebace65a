//! Storing, reading and deleting learned tables.

use super::SharedStore;
use super::samples::bytes;

pub(super) async fn a_learned_table_is_stored_once(store: SharedStore) {
    assert_eq!(store.learned_table("t1").await, Ok(None));
    for (id, text) in [("t1", "first"), ("t2", "second"), ("t1", "another")] {
        assert_eq!(store.put_learned_table(id, bytes(text)).await, Ok(()));
    }
    assert_eq!(store.learned_table("t1").await, Ok(Some(bytes("first"))));
    assert_eq!(store.learned_table("t2").await, Ok(Some(bytes("second"))));
    for _ in 0..2 {
        assert_eq!(store.delete_learned_table("t1").await, Ok(()));
        assert_eq!(store.learned_table("t1").await, Ok(None));
    }
    assert_eq!(store.learned_table_ids().await, Ok(vec!["t2".to_owned()]));
}
