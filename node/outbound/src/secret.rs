//! Reads the secrets of channels and the passwords of sources, from an environment variable or a file. They are never in the playbook,
//! which everybody may read.

use std::path::Path;

/// The prefix of a channel's environment variable, as in `RAPPORT_CHANNEL_SECRET_SMS`.
const CHANNEL_ENV_PREFIX: &str = "RAPPORT_CHANNEL_SECRET_";
/// The prefix of a source's environment variable, as in `RAPPORT_SOURCE_SECRET_USAGE`.
const SOURCE_ENV_PREFIX: &str = "RAPPORT_SOURCE_SECRET_";

/// Reads a channel's secret from its variable, or else from its file. It is read for each message, so that a change takes effect
/// immediately. An empty secret counts as missing.
///
/// # Errors
/// The file exists but can't be read. This is an error so that no message is sent unsigned by accident.
pub fn read_for_channel(channel: &str, secrets_dir: Option<&Path>) -> Result<Option<Vec<u8>>, String> {
    find(&env_var_name(CHANNEL_ENV_PREFIX, channel), channel, secrets_dir)
        .map_err(|error| format!("the secret of channel {channel} can't be read: {error}"))
}

/// The error message for a secret that [`read_for_channel`] did not find.
pub fn missing_message(name: &str) -> String {
    format!("a secret is missing: {}", how_to_set(name))
}

/// Instructions for setting a channel's secret.
pub fn how_to_set(name: &str) -> String {
    format!("set {}, or write the file {name} in channel_secrets_dir", env_var_name(CHANNEL_ENV_PREFIX, name))
}

/// Reads a source's password from its variable, or else from the file `source-ID`.
///
/// # Errors
/// The password is missing, or its file can't be read. The message explains how to set it.
pub fn read_for_source(source: &str, secrets_dir: Option<&Path>) -> Result<Vec<u8>, String> {
    let variable = env_var_name(SOURCE_ENV_PREFIX, source);
    let file = format!("source-{source}");
    let password = find(&variable, &file, secrets_dir)
        .map_err(|error| format!("the password of source {source} can't be read: {error}"))?;
    let missing = || {
        format!(
            "source {source} has no password: set {variable}, or write the file {file} in channel_secrets_dir"
        )
    };
    password.ok_or_else(missing)
}

fn find(variable: &str, file: &str, secrets_dir: Option<&Path>) -> std::io::Result<Option<Vec<u8>>> {
    if let Ok(secret) = std::env::var(variable)
        && !secret.is_empty()
    {
        return Ok(Some(secret.into_bytes()));
    }
    let Some(dir) = secrets_dir else { return Ok(None) };
    // The name comes from the playbook, so prevent path traversal.
    let file = file.replace(['/', '\\'], "_");
    if file.starts_with('.') {
        return Ok(None);
    }
    match std::fs::read(dir.join(&file)) {
        Ok(bytes) => Ok(Some(bytes.trim_ascii_end().to_vec()).filter(|secret| !secret.is_empty())),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

fn env_var_name(prefix: &str, name: &str) -> String {
    let name = name.chars().map(|c| if c.is_ascii_alphanumeric() { c.to_ascii_uppercase() } else { '_' });
    prefix.chars().chain(name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_the_file_without_its_line_end() {
        let dir = tempfile::tempdir().expect("a directory");
        std::fs::write(dir.path().join("sms"), "s3cret\n").expect("written");
        std::fs::write(dir.path().join("empty"), "\n").expect("written");
        std::fs::create_dir(dir.path().join("dir")).expect("created");
        let read = |channel: &str| read_for_channel(channel, Some(dir.path()));
        assert_eq!(read("sms"), Ok(Some(b"s3cret".to_vec())));
        assert_eq!(read("empty"), Ok(None));
        assert_eq!(read("push"), Ok(None));
        assert_eq!(read("../sms"), Ok(None));
        assert!(read("dir").is_err());
        assert_eq!(read_for_channel("sms", None), Ok(None));
        assert_eq!(env_var_name(CHANNEL_ENV_PREFIX, "sms-2.de"), "RAPPORT_CHANNEL_SECRET_SMS_2_DE");
    }

    #[test]
    fn a_source_password_is_separate_from_channel_secrets() {
        let dir = tempfile::tempdir().expect("a directory");
        std::fs::write(dir.path().join("sms"), "of the channel").expect("written");
        let error = read_for_source("sms", Some(dir.path())).expect_err("no password is set");
        assert!(error.contains("RAPPORT_SOURCE_SECRET_SMS") && error.contains("source-sms"), "{error}");
        std::fs::write(dir.path().join("source-sms"), "pw\n").expect("written");
        assert_eq!(read_for_source("sms", Some(dir.path())), Ok(b"pw".to_vec()));
    }
}
