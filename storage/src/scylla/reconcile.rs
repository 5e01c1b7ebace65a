//! Makes the shared tables agree after they were restored, or replicated, up to different times. No node may run meanwhile.
//!
//! Every step is safe to repeat. Customers are left to the caller, who can decode them.

use super::Scylla;
use super::learned_table_store::body_id;
use super::playbook_store::dictionary_id;
use crate::shared_log::{Head, LogStage, LogStore};
use crate::{LearnedTableStore, PlaybookStore, StoreError, StoredDictionary};
use std::collections::{BTreeMap, BTreeSet};

/// The amount by which reconciliation raises each fact log's term. It exceeds the terms that pass during a backup, because a later term's
/// truncations would hide the rows of new writers.
const TERMS_SKIPPED: u32 = 1_000;
/// The assumed age difference between the tables, unless the operator specifies a time.
const SKEW_DEFAULT_US: i64 = 60_000_000;

impl Scylla {
    /// When a node last wrote a heartbeat or published a fact, in milliseconds since 1970.
    pub async fn newest_write_ms(&self) -> Result<Option<i64>, StoreError> {
        let mut times_us: Vec<(Option<i64>,)> =
            self.client.read_all("SELECT writetime(at) FROM ks.signs").await?;
        for query in ["SELECT writetime(beat) FROM ks.ownership", "SELECT last_place FROM ks.fact_heads"] {
            times_us.append(&mut self.client.read_all(query).await?);
        }
        Ok(times_us.into_iter().filter_map(|(at_us,)| Some(at_us? / 1_000)).max())
    }

    /// Returns the newest completely stored dictionary, which need not be the one that the `dictionary` table references.
    pub async fn newest_dictionary(&self) -> Result<Option<StoredDictionary>, StoreError> {
        let referenced_id = self.dictionary_head().await?.map(|(_, id, _)| id);
        let mut versions = BTreeMap::<u64, Vec<(String, i32)>>::new();
        for (id, chunk_count) in self.chunk_counts().await? {
            let version =
                id.strip_prefix("dictionary-").and_then(|rest| rest.split('-').next()?.parse::<u64>().ok());
            if let Some(version) = version {
                versions.entry(version).or_default().push((id, chunk_count));
            }
        }
        for (version, bodies) in versions.into_iter().rev() {
            // If a version has several bodies, all but one lost a compare-and-set.
            let winner =
                bodies.iter().find(|(id, _)| bodies.len() == 1 || Some(id) == referenced_id.as_ref());
            let Some((id, chunk_count)) = winner else { continue };
            match self.read_body(id, *chunk_count).await {
                Ok(body) if dictionary_id(version, &body) == *id => {
                    return Ok(Some(StoredDictionary { version, body: body.into() }));
                }
                Ok(_) | Err(StoreError::Corrupt(_)) => {}
                Err(error) => return Err(error),
            }
        }
        let missing_error =
            || StoreError::Corrupt("the table bodies has no tag dictionary: restore all tables first".into());
        referenced_id.map_or(Ok(None), |_| Err(missing_error()))
    }

    /// The playbooks that are listed or were activated, but are not stored completely.
    pub async fn missing_playbooks(&self) -> Result<BTreeSet<String>, StoreError> {
        let counts = self.chunk_counts().await?;
        let mut missing: BTreeSet<String> =
            self.activations().await?.into_iter().map(|activation| activation.playbook_id).collect();
        for (id, chunk_count) in
            self.client.read_all::<(String, i32)>("SELECT id, pieces FROM ks.playbooks").await?
        {
            if counts.get(&id) == Some(&chunk_count) {
                missing.remove(&id);
            } else {
                missing.insert(id);
            }
        }
        Ok(missing)
    }

    /// Points the `dictionary` table to the newest dictionary, and unlists incomplete playbooks and learned tables so that they can be
    /// stored again.
    pub async fn reconcile_bodies(&self) -> Result<(), StoreError> {
        let client = &self.client;
        let counts = self.chunk_counts().await?;
        let missing = self.missing_playbooks().await?;
        if let Some(StoredDictionary { version, body }) = self.newest_dictionary().await? {
            let id = dictionary_id(version, &body);
            let stored = self.dictionary_head().await?.map(|head| head.0);
            let values = (version as i64, &id, counts.get(&id).copied(), "all", stored);
            client.compare_and_set(&self.statements.put_dictionary, values).await?;
        }
        for (id, chunk_count) in
            client.read_all::<(String, i32)>("SELECT id, pieces FROM ks.evidence_tables").await?
        {
            if counts.get(&body_id(&id)).is_none_or(|count| *count < chunk_count) {
                self.delete_learned_table(&id).await?;
            }
        }
        let unlist =
            client.prepare("DELETE FROM ks.playbooks WHERE one = 'all' AND id = ? IF EXISTS").await?;
        for id in &missing {
            client.compare_and_set(&unlist, (id,)).await?;
        }
        self.reconcile_activations(&missing).await
    }

    /// Activation numbers must be consecutive, so a lost activation, or one with a lost playbook, is replaced by a copy of its predecessor.
    async fn reconcile_activations(&self, missing: &BTreeSet<String>) -> Result<(), StoreError> {
        let client = &self.client;
        let stored: Vec<(i64, String, i64)> =
            client.read_all("SELECT number, playbook_id, at FROM ks.activations").await?;
        let delete =
            client.prepare("DELETE FROM ks.activations WHERE one = 'all' AND number = ? IF EXISTS").await?;
        let intact: Vec<_> = stored.iter().filter(|(_, id, _)| !missing.contains(id)).collect();
        for number in 1..=stored.last().map_or(0, |last| last.0) {
            let source = intact.iter().rfind(|row| row.0 <= number).or(intact.first());
            if source.is_none_or(|row| row.0 != number) {
                client.compare_and_set(&delete, (number,)).await?;
                if let Some((_, id, at_ms)) = source.copied() {
                    client.compare_and_set(&self.statements.put_activation, (number, id, at_ms)).await?;
                }
            }
        }
        Ok(())
    }

    /// Marks every fact log as abandoned at `since_ms`. As after a crash, nodes then keep a later fact only if its turn is in the
    /// customer's partition, because an erasure could not find it otherwise.
    pub async fn reconcile_fact_logs(&self, since_ms: Option<i64>) -> Result<(), StoreError> {
        let (mut heads, highest_us) = self.heads(None).await?;
        let since_us = since_ms.map_or(highest_us - SKEW_DEFAULT_US, |ms| ms.saturating_mul(1_000));
        for (log,) in self.client.read_all::<(i32,)>("SELECT DISTINCT log FROM ks.fact_hours").await? {
            if heads.iter().all(|head| head.log != log as u32) {
                heads.push(Head { log: log as u32, ..Head::default() });
            }
        }
        for mut head in heads {
            (head.term, head.sequence) = ((head.term + TERMS_SKIPPED) & !1, 0);
            (head.stage, head.writer) = (LogStage::Recovering, String::new());
            (head.watermark_us, head.idle_until_us) = (head.watermark_us.min(since_us).max(0), self.now_us());
            self.put_head(&head).await?;
        }
        Ok(())
    }

    /// The number of stored chunks of each body.
    async fn chunk_counts(&self) -> Result<BTreeMap<String, i32>, StoreError> {
        let mut counts = BTreeMap::new();
        for (id, _) in
            self.client.read_all::<(String, i32)>("SELECT DISTINCT id, piece FROM ks.bodies").await?
        {
            *counts.entry(id).or_insert(0) += 1;
        }
        Ok(counts)
    }
}
