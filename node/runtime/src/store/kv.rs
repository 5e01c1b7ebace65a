//! Typed, versioned documents over the store's key-value records.
//!
//! Format version 1 is stored bare, as the first releases wrote it; a later version starts with `#v2 `. A record that can't be
//! decoded, or has a newer version, is an error that names its key, and is never overwritten.

use super::partial;
use futures_util::future::try_join_all;
use playbook::base::version::ClusterVersion;
use serde::Serialize;
use serde::de::DeserializeOwned;
use storage::key_value::{self, Change};
use storage::{Store, StoreError, Ttl};

/// Concurrent reads during a scan.
const SCAN_CONCURRENCY: usize = 32;

/// How values are stored.
pub struct Format<T> {
    /// The newest version that can be read.
    pub version: u32,
    /// Until this cluster version is active, `version - 1` is written.
    pub since: ClusterVersion,
    /// Encodes a value in the given version.
    pub encode: fn(u32, &T) -> Result<String, String>,
    /// Decodes text of the given version, which is at most `version`.
    pub decode: fn(u32, &str) -> Result<T, String>,
}

impl<T: Serialize + DeserializeOwned> Format<T> {
    /// JSON, version 1.
    pub const JSON: Self = Format {
        version: 1,
        since: ClusterVersion::V1,
        encode: |_, value| serde_json::to_string(value).map_err(|error| error.to_string()),
        decode: |_, text| serde_json::from_str(text).map_err(|error| error.to_string()),
    };
}

impl Format<String> {
    /// Verbatim text, version 1.
    pub const TEXT: Self = Format {
        version: 1,
        since: ClusterVersion::V1,
        encode: |_, text| Ok(text.clone()),
        decode: |_, text| Ok(text.to_owned()),
    };
}

/// A record as it was last read or written, for [`Document::replace`]. The default is that of a missing record.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Revision(Option<String>);

/// The document under one key. Every method fails with the store's errors, and with [`StoreError::Corrupt`] for a record that
/// this program can't read.
pub struct Document<'a, T> {
    record: RawDocument<'a>,
    format: Format<T>,
}

impl<'a, T: Serialize + DeserializeOwned> Document<'a, T> {
    /// A document in [`Format::JSON`].
    pub fn new(store: &'a dyn Store, key: &str) -> Self {
        Document::with_format(store, key, Format::JSON)
    }

    /// All documents whose keys have a prefix, such as `/collection/`, in key order. Skips those that have expired by `now_ms`,
    /// and unreadable ones if [`partial`] results are allowed.
    pub async fn scan(
        store: &'a dyn Store,
        prefix: &str,
        now_ms: i64,
    ) -> Result<Vec<(String, T)>, StoreError> {
        let decode = |(key, text): (String, String)| {
            let value = Self::new(store, &key).decode(&text)?;
            Ok((key, value))
        };
        partial::collect(scan_text(store, prefix, now_ms).await?.into_iter().map(decode))
    }
}

impl<'a, T> Document<'a, T> {
    /// A document with a custom format.
    pub fn with_format(store: &'a dyn Store, key: &str, format: Format<T>) -> Self {
        Document {
            record: RawDocument { store, key: key.to_owned(), version: format.version, ttl: None },
            format,
        }
    }

    /// Sets a TTL on every update. A record that has expired by `ttl.now_ms` counts as missing.
    #[must_use]
    pub fn with_ttl(mut self, ttl: Ttl) -> Self {
        self.record.ttl = Some(ttl);
        self
    }

    /// The value; `None` if there is no record.
    pub async fn get(self) -> Result<Option<T>, StoreError> {
        Ok(self.read().await?.0)
    }

    /// Like `get`, but without consensus. Reflects every acknowledged write, and ignores the TTL.
    pub async fn peek(self) -> Result<Option<T>, StoreError> {
        let record = self.record.store.peek_record(&self.record.key).await?;
        record.map(|record| self.decode(&record.value)).transpose()
    }

    /// The value, and its revision.
    pub async fn read(self) -> Result<(Option<T>, Revision), StoreError> {
        let (revision, is_live) = self.record.read().await?;
        let value = revision.0.as_deref().filter(|_| is_live).map(|text| self.decode(text)).transpose()?;
        Ok((value, revision))
    }

    /// One compare-and-set, for a writer that keeps its state in memory. Advances `revision`, or returns false if another writer
    /// has changed the record since. Safe to repeat after an error.
    pub async fn replace(self, revision: &mut Revision, value: &T) -> Result<bool, StoreError> {
        self.record.replace(revision, self.encode(value)?).await
    }

