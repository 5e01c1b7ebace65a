//! The first token: without it nobody could hand out others.
//!
//! A node that asks for tokens and finds none of an admin makes one. It is printed once, or written to `admin_token_file`. A file that
//! is there already is read instead. No two stores get the same one.

use crate::access::auth_mode::AuthMode;
use crate::access::token::new_secret;
use crate::access::token_registry::{AccessError, TokenRegistry};
use node_runtime::error::NodeError;
use std::fs;
use std::io::{self, Write};
use std::path::Path;
use tempfile::NamedTempFile;
use tracing::{error, info};

/// Under which a token of a file is listed.
const FILE_TOKEN: &str = "admin_token_file";
/// Shorter ones can be guessed.
const SECRET_BYTES_MIN: usize = 24;
const SECRET_BYTES_MAX: usize = 512;

/// Ensures that an admin token exists. The returned value is to be shown to the operator once.
///
/// # Errors
/// The file can't be read or written or holds no token, or the store failed.
pub async fn provide_admin_token(
    registry: &TokenRegistry,
    file: Option<&Path>,
) -> Result<Option<String>, NodeError> {
    let Some(file) = file else {
        if registry.auth_mode() != AuthMode::Closed || registry.has_admin() {
            return Ok(None);
        }
        let secret = new_secret().map_err(|error| NodeError::system("a token", &error))?;
        let is_first = registry.admit_admin(&secret, "first admin", true).await.map_err(access_error)?;
        return Ok(is_first.then_some(secret));
    };
    let (secret, is_ours) = match read_token(file)? {
        Some(secret) => (secret, false),
        None if registry.has_admin() => {
            info!("an admin has a token already: admin_token_file is not written");
            return Ok(None);
        }
        None => {
            let secret = new_secret().map_err(|error| NodeError::system("a token", &error))?;
            // The file first: a token that nobody has would lock everybody out.
            match write_token(file, &secret) {
                Ok(()) => (secret, true),
                // Another node that shares the file was first.
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                    (read_token(file)?.ok_or_else(|| wrong(file, &error))?, false)
                }
                Err(error) => return Err(wrong(file, &error)),
            }
        }
    };
    match (registry.admit_admin(&secret, FILE_TOKEN, is_ours).await.map_err(access_error)?, is_ours) {
        (true, true) => info!(file = %file.display(), "wrote a token for an admin"),
        (true, false) => {}
        (false, true) => {
            let _ = fs::remove_file(file);
            info!("another node has given an admin a token: admin_token_file is not written");
        }
        (false, false) => {
            error!(file = %file.display(), "the token in admin_token_file was revoked: put another one there, or delete the file");
        }
    }
    Ok(None)
}

/// What a file holds; `None`: there is none.
fn read_token(file: &Path) -> Result<Option<String>, NodeError> {
    let text = match fs::read_to_string(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        read => read.map_err(|error| wrong(file, &error))?,
    };
    let secret = text.trim();
    let fits = (SECRET_BYTES_MIN..=SECRET_BYTES_MAX).contains(&secret.len());
    match fits && secret.bytes().all(|byte| byte.is_ascii_graphic()) {
        true => Ok(Some(secret.to_owned())),
        false => Err(wrong(
            file,
            &format!(
                "holds no token: write one line of {SECRET_BYTES_MIN} to {SECRET_BYTES_MAX} letters and \
                 digits, or delete the file, and the node creates one"
            ),
        )),
    }
}

/// Only the node's own user may read it, and nobody finds half of it.
fn write_token(file: &Path, secret: &str) -> io::Result<()> {
    let dir = file.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let mut written = NamedTempFile::new_in(dir)?;
    written.write_all(format!("{secret}\n").as_bytes())?;
    written.as_file().sync_all()?;
    written.persist_noclobber(file).map(drop).map_err(|error| error.error)
}

fn wrong(file: &Path, error: &dyn std::fmt::Display) -> NodeError {
    NodeError::Options(format!("admin_token_file: {}: {error}", file.display()))
}

/// An error of the tokens, at the start of a node.
pub fn access_error(error: AccessError) -> NodeError {
    match error {
        AccessError::Store(error) => NodeError::Store(error),
        error => NodeError::Unreadable(error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_runtime::options::AccessMode;
    use playbook::Timestamp;
    use std::os::unix::fs::PermissionsExt;
    use std::sync::Arc;
    use storage::{Memory, Store};

    async fn registry(store: &Arc<dyn Store>) -> TokenRegistry {
        let clock = Arc::new(|| Timestamp::from_ms(1));
        let registry = TokenRegistry::new(Arc::clone(store), clock, AccessMode::Tokens, false);
        registry.begin().await.expect("read");
        registry
    }

    #[tokio::test]
    async fn the_first_start_shows_a_token_and_no_other_does() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let first = registry(&store).await;
        let shown = provide_admin_token(&first, None).await.expect("a store").expect("a token");
        assert!(first.check(&shown).expect("known").role.as_ref().expect("a role").is_admin());
        assert!(provide_admin_token(&registry(&store).await, None).await.expect("a store").is_none());
    }

    #[tokio::test]
    async fn a_file_is_written_once_or_read() {
        let (dir, store) =
            (tempfile::tempdir().expect("a directory"), Arc::new(Memory::default()) as Arc<dyn Store>);
        let file = dir.path().join("admin-token");
        let first = registry(&store).await;
        assert_eq!(provide_admin_token(&first, Some(&file)).await.expect("written"), None);
        let secret = fs::read_to_string(&file).expect("written");
        assert!(first.check(secret.trim()).is_ok());
        assert_eq!(fs::metadata(&file).expect("written").permissions().mode() & 0o777, 0o600);

        let given = dir.path().join("given");
        fs::write(&given, "a-secret-that-somebody-made\n").expect("written");
        let next = registry(&store).await;
        for _ in 0..2 {
            provide_admin_token(&next, Some(&given)).await.expect("read");
        }
        let known = next.check("a-secret-that-somebody-made").expect("known");
        assert_eq!(next.list().await.expect("read").len(), 2);

        next.revoke(&known.stored.id).await.expect("revoked");
        provide_admin_token(&next, Some(&given)).await.expect("read");
        assert!(next.check("a-secret-that-somebody-made").is_err(), "a restart does not bring it back");

        fs::write(&given, "short\n").expect("written");
        let error = provide_admin_token(&next, Some(&given)).await.expect_err("no token").to_string();
        assert!(
            error.contains("given") && error.contains("holds no token") && !error.contains("short\n"),
            "{error}"
        );
        let missing = dir.path().join("missing");
        provide_admin_token(&next, Some(&missing)).await.expect("nothing to do");
        assert!(!missing.exists(), "an admin has a token");
    }
}
