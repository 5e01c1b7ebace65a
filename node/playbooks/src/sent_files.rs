//! A playbook's original files, with comments and order, kept for further editing.
//!
//! Nodes always run the canonical form, which has the same id. Both are stored in chunks that versions share. The version of a draft
//! exists only in this form until it is activated.

use super::editions::authored_id;
use super::{AcceptedPlaybook, PlaybookError, PlaybookFiles, Playbooks, chunks, compiling::run_blocking};
use bytes::Bytes;
use node_runtime::store::kv::{Document, Format, unreadable};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io;
use storage::PlaybookRow;

/// The key of a playbook's files, before its id.
const KEY_PREFIX: &str = "playbook-files/";
const FORMAT: Format<Stored> = Format {
    version: 2,
    decode: |version, text| match version {
        1 => Ok(Stored::Packed(text.to_owned())),
        _ => serde_json::from_str(text).map_err(|error| error.to_string()),
    },
    ..Format::JSON
};

#[derive(Serialize, Deserialize)]
enum Stored {
    /// Format 1: compressed [`SentFiles`].
    Packed(String),
    /// The hashes of the chunks.
    Chunked { files: Vec<String>, canonical: Vec<String>, began_from: Option<String>, stored_at_ms: i64 },
}

/// What the author of a playbook sent.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SentFiles {
    /// Name and text of each.
    pub files: PlaybookFiles,
    /// The playbook that the author began from; `None`: the author did not say.
    pub began_from: Option<String>,
}

impl From<PlaybookFiles> for SentFiles {
    fn from(files: PlaybookFiles) -> Self {
        SentFiles { files, began_from: None }
    }
}

impl Playbooks {
    /// The files of a stored playbook; `None`: only its canonical form is kept.
    pub async fn sent_files(&self, id: &str) -> Result<Option<SentFiles>, PlaybookError> {
        Ok(match self.files_document(id).get().await? {
            None => None,
            Some(Stored::Packed(text)) => Some(decode(id, move || chunks::unpack(&text)).await?),
            Some(Stored::Chunked { files, began_from, .. }) => {
                let json = chunks::read(&*self.store, &files).await?;
                Some(SentFiles { files: decode(id, move || Ok(json)).await?, began_from })
            }
        })
    }

    /// [`SentFiles::began_from`], without reading the files.
    pub(super) async fn began_from(&self, id: &str) -> Result<Option<String>, PlaybookError> {
        match self.files_document(id).get().await? {
            Some(Stored::Chunked { began_from, .. }) => Ok(began_from),
            _ => Ok(self.sent_files(id).await?.and_then(|sent| sent.began_from)),
        }
    }

    /// The row of a version, assembled from its chunks.
    pub(super) async fn chunked_row(&self, id: &str) -> Result<PlaybookRow, PlaybookError> {
        let Some(Stored::Chunked { canonical, stored_at_ms, .. }) = self.files_document(id).get().await?
        else {
            return Err(PlaybookError::Unknown(id.to_owned()));
        };
        let body = chunks::read(&*self.store, &canonical).await?.into();
        Ok(PlaybookRow { id: authored_id(id).to_owned(), stored_at_ms, body })
    }

    /// Keeps the files of a playbook. The last ones with the same id count.
    pub(super) async fn keep_sent_files(
        &self,
        accepted: &AcceptedPlaybook,
        sent: SentFiles,
    ) -> Result<(), PlaybookError> {
        let SentFiles { files, began_from } = sent;
        let json = run_blocking(move || serde_json::to_vec(&files).expect("texts are JSON")).await?;
        let stored = Stored::Chunked {
            files: chunks::write(&*self.store, json.into()).await?,
            canonical: chunks::write(&*self.store, Bytes::from_owner(accepted.canonical.clone())).await?,
            began_from: began_from.map(|id| authored_id(&id).to_owned()),
            stored_at_ms: (self.clock)().ms(),
        };
        let (_, mut revision) = self.files_document(&accepted.playbook.id).read().await?;
        // Somebody who replaced it at this moment has sent the same playbook.
        self.files_document(&accepted.playbook.id).replace(&mut revision, &stored).await?;
        Ok(())
    }

    fn files_document(&self, id: &str) -> Document<'_, Stored> {
        Document::with_format(&*self.store, &key(id), FORMAT)
    }
}

fn key(id: &str) -> String {
    format!("{KEY_PREFIX}{}", authored_id(id))
}

/// Reads and parses JSON on a blocking thread.
async fn decode<T: DeserializeOwned + Send + 'static>(
    id: &str,
    read: impl FnOnce() -> io::Result<Vec<u8>> + Send + 'static,
) -> Result<T, PlaybookError> {
    let decoded = run_blocking(move || io::Result::<T>::Ok(serde_json::from_slice(&read()?)?)).await?;
    Ok(decoded.map_err(|error| unreadable(&key(id), &error.to_string()))?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_runtime::store::kv::Revision;
    use playbook::Timestamp;
    use std::sync::Arc;
    use storage::{Memory, Store};

    fn open(store: &Arc<dyn Store>) -> Playbooks {
        Playbooks::new(Arc::clone(store), Arc::new(|| Timestamp::from_ms(0)))
    }

    fn sent() -> SentFiles {
        let text = "# why\ntags: [{id: n, type: int}]\noffers: [{id: a}]\n";
        SentFiles { files: vec![("a.yaml".to_owned(), text.to_owned())], began_from: Some("p-1".to_owned()) }
    }

    #[actix_web::test]
    async fn another_node_reads_the_version_of_a_draft_from_its_chunks() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let id = open(&store).accept_draft(sent()).await.unwrap().playbook.id.clone();
        assert!(store.playbooks().await.unwrap().is_empty());
        assert_eq!(open(&store).by_id(&id).await.unwrap().id, id);
        assert_eq!(open(&store).sent_files(&id).await.unwrap(), Some(sent()));
    }

    #[actix_web::test]
    async fn files_in_the_first_format_are_read() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let packed = chunks::pack(&serde_json::to_vec(&sent()).unwrap());
        for (id, text) in [("old", packed), ("damaged", "nonsense".to_owned())] {
            let record = Document::with_format(&*store, &key(id), Format::TEXT);
            record.replace(&mut Revision::default(), &text).await.unwrap();
        }
        assert_eq!(open(&store).sent_files("old").await.unwrap(), Some(sent()));
        assert_eq!(open(&store).began_from("old").await.unwrap(), sent().began_from);
        assert!(open(&store).sent_files("damaged").await.is_err());
    }
}