    /// Changes the value, or deletes the record when `edit` leaves `None`. Writes nothing if `edit` fails or changes nothing.
    /// `edit` runs again when another writer came first ([`key_value::update`]); its last result is returned.
    pub async fn update_option<R: Send, E: From<StoreError> + Send>(
        self,
        mut edit: impl FnMut(&mut Option<T>) -> Result<R, E> + Send,
    ) -> Result<R, E> {
        let mut result = None;
        let mut change = |text: Option<&str>| {
            let mut value = text.map(|text| self.decode(text)).transpose()?;
            Ok(match (result.insert(edit(&mut value)), value) {
                (Err(_), _) => Change::Keep,
                (Ok(_), Some(value)) => Change::Set(self.encode(&value)?),
                (Ok(_), None) => Change::Delete,
            })
        };
        key_value::update(self.record.store, &self.record.key, self.record.ttl, &mut change).await?;
        result.expect("a successful update has called `edit`")
    }

    /// Deletes the record, if there is one.
    pub async fn delete(self) -> Result<(), StoreError> {
        self.update_option(|value| {
            *value = None;
            Ok(())
        })
        .await
    }

    fn decode(&self, text: &str) -> Result<T, StoreError> {
        let (version, body) = self.record.split_header(text)?;
        (self.format.decode)(version, body).map_err(|reason| unreadable(&self.record.key, &reason))
    }

    fn encode(&self, value: &T) -> Result<String, StoreError> {
        let Format { version, since, encode, .. } = self.format;
        let version = if version == 1 || since.is_active() { version } else { version - 1 };
        self.record.add_header(version, encode(version, value))
    }
}

/// These methods treat a missing record as the default value, so an empty list needs no record.
impl<T: Default + PartialEq> Document<'_, T> {
    pub async fn get_or_default(self) -> Result<T, StoreError> {
        Ok(self.read().await?.0.unwrap_or_default())
    }

    /// Like `get_or_default`, but without consensus, for polling a record that has no TTL. Reflects every acknowledged write.
    pub async fn peek_or_default(self) -> Result<T, StoreError> {
        Ok(self.peek().await?.unwrap_or_default())
    }

    /// Like [`Document::update_option`], with the default value in place of `None`.
    pub async fn try_update<R: Send, E: From<StoreError> + Send>(
        self,
        mut edit: impl FnMut(&mut T) -> Result<R, E> + Send,
    ) -> Result<R, E> {
        self.update_option(|stored| {
            let result = edit(stored.get_or_insert_default());
            stored.take_if(|value| *value == T::default());
            result
        })
        .await
    }

    /// Like `try_update`, with an infallible edit.
    pub async fn update<R: Send>(self, mut edit: impl FnMut(&mut T) -> R + Send) -> Result<R, StoreError> {
        self.try_update(|value| Ok(edit(value))).await
    }
}

/// The error for a record that can't be decoded.
pub fn unreadable(key: &str, reason: &str) -> StoreError {
    StoreError::Corrupt(format!("the record {key:?} can't be read, and is left unchanged: {reason}"))
}

/// The part of a document that does not depend on its type.
struct RawDocument<'a> {
    store: &'a dyn Store,
    key: String,
    version: u32,
    ttl: Option<Ttl>,
}

impl RawDocument<'_> {
    /// The record, and whether it has not expired.
    async fn read(&self) -> Result<(Revision, bool), StoreError> {
        let record = self.store.record(&self.key).await?;
        let is_live =
            record.as_ref().zip(self.ttl).is_none_or(|(record, ttl)| !record.is_expired(ttl.now_ms));
        Ok((Revision(record.map(|record| record.value)), is_live))
    }

    async fn replace(&self, revision: &mut Revision, text: String) -> Result<bool, StoreError> {
        let expected = revision.0.as_deref();
        let value = Some(&*text);
        let write = storage::RecordWrite { key: &self.key, expected, value, ttl: self.ttl };
        let is_stored = expected == value && self.ttl.is_none()
            || self.store.write_record(write).await?
            // An earlier attempt may have been applied, and its response lost.
            || self.store.value(&self.key).await?.as_deref() == value;
        if is_stored {
            revision.0 = Some(text);
        }
        Ok(is_stored)
    }

    /// Splits stored text into its format version and its body.
    fn split_header<'t>(&self, text: &'t str) -> Result<(u32, &'t str), StoreError> {
        let header = text.strip_prefix("#v").and_then(|rest| rest.split_once(' '));
        let (version, body) =
            header.and_then(|(version, body)| Some((version.parse().ok()?, body))).unwrap_or((1, text));
        if version > self.version {
            let reason = format!(
                "it has format version {version}, this program knows {}; use a newer release",
                self.version
            );
            return Err(unreadable(&self.key, &reason));
        }
        Ok((version, body))
    }

    fn add_header(&self, version: u32, body: Result<String, String>) -> Result<String, StoreError> {
        let body = body.map_err(|reason| {
            StoreError::Corrupt(format!("the record {:?} can't be encoded: {reason}", self.key))
        })?;
        Ok(if version == 1 { body } else { format!("#v{version} {body}") })
    }
}

