//! Reads each secret option `NAME` from the file that `NAME_file` names.

use super::{NodeOptions, keys};
use crate::error::NodeError;
use std::io::Read;

/// Far more than any secret, so that a wrong path can't fill the memory.
const FILE_BYTES_MAX: usize = 64 << 10;

impl NodeOptions {
    /// Loads each secret from its file, without the trailing line break.
    pub fn with_secret_files(mut self) -> Result<NodeOptions, NodeError> {
        let fields = keys::fields_of(&self);
        for (name, value) in &fields {
            let Some(path) = fields.get(&format!("{name}_file")).and_then(|path| path.as_str()) else {
                continue;
            };
            let secret = match value.as_str() {
                None | Some("") => read(path),
                Some(_) => Err(format!("{name} is set too; remove one of the two")),
            };
            self = secret
                .and_then(|secret| keys::set(&self, name, secret.into()))
                .map_err(|error| NodeError::Options(format!("{name}_file: {path}: {error}")))?;
        }
        Ok(self)
    }
}

fn read(path: &str) -> Result<String, String> {
    let mut text = String::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(FILE_BYTES_MAX as u64 + 1).read_to_string(&mut text))
        .map_err(|error| format!("{error}; name a text file that this user can read"))?;
    let secret = text.trim_end_matches(['\r', '\n']);
    if secret.is_empty() || text.len() > FILE_BYTES_MAX {
        return Err(format!("the file must hold a secret of 1 to {FILE_BYTES_MAX} bytes"));
    }
    Ok(secret.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_secret_option_is_read_from_a_protected_file() {
        let dir = tempfile::tempdir().unwrap();
        // A TLS key is a file already.
        let is_secret = |key: &String| {
            ["_secret", "_password", "_key", "_keys", "_token"].iter().any(|suffix| key.ends_with(suffix))
                && !key.ends_with("_tls_key")
        };
        let secrets = Vec::from_iter(keys::names().into_iter().filter(is_secret));
        assert!(secrets.len() >= 4, "{secrets:?}");
        for name in secrets {
            let path = dir.path().join(&name);
            let load = |extra_yaml: &str| {
                let text = format!("{name}_file: {}\n{extra_yaml}", path.display());
                NodeOptions::default().with_yaml(&text, "r.yaml").unwrap().with_secret_files()
            };
            let assert_rejected = |extra_yaml: &str, expected: &str| {
                let error = load(extra_yaml).unwrap_err().to_string();
                assert!(error.contains(&format!("{name}_file")) && error.contains(expected), "{error}");
            };
            assert_rejected("", "can read");
            for text in ["\n".to_owned(), "x".repeat(FILE_BYTES_MAX + 1)] {
                std::fs::write(&path, text).unwrap();
                assert_rejected("", "must hold");
            }
            std::fs::write(&path, "12345 \r\n").unwrap();
            assert_rejected(&format!("{name}: other"), "is set too");
            let options = load("").unwrap();
            assert_eq!(keys::fields_of(&options)[&name], "12345 ");
            assert!(options.protected_paths().any(|protected| protected == path), "{name}");
        }
    }
}
