//! The data migration of schema 9: moves the table `notes` and the holds into `records`.
//!
//! Everything is copied before the version is recorded, and removed only after that, so either release finds all of its data
//! wherever the migration is interrupted. A copy keeps the write timestamp of its source: repeating it never undoes a later write.

use super::client::CqlClient;
use super::key_value::{parse_keys, partition};
use super::recovery::HEARTBEAT_TIMEOUT_S;
use crate::StoreError;
use crate::key_value::HOLDS_KEY;
use futures_util::future::try_join_all;
use scylla::value::Row;
use std::time::Duration;
use tokio::time::sleep;

const PUT: &str = "UPDATE ks.records USING TIMESTAMP ? SET value = ? WHERE part = ? AND key = ?";

/// The action applied to each row of `notes`.
#[derive(Clone, Copy)]
pub(super) enum Phase {
    Copy,
    /// The old rows hold personal data that an erasure would no longer reach.
    Remove,
}

/// Fails while a node of an older release is running. It could not be restarted, and before version 9 it would miss new holds.
pub(super) async fn require_stopped(client: &CqlClient) -> Result<(), StoreError> {
    let read = async |text: &str| {
        let response = client.read(&client.prepare_read(text).await?, ()).await?;
        response.decode_all::<Row>()
    };
    // A standalone node increments `beat` in its claim; cluster members write heartbeats to `signs`.
    let claim = "SELECT holder, epoch, beat FROM ks.ownership";
    let heartbeats = "SELECT node, at FROM ks.signs";
    let before = (read(claim).await?, read(heartbeats).await?);
    if before.0.iter().all(|row| row.columns.first().is_none_or(Option::is_none)) {
        return Ok(());
    }
    for _ in 0..HEARTBEAT_TIMEOUT_S {
        sleep(Duration::from_secs(1)).await;
        if (read(claim).await?, read(heartbeats).await?) != before {
            return Err(StoreError::Unavailable(format!(
                "a node is running on keyspace {}, which is not finalised at the previous release, so this upgrade needs a full stop: \
                 stop all nodes, then migrate again",
                client.keyspace
            )));
        }
    }
    Ok(())
}

pub(super) async fn move_notes(client: &CqlClient, phase: Phase) -> Result<(), StoreError> {
    let next = client.prepare_read("SELECT name FROM ks.notes WHERE token(name) > token(?) LIMIT 32").await?;
    let get = client.prepare_read("SELECT text, writetime(text) FROM ks.notes WHERE name = ?").await?;
    let put = client.prepare(PUT).await?;
    let remove = client.prepare("DELETE FROM ks.notes USING TIMESTAMP ? WHERE name = ?").await?;
    let move_one = async |key: &String| {
        let response = client.read(&get, (key,)).await?;
        let row = response.maybe_first_row::<(String, i64)>()?;
        match (row, phase) {
            (Some((_, write_time)), Phase::Remove) => client.write(&remove, (write_time, key)).await,
            // An empty text marked a deleted record. Recent events only mirror a running node's memory.
            (Some((text, write_time)), Phase::Copy)
                if !text.is_empty() && !key.starts_with("recent-events/") =>
            {
                client.write(&put, (write_time, text, partition(key), key)).await
            }
            _ => Ok(()),
        }
    };
    let first = client.prepare_read("SELECT name FROM ks.notes LIMIT 32").await?;
    let mut page = parse_keys(&client.read(&first, ()).await?)?;
    while let Some(last) = page.last() {
        try_join_all(page.iter().map(&move_one)).await?;
        page = parse_keys(&client.read(&next, (last,)).await?)?;
    }
    Ok(())
}

/// Copies the holds, formerly a binary body, as hexadecimal text, which is version 1 of their document.
pub(super) async fn copy_holds(client: &CqlClient) -> Result<(), StoreError> {
    let head = "SELECT body_id, pieces, writetime(body_id) FROM ks.dictionary WHERE one = 'holds'";
    let response = client.read(&client.prepare_read(head).await?, ()).await?;
    let head = response.maybe_first_row::<(String, i32, i64)>()?;
    let Some((id, chunk_count, write_time)) = head else { return Ok(()) };
    let get = client.prepare_read("SELECT body FROM ks.bodies WHERE id = ? AND piece = ?").await?;
    let mut text = String::new();
    for chunk in 0..chunk_count {
        let response = client.read(&get, (&id, chunk)).await?;
        let missing = |error| StoreError::Corrupt(format!("piece {chunk} of the holds {id}: {error}"));
        text += &hex::encode_upper(response.first_row::<(Vec<u8>,)>().map_err(missing)?.0);
    }
    client.write(&client.prepare(PUT).await?, (write_time, text, partition(HOLDS_KEY), HOLDS_KEY)).await
}