async fn scan_text(
    store: &dyn Store,
    prefix: &str,
    now_ms: i64,
) -> Result<Vec<(String, String)>, StoreError> {
    let mut records = Vec::new();
    for keys in key_value::all_keys(store, prefix).await?.chunks(SCAN_CONCURRENCY) {
        for (key, record) in keys.iter().zip(try_join_all(keys.iter().map(|key| store.record(key))).await?) {
            records.extend(
                record.filter(|record| !record.is_expired(now_ms)).map(|record| (key.clone(), record.value)),
            );
        }
    }
    Ok(records)
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage::faulty::{Fault, Gate, Operation};
    use storage::{Faulty, KeyValueStore, Memory};

    fn list<'a>(store: &'a dyn Store, key: &str) -> Document<'a, Vec<u32>> {
        Document::new(store, key)
    }

    #[tokio::test]
    async fn unreadable_or_newer_record_is_an_error_and_is_not_overwritten() {
        for (text, expected) in
            [("[1,", "EOF"), ("", "EOF"), ("{}", "invalid type"), ("#v2 [1]", "format version 2")]
        {
            let store = Memory::new();
            store.compare_and_set("/a/k", None, text).await.unwrap();
            for outcome in [
                list(&store, "/a/k").get_or_default().await.map(drop),
                list(&store, "/a/k").update(|list| list.push(1)).await,
                list(&store, "/a/k").delete().await,
                Document::<Vec<u32>>::scan(&store, "/a/", 0).await.map(drop),
            ] {
                let Err(StoreError::Corrupt(error)) = outcome else { panic!("{text}: {outcome:?}") };
                assert!(error.contains("\"/a/k\"") && error.contains(expected), "{error}");
            }
            assert_eq!(store.value("/a/k").await.unwrap().as_deref(), Some(text));
        }
    }

    #[tokio::test]
    async fn bare_text_is_version_1_and_is_written_back_in_the_current_version() {
        let store = Memory::new();
        store.compare_and_set("k", None, "7").await.unwrap();
        let decode = |version, text: &str| match version {
            1 => Ok(vec![(Format::<u32>::JSON.decode)(1, text)?]),
            _ => (Format::JSON.decode)(1, text),
        };
        let document = || Document::with_format(&store, "k", Format { version: 2, decode, ..Format::JSON });
        document().update(|list| list.push(8)).await.unwrap();
        assert_eq!(store.value("k").await.unwrap().as_deref(), Some("#v2 [7,8]"));
        assert_eq!(document().get().await, Ok(Some(vec![7, 8])));
    }

    #[tokio::test]
    async fn update_retries_after_a_conflict_and_stores_no_empty_list() {
        let store = Faulty::new(std::sync::Arc::new(Memory::new()));
        let gate = Gate::new();
        store.queue(Operation::WriteRecord, Fault::HoldBefore(gate.clone()));
        let other = async {
            gate.wait_for_arrival().await;
            list(&store, "k").update(|list| list.push(1)).await.unwrap();
            gate.open();
        };
        let (outcome, ()) = tokio::join!(list(&store, "k").update(|list| list.push(2)), other);
        assert_eq!((outcome, list(&store, "k").get().await), (Ok(()), Ok(Some(vec![1, 2]))));

        let writes = store.calls(Operation::WriteRecord);
        let failing_edit = |list: &mut Vec<u32>| {
            list.clear();
            Err::<(), _>(StoreError::Unavailable("refused".into()))
        };
        assert!(list(&store, "k").try_update(failing_edit).await.is_err());
        list(&store, "k").update(|_| ()).await.unwrap();
        list(&store, "missing").update(|_| ()).await.unwrap();
        assert_eq!(store.calls(Operation::WriteRecord), writes);
        list(&store, "k").update(Vec::clear).await.unwrap();
        assert_eq!(store.value("k").await, Ok(None));
    }

    #[tokio::test]
    async fn a_document_expires_by_the_given_clock() {
        let store = Memory::new();
        let at = |now_ms| list(&store, "/a/k").with_ttl(Ttl { now_ms, duration_ms: 10 });
        at(0).update(|list| list.push(1)).await.unwrap();
        assert_eq!((at(9).get().await, at(10).get().await), (Ok(Some(vec![1])), Ok(None)));
        assert_eq!(Document::scan(&store, "/a/", 9).await, Ok(vec![("/a/k".to_owned(), vec![1_u32])]));
        assert_eq!(Document::<Vec<u32>>::scan(&store, "/a/", 10).await, Ok(vec![]));
        at(10).update(|list| list.push(2)).await.unwrap();
        assert_eq!(at(19).get().await, Ok(Some(vec![2])));
    }
}
