//! A playbook's original files, with comments and order, kept for further editing.
//!
//! Nodes always run the canonical form, which has the same id. Both are stored in chunks that versions share. The versions of drafts
//! and large playbooks exist only in this form.

use crate::files::edition;
use crate::versions::catalogue_versions::authored_id;
use crate::versions::chunks;
use crate::versions::recent::files_bytes;
use crate::{AcceptedPlaybook, PlaybookError, PlaybookFiles, Playbooks, run_blocking};
use bytes::Bytes;
use compiler::edition::Edition;
use node_runtime::store::kv::{Document, Format, unreadable};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io;
use std::sync::Arc;
use storage::{PlaybookRow, Store};

/// The key of a playbook's files is this prefix followed by its id.
const KEY_PREFIX: &str = "playbook-files/";
const FORMAT: Format<StoredFiles> = Format {
    version: 2,
    decode: |version, text| match version {
        1 => Ok(StoredFiles::Packed(text.to_owned())),
        _ => serde_json::from_str(text).map_err(|error| error.to_string()),
    },
    ..Format::JSON
};

#[derive(Serialize, Deserialize)]
enum StoredFiles {
    /// Format 1: compressed [`UploadedFiles`].
    Packed(String),
    /// The hashes of the chunks.
    Chunked {
        files: Vec<String>,
        canonical: Vec<String>,
        #[serde(rename = "began_from")]
        base_id: Option<String>,
        stored_at_ms: i64,
    },
}

/// A playbook's files as uploaded.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UploadedFiles {
    pub files: PlaybookFiles,
    /// The id of the base playbook, if the author specified one.
    #[serde(rename = "began_from")]
    pub base_id: Option<String>,
}

impl From<PlaybookFiles> for UploadedFiles {
    fn from(files: PlaybookFiles) -> Self {
        UploadedFiles { files, base_id: None }
    }
}

impl Playbooks {
    /// The files of a stored playbook, in the current edition; `None`: only its canonical form is kept.
    pub async fn uploaded_files(&self, id: &str) -> Result<Option<UploadedFiles>, PlaybookError> {
        let Some((mut uploaded, edition)) = self.original_files(id).await? else { return Ok(None) };
        if edition < Edition::of_files() {
            uploaded.files = self.convert_once(uploaded.files, edition).await?;
        }
        Ok(Some(uploaded))
    }

    /// The files as their author has them, with their edition.
    pub(crate) async fn original_files(
        &self,
        id: &str,
    ) -> Result<Option<(UploadedFiles, Edition)>, PlaybookError> {
        let mut uploaded = match self.files_document(id).get().await? {
            None => return Ok(None),
            Some(StoredFiles::Packed(text)) => decode(id, move || chunks::unpack(&text)).await?,
            Some(StoredFiles::Chunked { files, base_id, .. }) => {
                UploadedFiles { files: self.read_files(id, files).await?, base_id }
            }
        };
        let unmark = move || {
            let edition = edition::unmark(&mut uploaded.files);
            Some((uploaded, edition))
        };
        run_blocking(unmark).await
    }

    async fn convert_once(
        &self,
        files: PlaybookFiles,
        edition: Edition,
    ) -> Result<PlaybookFiles, PlaybookError> {
        let conversions = &self.editing.conversions;
        if let Some(conversion) = conversions.find(|conversion| conversion[0] == files) {
            return Ok(conversion[1].clone());
        }

        let original = files.clone();
        let converted = run_blocking(move || edition::convert(files, edition)).await??;
        conversions.insert(Arc::new([original, converted.clone()]), 2 * files_bytes(&converted), |_| false);
        Ok(converted)
    }

    /// [`UploadedFiles::base_id`], without reading the files.
    pub(crate) async fn base_id(&self, id: &str) -> Result<Option<String>, PlaybookError> {
        match self.files_document(id).get().await? {
            Some(StoredFiles::Chunked { base_id, .. }) => Ok(base_id),
            _ => Ok(self.original_files(id).await?.and_then(|(uploaded, _)| uploaded.base_id)),
        }
    }

