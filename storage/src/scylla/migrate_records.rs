//! The data migration of schema 9: moves the table `notes` and the holds into `records`.
//!
//! Everything is copied before the version is recorded, and removed only after that, so either release finds all of its data
//! wherever the migration is interrupted. A copy keeps the write timestamp of its source: repeating it never undoes a later write.

use super::client::Link;
use super::key_value::{keys, partition};
use super::outcome;
use super::recovery::SILENCE_S;
use crate::StoreError;
use crate::key_value::HOLDS_KEY;
use futures_util::future::try_join_all;
use scylla::value::Row;
use std::time::Duration;
use tokio::time::sleep;

const PUT: &str = "UPDATE ks.records USING TIMESTAMP ? SET value = ? WHERE part = ? AND key = ?";

/// What to do with each row of `notes`.
#[derive(Clone, Copy)]
pub(super) enum Phase {
    Copy,
    /// The old rows hold personal data that an erasure would no longer reach.
    Remove,
}

/// Refuses while a node of an older release runs: it could not be restarted, and before version 9 would miss new holds.
pub(super) async fn require_stopped(link: &Link) -> Result<(), StoreError> {
    let read = async |text: &str| {
        let answer = link.read(&link.prepare_read(text).await?, ()).await?;
        let rows = answer.rows::<Row>().map_err(|error| outcome::of_shape(&error))?;
        rows.collect::<Result<Vec<_>, _>>().map_err(|error| outcome::of_shape(&error))
    };
    // A single node counts up the beat of its claim; members of a cluster write signs.
    let (claim, signs) = ("SELECT holder, epoch, beat FROM ks.ownership", "SELECT node, at FROM ks.signs");
    let before = (read(claim).await?, read(signs).await?);
    if before.0.iter().all(|row| row.columns.first().is_none_or(Option::is_none)) {
        return Ok(());
    }
    for _ in 0..SILENCE_S {
        sleep(Duration::from_secs(1)).await;
        if (read(claim).await?, read(signs).await?) != before {
            return Err(StoreError::Unavailable(format!(
                "a node is running on keyspace {}, and this upgrade needs a full stop: stop all nodes, then migrate again",
                link.keyspace
            )));
        }
    }
    Ok(())
}

pub(super) async fn move_notes(link: &Link, phase: Phase) -> Result<(), StoreError> {
    let next = link.prepare_read("SELECT name FROM ks.notes WHERE token(name) > token(?) LIMIT 32").await?;
    let get = link.prepare_read("SELECT text, writetime(text) FROM ks.notes WHERE name = ?").await?;
    let put = link.prepare(PUT).await?;
    let remove = link.prepare("DELETE FROM ks.notes USING TIMESTAMP ? WHERE name = ?").await?;
    let move_one = async |key: &String| {
        let answer = link.read(&get, (key,)).await?;
        let row = answer.maybe_first_row::<(String, i64)>().map_err(|error| outcome::of_shape(&error))?;
        match (row, phase) {
            (Some((_, written)), Phase::Remove) => link.write(&remove, (written, key)).await,
            // An empty text stood for a deleted record. Recent events are a copy of a running node's memory.
            (Some((text, written)), Phase::Copy)
                if !text.is_empty() && !key.starts_with("recent-events/") =>
            {
                link.write(&put, (written, text, partition(key), key)).await
            }
            _ => Ok(()),
        }
    };
    let first = link.prepare_read("SELECT name FROM ks.notes LIMIT 32").await?;
    let mut page = keys(&link.read(&first, ()).await?)?;
    while let Some(last) = page.last() {
        try_join_all(page.iter().map(&move_one)).await?;
        page = keys(&link.read(&next, (last,)).await?)?;
    }
    Ok(())
}

/// The holds were a binary body. It is copied in hexadecimal, which is version 1 of their document.
pub(super) async fn copy_holds(link: &Link) -> Result<(), StoreError> {
    let head = "SELECT body_id, pieces, writetime(body_id) FROM ks.dictionary WHERE one = 'holds'";
    let answer = link.read(&link.prepare_read(head).await?, ()).await?;
    let head = answer.maybe_first_row::<(String, i32, i64)>().map_err(|error| outcome::of_shape(&error))?;
    let Some((id, pieces, written)) = head else { return Ok(()) };
    let get = link.prepare_read("SELECT body FROM ks.bodies WHERE id = ? AND piece = ?").await?;
    let mut text = String::new();
    for piece in 0..pieces {
        let answer = link.read(&get, (&id, piece)).await?;
        let missing = |error| StoreError::Corrupt(format!("piece {piece} of the holds {id}: {error}"));
        text += &hex::encode_upper(answer.first_row::<(Vec<u8>,)>().map_err(missing)?.0);
    }
    link.write(&link.prepare(PUT).await?, (written, text, partition(HOLDS_KEY), HOLDS_KEY)).await
}
