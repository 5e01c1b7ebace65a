//! Bootstraps the first admin token, which is needed to issue all others.
//!
//! A node that requires tokens and finds no admin token creates one. It is printed once, or written to `admin_token_file`. An existing file
//! is read instead. Every store gets a different token.

use crate::access::auth_mode::AuthMode;
use crate::access::token::new_secret;
use crate::access::token_registry::{AccessError, TokenRegistry};
use node_runtime::error::NodeError;
use std::fs;
use std::io::{self, Write};
use std::path::Path;
use tempfile::NamedTempFile;
use tracing::{error, info};

/// The name under which the file's token is listed.
const FILE_TOKEN_NAME: &str = "admin_token_file";
/// Shorter secrets could be guessed.
const SECRET_BYTES_MIN: usize = 24;
const SECRET_BYTES_MAX: usize = 512;

/// Ensures that an admin token exists. The returned value is to be shown to the operator once.
///
/// # Errors
/// The file can't be read or written or holds no token, or the store failed.
pub async fn ensure_admin_token(
    registry: &TokenRegistry,
    file: Option<&Path>,
) -> Result<Option<String>, NodeError> {
    let Some(file) = file else {
        if registry.auth_mode() != AuthMode::Required || registry.has_admin() {
            return Ok(None);
        }
        let secret = new_secret().map_err(|error| NodeError::system("a token", &error))?;
        let is_first = registry.register_admin(&secret, "first admin", true).await.map_err(access_error)?;
        return Ok(is_first.then_some(secret));
    };
    let (secret, is_generated) = match read_token(file)? {
        Some(secret) => (secret, false),
        None if registry.has_admin() => {
            info!("an admin has a token already: admin_token_file is not written");
            return Ok(None);
        }
        None => {
            let secret = new_secret().map_err(|error| NodeError::system("a token", &error))?;
            // Write the file first: registering a token that is then lost would lock everybody out.
            match write_token(file, &secret) {
                Ok(()) => (secret, true),
                // Another node that shares the file was first.
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                    (read_token(file)?.ok_or_else(|| file_error(file, &error))?, false)
                }
                Err(error) => return Err(file_error(file, &error)),
            }
        }
    };
    match (
        registry.register_admin(&secret, FILE_TOKEN_NAME, is_generated).await.map_err(access_error)?,
        is_generated,
    ) {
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

/// Reads the token, or returns `None` if the file does not exist.
fn read_token(file: &Path) -> Result<Option<String>, NodeError> {
    let text = match fs::read_to_string(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        result => result.map_err(|error| file_error(file, &error))?,
    };
    let secret = text.trim();
    let has_valid_length = (SECRET_BYTES_MIN..=SECRET_BYTES_MAX).contains(&secret.len());
    if has_valid_length && secret.bytes().all(|byte| byte.is_ascii_graphic()) {
        Ok(Some(secret.to_owned()))
    } else {
        Err(file_error(
            file,
            &format!(
                "holds no token: write one line of {SECRET_BYTES_MIN} to {SECRET_BYTES_MAX} letters and \
                 digits, or delete the file, and the node creates one"
            ),
        ))
    }
}

/// Writes the file atomically, readable only by the node's user.
fn write_token(file: &Path, secret: &str) -> io::Result<()> {
    let dir = file.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let mut temp_file = NamedTempFile::new_in(dir)?;
    temp_file.write_all(format!("{secret}\n").as_bytes())?;
    temp_file.as_file().sync_all()?;
    temp_file.persist_noclobber(file).map(drop).map_err(|error| error.error)
}

fn file_error(file: &Path, error: &dyn std::fmt::Display) -> NodeError {
    NodeError::Options(format!("admin_token_file: {}: {error}", file.display()))
}

/// Converts a token registry error into a startup error.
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
        registry.init().await.expect("read");
        registry
    }

    #[tokio::test]
    async fn only_the_first_start_prints_a_token() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let first = registry(&store).await;
        let secret = ensure_admin_token(&first, None).await.expect("a store").expect("a token");
        assert!(first.authenticate(&secret).expect("valid token").role.as_ref().expect("a role").is_admin());
        assert!(ensure_admin_token(&registry(&store).await, None).await.expect("a store").is_none());
    }

    #[tokio::test]
    async fn a_file_is_written_once_or_read() {
        let dir = tempfile::tempdir().expect("a directory");
        let store = Arc::new(Memory::default()) as Arc<dyn Store>;
        let file = dir.path().join("admin-token");
        let first = registry(&store).await;
        assert_eq!(ensure_admin_token(&first, Some(&file)).await.expect("written"), None);
        let secret = fs::read_to_string(&file).expect("written");
        assert!(first.authenticate(secret.trim()).is_ok());
        assert_eq!(fs::metadata(&file).expect("written").permissions().mode() & 0o777, 0o600);

        let provided = dir.path().join("given");
        fs::write(&provided, "a-secret-that-somebody-made\n").expect("written");
        let next = registry(&store).await;
        for _ in 0..2 {
            ensure_admin_token(&next, Some(&provided)).await.expect("read");
        }
        let token = next.authenticate("a-secret-that-somebody-made").expect("valid token");
        assert_eq!(next.list().await.expect("read").len(), 2);

        next.revoke(&token.stored.id).await.expect("revoked");
        ensure_admin_token(&next, Some(&provided)).await.expect("read");
        assert!(
            next.authenticate("a-secret-that-somebody-made").is_err(),
            "a restart does not restore a revoked token"
        );

        fs::write(&provided, "short\n").expect("written");
        let error = ensure_admin_token(&next, Some(&provided)).await.expect_err("no token").to_string();
        assert!(
            error.contains("given") && error.contains("holds no token") && !error.contains("short\n"),
            "{error}"
        );
        let missing = dir.path().join("missing");
        ensure_admin_token(&next, Some(&missing)).await.expect("nothing to do");
        assert!(!missing.exists(), "no file is written if an admin token exists");
    }
}