    /// Stores a playbook's files. The latest upload for an id wins.
    pub(crate) async fn store_uploaded_files(
        &self,
        accepted: &AcceptedPlaybook,
        uploaded: UploadedFiles,
    ) -> Result<(), PlaybookError> {
        let UploadedFiles { files, base_id } = uploaded;
        let encode = move || serde_json::to_vec(&edition::mark(files)).expect("strings serialise to JSON");
        let json = run_blocking(encode).await?;
        let stored = StoredFiles::Chunked {
            files: chunks::write(&*self.store, json.into()).await?,
            canonical: chunks::write(&*self.store, Bytes::from_owner(accepted.canonical.clone())).await?,
            base_id: base_id.map(|id| authored_id(&id).to_owned()),
            stored_at_ms: (self.clock)().ms(),
        };
        let (_, mut revision) = self.files_document(&accepted.playbook.id).read().await?;
        // A concurrent writer has uploaded the same playbook, so losing the race is harmless.
        self.files_document(&accepted.playbook.id).replace(&mut revision, &stored).await?;
        Ok(())
    }

    async fn read_files(&self, id: &str, hashes: Vec<String>) -> Result<PlaybookFiles, PlaybookError> {
        if let Some((_, files)) = self.editing.files.find(|(other, _)| *other == hashes) {
            return Ok(files.to_vec());
        }

        let json = chunks::read(&*self.store, &hashes).await?;
        let files: PlaybookFiles = decode(id, move || Ok(json)).await?;
        self.editing.files.insert(
            (hashes.clone(), files.clone().into()),
            files_bytes(&files),
            |(other, _)| *other == hashes,
        );
        Ok(files)
    }

    fn files_document(&self, id: &str) -> Document<'_, StoredFiles> {
        document(&*self.store, id)
    }
}

/// The row of a version, assembled from its chunks.
pub(crate) async fn chunked_row(store: &dyn Store, id: &str) -> Result<PlaybookRow, PlaybookError> {
    let Some(StoredFiles::Chunked { canonical, stored_at_ms, .. }) = document(store, id).get().await? else {
        return Err(PlaybookError::Unknown(id.to_owned()));
    };
    let body = chunks::read(store, &canonical).await?.into();
    Ok(PlaybookRow { id: authored_id(id).to_owned(), stored_at_ms, body })
}

fn document<'a>(store: &'a dyn Store, id: &str) -> Document<'a, StoredFiles> {
    Document::with_format(store, &key(id), FORMAT)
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
    use storage::Memory;

    fn open(store: &Arc<dyn Store>) -> Playbooks {
        Playbooks::new(Arc::clone(store), Arc::new(|| Timestamp::from_ms(0)))
    }

    fn sample_upload() -> UploadedFiles {
        let text = "# why\ntags: [{id: n, type: int}]\noffers: [{id: a}]\n";
        UploadedFiles { files: vec![("a.yaml".to_owned(), text.to_owned())], base_id: Some("p-1".to_owned()) }
    }

    #[actix_web::test]
    async fn another_node_reads_the_version_of_a_draft_from_its_chunks() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let id = open(&store).accept_draft(sample_upload()).await.unwrap().playbook.id.clone();
        assert!(store.playbooks().await.unwrap().is_empty());
        assert_eq!(open(&store).by_id(&id).await.unwrap().id, id);
        assert_eq!(open(&store).uploaded_files(&id).await.unwrap(), Some(sample_upload()));
    }

    #[actix_web::test]
    async fn files_in_the_first_format_are_read() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let packed = chunks::pack(&serde_json::to_vec(&sample_upload()).unwrap());
        for (id, text) in [("old", packed), ("damaged", "nonsense".to_owned())] {
            let record = Document::with_format(&*store, &key(id), Format::TEXT);
            record.replace(&mut Revision::default(), &text).await.unwrap();
        }
        assert_eq!(open(&store).uploaded_files("old").await.unwrap(), Some(sample_upload()));
        assert_eq!(open(&store).base_id("old").await.unwrap(), sample_upload().base_id);
        assert!(open(&store).uploaded_files("damaged").await.is_err());
    }
}
