//! Storing, reading and deleting evidence tables.

use super::SharedStore;
use super::samples::bytes;

pub(super) async fn an_evidence_table_is_stored_once(store: SharedStore) {
    assert_eq!(store.evidence_table("t1").await, Ok(None));
    for (id, text) in [("t1", "first"), ("t2", "second"), ("t1", "another")] {
        assert_eq!(store.put_evidence_table(id, bytes(text)).await, Ok(()));
    }
    assert_eq!(store.evidence_table("t1").await, Ok(Some(bytes("first"))));
    assert_eq!(store.evidence_table("t2").await, Ok(Some(bytes("second"))));
    for _ in 0..2 {
        assert_eq!(store.delete_evidence_table("t1").await, Ok(()));
        assert_eq!(store.evidence_table("t1").await, Ok(None));
    }
    assert_eq!(store.evidence_tables().await, Ok(vec!["t2".to_owned()]));
}
