//! A playbook's original files, with comments and order, kept for further editing.
//!
//! Nodes always run the canonical form, which has the same id.

use super::editions::written_id;
use super::{PlaybookError, PlaybookFiles, Playbooks, compiling::run_blocking};
use base64::prelude::{BASE64_STANDARD, Engine};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use node_runtime::store::kv::{Document, Format, Revision, unreadable};
use serde::{Deserialize, Serialize};
use std::io::{Read, Write};

/// The key of a playbook's files, before its id.
const KEY_PREFIX: &str = "playbook-files/";
/// A record is one value of the store. Of larger files only the canonical form is kept.
const RECORD_BYTES_MAX: usize = 4 << 20;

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
        Ok(self.read_sent_files(&format!("{KEY_PREFIX}{}", written_id(id))).await?.0)
    }

    /// Decodes on a blocking thread, so the document itself is plain text.
    async fn read_sent_files(&self, key: &str) -> Result<(Option<SentFiles>, Revision), PlaybookError> {
        let (packed, revision) = Document::with_format(&*self.store, key, Format::TEXT).read().await?;
        let files = run_blocking(move || packed.as_deref().map(unpack).transpose()).await?;
        Ok((files.map_err(|why| unreadable(key, &why))?, revision))
    }

    /// Keeps the files of a playbook. The last ones with the same id count.
    pub(super) async fn keep_sent_files(&self, id: &str, sent: SentFiles) -> Result<(), PlaybookError> {
        let sent = SentFiles { began_from: sent.began_from.map(|id| written_id(&id).to_owned()), ..sent };
        let packed = run_blocking(move || pack(&sent)).await?;
        let packed = packed.map_err(|error| PlaybookError::Unreadable(error.to_string()))?;
        if packed.len() > RECORD_BYTES_MAX {
            return Ok(());
        }
        let key = format!("{KEY_PREFIX}{id}");
        let (_, mut revision) = self.read_sent_files(&key).await?;
        // Somebody who replaced it at this moment has sent the same playbook.
        Document::with_format(&*self.store, &key, Format::TEXT).replace(&mut revision, &packed).await?;
        Ok(())
    }
}

fn pack(sent: &SentFiles) -> Result<String, std::io::Error> {
    let mut packer = GzEncoder::new(Vec::new(), Compression::default());
    packer.write_all(&serde_json::to_vec(sent)?)?;
    Ok(BASE64_STANDARD.encode(packer.finish()?))
}

fn unpack(text: &str) -> Result<SentFiles, String> {
    let packed = BASE64_STANDARD.decode(text).map_err(|error| error.to_string())?;
    let mut text = Vec::new();
    GzDecoder::new(packed.as_slice()).read_to_end(&mut text).map_err(|error| error.to_string())?;
    serde_json::from_slice(&text).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_come_back_as_they_were_sent() {
        let files = vec![("a.yaml".to_owned(), "# why\noffers: []\n".to_owned())];
        let sent = SentFiles { files, began_from: Some("p-1".to_owned()) };
        let packed = pack(&sent).expect("memory");
        assert_eq!(unpack(&packed), Ok(sent));
        assert!(unpack("nonsense").is_err());
    }
}
