//! Reads user-supplied text files, in the encodings that editors and shells write.

use crate::error::{Failure, file_failure};
use playbook::base::typed_text::{BOM, decode};
use std::path::Path;

/// The whole file, without a byte-order mark.
pub fn read_text(path: &Path) -> Result<String, Failure> {
    let bytes = std::fs::read(path).map_err(|error| file_failure("read", path, &error))?;
    let text = decode(&bytes).map_err(|error| Failure::Usage(format!("{}: {error}", path.display())))?;
    Ok(text.trim_start_matches(BOM).to_owned())
}
