//! Where a channel's secret is, and the password of a source: a variable of the environment, or a file. Never the
//! playbook, which everybody may read.

use std::path::Path;

/// Before the channel's name in the environment: `RAPPORT_CHANNEL_SECRET_SMS`.
const VARIABLE: &str = "RAPPORT_CHANNEL_SECRET_";
/// The same for a source: `RAPPORT_SOURCE_SECRET_USAGE`.
const SOURCE_VARIABLE: &str = "RAPPORT_SOURCE_SECRET_";

/// The channel's secret: its variable, else its file. Read for each message, so that a new one counts at
/// once. An empty one is none.
///
/// # Errors
/// When the file is there and can't be read: a message must not leave unsigned by accident.
pub fn of_channel(channel: &str, secrets_dir: Option<&Path>) -> Result<Option<Vec<u8>>, String> {
    find(&variable(VARIABLE, channel), channel, secrets_dir)
        .map_err(|error| format!("the secret of channel {channel} can't be read: {error}"))
}

/// Says where a secret belongs that [`of_channel`] did not find.
pub fn missing(name: &str) -> String {
    format!("a secret is missing: {}", how_to_set(name))
}

/// Where a channel's secret belongs, as an instruction.
pub fn how_to_set(name: &str) -> String {
    format!("set {}, or write the file {name} in channel_secrets_dir", variable(VARIABLE, name))
}

/// The password of a source: its variable, else the file `source-` and its id.
///
/// # Errors
/// When there is none, or its file can't be read; the text says where it belongs.
pub fn of_source(source: &str, secrets_dir: Option<&Path>) -> Result<Vec<u8>, String> {
    let (variable, file) = (variable(SOURCE_VARIABLE, source), format!("source-{source}"));
    let found = find(&variable, &file, secrets_dir)
        .map_err(|error| format!("the password of source {source} can't be read: {error}"))?;
    let missing = || {
        format!(
            "source {source} has no password: set {variable}, or write the file {file} in channel_secrets_dir"
        )
    };
    found.ok_or_else(missing)
}

fn find(variable: &str, file: &str, secrets_dir: Option<&Path>) -> std::io::Result<Option<Vec<u8>>> {
    if let Ok(secret) = std::env::var(variable)
        && !secret.is_empty()
    {
        return Ok(Some(secret.into_bytes()));
    }
    let Some(dir) = secrets_dir else { return Ok(None) };
    // The name comes from the playbook: it must not lead out of the directory.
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

fn variable(before: &str, name: &str) -> String {
    let name = name.chars().map(|c| if c.is_ascii_alphanumeric() { c.to_ascii_uppercase() } else { '_' });
    before.chars().chain(name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_the_file_without_its_line_end() {
        let dir = tempfile::tempdir().expect("a directory");
        std::fs::write(dir.path().join("sms"), "s3cret\n").expect("written");
        std::fs::write(dir.path().join("empty"), "\n").expect("written");
        std::fs::create_dir(dir.path().join("dir")).expect("made");
        let of = |channel: &str| of_channel(channel, Some(dir.path()));
        assert_eq!(of("sms"), Ok(Some(b"s3cret".to_vec())));
        assert_eq!(of("empty"), Ok(None));
        assert_eq!(of("push"), Ok(None));
        assert_eq!(of("../sms"), Ok(None));
        assert!(of("dir").is_err());
        assert_eq!(of_channel("sms", None), Ok(None));
        assert_eq!(variable(VARIABLE, "sms-2.de"), "RAPPORT_CHANNEL_SECRET_SMS_2_DE");
    }

    #[test]
    fn the_password_of_a_source_has_a_place_of_its_own() {
        let dir = tempfile::tempdir().expect("a directory");
        std::fs::write(dir.path().join("sms"), "of the channel").expect("written");
        let missing = of_source("sms", Some(dir.path())).expect_err("none yet");
        assert!(missing.contains("RAPPORT_SOURCE_SECRET_SMS") && missing.contains("source-sms"), "{missing}");
        std::fs::write(dir.path().join("source-sms"), "pw\n").expect("written");
        assert_eq!(of_source("sms", Some(dir.path())), Ok(b"pw".to_vec()));
    }
}
